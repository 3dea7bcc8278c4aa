// SPDX-License-Identifier: Apache-2.0
// Observers for Options::observer: the base class, one that writes log lines, and one that combines others.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "redlock/events.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// The severity of a log line. docs/reference/events.md lists what each level logs.
enum class Level : std::uint8_t {
    debug,    ///< every attempt, acquisition and release; calls that are contended or cancelled
    info,     ///< a login, a renewal or release that is not confirmed yet, another user's will
    warning,  ///< somebody should act, or a node's fault has ended
    error,    ///< any other lost lock or failure to lock; different node lists that allow two holders
};

/// Returns the enumerator's name.
[[nodiscard]] constexpr std::string_view to_string(Level level) noexcept {
    switch (level) {
        case Level::debug: return "debug";
        case Level::info: return "info";
        case Level::warning: return "warning";
        case Level::error: return "error";
    }
    return "unspecified";
}

/// Returns an observer that logs each event of level `least` or higher as one printable line, without a
/// newline. Lines never contain passwords, user names or ownership tokens.
///
///     options.observer = redlock::log_to([](redlock::Level, std::string_view text) { log(text); });
///
/// Calls to `log` never overlap, even if several Redlocks share the observer. Its exceptions are ignored.
[[nodiscard]] std::shared_ptr<Observer> log_to(std::function<void(Level level, std::string_view text)> log,
                                               Level least = Level::debug);

/// Returns an observer that forwards each event to all `observers`, in order. An exception in one does not
/// affect the others. Null pointers are skipped.
///
///     options.observer = redlock::combine_observers({metrics, traces, log});
[[nodiscard]] std::shared_ptr<Observer> combine_observers(std::vector<std::shared_ptr<Observer>> observers);

}}  // namespace redlock

#ifndef REDLOCK_COMPILED
#include "redlock/detail/api/observer.hpp"
#endif
