// SPDX-License-Identifier: Apache-2.0
// Ends an extension's turn.
#pragma once

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/lock/lease.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// Lets the next extension run when this one ends. A resumed extension may have timed out or may not need
/// to run, so the guard resumes one after another until one begins.
struct ExtensionGuard {
    Scheduler& scheduler;
    Lease& lease;
    bool was_sent = false;  ///< stays false if memory runs out first

    ~ExtensionGuard() {
        if (!was_sent) {
            lease.abandon_extension();
            return;
        }
        REDLOCK_ASSERT(scheduler.is_driver());
        while (const auto next = lease.next_extension()) scheduler.resume(*next);
    }
};

}}}  // namespace redlock::detail
