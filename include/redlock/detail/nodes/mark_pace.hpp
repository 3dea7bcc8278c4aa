// SPDX-License-Identifier: Apache-2.0
// When a node is asked for its mark (R43).
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>

#include "redlock/detail/base/time_point.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Counts the mark's script, and the sections of INFO that follow it.
class MarkPace {
   public:
    /// Returns true if it is time to ask again: on a new connection, once a second, and after a passing
    /// error. Questions must not pile up for a node that hangs.
    [[nodiscard]] bool is_due(TimePoint now, bool has_passing_error) const noexcept {
        if (!asked_at_) return true;
        return is_answered() && (has_passing_error || now - *asked_at_ >= std::chrono::seconds{1});
    }
    [[nodiscard]] bool is_answered() const noexcept { return unanswered_ == 0; }

    void make_due() noexcept { asked_at_.reset(); }
    void on_asked(TimePoint now) noexcept { asked_at_ = now; }
    void on_sent() noexcept { ++unanswered_; }
    void on_answer() noexcept { --unanswered_; }

   private:
    std::optional<TimePoint> asked_at_;
    std::size_t unanswered_ = 0;
};

}}}  // namespace redlock::detail
