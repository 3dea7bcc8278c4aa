// SPDX-License-Identifier: Apache-2.0
// What an attempt does about rivals: it may probe first, and may break a tie afterwards. Both only decide
// when to call Algorithm::acquire().
#pragma once

#include <chrono>
#include <optional>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/lock/algorithm.hpp"
#include "redlock/detail/lock/failures.hpp"
#include "redlock/detail/lock/reporter.hpp"
#include "redlock/detail/lock/round_factory.hpp"
#include "redlock/detail/lock/tie_break.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/result.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

template <class = Lazy>
class Contest {
   public:
    Contest(Scheduler& scheduler, RoundFactory& rounds, Algorithm<>& algorithm, const Reporter* reporter)
        : scheduler_{scheduler}, rounds_{rounds}, algorithm_{algorithm}, reporter_{reporter} {}

    /// Like Algorithm::acquire(), but probes first if the ProbeCache calls for it. If the result
    /// is_open_tie(), go on with break_tie().
    [[nodiscard]] Task<Result<LeasePtr>> acquire(LockSpecPtr spec, const Attempt& attempt,
                                                 AttemptTiming& timing, Call* call, RoundPtr& failed) {
        if (rounds_.probe_cache().calls_for_probe(*spec) && has_time_to_probe(timing))
            return probe_first(std::move(spec), attempt, timing, call, failed);
        return algorithm_.acquire(std::move(spec), attempt, timing, call, failed);
    }

    /// Returns true if the votes are split, and no later attempt will settle that.
    [[nodiscard]] static bool is_open_tie(const Attempt& attempt, const Result<LeasePtr>& result,
                                          const RoundPtr& failed) noexcept {
        return attempt.is_last && !result && result.error() == errc::contended &&
               failed->command.kind() == Command::Kind::acquire && !names_holder(failed->ballots);
    }

    /// Continues after is_open_tie(), until we have the lock, a quorum names one holder, or the deadline of
    /// `round` has passed (R39).
    Task<Result<LeasePtr>> break_tie(LockSpecPtr spec, Attempt attempt, RoundPtr round, Call* call) {
        using Step = TieBreak::Step;
        const TimePoint began = round->started;
        AttemptTiming timing{round->deadline, began};
        Failure failure = failed_attempt(scheduler_, errc::contended, *spec, *round);
        if (round->tally.granted() > 0) failure.set_split(true);  // a plain SET names no holder
        TieBreak tie{scheduler_.size()};
        attempt.is_tie_break = true;
        const auto known_time = round_time(attempt);
        const auto is_over = [&] {
            if (!attempt.has_wait && round_time(attempt) > known_time)  // a far node has logged in
                timing.latest = last_of(timing.latest, began + round_time(attempt));
            return has_passed(timing.latest, scheduler_.now());
        };
        while (!names_holder(round->ballots)) {
            tie.note(round->ballots);
            // All resources have the same arbiter here, because lists of resources may overlap.
            const auto arbiter = scheduler_.nodes().pick_arbiter({}, tie.blocked());
            const bool was_probe = round->command.kind() == Command::Kind::probe;
            const Step step = arbiter ? tie.next(round->ballots[*arbiter].vote, was_probe) : Step::back_off;
            if (step == Step::back_off) {
                const auto pause =
                    tie_break_pause(scheduler_.now() - began, scheduler_.context().random_fraction());
                const TimePoint until = first_of(scheduler_.now() + pause, timing.latest);
                const Verdict verdict = co_await scheduler_.sleep_until(until, call);
                if (verdict == Verdict::cancelled)
                    co_return failed_attempt(scheduler_, errc::cancelled, *spec, *round);
            }
            if (is_over()) break;
            if (step == Step::probe || step == Step::back_off) {
                round = rounds_.probe(*spec, attempt, timing.latest);
                co_await scheduler_.verdict_of(round, call);
            } else {
                attempt.arbiter = step == Step::ask_arbiter ? arbiter : std::nullopt;
                Result<LeasePtr> result = co_await algorithm_.acquire(spec, attempt, timing, call, round);
                if (result) co_return result;
            }
            const errc reason = reason_of(*round);
            if (reason == errc::cancelled) co_return failed_attempt(scheduler_, reason, *spec, *round);
            REDLOCK_MARK("tie_break_gains_time",
                         has_passed(timing.latest, scheduler_.now()) && round_time(attempt) > known_time &&
                             !has_passed(began + round_time(attempt), scheduler_.now()));
            // A round that was cut short tells us less than the previous one, so keep the previous failure.
            if (reason == errc::unreachable || is_over()) break;
            if (round->verdict() == Verdict::success) {  // a quorum is free
                failure.set_split(true);
            } else if (round->tally.pending() == 0 || names_holder(round->ballots)) {
                failure = failed_attempt(scheduler_, reason, *spec, *round);
            }
        }
        if (tie.suggests_holder()) failure.set_split(false);
        co_return failure;
    }

   private:
    /// Returns true if there is time for a probe, and then for an attempt with an arbiter and a commit.
    [[nodiscard]] bool has_time_to_probe(const AttemptTiming& timing) const {
        return time_until(timing.latest, scheduler_.now()) > 4 * scheduler_.deadlines().longest_round_trip();
    }

    /// If a quorum names a holder, the probe takes the place of the attempt.
    Task<Result<LeasePtr>> probe_first(LockSpecPtr spec, Attempt attempt, AttemptTiming& timing, Call* call,
                                       RoundPtr& failed) {
        const RoundPtr round =
            rounds_.probe(*spec, attempt, first_of(scheduler_.now() + round_time(attempt), timing.latest));
        co_await scheduler_.verdict_or_deferral(round, call);
        if (!names_holder(round->ballots)) {
            rounds_.probe_cache().forget(*spec);
            co_return co_await algorithm_.acquire(spec, attempt, timing, call, failed);
        }
        timing.took = scheduler_.now() - round->started;
        if (reporter_) reporter_->on_attempt(spec, round->ballots, errc::contended, timing.took);
        failed = round;
        co_return failed_attempt(scheduler_, errc::contended, *spec, *round);
    }

    [[nodiscard]] std::chrono::nanoseconds round_time(const Attempt& attempt) const noexcept {
        return scheduler_.deadlines().round_time(attempt.patience());
    }

    Scheduler& scheduler_;
    RoundFactory& rounds_;
    Algorithm<>& algorithm_;
    const Reporter* const reporter_;  ///< null without an observer
};

#ifdef REDLOCK_COMPILED
extern template class Contest<>;
#endif

}}}  // namespace redlock::detail
