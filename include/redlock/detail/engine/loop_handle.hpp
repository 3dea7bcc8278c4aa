// SPDX-License-Identifier: Apache-2.0
// Tells the application's event loop when to call poll().
#pragma once

#include <chrono>
#include <optional>
#include <utility>

#include "redlock/detail/nodes/transport.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The engine's mutex guards it.
class LoopHandle {
   public:
    using SteadyTime = std::chrono::steady_clock::time_point;

    explicit LoopHandle(TransportBase& transport) noexcept : transport_{transport} {}

    bool is_active = false;  ///< the engine expects calls of poll()

    /// Returns the latest time for the next poll(), if there is one.
    [[nodiscard]] const std::optional<SteadyTime>& next_turn() const noexcept { return next_turn_; }

    void on_poll() noexcept {
        is_active = true;
        if (std::exchange(is_signalled_, false)) transport_.clear_signal();
    }

    /// Makes the descriptor readable. This is needed even during a poll(), because a coroutine may run a
    /// nested event loop.
    void signal() {
        if (!is_active || std::exchange(is_signalled_, true)) return;
        transport_.signal();
    }

    /// Makes the descriptor readable on I/O, or once `left` has passed.
    void arm(std::optional<std::chrono::nanoseconds> left) {
        left = transport_.arm(left);
        next_turn_.reset();
        if (left) next_turn_ = std::chrono::steady_clock::now() + *left;
    }

    void disarm() {
        next_turn_.reset();
        transport_.disarm();
    }

   private:
    TransportBase& transport_;
    bool is_signalled_ = false;
    std::optional<SteadyTime> next_turn_;
};

}}}  // namespace redlock::detail
