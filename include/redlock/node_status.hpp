// SPDX-License-Identifier: Apache-2.0
// The health of a node.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// The health of one node, as reported by Redlock::nodes().
struct NodeStatus {
    enum class State : std::uint8_t {
        up,           ///< answers and votes
        quarantined,  ///< answers, but may have forgotten locks, so it does not vote on acquisitions
        silent,       ///< connected, but does not answer in time
        down,         ///< not connected
    };
    enum class Role : std::uint8_t { unknown, master, replica, sentinel };

    std::string endpoint;                     ///< the URI, without user and password
    State state = State::down;                ///< says whether the node is usable
    Role role = Role::unknown;                ///< the server's role
    std::string detail;                       ///< why the node is not up; otherwise empty
    std::chrono::milliseconds quarantine{0};  ///< quarantine time left; 0 if none or indefinite
    std::chrono::microseconds latency{0};     ///< of the reply to this call; 0 if there was none
    std::size_t unanswered = 0;               ///< requests in flight, over all calls
    std::size_t pending_releases = 0;         ///< unconfirmed releases that will be sent again
    std::string last_fault;                   ///< why the previous connection ended, if there was one
    std::string master{};                     ///< host:port, for a connected sentinel or cluster URI
    std::optional<std::int64_t> epoch{};      ///< that master's configuration epoch
    std::optional<std::uint16_t> slot{};      ///< the tag's slot, for a connected cluster URI
};

/// Returns the enumerator's name.
[[nodiscard]] constexpr std::string_view to_string(NodeStatus::State state) noexcept {
    switch (state) {
        case NodeStatus::State::up: return "up";
        case NodeStatus::State::quarantined: return "quarantined";
        case NodeStatus::State::silent: return "silent";
        case NodeStatus::State::down: return "down";
    }
    return "unspecified";
}

/// Returns the enumerator's name.
[[nodiscard]] constexpr std::string_view to_string(NodeStatus::Role role) noexcept {
    switch (role) {
        case NodeStatus::Role::unknown: return "unknown";
        case NodeStatus::Role::master: return "master";
        case NodeStatus::Role::replica: return "replica";
        case NodeStatus::Role::sentinel: return "sentinel";
    }
    return "unspecified";
}

}}  // namespace redlock
