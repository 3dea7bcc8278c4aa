// SPDX-License-Identifier: Apache-2.0
// How a task enters and leaves a lease's ChangeQueue.
#pragma once

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/lock/change_queue.hpp"
#include "redlock/detail/lock/lease.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// Call it if `begin()` has said `busy`. Waits until the changes before this one have ended, and calls it
/// again. They end within the validity, and so does this wait.
template <class Begin>
Task<ChangeStart> begin_in_order(Scheduler& scheduler, Lease& lease, Change& change, const Begin& begin) {
    // Only the driver may use the queue. The running change may have finished by then.
    co_await scheduler.next_turn(nullptr);
    if (const ChangeStart start = begin(); start != ChangeStart::busy) co_return start;
    if (scheduler.nodes().lacks_connections()) {  // the one in progress is waiting for them
        change.deadline = change.deadline + scheduler.options().connect_timeout;
    }
    change.in_queue = make_ref<Suspended>(change.deadline);
    lease.changes().enqueue(change);
    co_await scheduler.suspend(change.in_queue, nullptr);
    co_return begin();
}

/// Lets the next change run when this one ends. A resumed change may have timed out or may not need to run,
/// so the guard resumes one after another until one begins.
struct ChangeGuard {
    Scheduler& scheduler;
    Lease& lease;
    bool was_sent = false;  ///< stays false if memory runs out first

    ~ChangeGuard() {
        if (!was_sent) {
            lease.abandon_change();
            return;
        }
        REDLOCK_ASSERT(scheduler.is_driver());
        while (const auto next = lease.changes().next()) scheduler.resume(*next);
    }
};

}}}  // namespace redlock::detail
