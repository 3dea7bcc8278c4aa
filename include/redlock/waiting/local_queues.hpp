// SPDX-License-Identifier: Apache-2.0
// The queues of this process, one for each list of resources. Of the calls in one only the first contends on
// the network; and while this process holds the resources none does: who unlocks passes the lease on to the
// next.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/core/claim.hpp"
#include "redlock/core/lease.hpp"
#include "redlock/core/round.hpp"
#include "redlock/engine/brief_wait.hpp"
#include "redlock/engine/parking_lot.hpp"
#include "redlock/events.hpp"
#include "redlock/observe/reporter.hpp"
#include "redlock/options.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/task.hpp"
#include "redlock/waiting/local_queue.hpp"
#include "redlock/waiting/retry.hpp"
#include "redlock/waiting/waiter.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Thread-safe, but where a function says that it is the driver's.
template <class Engine>
class LocalQueues {
   public:
    using TimePoint = typename Engine::TimePoint;
    using QueueType = LocalQueue<TimePoint>;
    using WaiterType = Waiter<TimePoint>;
    using LeaseType = Lease<TimePoint>;
    using SuspendedPtr = Ref<Suspended<TimePoint>>;

    explicit LocalQueues(Engine& engine) : engine_{engine} {}

    /// Whether nobody waits, and nobody who had waited holds anything.
    [[nodiscard]] bool are_empty() const noexcept {
        return queue_count_.load(std::memory_order_relaxed) == 0;
    }

    // ---- waiting -----------------------------------------------------------------------------------

    void join(WaiterType& waiter) {
        const Lock lock{mutex_};
        QueueType& queue = queue_of(*waiter.claim);
        queue.insert_behind(queue.last, waiter);
        waiter.queue = &queue;
        if (queue.first == &waiter && queue.busy.count() > 0 && !is_held(queue)) queue.busy = {};
        if (!queue.yield_until || queue.first != &waiter) return;
        queue.must_yield = (engine_.now() - *queue.yield_until).count() < 0;
        queue.yield_until.reset();
    }

    /// From then on it is not passed anything. What it got by an attempt of its own is held by this process.
    void leave(WaiterType& waiter) {
        Lock lock{mutex_};
        if (waiter.queue == nullptr) return;
        QueueType& queue = *std::exchange(waiter.queue, nullptr);
        queue.remove(waiter);
        if (waiter.lease) {
            queue.held = waiter.lease;
            queue.passes = 0;
        }
        const bool is_answered = static_cast<bool>(waiter.lease);
        if (is_answered || (queue.first == nullptr && queue.aside == 0)) queue.silent_since.reset();
        if (!erase_if_unused(queue)) call_first(queue, lock);
    }

    /// From now on threads that wait drive, too. Asynchronous calls need that: one that comes first may have
    /// no other thread that does.
    void end_parking() {
        if (has_no_parking_.exchange(true)) return;
        const Lock lock{mutex_};
        for (const auto& entry : queues_) {
            for (WaiterType* each = entry.second.first; each != nullptr; each = each->next) {
                if (each->spot != nullptr) each->spot->notify_one();
            }
        }
    }

    /// Parks the waiter's thread until it has been passed a lease. False: it is the one to contend, its time
    /// is over, it is stopped, or it has to drive.
    [[nodiscard]] bool park(WaiterType& waiter) {
        if (has_no_parking_) return false;
        Lock lock{mutex_};
        if (has_turn(waiter)) return false;  // a lease cannot have come yet
        waiter.begin_wait(engine_.events());
        const bool is_near = waiter.queue->count <= turns_near;
        lock.unlock();
        if (is_near && brief_wait_.wait_for(waiter.was_passed)) return true;
        lock.lock();
        ParkingSpot& spot = parking_lot_.borrow();
        waiter.spot = &spot;
        while (!waiter.is_stopped && !has_no_parking_ && !has_turn(waiter)) {
            const std::chrono::nanoseconds left = -(engine_.now() - waiter.looks_at);
            if (left.count() <= 0) break;
            spot.wait_for(lock, std::min(left, longest_wait));
        }
        waiter.spot = nullptr;
        parking_lot_.give_back(spot);
        return static_cast<bool>(waiter.lease);
    }

    void stop_parking(WaiterType& waiter) {
        Lock lock{mutex_};
        waiter.is_stopped = true;
        wake(waiter, lock);
    }

    /// What the waiter's coroutine is to be suspended on before it calls this again; null: it has a lease, or
    /// is the one to contend.
    [[nodiscard]] SuspendedPtr until_turn(WaiterType& waiter) {
        const Lock lock{mutex_};
        waiter.suspended.reset();
        if (has_turn(waiter)) return nullptr;
        waiter.begin_wait(engine_.events());
        return waiter.suspended = make_ref<Suspended<TimePoint>>(waiter.looks_at);
    }

    /// Between the attempts of a waiter. A release by another of this process ends that, also one that came
    /// since the last attempt began.
    Task<Verdict> pause(WaiterType& waiter, TimePoint until) {
        const SuspendedPtr suspended = make_ref<Suspended<TimePoint>>(until);
        {
            const Lock lock{mutex_};
            if (std::exchange(waiter.was_called, false)) co_return Verdict::success;
            waiter.suspended = suspended;
        }
        const Verdict verdict = co_await engine_.suspend(suspended, waiter.call);
        const Lock lock{mutex_};
        waiter.suspended.reset();
        co_return verdict;
    }

    /// Before an attempt. Whether waiters of other processes come first.
    [[nodiscard]] bool has_to_yield(WaiterType& waiter) {
        const Lock lock{mutex_};
        waiter.was_called = false;
        if (waiter.round.count() == 0) waiter.round = waiter.queue->round;
        return std::exchange(waiter.queue->must_yield, false);
    }

    [[nodiscard]] std::chrono::nanoseconds take_gap(WaiterType& waiter) {
        const Lock lock{mutex_};
        return waiter.queue->take_gap(engine_.options());
    }

    /// While its user decides whether it goes on, which may take long and may want the same resources, other
    /// waiters come before it.
    void step_aside(WaiterType& waiter) {
        Lock lock{mutex_};
        QueueType& queue = *waiter.queue;
        queue.remove(waiter);
        waiter.awaits_turn = false;
        ++queue.aside;
        call_first(queue, lock);
    }

    /// The waiter goes on: it queues behind the one that is first by then.
    void step_back(WaiterType& waiter) {
        const Lock lock{mutex_};
        QueueType& queue = *waiter.queue;
        --queue.aside;
        queue.insert_behind(queue.first, waiter);
    }

    // ---- from one to the next ----------------------------------------------------------------------

    /// To the one that has waited longest, which holds it from then on, without a message. False: it has to
    /// be released.
    [[nodiscard]] bool pass_on(LeaseType& lease) {
        if (are_empty()) return false;
        Lock lock{mutex_};
        const TimePoint now = engine_.now();
        QueueType* const queue = find(*lease.claim);
        WaiterType* const next = queue != nullptr ? queue->next_at(now) : nullptr;
        if (next == nullptr || !next->awaits_turn) return false;
        if (!queue->may_pass_on(now - lease.granted_at, engine_.options())) return false;
        next->lease = lease.pass_on(next->how.ttl, now, engine_.options());
        if (!next->lease) return false;
        tell_release(lease, now, ReleasedEvent::Way::passed_on);
        ++queue->passes;
        queue->held = next->lease;
        queue->remove(*next);
        next->queue = nullptr;
        const Alarm alarm = alarm_of(*next);
        next->was_passed.store(true, std::memory_order_release);  // it may be gone from here on
        call_first(*queue, lock);                                 // which may not know when this lease ends
        if (lock.owns_lock()) lock.unlock();
        ring(alarm);
        return true;
    }

    /// When the release of a lease is on the way, or it has been handed on: the first waiter asks the nodes
    /// behind that.
    void end_hold(const LeaseType& lease) noexcept {
        if (are_empty()) return;
        Lock lock{mutex_};
        QueueType* const queue = find(*lease.claim);
        if (queue == nullptr) return;
        if (queue->held.get() == &lease) queue->end_hold();
        note_round(*queue, lease);
        WaiterType* const first = queue->first;
        // Whether this release notifies one of them is not known before its reply.
        if (first == nullptr && queue->has_rivals) put_rivals_first(*queue);
        if (erase_if_unused(*queue) || first == nullptr) return;
        queue->busy += engine_.now() - lease.granted_at;
        queue->must_yield = lease.was_passed_on() || ++queue->handovers % handovers_max == 0;
        wake(*first, lock);
    }

    /// It may end sooner than those who wait for that know.
    void on_lease_shortened(const LeaseType& lease) {
        if (are_empty()) return;
        Lock lock{mutex_};
        QueueType* const queue = find(*lease.claim);
        if (queue != nullptr && queue->held.get() == &lease) call_first(*queue, lock);
    }

    // ---- what is known of the nodes, and of others ---------------------------------------------------

    /// After a release. Where it notified a waiter of another process, a waiter of this one that comes right
    /// behind lets that try first.
    void note_release(const LeaseType& lease, bool has_notified) {
        if (!has_notified && are_empty()) return;
        const Lock lock{mutex_};
        if (!has_notified) {
            QueueType* const queue = find(*lease.claim);
            if (queue == nullptr) return;
            queue->has_rivals = false;
            return queue->yield_until.reset();
        }
        QueueType& queue = queue_of(*lease.claim);
        queue.has_rivals = true;
        note_round(queue, lease);
        put_rivals_first(queue);
    }

    /// Whether others elsewhere wanted the resources when this was last seen.
    [[nodiscard]] bool has_rivals(const WaiterType& waiter) const {
        const Lock lock{mutex_};
        return waiter.queue->has_rivals;
    }
    void note_rivals(WaiterType& waiter) {
        const Lock lock{mutex_};
        waiter.queue->has_rivals = true;
        waiter.queue->round = waiter.round;
    }

    /// Since when no quorum has answered the waiters; none: one answers. It counts for those behind too: one
    /// that ends its wait then leaves the queue. By the driver.
    void note_silence(WaiterType& waiter, std::optional<TimePoint> since) {
        const Lock lock{mutex_};
        QueueType& queue = *waiter.queue;
        if (!since) return queue.silent_since.reset();
        if (queue.silent_since) return;
        queue.silent_since = since;
        for (WaiterType* behind = queue.first; behind != nullptr; behind = behind->next) {
            if (behind->spot != nullptr) behind->spot->notify_one();
            if (behind->suspended) engine_.resume_soon(behind->suspended);
        }
    }

    /// When the nodes will have been silent for too long; none: they are not silent, or it never is too long.
    [[nodiscard]] std::optional<TimePoint> patience_end(const WaiterType& waiter) const {
        const Lock lock{mutex_};
        return end_of_patience(waiter);
    }

    /// Waiters do not rely on notices for a while.
    void note_polled(WaiterType& waiter, TimePoint until) {
        const Lock lock{mutex_};
        waiter.queue->polled_until = std::max(until, waiter.queue->polled_until.value_or(until));
        remember(*waiter.queue, until);
    }
    [[nodiscard]] bool is_polled(const WaiterType& waiter) const {
        const Lock lock{mutex_};
        return waiter.queue->polled_until.has_value();
    }

    /// When the first of the waits in this process ends; of thousands, among those whose turn is near.
    [[nodiscard]] TimePoint first_end(const WaiterType& waiter) const {
        TimePoint end = waiter.last_start();
        const Lock lock{mutex_};
        const WaiterType* other = waiter.queue->first;
        for (int near = 256; near > 0 && other != nullptr; --near, other = other->next) {
            end = first_of(end, other->last_start());
        }
        return end;
    }

    /// Whether no quorum answered the last of their attempts.
    [[nodiscard]] bool is_silent(const WaiterType& waiter) const {
        const Lock lock{mutex_};
        return waiter.queue != nullptr && waiter.queue->silent_since;
    }
    [[nodiscard]] bool is_first(const WaiterType& waiter) const {
        const Lock lock{mutex_};
        return waiter.queue->first == &waiter;
    }
    /// Whether a lease of this process has the resources.
    [[nodiscard]] bool is_held_here(const WaiterType& waiter) const {
        const Lock lock{mutex_};
        return waiter.queue != nullptr && waiter.queue->held;
    }

    /// How many fencing numbers an attempt takes.
    [[nodiscard]] std::int64_t numbers_for(const WaiterType& waiter) const {
        const Lock lock{mutex_};
        return waiter.queue->numbers;
    }

    /// By the driver, in each of its turns.
    void forget_expired() {
        if (remembered_count_.load(std::memory_order_relaxed) == 0) return;
        const Lock lock{mutex_};
        const TimePoint now = engine_.now();
        if ((now - first_expiry_).count() < 0) return;
        first_expiry_ = now + std::chrono::hours{1};
        QueueType** link = &remembered_;
        while (*link != nullptr) {
            QueueType& queue = **link;
            if (queue.yield_until && (now - *queue.yield_until).count() >= 0) queue.yield_until.reset();
            if (queue.polled_until && (now - *queue.polled_until).count() >= 0) queue.polled_until.reset();
            if (queue.yield_until) first_expiry_ = first_of(first_expiry_, *queue.yield_until);
            if (queue.polled_until) first_expiry_ = first_of(first_expiry_, *queue.polled_until);
            if (queue.yield_until || queue.polled_until) {
                link = &queue.next_remembered;
                continue;
            }
            *link = queue.next_remembered;
            --remembered_count_;
            queue.is_remembered = false;
            erase_if_unused(queue);
        }
    }

   private:
    using Lock = std::unique_lock<std::mutex>;

    static constexpr std::int64_t turns_near = 16;
    static constexpr unsigned handovers_max = 16;  // in a row; then waiters of other processes come first
    /// A wait does not count the time in which the machine is suspended, but leases do.
    static constexpr std::chrono::nanoseconds longest_wait = std::chrono::seconds{1};

    // All with the mutex held.

    [[nodiscard]] bool is_held(const QueueType& queue) const {
        return queue.held && queue.held->remaining(engine_.now()).count() > 0;
    }

    /// Whether the waiter has a lease, or is the one to contend. Else it looks again at `looks_at`.
    [[nodiscard]] bool has_turn(WaiterType& waiter) {
        waiter.awaits_turn = false;
        if (waiter.lease) return true;
        QueueType& queue = *waiter.queue;
        waiter.looks_at = waiter.end();
        if (const auto patience = end_of_patience(waiter))
            waiter.looks_at = first_of(waiter.looks_at, *patience);
        if (queue.held) {
            const TimePoint now = engine_.now();
            const std::chrono::nanoseconds left = queue.held->remaining(now);
            if (left.count() > 0) {
                waiter.looks_at = first_of(waiter.looks_at, now + left);
                waiter.awaits_turn = waiter.had_to_wait = true;
                return false;
            }
            queue.end_hold();
        }
        waiter.awaits_turn = queue.first != &waiter;
        waiter.had_to_wait = waiter.had_to_wait || waiter.awaits_turn;
        return !waiter.awaits_turn;
    }

    [[nodiscard]] std::optional<TimePoint> end_of_patience(const WaiterType& waiter) const {
        if (waiter.queue == nullptr) return std::nullopt;  // it has been passed a lease
        const std::optional<TimePoint>& since = waiter.queue->silent_since;
        if (!since || waiter.how.wait_unreachable == forever) return std::nullopt;
        return std::max(*since, waiter.budget.began) + std::min(waiter.how.wait_unreachable, ages);
    }

    /// Where the first waiter has something to do, or to wait for, that it does not know of. May unlock.
    void call_first(QueueType& queue, Lock& lock) {
        WaiterType* const first = queue.first;
        if (first == nullptr || !first->awaits_turn) return;
        if (is_held(queue) && (first->looks_at - queue.held->valid_until()).count() <= 0) return;
        wake(*first, lock);
    }

    /// How a waiter is woken, also when it may be gone already.
    struct Alarm {
        ParkingSpot* spot;
        SuspendedPtr suspended;
    };
    [[nodiscard]] static Alarm alarm_of(const WaiterType& waiter) { return {waiter.spot, waiter.suspended}; }
    void ring(const Alarm& alarm) {
        if (alarm.spot != nullptr) alarm.spot->notify_one();
        if (alarm.suspended) engine_.resume_soon(alarm.suspended);
    }
    /// Unlocks.
    void wake(WaiterType& waiter, Lock& lock) {
        const Alarm alarm = alarm_of(waiter);
        waiter.was_called = alarm.spot == nullptr && !alarm.suspended;
        lock.unlock();
        ring(alarm);
    }

    [[nodiscard]] QueueType* find(const Claim& claim) noexcept {
        const auto entry = queues_.find(claim.resources);
        return entry != queues_.end() ? &entry->second : nullptr;
    }
    [[nodiscard]] QueueType& queue_of(const Claim& claim) {
        const auto entry = queues_.try_emplace(claim.resources).first;
        entry->second.resources = &entry->first;
        queue_count_ = queues_.size();
        return entry->second;
    }
    bool erase_if_unused(QueueType& queue) {
        if (!queue.is_unused()) return false;
        queues_.erase(queues_.find(*queue.resources));
        queue_count_ = queues_.size();
        return true;
    }

    /// By how long it took to acquire the lease: the replies to its release may be read late, since nobody
    /// waits for some.
    void note_round(QueueType& queue, const LeaseType& lease) noexcept {
        const std::chrono::nanoseconds longest = engine_.options().node_timeout;
        const bool is_known = queue.has_rivals && lease.votes;
        queue.round = is_known ? std::min(lease.votes->took, longest) : std::chrono::nanoseconds{0};
    }

    void put_rivals_first(QueueType& queue) noexcept {
        queue.yield_until = engine_.now() + head_start(queue.round);
        remember(queue, *queue.yield_until);
    }

    void remember(QueueType& queue, TimePoint until) noexcept {
        first_expiry_ = remembered_ != nullptr ? first_of(first_expiry_, until) : until;
        if (std::exchange(queue.is_remembered, true)) return;
        queue.next_remembered = std::exchange(remembered_, &queue);
        ++remembered_count_;
    }

    Engine& engine_;
    mutable std::mutex mutex_;
    std::map<std::vector<std::string>, QueueType> queues_;
    ParkingLot parking_lot_;
    BriefWait brief_wait_;
    QueueType* remembered_ = nullptr;
    TimePoint first_expiry_{};  ///< of what is remembered
    std::atomic<bool> has_no_parking_{false};
    std::atomic<std::size_t> queue_count_{0};
    std::atomic<std::size_t> remembered_count_{0};
};

}}}  // namespace redlock::detail
