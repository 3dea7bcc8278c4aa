// SPDX-License-Identifier: Apache-2.0
// Chooses the fencing tokens that a client proposes. The clock only makes agreement fast. The counters make
// it safe, so any number is a correct proposal.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>

#include "redlock/detail/protocol/reply.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The largest fencing token that this client has had. Thread-safe.
class HighestFence {
   public:
    explicit HighestFence(std::chrono::microseconds fence_ttl) noexcept
        : longest_lead_us_{fence_ttl.count() / 2} {}

    /// Returns the value to propose for the last of `numbers` new numbers. It ignores a token far ahead of
    /// the clock, because a counter with that value would expire before the clocks have passed it (R72).
    [[nodiscard]] std::int64_t proposal(std::int64_t wall_us, std::int64_t numbers) const noexcept {
        const std::int64_t highest = highest_.load(std::memory_order_relaxed);
        const bool is_far_ahead = highest - longest_lead_us_ > std::max<std::int64_t>(wall_us, 0);
        const std::int64_t next = (is_far_ahead ? 0 : highest) + numbers;
        return std::min<std::int64_t>(std::max(wall_us, next), fencing_token_max);
    }

    /// Makes later proposals higher than these fencing tokens, which spares a commit.
    void note(const Numbers& fences) noexcept {
        for (const std::int64_t fence : fences) {
            std::int64_t known = highest_.load(std::memory_order_relaxed);
            while (known < fence && !highest_.compare_exchange_weak(known, fence)) {
            }
        }
    }

   private:
    const std::int64_t longest_lead_us_;
    std::atomic<std::int64_t> highest_{0};
};

}}}  // namespace redlock::detail
