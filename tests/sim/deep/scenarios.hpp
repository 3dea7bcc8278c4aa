// SPDX-License-Identifier: Apache-2.0
// Fixed connection scenarios with three nodes, one client and a fault. Each has a file in timelines/.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <string_view>

#include "sim/plan.hpp"

namespace redlock::sim::deep::scenarios {

struct Scenario {
    std::string_view name;
    std::string_view about;
    Plan (*plan)();
    milliseconds until;  ///< the end of the timeline
};

[[nodiscard]] inline Plan three_nodes(std::uint64_t seed) {
    Plan plan;
    plan.seed = seed;
    plan.depth = Depth::streams;
    plan.node_count = 3;
    plan.client_count = 1;
    plan.worker_count = {1};
    plan.operation_count = 4;
    plan.ttl = milliseconds{2000};
    plan.ttl_max = milliseconds{4000};
    plan.delay = milliseconds{1};
    plan.options.fencing = false;
    plan.options.notify = false;
    plan.options.reconnect_min = milliseconds{10};
    plan.options.reconnect_max = milliseconds{1000};
    plan.wiring.nodes.resize(plan.node_count);
    return plan;
}

[[nodiscard]] inline Fault fault(Fault::Kind kind, milliseconds at, milliseconds lasts,
                                 std::int64_t amount = 0) {
    Fault fault;
    fault.kind = kind;
    fault.at = at;
    fault.lasts = lasts;
    fault.amount = amount;
    return fault;
}

[[nodiscard]] inline Plan dead_connection() {
    Plan plan = three_nodes(3);
    plan.faults.push_back(fault(Fault::Kind::dead, milliseconds{300}, milliseconds{1}));
    return plan;
}

[[nodiscard]] inline Plan failover() {
    Plan plan = three_nodes(3);
    plan.faults.push_back(fault(Fault::Kind::failover, milliseconds{300}, milliseconds{1}));
    return plan;
}

[[nodiscard]] inline Plan two_addresses() {
    Plan plan = three_nodes(3);
    plan.wiring.nodes[0] = {Wiring::Way::name, {Wiring::Decoy::refuses, Wiring::Decoy::is_replica}, true};
    plan.faults.push_back(fault(Fault::Kind::reset, milliseconds{300}, milliseconds{1}));
    return plan;
}

[[nodiscard]] inline Plan hang_up_at_scripts() {
    Plan plan = three_nodes(3);
    plan.wiring.nodes[0].denied = Wiring::Denied::evalsha;
    plan.faults.push_back(fault(Fault::Kind::hang_up, milliseconds{0}, milliseconds{300}, 5));
    return plan;
}

inline constexpr std::array<Scenario, 4> all{{
    {"dead_connection",
     R"(
The connection to node 0 silently stops delivering data. In time for the validity of its renewed lock, the
client opens a second connection. It kills the first one on the server, and sends the releases that were
never confirmed.
)",
     dead_connection, milliseconds{4600}},
    {"failover",
     R"(
Another server takes the place of node 0. The client is still connected to the old server, which is now a
replica. It closes that connection at the first READONLY, and the next connection reaches the new server.
)",
     failover, milliseconds{700}},
    {"two_addresses",
     R"(
The host name of node 0 has three addresses: nothing listens at the first, and the second is a replica. One
connect tries all of them. After a connection reset, the address that worked is tried first.
)",
     two_addresses, milliseconds{700}},
    {"hang_up_at_scripts",
     R"(
For a while, node 0 hangs up after five replies, so the login learns nothing about scripts. The node allows
EVAL but not EVALSHA. The client finds out from the first NOPERM, and resends the request with the script's
text.
)",
     hang_up_at_scripts, milliseconds{700}},
}};

}  // namespace redlock::sim::deep::scenarios
