// SPDX-License-Identifier: Apache-2.0
// How early a renewed lock can warn of its end.
#pragma once

#include <algorithm>
#include <chrono>

#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns the longest margin that a healthy renewed lock never reaches. Its renewal is sent when two thirds
/// of the validity are left, and needs time for the answers.
[[nodiscard]] inline std::chrono::milliseconds longest_margin(std::chrono::milliseconds ttl,
                                                              const Options& options) noexcept {
    const auto left = std::chrono::floor<std::chrono::milliseconds>(2 * (validity_of(ttl, {}, options) / 3));
    return std::max(left - options.node_timeout, std::chrono::milliseconds{0});
}

}}}  // namespace redlock::detail
