// SPDX-License-Identifier: Apache-2.0
// The faults of a run, drawn from a seed before it begins.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "chaos/settings.hpp"

namespace redlock::chaos {

enum class FaultKind : std::uint8_t {
    // Faults of nodes:
    kill_keep,    // SIGKILL, then a restart with the data
    kill_forget,  // SIGKILL, then a restart without the data
    stop,         // SIGSTOP, SIGCONT
    replica,      // REPLICAOF and back
    client_pause,
    flood,           // other commands, as many as the node takes
    partition,       // bytes wait, and arrive late
    half_partition,  // the same, but only for replies
    blackhole,       // bytes are accepted and vanish
    delay,
    reset,  // connections are closed
    // Faults of clients:
    pause_client,  // SIGSTOP beyond the ttl, SIGCONT
    kill_client,   // SIGKILL, then a new client replaces it
};
inline constexpr std::size_t fault_kind_count = 13;
[[nodiscard]] const char* to_string(FaultKind kind);
[[nodiscard]] bool is_of_client(FaultKind kind);
[[nodiscard]] bool begins_quarantine(FaultKind kind);

struct Fault {
    std::chrono::milliseconds at{0};  // since the start of the part
    std::chrono::milliseconds lasts{0};
    FaultKind kind = FaultKind::stop;
    std::vector<std::size_t> targets;    // nodes, or one client
    std::chrono::milliseconds delay{0};  // for FaultKind::delay
};

// A run has three parts, each with its own clients.
struct Part {
    const char* name = "";
    std::chrono::milliseconds lasts{0};
    std::chrono::milliseconds quarantine{0};  // the clients' setting
    bool may_forget = false;                  // nodes may lose their data
    bool is_majority_struck = false;          // some faults hit a majority
};

// Divides `total` among the parts.
[[nodiscard]] std::vector<Part> parts_of(std::chrono::milliseconds total);

// Returns the longest time for which a restarted or promoted node does not vote.
[[nodiscard]] std::chrono::milliseconds quarantine_of_restarted(const Part& part);

// Returns the faults in order of their start. At most a minority of the nodes is in trouble at a time, except
// in the part that strikes a majority.
[[nodiscard]] std::vector<Fault> plan_of(const Part& part, std::mt19937_64& random);

}  // namespace redlock::chaos
