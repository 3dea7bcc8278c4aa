// SPDX-License-Identifier: Apache-2.0
// Decides how long a call keeps trying, and how long it pauses between attempts.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "redlock/detail/base/growing_delay.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/waiting/tuning.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The time that a waiting call may take.
struct TimeBudget {
    TimePoint began;
    std::chrono::nanoseconds wait;
    std::chrono::nanoseconds attempt_time;         ///< see Deadlines::attempt_time()
    std::chrono::nanoseconds attempt_estimate{0};  ///< a cautious estimate; 0 if unknown

    /// The call may be passed a lease until this time, and no attempt starts later.
    [[nodiscard]] TimePoint wait_ends() const { return began + wait; }

    /// The first attempt always gets the full attempt_time.
    [[nodiscard]] TimePoint attempts_end() const { return began + std::max(wait, attempt_time); }

    /// Returns true if the wait covers at most one attempt. Such a call is like try_lock(), but may queue.
    [[nodiscard]] bool is_short() const noexcept { return wait <= attempt_time; }

    /// Returns the last time at which an attempt can start and still be likely to finish within the wait.
    [[nodiscard]] TimePoint last_start() const {
        return began + (wait - std::min(attempt_time, 2 * attempt_estimate + tuning::timer_lateness));
    }
};

/// Returns true if another attempt may follow `attempts` failed ones, the last of which gave `failure`.
[[nodiscard]] inline bool may_retry(const RetryPolicy& retry, const Failure& failure,
                                    std::uint32_t attempts) noexcept {
    if (failure == errc::cancelled || failure == errc::invalid_argument) return false;
    return retry.max_attempts == 0 || attempts < retry.max_attempts;
}

/// [15] [16] Returns a delay with full jitter: `fraction` (0 to 1) of a bound that starts well above one
/// round and grows with each attempt.
[[nodiscard]] inline std::chrono::nanoseconds delay_after(std::uint32_t attempts, const RetryPolicy& retry,
                                                          std::chrono::nanoseconds attempt_estimate,
                                                          double fraction) {
    const GrowingDelay bound{std::max<std::chrono::nanoseconds>(retry.base, 2 * attempt_estimate), retry.cap,
                             retry.multiplier};
    return std::chrono::duration_cast<std::chrono::nanoseconds>(fraction *
                                                                bound.after(std::max(attempts, 1U) - 1));
}

}}}  // namespace redlock::detail
