// SPDX-License-Identifier: Apache-2.0
// Measures how far away a node is, and whether requests queue there.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>

#include "redlock/detail/base/time_point.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A node's best recent round trip. The value falls at once. It rises only after several slower round trips
/// that do not overlap, so a stall counts once, however many requests it delays.
class RoundTrip {
   public:
    explicit RoundTrip(std::chrono::nanoseconds at_login = {}) noexcept : best_{at_login}, least_{at_login} {}

    [[nodiscard]] std::chrono::nanoseconds best() const noexcept { return best_; }
    /// Returns the best round trip since the login. A queue that grows slowly raises best(), but not this.
    [[nodiscard]] std::chrono::nanoseconds least() const noexcept { return least_; }

    /// Records an answer, and returns true if best() may have changed. `is_exact` is false if `answered` is
    /// only an upper bound, for example because no call was waiting and the answer may have been read late.
    bool note(TimePoint asked, TimePoint answered, bool is_exact) noexcept {
        const std::chrono::nanoseconds took = std::max(std::chrono::nanoseconds{0}, answered - asked);
        if (took <= best_) return set(took);
        best_of_slower_ = std::min(best_of_slower_, took);
        if (!is_exact || (slower_ > 0 && !has_passed(last_answered_, asked))) return false;
        last_answered_ = answered;
        ++slower_;
        if (slower_ != slower_to_rise) return false;
        return set(best_of_slower_);
    }

   private:
    static constexpr int slower_to_rise = 4;

    bool set(std::chrono::nanoseconds best) noexcept {
        const std::chrono::nanoseconds least = least_.count() == 0 ? best : std::min(least_, best);
        *this = RoundTrip{best};
        least_ = least;
        return true;
    }

    std::chrono::nanoseconds best_;
    std::chrono::nanoseconds least_;
    std::chrono::nanoseconds best_of_slower_ = std::chrono::nanoseconds::max();
    int slower_ = 0;
    TimePoint last_answered_{};  ///< the end of the last slower round trip that counted
};

/// When a node's latest batches of answers arrived. A request waits for the batch that the node is working
/// on, and then for its own. It has *queued* if it waited for more.
class Batches {
   public:
    /// Records an answer, and returns true if its request has queued.
    [[nodiscard]] bool note(TimePoint asked, TimePoint answered) noexcept {
        note_arrival(answered);
        last_wait_ = answered - asked;
        return latest_[2].reading(0) > asked.reading(0);
    }

    void note_arrival(TimePoint time) noexcept {
        if (time != latest_[0]) latest_ = {time, latest_[0], latest_[1]};
    }

    [[nodiscard]] bool are_two_since(TimePoint time) const noexcept {
        return latest_[1].reading(0) > time.reading(0);
    }

    [[nodiscard]] std::chrono::nanoseconds last_wait() const noexcept { return last_wait_; }

   private:
    std::array<TimePoint, 3> latest_{};
    std::chrono::nanoseconds last_wait_{0};
};

}}}  // namespace redlock::detail
