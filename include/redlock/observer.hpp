// SPDX-License-Identifier: Apache-2.0
// Observers for Options::observer: one of your own, or the events as lines of a log.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "redlock/events.hpp"

namespace redlock { inline namespace v0_3 {

/// How much a line of the log matters.
enum class Level : std::uint8_t {
    debug,    ///< each attempt, lock and release
    info,     ///< nodes that come back; leases that end as they were meant to
    warning,  ///< something is wrong, and no lock was harmed: a node, a clock, a late renewal
    error,    ///< a lock was lost, or could not be got for want of nodes
};

[[nodiscard]] constexpr std::string_view to_string(Level level) noexcept {
    switch (level) {
        case Level::debug: return "debug";
        case Level::info: return "info";
        case Level::warning: return "warning";
        case Level::error: return "error";
    }
    return "unspecified";
}

/// Writes each event of at least that level as one line of printable text, without a newline, and without
/// passwords, users and the tokens that prove ownership:
///
///     options.observer = redlock::log_to([](redlock::Level, std::string_view text) { log(text); });
///
/// The function is called by one thread at a time, also where several Redlocks have the same observer. What
/// it throws is ignored.
[[nodiscard]] std::shared_ptr<Observer> log_to(std::function<void(Level level, std::string_view text)> log,
                                               Level least = Level::debug);

}}  // namespace redlock

#ifndef REDLOCK_COMPILED
#include "redlock/impl/observer.hpp"
#endif
