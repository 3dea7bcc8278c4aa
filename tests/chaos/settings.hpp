// SPDX-License-Identifier: Apache-2.0
// Settings that the supervisor and its clients share.
#pragma once

#include <time.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace redlock::chaos {

inline constexpr std::size_t node_count = 5;
inline constexpr std::size_t minority = 2;  // of the nodes
inline constexpr std::size_t client_count = 6;
inline constexpr std::size_t threads_per_client = 4;
inline constexpr std::size_t worker_count = client_count * threads_per_client;

// The ordinary resources come first, then the permits of one pool, then a permit that nobody may get.
inline constexpr std::size_t ordinary_count = 12;
inline constexpr std::size_t permit_count = 3;
inline constexpr std::size_t surplus_permit = ordinary_count + permit_count;
inline constexpr std::size_t resource_count = surplus_permit + 1;

// The ttls in use, including extensions. A quarantine lasts for the longest ttl.
inline constexpr std::chrono::milliseconds short_ttl{800};
inline constexpr std::chrono::milliseconds longest_ttl{2000};
inline constexpr std::chrono::milliseconds longest_wait{2000};

// Time on CLOCK_BOOTTIME, which all processes share and which keeps running while a process is paused.
using Nanoseconds = std::int64_t;
[[nodiscard]] inline Nanoseconds time_now() {
    timespec time{};
    ::clock_gettime(CLOCK_BOOTTIME, &time);
    return std::int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec;
}
[[nodiscard]] constexpr Nanoseconds ns(std::chrono::nanoseconds duration) { return duration.count(); }

// Deliberate defects of the clients. The checks must detect each one.
struct Defects {
    bool quorum = false;    // each client locks at one node only
    bool fence = false;     // writes carry no fencing token
    bool validity = false;  // holders continue after their validity has ended
    bool permits = false;   // clients ask for one of too many permits
    bool share = false;     // a writer that becomes a reader keeps its fencing token
    bool at_least = false;  // clients rely on a minimum time of holding without asking for it
    bool crash = false;     // a client exits by itself
    bool hang = false;      // a worker stops working

    // Turns a defect on by name. Returns false if there is no such defect.
    bool set(std::string_view name);
};

// The settings of one client process.
struct ClientSettings {
    std::size_t client = 0;
    std::uint64_t seed = 0;
    std::chrono::milliseconds quarantine{0};
    Defects defects;
    std::string directory;  // holds the shared state and the handoffs
    std::string wills;
    std::vector<std::string> nodes;  // URIs

    // The last two clients have none.
    [[nodiscard]] bool has_will() const { return client + 2 < client_count && !defects.quorum; }

    // Returns the command-line arguments that follow the program's name and "client".
    [[nodiscard]] std::vector<std::string> arguments() const;
    [[nodiscard]] static ClientSettings parse(const std::vector<std::string>& arguments);
};

// Parses `text` as a number.
[[nodiscard]] std::optional<std::uint64_t> number(std::string_view text);

// Thrown if the test cannot run, for example because the disk is full. This is not a failed check.
struct CannotRun : std::runtime_error {
    using std::runtime_error::runtime_error;
};
// The exit status with which a client reports CannotRun.
inline constexpr int exit_cannot_run = 3;

}  // namespace redlock::chaos
