// SPDX-License-Identifier: Apache-2.0
// When redlock run sends SIGTERM and SIGKILL, so that the job is gone before its lock expires.
#pragma once

#include <algorithm>
#include <chrono>

#include <redlock/detail/protocol/quorum.hpp>
#include <redlock/options.hpp>

#include "run/run.hpp"

namespace command {

struct StopTimes {
    std::chrono::milliseconds stop_time;        ///< from SIGTERM to the end of the validity
    std::chrono::milliseconds kill_after;       ///< from SIGTERM to SIGKILL while the lock is renewed
    std::chrono::milliseconds kill_after_loss;  ///< the same once less than `stop_time` is left
    bool ends_with_quarantine;                  ///< in an outage, that ends the lock before its ttl does
};

/// Fills in the defaults of --stop-time and --kill-after.
[[nodiscard]] inline StopTimes stop_times_of(const RunSettings& how, const redlock::Options& options) {
    using namespace std::chrono_literals;
    const std::chrono::milliseconds kill_after = how.kill_after.value_or(5s);
    const auto stop_time =
        how.stop_time.value_or(redlock::detail::default_margin(kill_after + 1s, how.ttl, options));
    const std::chrono::milliseconds quarantine = redlock::detail::quarantine_of(options);
    const bool is_long = quarantine > 0ms && how.ttl > quarantine;
    if (how.kill_after || stop_time == 0ms) return {stop_time, kill_after, kill_after, is_long};
    auto room = how.stop_time.value_or(std::max(stop_time - 1s, stop_time / 2));
    if (is_long) room = std::min(room, quarantine / 3);  // Lock::expiring() leaves no more
    return {stop_time, kill_after, std::min(kill_after, room), is_long};
}

}  // namespace command
