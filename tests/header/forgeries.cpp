// SPDX-License-Identifier: Apache-2.0
// What code outside the core must not be able to write. forgeries.sh expects an error on each marked line,
// for the reason after "fails:", and none on the honest lines.
#include "redlock/detail/core/lease.hpp"
#include "redlock/detail/core/requests.hpp"
#include "redlock/detail/engine/scheduler.hpp"

namespace redlock::detail {

void success(Scheduler& scheduler, Round& round, Suspended& sleeper) {
    scheduler.resume(sleeper);
    static_cast<void>(round.verdict());
#ifdef FORGED
    scheduler.resume(round);            // fails: deleted
    round.verdict_ = Verdict::success;  // fails: private
#endif
}

void vote(Round& round, Node& node, const ClockBase& clock, const Options& options) {
    round.enter(0, Vote::timeout);
    static_cast<void>(node.withdraw_if_stale(round) || node.eligibility().quarantine(clock) ||
                      options.fencing);
#ifdef FORGED
    round.ballots[0].vote = Vote::granted;          // fails: const
    round.summary.ballots[0].vote = Vote::granted;  // fails: const
    round.ballots[0].values[0] = 1;                 // fails: const
    round.own_->ballots[0].vote = Vote::granted;    // fails: private
    node.cast(round, {Vote::granted});              // fails: private
    node.eligibility_.allow_writes();               // fails: private
    node.note_witness({});                          // fails: private
    const Voter stranger{0, clock, options, ""};    // fails: private
#endif
}

void start_time(Round& round, Request& request, TimePoint later) {
    round.started = later;  // only the deadline depends on it
    const Request question{time_command()};
    static_cast<void>(request.built_at());
#ifdef FORGED
    round.stamp.built_at = later;                                  // fails: const
    round.stamp.until = later;                                     // fails: const
    round.summary.built_at = later;                                // fails: const
    request.stamp_.until = later;                                  // fails: private
    const Request stamped{time_command(), Stamp{.until = later}};  // fails: private
#endif
}

void lease(Lease& held, const Round& round, TimePoint later) {
    const LeasePtr first = Lease::first(held.spec, round, later);
    static_cast<void>(held.confirm_extension(round, later) && held.begin_raise(1, later));
#ifdef FORGED
    const Lease made(Lease::Key{}, held.spec, held.grant, {}, later, later, 0);  // fails: private
    const Lease keyless({}, held.spec, held.grant, {}, later, later, 0);         // fails: explicit
    const Lease copied{held};                                                    // fails: deleted
    held.valid_until_ = later;                                                   // fails: private
    held.doubt_.on_yes(later, later);                                            // fails: private
    held.grant->last_yes_ = later;                                               // fails: private
    held.state_ = LeaseState::held;                                              // fails: private
    held.grant->proved_until_ = later;                                           // fails: private
    held.grant->fences_[0] = 1;                                                  // fails: private
    held.grant->is_given_up_ = false;                                            // fails: private
    held.grant->ceiling.lifted_ = 1;                                             // fails: private
    held.grant->ceiling.propose(1);                                              // fails: private
    held.grant->ceiling.confirm(1);                                              // fails: private
#endif
}

}  // namespace redlock::detail
