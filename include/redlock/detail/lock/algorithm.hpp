// SPDX-License-Identifier: Apache-2.0
// The Redlock algorithm: acquire, extend and release. Start reading here.
//
// The numbers in brackets count the sentences of the specification,
// https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/. This code awaits rounds and
// points in time through the Scheduler. It knows nothing of sockets, threads or real clocks.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <utility>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/engine/slot.hpp"
#include "redlock/detail/lock/extension_guard.hpp"
#include "redlock/detail/lock/failures.hpp"
#include "redlock/detail/lock/fences.hpp"
#include "redlock/detail/lock/lease.hpp"
#include "redlock/detail/lock/lease_events.hpp"
#include "redlock/detail/lock/reporter.hpp"
#include "redlock/detail/lock/round_factory.hpp"
#include "redlock/detail/lock/tie_break.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/task.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

template <class = Lazy>
class Algorithm {
   public:
    Algorithm(Scheduler& scheduler, RoundFactory& rounds, LeaseEvents& events, const Reporter* reporter)
        : scheduler_{scheduler}, rounds_{rounds}, events_{events}, reporter_{reporter} {}

    // ---- acquire -----------------------------------------------------------------------------------

    /// Makes a single attempt, starting now. `source` has its acquire(): this object, or Permits.
    template <class Source>
    Task<Result<LeasePtr>> try_acquire(Source& source, ClaimPtr claim, std::chrono::milliseconds ttl,
                                       Call* call) {
        Slot slot = Slot::for_new_lock(scheduler_, call, std::nullopt);
        const Verdict admitted = co_await slot;
        if (admitted != Verdict::success) co_return not_admitted(*claim, admitted);
        const TimePoint now = scheduler_.now();
        const Attempt attempt{.ttl = ttl, .is_last = true};
        AttemptTiming timing{now + least_time(*claim, attempt), now + scheduler_.options().connect_timeout};
        Result<LeasePtr> result = co_await source.acquire(std::move(claim), attempt, timing, call);
        if (!result && result.error() == errc::contended && is_in_holders_way(now)) {
            slot.free();
            const auto pause = std::chrono::duration_cast<std::chrono::nanoseconds>(
                (1 + 2 * scheduler_.context().random_fraction()) * timing.took);
            co_await scheduler_.sleep_until(first_of(scheduler_.now() + pause, timing.latest), call);
        }
        co_return result;
    }

    /// Makes one attempt [8]–[14]. If it fails, `failed_round` receives its last round.
    Task<Result<LeasePtr>> acquire(ClaimPtr claim, Attempt attempt, AttemptTiming& timing, Call* call,
                                   RoundPtr* failed_round = nullptr) {
        const Options& options = scheduler_.options();
        Token token = rounds_.fresh_token();

        RoundPtr round = rounds_.acquire(*claim, token, attempt, timing);
        Verdict verdict = co_await scheduler_.verdict_of(round, call);  // [9] [10]
        if (verdict == Verdict::deferred) {  // nothing was sent: connect, then restart the clock
            verdict = co_await scheduler_.connections_until(timing.connect_by, call);
            if (verdict == Verdict::cancelled) co_return failed_attempt(errc::cancelled, *claim, *round);
            timing.connect_by = scheduler_.now();
            // The logins have measured how far away the nodes are.
            const TimePoint full = timing.connect_by + least_time(claim->awaited(), attempt);
            if (has_passed(timing.latest, full)) timing.latest = full;
            attempt.arbiter.reset();
            round = rounds_.acquire(*claim, token, attempt, timing);
            verdict = co_await scheduler_.verdict_of(round, call);
        }

        // If no quorum returned the same fencing token, a second round commits the largest.
        const TimePoint started = round->started;
        RoundPtr last = round;
        Fences fences;
        if (verdict == Verdict::success && claim->is_fenced()) {
            fences = agreed_fences(round->ballots, claim->counter_count());
            if (fences.empty()) {
                fences = largest_fences(round->ballots, claim->counter_count());
                last = rounds_.commit(*claim, token, *round, fences);
                verdict = co_await scheduler_.verdict_of(last, call);
            }
        }

        timing.took = scheduler_.now() - started;
        const auto validity = validity_of(attempt.ttl, timing.took, options);  // [12]
        if (verdict == Verdict::success && validity.count() > 0) {             // [11]
            if (reporter_) reporter_->on_attempt(claim, last->ballots, std::nullopt, timing.took);
            rounds_.note_fences(fences);
            round->forget_values();
            round->summary->took = timing.took;
            std::int64_t passes_left =
                claim->is_fenced() ? attempt.tokens_to_reserve - 1 : Lease::passes_unlimited;
            if (!claim->is_passable()) passes_left = 0;
            auto lease =
                make_ref<Lease>(std::move(claim), std::move(token), std::move(fences), round, started,
                                started + (attempt.ttl - drift_of(attempt.ttl, options)), passes_left);
            if (lease->claim->is_joinable()) lease->reading = make_ref<Reading>(lease->valid_until());
            if (reporter_) reporter_->count_as_held(*lease);
            co_return lease;
        }

        const errc reason = reason_of(*last, verdict);
        if (reporter_) reporter_->on_attempt(claim, last->ballots, reason, timing.took);
        // [14] [18] Release at once on all nodes, also on those that failed or have not answered.
        RoundPtr undo = rounds_.release(*claim, token, round->keys);
        undo->undoes_try = attempt.is_last && names_holder(last->ballots);
        scheduler_.submit(std::move(undo));
        if (failed_round != nullptr) *failed_round = last;
        if (attempt.is_last && !attempt.is_tie_break && last == round && reason == errc::contended &&
            !names_holder(last->ballots)) {
            co_return co_await break_tie(std::move(claim), attempt, std::move(last), call);
        }
        co_return failed_attempt(reason, *claim, *last);
    }

    // ---- extend ------------------------------------------------------------------------------------

    /// Extends the lease if a quorum still has it [25] [26]. Extensions of one lease run one at a time (R33).
    /// Without a ttl this is a renewal.
    Task<Result<void>> extend(LeasePtr lease, std::optional<std::chrono::milliseconds> ttl,
                              Call* call = nullptr) {
        const Options& options = scheduler_.options();
        Slot slot = Slot::for_holder(scheduler_, call, lease->valid_until());
        if (co_await slot == Verdict::cancelled) co_return Failure{errc::cancelled, describe(*lease->claim)};
        const TimePoint asked = scheduler_.now();
        const Patience patience{ttl ? *ttl : lease->renewal->ttl, /*has_own_time=*/!ttl};
        Extension extension{.requested_ttl = ttl,
                            .requested_at = asked,
                            .deadline = rounds_.end_of(asked, patience),
                            .patience = patience};
        ExtensionStart start = lease->begin_extension(extension, asked, options);
        if (start == ExtensionStart::busy) start = co_await wait_for_turn(*lease, extension);
        if (start != ExtensionStart::begun) co_return unsent(start, *lease);
        ExtensionGuard guard{scheduler_, *lease};
        if (extension.may_shorten) events_.on_lease_cut_short(*lease);

        const TimePoint connect_by = asked + options.connect_timeout;
        RoundPtr round = rounds_.extend(*lease, extension);
        if (!has_passed(connect_by, extension.started)) round->if_unconnected = IfUnconnected::defer;
        Verdict verdict = co_await scheduler_.verdict_of(round, call);
        if (verdict == Verdict::deferred) {
            co_await scheduler_.connections_until(first_of(connect_by, extension.valid_until), call);
            extension.deadline = rounds_.end_of(first_of(scheduler_.now(), connect_by), patience);
            if (lease->remaining(scheduler_.now()).count() > 0) {
                round = rounds_.extend(*lease, extension);
                verdict = co_await scheduler_.verdict_of(round, call);
            }
        }
        guard.was_sent = true;
        Result<void> result = end_extension(lease, extension, round, verdict);
        if (!result) {
            const bool was_cut_short =
                verdict == Verdict::timed_out && has_passed(extension.valid_until, round->deadline);
            lease->note_failure(std::make_shared<const Failure>(result.error()), was_cut_short);
        }
        const bool is_moot = !ttl && lease->state() == LeaseState::released;  // a renewal beside the unlock
        if (reporter_ && !is_moot)
            reporter_->on_extended(*lease, extension, result ? nullptr : &result.error(), scheduler_.now());
        check_lost(*lease);
        co_return result;
    }

    /// Raises the lease's ceiling to `number`, or to the one that is pending (R52). Returns true if a quorum
    /// has confirmed that. It takes its turn, because an extension with the old ceiling would be denied after
    /// it.
    Task<bool> raise(LeasePtr lease, std::int64_t number) {
        const TimePoint asked = scheduler_.now();
        Extension turn{.requested_ttl = std::nullopt,
                       .deadline = rounds_.end_of(asked, rounds_.patience_for(*lease)),
                       .only_takes_turn = true};
        ExtensionStart start = lease->begin_extension(turn, asked, scheduler_.options());
        if (start == ExtensionStart::busy) start = co_await wait_for_turn(*lease, turn);
        if (start != ExtensionStart::begun) co_return false;

        ExtensionGuard guard{scheduler_, *lease};
        bool is_raised = false;
        if (lease->begin_raise(number, scheduler_.now())) {
            const RoundPtr round = rounds_.confirm(*lease);
            const Verdict verdict = co_await scheduler_.verdict_of(round, nullptr);
            is_raised = verdict == Verdict::success;
            if (is_raised) lease->keys->ceiling.confirm(round->raise_to);
        }
        guard.was_sent = true;
        lease->end_turn();
        co_return is_raised;
    }

    /// Waits until the extensions before this one have ended, and tries to begin it.
    Task<ExtensionStart> wait_for_turn(Lease& lease, Extension& extension) {
        // Only the driver may use the queue. The running extension may have finished by then.
        co_await scheduler_.next_turn(nullptr);
        const ExtensionStart start = lease.begin_extension(extension, scheduler_.now(), scheduler_.options());
        if (start != ExtensionStart::busy) co_return start;
        co_await scheduler_.suspend(enqueue(lease, extension), nullptr);
        co_return lease.begin_extension(extension, scheduler_.now(), scheduler_.options());
    }

    /// Returns the result of an extension that did not begin.
    [[nodiscard]] Result<void> unsent(ExtensionStart start, Lease& lease) const {
        Result<void> result = unsent_extension(start, *lease.claim, lease.state(), lease.was_revoked());
        check_lost(lease);
        return result;
    }

    // ---- release -----------------------------------------------------------------------------------

    /// Deletes our keys on all nodes [7] [14] [19], and waits for a quorum to confirm it. If it `is_brief`,
    /// it waits only for node_timeout.
    Task<Result<void>> release(LeasePtr lease, IfUnconnected if_unconnected, Call* call,
                               bool is_brief = false) {
        const TimePoint began = scheduler_.now();
        const LeaseState before = lease->begin_release(began);
        if (reporter_ && before == LeaseState::lost) reporter_->on_lost(*lease, began);
        if (before != LeaseState::released && lease->has_left_token()) {
            if (before == LeaseState::lost) co_return lost_before(*lease->claim, lease->was_revoked());
            if (reporter_) reporter_->on_unlocked(*lease, began, {});
            co_return Result<void>{};
        }
        Slot slot = Slot::for_holder(scheduler_, call, std::nullopt);
        if (co_await slot == Verdict::timed_out) {  // the engine is shutting down, and sends nothing more
            Result<void> unsent_release = Failure{errc::unknown};
            if (reporter_ && before == LeaseState::held)
                reporter_->on_unlocked(*lease, began, unsent_release);
            co_return unsent_release;
        }
        if (before == LeaseState::released) co_return unlocked_before(*lease->claim);

        const RoundPtr round = rounds_.release(*lease);
        round->if_unconnected = if_unconnected;
        if (is_brief) round->deadline = round->started + scheduler_.options().node_timeout;
        round->waits_for_denial = true;
        // A named variable, because g++ 12 destroys some temporaries of a co_await twice.
        const auto then = [this, lease] { events_.on_lease_ended(*lease); };
        if (before == LeaseState::lost) {
            scheduler_.submit(round);
            then();
            co_return lost_before(*lease->claim, lease->was_revoked());
        }
        const Verdict verdict = co_await scheduler_.verdict_of(round, call, then);

        Result<void> result;
        bool has_notified = false;
        if (verdict == Verdict::cancelled) {  // the round may not have been sent
            start_detached(resend_release(lease), [](const Task<>& /*ended*/) {});
            result = Failure{errc::cancelled, describe(*lease->claim)};
        } else {
            for (const Ballot& ballot : round->ballots) {
                if (ballot.vote == Vote::granted && !ballot.values.empty()) has_notified = true;
            }
            if (verdict != Verdict::success)
                result =
                    advised(scheduler_, *round, unconfirmed(*lease->claim, round->tally, reports(*round)));
        }
        if (reporter_) reporter_->on_unlocked(*lease, began, result);
        if (has_notified || result) events_.on_release_answered(*lease, has_notified);
        co_return result;
    }

    /// Starts a release that nobody awaits. The caller must flush the engine's inbox. A blocking call's lease
    /// needs no slot, so its release precedes whatever this thread sends next.
    void release_in_background(const LeasePtr& lease) {
        Call* const call = lease->is_asynchronous ? scheduler_.detached_call() : nullptr;
        auto task = release(lease, IfUnconnected::send, call);
        ++background_releases_;
        try {
            start_detached(std::move(task),
                           [this](const Task<Result<void>>& /*ended*/) { --background_releases_; });
        } catch (const std::bad_alloc&) {
            --background_releases_;
            throw;
        }
    }

    /// Returns true if so many background releases are in flight that the next caller should wait for its
    /// own.
    [[nodiscard]] bool has_many_background_releases() const noexcept {
        return background_releases_.load(std::memory_order_relaxed) >= scheduler_.options().backlog / 4;
    }

    /// Stops holding the lease and leaves its keys for another client to adopt. Returns false if the lease
    /// cannot be handed over. If it is lost, this releases the keys that may be left.
    Task<bool> hand_over(LeasePtr lease) {
        const TimePoint began = scheduler_.now();
        const std::optional<LeaseState> before = lease->begin_hand_over(began);
        if (!before || before == LeaseState::released) co_return false;
        events_.on_lease_ended(*lease);
        if (before == LeaseState::lost) {
            if (reporter_) reporter_->on_lost(*lease, began);
            co_await scheduler_.next_turn(nullptr);
            scheduler_.submit(rounds_.release(*lease));
            co_return false;
        }
        if (reporter_) reporter_->on_handed_over(*lease, began);
        lease->keys->is_unwanted = true;  // queued requests must not create keys any more
        co_return true;
    }

   private:
    [[nodiscard]] std::vector<NodeReport> reports(const Round& round) const {
        return scheduler_.nodes().reports(round.ballots);
    }

    // ---- helpers of acquire() ----------------------------------------------------------------------

    /// Returns the time that a try gets, or that an attempt gets however short the call's wait is.
    [[nodiscard]] std::chrono::nanoseconds least_time(const Claim& claim,
                                                      const Attempt& attempt) const noexcept {
        const int rounds = claim.rounds_per_attempt();
        return attempt.has_own_time ? scheduler_.deadlines().attempt_time(rounds, attempt.patience())
                                    : rounds * scheduler_.deadlines().limit(attempt.patience());
    }

    [[nodiscard]] std::chrono::nanoseconds round_time(const Attempt& attempt) const noexcept {
        return scheduler_.deadlines().round_time(attempt.patience());
    }

    /// Continues after a denied round that named no holder, until we have the lock, a quorum names one
    /// holder, or that round's deadline has passed (R39).
    Task<Result<LeasePtr>> break_tie(ClaimPtr claim, Attempt attempt, RoundPtr round, Call* call) {
        using Step = TieBreak::Step;
        const TimePoint began = round->started;
        AttemptTiming timing{round->deadline, began};
        Failure failure = failed_attempt(errc::contended, *claim, *round);
        if (round->tally.granted() > 0) failure.set_split(true);  // a plain SET names no holder
        TieBreak tie{scheduler_.size()};
        attempt.is_tie_break = true;
        const auto known_time = round_time(attempt);
        const auto is_over = [&] {
            if (!attempt.has_own_time && round_time(attempt) > known_time)  // a far node has logged in
                timing.latest = last_of(timing.latest, began + round_time(attempt));
            return has_passed(timing.latest, scheduler_.now());
        };
        while (!names_holder(round->ballots)) {
            tie.note(round->ballots);
            // All resources have the same arbiter here, because lists of resources may overlap.
            const auto arbiter = scheduler_.nodes().arbiter_for({}, tie.blocked());
            const bool was_probe = round->command.kind() == Command::Kind::probe;
            const Step step = arbiter ? tie.next(round->ballots[*arbiter].vote, was_probe) : Step::back_off;
            if (step == Step::back_off) {
                const auto pause =
                    tie_break_pause(scheduler_.now() - began, scheduler_.context().random_fraction());
                const TimePoint until = first_of(scheduler_.now() + pause, timing.latest);
                const Verdict verdict = co_await scheduler_.sleep_until(until, call);
                if (verdict == Verdict::cancelled) co_return failed_attempt(errc::cancelled, *claim, *round);
            }
            if (is_over()) break;
            if (step == Step::probe || step == Step::back_off) {
                round = rounds_.probe(*claim, attempt, timing.latest);
                co_await scheduler_.verdict_of(round, call);
            } else {
                attempt.arbiter = step == Step::ask_arbiter ? arbiter : std::nullopt;
                Result<LeasePtr> result = co_await acquire(claim, attempt, timing, call, &round);
                if (result) co_return result;
            }
            const errc reason = reason_of(*round, round->verdict);
            if (reason == errc::cancelled) co_return failed_attempt(reason, *claim, *round);
            // A round that was cut short says less than the previous one, so that failure stands.
            if (reason == errc::unreachable || is_over()) break;
            if (round->verdict == Verdict::success) {  // a quorum is free
                failure.set_split(true);
            } else if (round->tally.pending() == 0 || names_holder(round->ballots)) {
                failure = failed_attempt(reason, *claim, *round);
            }
        }
        if (tie.suggests_holder()) failure.set_split(false);
        co_return failure;
    }

    /// A loop of tries has the key nearly all the time on a node that the holder lacks, so that the holder
    /// never gets it back. If an earlier try has just had such a key, a failed one ends with a pause (R12).
    [[nodiscard]] bool is_in_holders_way(TimePoint began) const {
        const std::optional<TimePoint>& undone_at = scheduler_.nodes().undone_at();
        return undone_at && !has_passed(*undone_at + scheduler_.deadlines().round_time(), began);
    }

    /// Returns why an attempt failed.
    [[nodiscard]] static errc reason_of(const Round& round, Verdict verdict) noexcept {
        if (verdict == Verdict::success) return errc::too_slow;
        return verdict == Verdict::cancelled ? errc::cancelled : round.tally.reason();
    }

    [[nodiscard]] Failure failed_attempt(errc reason, const Claim& claim, const Round& round) const {
        return advised(scheduler_, round, attempt_failure(reason, claim, round.ballots, reports(round)));
    }

    // ---- helpers of extend() -----------------------------------------------------------------------

    /// Queues the extension after the one in progress. That one ends within the validity, and so does this
    /// wait.
    [[nodiscard]] SuspendedPtr enqueue(Lease& lease, Extension& extension) {
        if (scheduler_.nodes().lacks_connections()) {  // the one in progress is waiting for them
            extension.deadline = extension.deadline + scheduler_.options().connect_timeout;
        }
        extension.in_queue = make_ref<Suspended>(extension.deadline);
        lease.enqueue(extension.in_queue);
        return extension.in_queue;
    }

    /// Applies the verdict to the lease.
    [[nodiscard]] Result<void> end_extension(const LeasePtr& lease, const Extension& extension,
                                             const RoundPtr& round, Verdict verdict) {
        if (verdict == Verdict::success) lease->keys->ceiling.confirm(round->raise_to);
        if (lease->end_extension(extension, verdict == Verdict::success, scheduler_.now())) {
            round->forget_values();
            lease->keys->last_extension = round->summary;
            round->extended = lease;
            events_.on_lease_confirmed(lease);
            return {};
        }
        if (round->tally.denied() >= round->tally.quorum()) {
            lease->revoke();
            events_.on_lease_cut_short(*lease);
            return failure_of(errc::lost, *lease, *round);
        }
        if (lease->state() == LeaseState::released)
            return failure_of(errc::lost, *lease, *round, " was released during the extension");
        return failure_of(verdict == Verdict::cancelled ? errc::cancelled : errc::unknown, *lease, *round);
    }

    void check_lost(Lease& lease) const {
        const TimePoint now = scheduler_.now();
        if (lease.expire_if_due(now) && reporter_) reporter_->on_lost(lease, now);
    }

    [[nodiscard]] Failure failure_of(errc reason, const Lease& lease, const Round& round,
                                     const char* what = "") const {
        return advised(scheduler_, round,
                       Failure{reason, joined({describe(*lease.claim), what}), reports(round)});
    }

    // ---- helpers of release() ----------------------------------------------------------------------

    /// Sends a cancelled release anyway. It takes a slot, so that thousands do not flood the nodes.
    Task<> resend_release(LeasePtr lease) {
        Slot slot = Slot::for_holder(scheduler_, scheduler_.detached_call(), std::nullopt);
        co_await slot;
        const RoundPtr round = rounds_.release(*lease);
        co_await scheduler_.verdict_of(round, nullptr);
    }

    Scheduler& scheduler_;
    RoundFactory& rounds_;
    LeaseEvents& events_;
    const Reporter* const reporter_;  ///< null without an observer
    std::atomic<std::size_t> background_releases_{0};
};

}}}  // namespace redlock::detail
