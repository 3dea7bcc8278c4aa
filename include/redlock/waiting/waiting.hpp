// SPDX-License-Identifier: Apache-2.0
// Waiting for resources: behind other calls of this process, and then contending with other clients.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <optional>
#include <stop_token>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/core/algorithm.hpp"
#include "redlock/core/failures.hpp"
#include "redlock/core/lease.hpp"
#include "redlock/engine/detached.hpp"
#include "redlock/engine/engine.hpp"
#include "redlock/observe/reporter.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/task.hpp"
#include "redlock/text/printable.hpp"
#include "redlock/waiting/local_queues.hpp"
#include "redlock/waiting/node_queue.hpp"
#include "redlock/waiting/retry.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

template <class Transport, class Clock>
class Waiting {
   public:
    using EngineType = Engine<Transport, Clock>;
    using AlgorithmType = Algorithm<Transport, Clock>;
    using TimePoint = typename Clock::time_point;
    using LeasePtr = typename AlgorithmType::LeasePtr;
    using ClaimPtr = typename AlgorithmType::ClaimPtr;
    using Timing = typename AlgorithmType::Timing;
    using Caller = typename EngineType::Caller;

    Waiting(EngineType& engine, AlgorithmType& protocol)
        : engine_{engine}, algorithm_{protocol}, local_queues_{engine}, node_queue_{engine, local_queues_} {}
    Waiting(const Waiting&) = delete;
    Waiting& operator=(const Waiting&) = delete;
    ~Waiting() = default;

    /// Attempts until one succeeds, the wait is over or a stop is requested.
    Task<Result<LeasePtr>> acquire(ClaimPtr claim, const LockOptions& how, Call* call) {
        if (how.wait.count() == 0) return algorithm_.try_acquire(std::move(claim), how.ttl, call);
        return wait_for(std::move(claim), how, call);
    }

    /// The same for a thread. While others of this process come first it parks, and drives nothing: a lease
    /// that is passed on to it costs what a lock in memory does. Until there are asynchronous calls.
    Result<LeasePtr> acquire(ClaimPtr claim, const LockOptions& how, Caller& caller) {
        if (how.wait.count() == 0 || !is_real_time<Clock>) {
            return engine_.run(caller, acquire(std::move(claim), how, static_cast<Call*>(&caller)));
        }
        Membership member{*this, std::move(claim), how, &caller};
        {
            const auto stop = [&] { local_queues_.stop_parking(member.waiter); };
            const std::stop_callback on_stop{caller.stop(), stop};
            const std::stop_callback on_other_stop{caller.other_stop(), stop};
            if (local_queues_.park(member.waiter)) return std::move(member.waiter.lease);
        }
        return engine_.run(caller, contend(member.waiter));
    }

    /// Passes the lease on to the next waiter of this process, or releases it as the protocol does; then the
    /// first of them may make its attempt right behind that.
    Task<Result<void>> release(LeasePtr lease, IfUnconnected unconnected, Call* call = nullptr) {
        if (local_queues_.pass_on(*lease)) co_return Result<void>{};
        co_return co_await release_keys(std::move(lease), unconnected, call);
    }

    /// The same, and nobody waits for it. False: it was passed on, and nothing is sent.
    bool release_later(LeasePtr lease) {
        if (local_queues_.pass_on(*lease)) return false;
        Detached<Result<void>>::start([&](Call* call) { return release_unattended(std::move(lease), call); });
        return true;
    }

    /// Whether so many of them are under way that the next one should be waited for.
    [[nodiscard]] bool has_many_unattended() const noexcept {
        return unattended_.load(std::memory_order_relaxed) >= engine_.options().backlog / 4;
    }

    /// The lease is held elsewhere from now on: waiters of this process have to ask the nodes. False: it must
    /// not be handed on, or it was not held; keys that may be left of it are released then.
    Task<bool> detach(LeasePtr lease) {
        const TimePoint began = engine_.now();
        const std::optional<LeaseState> before = lease->begin_hand_over(began);
        if (!before || before == LeaseState::released) co_return false;
        local_queues_.end_hold(*lease);
        if (before == LeaseState::lost) {
            tell_loss(*lease, began, engine_.options());
            co_await engine_.next_turn(nullptr);
            algorithm_.clean_up(*lease);
            co_return false;
        }
        tell_release(*lease, began, ReleasedEvent::Way::handed_over);
        lease->keys->is_unwanted = true;  // what is not sent yet must not be sent any more
        co_return true;
    }

    /// From now on threads that wait drive, too.
    void expect_asynchronous_calls() { local_queues_.end_parking(); }

    void on_lease_shortened(const Lease<TimePoint>& lease) { local_queues_.on_lease_shortened(lease); }
    void on_notice(std::size_t node, std::string_view payload) { node_queue_.on_notice(node, payload); }

    void on_turn() {
        local_queues_.forget_expired();
        node_queue_.close_idle();
    }

   private:
    using WaiterType = Waiter<TimePoint>;

    /// A waiter, and its place among those of this process.
    class Membership {
       public:
        Membership(Waiting& owner, ClaimPtr claim, const LockOptions& how, Call* call)
            : waiter{std::move(claim),
                     how,
                     {owner.engine_.now(), std::min(how.wait, ages), owner.engine_.options().node_timeout,
                      owner.engine_.options().connect_timeout},
                     call},
              owner_{owner} {
            owner.local_queues_.join(waiter);
            waiter.since_us = owner.engine_.wall_us();
        }
        Membership(const Membership&) = delete;
        Membership& operator=(const Membership&) = delete;
        /// A lease that nobody takes any more, since the wait ended by an exception, is released.
        ~Membership() {
            owner_.local_queues_.leave(waiter);
            if (!waiter.lease) return;
            owner_.give_back(std::move(waiter.lease));
            owner_.engine_.flush_inbox();
        }

        WaiterType waiter;

       private:
        Waiting& owner_;
    };

    /// A waiter that lets others of this process go first while its user decides whether it goes on.
    class Aside {
       public:
        Aside(Waiting& owner, WaiterType& waiter) : owner_{owner}, waiter_{waiter} {
            owner.local_queues_.step_aside(waiter);
        }
        Aside(const Aside&) = delete;
        Aside& operator=(const Aside&) = delete;
        ~Aside() { owner_.local_queues_.step_back(waiter_); }

       private:
        Waiting& owner_;
        WaiterType& waiter_;
    };

    /// Counts one more, for as long as it exists.
    class Counted {
       public:
        explicit Counted(std::atomic<std::size_t>& count) : count_{count} { ++count_; }
        Counted(const Counted&) = delete;
        Counted& operator=(const Counted&) = delete;
        ~Counted() { --count_; }

       private:
        std::atomic<std::size_t>& count_;
    };

    /// Of a thread's call it is sent at once, before whatever that thread sends next.
    Task<Result<void>> release_unattended(LeasePtr lease, Call* call) {
        const Counted counted{unattended_};
        Call* const waits_for_room = lease->is_asynchronous ? call : nullptr;
        co_return co_await release_keys(std::move(lease), IfUnconnected::send, waits_for_room);
    }

    Task<Result<void>> release_keys(LeasePtr lease, IfUnconnected unconnected, Call* call) {
        const TimePoint began = engine_.now();
        const LeaseState before = lease->begin_release(began);
        if (before == LeaseState::lost) tell_loss(*lease, began, engine_.options());
        const auto room = co_await engine_.enter_as_holder(call, std::nullopt);
        if (room.verdict() ==
            Verdict::timed_out) {  // the client is closing: do not build thousands of rounds
            Result<void> unsent = Failure{errc::unknown};
            if (before == LeaseState::held) tell_release(*lease, began, ReleasedEvent::Way::unlocked, unsent);
            co_return unsent;
        }
        bool has_notified = false;
        // It has a name, since g++ 12 destroys some temporaries of a co_await twice.
        const auto then = [this, lease] { local_queues_.end_hold(*lease); };
        Result<void> result =
            co_await algorithm_.release(lease, before, &has_notified, unconnected, call, then);
        if (before == LeaseState::held && !result && result.error() == errc::lost) {
            tell_loss(*lease, began, engine_.options(), LostEvent::Reason::revoked);
        } else if (before == LeaseState::held) {
            tell_release(*lease, began, ReleasedEvent::Way::unlocked, result);
        }
        if (has_notified || result) local_queues_.note_release(*lease, has_notified);
        co_return result;
    }

    Task<Result<LeasePtr>> wait_for(ClaimPtr claim, LockOptions how, Call* call) {
        if (co_await engine_.next_turn(call) == Verdict::cancelled) co_return cancelled(*claim, 0);
        Membership member{*this, std::move(claim), how, call};
        co_return co_await contend(member.waiter);
    }

    Task<Result<LeasePtr>> contend(WaiterType& waiter) {
        waiter.silent_arbiters.resize(engine_.size());
        waiter.notified_by.resize(engine_.size());
        {
            const typename NodeQueue<Transport, Clock>::Guard guard{node_queue_, waiter};
            co_await make_attempts(waiter);
        }
        local_queues_.leave(waiter);  // it may have been passed a lease until now
        if (waiter.lease) co_return std::move(waiter.lease);
        waiter.failure->add_details(waiter.refusals);
        co_return *std::move(waiter.failure);
    }

    /// Whenever the waiter is the first of this process, until it has a lease. False: its failure says why it
    /// has none.
    Task<bool> make_attempts(WaiterType& waiter) {
        const TimeBudget<TimePoint>& budget = waiter.budget;
        for (;;) {
            if (!co_await come_first(waiter)) co_return false;
            if (waiter.lease) co_return true;
            if (waiter.failure && !co_await pause(waiter)) co_return false;
            Verdict verdict =
                co_await engine_.next_turn(waiter.call);  // behind a release that has just begun
            if (verdict != Verdict::cancelled && local_queues_.has_to_yield(waiter)) {
                co_await yield_to_remote(waiter);
                co_await leave_gap(waiter);
                verdict = co_await engine_.next_turn(waiter.call);
            }
            if (verdict == Verdict::cancelled) {
                waiter.failure = cancelled(*waiter.claim, waiter.attempts);
                co_return false;
            }
            auto room = std::make_optional(co_await engine_.enter(waiter.call, waiter.last_start()));
            if (!room->is_in()) {
                if (!waiter.failure || room->verdict() == Verdict::cancelled) {
                    waiter.failure = not_admitted(*waiter.claim, room->verdict());
                }
                co_return false;
            }
            const TimePoint started = engine_.now();
            if (waiter.failure && budget.is_over(started)) co_return false;
            Timing timing{budget.end(), budget.connect_by()};
            const Attempt attempt{waiter.how.ttl, waiter.arbiter, local_queues_.numbers_for(waiter),
                                  is_last_attempt(waiter)};
            Result<LeasePtr> result = co_await algorithm_.acquire(waiter.claim, attempt, timing, waiter.call);
            room.reset();
            node_queue_.delist(waiter);
            if (result) {
                waiter.lease = *std::move(result);
                co_return true;
            }
            if (!note_failure(waiter, std::move(result).error(), started, timing.took)) co_return false;
            if (!co_await next_attempt(waiter)) co_return false;
            waiter.begin_wait(engine_.events());
        }
    }

    /// Until the waiter has been passed a lease, or is the one of this process to ask the nodes: the first,
    /// while no lease of this process has the resources. False: its wait is over, and its failure says why.
    Task<bool> come_first(WaiterType& waiter) {
        while (const auto suspended = local_queues_.until_turn(waiter)) {
            const Verdict verdict = co_await engine_.suspend(suspended, waiter.call);
            if (verdict == Verdict::cancelled) {
                waiter.failure = cancelled(*waiter.claim, waiter.attempts);
                co_return false;
            }
            if (verdict != Verdict::success && has_waited_enough(waiter, waiter.end())) co_return false;
        }
        const bool had_to_wait = std::exchange(waiter.had_to_wait, false);
        co_return waiter.lease || !had_to_wait || !has_waited_enough(waiter, waiter.last_start());
    }

    /// Lets waiters of other processes try first, and enters the queues behind them. One that was notified
    /// and has not come yet, as on a busy machine, is given more time.
    Task<void> yield_to_remote(WaiterType& waiter) {
        constexpr std::chrono::nanoseconds grace = std::chrono::microseconds{100};
        const TimePoint began = engine_.now();
        // Each look at the nodes measures the round anew.
        const auto latest = [&] { return first_of(began + head_start(waiter.round), waiter.last_start()); };
        for (bool is_over = false; !is_over;) {
            const TimePoint until = first_of(latest(), engine_.now() + waiter.round + grace);
            const Verdict verdict = co_await local_queues_.pause(waiter, until);
            waiter.next_attempt = engine_.now();
            if (verdict == Verdict::cancelled || waiter.notices > 0) co_return;
            const unsigned attempts_at_once = waiter.attempts_at_once;
            const bool has_entered = co_await node_queue_.enlist(waiter);
            if (!has_entered) waiter.attempts_at_once = attempts_at_once;  // this was none
            if (waiter.notices > 0) co_return;
            is_over =
                has_entered || !local_queues_.has_rivals(waiter) || (engine_.now() - latest()).count() >= 0;
        }
        co_await local_queues_.pause(waiter, waiter.next_attempt);
    }

    /// Leaves the resources free for a while: clients that poll are in no queue (R40).
    Task<void> leave_gap(WaiterType& waiter) {
        const TimePoint now = engine_.now();
        const auto gap = std::min(local_queues_.take_gap(waiter), -(now - waiter.last_start()) / 2);
        if (gap.count() <= 0) co_return;
        // The client that takes the gap may notify nobody.
        if (!local_queues_.has_rivals(waiter)) local_queues_.note_polled(waiter, now + gap + first_interval);
        co_await engine_.sleep_until(now + gap, waiter.call);
    }

    /// Sets when the next attempt begins by the retry policy. False: there is none.
    Task<bool> next_attempt(WaiterType& waiter) {
        const RetryPolicy& retry = engine_.options().retry;
        const Failure& failure = *waiter.failure;
        if (!may_retry(retry, failure, waiter.attempts)) co_return false;
        std::optional<std::chrono::nanoseconds> delay;
        if (retry.decide) {
            const Aside aside{*this, waiter};
            co_await engine_.on_caller(waiter.call,
                                       [&] { delay = decided_delay(retry, failure, waiter.attempts); });
        } else {
            delay = delay_after(waiter.attempts, retry, waiter.round, algorithm_.draw_fraction());
        }
        if (!delay) co_return false;
        const auto next = waiter.budget.next_attempt(*delay, waiter.round, engine_.now());
        waiter.next_attempt = next.value_or(TimePoint{});
        co_return next.has_value();
    }

    /// Of the one that asks the nodes: until its next attempt, later where a release will notify it. A notice
    /// ends the pause, and a release by another of this process. False: it is cancelled.
    Task<bool> pause(WaiterType& waiter) {
        TimePoint& next = waiter.next_attempt;
        if (*waiter.failure == errc::contended) co_await node_queue_.enlist(waiter);
        if (waiter.notices > 0) next = first_of(next, engine_.now() + waiter.round);
        next = first_of(next, local_queues_.patience_end(waiter).value_or(next));
        if (waiter.notices >= quorum_of(engine_.size())) co_return true;
        // [15] a random delay desynchronises clients that try at the same time
        if (co_await local_queues_.pause(waiter, next) != Verdict::cancelled) co_return true;
        waiter.failure = cancelled(*waiter.claim, waiter.attempts, waiter.failure->nodes());
        co_return false;
    }

    /// Whether the policy may allow no attempt after this one, or the wait is shorter than one attempt may
    /// be.
    [[nodiscard]] bool is_last_attempt(const WaiterType& waiter) const {
        const RetryPolicy& retry = engine_.options().retry;
        if (waiter.attempts + 1 == retry.max_attempts) return true;
        return waiter.attempts == 0 && (retry.decide || waiter.budget.wait <= waiter.budget.node_timeout);
    }

    /// After an attempt that failed. False: no other may follow.
    [[nodiscard]] bool note_failure(WaiterType& waiter, Failure&& failure, TimePoint started,
                                    std::chrono::nanoseconds took) {
        ++waiter.attempts;
        const bool was_cut_short = waiter.budget.end() - started < waiter.budget.node_timeout;
        if (waiter.failure && failure == errc::unreachable && was_cut_short) {
            waiter.failure->set_attempts(waiter.attempts);  // this one says nothing about the nodes
            return false;
        }
        waiter.failure = std::move(failure);
        waiter.failure->set_attempts(waiter.attempts);
        choose_arbiter(waiter);
        note_silence(waiter, started, took);
        return !is_unreachable_too_long(waiter);
    }

    /// Notes since when no quorum has answered the waiters for these resources, and whether others elsewhere
    /// want them.
    void note_silence(WaiterType& waiter, TimePoint started, std::chrono::nanoseconds took) {
        if (*waiter.failure == errc::cancelled) return;  // it says nothing about the nodes
        const bool is_silent = *waiter.failure == errc::unreachable;
        if (!is_silent) waiter.note_round(took);
        local_queues_.note_silence(waiter, is_silent ? std::optional{started} : std::nullopt);
        if (*waiter.failure == errc::contended) local_queues_.note_rivals(waiter);
    }

    /// After a split vote all clients ask the same node first, so that one of them gets past it.
    void choose_arbiter(WaiterType& waiter) {
        const std::vector<NodeReport>& nodes = waiter.failure->nodes();
        const std::optional<std::size_t> lead = waiter.arbiter;
        if (lead && nodes[*lead].vote == Vote::timeout) waiter.silent_arbiters[*lead] = true;
        const bool was_silent = lead && waiter.silent_arbiters[*lead];
        waiter.arbiter.reset();
        if (!has_mixed_votes(nodes) && !was_silent) return;
        waiter.arbiter = engine_.arbiter_for(waiter.claim->resources.front(), waiter.silent_arbiters);
    }

    /// Whether the wait is over of a waiter whose turn has not come, or has come too late; notes why it ends
    /// then.
    [[nodiscard]] bool has_waited_enough(WaiterType& waiter, TimePoint end) {
        if (is_unreachable_too_long(waiter)) return note_unreachable(waiter);
        if ((engine_.now() - end).count() < 0) return false;
        if (local_queues_.is_silent(waiter)) return note_unreachable(waiter);
        const bool is_ours = local_queues_.is_held_here(waiter);
        if (is_ours || !waiter.failure) {
            waiter.failure =
                Failure{errc::contended,
                        joined({is_ours ? "this process itself holds " : "others of this process wait for ",
                                describe(*waiter.claim)})};
            waiter.failure->set_attempts(waiter.attempts);
        }
        return true;
    }

    /// True.
    bool note_unreachable(WaiterType& waiter) {
        if (waiter.failure) return true;
        waiter.failure = Failure{
            errc::unreachable,
            joined({"no quorum answers those of this process that wait for ", describe(*waiter.claim)})};
        return true;
    }

    [[nodiscard]] bool is_unreachable_too_long(const WaiterType& waiter) const {
        const auto end = local_queues_.patience_end(waiter);
        return end && (engine_.now() - *end).count() >= 0;
    }

    void give_back(LeasePtr lease) noexcept {
        try {
            release_later(lease);
        } catch (const std::bad_alloc&) {  // its keys end by the ttl
            static_cast<void>(lease->begin_release(engine_.now()));
        }
    }

    [[nodiscard]] static Failure cancelled(const Claim& claim, std::uint32_t attempts,
                                           std::vector<NodeReport> nodes = {}) {
        Failure failure{errc::cancelled, describe(claim), std::move(nodes)};
        failure.set_attempts(attempts);
        return failure;
    }

    EngineType& engine_;
    AlgorithmType& algorithm_;
    LocalQueues<EngineType> local_queues_;
    NodeQueue<Transport, Clock> node_queue_;
    std::atomic<std::size_t> unattended_{0};  ///< releases that nobody waits for
};

}}}  // namespace redlock::detail
