// SPDX-License-Identifier: Apache-2.0
// How long a round waits for the nodes (R54). Safety does not depend on this timeout, because the validity
// counts from before the first byte is sent.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A tie-break needs up to this many round trips (R39).
inline constexpr int round_trips_per_round = 12;

/// The limit that ended a round's wait for a quorum.
enum class LimitedBy : std::uint8_t {
    call,                    ///< a limit of the call other than `wait`, such as the end of the validity
    wait,                    ///< LockOptions::wait or wait_unreachable
    outage,                  ///< the nodes were silent before the round started
    quorum_timeout,          ///< the option
    ttl,                     ///< Patience::share_of_ttl()
    quorum_timeout_and_ttl,  ///< raising only one of them would not help
};

/// The inputs of a round's timeout, apart from the options.
struct Patience {
    std::chrono::milliseconds ttl = endless;  ///< of the keys that the round is about
    bool has_wait = false;                    ///< the round is part of a call with a `wait`

    [[nodiscard]] std::chrono::milliseconds share_of_ttl() const noexcept { return ttl / 10; }

    /// Returns how long the round waits for a quorum to answer.
    [[nodiscard]] std::chrono::nanoseconds for_quorum(const Options& options) const noexcept {
        const std::chrono::milliseconds wanted = options.quorum_timeout.value_or(default_timeout);
        return std::max(options.node_timeout, std::min(wanted, share_of_ttl()));
    }

    /// Returns the setting that limited a round. `waited` must be at least for_quorum().
    [[nodiscard]] LimitedBy limited_by(std::chrono::milliseconds waited,
                                       const Options& options) const noexcept {
        if (waited < share_of_ttl()) return LimitedBy::quorum_timeout;
        return waited < Patience{}.for_quorum(options) ? LimitedBy::ttl : LimitedBy::quorum_timeout_and_ttl;
    }

    /// Returns the *round time*: the part of the patience that healthy nodes at this distance may need. The
    /// rest of the patience is only for stalls.
    [[nodiscard]] std::chrono::nanoseconds round_time(std::chrono::nanoseconds round_trip,
                                                      const Options& options) const noexcept {
        return std::clamp<std::chrono::nanoseconds>(round_trips_per_round * round_trip, options.node_timeout,
                                                    for_quorum(options));
    }
};

}}}  // namespace redlock::detail
