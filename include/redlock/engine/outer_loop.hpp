// SPDX-License-Identifier: Apache-2.0
// The application's event loop, which calls poll() when the transport's descriptor is readable.
#pragma once

#include <chrono>
#include <optional>
#include <utility>

#include "redlock/nodes/transport.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// The engine's mutex guards all but acknowledge(). Of a transport without a descriptor it only notes who
/// polls.
template <class Transport>
class OuterLoop {
   public:
    explicit OuterLoop(Transport& transport) noexcept : transport_{transport} {}

    [[nodiscard]] bool is_polling() const noexcept { return is_polling_; }
    /// True: it did already.
    [[nodiscard]] bool begin() noexcept { return std::exchange(is_polling_, true); }
    /// In each poll(), behind acknowledge().
    void begin_poll() noexcept {
        is_polling_ = true;
        is_signalled_ = false;
    }
    /// False: it did not poll.
    [[nodiscard]] bool end() noexcept { return std::exchange(is_polling_, false); }

    /// Has it call poll(), which acknowledges that. It may be in one: a coroutine may wait in a loop of its
    /// own.
    void signal() {
        if (!is_polling_ || std::exchange(is_signalled_, true)) return;
        if constexpr (IsPollable<Transport>) transport_.signal();
    }
    void acknowledge() {
        if constexpr (IsPollable<Transport>) transport_.clear_signal();
    }

    /// It need not call until then: another thread drives.
    void rest() {
        next_turn_.reset();
        if constexpr (IsPollable<Transport>) transport_.disarm();
    }
    /// It is to make the next turn: when something happens, and after that time at the latest.
    void take_over(std::optional<std::chrono::nanoseconds> left) {
        if constexpr (IsPollable<Transport>) left = transport_.arm(left);
        next_turn_.reset();
        if (left) next_turn_ = std::chrono::steady_clock::now() + *left;
    }
    [[nodiscard]] std::optional<std::chrono::steady_clock::time_point> next_turn() const noexcept {
        return next_turn_;
    }

   private:
    Transport& transport_;
    bool is_polling_ = false;
    bool is_signalled_ = false;
    std::optional<std::chrono::steady_clock::time_point> next_turn_;
};

}}}  // namespace redlock::detail
