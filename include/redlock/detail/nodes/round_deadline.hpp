// SPDX-License-Identifier: Apache-2.0
// The one function that says when a round ends (R54, R67).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/nodes/patience.hpp"
#include "redlock/detail/nodes/round_plan.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// How much of its limit a round may use while it lacks the answers of a quorum.
enum class Allowance : std::uint8_t {
    fitted,       ///< the patience, if a quorum is likely to answer
    whole,        ///< all of it: the round follows an arbiter or another round, or asks only a minority
    connections,  ///< all of it and connect_timeout, because a quorum was still connecting at the start
};

/// A round's plan, and what has happened since that its deadline depends on.
struct RoundTiming : RoundPlan {
    Allowance allowance = Allowance::fitted;
    TimePoint written_at = started;
    /// How long this process took to write the request. That time does not count against the nodes (R67).
    std::chrono::nanoseconds held_up{0};
    /// How long a quorum took to answer, which may not have decided the round.
    std::optional<std::chrono::nanoseconds> quorum_took{};

    /// Returns the time from which the round's timeout counts.
    [[nodiscard]] TimePoint timed_from() const noexcept { return started + held_up; }
};

/// One node's part in a round.
struct NodeProgress {
    Vote vote = Vote::pending;
    bool is_up = true;
    bool lost_connection = false;         ///< see Ballot
    std::chrono::nanoseconds silence{0};  ///< how long its oldest request had waited when the round started
};

struct RoundProgress {
    TimePoint now{};
    PerNode<NodeProgress> nodes{};
    std::chrono::nanoseconds to_quorum{0};  ///< the round trips of Deadlines
    std::chrono::nanoseconds to_farthest{0};
    bool may_start_over = false;  ///< an acquire has lost connections, and a new attempt is quicker (R9)
};

/// Returns the patience if a quorum is likely to answer. Otherwise the time is just long enough to notice a
/// recovery, so only the first calls of an outage wait long.
[[nodiscard]] inline std::chrono::nanoseconds time_for_quorum(Patience patience,
                                                              const RoundProgress& progress,
                                                              const Options& options) {
    const std::chrono::nanoseconds time = patience.for_quorum(options);
    const auto may_answer = [time](const NodeProgress& node) {
        return node.is_up && (node.vote == Vote::pending ? node.silence < time : is_answer(node.vote));
    };
    if (count_if(progress.nodes, may_answer) >= quorum_of(progress.nodes.size())) return time;
    return std::max<std::chrono::nanoseconds>(options.node_timeout, 2 * progress.to_quorum);
}

/// Returns the round's deadline. Call it again if that has passed, because the round may then get more time.
[[nodiscard]] inline TimePoint deadline_of(const RoundTiming& round, const RoundProgress& progress,
                                           const Options& options) {
    TimePoint limit = round.limit + round.held_up;
    if (round.allowance == Allowance::connections) return limit + options.connect_timeout;
    if (!round.patience) return limit;

    const TimePoint from = round.timed_from();
    const std::chrono::nanoseconds round_time = round.patience->round_time(progress.to_farthest, options);
    // If this process was paused before it created the round, we know only how far the pause overran the
    // limit. The round gets that much time to wait, up to one round time.
    if (const auto overrun = time_until(round.written_at, limit); overrun.count() > 0)
        limit = limit + (overrun + std::min(overrun, round_time));

    // Once a quorum has answered, the other nodes get only as long as healthy nodes need.
    if (round.quorum_took) {
        if (round.repeat_until && has_passed(limit, from + *round.quorum_took))
            limit = *round.repeat_until + round.held_up;
        return first_of(limit, from + std::max(round_time, round_trips_per_round * *round.quorum_took));
    }

    const TimePoint usual = round.allowance == Allowance::whole
                                ? limit
                                : first_of(limit, from + time_for_quorum(*round.patience, progress, options));
    if (progress.may_start_over) return first_of(usual, from + round_time);
    if (!has_passed(usual, progress.now)) return usual;

    const auto is_repeated = [](const NodeProgress& node) {
        return node.lost_connection && node.vote == Vote::pending;
    };
    if (round.repeat_until && std::ranges::any_of(progress.nodes, is_repeated))
        return *round.repeat_until + round.held_up;
    return usual;
}

}}}  // namespace redlock::detail
