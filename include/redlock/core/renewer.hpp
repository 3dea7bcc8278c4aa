// SPDX-License-Identifier: Apache-2.0
// Renews leases when they are due, and reports their loss. The thread is in engine/background_thread.hpp.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <mutex>
#include <optional>
#include <utility>

#include "redlock/core/algorithm.hpp"
#include "redlock/core/lease.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/support/timers.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Thread-safe. The mutex is not held during I/O, callbacks or events.
template <class Engine>
class Renewer {
   public:
    using TimePoint = typename Engine::TimePoint;
    using LeaseType = Lease<TimePoint>;
    using LeasePtr = Ref<LeaseType>;

    Renewer(Engine& engine, Algorithm<Engine>& algorithm) : engine_{engine}, algorithm_{algorithm} {}

    /// Triggers lost() when the lease's validity ends, and renews the lease before that if it has a Renewal.
    /// This lasts until the lease is forgotten or lost.
    void watch(const LeasePtr& lease) {
        if (add(lease)) engine_.upcalls().on_due_changed();
    }

    /// Like watch(), but the caller must see that run_due() runs in time. Returns false if the lease is
    /// already watched.
    bool add(const LeasePtr& lease) {
        const std::lock_guard lock{mutex_};
        if (leases_.has(*lease)) return false;
        lease->deadline = due_time(*lease);
        leases_.add(lease);
        return true;
    }

    void on_lease_cut_short(LeaseType& lease) {
        {
            const std::lock_guard lock{mutex_};
            if (!leases_.has(lease)) return;
            reschedule(lease);
        }
        engine_.upcalls().on_due_changed();
    }

    void forget(LeaseType& lease) {
        const std::lock_guard lock{mutex_};
        leases_.remove(lease);
    }

    /// Renews all leases that are due, or triggers their lost(). Returns when the next one is due.
    ///
    /// If it renews a lease, it also renews those that are almost due, so that one write carries them all.
    std::optional<TimePoint> run_due() {
        std::unique_lock lock{mutex_};
        bool has_renewed = false;
        while (!leases_.empty()) {
            const TimePoint now = engine_.now();
            LeasePtr lease = leases_.due(now);
            if (!lease && has_renewed) lease = almost_due(now);
            if (!lease) return leases_.next_due();
            if (lease->remaining(now).count() <= 0) {
                leases_.remove(*lease);
                if (lease->state() == LeaseState::released) continue;
                lock.unlock();
                lease->expire_if_due(now);
                // The extension that finds a lease revoked reports the loss itself, after its own event.
                if (engine_.reporter() && !lease->was_revoked()) engine_.reporter()->on_lost(*lease, now);
                engine_.upcalls().on_lost(*lease);
                lock.lock();
                continue;
            }
            const bool should_renew = !lease->is_renewing && lease->renewal_ttl(now, engine_.options());
            if (should_renew) {
                lease->is_renewing = true;
                note_lateness(*lease, now);
            }
            reschedule(*lease);
            if (!should_renew) continue;
            ++renewals_;
            has_renewed = true;
            lock.unlock();
            // The ttl is chosen when the renewal runs, because the holder may extend the lease first.
            start_detached(algorithm_.extend(lease, std::nullopt),
                           [this, lease](const Task<Result<void>>& /*ended*/) { on_renewed(*lease); });
            lock.lock();
        }
        return std::nullopt;
    }

    /// Returns the number of renewals in progress.
    [[nodiscard]] std::size_t renewals() const {
        const std::lock_guard lock{mutex_};
        return renewals_;
    }

   private:
    /// A lease is due once a third of a renewal's validity is used up. If less than a full validity is left,
    /// it is due after a third of the rest, repeatedly. If a renewal would gain nothing, it is due when the
    /// validity ends.
    [[nodiscard]] TimePoint due_time(const LeaseType& lease) const {
        constexpr std::chrono::nanoseconds soonest = std::chrono::milliseconds{1};
        const TimePoint now = engine_.now();
        if (lease.state() != LeaseState::held) return now;
        const std::chrono::nanoseconds left = lease.remaining(now);
        if (!lease.renewal) return lease.valid_until();
        const std::chrono::nanoseconds full = validity_of(lease.renewal->ttl, {}, engine_.options());
        const TimePoint next = now + std::max(soonest, left - 2 * (std::min(left, full) / 3));
        const bool can_gain =
            !lease.is_renewing && left > soonest && lease.renewal_ttl(next, engine_.options());
        return can_gain ? next : lease.valid_until();
    }

    /// Returns the next lease if its renewal is due within 10 ms, and within a 512th of the validity that it
    /// has left. Leases that are renewed together stay together, so a batch must not grow beyond a small part
    /// of the backlog.
    [[nodiscard]] LeasePtr almost_due(TimePoint now) const {
        if (renewals_ >= engine_.options().backlog / 16) return nullptr;
        LeasePtr next = leases_.earliest();
        const auto early_max =
            std::min<std::chrono::nanoseconds>(std::chrono::milliseconds{10}, next->remaining(now) / 512);
        const bool is_near = time_until(next->deadline, now) <= early_max;
        return is_near && !next->is_renewing && next->renewal_ttl(now, engine_.options()) ? next : nullptr;
    }

    /// A renewal is late if the previous one failed and less than a third of a renewal's validity is left.
    void note_lateness(LeaseType& lease, TimePoint now) noexcept {
        const std::chrono::nanoseconds full = validity_of(lease.renewal->ttl, {}, engine_.options());
        const bool is_late = lease.has_failed_renewal && lease.remaining(now) < full / 3;
        const bool was_late = std::exchange(lease.is_late, is_late);
        if (engine_.reporter() && is_late && !was_late) engine_.reporter()->on_renewal_late(lease, now);
    }

    void on_renewed(LeaseType& lease) noexcept {
        {
            const std::lock_guard lock{mutex_};
            --renewals_;
            lease.is_renewing = false;
            reschedule(lease);
        }
        engine_.upcalls().on_due_changed();
    }

    void reschedule(LeaseType& lease) {
        lease.deadline = due_time(lease);
        leases_.update(lease);
    }

    Engine& engine_;
    Algorithm<Engine>& algorithm_;

    mutable std::mutex mutex_;
    Timers<LeaseType> leases_;
    std::size_t renewals_ = 0;  ///< counts those in progress
};

}}}  // namespace redlock::detail
