// SPDX-License-Identifier: Apache-2.0
// Describes who holds a lock, since when, and for how much longer.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>

#include <redlock/inspect.hpp>

namespace command {

/// Microseconds, because the largest fencing counters do not fit into the system clock's nanoseconds.
using WallTime = std::chrono::sys_time<std::chrono::microseconds>;

[[nodiscard]] WallTime wall_now();

/// Formats a time in the local time zone, as strftime() does.
[[nodiscard]] std::string local_time(WallTime time, const char* format);

/// "12.3 s", or "no end" for a key without a ttl.
[[nodiscard]] std::string seconds(std::chrono::milliseconds time);

/// The time since then: "7s", "5m12s", "3h05m", "2d04h".
[[nodiscard]] std::string age_of(WallTime time);

/// The owner if the token names one, otherwise the token's digest.
[[nodiscard]] std::string holder_of(const std::string& digest, const std::string& owner);

/// The same for an Inspection or one of its nodes, but readers are counted: "2 readers".
template <class Seen>
[[nodiscard]] std::string holder_of(const Seen& seen) {
    if (seen.readers == 0) return holder_of(seen.holder, seen.owner);
    return std::to_string(seen.readers) + (seen.readers == 1 ? " reader" : " readers");
}

/// `lead` and then the owners of the readers: "app1:7, app2:9". Empty if no reader has an owner.
template <class Seen>
[[nodiscard]] std::string reader_names(const char* lead, const Seen& seen) {
    std::string text;
    for (const std::string& owner : seen.reader_owners) text.append(text.empty() ? lead : ", ").append(owner);
    constexpr std::size_t most = redlock::detail::reader_owners_max;
    return seen.reader_owners.size() == most && seen.readers > most ? text + ", …" : text;
}

/// Counts the nodes that have the token with this digest.
[[nodiscard]] std::size_t votes_for(const redlock::Inspection& seen, const std::string& digest);

/// The most votes that one token has: "3 of 5".
[[nodiscard]] std::string votes_of(const redlock::Inspection& seen);

/// Empty if nobody holds the lock.
[[nodiscard]] std::string time_left(const redlock::Inspection& seen);

/// True if any node has a key, even if nobody has a quorum.
[[nodiscard]] bool has_keys(const redlock::Inspection& seen);

/// "held", "free", or the reason why the node has no vote.
[[nodiscard]] std::string answer_of(const redlock::Inspection::Node& node);

/// When the holder acquired the lock, by its own clock. Empty if the fencing counters do not show that.
[[nodiscard]] std::optional<WallTime> held_since(const redlock::Inspection& seen);

/// True if the key is not a string, or has neither a ttl nor an owner.
[[nodiscard]] bool may_be_data(const redlock::Inspection& seen);

/// "no node", or "only 1 of 3 nodes".
[[nodiscard]] std::string only(std::size_t count, std::size_t total);

/// One printable line: "held by app1:4711, for 29.6 s more, since 03:00:02 (5m12s ago)".
[[nodiscard]] std::string summary_of(const redlock::Inspection& seen);

/// The name and the summary, the lines of `remark`, then a table with a row for each node.
[[nodiscard]] std::string description_of(const std::string& name, const redlock::Inspection& seen,
                                         const std::string& remark);

/// The object that inspect and list share.
[[nodiscard]] std::string lock_json(const std::string& name, const redlock::Inspection& seen);

}  // namespace command
