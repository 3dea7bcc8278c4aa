// SPDX-License-Identifier: Apache-2.0
// What lock() adds to try_lock(): queue after the other calls of this process, then make attempts until one
// succeeds.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include <optional>
#include <utility>
#include <vector>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/scope_exit.hpp"
#include "redlock/detail/base/stop_token.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/engine/call.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "redlock/detail/engine/run_outside.hpp"
#include "redlock/detail/engine/slot.hpp"
#include "redlock/detail/lock/attempts.hpp"
#include "redlock/detail/lock/failures.hpp"
#include "redlock/detail/lock/lease.hpp"
#include "redlock/detail/lock/lease_events.hpp"
#include "redlock/detail/lock/pools.hpp"
#include "redlock/detail/lock/reporter.hpp"
#include "redlock/detail/waiting/giving_up.hpp"
#include "redlock/detail/waiting/local_queues.hpp"
#include "redlock/detail/waiting/node_queue.hpp"
#include "redlock/detail/waiting/retry.hpp"
#include "redlock/detail/waiting/waiter.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

template <class = Lazy>
class Waiting {
   public:
    Waiting(Engine& engine, Attempts<>& attempts, LocalQueues& queues, LeaseEvents& events,
            const Reporter* reporter)
        : engine_{engine}, attempts_{attempts}, queues_{queues}, events_{events}, reporter_{reporter} {}

    [[nodiscard]] NodeQueue<>& node_queue() noexcept { return node_queue_; }

    /// Waits until the call has the lock, its wait is over, or a stop is requested.
    Task<Result<LeasePtr>> acquire(ClaimPtr claim, LockOptions how, Call* call) {
        // On a simulated clock only the transport can wait.
        const bool may_block = engine_.clock().is_real_time() && call != nullptr && call->is_blocking();
        if (!may_block) {
            if (co_await engine_.next_turn(call) == Verdict::cancelled) co_return cancelled(*claim, 0);
        }
        const Options& options = engine_.options();
        Waiter waiter{
            std::move(claim),
            how,
            {engine_.now(), std::min(how.wait, max_duration), options.node_timeout, options.connect_timeout},
            call};
        const Pools::Visit visit{queues_.pools(), *waiter.claim};
        queues_.join(waiter);
        const ScopeExit at_end{[this, &waiter] { end_wait(waiter); }};
        waiter.since_us = engine_.clock().wall_us();
        if (may_block && block_until_passed(waiter)) {
            call->has_bypassed_engine = true;
            co_return std::move(waiter.lease);
        }

        co_await make_attempts(waiter);
        queues_.leave(waiter);  // it may have been passed a lease up to this point
        if (waiter.lease) co_return std::move(waiter.lease);
        waiter.failure->add_details(waiter.refusals);
        co_return *std::move(waiter.failure);
    }

   private:
    using Turn = LocalQueues::Turn;

    /// Blocks the caller's thread, on which the coroutine is still running. See
    /// LocalQueues::block_until_passed().
    [[nodiscard]] bool block_until_passed(Waiter& waiter) {
        const auto cancel = [&] { queues_.cancel_blocked(waiter); };
        const std::stop_callback on_stop{waiter.call->stop, cancel};
        const std::stop_callback on_closing{waiter.call->closing, cancel};
        return queues_.block_until_passed(waiter);
    }

    /// If an exception ended the wait, the waiter may have a lease that nobody collects. That is released.
    void end_wait(Waiter& waiter) noexcept {
        queues_.leave(waiter);
        if (waiter.lease) events_.on_lease_unclaimed(waiter.lease);
        if (waiter.is_reported) reporter_->on_wait_ended();
    }

    /// Makes an attempt whenever it is the waiter's turn in this process. Ends with its lease or its failure
    /// set.
    Task<> make_attempts(Waiter& waiter) {
        waiter.silent_arbiters.resize(engine_.size());
        waiter.notified_by.resize(engine_.size());
        const ScopeExit delist{[this, &waiter] { node_queue_.delist(waiter); }};
        for (;;) {
            if (!co_await wait_for_turn(waiter)) co_return;
            if (waiter.lease) co_return;
            if (waiter.failure && !waiter.is_away && !co_await enlist_and_pause(waiter)) co_return;

            Verdict verdict =
                co_await engine_.next_turn(waiter.call);  // follow a release that was just submitted
            for (bool may_yield = true; may_yield && verdict != Verdict::cancelled;) {
                const Turn turn = queues_.prepare_attempt(waiter);
                if (turn == Turn::give_up) co_return giving_up_.give_up(waiter);
                if (turn == Turn::attempt) break;
                may_yield = co_await yield_to_rivals(waiter);
                if (!may_yield && !co_await wait_for_readers(waiter)) co_return;
                co_await leave_gap(waiter);
                verdict = co_await engine_.next_turn(waiter.call);
            }
            if (verdict == Verdict::cancelled) {
                waiter.failure = cancelled(*waiter.claim, waiter.attempts);
                co_return;
            }
            if (joins_reading(waiter)) co_return;
            Slot slot = Slot::for_new_lock(engine_, waiter.call, latest_admission(waiter));
            verdict = co_await slot;
            if (verdict != Verdict::success) {
                if (!waiter.failure || verdict == Verdict::cancelled)
                    waiter.failure =
                        not_admitted(*waiter.claim, verdict, engine_.nodes().has_healthy_quorum());
                co_return;
            }
            if (joins_reading(waiter)) co_return;  // another reader may have been granted meanwhile

            const TimePoint started = engine_.now();
            if (waiter.failure && waiter.budget.is_over(started)) co_return;
            AttemptTiming timing{latest_end(waiter, started), waiter.budget.connect_by()};
            RoundPtr failed;
            const Attempt attempt = next_attempt(waiter);
            Task<Result<LeasePtr>> task = attempts_.make(waiter.claim, attempt, timing, waiter.call, failed);
            queues_.begin_attempt(waiter);
            Result<LeasePtr> result = co_await task;
            if (!result) {
                const TimePoint connect_by = waiter.budget.connect_by();
                co_await attempts_.make_again(result, waiter.claim, attempt, timing, connect_by, waiter.call,
                                              failed);
            }
            slot.free();
            queues_.end_attempt(waiter, /*has_failed=*/!result, timing.took);
            if (!is_writer_behind_readers(*waiter.claim, failed.get()))
                node_queue_.delist(waiter, /*found_no_permit=*/!result);
            if (result) {
                waiter.lease = *std::move(result);
                co_return;
            }
            if (has_met_holder(*waiter.claim, failed.get())) waiter.attempts_at_once = 0;
            const bool has_asked_only_arbiter = failed && failed->arbiter;
            choose_arbiter(waiter, result.error().nodes());
            if (!giving_up_.note_failure(waiter, std::move(result).error(),
                                         {started, timing.took, has_asked_only_arbiter}))
                co_return;
            if (!co_await plan_next_attempt(waiter)) co_return;
            waiter.begin_wait(reporter_);
        }
    }

    [[nodiscard]] bool joins_reading(Waiter& waiter) {
        waiter.lease = queues_.join_group(waiter.claim, waiter.how.ttl, waiter.ticket);
        return static_cast<bool>(waiter.lease);
    }

    /// An asynchronous call waits for its slot until then.
    [[nodiscard]] static TimePoint latest_admission(const Waiter& waiter) {
        return waiter.is_like_try() ? waiter.budget.end() : waiter.last_start();
    }

    /// Returns the deadline of an attempt: the end of the wait, or of the silence that its queue accepts.
    [[nodiscard]] TimePoint latest_end(const Waiter& waiter, TimePoint started) const {
        const TimePoint full = started + waiter.budget.attempt_time;
        const TimePoint end =
            waiter.is_like_try() && has_passed(waiter.budget.end(), full) ? full : waiter.budget.end();
        const auto queue = queues_.of(waiter);
        const auto of_twin = queue->twin != nullptr ? queue->twin->wait_unreachable : endless;
        const auto accepted =
            std::min({queue->wait_unreachable, of_twin, waiter.how.wait_unreachable, max_duration});
        const TimePoint silence_end =
            first_of(started + accepted, queue->unreachable_deadline(waiter).value_or(end));
        return first_of(end, last_of(silence_end, full));
    }

    [[nodiscard]] Attempt next_attempt(Waiter& waiter) {
        return {.ttl = waiter.how.ttl,
                .arbiter = waiter.arbiter,
                .tokens_to_reserve = queues_.of(waiter)->tokens_to_reserve,
                .is_last = is_last_attempt(waiter),
                .is_tie_break = false,
                .since_us = waiter.since_us,
                .permit = std::exchange(waiter.permit, std::nullopt),
                .waits_out_stalls = true};
    }

    /// If the resources are free after such a round, their holder has left, so another attempt is worth it.
    /// A reader may also be denied without a holder.
    [[nodiscard]] static bool has_met_holder(const Claim& claim, const Round* failed) noexcept {
        return failed != nullptr && !claim.has_readers() && failed->tally.denied() >= failed->tally.quorum();
    }

    /// Such a writer stays in the queues between its attempts, or new readers would get in (R47).
    [[nodiscard]] static bool is_writer_behind_readers(const Claim& claim, const Round* failed) noexcept {
        return failed != nullptr && !claim.has_readers() && claim.permits == 0 &&
               any_of(failed->ballots,
                      [](const Ballot& ballot) { return ballot.holder() == held_by_readers; });
    }

    /// Waits until the waiter is passed a lease, or may ask the nodes. Returns false, with the failure set,
    /// if the wait ends first, or leaves no time for an attempt (R55).
    Task<bool> wait_for_turn(Waiter& waiter) {
        while (const auto suspended = queues_.while_queued(waiter)) {
            const Verdict verdict = co_await engine_.suspend(suspended, waiter.call);
            if (verdict == Verdict::cancelled) {
                waiter.failure = cancelled(*waiter.claim, waiter.attempts);
                co_return false;
            }
            if (verdict != Verdict::success && giving_up_.gives_up_in_queue(waiter)) co_return false;
        }
        const bool was_queued = std::exchange(waiter.was_queued, false);
        co_return waiter.lease || !was_queued || !giving_up_.gives_up(waiter, waiter.last_start());
    }

    /// Lets waiters of other processes and older readers try first, and enlists after them. On a busy machine
    /// a notified rival may be slow, so this waits up to head_start() for it. A local reader may have to
    /// enlist first. Returns false if that time is up, or nobody else wants the resources.
    Task<bool> yield_to_rivals(Waiter& waiter) {
        constexpr std::chrono::nanoseconds grace = std::chrono::microseconds{100};
        const TimePoint began = engine_.now();
        waiter.was_held_back = true;
        bool has_readers_ahead = queues_.of(waiter)->is_behind_twin(waiter);
        if (has_readers_ahead && waiter.notices > 0) node_queue_.delist(waiter);  // passes the notice on
        // A function, because each enlist measures the round again.
        const auto latest = [&] {
            return first_of(began + (has_readers_ahead ? 3 : 1) * head_start(waiter.round_trip),
                            waiter.last_start());
        };
        bool is_enlisted = false;
        for (bool is_over = false; !is_over;) {
            const TimePoint until = first_of(latest(), engine_.now() + waiter.round_trip + grace);
            const Verdict verdict = co_await queues_.pause(waiter, until);
            waiter.next_attempt = engine_.now();
            if (verdict == Verdict::cancelled || waiter.notices > 0) co_return true;
            const unsigned attempts_at_once = waiter.attempts_at_once;
            is_enlisted = co_await node_queue_.enlist(waiter);
            if (!is_enlisted) waiter.attempts_at_once = attempts_at_once;  // this check does not count as one
            if (waiter.notices > 0) co_return true;
            has_readers_ahead = queues_.of(waiter)->is_behind_twin(waiter);
            is_over = is_enlisted || !(has_readers_ahead || has_rivals(waiter)) ||
                      has_passed(latest(), engine_.now());
        }
        REDLOCK_MARK("policy_paces_writer_behind_reader", is_enlisted && has_readers_ahead &&
                                                              engine_.options().retry.decide &&
                                                              has_passed(waiter.next_attempt, engine_.now()));
        // If the retry policy sets the pace, only a failed attempt gives the next pause.
        if (has_passed(waiter.next_attempt, engine_.now())) co_return false;
        queues_.rest(waiter);
        co_await queues_.pause(waiter, waiter.next_attempt);
        co_return is_enlisted;
    }

    /// Queues a writer that could not enlist behind the older readers of this process, however slow they are.
    /// Returns false if the call has ended.
    Task<bool> wait_for_readers(Waiter& waiter) {
        if (has_passed(waiter.last_start(), engine_.now()) || !queues_.queue_behind_readers(waiter))
            co_return true;
        node_queue_.delist(waiter);
        const bool has_turn = co_await wait_for_turn(waiter);
        co_return has_turn && !waiter.lease;
    }

    /// Leaves the resources free for a while, because clients that poll are in no queue (R40).
    Task<> leave_gap(Waiter& waiter) {
        const TimePoint now = engine_.now();
        const auto gap = std::min(queues_.of(waiter)->take_gap(engine_.options()),
                                  time_until(waiter.last_start(), now) / 2);
        if (gap.count() <= 0) co_return;
        // The client that takes the gap may notify nobody.
        if (!has_rivals(waiter)) queues_.note_polled(waiter, now + gap + first_interval);
        co_await engine_.sleep_until(now + gap, waiter.call);
    }

    /// Sets the time of the next attempt by the retry policy. Returns false if there is no next attempt.
    Task<bool> plan_next_attempt(Waiter& waiter) {
        const RetryPolicy& retry = engine_.options().retry;
        const Failure& failure = *waiter.failure;
        if (!may_retry(retry, failure, waiter.attempts)) co_return false;
        std::optional<std::chrono::nanoseconds> delay;
        if (retry.decide) {
            queues_.step_out(waiter);
            const ScopeExit rejoin{[this, &waiter] { queues_.rejoin(waiter); }};
            RunOutside decide{engine_, waiter.call,
                              [&] { delay = decided_delay(retry, failure, waiter.attempts); }};
            co_await decide;
        } else {
            delay =
                delay_after(waiter.attempts, retry, waiter.round_trip, engine_.context().random_fraction());
        }
        if (!delay) co_return false;
        const auto next = waiter.budget.next_attempt(*delay, waiter.round_trip, engine_.now());
        waiter.next_attempt = next.value_or(TimePoint{});
        co_return next.has_value();
    }

    /// Enlists on the nodes and waits for the next attempt. A notice or a local release ends the pause early.
    /// Returns false if the call is cancelled.
    Task<bool> enlist_and_pause(Waiter& waiter) {
        TimePoint& next = waiter.next_attempt;
        if (*waiter.failure == errc::contended) co_await node_queue_.enlist(waiter);
        if (waiter.notices > 0) next = first_of(next, engine_.now() + waiter.round_trip);
        next = first_of(next, giving_up_.unreachable_deadline(waiter).value_or(next));
        if (waiter.notices >= quorum_of(engine_.size())) co_return true;
        // [15] A random delay desynchronises clients that try at the same time.
        if (co_await queues_.pause(waiter, next) != Verdict::cancelled) co_return true;
        waiter.failure = cancelled(*waiter.claim, waiter.attempts, waiter.failure->nodes());
        co_return false;
    }

    /// Returns true if the policy or a short wait may allow no further attempt.
    [[nodiscard]] bool is_last_attempt(const Waiter& waiter) const {
        const RetryPolicy& retry = engine_.options().retry;
        if (waiter.attempts + 1 == retry.max_attempts) return true;
        return waiter.attempts == 0 && (retry.decide || waiter.budget.is_short());
    }

    /// After a split vote all clients ask the same node first, so that only one of them gets further.
    void choose_arbiter(Waiter& waiter, const std::vector<NodeReport>& nodes) {
        const std::optional<std::size_t> last = std::exchange(waiter.arbiter, std::nullopt);
        if (last && nodes[*last].vote == Vote::timeout) waiter.silent_arbiters[*last] = true;
        const bool was_silent = last && waiter.silent_arbiters[*last];
        if (!has_mixed_votes(nodes) && !was_silent) return;
        waiter.arbiter = engine_.nodes().arbiter_for(waiter.claim->resources.front(), waiter.silent_arbiters);
    }

    [[nodiscard]] bool has_rivals(const Waiter& waiter) const { return queues_.of(waiter)->has_rivals; }

    [[nodiscard]] static Failure cancelled(const Claim& claim, std::uint32_t attempts,
                                           std::vector<NodeReport> nodes = {}) {
        Failure failure{errc::cancelled, describe(claim), std::move(nodes)};
        failure.set_attempts(attempts);
        return failure;
    }

    Engine& engine_;
    Attempts<>& attempts_;
    LocalQueues& queues_;
    LeaseEvents& events_;
    const Reporter* const reporter_;  ///< null without an observer
    NodeQueue<> node_queue_{engine_, queues_, events_, reporter_};
    GivingUp giving_up_{engine_, queues_};
};

#ifdef REDLOCK_COMPILED
extern template class Waiting<>;
#endif

}}}  // namespace redlock::detail
