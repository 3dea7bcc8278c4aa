// SPDX-License-Identifier: Apache-2.0
// Builds the result of Redlock::nodes() from each node's reply to TIME and the engine's state.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/core/round.hpp"
#include "redlock/engine/engine.hpp"
#include "redlock/node_status.hpp"
#include "redlock/nodes/transport.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

[[nodiscard]] inline NodeStatus::Role role_from_fault(std::string_view fault) noexcept {
    if (fault == not_a_master.text) return NodeStatus::Role::replica;
    return fault == a_sentinel.text ? NodeStatus::Role::sentinel : NodeStatus::Role::unknown;
}

/// `ballot` is the node's answer to TIME. Only the driver may call this.
template <class EngineType>
[[nodiscard]] NodeStatus status_of(EngineType& engine, std::size_t i, const Ballot& ballot) {
    using State = NodeStatus::State;
    const auto& node = engine.node(i);
    const std::string fault{engine.transport().fault(i).text};
    NodeStatus status;
    status.endpoint = engine.transport().endpoint(i);
    status.latency = ballot.latency;
    status.unanswered = node.in_flight.others().count + node.in_flight.releases().count;
    status.pending_releases = node.pending_releases.load().count;
    status.last_fault = node.last_fault;
    if (!node.is_up || node.is_duplicate) {
        status.detail = ballot.text.empty() ? fault : ballot.text;
        status.role = role_from_fault(status.detail);
        return status;
    }
    status.role = NodeStatus::Role::master;
    if (ballot.vote == Vote::timeout) {
        status.state = State::silent;
        status.detail = "it does not answer";
        return status;
    }
    const auto quarantine = engine.quarantine_at(i);
    status.state = quarantine ? State::quarantined : State::up;
    if (!quarantine) return status;
    status.detail = quarantine->text();
    status.quarantine = std::chrono::ceil<std::chrono::milliseconds>(quarantine->left);
    return status;
}

}}}  // namespace redlock::detail
