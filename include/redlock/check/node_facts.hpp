// SPDX-License-Identifier: Apache-2.0
// What a check has heard from a node.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "redlock/check/questions.hpp"
#include "redlock/core/quorum.hpp"
#include "redlock/nodes/eligibility.hpp"
#include "redlock/nodes/transport.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// One answer to a question: its text, or that of an error.
struct Said {
    bool is_error = true;
    std::string text;
};

/// What one node said, and what is known of it besides.
struct NodeFacts {
    std::string endpoint;
    bool has_answered = false;   ///< to anything
    Vote vote = Vote::pending;   ///< where it has not: why
    std::string fault;           ///< likewise
    Cause cause = Cause::other;  ///< likewise
    std::optional<std::size_t> same_server_as{};

    // Where it has answered.
    Said server{};  ///< the sections of INFO
    Said memory{};
    Said persistence{};
    Said replication{};
    Said fsync{};                        ///< CONFIG GET appendfsync
    Denial time = Denial::none;          ///< whether TIME is refused
    std::vector<Denial> rights{};        ///< one per RightProbe
    std::vector<std::string> no_keys{};  ///< those of the resource that may not be used
    std::string write_refusal{};         ///< why it refuses writes at the moment; empty: it does not
    bool is_write_unknown = false;       ///< or that cannot be told
    std::chrono::microseconds latency{0};
    std::optional<std::chrono::microseconds> clock_offset{};
    std::optional<std::chrono::microseconds> jump{};
    std::chrono::nanoseconds jump_age{0};
    bool jump_is_of_another_server = false;
    std::optional<Quarantine> quarantine{};  ///< why it does not vote in acquires
    std::optional<CertificateDates> certificate{};
};

/// Whether the nodes that can vote in acquires are no quorum.
[[nodiscard]] inline bool is_quorum_lost(const std::vector<NodeFacts>& all) {
    const auto votes = [](const NodeFacts& facts) { return facts.has_answered && !facts.quarantine; };
    const auto count = std::count_if(all.begin(), all.end(), votes);
    return static_cast<std::size_t>(count) < quorum_of(all.size());
}

/// The median of the nodes' offsets, where a quorum of at least two says it; else zero. Of two in the middle
/// our own clock says which.
[[nodiscard]] inline std::chrono::microseconds offset_of_most(const std::vector<NodeFacts>& all) {
    std::vector<std::chrono::microseconds> offsets;
    for (const NodeFacts& facts : all) {
        if (facts.clock_offset) offsets.push_back(*facts.clock_offset);
    }
    if (offsets.size() < std::max<std::size_t>(2, quorum_of(all.size()))) return {};
    std::sort(offsets.begin(), offsets.end());
    const std::chrono::microseconds low = offsets[(offsets.size() - 1) / 2];
    const std::chrono::microseconds high = offsets[offsets.size() / 2];
    return std::chrono::abs(low) < std::chrono::abs(high) ? low : high;
}

}}}  // namespace redlock::detail
