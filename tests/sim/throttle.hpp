// SPDX-License-Identifier: Apache-2.0
// Stops a client again and again, as a CPU limit does.
#pragma once

#include <chrono>
#include <cstdint>
#include <utility>

#include "sim/clock.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

/// A real process stops anywhere, but a simulated step takes no time. So the whole step runs after the pause,
/// and its first part sees the clock and the sockets as they were before. That part ends before a send, or
/// after one of the waits.
class Throttle {
   public:
    Throttle(ClientTime& time, Random random) : time_{time}, random_{random} {}

    void begin(Instant pause, Instant until) noexcept {
        pause_ = pause;
        until_ = until;
    }

    /// Call it before a step. Returns how long the client must pause first, or 0.
    [[nodiscard]] Instant on_step(Instant now) {
        if (std::exchange(has_paused_, false)) {
            time_.skipped -= pause_;
            stale_waits_ = random_.between(1, 3);
            runs_until_ = now + std::chrono::milliseconds{20};
        }
        has_paused_ = now >= runs_until_ && now < until_ && random_.chance(50);
        return has_paused_ ? pause_ : Instant{0};
    }

    /// Returns true if this wait came before the pause, and so finds nothing.
    [[nodiscard]] bool on_wait() noexcept {
        if (stale_waits_ == 0) return false;
        if (--stale_waits_ == 0) time_.skipped += pause_;
        return true;
    }

    void on_send() noexcept {
        if (std::exchange(stale_waits_, 0) > 0) time_.skipped += pause_;
    }

   private:
    ClientTime& time_;
    Random random_;
    Instant pause_{0};
    Instant until_{0};
    Instant runs_until_{0};
    std::int64_t stale_waits_ = 0;
    bool has_paused_ = false;
};

}  // namespace redlock::sim
