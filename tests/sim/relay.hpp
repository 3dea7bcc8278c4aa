// SPDX-License-Identifier: Apache-2.0
// Checks that, without faults, each waiter gets the lock through a notice rather than by retrying.
#pragma once

#include <chrono>
#include <cstdint>
#include <set>
#include <string>

#include "sim/history.hpp"

namespace redlock::sim {

class Relay {
   public:
    Relay(const Plan& plan, const Instant& now, History& history)
        : has_counters_{plan.options.fencing},
          now_{now},
          history_{history},
          bound_{plan.delay * delays_max + std::chrono::milliseconds{1}},
          interval_{plan.options.retry.cap + plan.options.node_timeout} {}

    /// Call when a holder starts to release the lock.
    void release(std::uint32_t client) {
        free_since_ = now_;
        last_holder_ = client;
        holders_.insert(client);
    }

    /// Call when a waiter has acquired the lock. Without a notice, a waiter would take at least a second to
    /// retry. Waiters in the first holder's process get extra time: they join the queues only when that
    /// process has to yield, and follow the retry policy until its subscriptions are up.
    void take(std::uint32_t client) {
        ++turns_;
        const std::chrono::nanoseconds took = now_ - free_since_;
        const auto excess = took - bound_ - (client == 0 ? interval_ : std::chrono::nanoseconds{0});
        if (excess <= gap_left_) {
            if (excess.count() > 0) gap_left_ -= excess;
            return;
        }
        // Without counters, a process cannot see that a quick rival has come and gone. It waits for the rest
        // of the rival's head start, which is at most four times a turn and a gap.
        const bool has_yielded = !has_counters_ && client != last_holder_ && holders_.contains(client);
        history_.report_unless(
            given(has_yielded && took < 4 * (bound_ + gap_max), Excuse::unseen_rival), Property::progress,
            "a waiter was not notified: it got the lock after " + std::to_string(took.count()) +
                " ns, although messages take " + std::to_string(bound_.count() / delays_max) + " ns each");
    }

    [[nodiscard]] std::size_t turns() const noexcept { return turns_; }

   private:
    static constexpr int delays_max = 40;  // consecutive message delays
    static constexpr std::chrono::milliseconds gap_max{50};

    bool has_counters_;
    const Instant& now_;
    History& history_;
    std::chrono::nanoseconds bound_;
    std::chrono::nanoseconds interval_;  ///< the longest time between two attempts
    /// The first holder keeps the lock for a long time, so its process may leave one gap for pollers (R40).
    std::chrono::nanoseconds gap_left_ = gap_max;
    Instant free_since_{0};
    std::uint32_t last_holder_ = 0;
    std::set<std::uint32_t> holders_;
    std::size_t turns_ = 0;
};

}  // namespace redlock::sim
