// SPDX-License-Identifier: Apache-2.0
// True time, and the clocks of clients and nodes, each of which runs at its own speed.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "redlock/clock.hpp"
#include "redlock/detail/base/time_point.hpp"

namespace redlock::sim {

/// True time since the start of the simulation. Clients and nodes cannot read it.
using Instant = std::chrono::nanoseconds;

inline constexpr Instant never = Instant::max();
/// The wall-clock time at the start of the simulation: a day in 2025.
inline constexpr std::int64_t epoch_us = 1'750'000'000'000'000;

/// A clock that runs fast or slow by parts per million.
struct Pace {
    std::int64_t ppm = 0;

    [[nodiscard]] std::chrono::nanoseconds at(Instant time) const noexcept {
        return time + std::chrono::nanoseconds{time.count() * ppm / 1'000'000};
    }

    /// Returns the first instant at which the clock shows `local` or more.
    [[nodiscard]] Instant when(std::chrono::nanoseconds local) const noexcept {
        if (ppm == 0 && local < std::chrono::hours{24}) return local;  // large schedules last for hours
        constexpr std::chrono::nanoseconds beyond =
            std::chrono::hours{2};  // the product below would overflow
        if (local > beyond) return never;
        Instant time{local.count() * 1'000'000 / (1'000'000 + ppm)};
        while (at(time) < local) ++time;
        while (time.count() > 0 && at(time - Instant{1}) >= local) --time;
        return time;
    }
};

/// One client's redlock::Clock. As on a real machine, a time point is a pair of readings: one from a
/// constant-rate clock and one from a clock that may be slewed, in either order. The time between two points
/// is the larger of the two differences.
class SimClock {
   public:
    using time_point = LeaseClock::time_point;

    /// The state of one client's clocks.
    struct Time {
        const Instant* now = nullptr;
        Pace steady;
        Pace slewed;
        std::chrono::nanoseconds skipped{0};  ///< ends the remaining work at shutdown; see also Throttle
        std::int64_t wall_skew_us = 0;
        bool is_slewed_first = false;

        [[nodiscard]] const Pace& pace(std::size_t reading) const noexcept {
            return (reading == 0) == is_slewed_first ? slewed : steady;
        }
        [[nodiscard]] time_point at(Instant time) const noexcept {
            return time_point{pace(0).at(time), pace(1).at(time)} + skipped;
        }
        /// Returns the first instant at which `point` has passed.
        [[nodiscard]] Instant when(detail::TimePoint point) const noexcept {
            return std::min(pace(0).when(point.reading(0)), pace(1).when(point.reading(1)));
        }
    };

    explicit SimClock(const Time& time) : time_{&time} {}

    [[nodiscard]] time_point now() const noexcept { return time_->at(*time_->now); }
    [[nodiscard]] std::int64_t wall_us() const noexcept {
        return epoch_us + time_->wall_skew_us + now().reading(time_->is_slewed_first ? 1 : 0).count() / 1000;
    }

   private:
    const Time* time_;
};

static_assert(Clock<SimClock>);

using ClientTime = SimClock::Time;
using SimTime = detail::TimePoint;

/// A node's wall clock, which can be set.
struct NodeTime {
    Pace pace;
    std::chrono::microseconds set_by{0};

    [[nodiscard]] std::int64_t wall_us(Instant now) const noexcept {
        return epoch_us + pace.at(now).count() / 1000 + set_by.count();
    }
};

}  // namespace redlock::sim
