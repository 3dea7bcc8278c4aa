// SPDX-License-Identifier: Apache-2.0
// Turns an answer that proves nothing into a vote that does not count.
#pragma once

#include <cstddef>

#include "redlock/detail/base/clock_base.hpp"
#include "redlock/detail/nodes/clock_watch.hpp"
#include "redlock/detail/nodes/eligibility.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// In quarantine, neither a grant nor "there is no such key" counts (R25).
inline void apply_quarantine(const Round& round, const Eligibility& eligibility, const ClockBase& clock,
                             Ballot& answer) {
    const bool has_no_key = round.command.kind() == Command::Kind::peek && answer.text.empty();
    if (answer.vote != Vote::granted || !(has_no_key || round.traits().obeys_quarantine)) return;
    const auto reason = eligibility.quarantine(clock);
    if (!reason) return;
    answer.vote = Vote::quarantined;
    answer.text = reason->text();
}

/// A yes does not count if the node's clock has jumped by more than the drift since the keys were set or
/// last extended. A no still counts, because the key is gone (R35).
inline void apply_clock_jump(const Round& round, std::size_t node, const ClockWatch& clock_watch,
                             Ballot& answer) {
    if (!clock_watch.last_jump() || !round.granted_by || answer.vote != Vote::granted) return;
    const RoundSummary& granted =
        round.keys->last_extension ? *round.keys->last_extension : *round.granted_by;
    if (clock_watch.jumped() - granted.ballots[node].clock_jumped <= granted.drift) return;
    answer.text = describe_jump(clock_watch.last_jump()->by, clock_watch.last_jump()->is_of_another_server);
    answer.vote = Vote::refused;
}

/// Withdraws a yes to an extension if its node has since been suspected, or its clock has jumped (R76).
inline void withdraw_if_stale(Round& round, std::size_t node, const DataEpoch& data_epoch,
                              const ClockWatch& clock_watch) {
    Ballot& ballot = round.ballots[node];
    if (ballot.vote != Vote::granted) return;
    apply_clock_jump(round, node, clock_watch, ballot);
    if (ballot.suspicions != data_epoch.suspicions()) {
        ballot.text = "it may have lost its data since it said yes";
        ballot.vote = Vote::refused;
    }
    if (ballot.vote != Vote::granted) round.tally.withdraw_yes();
}

/// A no to a repeated release does not count, because the first copy may have deleted the keys (R9).
inline void apply_repeat(const Round& round, std::size_t node, Ballot& answer) {
    if (!round.ballots[node].lost_connection || !round.traits().is_release) return;
    if (answer.vote == Vote::granted || !is_answer(answer.vote)) return;
    answer.vote = Vote::unreachable;
    answer.text = "the connection ended before the answer; the key is gone now";
}

}}}  // namespace redlock::detail
