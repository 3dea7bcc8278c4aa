// SPDX-License-Identifier: Apache-2.0
// In a world without faults, each waiter must get the lock by a notice, not by a later attempt of its own.
#pragma once

#include <chrono>
#include <string>

#include "sim/history.hpp"

namespace redlock::sim {

class Relay {
   public:
    Relay(const Plan& plan, const Instant& now, History& history)
        : now_{now},
          history_{history},
          bound_{plan.delay * delays_max + std::chrono::milliseconds{1}},
          interval_{plan.options.retry.cap + plan.options.node_timeout} {}

    /// A holder begins to release it.
    void release() noexcept { free_since_ = now_; }

    /// A waiter has acquired it. A waiter without a notice tries again after a second at the soonest. But
    /// those of the process that held it first enter the queues when it has to let others come first: until
    /// its subscriptions are there they try by the retry policy.
    void take(bool was_first_holder) {
        ++turns_;
        const std::chrono::nanoseconds took = now_ - free_since_;
        const auto excess = took - bound_ - (was_first_holder ? interval_ : std::chrono::nanoseconds{0});
        if (excess.count() > 0) gap_left_ -= excess;
        if (gap_left_.count() >= 0) return;
        history_.report(Property::progress, "who waited was not called: it took " +
                                                std::to_string(took.count()) + " ns, for messages of " +
                                                std::to_string(bound_.count() / delays_max) + " ns each");
    }

    [[nodiscard]] std::size_t turns() const noexcept { return turns_; }

   private:
    static constexpr int delays_max = 40;  // messages, one after another

    const Instant& now_;
    History& history_;
    std::chrono::nanoseconds bound_;
    std::chrono::nanoseconds interval_;  ///< the longest between two attempts
    /// The first holder keeps the lock for long, so its process may leave one gap for pollers (R40).
    std::chrono::nanoseconds gap_left_ = std::chrono::milliseconds{50};
    Instant free_since_{0};
    std::size_t turns_ = 0;
};

}  // namespace redlock::sim
