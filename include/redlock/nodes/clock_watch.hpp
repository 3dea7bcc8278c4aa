// SPDX-License-Identifier: Apache-2.0
// Whether a node's wall clock, by which it counts ttls, has jumped (R35).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "redlock/options.hpp"
#include "redlock/text/printable.hpp"
#include "redlock/text/times.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// When a node's wall clock was seen to jump, and how far.
template <class TimePoint>
struct ClockJump {
    std::chrono::microseconds by{0};  ///< below 0: it was set back; the middle of what it may be
    TimePoint noticed{};
    bool is_of_another_server = false;  ///< a failover brought another machine, with a clock of its own
};

/// Compares what a node says to TIME with our lease clock. The wall clock of this machine has no part in it.
///
/// A node read its clock at some moment between our sending and our reading, so each answer gives bounds of
/// its time at a moment of ours. From one answer to the next the bounds move on by the time between, and
/// apart by what clocks may drift. An answer outside of them is a jump. So a late answer only tells less, and
/// where the readings of our clock differ, as after a suspension, both are within the bounds.
template <class TimePoint>
class ClockWatch {
   public:
    using Jump = ClockJump<TimePoint>;

    /// Whether to ask: now and then, and not while an answer is still to come or is not to be had.
    [[nodiscard]] bool is_due(TimePoint now) const noexcept {
        const std::chrono::nanoseconds pause =
            is_refused_ ? std::chrono::seconds{600} : std::chrono::seconds{1};
        if (is_asked_) return false;
        return !asked_at_ || now - *asked_at_ >= pause;
    }

    void on_asked(TimePoint now) noexcept {
        is_asked_ = true;
        asked_at_ = now;
    }
    [[nodiscard]] bool is_asked() const noexcept { return is_asked_; }

    /// What the node said before still holds: it is the clock of a machine, not of a process.
    void on_connection_changed() noexcept {
        is_asked_ = false;
        if (!is_refused_) asked_at_.reset();
    }

    /// From now on another server answers at the node. Its clock has to go on where the other's was: a
    /// replica has the ends of keys as points in time.
    void on_other_server() noexcept { is_of_another_server_ = true; }

    /// The node did not say its time. Where that is for good, it is not asked again for a while.
    void on_refused(bool is_for_good) noexcept {
        is_asked_ = false;
        is_refused_ = is_for_good;
    }

    /// The node's time in microseconds since 1970, asked for after `sent` and heard at `read`. The jump, if
    /// it shows one.
    std::optional<Jump> on_time(std::int64_t node_us, TimePoint sent, TimePoint read,
                                const Options& options) {
        is_asked_ = false;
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
        // The floor is there once, and not anew with each answer: a clock that leaves the bounds step by step
        // has jumped too.
        known_ = {is_jump ? heard : both.most < both.least ? expected : both, read};
        if (!is_jump) return std::nullopt;
        // A second back may be a leap second. It makes ttls longer, which takes nothing from a holder.
        constexpr std::int64_t leap_us = 1'100'000;
        if (ahead_us > 0) jumped_us_ += heard.most - expected.least;
        if (behind_us > leap_us) jumped_us_ += expected.most - heard.least;
        last_jump_ =
            Jump{std::chrono::microseconds{heard.middle() - expected.middle()}, read, is_of_another_server};
        return last_jump_;
    }

    /// How far all jumps together may have gone, in whichever direction: that have ended keys early, or made
    /// them last too long.
    [[nodiscard]] std::chrono::microseconds jumped() const noexcept {
        return std::chrono::microseconds{jumped_us_};
    }
    [[nodiscard]] const std::optional<Jump>& last_jump() const noexcept { return last_jump_; }

   private:
    /// Of the node's time at a moment of ours.
    struct Bounds {
        std::int64_t least = 0;
        std::int64_t most = 0;
        [[nodiscard]] std::int64_t middle() const noexcept { return least + (most - least) / 2; }
    };
    struct Known {
        Bounds bounds;
        TimePoint at{};
    };

    /// The same bounds at a later moment.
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
    std::optional<TimePoint> asked_at_;  ///< on this connection, or where it refused
    bool is_asked_ = false;
    bool is_refused_ = false;
    bool is_of_another_server_ = false;  ///< what it says next
    std::int64_t jumped_us_ = 0;
    std::optional<Jump> last_jump_;
};

[[nodiscard]] inline std::string words_of_jump(std::chrono::microseconds by, bool is_of_another_server) {
    if (is_of_another_server) return joined({"another server with another clock (", signed_time(by), ")"});
    return joined({"its clock has jumped by ", signed_time(by)});
}

}}}  // namespace redlock::detail
