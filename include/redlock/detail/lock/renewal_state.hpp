// SPDX-License-Identifier: Apache-2.0
// What the renewer keeps in each lease.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/base/timers.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// The ttl that the renewer asks for, and the time that the validity must not pass.
struct Renewal {
    std::chrono::milliseconds ttl;
    TimePoint limit;
};

/// The renewer's mutex guards it. The Timer says when the lease is due.
struct RenewalState : Timer {
    bool is_renewing = false;
    bool has_failed_renewal = false;       ///< the last renewal failed
    bool has_followed_revocation = false;  ///< another holder's renewal has found the token gone
    bool is_late = false;                  ///< the observer was notified that the renewal is late
    TimePoint watched_since{};
    std::optional<TimePoint> look_at;  ///< when to look whether all nodes have granted the lease
    std::uint32_t renewals_seen = 0;   ///< see Reading::Renewals::count
};

}}}  // namespace redlock::detail
