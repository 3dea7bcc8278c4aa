// SPDX-License-Identifier: Apache-2.0
// What happens to the leases that are held.
#pragma once

#include "redlock/core/lease.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Told on any thread, with no lock held.
template <class TimePoint>
struct LeaseEvents {
    /// By an extension: the lease ends sooner than it did, or has ended.
    virtual void on_lease_shortened(Lease<TimePoint>& lease) = 0;
    /// By the renewer: a lease is due sooner than the renewer said, or a renewal has ended.
    virtual void on_due_changed() = 0;
    /// By the renewer: triggers lost(). A client with threads does that on another one.
    virtual void on_lost(Lease<TimePoint>& lease) { lease.tell_lost(); }

   protected:
    ~LeaseEvents() = default;
};

}}}  // namespace redlock::detail
