// SPDX-License-Identifier: Apache-2.0
// What renewal/ keeps in each Lease and each Grant.
#pragma once

#include <chrono>
#include <optional>
#include <vector>

#include "redlock/detail/base/list.hpp"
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

/// Guarded by the renewer's mutex. The Timer says when the renewer must next look at the lease.
struct RenewalState : Timer {
    std::optional<TimePoint> renew_at;        ///< empty if a renewal would gain nothing
    std::chrono::nanoseconds retry_pause{0};  ///< 0 unless the last renewal failed
    std::vector<Margin> margins;              ///< those that have not fired
    Lease* previous = nullptr;                ///< see RenewalGroup
    Lease* next = nullptr;
    bool is_late = false;  ///< the observer was notified that the renewal is late
};

/// The leases of one token that the renewer has. The renewer's mutex guards it.
struct RenewalGroup {
    List<Lease> renewed;  ///< the first one has the timer for repair_at
    List<Lease> watched;  ///< those without a Renewal
    std::optional<TimePoint> repair_at;
    bool is_renewing = false;
};

/// What the repairer knows about one token. Driver only.
struct RepairState {
    std::chrono::nanoseconds pause{0};  ///< the wait after an incomplete repair, otherwise 0
    bool is_running = false;
    bool is_confirmed = true;  ///< a quorum has granted or extended the lease since Repairer::end()
};

}}}  // namespace redlock::detail
