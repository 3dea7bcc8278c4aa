// SPDX-License-Identifier: Apache-2.0
// Keeps a node that flaps or is flaky from starting a storm of repairs (R64).
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "redlock/detail/base/time_point.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// Every process of a fleet sees the same restart, so repairs wait for a random fraction of a delay. The
/// delay doubles if the node *flaps*, which means that it is suspected again soon after its repairs were due.
class RepairDelay {
   public:
    /// `is_suspected` is true if the node was suspected since the last repairs began.
    [[nodiscard]] std::chrono::nanoseconds next(bool is_suspected, TimePoint now) noexcept {
        const bool was_calm = !flaps_until_ || has_passed(*flaps_until_, now);
        if (was_calm) delay_ = shortest;
        if (is_suspected) {
            if (!was_calm) delay_ = std::min(2 * delay_, longest);
            flaps_until_ = now + (delay_ + flap_time);
        }
        return delay_;
    }

   private:
    static constexpr std::chrono::nanoseconds shortest = std::chrono::milliseconds{250};
    static constexpr std::chrono::nanoseconds longest = std::chrono::seconds{4};
    static constexpr std::chrono::nanoseconds flap_time = std::chrono::seconds{2};

    std::chrono::nanoseconds delay_ = shortest;
    std::optional<TimePoint> flaps_until_;
};

/// A flaky node keeps failing and recovering on one connection, and each recovery would start all repairs.
/// This class spaces them out, by a gap that doubles until the node is steady. It is separate from
/// RepairDelay, because a few errors must not delay the repairs after a restart.
class FlapDamper {
   public:
    /// Call it for each answer; `has_recovered` marks a recovery. Returns true if the repairs should start
    /// now.
    [[nodiscard]] bool on_answer(bool has_recovered, TimePoint now) noexcept {
        const bool was_steady = !last_ || has_passed(*last_ + steady_time, now);
        if (has_recovered) {
            last_ = now;
            is_pending_ = true;
        }
        if (!is_pending_ || (!was_steady && !has_passed(acted_at_ + gap_, now))) return false;
        gap_ = was_steady || has_passed(acted_at_ + 2 * gap_, now) ? shortest_gap : 2 * gap_;
        acted_at_ = now;
        is_pending_ = false;
        return true;
    }

   private:
    static constexpr std::chrono::nanoseconds shortest_gap = std::chrono::seconds{2};
    /// A flaky node is unlikely to answer for this long without a failure.
    static constexpr std::chrono::nanoseconds steady_time = std::chrono::seconds{20};

    std::optional<TimePoint> last_;
    TimePoint acted_at_{};
    std::chrono::nanoseconds gap_ = shortest_gap;
    bool is_pending_ = false;
};

}}}  // namespace redlock::detail
