// SPDX-License-Identifier: Apache-2.0
// The words for the core's objections to a node.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/times.hpp"
#include "redlock/detail/core/clock_watch.hpp"
#include "redlock/detail/core/eligibility.hpp"
#include "redlock/detail/core/voter.hpp"
#include "redlock/detail/nodes/transport.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

[[nodiscard]] constexpr std::string_view words_for(Quarantine::Reason reason) noexcept {
    using Reason = Quarantine::Reason;
    switch (reason) {
        case Reason::restarted: break;
        case Reason::replaced: return "it became the master or restarted, and may have forgotten locks";
        case Reason::new_slot:
            return "the tag is new, or its master has a new replication ID (from a failover, a restart, a "
                   "backup, a first replica or the end of its backlog) and may lack locks";
        case Reason::promoted: return "it was a replica, and may have forgotten locks";
        case Reason::young_mark: return "it was empty, and may have replaced a server that had locks";
        case Reason::unidentified: return "it seems to have restarted, which the sentinels must confirm";
        case Reason::no_run_id:
            return "it does not say when it started; is INFO permitted? If INFO has no run_id, it votes only "
                   "with restart_quarantine = 0";
        case Reason::no_history:
            return "its INFO has no master_replid, so a failover would go unnoticed; use a URI without "
                   "seeds, "
                   "or restart_quarantine = 0";
    }
    return "it restarted, and may have forgotten locks";
}

[[nodiscard]] inline std::string describe(const Quarantine& quarantine) {
    if (quarantine.left.count() <= 0) return std::string{words_for(quarantine.reason)};
    return joined(
        {words_for(quarantine.reason), "; its quarantine lasts ", in_seconds(quarantine.left), " more"});
}

[[nodiscard]] inline std::string describe_jump(std::chrono::microseconds by, bool is_of_another_server) {
    if (is_of_another_server) return joined({"another server with another clock (", signed_time(by), ")"});
    return joined({"its clock has jumped by ", signed_time(by)});
}

[[nodiscard]] inline std::string describe(const Objection& objection, const ClockWatch& clock_watch) {
    using Kind = Objection::Kind;
    switch (objection.kind) {
        case Kind::given_up: break;
        case Kind::twin: return std::string{same_server.text};
        case Kind::quarantine: return describe(objection.quarantine);
        case Kind::role: return std::string{role_unconfirmed.text};
        case Kind::clock_jump:
            return describe_jump(clock_watch.last_jump()->by, clock_watch.last_jump()->is_of_another_server);
        case Kind::data_lost: return "it may have lost its data since it said yes";
    }
    return "it was never sent";
}

}}}  // namespace redlock::detail
