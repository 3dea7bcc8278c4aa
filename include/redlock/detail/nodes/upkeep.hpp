// SPDX-License-Identifier: Apache-2.0
// What the renewer and the repairer keep for each token, which several leases may share (R38, R48).
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "redlock/detail/base/list.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/fwd.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// The leases that renew a token. The renewer's mutex guards it.
struct Holders {
    List<Lease> leases;     ///< the first one repairs the token
    List<Lease> unrenewed;  ///< those that the renewer only watches
    std::optional<TimePoint> repair_at;
    bool is_renewing = false;
};

/// Driver only.
struct RepairState {
    std::chrono::nanoseconds pause{0};  ///< after the last repair, if that was incomplete
    std::uint64_t suspicions = 0;       ///< Nodes::suspicions() when a quorum last confirmed the lease
    bool is_running = false;
    bool is_confirmed = true;  ///< a quorum has granted or extended the lease since the last repair
};

}}}  // namespace redlock::detail
