// SPDX-License-Identifier: Apache-2.0
// Settings for the nodes, from the command line, the environment and files.
#pragma once

#include <chrono>
#include <exception>
#include <string>

#include <redlock/detail/base/json.hpp>
#include <redlock/detail/settings/durations.hpp>
#include <redlock/detail/settings/sources.hpp>
#include <redlock/endpoint.hpp>
#include <redlock/options.hpp>
#include <redlock/redlock.hpp>

namespace command {

/// Exit statuses of all subcommands. From 124 on, they match those of env(1) and timeout(1).
inline constexpr int out_of_time = 123;     ///< the job was ended at --max-time
inline constexpr int lock_lost = 124;       ///< the job was ended because its lock was lost
inline constexpr int failed = 125;          ///< redlock itself failed
inline constexpr int cannot_execute = 126;  ///< the command exists but cannot be run
inline constexpr int not_found = 127;       ///< the command does not exist

/// Options that all subcommands share.
struct Settings {
    redlock::detail::settings::Sources sources{
        redlock::detail::settings::Setting::Kind::flag};  ///< the flags that have a variable
    double node_timeout_s = std::chrono::duration<double>{redlock::Options{}.node_timeout}.count();
    double connect_timeout_s = std::chrono::duration<double>{redlock::Options{}.connect_timeout}.count();
    int verbosity = 0;
    bool is_report = false;  ///< its output shows the state of the nodes, so the log need not

    /// Returns true if a person reads standard error. Hints depend on that, because cron mails all output.
    [[nodiscard]] bool is_verbose() const;
};

namespace json = redlock::detail::json;
using redlock::detail::settings::milliseconds_of;
using redlock::detail::settings::seconds_in;

/// The two halves of connect(). They start no thread. Call each once, because a file may be a pipe.
[[nodiscard]] redlock::Endpoints nodes_of(const Settings& settings);
[[nodiscard]] redlock::Options options_of(const Settings& settings, const redlock::Endpoints& nodes);

/// Creates a Redlock on the nodes. Its observer writes warnings to standard error, and more with --verbose.
/// Throws std::invalid_argument or std::runtime_error if the settings are unusable. No exception text
/// contains a password.
[[nodiscard]] redlock::Redlock connect(const Settings& settings);

/// Returns what() without the library's prefix "redlock: ".
[[nodiscard]] std::string message_of(const std::exception& error);

/// These write one line to standard error, in one write. They escape control characters, including newlines.
void say(const std::string& text);
void say_error(const std::exception& error);

/// Writes to standard output without std::cout, which exit() would wait for.
void print_line(const std::string& text);

}  // namespace command
