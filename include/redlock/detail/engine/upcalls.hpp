// SPDX-License-Identifier: Apache-2.0
// How one part of the library reaches another that it must not include.
#pragma once

#include <cstddef>
#include <string_view>

#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/lock/lease.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Locker passes these events on to the waiters and the renewer, and RedlockImpl to its threads. The caller
/// holds no mutex. The defaults suit an engine that has neither waiters nor threads.
struct Upcalls {
    Upcalls() = default;
    Upcalls(const Upcalls&) = delete;
    Upcalls& operator=(const Upcalls&) = delete;
    virtual ~Upcalls() = default;

    /// A notice for a waiter has arrived. Driver only.
    virtual void on_notice(std::size_t /*node*/, std::string_view /*payload*/) {}
    /// See NodesEvents.
    virtual void on_denied_late(const Round& /*round*/) {}
    /// The driver starts a turn.
    virtual void on_turn() {}
    /// The last caller leaves the engine, which is not idle yet: another thread must drive.
    virtual void on_unfinished() noexcept {}
    /// A turn is needed at `when`, even if nobody calls. Replaces the previous request. Driver only.
    virtual void request_turn_at(TimePoint /*when*/) noexcept {}

    /// A quorum has confirmed an extension or a share(). Driver only.
    virtual void on_lease_confirmed(const LeasePtr& /*lease*/) noexcept {}

    /// An extension has shortened the lease, or found it revoked; or a share() has ended.
    virtual void on_lease_cut_short(Lease& /*lease*/) {}
    /// The lease was handed over, or its release was submitted. Later requests follow that release.
    virtual void on_lease_ended(const Lease& /*lease*/) noexcept {}
    /// The nodes have confirmed a release, or one of them has notified a waiter.
    virtual void on_release_answered(const Lease& /*lease*/, bool /*has_notified*/) {}

    /// A waiter was passed this lease, but its call has ended with an exception.
    virtual void on_lease_unclaimed(const LeasePtr& /*lease*/) noexcept {}

    /// A lease is due sooner than Renewer::run_due() said, or a renewal has ended.
    virtual void on_due_changed() {}
    /// The renewer has found the lease lost: trigger Lock::lost().
    virtual void on_lost(Lease& lease) { lease.lost_source().request_stop(); }
};

}}}  // namespace redlock::detail
