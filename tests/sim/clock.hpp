// SPDX-License-Identifier: Apache-2.0
// True time, and the clocks of clients and nodes, each of which runs at its own speed.
#pragma once

#include <algorithm>
#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>

#include "redlock/clock.hpp"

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
        constexpr std::chrono::nanoseconds beyond = std::chrono::hours{2};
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
    class time_point {
       public:
        static constexpr std::size_t reading_count = 2;

        constexpr time_point() = default;
        constexpr time_point(std::chrono::nanoseconds first, std::chrono::nanoseconds second) noexcept
            : first_{first}, second_{second} {}

        [[nodiscard]] constexpr std::chrono::nanoseconds reading(std::size_t i) const noexcept {
            return i == 0 ? first_ : second_;
        }

        friend constexpr time_point earlier(time_point a, time_point b) noexcept {
            return {std::min(a.first_, b.first_), std::min(a.second_, b.second_)};
        }
        friend constexpr std::chrono::nanoseconds operator-(time_point later, time_point earlier) noexcept {
            return std::max(later.first_ - earlier.first_, later.second_ - earlier.second_);
        }
        friend constexpr time_point operator+(time_point point, std::chrono::nanoseconds d) noexcept {
            return {point.first_ + d, point.second_ + d};
        }
        friend constexpr auto operator<=>(time_point, time_point) noexcept = default;

       private:
        std::chrono::nanoseconds first_{0};
        std::chrono::nanoseconds second_{0};
    };

    /// The state of one client's clocks.
    struct Time {
        const Instant* now = nullptr;
        Pace steady;
        Pace slewed;
        std::chrono::nanoseconds skipped{0};  ///< set only at shutdown, to end the remaining work
        std::int64_t wall_skew_us = 0;
        bool is_slewed_first = false;

        [[nodiscard]] const Pace& pace(std::size_t reading) const noexcept {
            return (reading == 0) == is_slewed_first ? slewed : steady;
        }
        [[nodiscard]] time_point at(Instant time) const noexcept {
            return time_point{pace(0).at(time), pace(1).at(time)} + skipped;
        }
        /// Returns the first instant at which `point` has passed.
        [[nodiscard]] Instant when(detail::Moment<time_point> point) const noexcept {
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
using SimTime = detail::TimePointOf<SimClock>;

/// A node's wall clock, which can be set.
struct NodeTime {
    Pace pace;
    std::chrono::microseconds set_by{0};

    [[nodiscard]] std::int64_t wall_us(Instant now) const noexcept {
        return epoch_us + pace.at(now).count() / 1000 + set_by.count();
    }
};

}  // namespace redlock::sim
