// SPDX-License-Identifier: Apache-2.0
// What counts as an answer, and how many make a quorum.
#pragma once

#include <cstddef>

#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns a majority of the configured nodes, so any two quorums share a node.
[[nodiscard]] constexpr std::size_t quorum_of(std::size_t node_count) noexcept { return node_count / 2 + 1; }

/// Returns true for a yes or a no.
[[nodiscard]] constexpr bool is_answer(Vote vote) noexcept {
    return vote == Vote::granted || vote == Vote::denied || vote == Vote::absent;
}

}}}  // namespace redlock::detail
