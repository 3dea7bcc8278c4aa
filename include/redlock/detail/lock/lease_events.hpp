// SPDX-License-Identifier: Apache-2.0
// The calls that run upwards from the parts that acquire, renew and release leases.
#pragma once

#include "redlock/detail/base/stop_token.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/lock/lease.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// Locker passes these on to the waiters and the renewer, and Client to its background thread. The
/// caller holds no mutex. The defaults suit a client that has none of them.
struct LeaseEvents {
    LeaseEvents() = default;
    LeaseEvents(const LeaseEvents&) = delete;
    LeaseEvents& operator=(const LeaseEvents&) = delete;
    virtual ~LeaseEvents() = default;

    /// A quorum has confirmed an extension or a share(). Driver only.
    virtual void on_lease_confirmed(const LeasePtr& /*lease*/) noexcept {}

    /// A quorum no longer has the lease's token. Driver only.
    virtual void on_revoked(const Lease& /*lease*/) {}
    /// An extension has shortened the lease, or a share() has ended.
    virtual void on_lease_cut_short(Lease& /*lease*/) {}
    /// The lease was handed over, or its release was submitted. Later requests follow that release.
    virtual void on_lease_ended(const Lease& /*lease*/) noexcept {}
    /// The round of a release has ended. That may come before on_lease_ended(). It is null if it was
    /// cancelled.
    virtual void on_release_answered(const Lease& /*lease*/, const Round* /*release*/) {}

    /// A waiter was passed this lease, but its call has ended with an exception.
    virtual void on_lease_unclaimed(const LeasePtr& /*lease*/) noexcept {}

    /// A lease is due sooner than Renewer::run_due() said, or a renewal has ended.
    virtual void on_due_changed() {}
    /// The renewer has found a lease lost or expiring: trigger this token.
    virtual void on_must_stop(const std::stop_source& source) { std::stop_source{source}.request_stop(); }
    /// The renewer asks the repairer to look at a lease, or the watch to look at the nodes.
    virtual void on_repair_due(const LeasePtr& /*lease*/) {}
    virtual void on_watch_due(TimePoint /*now*/) {}
    /// A connected node lacks these keys. Replaces the previous request. Driver only.
    virtual void request_repair_at(KeyRecords& /*keys*/, TimePoint /*when*/) noexcept {}
    /// A turn is needed at `when`, even if nobody calls. Replaces the previous request. Driver only.
    virtual void request_turn_at(TimePoint /*when*/) noexcept {}
};

}}}  // namespace redlock::detail
