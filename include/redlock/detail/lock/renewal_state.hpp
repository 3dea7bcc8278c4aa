// SPDX-License-Identifier: Apache-2.0
// What the renewer keeps in each lease.
#pragma once

#include <chrono>
#include <optional>
#include <vector>

#include "redlock/detail/base/stop_token.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/base/timers.hpp"
#include "redlock/fwd.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// The ttl that the renewer asks for, and the time that the validity must not pass.
struct Renewal {
    std::chrono::milliseconds ttl;
    TimePoint limit;
};

/// A request to be warned some time before a lease ends (R66).
struct Margin {
    std::chrono::milliseconds time{0};
    bool is_before_limit = false;  ///< only the end at Renewal::limit counts
    std::stop_source source{};
};

/// The renewer's mutex guards it. The Timer says when the lease needs attention.
struct RenewalState : Timer {
    std::optional<TimePoint> renew_at;        ///< empty if a renewal would gain nothing
    std::chrono::nanoseconds retry_pause{0};  ///< 0 unless the last renewal failed
    std::vector<Margin> margins;              ///< those that have not fired
    Lease* previous = nullptr;                ///< see Holders
    Lease* next = nullptr;
    bool is_late = false;  ///< the observer was notified that the renewal is late
};

}}}  // namespace redlock::detail
