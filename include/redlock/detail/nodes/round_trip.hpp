// SPDX-License-Identifier: Apache-2.0
// Measures how far away a node is.
#pragma once

#include <algorithm>
#include <chrono>

#include "redlock/detail/base/time_point.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// A node's best recent round trip. The value falls at once. It rises only after several slower round trips
/// that do not overlap, so a stall counts once, however many requests it delays.
class RoundTrip {
   public:
    explicit RoundTrip(std::chrono::nanoseconds at_login = {}) noexcept : best_{at_login} {}

    [[nodiscard]] std::chrono::nanoseconds best() const noexcept { return best_; }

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
        *this = RoundTrip{best};
        return true;
    }

    std::chrono::nanoseconds best_;
    std::chrono::nanoseconds best_of_slower_ = std::chrono::nanoseconds::max();
    int slower_ = 0;
    TimePoint last_answered_{};  ///< the end of the last slower round trip that counted
};

}}}  // namespace redlock::detail
