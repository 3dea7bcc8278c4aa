// SPDX-License-Identifier: Apache-2.0
// Renews leases when they are due, and reports their loss. The thread is in client/background_thread.hpp.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/base/timers.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/lock/algorithm.hpp"
#include "redlock/detail/lock/lease.hpp"
#include "redlock/detail/lock/lease_events.hpp"
#include "redlock/detail/lock/refiller.hpp"
#include "redlock/detail/lock/renewal_line.hpp"
#include "redlock/detail/lock/reporter.hpp"
#include "redlock/result.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// Thread-safe. The mutex is not held during I/O, callbacks or events.
template <class = Lazy>
class Renewer {
   public:
    Renewer(Scheduler& scheduler, Algorithm<>& algorithm, Refiller<>& refiller, LeaseEvents& events,
            const Reporter* reporter)
        : scheduler_{scheduler},
          algorithm_{algorithm},
          refiller_{refiller},
          events_{events},
          reporter_{reporter} {}

    /// Triggers lost() when the lease's validity ends, and renews the lease before that if it has a Renewal.
    /// This lasts until the lease is forgotten or lost.
    void watch(const LeasePtr& lease) {
        if (add(lease)) events_.on_due_changed();
    }

    /// Like watch(), but the caller must see that run_due() runs in time. Returns false if the lease is
    /// already watched.
    bool add(const LeasePtr& lease) {
        const std::lock_guard lock{mutex_};
        if (leases_.has(*lease)) return false;
        if (lease->renewal && !lease->keys->presence.is_granted_by_all()) {
            const auto wait = std::min<std::chrono::nanoseconds>(scheduler_.deadlines().round_time(),
                                                                 lease->renewal->ttl / 16);
            lease->look_at = lease->granted_at + wait;
        }
        lease->watched_since = scheduler_.now();
        lease->deadline = due_time(*lease, lease->watched_since);
        leases_.add(lease);
        return true;
    }

    void on_lease_cut_short(Lease& lease) {
        {
            const std::lock_guard lock{mutex_};
            if (!leases_.has(lease)) return;
            reschedule(lease, scheduler_.now());
        }
        events_.on_due_changed();
    }

    void forget(Lease& lease) {
        const std::lock_guard lock{mutex_};
        leases_.remove(lease);
    }

    /// Renews all leases that are due, or triggers their lost(). Returns when the next one is due.
    ///
    /// If it renews a lease, it also renews those that are almost due, so that one write carries them all.
    std::optional<TimePoint> run_due() {
        Lock lock{mutex_};
        bool has_renewed = false;
        for (;;) {
            if (const LeasePtr next = line_.next()) {
                renew(next, lock);
                continue;
            }
            if (leases_.empty()) return std::nullopt;
            const TimePoint now = scheduler_.now();
            LeasePtr lease = leases_.due(now);
            if (!lease && has_renewed) lease = almost_due(now);
            if (!lease) return leases_.next_due();
            if (lease->remaining(now).count() <= 0) {
                report_end(lease, now, lock);
            } else if (lease->look_at) {
                look_at_grant(lease, lock);
            } else if (!follows_reading(*lease, now) && takes_renewal(lease, now)) {
                has_renewed = true;
                renew(lease, lock);
            }
        }
    }

    /// Returns the number of its tasks that are in progress, and so need a driver.
    [[nodiscard]] std::size_t tasks() const {
        const std::lock_guard lock{mutex_};
        return tasks_;
    }

   private:
    using Lock = std::unique_lock<std::mutex>;

    static constexpr std::chrono::nanoseconds soonest = std::chrono::milliseconds{1};

    // ---- what happens when a lease is due ----------------------------------------------------------

    void report_end(const LeasePtr& lease, TimePoint now, Lock& lock) {
        REDLOCK_ASSERT(lock.owns_lock());
        leases_.remove(*lease);
        if (lease->state() == LeaseState::released) return;
        lock.unlock();
        lease->expire_if_due(now);
        // The extension that finds a lease revoked reports the loss itself, after its own event.
        const bool is_reported = lease->was_revoked() && !lease->has_followed_revocation;
        if (reporter_ && !is_reported) reporter_->on_lost(*lease, now);
        events_.on_lost(*lease);
        lock.lock();
    }

    /// Under contention, a lock is often granted by a bare quorum. Its keys must reach the other nodes before
    /// the first renewal (R12). A lock that is released sooner than this sends nothing.
    void look_at_grant(const LeasePtr& lease, Lock& lock);

    /// Lets the lease have the result of another holder's renewal, or wait for it (R48). Returns false if the
    /// lease must renew the token itself, because it has seen all renewals so far.
    [[nodiscard]] bool follows_reading(Lease& lease, TimePoint now) {
        REDLOCK_ASSERT(is_locked(mutex_));
        if (!lease.reading || !lease.renewal || lease.is_renewing) return false;
        const auto& renewals = lease.reading->renewals;
        if (std::exchange(lease.renewals_seen, renewals.count) == renewals.count) {
            if (!renewals.is_in_progress) return false;
            const auto pause = std::min<std::chrono::nanoseconds>(lease.remaining(now) / 16,
                                                                  scheduler_.options().node_timeout);
            lease.deadline = first_of(lease.valid_until(), now + std::max(soonest, pause));
            leases_.update(lease);
            return true;
        }
        if (const auto& success = renewals.last_success)
            lease.follow_renewal(success->started, success->valid_until, now, scheduler_.options());
        if (renewals.last_failure) lease.note_failure(renewals.last_failure);
        note_lateness(lease, now);
        lease.has_failed_renewal = renewals.last_failure != nullptr;
        if (lease.reading->is_revoked) {
            lease.has_followed_revocation = true;
            lease.revoke();
        }
        if (reporter_)
            reporter_->on_extended(lease, {std::nullopt, renewals.last_started}, renewals.last_failure.get(),
                                   renewals.last_ended);
        reschedule(lease, renewals.last_ended);
        return true;
    }

    /// Returns true if the lease is to be renewed right now. It may have to wait in the line instead.
    [[nodiscard]] bool takes_renewal(const LeasePtr& lease, TimePoint now) {
        const bool should_renew = !lease->is_renewing && lease->renewal_ttl(now, scheduler_.options());
        if (should_renew) {
            lease->is_renewing = true;
            if (lease->reading) lease->reading->renewals.is_in_progress = true;
            note_lateness(*lease, now);
        }
        reschedule(*lease, now);
        return should_renew && line_.enter(lease);
    }

    /// The ttl is chosen when the renewal runs, because the holder may extend the lease first.
    void renew(const LeasePtr& lease, Lock& lock);

    void on_renewed(Lease& lease, TimePoint started) noexcept {
        const TimePoint now = scheduler_.now();
        const std::shared_ptr<const Failure> failure = lease.failure();
        const bool is_held = lease.remaining(now).count() > 0;
        Lock lock{mutex_};
        line_.leave(lease, is_held && !failure ? std::optional<std::chrono::nanoseconds>{now - started}
                                               : std::nullopt);
        REDLOCK_ASSERT(lease.is_renewing);
        lease.is_renewing = false;
        lease.has_failed_renewal = failure != nullptr;
        if (lease.reading) {
            auto& renewals = lease.reading->renewals;
            renewals.is_in_progress = false;
            // If only this holder has ended, another one renews.
            if (is_held || lease.was_revoked()) {
                lease.renewals_seen = ++renewals.count;
                renewals.last_started = started;
                renewals.last_ended = now;
                renewals.last_failure = failure;
                if (!failure) renewals.last_success = {started, lease.valid_until()};
            }
        }
        reschedule(lease, now);
        end_task(lock);
    }

    void end_task(Lock& lock) noexcept {
        REDLOCK_ASSERT(lock.owns_lock() && tasks_ > 0);
        --tasks_;
        lock.unlock();
        events_.on_due_changed();
    }

    // ---- when a lease is due -----------------------------------------------------------------------

    /// A lease is due once a third of a renewal's validity is used up. If less than a full validity is left,
    /// it is due after a third of the rest, repeatedly. If a renewal would gain nothing, it is due when the
    /// validity ends.
    [[nodiscard]] TimePoint due_time(const Lease& lease, TimePoint from) const {
        if (lease.state() != LeaseState::held) return from;
        if (lease.look_at) return first_of(*lease.look_at, lease.valid_until());
        const std::chrono::nanoseconds left = lease.remaining(from);
        if (!lease.renewal) return lease.valid_until();
        const std::chrono::nanoseconds full = validity_of(lease.renewal->ttl, {}, scheduler_.options());
        const TimePoint next = from + std::max(soonest, left - 2 * (std::min(left, full) / 3));
        const bool can_gain =
            !lease.is_renewing && left > soonest && lease.renewal_ttl(next, scheduler_.options());
        return can_gain ? next : lease.valid_until();
    }

    /// Returns the next lease if its renewal is due within 10 ms, and within a 512th of the validity that it
    /// has left. Leases that are renewed together stay together, so a batch must not grow beyond a small part
    /// of the backlog.
    [[nodiscard]] LeasePtr almost_due(TimePoint now) const {
        if (tasks_ >= scheduler_.options().backlog / 16 || !line_.has_room()) return nullptr;
        LeasePtr next = leases_.earliest();
        const auto early_max =
            std::min<std::chrono::nanoseconds>(std::chrono::milliseconds{10}, next->remaining(now) / 512);
        const bool is_near = time_until(next->deadline, now) <= early_max;
        const bool is_own = !next->is_renewing && !next->look_at &&
                            !(next->reading && next->reading->renewals.is_in_progress);
        return is_near && is_own && next->renewal_ttl(now, scheduler_.options()) ? next : nullptr;
    }

    /// A renewal is late if the previous one failed and less than a third of a renewal's validity is left.
    void note_lateness(Lease& lease, TimePoint now) noexcept {
        const std::chrono::nanoseconds full = validity_of(lease.renewal->ttl, {}, scheduler_.options());
        const bool is_late = lease.has_failed_renewal && lease.remaining(now) < full / 3;
        const bool was_late = std::exchange(lease.is_late, is_late);
        if (reporter_ && is_late && !was_late) reporter_->on_renewal_late(lease, now);
    }

    void reschedule(Lease& lease, TimePoint from) {
        REDLOCK_ASSERT(is_locked(mutex_));
        lease.deadline = due_time(lease, from);
        leases_.update(lease);
    }

    Scheduler& scheduler_;
    Algorithm<>& algorithm_;
    Refiller<>& refiller_;
    LeaseEvents& events_;
    const Reporter* const reporter_;  ///< null without an observer
    mutable std::mutex mutex_;
    Timers<Lease> leases_;
    RenewalLine line_{scheduler_.options()};
    std::size_t tasks_ = 0;
};

// The members that start a task are defined outside the class; see Lazy.

template <class L>
void Renewer<L>::look_at_grant(const LeasePtr& lease, Lock& lock) {
    lease->look_at.reset();
    reschedule(*lease, lease->watched_since);
    if (lease->keys->presence.is_granted_by_all()) return;
    if (lease->reading && std::exchange(lease->reading->renewals.has_looked_at_grant, true)) return;
    ++tasks_;
    lock.unlock();
    start_detached(refiller_.start_after_io(lease), [this](const Task<>& /*ended*/) {
        Lock ending{mutex_};
        end_task(ending);
    });
    lock.lock();
}

template <class L>
void Renewer<L>::renew(const LeasePtr& lease, Lock& lock) {
    REDLOCK_ASSERT(lock.owns_lock() && lease->is_renewing && lease->renewal);
    ++tasks_;
    lock.unlock();
    start_detached(algorithm_.extend(lease, std::nullopt),
                   [this, lease, started = scheduler_.now()](const Task<Result<void>>& /*ended*/) {
                       on_renewed(*lease, started);
                   });
    lock.lock();
}

#ifdef REDLOCK_COMPILED
extern template class Renewer<>;
#endif

}}}  // namespace redlock::detail
