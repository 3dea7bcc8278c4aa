// SPDX-License-Identifier: Apache-2.0
// How long a round waits for the nodes (R54). Safety does not depend on it, because the validity counts from
// before the first byte.
#pragma once

#include <algorithm>
#include <chrono>

#include "redlock/options.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

inline constexpr std::chrono::milliseconds default_node_timeout{50};

/// A tie-break needs up to this many round trips (R39).
inline constexpr int round_trips_per_round = 12;

/// What decides how long a round waits, apart from the options and the distance of the nodes.
struct Patience {
    std::chrono::milliseconds ttl = endless;  ///< of the lease that the round is about
    bool waits_out_stalls = false;            ///< the call has a `wait`, or is a renewal

    /// Returns how long the round waits for a quorum to answer.
    [[nodiscard]] std::chrono::nanoseconds for_quorum(std::chrono::nanoseconds round_trip,
                                                      const Options& options) const noexcept {
        constexpr std::chrono::nanoseconds longest = std::chrono::seconds{1};
        std::chrono::nanoseconds wanted{0};
        if (options.quorum_timeout) {
            wanted = *options.quorum_timeout;
        } else if (waits_out_stalls) {
            wanted = longest;
        } else if (options.node_timeout == default_node_timeout) {
            wanted = std::min(round_trips_per_round * round_trip, longest);
        }
        if (ttl != endless) wanted = std::min<std::chrono::nanoseconds>(wanted, ttl / 10);
        return std::max<std::chrono::nanoseconds>(options.node_timeout, wanted);
    }

    /// Returns the *round time*: the part of the patience that healthy nodes at this distance may need. The
    /// rest only rides out a stall.
    [[nodiscard]] std::chrono::nanoseconds round_time(std::chrono::nanoseconds round_trip,
                                                      const Options& options) const noexcept {
        return std::clamp<std::chrono::nanoseconds>(round_trips_per_round * round_trip, options.node_timeout,
                                                    Patience{ttl}.for_quorum(round_trip, options));
    }
};

}}}  // namespace redlock::detail
