// SPDX-License-Identifier: Apache-2.0
// The one kind of time point inside the library, and its comparisons.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>

#include "redlock/clock.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Has two readings, like a time point of LeaseClock, and has passed once either has. The difference of two
/// points is the larger of the two differences, so `a - b` is not `-(b - a)`. A user's clock may also
/// round up: each difference then grows by the `doubt` of both points.
///
/// It has no `<`, so std::min and std::max do not compile either: they would pick one point by one reading,
/// and lose the other (R27). Use the functions below.
class TimePoint {
   public:
    static constexpr std::size_t reading_count = 2;

    constexpr TimePoint() = default;
    constexpr TimePoint(std::chrono::nanoseconds first, std::chrono::nanoseconds second,
                        std::chrono::nanoseconds doubt = {}) noexcept
        : first_{first}, second_{second}, doubt_{doubt} {}
    // NOLINTNEXTLINE(google-explicit-constructor): it has the same readings
    constexpr TimePoint(LeaseClock::time_point point) noexcept
        : TimePoint{point.reading(0), point.reading(1)} {}

    [[nodiscard]] constexpr std::chrono::nanoseconds reading(std::size_t i) const noexcept {
        return i == 0 ? first_ : second_;
    }

    [[nodiscard]] constexpr std::chrono::nanoseconds doubt() const noexcept { return doubt_; }

    friend constexpr std::chrono::nanoseconds operator-(TimePoint a, TimePoint b) noexcept {
        return std::max(a.first_ - b.first_, a.second_ - b.second_) + a.doubt_ + b.doubt_;
    }
    friend constexpr TimePoint operator+(TimePoint point, std::chrono::nanoseconds time) noexcept {
        return {point.first_ + time, point.second_ + time, point.doubt_};
    }
    friend constexpr bool operator==(TimePoint, TimePoint) noexcept = default;

   private:
    std::chrono::nanoseconds first_{0};
    std::chrono::nanoseconds second_{0};
    std::chrono::nanoseconds doubt_{0};
};

/// Returns true if `deadline` may have come. Use this and time_until() for deadlines: a subtraction rounds
/// up, so `deadline - now` would notice the end too late.
[[nodiscard]] constexpr bool has_passed(TimePoint deadline, TimePoint now) noexcept {
    return (now - deadline).count() >= 0;
}

/// Returns true if `a` is no later than `b` by any reading. Use it for things that must not start early.
[[nodiscard]] constexpr bool is_no_later(TimePoint a, TimePoint b) noexcept { return (a - b).count() <= 0; }

/// Returns the time that is certainly left until `deadline`. It is negative once the deadline has passed.
[[nodiscard]] constexpr std::chrono::nanoseconds time_until(TimePoint deadline, TimePoint now) noexcept {
    return -(now - deadline);
}

/// Returns the point that has passed as soon as `a` or `b` has. It may equal neither.
[[nodiscard]] constexpr TimePoint first_of(TimePoint a, TimePoint b) noexcept {
    return {std::min(a.reading(0), b.reading(0)), std::min(a.reading(1), b.reading(1)),
            std::max(a.doubt(), b.doubt())};
}

/// Like the overload above. A missing deadline never passes.
[[nodiscard]] constexpr std::optional<TimePoint> first_of(const std::optional<TimePoint>& a,
                                                          const std::optional<TimePoint>& b) noexcept {
    if (!a || !b) return a ? a : b;
    return first_of(*a, *b);
}

/// Returns the first point that is no earlier than `a` or `b` by any reading. It may equal neither.
[[nodiscard]] constexpr TimePoint last_of(TimePoint a, TimePoint b) noexcept {
    if (is_no_later(b, a)) return a;
    const TimePoint least = a + (a.doubt() + b.doubt());
    return {std::max(least.reading(0), b.reading(0)), std::max(least.reading(1), b.reading(1)), b.doubt()};
}

}}}  // namespace redlock::detail
