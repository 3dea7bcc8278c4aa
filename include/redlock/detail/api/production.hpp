// SPDX-License-Identifier: Apache-2.0
// Defines production_options() and Settings::from_environment(). Included at the end of production.hpp.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <chrono>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/api/binding.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/inline.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/settings/environment.hpp"
#include "redlock/observer.hpp"
#include "redlock/production.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

namespace detail {

/// Writes the line in one piece, and without stdio, for whose lock exit() would wait.
inline void log_to_stderr(Level level, std::string_view text) {
    // If standard error was closed, a node's socket may have its number. All ours are close-on-exec.
    if (::fcntl(STDERR_FILENO, F_GETFD) != 0) return;
    const std::string line = joined({"redlock: ", to_string(level), ": ", text, "\n"});
    [[maybe_unused]] const auto written = ::write(STDERR_FILENO, line.data(), line.size());
}

/// The log's own remedy for a refused login names only the options.
[[nodiscard]] inline std::shared_ptr<Observer> login_hint(std::string cause) {
    if (cause.empty()) cause = "check REDLOCK_PASSWORD or REDLOCK_PASSWORD_FILE, REDLOCK_USER, and the URIs";
    return std::make_shared<settings::LoginHint>(
        std::move(cause), [](const std::string& text) { log_to_stderr(Level::warning, printable(text)); });
}

inline std::shared_ptr<const Tls> refuse_tls(const TlsOptions& /*options*/) {
    throw std::invalid_argument{
        "a node has rediss://, so include <redlock/tls.hpp>, link redlock::tls, and call "
        "Settings::from_environment(redlock::openssl_tls)"};
}

template <class Locks>
[[nodiscard]] Settings settings_from_environment(const Settings::MakeTls& make_tls) {
    const settings::Sources sources;
    Settings found{settings::nodes_from(sources, "REDLOCK_NODES or REDLOCK_NODES_FILE"),
                   production_options()};
    Options& options = found.options;
    if (const std::string why = settings::ignored_variable(); !why.empty())
        log_to_stderr(Level::warning, why);
    std::string cause = settings::add_settings<Locks>(options, sources, found.nodes, make_tls);
    options.observer = combine_observers({options.observer, login_hint(std::move(cause))});
    try {
        validated(found.nodes.list(), options);
    } catch (const std::invalid_argument& error) {
        throw settings::naming_variables(error, sources);
    }
    return found;
}

}  // namespace detail

REDLOCK_INLINE Options production_options() {
    using namespace std::chrono_literals;
    Options options;
    options.quorum_timeout = 1s;
    options.close_timeout = 1s;
    options.fence_ttl = 10min;
    options.owner = detail::settings::owner_of_this_process();
    options.observer = log_to(detail::log_to_stderr, Level::warning);
    return options;
}

template <class>
Settings Settings::from_environment(const MakeTls& make_tls) try {
    return detail::settings_from_environment<BasicRedlock<hiredis::Transport, LeaseClock>>(
        make_tls ? make_tls : detail::refuse_tls);
} catch (const std::invalid_argument& error) {
    throw std::invalid_argument{"redlock: " + detail::printable(detail::words_for(error))};
} catch (const std::runtime_error& error) {
    throw std::runtime_error{"redlock: " + detail::printable(detail::words_for(error))};
}

}}  // namespace redlock
