// SPDX-License-Identifier: Apache-2.0
// The health of a node.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace v0_3 {

/// One node, as Redlock::nodes() found it.
struct NodeStatus {
    enum class State : std::uint8_t {
        up,           ///< it answers, and votes
        quarantined,  ///< it answers, but may have forgotten locks: it does not vote in acquires
        silent,       ///< it is connected, but does not answer in time
        down,         ///< there is no connection
    };
    enum class Role : std::uint8_t { unknown, master, replica, sentinel };

    std::string endpoint;                     ///< its URI, without user and password
    State state = State::down;                ///< whether it can be used
    Role role = Role::unknown;                ///< what the server is
    std::string detail;                       ///< why it is not up; empty where it is
    std::chrono::milliseconds quarantine{0};  ///< until it votes; 0: there is none, or no time ends it
    std::chrono::microseconds latency{0};     ///< of the answer that it just gave; 0: it gave none
    std::size_t unanswered = 0;               ///< requests, of all calls
    std::size_t pending_releases = 0;         ///< that it has not confirmed, and will be sent again
    std::string last_fault;                   ///< why the connection before ended; empty: none has
};

[[nodiscard]] constexpr std::string_view to_string(NodeStatus::State state) noexcept {
    switch (state) {
        case NodeStatus::State::up: return "up";
        case NodeStatus::State::quarantined: return "quarantined";
        case NodeStatus::State::silent: return "silent";
        case NodeStatus::State::down: return "down";
    }
    return "unspecified";
}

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
