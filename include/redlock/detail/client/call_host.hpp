// SPDX-License-Identifier: Apache-2.0
// What an asynchronous call needs of its Redlock.
#pragma once

#include "redlock/detail/client/async_calls.hpp"
#include "redlock/detail/client/locker.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Client implements this interface with threads, and the simulators without. Thread-safe.
class CallHost {
   public:
    CallHost(const CallHost&) = delete;
    CallHost& operator=(const CallHost&) = delete;

    [[nodiscard]] Locker<>& locker() noexcept { return locker_; }
    [[nodiscard]] AsyncCalls& calls() noexcept { return calls_; }

    /// A forked child must not touch anything else: a thread of the parent may have been changing it.
    [[nodiscard]] virtual bool is_forked() const noexcept = 0;
    /// Call it before acquiring. If the renewal thread cannot start, it throws before any lock is held.
    virtual void prepare(const LockOptions& how) = 0;
    /// Starts a new lease's renewals, and lists it in the will. Returns false if the lease ends meanwhile.
    [[nodiscard]] virtual bool hold(const LeasePtr& lease, const LockOptions& how) = 0;
    /// If the Redlock is destroyed, drives on this thread until the calls end, because no other thread will.
    virtual void end_calls_if_closed(const SyncWaits& callers) noexcept = 0;

   protected:
    explicit CallHost(Locker<>& locker) : locker_{locker}, calls_{locker.engine()} {}
    ~CallHost() = default;

   private:
    Locker<>& locker_;
    AsyncCalls calls_;
};

}}}  // namespace redlock::detail
