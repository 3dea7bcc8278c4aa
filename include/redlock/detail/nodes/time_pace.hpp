// SPDX-License-Identifier: Apache-2.0
// When a node is asked for its time (R35).
#pragma once

#include <chrono>
#include <optional>

#include "redlock/detail/base/time_point.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class TimePace {
   public:
    /// Returns true if it is time to ask again: once a second, or ten minutes after a permanent refusal, and
    /// never while a reply is outstanding.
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

    void on_time() noexcept { is_asked_ = false; }

    void on_refused(bool is_permanent) noexcept {
        is_asked_ = false;
        is_refused_ = is_permanent;
    }

    void on_connection_changed() noexcept {
        is_asked_ = false;
        if (!is_refused_) asked_at_.reset();
    }

   private:
    std::optional<TimePoint> asked_at_;
    bool is_asked_ = false;
    bool is_refused_ = false;
};

}}}  // namespace redlock::detail
