// SPDX-License-Identifier: Apache-2.0
// The part of a round that is kept after its end.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>

#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// How long a round waited for the answer that decided it. The AdmissionWindow learns from that (R53).
struct Latency {
    std::chrono::nanoseconds took{0};
    bool is_slow = true;  ///< far above that node's round trip, or the round has timed out
    /// The node has answered earlier requests meanwhile, at separate times. A slow disk answers them all at
    /// once.
    bool has_queued = false;
    std::chrono::nanoseconds least{0};  ///< that node's best round trip since the login
    double in_flight = 1;  ///< all of this client's requests at that node, in units of this one's size
};

/// Only its BallotBox can change it. Only the driver may read `ballots` and `latency`.
struct RoundSummary final : Counted {
    explicit RoundSummary(std::size_t node_count) : ballots(node_count) {}

    Ballots ballots;
    TimePoint built_at{};  ///< this and the next two are from the Stamp
    std::chrono::milliseconds ttl{0};
    std::chrono::nanoseconds drift{0};
    std::optional<Latency> latency;  ///< empty if the round has measured nothing
};

}}}  // namespace redlock::detail
