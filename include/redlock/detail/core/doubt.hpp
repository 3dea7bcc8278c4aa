// SPDX-License-Identifier: Apache-2.0
// The holder's half of the quarantine: it owns its lock only within that time of a quorum's last yes (R79).
#pragma once

#include <chrono>
#include <optional>

#include "redlock/detail/base/time_point.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A node may forget the keys right after its yes, and grant them again a quarantine later. From then on the
/// lease is *in doubt* for good, even if its validity goes on. The lease's mutex guards this.
class Doubt {
   public:
    /// `trust` is the quarantine minus the drift, or 0 without a quarantine.
    Doubt(TimePoint asked, std::chrono::nanoseconds trust) noexcept
        : last_yes_{asked}, begins_{asked + trust}, trust_{trust} {}

    /// Returns when the last request was built that a quorum has said yes to.
    [[nodiscard]] TimePoint last_yes() const noexcept { return last_yes_; }
    [[nodiscard]] std::optional<TimePoint> begins() const noexcept {
        return trust_.count() > 0 ? std::optional{begins_} : std::nullopt;
    }
    [[nodiscard]] bool has_begun(TimePoint now) const noexcept {
        return is_noted_ || (trust_.count() > 0 && has_passed(begins_, now));
    }
    [[nodiscard]] bool is_noted() const noexcept { return is_noted_; }

    /// Returns true if a validity that ends at `until` needs another yes.
    [[nodiscard]] bool needs_yes_before(TimePoint until) const noexcept {
        return trust_.count() > 0 && time_until(until, last_yes_ + trust_).count() > 0;
    }

    /// Returns the end that the holder is told. Looks keep a healthy lease's last yes younger than half the
    /// quarantine, so until then its own end stands.
    [[nodiscard]] TimePoint limit(TimePoint until, TimePoint now) const noexcept {
        const bool is_overdue = is_noted_ || (trust_.count() > 0 && has_passed(begins_ + -(trust_ / 2), now));
        return is_overdue ? first_of(until, begins_) : until;
    }

    /// Makes a doubt final, so that no yes that another thread has read earlier can undo it.
    void note() noexcept { is_noted_ = true; }

    void on_yes(TimePoint asked, TimePoint now) noexcept {
        if (time_until(asked, last_yes_).count() > 0) last_yes_ = asked;
        if (!has_begun(now)) begins_ = last_yes_ + trust_;
    }

   private:
    TimePoint last_yes_;
    TimePoint begins_;
    std::chrono::nanoseconds trust_;
    bool is_noted_ = false;
};

}}}  // namespace redlock::detail
