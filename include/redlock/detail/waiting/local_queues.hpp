// SPDX-License-Identifier: Apache-2.0
// The queues of this process, one for each list of resources: it moves their waiters, and wakes them.
//
// Only the waiter at the front asks the nodes. While this process holds the resources none does, because
// unlock() passes the lease on. Readers and waiters for permits do not exclude each other, so they are
// invited to ask beside the front until an attempt fails (R56).
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <new>
#include <optional>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/parking.hpp"
#include "redlock/detail/base/stop_token.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "redlock/detail/lock/lease.hpp"
#include "redlock/detail/lock/pools.hpp"
#include "redlock/detail/lock/reporter.hpp"
#include "redlock/detail/waiting/local_queue.hpp"
#include "redlock/detail/waiting/queue_table.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// Thread-safe.
class LocalQueues {
   public:
    LocalQueues(Engine& engine, Pools& pools, const Reporter* reporter)
        : engine_{engine}, pools_{pools}, reporter_{reporter} {}

    [[nodiscard]] Pools& pools() const noexcept { return pools_; }

    /// Returns `query(queue)`. If the waiter was passed a lease meanwhile, it sees an empty queue.
    template <class Query>
    auto read(const Waiter& waiter, const Query& query) const {
        const Lock lock{mutex_};
        return waiter.queue_ != nullptr ? query(std::as_const(*waiter.queue_)) : query(LocalQueue{});
    }

    [[nodiscard]] HeadStarts head_starts_for(const Waiter& waiter) const {
        return read(waiter, [&](const auto& queue) { return queue.head_starts_for(waiter, engine_.now()); });
    }

    // ---- in line -----------------------------------------------------------------------------------

    /// Returns true if the waiter must wait in line.
    [[nodiscard]] bool join(Waiter& waiter) {
        const Lock lock{mutex_};
        LocalQueue& queue = *(waiter.queue_ = &table_.find_or_add(*waiter.claim));
        if (queue.line.size() == 0) queue.begin_afresh();
        queue.outage.on_joined(waiter.how.wait_unreachable);
        queue.line.move_to(waiter, Place::in_line);
        if (advance(waiter)) return false;
        if (queue.asks_on_arrival(waiter, engine_, pools_)) {
            queue.line.move_to(waiter, Place::invited);
            return false;
        }
        waiter.may_spin_ = waiter.claim->permits == 0 && queue.line.size() <= tuning::spinning_max;
        queue.had_local_contention = true;
        arrival_.signal();
        return true;
    }

    /// Takes the lease that the waiter has acquired, if any. Returns that, or the one that it was passed.
    [[nodiscard]] LeasePtr leave(Waiter& waiter, LeasePtr lease = nullptr) noexcept {
        Lock lock{mutex_, std::defer_lock};
        if (waiter.place() != Place::outside) lock.lock();
        if (waiter.place() == Place::outside) return std::move(waiter.passed_);
        LocalQueue& queue = *waiter.queue_;
        if (lease) queue.note_grant(lease);
        if (lease || has_passed(waiter.budget_.last_start(), engine_.now()))
            queue.fairness.set_overloaded(!lease);
        static_cast<void>(dismiss(waiter, /*is_granted=*/static_cast<bool>(lease)));
        lease || waiter.claim->permits != 0 ? invite(&queue, *waiter.claim, lock)
                                            : wake_successor(queue, lock);
        return lease;
    }

    /// Blocks the calling thread outside the engine, so that passing it a lease costs about as much as a
    /// mutex. It returns once the waiter is not in line, its timer is due, or it may have to drive.
    void block_in_line(Waiter& waiter) {
        if (has_no_blocking_) return;
        const auto has_moved = [&] { return waiter.place() != Place::in_line; };
        if (waiter.may_spin_ && spinner_.spin_until(has_moved)) return;
        const auto cancel = [&] {
            Lock own{mutex_};
            wake(waiter, own);
        };
        const std::stop_callback on_stop{waiter.call->stop, cancel};
        const std::stop_callback on_closing{waiter.call->closing, cancel};
        Lock lock{mutex_};
        std::condition_variable& spot = parking_lot_.borrow();
        waiter.wakeup_.spot = &spot;
        while (!waiter.is_cancelled() && !has_no_blocking_ && !advance(waiter)) {
            const std::chrono::nanoseconds left = time_until(waiter.wakes_at_, engine_.now());
            if (left.count() <= 0) break;
            spot.wait_for(lock, std::min<std::chrono::nanoseconds>(left, tuning::long_interval));
        }
        waiter.wakeup_.spot = nullptr;
        parking_lot_.give_back(spot);
    }

    /// From now on blocking calls wait in the engine, because an asynchronous call may need them to drive.
    void end_blocking() {
        if (has_no_blocking_.exchange(true)) return;
        const Lock lock{mutex_};
        const auto unpark = [&](const Waiter& each) { Wakeup{each.wakeup_.spot}.notify(engine_); };
        for (const auto& entry : table_.all()) entry.second.line.for_each(unpark);
    }

    /// Returns null once the waiter is not in line. Otherwise it must await the result, and call again.
    [[nodiscard]] SuspendedPtr advance_or_suspend(Waiter& waiter, bool has_checked_silence) {
        const Lock lock{mutex_};
        return waiter.wakeup_.suspended =
                   advance(waiter, has_checked_silence) ? nullptr : make_ref<Suspended>(waiter.wakes_at_);
    }

    // ---- around an attempt -------------------------------------------------------------------------

    /// From now on the front may be invited.
    void rest(Waiter& waiter) {
        const Lock lock{mutex_};
        if (waiter.place() == Place::front) waiter.queue_->line.move_to(waiter, Place::resting);
    }

    /// Returns a waiter to its old place in line, unless it rightly has the front or is invited.
    bool step_back(Waiter& waiter) {
        Lock lock{mutex_};
        Line& line = waiter.queue_->line;
        if (waiter.place() == Place::invited || (waiter.is_at_front() && !line.is_front_outranked()))
            return false;
        line.move_to(waiter, Place::in_line);
        line.is_front_outranked() ? wake(*line.front(), lock) : wake_successor(*waiter.queue_, lock);
        return true;
    }

    /// Pauses between attempts. A local release ends the pause, even one that came during the last attempt.
    template <class = Lazy>
    Task<Verdict> pause(Waiter& waiter, TimePoint until) {
        const SuspendedPtr suspended = make_ref<Suspended>(until);
        {
            const Lock lock{mutex_};
            if (std::exchange(waiter.is_woken_, false)) co_return Verdict::success;
            waiter.wakeup_.suspended = suspended;
        }
        const Verdict verdict = co_await engine_.suspend(suspended, waiter.call);
        const Lock lock{mutex_};
        waiter.wakeup_.suspended.reset();
        co_return verdict;
    }

    /// Ends a rest. Returns the head starts that keep the waiter from an attempt.
    [[nodiscard]] HeadStarts end_rest(Waiter& waiter) {
        const Lock lock{mutex_};
        LocalQueue& queue = *waiter.queue_;
        waiter.is_woken_ = false;
        if (waiter.place() == Place::resting) queue.line.move_to(waiter, Place::front);
        queue.fairness.drop_ended(waiter.budget_, engine_.now());
        pools_.spare(*waiter.claim, queue.fairness.head_starts());
        if (!waiter.is_at_front() || pools_.free_count(*waiter.claim) > 0) return {};
        return queue.head_starts_for(waiter, engine_.now());
    }

    [[nodiscard]] std::chrono::nanoseconds take_gap(const Waiter& waiter) {
        const Lock lock{mutex_};
        return waiter.is_at_front() ? waiter.queue_->gaps.take() : std::chrono::nanoseconds{0};
    }

    void begin_attempt(Waiter& waiter) {
        if (waiter.place() == Place::front) return;
        Lock lock{mutex_};
        waiter.queue_->line.move_to(waiter, Place::asking);
        wake_successor(*waiter.queue_, lock);
    }

    /// `failure` is null after a grant. After a failure, only the front asks.
    void end_attempt(Waiter& waiter, const Failure* failure, std::chrono::nanoseconds took) {
        const Lock lock{mutex_};
        LocalQueue& queue = *waiter.queue_;
        if (failure != nullptr) queue.is_open = false;
        queue.note_attempt(took, engine_.deadlines().round_trip());
        if (failure == nullptr || *failure == errc::unreachable || *failure == errc::cancelled) return;
        // A round that seems longer than an attempt may take was read late.
        waiter.budget_.attempt_takes =
            std::min(std::max(took, queue.attempt_takes), waiter.budget_.attempt_time);
        queue.outage.on_answer();
        if (*failure != errc::contended) return;
        queue.taken_until.reset();
        if (const auto left = failure->holder_remaining())
            queue.taken_until = engine_.now() + std::min(*left, max_duration);
    }

    void begin_deciding(Waiter& waiter) {
        Lock lock{mutex_};
        waiter.queue_->line.move_to(waiter, Place::deciding);
        wake_successor(*waiter.queue_, lock);
    }

    /// No quorum has answered since `since`. Wakes all waiters, whose deadlines depend on that. Driver only.
    void note_silence(const Waiter& waiter, TimePoint since) {
        REDLOCK_ASSERT(engine_.is_driver());
        const Lock lock{mutex_};
        LocalQueue& queue = *waiter.queue_;
        if (!queue.outage.has_begun())
            queue.line.for_each([&](const Waiter& each) { each.wakeup_.notify(engine_); });
        queue.outage.on_silence(since);
    }

    /// Makes the waiters poll until `until`, instead of relying on notices.
    void note_polled(const Waiter& waiter, TimePoint until) {
        const Lock lock{mutex_};
        waiter.queue_->polled_until = until;
        table_.remember(*waiter.queue_, until);
    }

    void note_rival_served(const Waiter& waiter, std::size_t permit, bool is_notice) {
        const Lock lock{mutex_};
        if (waiter.queue_ != nullptr) waiter.queue_->fairness.on_rival_served(permit, is_notice);
    }

    // ---- readers -----------------------------------------------------------------------------------

    /// Returns a lease in a reader group of this process, or null. A new call has no waiter yet.
    [[nodiscard]] LeasePtr join_group(const ClaimPtr& claim, std::chrono::milliseconds ttl,
                                      const Waiter* waiter = nullptr) {
        if (!claim->is_joinable() || table_.empty()) return nullptr;
        const Lock lock{mutex_};
        const LocalQueue* const queue = table_.find(*claim);
        return queue != nullptr ? join_group(*queue, claim, ttl, waiter) : nullptr;
    }

    /// Lets other readers join a lease that was acquired without waiting.
    void open_group(const LeasePtr& lease) noexcept try {
        Lock lock{mutex_};
        LocalQueue& queue = table_.find_or_add(*lease->claim);
        queue.note_grant(lease);
        invite(&queue, *lease->claim, lock);
    } catch (const std::bad_alloc&) {  // they ask the nodes
    }

    // ---- the end of a lease ------------------------------------------------------------------------

    /// Passes the lease on to the next local waiter, without a message. Returns false if it must be released.
    ///
    /// Of two threads that alternate, one unlocks while the other is still on its way back into the line. A
    /// short wait for it saves a round trip or two.
    [[nodiscard]] bool pass_on(Lease& lease, bool may_sleep) {
        if (table_.empty() || !lease.claim->is_passable()) return false;
        Lock lock{mutex_};
        LocalQueue* queue = table_.find(*lease.claim);
        const bool may_spin =
            engine_.clock().is_real_time() && !lease.is_asynchronous && lease.passes_left > 0;
        if (may_spin && queue != nullptr && queue->had_local_contention && queue->line.size() == 0) {
            queue->had_local_contention = false;
            const auto longest = std::min(engine_.deadlines().round_trip() / 2, tuning::timer_lateness);
            arrival_.wait(lock, spinner_,
                          may_sleep && lease.origin != Origin::granted ? longest : 0 * longest);
            queue = table_.find(*lease.claim);
        }
        if (queue == nullptr || queue->line.successor() == nullptr) return false;
        const TimePoint now = engine_.now();
        Waiter* const next = queue->line.find([&](const Waiter& each) { return each.wants_lease(now); });
        if (next == nullptr || !next->claim->is_passable()) return false;
        if (next->how.at_least.count() > 0) return false;  // the keys may not last that long
        if (lease.grant->age(now) >= engine_.options().pass_limit) return false;
        if (!queue->fairness.may_pass_on(queue->passes, queue->line.size(), now)) return false;
        next->passed_ = lease.pass_on(next->claim, next->how.ttl, now, engine_.options());
        if (!next->passed_) return false;
        if (reporter_) {
            reporter_->count_as_held(*next->passed_);
            reporter_->on_passed_on(lease, now);
        }
        ++queue->passes;
        queue->held = next->passed_;
        const Wakeup wakeup = dismiss(*next, /*is_granted=*/true);
        wake_successor(*queue, lock);  // it may not know when this lease ends
        wakeup.notify(engine_);
        return true;
    }

    /// Lets a waiter make an attempt, which follows the lease's release on the same connections.
    void on_lease_ended(const Lease& lease) noexcept {
        if (table_.empty()) return;
        Lock lock{mutex_};
        LocalQueue* const queue = table_.find(*lease.claim);
        if (queue == nullptr) return;
        if (queue->held.get() == &lease) queue->forget_held();
        if (queue->shared && queue->shared->grant == lease.grant) queue->shared.reset();
        const bool holds_back = note_release(*queue, lease);
        // The nodes tell the front when the last reader has left.
        if (holds_back || lease.claim->only_reads()) return wake_successor(*queue, lock);
        offer(*queue, *lease.claim, lock);
    }

    /// `sent` is when the release began. Its reply may be read much later.
    void on_release_answered(const Lease& lease, std::optional<Rivals> rivals, TimePoint sent) noexcept try {
        if (!rivals && table_.empty()) return;
        Lock lock{mutex_};
        LocalQueue* const queue = rivals ? &table_.find_or_add(*lease.claim) : table_.find(*lease.claim);
        if (queue == nullptr) return;
        const TimePoint ran = first_of(engine_.now(), sent + lease.grant->took);
        if (rivals) table_.remember(*queue, ran + tuning::long_interval);
        const bool has_held_back = queue->fairness.on_reply(
            {lease.claim->permit, lease.ceilings(), ran, ran, rivals}, engine_.clock().wall_us());
        pools_.spare(lease.claim->awaited(), queue->fairness.head_starts());
        if (has_held_back || rivals) offer(*queue, *lease.claim, lock);
    } catch (const std::bad_alloc&) {  // the rivals get no head start
    }

    /// The lease may end sooner than the next waiter expects. If it has become a reader's, that waiter must
    /// enlist, to keep new readers out.
    void on_lease_cut_short(const Claim& claim, const Grant& grant) {
        if (table_.empty()) return;
        Lock lock{mutex_};
        LocalQueue* const queue = table_.find(claim);
        if (queue == nullptr || !queue->held || queue->held->grant.get() != &grant) return;
        if (queue->held->current_claim().only_reads()) queue->forget_held();
        wake_successor(*queue, lock);
    }

    /// Drops what QueueTable::remember() has kept, once it has expired. The driver calls it in every turn.
    void forget_expired() {
        if (!table_.has_remembered()) return;
        const Lock lock{mutex_};
        table_.forget_expired(engine_.now());
    }

   private:
    using Lock = std::unique_lock<std::mutex>;

    // The rest requires the mutex. A function that takes the lock unlocks it.

    /// Moves the waiter to the front if it is next. If it stays in line, sets its timer and returns false.
    [[nodiscard]] bool advance(Waiter& waiter, bool has_checked_silence = false) {
        REDLOCK_ASSERT(is_locked(mutex_) && (waiter.place() != Place::outside) == !waiter.passed_);
        if (waiter.passed_) return true;
        LocalQueue& queue = *waiter.queue_;
        TimeBudget& budget = waiter.budget_;
        const auto& deadlines = engine_.deadlines();
        budget.attempt_time = deadlines.attempt_time(waiter.claim->rounds_per_attempt(), {waiter.how.ttl});
        if (waiter.is_at_front()) return true;
        budget.attempt_takes = std::max(queue.attempt_takes, deadlines.round_trip());
        const auto held_until = queue.held_until(waiter, engine_.now());
        if (queue.held && !held_until) queue.forget_held();
        if (!held_until && queue.line.successor() == &waiter) queue.line.move_to(waiter, Place::front);
        if (waiter.place() != Place::in_line) return true;
        waiter.wakes_at_ = *first_of(budget.wait_ends(), first_of(held_until, queue.unreachable_at(waiter)));
        // An attempt that is in progress may wait for the nodes for longer than this waiter accepts.
        if (!has_checked_silence && waiter.silence_limit() < deadlines.limit({endless, true}))
            waiter.wakes_at_ = first_of(waiter.wakes_at_, budget.began + waiter.silence_limit());
        return false;
    }

    /// Returns how to wake the waiter, which may be gone by then.
    [[nodiscard]] Wakeup dismiss(Waiter& waiter, bool is_granted) noexcept {
        LocalQueue& queue = *std::exchange(waiter.queue_, nullptr);
        if (is_granted) queue.line.on_granted(waiter, engine_.deadlines().round_trip());
        Wakeup wakeup = waiter.wakeup_;
        queue.line.move_to(waiter, Place::outside);
        if (queue.line.size() <= 1) queue.fairness.set_overloaded(false);
        return wakeup;
    }

    /// Returns true if the waiters hold back until the release is answered.
    [[nodiscard]] bool note_release(LocalQueue& queue, const Lease& lease) noexcept try {
        const Claim& claim = *lease.claim;
        const Waiter* const next = queue.line.front() != nullptr ? queue.line.front() : queue.line.next();
        const TimePoint now = engine_.now();
        bool was_long = false;
        bool ends_streak = next == nullptr;
        if (next != nullptr && !claim.only_reads()) {
            const auto held = now - lease.grant->granted_at;
            const bool was_passed_on = lease.origin == Origin::passed_on && !next->claim->only_reads();
            was_long = was_passed_on || held > tuning::long_lease * lease.grant->took;
            ends_streak = queue.gaps.on_release(held, next->claim->permits, was_passed_on, engine_.options());
            // A front that is in an attempt would take a permit back much later than the gap ends.
            if (ends_streak && claim.pool && queue.gaps.due().count() > 0 && next->place() != Place::front)
                pools_.leave_to_pollers(claim);
        }
        // After a reader, the nodes keep other readers behind a writer that they have notified (R47).
        HeadStart until_reply{claim.permit, lease.ceilings(), now, now};
        if (lease.grant->is_release_unanswered && claim.has_queues() && !claim.only_reads())
            until_reply.ends = now + engine_.deadlines().round_time();
        if (!queue.fairness.on_release(until_reply, was_long, ends_streak)) return false;
        if (next == nullptr) table_.remember(queue, until_reply.ends);
        pools_.spare(claim.awaited(), queue.fairness.head_starts());
        return true;
    } catch (const std::bad_alloc&) {
        return false;
    }

    /// No reader joins ahead of a local writer (R48).
    [[nodiscard]] LeasePtr join_group(const LocalQueue& queue, const ClaimPtr& claim,
                                      std::chrono::milliseconds ttl, const Waiter* waiter) noexcept try {
        if (!queue.shared || !queue.shared->grant->is_joinable || !claim->is_joinable()) return nullptr;
        if (queue.line.is_behind_writer(waiter)) return nullptr;
        LeasePtr lease = queue.shared->join(claim, ttl, engine_.now(), engine_.options());
        if (lease && reporter_) reporter_->count_as_held(*lease);
        return lease;
    } catch (const std::bad_alloc&) {  // it asks the nodes
        return nullptr;
    }

    /// Something has become free. A permit goes to an idle waiter, unless the front must leave it to others.
    void offer(LocalQueue& queue, const Claim& released, Lock& lock) noexcept {
        queue.is_open = true;
        const Waiter* const idle = released.pool ? queue.line.first_idle() : nullptr;
        if (idle != nullptr && queue.has_room(*idle, engine_, pools_)) return invite(&queue, released, lock);
        queue.line.front() != nullptr ? wake(*queue.line.front(), lock) : wake_successor(queue, lock);
    }

    /// Lets the idle waiters join a reader group or ask beside the front, in order and while there is room.
    void invite(LocalQueue* queue, const Claim& claim, Lock& lock) noexcept {
        for (; queue != nullptr; queue = table_.find(claim)) {
            Waiter* const next = queue->line.first_idle();
            if (next == nullptr) return wake_successor(*queue, lock);
            if (queue->shared && next->place() == Place::in_line && next->wants_lease(engine_.now()))
                next->passed_ = join_group(*queue, next->claim, next->how.ttl, next);
            if (next->passed_) {
                const Wakeup wakeup = dismiss(*next, /*is_granted=*/true);
                lock.unlock();
                wakeup.notify(engine_);
            } else if (queue->is_open && queue->has_room(*next, engine_, pools_)) {
                queue->line.move_to(*next, Place::invited);
                wake(*next, lock);
            } else {
                return wake_successor(*queue, lock);
            }
            lock.lock();
        }
    }

    /// Call it when the line has changed. It also erases a queue that is unused.
    void wake_successor(LocalQueue& queue, Lock& lock) noexcept {
        const Waiter* const next = queue.line.successor();
        const auto held_until = next != nullptr ? queue.held_until(*next, engine_.now()) : std::nullopt;
        const bool wakes_in_time = held_until && is_no_later(next->wakes_at_, *held_until);
        const Wakeup wakeup = next == nullptr || wakes_in_time ? Wakeup{} : next->wakeup_;
        table_.erase_if_unused(queue);
        lock.unlock();
        wakeup.notify(engine_);
    }

    void wake(Waiter& waiter, Lock& lock) noexcept {
        const Wakeup wakeup = waiter.wakeup_;
        waiter.is_woken_ = !wakeup.suspended;
        lock.unlock();
        wakeup.notify(engine_);
    }

    Engine& engine_;
    Pools& pools_;
    const Reporter* const reporter_;  ///< null without an observer
    mutable std::mutex mutex_;
    QueueTable table_;
    ParkingLot parking_lot_;
    Spinner spinner_;
    std::atomic<bool> has_no_blocking_{false};
    NextEvent arrival_;  ///< of a waiter in any queue
};

}}}  // namespace redlock::detail
