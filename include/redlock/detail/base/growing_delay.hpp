// SPDX-License-Identifier: Apache-2.0
// Delays that grow with each failure, and the count of failures that follow each other closely.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "redlock/detail/base/time_point.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Exponential back-off. The caller counts the steps, and adds jitter if it needs any.
struct GrowingDelay {
    std::chrono::nanoseconds first{0};
    std::chrono::nanoseconds longest = std::chrono::nanoseconds::max();
    double factor = 2;

    /// This avoids std::pow, because <cmath> is large and every user of the header would compile it.
    [[nodiscard]] constexpr std::chrono::nanoseconds after(std::uint32_t steps) const noexcept {
        const auto cap = static_cast<double>(longest.count());
        auto delay = static_cast<double>(first.count());
        for (; steps > 0 && delay < cap; --steps) delay *= factor;
        return delay < cap ? std::chrono::nanoseconds{static_cast<std::int64_t>(delay)} : longest;
    }
};

/// Counts how often something has *flapped*: failed again before it had been steady for `calm_time`.
class FlapDamper {
   public:
    explicit FlapDamper(std::chrono::nanoseconds calm_time) noexcept : calm_time_{calm_time} {}

    [[nodiscard]] bool is_calm(TimePoint now) const noexcept {
        return !steady_since_ || has_passed(*steady_since_ + calm_time_, now);
    }
    [[nodiscard]] std::uint32_t flaps(TimePoint now) const noexcept { return is_calm(now) ? 0 : flaps_; }

    void on_failure(TimePoint now) noexcept { flaps_ = is_calm(now) ? 0 : flaps_ + 1; }
    void steady_from(TimePoint time) noexcept { steady_since_ = time; }

   private:
    std::chrono::nanoseconds calm_time_;
    std::optional<TimePoint> steady_since_;
    std::uint32_t flaps_ = 0;
};

}}}  // namespace redlock::detail
