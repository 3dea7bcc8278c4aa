// SPDX-License-Identifier: Apache-2.0
// When a lease's renewal, retry, warning and look are due.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "redlock/detail/base/growing_delay.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/core/lease.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

[[nodiscard]] inline std::optional<std::chrono::milliseconds> renewal_ttl(const Lease& lease, TimePoint when,
                                                                          const Options& options) {
    return renewal_ttl(lease.renewal, lease.valid_until(), when, options);
}

[[nodiscard]] inline std::chrono::nanoseconds pause_after_look(const Options& options) noexcept {
    return std::chrono::nanoseconds{quarantine_of(options)} / 30;
}

/// Its functions need the renewer's mutex.
class DueTimes {
   public:
    static constexpr std::chrono::nanoseconds soonest = std::chrono::milliseconds{1};
    static constexpr GrowingDelay retry_pause{std::chrono::seconds{1}, longest_ttl};

    explicit DueTimes(const Options& options) noexcept : options_{options} {}

    [[nodiscard]] std::chrono::nanoseconds full_validity(const Lease& lease) const {
        return validity_of(lease.renewal->ttl, options_);
    }

    /// Returns the part of a period for which a renewal has waited for its slot, up to a half. Its next
    /// renewal comes that much earlier, or leases that have once caught up together would stay a burst.
    [[nodiscard]] double part_waited(const Lease& lease, TimePoint due, TimePoint until) const {
        const std::chrono::duration<double> validity = full_validity(lease);
        return std::min(0.5, (time_until(until, due) - validity) / (validity / 3));
    }

    /// Returns what is left of the validity when a renewal is due.
    [[nodiscard]] std::chrono::nanoseconds due_validity(const Lease& lease) const {
        return 2 * (full_validity(lease) / 3);
    }

    [[nodiscard]] bool would_gain_much(const Lease& lease, TimePoint now) const {
        const std::chrono::nanoseconds left = lease.remaining(now);
        if (left > due_validity(lease)) return false;
        const auto ttl = renewal_ttl(lease, now, options_);
        return ttl && *ttl - left > *ttl / 4;
    }

    /// A healthy lease is never closer to its doubt than a third of the quarantine.
    [[nodiscard]] TimePoint time_of(const Margin& margin, const Lease& lease) const {
        if (margin.is_before_limit && lease.renewal)
            return lease.renewal->limit + -(drift_of(lease.renewal->ttl, options_) + margin.time);
        const TimePoint before_end = lease.valid_until() + -margin.time;
        const std::optional<TimePoint> doubt = lease.doubt().begins();
        if (!doubt) return before_end;
        return first_of(before_end, *doubt + -std::min(margin.time, quarantine_of(options_) / 3));
    }

    /// The pause leaves time for a few more tries before each margin, and ends when the renewal becomes late.
    [[nodiscard]] std::chrono::nanoseconds pause_before_retry(const Lease& lease, TimePoint from) const {
        const std::chrono::nanoseconds left = lease.remaining(from);
        if (lease.failures == 0) return left / 3;
        std::chrono::nanoseconds pause = std::min(left / 3, retry_pause.after(lease.failures - 1));
        if (const auto in_time = left - full_validity(lease) / 3; in_time.count() >= 0)
            pause = std::min(pause, in_time + soonest);
        for (const Margin& margin : lease.margins)
            pause = std::min(
                pause, std::max(time_until(time_of(margin, lease), from) / 2, full_validity(lease) / 32));
        return pause;
    }

    /// A lease that outlasts the quarantine is confirmed three times per quarantine (R79).
    [[nodiscard]] std::optional<TimePoint> next_look(const Lease& lease) const {
        if (lease.is_looking || !lease.outlasts_quarantine()) return std::nullopt;
        const TimePoint due = lease.doubt().last_yes() + quarantine_of(options_) / 3;
        return lease.look_after ? last_of(due, *lease.look_after) : due;
    }

   private:
    const Options& options_;
};

}}}  // namespace redlock::detail
