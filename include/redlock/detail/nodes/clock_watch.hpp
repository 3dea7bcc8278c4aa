// SPDX-License-Identifier: Apache-2.0
// Detects jumps of a node's wall clock, which the node uses to expire keys (R35).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "redlock/detail/base/clock_base.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/base/times.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

struct ClockJump {
    std::chrono::microseconds by{0};  ///< the midpoint of the possible range; negative if it went back
    TimePoint noticed{};
    bool is_of_another_server = false;  ///< a failover brought in another machine with its own clock

    [[nodiscard]] std::string text() const {
        if (is_of_another_server)
            return joined({"another server with another clock (", signed_time(by), ")"});
        return joined({"its clock has jumped by ", signed_time(by)});
    }
};

/// Compares a node's replies to TIME with our LeaseClock, which a step of our own wall clock does not affect.
///
/// The node reads its clock between our send and our read, so each reply gives a range for the node's time.
/// Between replies the range advances by the elapsed time, and widens by the allowed drift. Only a reply
/// outside the range is a jump, so a slow reply is just less precise. If the two readings of our TimePoint
/// disagree, as after a system suspend, the range covers both. A new connection keeps the range, because the
/// clock belongs to the machine.
class ClockWatch {
   public:
    /// Notes that another server now answers for the node. Its clock must continue from the old server's,
    /// because a replica stores expiry as absolute times.
    void on_other_server() noexcept { is_of_another_server_ = true; }

    /// Records the node's time, in microseconds since 1970, requested after `sent` and received at `read`.
    /// Returns the jump, if there was one.
    std::optional<ClockJump> on_time(std::int64_t node_us, TimePoint sent, TimePoint read,
                                     const Options& options) {
        const bool is_of_another_server = std::exchange(is_of_another_server_, false);
        const Bounds heard{node_us, moved({node_us, node_us}, sent, read, options).most};
        if (!known_) {
            known_ = {heard, read};
            return std::nullopt;
        }
        const Bounds expected = moved(known_->bounds, known_->at, read, options);
        const std::int64_t floor_us =
            std::chrono::ceil<std::chrono::microseconds>(options.drift_floor).count();
        const std::int64_t ahead_us = heard.least - expected.most - floor_us;
        const std::int64_t behind_us = expected.least - heard.most - floor_us;
        const bool is_jump = ahead_us > 0 || behind_us > 0;
        const Bounds both{std::max(heard.least, expected.least), std::min(heard.most, expected.most)};
        // drift_floor applies once, not once per reply, so many small steps also add up to a jump.
        known_ = {is_jump ? heard : both.most < both.least ? expected : both, read};
        if (!is_jump) return std::nullopt;
        // One second back may be a leap second. That only lengthens ttls, which does not harm a holder.
        constexpr std::int64_t leap_us = 1'100'000;
        if (ahead_us > 0) jumped_us_ += heard.most - expected.least;
        if (behind_us > leap_us) jumped_us_ += expected.most - heard.least;
        last_jump_ = ClockJump{std::chrono::microseconds{heard.middle() - expected.middle()}, read,
                               is_of_another_server};
        return last_jump_;
    }

    /// Returns an upper bound on the sum of all jumps, forward or back: how early or late keys may expire.
    [[nodiscard]] std::chrono::microseconds jumped() const noexcept {
        return std::chrono::microseconds{jumped_us_};
    }
    [[nodiscard]] const std::optional<ClockJump>& last_jump() const noexcept { return last_jump_; }

    /// Returns the node's wall clock minus ours. Of the possible offsets, it picks the one nearest to zero.
    [[nodiscard]] std::chrono::microseconds certain_offset(const ClockBase& clock,
                                                           const Options& options) const {
        if (!known_) return {};
        // With the clocks read in this order, a pause of this thread only widens the range.
        const std::int64_t least = moved(known_->bounds, known_->at, clock.now(), options).least;
        const std::int64_t ours = clock.wall_us();
        const std::int64_t most = moved(known_->bounds, known_->at, clock.now(), options).most;
        return std::chrono::microseconds{std::max(least, std::min(ours, most)) - ours};
    }

   private:
    /// The range of the node's time at one instant of our clock, in microseconds since 1970.
    struct Bounds {
        std::int64_t least = 0;
        std::int64_t most = 0;
        [[nodiscard]] std::int64_t middle() const noexcept { return least + (most - least) / 2; }
    };
    struct Known {
        Bounds bounds;
        TimePoint at{};
    };

    /// Advances the bounds to a later moment.
    [[nodiscard]] static Bounds moved(Bounds bounds, TimePoint from, TimePoint to, const Options& options) {
        using std::chrono::nanoseconds;
        const nanoseconds longest = std::max<nanoseconds>(nanoseconds{0}, to - from);
        const nanoseconds shortest = std::max<nanoseconds>(nanoseconds{0}, -(from - to));
        constexpr double least_drift = 0.001;  // slewing alone is 500 ppm
        const double factor = std::max(options.drift_factor, least_drift);
        const nanoseconds drift{static_cast<std::int64_t>(static_cast<double>(longest.count()) * factor) + 1};
        bounds.least += std::chrono::floor<std::chrono::microseconds>(shortest - drift).count();
        bounds.most += std::chrono::ceil<std::chrono::microseconds>(longest + drift).count();
        return bounds;
    }

    std::optional<Known> known_;
    bool is_of_another_server_ = false;  ///< applies to the next reply
    std::int64_t jumped_us_ = 0;
    std::optional<ClockJump> last_jump_;
};

}}}  // namespace redlock::detail
