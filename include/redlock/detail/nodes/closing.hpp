// SPDX-License-Identifier: Apache-2.0
// Decides what a client that is being destroyed still waits for (R69).
#pragma once

#include <chrono>
#include <cstddef>

#include "redlock/detail/nodes/node.hpp"
#include "redlock/detail/nodes/nodes.hpp"
#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/protocol/quorum.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Driver only.
class Closing {
   public:
    /// Cancels the reconnect delay of each disconnected node that still needs a release.
    Closing(Nodes& nodes, TransportBase& transport, std::chrono::nanoseconds silence_limit)
        : nodes_{nodes}, transport_{transport}, silence_limit_{silence_limit} {
        for (std::size_t i = 0; i < transport_.size(); ++i) {
            if (!nodes_[i].is_up && owes_release(i)) transport_.shorten_backoff(i, {});
        }
    }

    /// Call it before awaits_quorum().
    void reconnect() {
        for (std::size_t i = 0; i < transport_.size(); ++i) {
            if (!nodes_[i].is_up && owes_release(i)) nodes_[i].ensure_connected();
        }
    }

    /// Returns true if the releases have not reached a quorum yet, but still can.
    [[nodiscard]] bool awaits_quorum() const {
        std::size_t done = 0;
        std::size_t awaited = 0;
        for (std::size_t i = 0; i < transport_.size(); ++i) {
            if (!owes_release(i) && nodes_[i].is_up) ++done;
            if (owes_release(i) && !refuses(i)) ++awaited;
        }
        const std::size_t quorum = quorum_of(transport_.size());
        return done < quorum && done + awaited >= quorum;
    }

    /// Returns true if a node has work left and is not known to hang. Closing its socket could drop releases,
    /// and the remaining keys would deny the next holder that node's vote.
    [[nodiscard]] bool awaits_healthy_node() const {
        for (std::size_t i = 0; i < transport_.size(); ++i) {
            const Node& node = nodes_[i];
            const bool has_work =
                !node.in_flight.empty() || !node.unsent.empty() || (owes_release(i) && !node.is_up);
            if (has_work && !node.was_hung_at(nodes_.read_until())) return true;
        }
        return false;
    }

    /// Call this before each turn of the driver, because any reply resets the silence limit.
    void limit_silence() {
        for (std::size_t i = 0; i < transport_.size(); ++i) nodes_[i].limit_silence(silence_limit_);
    }

   private:
    [[nodiscard]] bool owes_release(std::size_t i) const {
        const Node& node = nodes_[i];
        return node.pending_releases.are_urgent() ||
               (node.in_flight.releases() + node.unsent.releases()).count > 0;
    }

    /// Returns true if the node has just refused a connection or a release. "No route" may be temporary.
    [[nodiscard]] bool refuses(std::size_t i) const {
        const Node& node = nodes_[i];
        if (node.is_up) return node.pending_releases.are_paused();
        if (node.connect_state != Sent::down) return false;
        const Fault fault = transport_.fault(i);
        return fault.vote != Vote::timeout && fault.cause != Cause::no_route;
    }

    Nodes& nodes_;
    TransportBase& transport_;
    const std::chrono::nanoseconds silence_limit_;
};

}}}  // namespace redlock::detail
