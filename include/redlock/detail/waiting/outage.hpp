// SPDX-License-Identifier: Apache-2.0
// Tracks how long the nodes have left the waiters of a local queue without an answer.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

#include "redlock/detail/base/time_point.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class Outage {
   public:
    void on_joined(std::chrono::milliseconds wait_unreachable) noexcept {
        accepted_ = std::min(accepted_, wait_unreachable);
    }
    /// No quorum has answered an attempt that began at `since`.
    void on_silence(TimePoint since) noexcept { since_ = since_.value_or(since); }
    void on_answer() noexcept { since_.reset(); }

    [[nodiscard]] bool has_begun() const noexcept { return since_.has_value(); }
    /// Returns the silence that the least patient waiter accepts.
    [[nodiscard]] std::chrono::milliseconds accepted() const noexcept { return accepted_; }

    /// Returns when a call that started at `began` must fail because of the outage, if ever.
    [[nodiscard]] std::optional<TimePoint> deadline_for(
        TimePoint began, std::chrono::milliseconds wait_unreachable) const noexcept {
        if (!since_ || wait_unreachable == endless) return std::nullopt;
        return last_of(*since_, began) + std::min(wait_unreachable, max_duration);
    }

   private:
    std::optional<TimePoint> since_;
    std::chrono::milliseconds accepted_ = max_duration;
};

}}}  // namespace redlock::detail
