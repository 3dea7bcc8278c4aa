// SPDX-License-Identifier: Apache-2.0
// What a check has heard from a node.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "redlock/engine/eligibility.hpp"
#include "redlock/engine/transport.hpp"
#include "redlock/result.hpp"
#include "redlock/voting/questions.hpp"

namespace redlock::inline v0_3::detail {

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
    std::optional<Objection> objection{};  ///< why it does not vote in acquires
};

}  // namespace redlock::inline v0_3::detail
