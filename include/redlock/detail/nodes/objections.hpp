// SPDX-License-Identifier: Apache-2.0
// The words for the core's objections to a node.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/times.hpp"
#include "redlock/detail/core/eligibility.hpp"
#include "redlock/detail/core/voter.hpp"
#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/protocol/errors.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

[[nodiscard]] inline std::string cause_of(const Quarantine& quarantine) {
    using Reason = Quarantine::Reason;
    switch (quarantine.reason) {
        case Reason::young_mark: break;
        case Reason::other_process: return "it has restarted or failed over, and may have forgotten locks";
        case Reason::evicted: return "it has evicted keys, and may have forgotten locks";
        case Reason::promoted: return "it was a replica, and may have forgotten locks";
        case Reason::flushed: return "its data was flushed or replaced, so it may have forgotten locks";
        case Reason::unidentified: return "it seems to have restarted, which the sentinels must confirm";
        case Reason::no_info: return joined({quarantine.error, "; the quarantine needs INFO"});
        case Reason::no_mark:
            return joined(
                {quarantine.error, "; the quarantine needs INFO and the key ", in_quotes(quarantine.key)});
    }
    return "it is new, or may have forgotten locks in a restart, a flush, an eviction or a failover";
}

[[nodiscard]] inline std::string describe(const Quarantine& quarantine) {
    if (quarantine.left.count() <= 0) return cause_of(quarantine);
    return joined({cause_of(quarantine), "; its quarantine lasts ", in_seconds(quarantine.left), " more"});
}

[[nodiscard]] inline std::string remedy_for(const Quarantine& quarantine, const Wording& names) {
    using Reason = Quarantine::Reason;
    if (quarantine.reason == Reason::evicted)
        return "wait; each eviction begins the quarantine again, so raise maxmemory, or lock on another "
               "server";
    if (quarantine.is_pause())
        return joined({"wait; if the server is only for tests, set ", names.no_quarantine});
    if (quarantine.reason == Reason::unidentified) return "wait";
    if (quarantine.is_passing()) return "remove the cause of that error";
    if (has_code(quarantine.error, "FOREIGN") || has_code(quarantine.error, "WRONGTYPE"))
        return joined({"change ", names.meta_prefix, " in all clients"});
    if (!is_missing_right(quarantine.error)) {
        return joined({"another service (docs/operate/managed.md); if you set ", names.no_quarantine,
                       ", it works, but may grant a forgotten lock to a second client"});
    }
    if (quarantine.reason == Reason::no_info) return "ACL SETUSER <user> +info";
    return joined({"ACL SETUSER <user> +info +eval +time +get +set ~", quarantine.key});
}

[[nodiscard]] inline std::string describe(const Objection& objection) {
    using Kind = Objection::Kind;
    switch (objection.kind) {
        case Kind::given_up: break;
        case Kind::twin: return std::string{same_server.text};
        case Kind::quarantine: return describe(objection.quarantine);
        case Kind::data_lost: return "it may have lost its data since it said yes";
        case Kind::owes_rival: return "it has just lost its data, and may have said yes to a rival before";
    }
    return "it was never sent";
}

}}}  // namespace redlock::detail
