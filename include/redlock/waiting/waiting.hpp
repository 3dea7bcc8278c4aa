// SPDX-License-Identifier: Apache-2.0
// What lock() adds to try_lock(): queue after the other calls of this process, then make attempts until one
// succeeds.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include <optional>
#include <stop_token>
#include <utility>
#include <vector>

#include "redlock/clock.hpp"
#include "redlock/core/algorithm.hpp"
#include "redlock/core/failures.hpp"
#include "redlock/core/lease.hpp"
#include "redlock/core/permits.hpp"
#include "redlock/engine/call.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/support/scope_exit.hpp"
#include "redlock/task.hpp"
#include "redlock/text/printable.hpp"
#include "redlock/waiting/local_queues.hpp"
#include "redlock/waiting/node_queue.hpp"
#include "redlock/waiting/retry.hpp"
#include "redlock/waiting/run_outside.hpp"
#include "redlock/waiting/waiter.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

template <class Engine>
class Waiting {
   public:
    using TimePoint = typename Engine::TimePoint;
    using LeasePtr = Ref<Lease<TimePoint>>;

    Waiting(Engine& engine, Algorithm<Engine>& algorithm, Permits<Engine>& permits,
            LocalQueues<Engine>& queues)
        : engine_{engine},
          algorithm_{algorithm},
          permits_{permits},
          queues_{queues},
          node_queue_{engine, queues} {}

    [[nodiscard]] NodeQueue<Engine>& node_queue() noexcept { return node_queue_; }

    /// Waits until the call has the lock, its wait is over, or a stop is requested.
    Task<Result<LeasePtr>> acquire(Ref<const Claim> claim, LockOptions how, Call* call) {
        // On a simulated clock only the transport can wait.
        const bool may_block = Engine::has_real_time && call != nullptr && call->is_blocking();
        if (!may_block) {
            if (co_await engine_.next_turn(call) == Verdict::cancelled) co_return cancelled(*claim, 0);
        }
        const Options& options = engine_.options();
        const auto attempt_time = claim->timeouts_per_attempt() * options.node_timeout;
        WaiterType waiter{
            std::move(claim),
            how,
            {engine_.now(), std::min(how.wait, max_duration), attempt_time, options.connect_timeout},
            call};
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
    using WaiterType = Waiter<TimePoint>;

    /// Blocks the caller's thread, on which the coroutine is still running. See
    /// LocalQueues::block_until_passed().
    [[nodiscard]] bool block_until_passed(WaiterType& waiter) {
        const auto cancel = [&] { queues_.cancel_blocked(waiter); };
        const std::stop_callback on_stop{waiter.call->stop, cancel};
        const std::stop_callback on_closing{waiter.call->closing, cancel};
        return queues_.block_until_passed(waiter);
    }

    /// If an exception ended the wait, the waiter may have a lease that nobody collects. That is released.
    void end_wait(WaiterType& waiter) noexcept {
        queues_.leave(waiter);
        if (waiter.lease) engine_.upcalls().on_lease_unclaimed(waiter.lease);
        if (waiter.is_reported) engine_.reporter()->on_wait_ended();
    }

    /// Makes an attempt whenever the waiter is first in this process. Ends with its lease or its failure set.
    Task<> make_attempts(WaiterType& waiter) {
        const TimeBudget<TimePoint>& budget = waiter.budget;
        waiter.silent_arbiters.resize(engine_.size());
        waiter.notified_by.resize(engine_.size());
        const ScopeExit delist{[this, &waiter] { node_queue_.delist(waiter); }};
        for (;;) {
            if (!co_await wait_until_first(waiter)) co_return;
            if (waiter.lease) co_return;
            if (waiter.failure && !co_await enlist_and_pause(waiter)) co_return;

            Verdict verdict =
                co_await engine_.next_turn(waiter.call);  // follow a release that was just submitted
            if (verdict != Verdict::cancelled && queues_.prepare_attempt(waiter)) {
                co_await yield_to_rivals(waiter);
                co_await leave_gap(waiter);
                verdict = co_await engine_.next_turn(waiter.call);
            }
            if (verdict == Verdict::cancelled) {
                waiter.failure = cancelled(*waiter.claim, waiter.attempts);
                co_return;
            }
            waiter.lease = queues_.join_reading(waiter.claim, waiter.how.ttl);
            if (waiter.lease) co_return;
            auto slot = engine_.slot(waiter.call, waiter.last_start());
            verdict = co_await slot;
            if (verdict != Verdict::success) {
                if (!waiter.failure || verdict == Verdict::cancelled)
                    waiter.failure = not_admitted(*waiter.claim, verdict);
                co_return;
            }

            const TimePoint started = engine_.now();
            if (waiter.failure && budget.is_over(started)) co_return;
            AttemptTiming<TimePoint> timing{budget.end(), budget.connect_by()};
            Ref<Round<TimePoint>> failed;
            Task<Result<LeasePtr>> attempt = next_attempt(waiter, timing, failed);
            Result<LeasePtr> result = co_await attempt;
            slot.free();
            if (!is_writer_behind_readers(*waiter.claim, failed.get()))
                node_queue_.delist(waiter, /*found_no_permit=*/!result);
            if (result) {
                waiter.lease = *std::move(result);
                co_return;
            }
            if (!note_failure(waiter, std::move(result).error(), started, timing.took)) co_return;
            if (!co_await plan_next_attempt(waiter)) co_return;
            waiter.begin_wait(engine_.reporter());
        }
    }

    [[nodiscard]] Task<Result<LeasePtr>> next_attempt(WaiterType& waiter, AttemptTiming<TimePoint>& timing,
                                                      Ref<Round<TimePoint>>& failed) {
        const Attempt attempt{.ttl = waiter.how.ttl,
                              .arbiter = waiter.arbiter,
                              .tokens_to_reserve = queues_.of(waiter)->tokens_to_reserve,
                              .is_last = is_last_attempt(waiter),
                              .is_tie_break = false,
                              .since_us = waiter.since_us,
                              .permit = std::exchange(waiter.permit, std::nullopt)};
        if (waiter.claim->permits != 0) return permits_.acquire(waiter.claim, attempt, timing, waiter.call);
        return algorithm_.acquire(waiter.claim, attempt, timing, waiter.call, &failed);
    }

    /// Such a writer stays in the queues between its attempts, or new readers would get in (R47).
    [[nodiscard]] static bool is_writer_behind_readers(const Claim& claim,
                                                       const Round<TimePoint>* failed) noexcept {
        return failed != nullptr && !claim.has_readers() &&
               std::any_of(failed->ballots.begin(), failed->ballots.end(),
                           [](const Ballot& ballot) { return ballot.holder() == held_by_readers; });
    }

    /// Waits until the waiter is passed a lease, or is first while this process does not hold the resources.
    /// Returns false, with the failure set, if the wait ends first.
    Task<bool> wait_until_first(WaiterType& waiter) {
        while (const auto suspended = queues_.while_queued(waiter)) {
            const Verdict verdict = co_await engine_.suspend(suspended, waiter.call);
            if (verdict == Verdict::cancelled) {
                waiter.failure = cancelled(*waiter.claim, waiter.attempts);
                co_return false;
            }
            if (verdict != Verdict::success && gives_up(waiter, waiter.end())) co_return false;
        }
        const bool was_queued = std::exchange(waiter.was_queued, false);
        co_return waiter.lease || !was_queued || !gives_up(waiter, waiter.last_start());
    }

    /// Lets waiters of other processes try first, and enlists after them. On a busy machine a notified rival
    /// may be slow, so this waits up to head_start() for it.
    Task<> yield_to_rivals(WaiterType& waiter) {
        constexpr std::chrono::nanoseconds grace = std::chrono::microseconds{100};
        const TimePoint began = engine_.now();
        // A function, because each enlist measures the round again.
        const auto latest = [&] {
            return first_of(began + head_start(waiter.round_trip), waiter.last_start());
        };
        for (bool is_over = false; !is_over;) {
            const TimePoint until = first_of(latest(), engine_.now() + waiter.round_trip + grace);
            const Verdict verdict = co_await queues_.pause(waiter, until);
            waiter.next_attempt = engine_.now();
            if (verdict == Verdict::cancelled || waiter.notices > 0) co_return;
            const unsigned attempts_at_once = waiter.attempts_at_once;
            const bool is_enlisted = co_await node_queue_.enlist(waiter);
            if (!is_enlisted) waiter.attempts_at_once = attempts_at_once;  // this check does not count as one
            if (waiter.notices > 0) co_return;
            is_over = is_enlisted || !has_rivals(waiter) || has_passed(latest(), engine_.now());
        }
        co_await queues_.pause(waiter, waiter.next_attempt);
    }

    /// Leaves the resources free for a while, because clients that poll are in no queue (R40).
    Task<> leave_gap(WaiterType& waiter) {
        const TimePoint now = engine_.now();
        const auto gap = std::min(queues_.of(waiter)->take_gap(engine_.options()),
                                  time_until(waiter.last_start(), now) / 2);
        if (gap.count() <= 0) co_return;
        // The client that takes the gap may notify nobody.
        if (!has_rivals(waiter)) queues_.note_polled(waiter, now + gap + first_interval);
        co_await engine_.sleep_until(now + gap, waiter.call);
    }

    /// Sets the time of the next attempt by the retry policy. Returns false if there is no next attempt.
    Task<bool> plan_next_attempt(WaiterType& waiter) {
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
                delay_after(waiter.attempts, retry, waiter.round_trip, random_fraction(engine_.transport()));
        }
        if (!delay) co_return false;
        const auto next = waiter.budget.next_attempt(*delay, waiter.round_trip, engine_.now());
        waiter.next_attempt = next.value_or(TimePoint{});
        co_return next.has_value();
    }

    /// Enlists on the nodes and waits for the next attempt. A notice or a local release ends the pause early.
    /// Returns false if the call is cancelled.
    Task<bool> enlist_and_pause(WaiterType& waiter) {
        TimePoint& next = waiter.next_attempt;
        if (*waiter.failure == errc::contended) co_await node_queue_.enlist(waiter);
        if (waiter.notices > 0) next = first_of(next, engine_.now() + waiter.round_trip);
        next = first_of(next, unreachable_deadline(waiter).value_or(next));
        if (waiter.notices >= quorum_of(engine_.size())) co_return true;
        // [15] A random delay desynchronises clients that try at the same time.
        if (co_await queues_.pause(waiter, next) != Verdict::cancelled) co_return true;
        waiter.failure = cancelled(*waiter.claim, waiter.attempts, waiter.failure->nodes());
        co_return false;
    }

    /// Returns true if the policy or a short wait may allow no further attempt.
    [[nodiscard]] bool is_last_attempt(const WaiterType& waiter) const {
        const RetryPolicy& retry = engine_.options().retry;
        if (waiter.attempts + 1 == retry.max_attempts) return true;
        return waiter.attempts == 0 && (retry.decide || waiter.budget.wait <= waiter.budget.attempt_time);
    }

    /// Records a failed attempt. Returns false if no other may follow.
    [[nodiscard]] bool note_failure(WaiterType& waiter, Failure&& failure, TimePoint started,
                                    std::chrono::nanoseconds took) {
        ++waiter.attempts;
        const bool was_cut_short = waiter.budget.end() - started < waiter.budget.attempt_time;
        if (waiter.failure && failure == errc::unreachable && was_cut_short) {
            waiter.failure->set_attempts(waiter.attempts);  // this failure says nothing about the nodes
            return false;
        }
        waiter.failure = std::move(failure);
        waiter.failure->set_attempts(waiter.attempts);
        choose_arbiter(waiter);
        if (*waiter.failure == errc::unreachable) {
            queues_.note_silence(waiter, started);
        } else if (*waiter.failure != errc::cancelled) {
            waiter.note_round_trip(took);
            const auto queue = queues_.of(waiter);
            queue->silent_since.reset();
            if (*waiter.failure == errc::contended) {
                queue->has_rivals = true;
                queue->round_trip = waiter.round_trip;
            }
        }
        return !is_unreachable_too_long(waiter);
    }

    /// After a split vote all clients ask the same node first, so that only one of them gets further.
    void choose_arbiter(WaiterType& waiter) {
        const std::vector<NodeReport>& nodes = waiter.failure->nodes();
        const std::optional<std::size_t> last = std::exchange(waiter.arbiter, std::nullopt);
        if (last && nodes[*last].vote == Vote::timeout) waiter.silent_arbiters[*last] = true;
        const bool was_silent = last && waiter.silent_arbiters[*last];
        if (!has_mixed_votes(nodes) && !was_silent) return;
        waiter.arbiter = engine_.nodes().arbiter_for(waiter.claim->resources.front(), waiter.silent_arbiters);
    }

    /// Returns true, and sets the failure, if the wait of a queued waiter is over.
    [[nodiscard]] bool gives_up(WaiterType& waiter, TimePoint end) {
        bool is_silent = is_unreachable_too_long(waiter);
        if (!is_silent && !has_passed(end, engine_.now())) return false;
        bool is_ours = false;
        if (const auto locked = queues_.of(waiter); locked.queue != nullptr) {
            is_silent = is_silent || locked->silent_since;
            is_ours = static_cast<bool>(locked->held);
        }
        if (is_silent) {
            if (waiter.failure) return true;
            waiter.failure = Failure{
                errc::unreachable,
                joined({"no quorum answered this process's other waiters for ", describe(*waiter.claim)})};
        } else if (is_ours || !waiter.failure) {
            waiter.failure =
                Failure{errc::contended, joined({is_ours ? "this process itself holds "
                                                         : "other callers in this process are waiting for ",
                                                 describe(*waiter.claim)})};
            waiter.failure->set_attempts(waiter.attempts);
        }
        return true;
    }

    [[nodiscard]] bool has_rivals(const WaiterType& waiter) const { return queues_.of(waiter)->has_rivals; }

    [[nodiscard]] std::optional<TimePoint> unreachable_deadline(const WaiterType& waiter) const {
        const auto locked = queues_.of(waiter);
        return locked.queue != nullptr ? locked->unreachable_deadline(waiter) : std::nullopt;
    }

    [[nodiscard]] bool is_unreachable_too_long(const WaiterType& waiter) const {
        const auto end = unreachable_deadline(waiter);
        return end && has_passed(*end, engine_.now());
    }

    [[nodiscard]] static Failure cancelled(const Claim& claim, std::uint32_t attempts,
                                           std::vector<NodeReport> nodes = {}) {
        Failure failure{errc::cancelled, describe(claim), std::move(nodes)};
        failure.set_attempts(attempts);
        return failure;
    }

    Engine& engine_;
    Algorithm<Engine>& algorithm_;
    Permits<Engine>& permits_;
    LocalQueues<Engine>& queues_;
    NodeQueue<Engine> node_queue_;
};

}}}  // namespace redlock::detail
