// SPDX-License-Identifier: Apache-2.0
// Writes the command's messages, with its flags in place of the library's options.
#include <unistd.h>

#include <string>
#include <string_view>
#include <utility>

#include <redlock/detail/base/format.hpp>
#include <redlock/detail/base/system_errors.hpp>
#include <redlock/detail/base/wording.hpp>
#include <redlock/detail/settings/phrases.hpp>

#include "settings/output.hpp"
#include "settings/settings.hpp"

namespace command {
namespace {

namespace library = redlock::detail::settings;

/// An unqualified option needs the words around it, because it could also be a name. Options::wording covers
/// the logins.
redlock::detail::Wording our_wording() {
    redlock::detail::Wording::Phrases phrases{
        {"raise Options::backlog, or make fewer concurrent calls",
         "find out why the node is slow, or name fewer locks"},
        {"Options::connect_timeout", "--connect-timeout"},
        {"Options::node_timeout", "--node-timeout"},
        {"LockOptions::wait or wait_unreachable", "--node-timeout"},
        {"LockOptions::wait", "--wait"},
        {"Options::quorum_timeout", "--node-timeout"},
        {"Options::fencing = false, and no readers; or another service", "another service"},
        {"set fencing = false and restart_quarantine = 0, and use no readers", "use another service"},
        {"restart_quarantine = 0", "--quarantine 0"},
        {"Options::tls", "--ca if its CA is private"},
        {"raise connect_timeout and node_timeout", "raise --connect-timeout and --node-timeout"},
        {"answer within node_timeout", "answer within --node-timeout"},
        {"the key that check() tries", "the key that redlock check tries"},
        {"check(name), with the name of a resource", "redlock check NAME, with the name of a lock"},
    };
    library::add_option_phrases(phrases, {library::Setting::Kind::flag});
    return redlock::detail::Wording{std::move(phrases)};
}

}  // namespace

std::string in_our_words(std::string_view text) {
    // An observer may still write during exit().
    static const auto& wording = *new redlock::detail::Wording{our_wording()};
    return wording.of(text);
}

std::string message_of(const std::exception& error) { return std::string{redlock::detail::words_for(error)}; }

void say_error(const std::exception& error) { say(message_of(error)); }

void say(const std::string& text) {
    write_message("redlock: " + in_our_words(redlock::detail::printable(text)));
}

void print_line(const std::string& text) { write_all(STDOUT_FILENO, text + "\n"); }

}  // namespace command
