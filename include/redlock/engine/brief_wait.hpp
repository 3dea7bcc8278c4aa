// SPDX-License-Identifier: Apache-2.0
// Waiting for what usually comes before a thread could sleep and be woken.
#pragma once

#include <atomic>
#include <chrono>
#include <thread>

#include "redlock/version.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Beside threads that compute, a yield gives away a whole time slice of theirs. Then it is not tried for a
/// while. Thread-safe.
class BriefWait {
   public:
    /// Whether the flag is set soon.
    [[nodiscard]] bool wait_for(const std::atomic<bool>& flag) noexcept {
        auto before = Clock::now();
        if (before.time_since_epoch() < busy_until_.load(std::memory_order_relaxed)) return false;
        for (int i = 0; i < yields; ++i) {
            if (flag.load(std::memory_order_acquire)) return true;
            std::this_thread::yield();
            const auto now = Clock::now();
            if (now - before > time_slice) {
                busy_until_.store((now + pause).time_since_epoch(), std::memory_order_relaxed);
                return false;
            }
            before = now;
        }
        return false;
    }

   private:
    using Clock = std::chrono::steady_clock;

    static constexpr int yields = 16;
    static constexpr Clock::duration time_slice = std::chrono::microseconds{500};
    static constexpr Clock::duration pause = std::chrono::milliseconds{50};

    std::atomic<Clock::duration> busy_until_{Clock::duration{0}};
};

}}}  // namespace redlock::detail
