// SPDX-License-Identifier: Apache-2.0
// What other parts note in a Grant and in a Lease. No decision of the core depends on it.
#pragma once

#include <atomic>
#include <chrono>

#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/stop_token.hpp"
#include "redlock/detail/records/key_records.hpp"
#include "redlock/detail/records/renewal_state.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

struct Round;

using FailurePtr = Ref<const CountedValue<Failure>>;

struct GrantNotes : KeyRecords {
    using KeyRecords::KeyRecords;

    std::chrono::nanoseconds took{0};  ///< how long the granting round took; constant once a lease exists
    /// Set while a release waits for its verdict. LeaseEvents::on_release_answered() follows.
    std::atomic<bool> is_release_unanswered{false};
    RepairState repair;             ///< driver only
    Round* late_renewal = nullptr;  ///< the open renewal, once it has used up its patience; driver only
    RenewalGroup renewal;           ///< under the renewer's mutex
};

/// The lease's mutex guards it; see lock/lease_notes.hpp.
struct LeaseNotes {
    FailurePtr failure;            ///< why the last extension failed
    Ref<const Counted> held_mark;  ///< the observer counts the lease as held until this is destroyed
    std::stop_source lost{std::nostopstate};  ///< created on first use
    bool is_loss_reported = false;
};

}}}  // namespace redlock::detail
