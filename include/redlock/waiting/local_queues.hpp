// SPDX-License-Identifier: Apache-2.0
// The queues of this process, one for each list of resources.
//
// Only the first waiter of a queue asks the nodes. While this process holds the resources none does, because
// unlock() passes the lease on to the next waiter. Readers do not wait for that: they join the first.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <new>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/clock.hpp"
#include "redlock/core/claim.hpp"
#include "redlock/core/lease.hpp"
#include "redlock/core/round.hpp"
#include "redlock/support/list.hpp"
#include "redlock/support/parking.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/task.hpp"
#include "redlock/waiting/local_queue.hpp"
#include "redlock/waiting/waiter.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Thread-safe.
template <class Engine>
class LocalQueues {
   public:
    using TimePoint = typename Engine::TimePoint;
    using QueueType = LocalQueue<TimePoint>;
    using WaiterType = Waiter<TimePoint>;
    using SuspendedPtr = Ref<Suspended<TimePoint>>;

    explicit LocalQueues(Engine& engine) : engine_{engine} {}

    /// A waiter's queue, with the mutex held. Use it as a temporary.
    struct Locked {
        std::unique_lock<std::mutex> lock;
        QueueType* queue;  ///< null if the waiter was passed a lease
        QueueType* operator->() const noexcept { return queue; }
    };
    [[nodiscard]] Locked of(const WaiterType& waiter) const { return {Lock{mutex_}, waiter.queue}; }

    // ---- waiting -----------------------------------------------------------------------------------

    void join(WaiterType& waiter) {
        const Lock lock{mutex_};
        QueueType& queue = queue_of(*waiter.claim);
        queue.insert_after(queue.waiters.last(), waiter);
        waiter.queue = &queue;
        if (queue.waiters.first() != &waiter) return;
        if (queue.busy.count() > 0 && !queue.is_held(engine_.now())) queue.busy = {};
        if (!queue.yield_until) return;
        queue.must_yield = !has_passed(*queue.yield_until, engine_.now());
        queue.yield_until.reset();
    }

    /// After this the waiter cannot be passed a lease. If it has acquired one, the queue notes that it is
    /// held.
    void leave(WaiterType& waiter) {
        Lock lock{mutex_};
        if (waiter.queue == nullptr) return;
        QueueType& queue = *std::exchange(waiter.queue, nullptr);
        queue.remove(waiter);
        if (waiter.lease && waiter.lease->reading) {
            queue.open_reading(waiter.lease, engine_);
        } else if (waiter.lease && !waiter.claim->only_reads() && waiter.claim->permits == 0) {
            queue.held = waiter.lease;
            queue.passes = 0;
        }
        const bool is_answered = static_cast<bool>(waiter.lease);
        if (is_answered || (queue.waiters.empty() && queue.deciding == 0)) queue.silent_since.reset();
        if (!erase_if_unused(queue)) wake_first(queue, lock);
    }

    /// Blocks the calling thread outside the engine, so that passing it a lease costs about as much as a
    /// mutex. Returns false if it has no lease: its turn has come, its wait has ended, or it may have to
    /// drive.
    [[nodiscard]] bool block_until_passed(WaiterType& waiter) {
        if (has_no_blocking_) return false;
        Lock lock{mutex_};
        if (may_proceed(waiter)) return false;  // no lease can have come yet
        waiter.begin_wait(engine_.reporter());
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

    void cancel_blocked(WaiterType& waiter) {
        Lock lock{mutex_};
        waiter.is_cancelled = true;
        wake(waiter, lock);
    }

    /// From now on blocking calls wait in the engine. An asynchronous call ahead of them may need them to
    /// drive.
    void end_blocking() {
        if (has_no_blocking_.exchange(true)) return;
        const Lock lock{mutex_};
        for (const auto& entry : queues_) {
            for (WaiterType* each = entry.second.waiters.first(); each != nullptr; each = each->next) {
                if (each->wakeup.spot != nullptr) each->wakeup.notify(engine_);
            }
        }
    }

    /// Returns what the waiter must await before it asks again, or null if it has a lease or may contend.
    [[nodiscard]] SuspendedPtr while_queued(WaiterType& waiter) {
        const Lock lock{mutex_};
        waiter.wakeup.suspended.reset();
        if (may_proceed(waiter)) return nullptr;
        waiter.begin_wait(engine_.reporter());
        return waiter.wakeup.suspended = make_ref<Suspended<TimePoint>>(waiter.wakes_at);
    }

    /// Pauses between attempts. A local release ends the pause, even one that came during the last attempt.
    Task<Verdict> pause(WaiterType& waiter, TimePoint until) {
        const SuspendedPtr suspended = make_ref<Suspended<TimePoint>>(until);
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

    /// Prepares an attempt. Returns true if rivals go first.
    [[nodiscard]] bool prepare_attempt(WaiterType& waiter) {
        const Lock lock{mutex_};
        take_woken(waiter);
        if (waiter.round_trip.count() == 0) waiter.round_trip = waiter.queue->round_trip;
        return std::exchange(waiter.queue->must_yield, false);
    }

    /// Leaves the queue while RetryPolicy::decide runs, which may take long or lock the same resources.
    void step_out(WaiterType& waiter) {
        Lock lock{mutex_};
        QueueType& queue = *waiter.queue;
        queue.remove(waiter);
        ++queue.deciding;
        wake_first(queue, lock);
    }

    /// Rejoins the queue in second place, since the first waiter may be in an attempt.
    void rejoin(WaiterType& waiter) {
        const Lock lock{mutex_};
        QueueType& queue = *waiter.queue;
        --queue.deciding;
        queue.insert_after(queue.waiters.first(), waiter);
    }

    /// Notes that no quorum has answered since `since`, and wakes all waiters, whose deadlines depend on
    /// that.
    void note_silence(WaiterType& waiter, TimePoint since) {
        const Lock lock{mutex_};
        QueueType& queue = *waiter.queue;
        if (queue.silent_since) return;
        queue.silent_since = since;
        for (WaiterType* each = queue.waiters.first(); each != nullptr; each = each->next)
            each->wakeup.notify(engine_);
    }

    /// Makes the waiters poll until `until`, instead of relying on notices.
    void note_polled(WaiterType& waiter, TimePoint until) {
        const Lock lock{mutex_};
        waiter.queue->polled_until = last_of(until, waiter.queue->polled_until.value_or(until));
        remember(*waiter.queue, until);
    }

    // ---- readers -----------------------------------------------------------------------------------

    /// Returns a lease in a reading of this process, or null. No reader joins while a local writer waits.
    [[nodiscard]] Ref<Lease<TimePoint>> join_reading(const Ref<const Claim>& claim,
                                                     std::chrono::milliseconds ttl) {
        if (!claim->is_joinable() || are_empty()) return nullptr;
        const Lock lock{mutex_};
        const QueueType* const queue = find(*claim);
        const auto writers = queues_.find(WritersOf{claim->resources});
        if (queue == nullptr || (writers != queues_.end() && writers->second.count > 0)) return nullptr;
        return queue->join_reading(claim, ttl, engine_);
    }

    /// Lets other readers join a lease that was acquired without waiting.
    void open_reading(const Ref<Lease<TimePoint>>& lease) noexcept try {
        Lock lock{mutex_};
        QueueType& queue = queue_of(*lease->claim);
        queue.open_reading(lease, engine_);
        wake_first(queue, lock);       // the one that was first may have joined
    } catch (const std::bad_alloc&) {  // they ask the nodes
    }

    // ---- the end of a lease ------------------------------------------------------------------------

    /// Passes the lease on to the next local waiter, without a message. Returns false if it must be released.
    [[nodiscard]] bool pass_on(Lease<TimePoint>& lease) {
        if (are_empty() || !lease.claim->is_passable()) return false;
        Lock lock{mutex_};
        const TimePoint now = engine_.now();
        QueueType* const queue = find(*lease.claim);
        WaiterType* const next = queue != nullptr ? queue->next_at(now) : nullptr;
        if (next == nullptr || next->state != WaiterState::queued) return false;
        if (next->how.at_least.count() > 0) return false;  // the keys may not last that long
        if (!queue->may_pass_on(now - lease.granted_at, engine_.options())) return false;
        next->lease = lease.pass_on(next->claim, next->how.ttl, now, engine_.options());
        if (!next->lease) return false;
        if (auto* reporter = engine_.reporter()) {
            reporter->count_as_held(*next->lease);
            reporter->on_passed_on(lease, now);
        }
        ++queue->passes;
        queue->held = next->lease;
        const Wakeup<TimePoint> wakeup = queue->dismiss(*next);
        wake_first(*queue, lock);  // the new first waiter may not know when this lease ends
        if (lock.owns_lock()) lock.unlock();
        wakeup.notify(engine_);
        return true;
    }

    /// Lets the first waiter make an attempt, which follows the lease's release on the same connections.
    void on_lease_ended(const Lease<TimePoint>& lease) noexcept {
        if (are_empty()) return;
        Lock lock{mutex_};
        QueueType* const queue = find(*lease.claim);
        if (queue == nullptr) return;
        if (lease.claim->only_reads()) {  // the nodes keep readers fair, and none waits for another
            if (queue->joinable && queue->joinable->reading == lease.reading) queue->joinable.reset();
            return static_cast<void>(erase_if_unused(*queue));
        }
        if (queue->held.get() == &lease) queue->forget_held();
        queue->note_round_trip(lease, engine_.options());
        WaiterType* const first = queue->waiters.first();
        // Only the reply will show if the release notified a rival. Until then, assume that it did.
        if (first == nullptr && queue->has_rivals) put_rivals_first(*queue);
        if (erase_if_unused(*queue) || first == nullptr) return;
        const auto holders = static_cast<std::int64_t>(std::max<std::size_t>(queue->name->permits, 1));
        queue->busy += (engine_.now() - lease.granted_at) / holders;
        queue->must_yield = lease.was_passed_on() || ++queue->releases % releases_per_yield == 0;
        wake(*first, lock);
    }

    /// If the release notified a rival, a local call that comes right afterwards lets the rival try first.
    void on_release_answered(const Lease<TimePoint>& lease, bool has_notified) {
        if (lease.claim->only_reads() || (!has_notified && are_empty())) return;
        const Lock lock{mutex_};
        if (!has_notified) {
            QueueType* const queue = find(*lease.claim);
            if (queue == nullptr) return;
            queue->has_rivals = false;
            return queue->yield_until.reset();
        }
        QueueType& queue = queue_of(*lease.claim);
        queue.has_rivals = true;
        queue.note_round_trip(lease, engine_.options());
        put_rivals_first(queue);
    }

    /// The lease may end sooner than the first waiter expects. If it has become a reader's, that waiter must
    /// enlist, to keep new readers out.
    void on_lease_cut_short(const Lease<TimePoint>& lease) {
        if (are_empty()) return;
        Lock lock{mutex_};
        QueueType* const queue = find(*lease.claim);
        if (queue == nullptr || queue->held.get() != &lease) return;
        if (lease.current_claim().only_reads()) queue->forget_held();
        if (!erase_if_unused(*queue)) wake_first(*queue, lock);
    }

    /// Drops what remember() has kept, once it has expired. The driver calls it in every turn.
    void forget_expired() {
        if (!has_remembered_.load(std::memory_order_relaxed)) return;
        const Lock lock{mutex_};
        const TimePoint now = engine_.now();
        if (!has_passed(first_expiry_, now)) return;
        first_expiry_ = now + std::chrono::hours{1};
        for (QueueType* next = remembered_.first(); next != nullptr;) {
            QueueType& queue = *std::exchange(next, next->next);
            for (std::optional<TimePoint>* until : {&queue.yield_until, &queue.polled_until}) {
                if (*until && has_passed(**until, now)) until->reset();
                if (*until) first_expiry_ = first_of(first_expiry_, **until);
            }
            if (queue.yield_until || queue.polled_until) continue;
            remembered_.remove(queue);
            queue.is_remembered = false;
            erase_if_unused(queue);
        }
        has_remembered_ = !remembered_.empty();
    }

   private:
    using Lock = std::unique_lock<std::mutex>;

    static constexpr std::int64_t spinning_max = 16;    // in a longer queue a thread parks at once
    static constexpr unsigned releases_per_yield = 16;  // after this many in a row, rivals go first
    /// A sleep does not count the time in which the machine is suspended, but a lease does.
    static constexpr std::chrono::nanoseconds longest_sleep = std::chrono::seconds{1};

    /// Lets a process without waiters skip the mutex.
    [[nodiscard]] bool are_empty() const noexcept {
        return queue_count_.load(std::memory_order_relaxed) == 0;
    }

    // The rest requires the mutex.

    /// Returns true if the waiter has a lease or may contend. Otherwise it is queued until `wakes_at`.
    [[nodiscard]] bool may_proceed(WaiterType& waiter) {
        if (waiter.lease) return true;
        QueueType& queue = *waiter.queue;
        waiter.wakes_at = first_of(waiter.end(), queue.unreachable_deadline(waiter).value_or(waiter.end()));
        if (queue.held) {
            const TimePoint now = engine_.now();
            const std::chrono::nanoseconds left = queue.held->remaining(now);
            if (left.count() > 0) waiter.wakes_at = first_of(waiter.wakes_at, now + left);
            if (left.count() <= 0) queue.forget_held();
        }
        const bool is_queued = queue.held || queue.waiters.first() != &waiter;
        if (is_queued) waiter.was_queued = true;
        if (is_queued || waiter.state == WaiterState::queued) {
            waiter.state.store(is_queued ? WaiterState::queued : WaiterState::contending,
                               std::memory_order_relaxed);
        }
        return !is_queued;
    }

    static bool take_woken(WaiterType& waiter) noexcept {
        if (waiter.state != WaiterState::woken) return false;
        waiter.state = WaiterState::contending;
        return true;
    }

    /// Wakes the first waiter if it is queued, unless it will wake in time by itself. May unlock.
    void wake_first(QueueType& queue, Lock& lock) {
        WaiterType* const first = queue.waiters.first();
        if (first == nullptr || first->state != WaiterState::queued) return;
        if (queue.is_held(engine_.now()) && (first->wakes_at - queue.held->valid_until()).count() <= 0)
            return;
        wake(*first, lock);
    }

    /// Unlocks.
    void wake(WaiterType& waiter, Lock& lock) {
        const Wakeup<TimePoint> wakeup = waiter.wakeup;
        if (!wakeup.is_set() && waiter.state == WaiterState::contending) waiter.state = WaiterState::woken;
        lock.unlock();
        wakeup.notify(engine_);
    }

    [[nodiscard]] QueueType* find(const Claim& claim) noexcept {
        const auto entry = queues_.find(claim.awaited());
        return entry != queues_.end() ? &entry->second : nullptr;
    }

    [[nodiscard]] QueueType& queue_of(const Claim& claim) {
        if (QueueType* const queue = find(claim)) return *queue;
        const Claim& name = claim.awaited();
        const auto entry = queues_.try_emplace({name.resources, name.modes, name.permits}).first;
        entry->second.name = &entry->first;
        queue_count_ = queues_.size();
        return entry->second;
    }

    bool erase_if_unused(QueueType& queue) {
        if (!queue.is_unused()) return false;
        queues_.erase(queues_.find(*queue.name));
        queue_count_ = queues_.size();
        return true;
    }

    void put_rivals_first(QueueType& queue) noexcept {
        queue.yield_until = engine_.now() + head_start(queue.round_trip);
        remember(queue, *queue.yield_until);
    }

    /// Keeps the queue until `until`, even without waiters.
    void remember(QueueType& queue, TimePoint until) noexcept {
        first_expiry_ = remembered_.empty() ? until : first_of(first_expiry_, until);
        if (std::exchange(queue.is_remembered, true)) return;
        remembered_.push_back(queue);
        has_remembered_ = true;
    }

    Engine& engine_;
    mutable std::mutex mutex_;
    std::map<QueueName, QueueType, ByQueueName> queues_;
    ParkingLot parking_lot_;
    Spinner spinner_;
    List<QueueType> remembered_;
    TimePoint first_expiry_{};  ///< of the remembered queues
    std::atomic<bool> has_no_blocking_{false};
    std::atomic<bool> has_remembered_{false};
    std::atomic<std::size_t> queue_count_{0};
};

}}}  // namespace redlock::detail
