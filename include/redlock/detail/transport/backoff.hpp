// SPDX-License-Identifier: Apache-2.0
// Decides when a node may be tried again.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "redlock/detail/base/growing_delay.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Doubles the reconnect delay with each failure, with jitter, until a request is answered (R22).
class Backoff {
   public:
    using TimePoint = std::chrono::steady_clock::time_point;

    /// `now` seeds the jitter, so that clients created at different times retry at different times.
    Backoff(std::chrono::milliseconds min, std::chrono::milliseconds max, TimePoint now)
        : delay_{min, max}, jitter_{static_cast<std::uint32_t>(now.time_since_epoch().count())} {}

    /// Returns true if no failure is recent enough to count against a connect that starts `now`. A failure
    /// counts during its delay, and then for as long as the failed connect took. So a steady stream of calls
    /// never waits for a second connect to time out.
    [[nodiscard]] bool is_clear(TimePoint now) const noexcept {
        return failures_ == 0 || now > until_ + took_;
    }
    [[nodiscard]] TimePoint until() const noexcept { return until_; }

    void on_answer(TimePoint up_since, TimePoint now) noexcept {
        damper_.steady_from(point_of(up_since));
        if (is_flapping(now)) return;
        failures_ = 0;
        until_ = {};
    }

    /// Call when a connection ends. If it answered a request, the node was healthy a moment ago, and the next
    /// try is immediate. A connection that ended before any answer counts as a failure (R22), and so does a
    /// series of short-lived ones. The delay counts from `up_since`, so a long-lived connection causes none.
    void on_end(TimePoint up_since, TimePoint now, bool has_answered) {
        count_end(up_since, now);
        if (!has_answered || is_flapping(now)) grow(up_since);
    }

    /// After a series of short-lived connections, an answer no longer resets the delay.
    void count_end(TimePoint up_since, TimePoint now) noexcept {
        damper_.steady_from(point_of(up_since));
        damper_.on_failure(point_of(now));
    }

    /// Records a failure. The delay counts from `since`. If a connect has failed, `took` is its duration.
    void grow(TimePoint since, TimePoint::duration took = {}) {
        const std::int64_t longest = delay_.after(failures_++) / std::chrono::milliseconds{1};
        jitter_ = jitter_ * 1664525U + 1013904223U;  // any spread will do
        const std::int64_t shortest = (longest + 1) / 2;
        since_ = since;
        took_ = took;
        until_ = since + std::chrono::milliseconds{shortest + jitter_ % (longest - shortest + 1)};
    }

    /// Cuts the current delay down to `longest`, but not below the minimum.
    void shorten(std::chrono::milliseconds longest) noexcept {
        until_ = std::min(until_, since_ + std::max<std::chrono::nanoseconds>(longest, delay_.first));
    }

   private:
    [[nodiscard]] static detail::TimePoint point_of(TimePoint time) noexcept {
        return {time.time_since_epoch(), time.time_since_epoch()};
    }

    /// Detects a node that keeps answering once and then hangs up, or is dropped.
    [[nodiscard]] bool is_flapping(TimePoint now) const noexcept { return damper_.flaps(point_of(now)) > 3; }

    GrowingDelay delay_;
    FlapDamper damper_{std::chrono::seconds{1}};
    std::uint32_t failures_ = 0;
    std::uint32_t jitter_;
    TimePoint since_{};
    TimePoint until_{};
    TimePoint::duration took_{};
};

}}}  // namespace redlock::detail
