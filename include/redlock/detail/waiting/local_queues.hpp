// SPDX-License-Identifier: Apache-2.0
// The queues of this process, one for each list of resources.
//
// Only the first waiter of a queue asks the nodes. While this process holds the resources none does, because
// unlock() passes the lease on to the next waiter. Readers and waiters for permits do not exclude each other,
// so they ask beside the first until an attempt fails (R56).
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <new>
#include <optional>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/parking.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "redlock/detail/lock/lease.hpp"
#include "redlock/detail/lock/pools.hpp"
#include "redlock/detail/lock/reporter.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/protocol/claim.hpp"
#include "redlock/detail/waiting/local_queue.hpp"
#include "redlock/detail/waiting/queue_table.hpp"
#include "redlock/detail/waiting/waiter.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// Thread-safe.
class LocalQueues {
   public:
    LocalQueues(Engine& engine, Pools& pools, const Reporter* reporter)
        : engine_{engine}, pools_{pools}, reporter_{reporter} {}

    [[nodiscard]] Pools& pools() const noexcept { return pools_; }

    /// A waiter's queue, with the mutex held. Use it as a temporary.
    struct Locked {
        std::unique_lock<std::mutex> lock;
        LocalQueue* queue;  ///< null if the waiter was passed a lease
        LocalQueue* operator->() const noexcept { return queue; }
    };
    [[nodiscard]] Locked of(const Waiter& waiter) const { return {Lock{mutex_}, waiter.queue}; }

    // ---- waiting -----------------------------------------------------------------------------------

    void join(Waiter& waiter) {
        const Lock lock{mutex_};
        table_.queue_of(*waiter.claim).append(waiter);
        waiter.ticket = ++last_ticket_;
    }

    /// After this the waiter cannot be passed a lease. If it has acquired one, the queue notes that it is
    /// held.
    void leave(Waiter& waiter) {
        Lock lock{mutex_};
        if (waiter.queue == nullptr) return;
        LocalQueue& queue = *std::exchange(waiter.queue, nullptr);
        queue.step_out(waiter);
        queue.end_call(waiter);
        --queue.away;
        if (waiter.lease && waiter.lease->group) {
            queue.joinable = waiter.lease;
        } else if (waiter.lease && !waiter.claim->only_reads() && waiter.claim->permits == 0) {
            queue.held = waiter.lease;
            queue.passes = 0;
        }
        if (queue.waiters.empty() && queue.away == 0) queue.silent_since.reset();
        if (waiter.lease) {
            queue.end_silence();
            queue.begin_batch_if_due(waiter, engine_.deadlines().round_trip());
            queue.is_open = true;
            queue.taken_until.reset();
        }
        const bool makes_room = waiter.lease || waiter.claim->permits != 0;
        makes_room ? let_ask(&queue, *waiter.claim, lock) : wake_first(queue, lock);
    }

    /// Blocks the calling thread outside the engine, so that passing it a lease costs about as much as a
    /// mutex. Returns false if it has no lease: its turn has come, its wait has ended, or it may have to
    /// drive.
    [[nodiscard]] bool block_until_passed(Waiter& waiter) {
        if (has_no_blocking_) return false;
        Lock lock{mutex_};
        if (may_proceed(waiter)) return false;  // no lease can have come yet
        waiter.begin_wait(reporter_);
        const bool is_near = waiter.queue->count <= spinning_max;
        lock.unlock();
        const auto was_passed = [&] {
            return waiter.state.load(std::memory_order_acquire) == WaiterState::passed;
        };
        if (is_near && spinner_.spin_until(was_passed)) return true;

        lock.lock();
        std::condition_variable& spot = parking_lot_.borrow();
        waiter.wakeup.spot = &spot;
        while (!waiter.is_cancelled && !has_no_blocking_ && !may_proceed(waiter)) {
            const std::chrono::nanoseconds left = time_until(waiter.wakes_at, engine_.now());
            if (left.count() <= 0) break;
            spot.wait_for(lock, std::min(left, longest_sleep));
        }
        waiter.wakeup.spot = nullptr;
        parking_lot_.give_back(spot);
        return static_cast<bool>(waiter.lease);
    }

    void cancel_blocked(Waiter& waiter) {
        Lock lock{mutex_};
        waiter.is_cancelled = true;
        wake(waiter, lock);
    }

    /// From now on blocking calls wait in the engine. An asynchronous call ahead of them may need them to
    /// drive.
    void end_blocking() {
        if (has_no_blocking_.exchange(true)) return;
        const Lock lock{mutex_};
        for (const auto& entry : table_.all()) {
            for (Waiter* each = entry.second.waiters.first(); each != nullptr; each = each->next) {
                if (each->wakeup.spot != nullptr) each->wakeup.notify(engine_);
            }
        }
    }

    /// Returns what the waiter must await before it asks again, or null if it has a lease or may contend.
    [[nodiscard]] SuspendedPtr while_queued(Waiter& waiter) {
        const Lock lock{mutex_};
        waiter.wakeup.suspended.reset();
        if (may_proceed(waiter)) return nullptr;
        waiter.begin_wait(reporter_);
        return waiter.wakeup.suspended = make_ref<Suspended>(waiter.wakes_at);
    }

    /// Pauses between attempts. A local release ends the pause, even one that came during the last attempt.
    template <class = Lazy>
    Task<Verdict> pause(Waiter& waiter, TimePoint until) {
        const SuspendedPtr suspended = make_ref<Suspended>(until);
        {
            const Lock lock{mutex_};
            if (take_woken(waiter)) co_return Verdict::success;
            waiter.wakeup.suspended = suspended;
        }
        const Verdict verdict = co_await engine_.suspend(suspended, waiter.call);
        const Lock lock{mutex_};
        waiter.wakeup.suspended.reset();
        co_return verdict;
    }

    /// What a waiter does when it would make an attempt.
    enum class Turn : std::uint8_t {
        attempt,
        yield,    ///< rivals or older readers go first
        give_up,  ///< rivals go first, and it has no time for that, but the next waiter may have
    };

    [[nodiscard]] Turn prepare_attempt(Waiter& waiter) {
        const Lock lock{mutex_};
        LocalQueue& queue = *waiter.queue;
        take_woken(waiter);
        waiter.is_between_attempts = false;
        if (waiter.round_trip.count() == 0) waiter.round_trip = queue.round_trip;
        if (waiter.ticket <= queue.batch.last)
            waiter.since_us = std::min(waiter.since_us, queue.batch.since_us);
        if (waiter.is_away) return Turn::attempt;
        const auto round_trip = std::max(waiter.round_trip, waiter.expected);
        const std::chrono::nanoseconds spare = time_until(waiter.last_start(), engine_.now());
        if (!waiter.claim->has_readers() && spare.count() > 0 && queue.is_behind_twin(waiter)) {
            waiter.round_trip = round_trip;
        } else if (!queue.must_yield) {
            return Turn::attempt;
        } else if (queue.is_overloaded && waiter.next != nullptr && spare < head_start(round_trip)) {
            return Turn::give_up;
        }
        // After yielding, a short wait has no time to find the yielded permit taken (R51).
        if (waiter.claim->permits != 0 && waiter.is_like_try()) pools_.leave_last_to_rivals(*waiter.claim);
        queue.must_yield = queue.is_overloaded = false;
        return Turn::yield;
    }

    /// Returns true if the waiter is a writer that must queue behind older readers. The first of them asks at
    /// once, because it may not know that the resources are free.
    [[nodiscard]] bool queue_behind_readers(Waiter& waiter) {
        Lock lock{mutex_};
        if (waiter.claim->has_readers() || !waiter.queue->is_behind_twin(waiter)) return false;
        waiter.queues_behind_twin = true;
        if (Waiter* const reader = waiter.queue->twin->waiters.first()) wake(*reader, lock);
        return true;
    }

    void begin_attempt(Waiter& waiter) {
        const Lock lock{mutex_};
        waiter.queue->end_call(waiter);
        waiter.is_between_attempts = false;
    }

    /// After a failure, only the first waiter asks.
    void end_attempt(Waiter& waiter, bool has_failed, std::chrono::nanoseconds took) {
        Lock lock{mutex_};
        LocalQueue& queue = *waiter.queue;
        queue.note_attempt(took, engine_.deadlines().round_trip());
        if (!has_failed) return;
        queue.is_open = false;
        queue.rejoin(waiter);
        waiter.is_between_attempts = true;
        wake_first(queue, lock);
    }

    /// From now until its next attempt, the waiter may be called to ask.
    void rest(Waiter& waiter) {
        const Lock lock{mutex_};
        waiter.is_between_attempts = true;
    }

    /// Leaves the list while RetryPolicy::decide runs, which may take long or lock the same resources.
    void step_out(Waiter& waiter) {
        Lock lock{mutex_};
        waiter.queue->step_out(waiter);
        waiter.queue->end_call(waiter);
        ++waiter.queue->deciding;
        wake_first(*waiter.queue, lock);
    }

    void rejoin(Waiter& waiter) {
        const Lock lock{mutex_};
        REDLOCK_ASSERT(waiter.is_away && waiter.queue->deciding > 0);
        --waiter.queue->deciding;
        waiter.queue->rejoin(waiter);
    }

    /// Notes that no quorum has answered since `since`, and wakes all waiters, whose deadlines depend on
    /// that.
    void note_silence(Waiter& waiter, TimePoint since) {
        const Lock lock{mutex_};
        LocalQueue& queue = *waiter.queue;
        if (queue.silent_since) return;
        queue.silent_since = since;
        queue.wake_all(engine_);
        if (queue.twin != nullptr) queue.twin->wake_all(engine_);
    }

    /// Makes the waiters poll until `until`, instead of relying on notices.
    void note_polled(Waiter& waiter, TimePoint until) {
        const Lock lock{mutex_};
        waiter.queue->polled_until = last_of(until, waiter.queue->polled_until.value_or(until));
        table_.remember(*waiter.queue, until);
    }

    // ---- readers -----------------------------------------------------------------------------------

    /// Returns a lease in a reading of this process, or null. A call that has not queued has no ticket.
    [[nodiscard]] LeasePtr join_group(const ClaimPtr& claim, std::chrono::milliseconds ttl,
                                      std::uint64_t ticket = UINT64_MAX) {
        if (!claim->is_joinable() || table_.empty()) return nullptr;
        const Lock lock{mutex_};
        const LocalQueue* const queue = table_.find(*claim);
        return queue != nullptr ? queue->join_group(claim, ttl, ticket, engine_, reporter_) : nullptr;
    }

    /// Lets other readers join a lease that was acquired without waiting.
    void open_group(const LeasePtr& lease) noexcept try {
        Lock lock{mutex_};
        LocalQueue& queue = table_.queue_of(*lease->claim);
        queue.joinable = lease;
        queue.is_open = true;
        let_ask(&queue, *lease->claim, lock);
    } catch (const std::bad_alloc&) {  // they ask the nodes
    }

    // ---- the end of a lease ------------------------------------------------------------------------

    /// Passes the lease on to the next local waiter, without a message. Returns false if it must be released.
    ///
    /// Of two threads that take turns, one unlocks while the other is still on its way back into the queue. A
    /// short wait for it saves a round trip or two.
    [[nodiscard]] bool pass_on(Lease& lease, bool may_sleep) {
        if (table_.empty() || !lease.claim->is_passable()) return false;
        Lock lock{mutex_};
        LocalQueue* queue = table_.find(*lease.claim);
        const bool may_spin =
            engine_.clock().is_real_time() && !lease.is_asynchronous && lease.passes_left > 0;
        if (may_spin && queue != nullptr && queue->has_local_rivals && queue->first_idle() == nullptr) {
            queue->has_local_rivals = false;
            const auto longest = std::min(engine_.deadlines().round_trip() / 2, longest_linger);
            arrival_.wait(lock, spinner_,
                          may_sleep && lease.origin != Origin::granted ? longest : 0 * longest);
            queue = table_.find(*lease.claim);
        }
        const TimePoint now = engine_.now();
        Waiter* const next = queue != nullptr ? queue->next_at(now) : nullptr;
        if (next == nullptr || next->state != WaiterState::queued || queue->is_behind_twin(*next))
            return false;
        if (next->how.at_least.count() > 0) return false;  // the keys may not last that long
        if (!queue->may_pass_on(lease.since_grant(now), engine_.options())) return false;
        next->lease = lease.pass_on(next->claim, next->how.ttl, now, engine_.options());
        if (!next->lease) return false;
        if (reporter_) {
            reporter_->count_as_held(*next->lease);
            reporter_->on_passed_on(lease, now);
        }
        ++queue->passes;
        queue->held = next->lease;
        const Wakeup wakeup = queue->dismiss(*next);
        wake_first(*queue, lock);  // the new first waiter may not know when this lease ends
        wakeup.notify(engine_);
        return true;
    }

    /// Lets the first waiter make an attempt, which follows the lease's release on the same connections.
    void on_lease_ended(const Lease& lease) noexcept {
        if (table_.empty()) return;
        Lock lock{mutex_};
        LocalQueue* const queue = table_.find(*lease.claim);
        if (queue == nullptr) return;
        if (lease.claim->only_reads()) {  // the nodes keep readers fair, and none waits for another
            if (queue->joinable && queue->joinable->group == lease.group) queue->joinable.reset();
            return wake_first(*queue, lock);
        }
        if (queue->held.get() == &lease) queue->forget_held();
        queue->note_round_trip(lease, engine_.deadlines().round_time());
        Waiter* const first = queue->waiters.first();
        // Only the reply will show if the release notified a rival. Until then, assume that it did.
        if (first == nullptr && queue->has_rivals) put_rivals_first(*queue);
        if (table_.erase_if_unused(*queue) || first == nullptr) return;
        const bool yields = queue->note_release(lease, engine_.now());
        if (yields && lease.claim->pool) pools_.leave_to_rivals(*lease.claim);
        queue->is_open = true;
        const Waiter* const idle = queue->first_idle();
        if (!yields && idle != nullptr && has_room(*queue, *idle)) return let_ask(queue, *lease.claim, lock);
        wake(*first, lock);
    }

    /// If the release notified a rival, a local call that comes right afterwards lets the rival try first.
    void on_release_answered(const Lease& lease, bool has_notified) {
        if (lease.claim->only_reads() || (!has_notified && table_.empty())) return;
        const Lock lock{mutex_};
        if (!has_notified) {
            LocalQueue* const queue = table_.find(*lease.claim);
            if (queue == nullptr) return;
            queue->has_rivals = false;
            return queue->yield_until.reset();
        }
        LocalQueue& queue = table_.queue_of(*lease.claim);
        queue.has_rivals = true;
        queue.note_round_trip(lease, engine_.deadlines().round_time());
        put_rivals_first(queue);
    }

    /// The lease may end sooner than the first waiter expects. If it has become a reader's, that waiter must
    /// enlist, to keep new readers out.
    void on_lease_cut_short(const Lease& lease) {
        if (table_.empty()) return;
        Lock lock{mutex_};
        LocalQueue* const queue = table_.find(*lease.claim);
        if (queue == nullptr || queue->held.get() != &lease) return;
        if (lease.current_claim().only_reads()) queue->forget_held();
        wake_first(*queue, lock);
    }

    /// Drops what QueueTable::remember() has kept, once it has expired. The driver calls it in every turn.
    void forget_expired() {
        if (!table_.has_remembered()) return;
        const Lock lock{mutex_};
        table_.forget_expired(engine_.now());
    }

   private:
    using Lock = std::unique_lock<std::mutex>;

    static constexpr std::int64_t spinning_max = 16;  // in a longer queue a thread parks at once
    static constexpr std::chrono::nanoseconds longest_linger = std::chrono::milliseconds{1};
    /// A sleep does not count the time in which the machine is suspended, but a lease does.
    static constexpr std::chrono::nanoseconds longest_sleep = std::chrono::seconds{1};

    // The rest requires the mutex.

    /// Returns true if the waiter has a lease or may contend. Otherwise it is queued until `wakes_at`.
    [[nodiscard]] bool may_proceed(Waiter& waiter) {
        REDLOCK_ASSERT(is_locked(mutex_));
        REDLOCK_ASSERT(waiter.state != WaiterState::passed || (waiter.lease && waiter.queue == nullptr));
        if (waiter.lease) return true;
        LocalQueue& queue = *waiter.queue;
        auto& deadlines = engine_.deadlines();
        waiter.budget.attempt_time =
            deadlines.attempt_time(waiter.claim->rounds_per_attempt(), {waiter.how.ttl});
        waiter.expected = std::max(queue.attempt_took, deadlines.round_trip());
        waiter.wakes_at = first_of(waiter.end(), queue.unreachable_deadline(waiter).value_or(waiter.end()));
        if (queue.held) {
            const TimePoint now = engine_.now();
            const std::chrono::nanoseconds left = queue.held->remaining(now);
            if (left.count() > 0) waiter.wakes_at = first_of(waiter.wakes_at, now + left);
            if (left.count() <= 0) queue.forget_held();
        }
        if (asks_on_arrival(queue, waiter)) queue.call(waiter);
        const bool is_queued = !waiter.is_away && (queue.held || queue.waiters.first() != &waiter ||
                                                   queue.is_queued_behind_twin(waiter));
        if (is_queued) {
            waiter.was_queued = waiter.was_held_back = queue.has_local_rivals = true;
            arrival_.signal();
            // An attempt that is in progress may wait for the nodes for longer than this waiter accepts.
            if (!waiter.has_checked_silence && waiter.silence_limit() < deadlines.limit({endless, true}))
                waiter.wakes_at = first_of(waiter.wakes_at, waiter.budget.began + waiter.silence_limit());
        }
        if (is_queued || waiter.state == WaiterState::queued) {
            waiter.state.store(is_queued ? WaiterState::queued : WaiterState::contending,
                               std::memory_order_relaxed);
        }
        return !is_queued;
    }

    /// Returns true if the waiter may ask beside the first, if the queue is open.
    [[nodiscard]] bool has_room(const LocalQueue& queue, const Waiter& waiter) const noexcept {
        REDLOCK_ASSERT(is_locked(mutex_) && queue.has_true_counts());
        if (queue.is_behind_twin(waiter)) return false;
        if (waiter.claim->permits != 0) return queue.called < pools_.free_count(*waiter.claim);
        return waiter.claim->only_reads() && queue.away < engine_.options().backlog / 4;
    }

    /// A new waiter for a permit overtakes none that is idle. If the nodes are near, a new reader rather
    /// waits to join the first. A call that is little more than a try has no time to find out.
    [[nodiscard]] bool asks_on_arrival(const LocalQueue& queue, const Waiter& waiter) const noexcept {
        if (!waiter.is_like_try() || waiter.is_away || waiter.previous == nullptr) return false;
        REDLOCK_MARK("short_reader_after_failure",
                     waiter.claim->only_reads() && waiter.budget.is_short() && !queue.is_open);
        if (waiter.claim->only_reads() && waiter.budget.is_short()) return has_room(queue, waiter);
        if (!queue.is_open) return false;
        if (waiter.claim->permits != 0) {
            const bool is_urgent = waiter.budget.is_short() && queue.away < waiter.claim->permits;
            return !waiter.previous->is_idle() && (is_urgent || has_room(queue, waiter));
        }
        const std::chrono::nanoseconds trip = engine_.deadlines().round_trip();
        const bool is_near = trip.count() > 0 && 4 * trip < engine_.options().pass_limit;
        return has_room(queue, waiter) && (!is_near || !waiter.claim->is_joinable());
    }

    /// Lets the idle waiters join a reading or ask beside the first, in order and while there is room. Then
    /// wakes the first. Unlocks.
    void let_ask(LocalQueue* queue, const Claim& claim, Lock& lock) noexcept {
        for (; queue != nullptr; queue = table_.find(claim)) {
            Waiter* const next = queue->first_idle();
            if (next != nullptr && queue->lets_join(*next, engine_, reporter_)) {
                const Wakeup wakeup = queue->dismiss(*next);
                lock.unlock();
                wakeup.notify(engine_);
            } else if (next != nullptr && queue->is_open && has_room(*queue, *next)) {
                queue->call(*next);
                wake(*next, lock);
            } else {
                return wake_first(*queue, lock);
            }
            lock.lock();
        }
    }

    static bool take_woken(Waiter& waiter) noexcept {
        if (waiter.state != WaiterState::woken) return false;
        waiter.state = WaiterState::contending;
        return true;
    }

    /// Call it when the list has changed. It also wakes the first of the twin queue, and erases a queue that
    /// is unused. Unlocks.
    void wake_first(LocalQueue& queue, Lock& lock) noexcept {
        REDLOCK_ASSERT(lock.owns_lock() && queue.has_true_counts());
        const Wakeup own = queue.wakeup_of_first(engine_);
        const Wakeup other = queue.twin != nullptr ? queue.twin->wakeup_of_first(engine_) : Wakeup{};
        table_.erase_if_unused(queue);
        lock.unlock();
        own.notify(engine_);
        other.notify(engine_);
    }

    /// Unlocks.
    void wake(Waiter& waiter, Lock& lock) {
        REDLOCK_ASSERT(lock.owns_lock());
        const Wakeup wakeup = waiter.wakeup;
        if (!wakeup.is_set() && waiter.state == WaiterState::contending) waiter.state = WaiterState::woken;
        lock.unlock();
        wakeup.notify(engine_);
    }

    void put_rivals_first(LocalQueue& queue) noexcept {
        REDLOCK_ASSERT(is_locked(mutex_));
        queue.yield_until = engine_.now() + head_start(queue.round_trip);
        table_.remember(queue, *queue.yield_until);
    }

    Engine& engine_;
    Pools& pools_;
    const Reporter* const reporter_;  ///< null without an observer
    mutable std::mutex mutex_;
    QueueTable table_;
    std::uint64_t last_ticket_ = 0;
    ParkingLot parking_lot_;
    Spinner spinner_;
    std::atomic<bool> has_no_blocking_{false};
    NextEvent arrival_;  ///< of a waiter in any queue
};

}}}  // namespace redlock::detail
