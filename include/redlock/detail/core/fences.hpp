// SPDX-License-Identifier: Apache-2.0
// Finds the fencing tokens that a quorum agrees on.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Holds one number per resource, in the spec's order, or none without fencing. If an acquire reserves
/// several numbers for a resource, this holds the last one.
using Fences = Numbers;

[[nodiscard]] inline bool gave_fences(const Ballot& ballot, std::size_t count) noexcept {
    return ballot.vote == Vote::granted && ballot.values.size() == count;
}

/// Counts the nodes that gave this value for the resource at this index.
[[nodiscard]] inline std::size_t count_of_fence(const Ballots& ballots, std::size_t count,
                                                std::size_t resource, std::int64_t fence) noexcept {
    std::size_t same = 0;
    for (const Ballot& ballot : ballots) {
        if (gave_fences(ballot, count) && ballot.values[resource] == fence) ++same;
    }
    return same;
}

/// Returns the value that a quorum gave for each resource, or an empty list if any resource has none.
[[nodiscard]] inline Fences agreed_fences(const Ballots& ballots, std::size_t count) {
    Fences agreed;
    for (std::size_t r = 0; r < count; ++r) {
        for (const Ballot& candidate : ballots) {
            if (!gave_fences(candidate, count)) continue;
            const std::size_t same = count_of_fence(ballots, count, r, candidate.values[r]);
            if (same < quorum_of(ballots.size())) continue;
            agreed.push_back(candidate.values[r]);
            break;
        }
    }
    if (agreed.size() != count) agreed.clear();
    return agreed;
}

[[nodiscard]] inline Fences largest_fences(const Ballots& ballots, std::size_t count) {
    Fences largest(count, 0);
    for (const Ballot& ballot : ballots) {
        if (!gave_fences(ballot, count)) continue;
        for (std::size_t r = 0; r < count; ++r) largest[r] = std::max(largest[r], ballot.values[r]);
    }
    return largest;
}

/// Derives a node's vote on the commit of these values from its earlier ballot. Returns a pending vote if the
/// node must be asked.
[[nodiscard]] inline Ballot known_commit_vote(const Ballot& granted, const Fences& fences) {
    const bool has_fences = gave_fences(granted, fences.size());
    if (has_fences && granted.values != fences) return {};
    Ballot known{granted.vote};
    known.server = granted.server;  // so that this server cannot vote again through another node (R24)
    known.delivery.latency = granted.delivery.latency;
    if (has_fences) return known;
    // A yes without numbers, such as a late one, does not show what the counters have.
    if (known.vote == Vote::pending || known.vote == Vote::granted) known.vote = Vote::timeout;
    known.text = granted.text;
    known.values = granted.values;
    return known;
}

}}}  // namespace redlock::detail
