// SPDX-License-Identifier: Apache-2.0
// How long a round waits for the nodes (R54). Safety does not depend on this timeout, because the validity
// counts from before the first byte is sent.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns true if the user has set no timeout. A node_timeout that equals the default counts as not set. So
/// on far nodes, a slightly larger node_timeout can make a round's timeout shorter.
[[nodiscard]] inline bool adapts_to_distance(const Options& options) noexcept {
    return !options.quorum_timeout && options.node_timeout == default_node_timeout;
}

/// A tie-break needs up to this many round trips (R39).
inline constexpr int round_trips_per_round = 12;

/// The limit that ended a round's wait for a quorum.
enum class LimitedBy : std::uint8_t {
    call,                    ///< a limit of the call other than `wait`, such as the end of the validity
    wait,                    ///< LockOptions::wait or wait_unreachable
    outage,                  ///< the nodes were silent before the round started
    node_timeout,            ///< the user has set node_timeout, but no quorum_timeout
    quorum_timeout,          ///< the option, or what applies if it is not set
    ttl,                     ///< Patience::share_of_ttl()
    quorum_timeout_and_ttl,  ///< raising only one of them would not help
};

/// The inputs of a round's timeout, apart from the options and the distance of the nodes.
struct Patience {
    std::chrono::milliseconds ttl = endless;  ///< of the keys that the round is about
    bool uses_long_timeout = false;           ///< the call has a `wait`, or runs in the background

    [[nodiscard]] std::chrono::milliseconds share_of_ttl() const noexcept { return ttl / 10; }

    /// Returns how long the round waits for a quorum to answer.
    [[nodiscard]] std::chrono::nanoseconds for_quorum(std::chrono::nanoseconds round_trip,
                                                      const Options& options) const noexcept {
        constexpr std::chrono::nanoseconds longest = std::chrono::seconds{1};
        std::chrono::nanoseconds wanted{0};
        if (options.quorum_timeout) {
            wanted = *options.quorum_timeout;
        } else if (uses_long_timeout) {
            wanted = longest;
        } else if (adapts_to_distance(options)) {
            wanted = std::min(round_trips_per_round * round_trip, longest);
        }
        if (ttl != endless) wanted = std::min<std::chrono::nanoseconds>(wanted, share_of_ttl());
        return std::max<std::chrono::nanoseconds>(options.node_timeout, wanted);
    }

    /// Returns the setting that limited a round. `waited` must be at least for_quorum().
    [[nodiscard]] LimitedBy limited_by(std::chrono::milliseconds waited, std::chrono::nanoseconds round_trip,
                                       const Options& options) const noexcept {
        if (!options.quorum_timeout && !adapts_to_distance(options)) return LimitedBy::node_timeout;
        if (waited < share_of_ttl()) return LimitedBy::quorum_timeout;
        const auto without_ttl = Patience{endless, uses_long_timeout}.for_quorum(round_trip, options);
        return waited < without_ttl ? LimitedBy::ttl : LimitedBy::quorum_timeout_and_ttl;
    }

    /// Returns the *round time*: the part of the patience that healthy nodes at this distance may need. The
    /// rest of the patience is only for stalls.
    [[nodiscard]] std::chrono::nanoseconds round_time(std::chrono::nanoseconds round_trip,
                                                      const Options& options) const noexcept {
        return std::clamp<std::chrono::nanoseconds>(round_trips_per_round * round_trip, options.node_timeout,
                                                    Patience{ttl}.for_quorum(round_trip, options));
    }
};

}}}  // namespace redlock::detail
