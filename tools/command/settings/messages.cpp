// SPDX-License-Identifier: Apache-2.0
// Writes the command's messages, with its flags in place of the library's options.
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cerrno>
#include <string>
#include <string_view>
#include <utility>

#include <redlock/detail/base/format.hpp>
#include <redlock/detail/base/system_errors.hpp>

#include "settings/settings.hpp"

namespace command {
namespace {

/// The first match wins. An unqualified option needs the words around it, because it could also be a name.
constexpr auto phrases = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"check Options::credentials: it is called with the node for each login, and must return within "
     "connect_timeout",
     "check --password-file: it is read for each login, within --connect-timeout"},
    {"what Options::credentials returns", "--user and --password-file (REDLOCK_USER, REDLOCK_PASSWORD)"},
    {"Options::credentials", "--user and --password-file (REDLOCK_USER, REDLOCK_PASSWORD)"},
    {"raise Options::backlog, or make fewer concurrent calls",
     "find out why the node is slow, or name fewer locks"},
    {"Options::connect_timeout", "--connect-timeout"},
    {"Options::node_timeout", "--node-timeout"},
    {"LockOptions::wait or wait_unreachable", "--node-timeout"},
    {"LockOptions::wait above the quarantine, or call nodes() every few seconds",
     "--wait above the quarantine"},
    {"LockOptions::wait", "--wait"},
    {"Options::quorum_timeout", "--node-timeout"},
    {"Options::restart_quarantine", "--quarantine"},
    {"Options::fencing = false, and no readers; or another service", "another service"},
    {"set fencing = false and, in a cluster, restart_quarantine = 0, and use no readers",
     "use another service"},
    {"restart_quarantine = 0", "--quarantine 0"},
    {"Options::fence_ttl", "--fence-ttl"},
    {"Options::fence_suffix", "--fence-suffix"},
    {"Options::queue_suffix", "--queue-suffix"},
    {"Options::meta_prefix", "--meta-prefix"},
    {"Options::tls", "--ca if its CA is private"},
    {"TlsOptions::cert_file and key_file", "--cert and --key"},
    {"TlsOptions::cert_file", "--cert"},
    {"TlsOptions::key_file", "--key"},
    {"TlsOptions::ca_file", "--ca"},
    {"TlsOptions::server_name", "--server-name"},
    {"raise connect_timeout and node_timeout", "raise --connect-timeout and --node-timeout"},
    {"answer within node_timeout", "answer within --node-timeout"},
    {"ms; node_timeout is", "ms; --node-timeout is"},
    {"comes after node_timeout", "comes after --node-timeout"},
    {"come after node_timeout", "come after --node-timeout"},
    {"without restart_quarantine it", "without --quarantine it"},
    {"and restart_quarantine is", "and --quarantine is"},
    {"the key that check() tries", "the key that redlock check tries"},
    {"check(name), with the name of a resource", "redlock check NAME, with the name of a lock"},
});

bool is_in_word(std::string_view text, std::size_t at) {
    return at < text.size() && (std::isalnum(static_cast<unsigned char>(text[at])) != 0 || text[at] == '_');
}

/// Returns the length of the name in single quotes at the front, or else of the first word or separator.
std::size_t length_to_keep(std::string_view text) {
    if (text.starts_with('\'')) {
        for (std::size_t at = 1; at < text.size() && text[at] != '\n'; ++at) {
            if (text[at] == '\'' && !is_in_word(text, at + 1)) return at + 1;
        }
    }
    return std::clamp<std::size_t>(text.find_first_of(" \n\"("), 1, text.size());
}

/// A job such as sudo or ssh may have switched the terminal's newline translation off.
const char* line_end() {
    termios modes{};
    return ::tcgetattr(STDERR_FILENO, &modes) == 0 && (modes.c_oflag & OPOST) == 0 ? "\r\n" : "\n";
}

void write_all(int descriptor, std::string_view rest) noexcept {
    while (!rest.empty()) {
        const ssize_t written = ::write(descriptor, rest.data(), rest.size());
        if (written < 0 && errno == EINTR) continue;
        if (written <= 0) return;
        rest.remove_prefix(static_cast<std::size_t>(written));
    }
}

}  // namespace

std::string in_our_words(std::string_view text) {
    std::string ours;
    while (!text.empty()) {
        const auto* phrase = std::ranges::find_if(phrases, [&](const auto& one) {
            return text.starts_with(one.first) && !is_in_word(text, one.first.size());
        });
        const bool is_found = phrase != phrases.end();
        const std::size_t length = is_found ? phrase->first.size() : length_to_keep(text);
        ours.append(is_found ? phrase->second : text.substr(0, length));
        text.remove_prefix(length);
    }
    return ours;
}

std::string message_of(const std::exception& error) { return std::string{redlock::detail::words_for(error)}; }

void say_error(const std::exception& error) { say(message_of(error)); }

void say(const std::string& text) {
    write_all(STDERR_FILENO, "redlock: " + in_our_words(redlock::detail::printable(text)) + line_end());
}

void print_line(const std::string& text) { write_all(STDOUT_FILENO, text + "\n"); }

}  // namespace command
