// SPDX-License-Identifier: Apache-2.0
// One attempt for any claim, and the calls that make just one.
#pragma once

#include <chrono>
#include <optional>
#include <utility>

#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/engine/slot.hpp"
#include "redlock/detail/lock/algorithm.hpp"
#include "redlock/detail/lock/failures.hpp"
#include "redlock/detail/lock/permits.hpp"
#include "redlock/result.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// Thread-safe.
template <class = Lazy>
class Attempts {
   public:
    Attempts(Scheduler& scheduler, Algorithm<>& algorithm, Permits<>& permits)
        : scheduler_{scheduler}, algorithm_{algorithm}, permits_{permits} {}

    /// Makes one attempt: for one of the claim's permits, or else for its resources.
    [[nodiscard]] Task<Result<LeasePtr>> make(ClaimPtr claim, const Attempt& attempt, AttemptTiming& timing,
                                              Call* call, RoundPtr* failed_round = nullptr) {
        if (claim->permits != 0)
            return permits_.acquire(std::move(claim), attempt, timing, call, failed_round);
        return algorithm_.acquire(std::move(claim), attempt, timing, call, failed_round);
    }

    /// Makes a call's only attempt, starting now.
    Task<Result<LeasePtr>> try_once(ClaimPtr claim, std::chrono::milliseconds ttl, Call* call) {
        Slot slot = Slot::for_new_lock(scheduler_, call, std::nullopt);
        const Verdict admitted = co_await slot;
        if (admitted != Verdict::success) co_return not_admitted(*claim, admitted);
        const TimePoint now = scheduler_.now();
        const Attempt attempt{.ttl = ttl, .is_last = true};
        AttemptTiming timing{now + algorithm_.least_time(*claim, attempt),
                             now + scheduler_.options().connect_timeout};
        Task<Result<LeasePtr>> task = make(std::move(claim), attempt, timing, call);
        co_return co_await task;
    }

   private:
    Scheduler& scheduler_;
    Algorithm<>& algorithm_;
    Permits<>& permits_;
};

}}}  // namespace redlock::detail
