// SPDX-License-Identifier: Apache-2.0
// Keeps a client's will up to date. Without Options::will, it does nothing.
#pragma once

#include <cstdint>

#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/core/lease.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/lock/reporter.hpp"
#include "redlock/detail/records/will_entry.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Thread-safe. Call it outside the engine, because saving may wait for a disk (R70).
class KeptWill {
   public:
    KeptWill(Scheduler& scheduler, const Reporter* reporter) : reporter_{reporter} {
        if (const auto& will = scheduler.options().will)
            writer_ = will->open(scheduler.context(), scheduler.list_digest());
    }

    [[nodiscard]] bool exists() const noexcept { return writer_ != nullptr; }

    /// Lists a new lease. If it was passed on, it keeps the previous holder's entry, if any. If this returns
    /// true, call save().
    [[nodiscard]] bool cover(Lease& lease) noexcept {
        if (!writer_ || !lease.spec->is_coverable()) return false;
        Grant& grant = *lease.grant;
        const WillWriter::Refusal refusal =
            grant.will.write(writer_, *lease.spec, grant.token, grant.fences());
        grant.will.raise(grant.ceiling.confirmed());
        if (refusal && reporter_ != nullptr) reporter_->on_not_covered(lease, *refusal);
        return !refusal;
    }

    /// Call it after a hand-over too. Otherwise the will could still free the lock if this process dies.
    void save(const Lease& lease) noexcept {
        if (writer_ && lease.spec->is_coverable()) writer_->save();
    }

    /// Returns `change()`. If that raises the ceiling, the will frees the lock only once it has the number.
    [[nodiscard]] auto around(const Lease& lease, const auto& change) {
        const std::int64_t ceiling = lease.grant->ceiling.confirmed();
        auto result = change();
        if (lease.grant->ceiling.confirmed() != ceiling) save(lease);
        return result;
    }

    /// For a forked child.
    void abandon() noexcept {
        if (writer_) writer_->abandon();
    }

   private:
    const Reporter* const reporter_;
    Ref<WillWriter> writer_;
};

}}}  // namespace redlock::detail
