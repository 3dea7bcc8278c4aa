// SPDX-License-Identifier: Apache-2.0
// What an asynchronous call needs of its Redlock.
#pragma once

#include <memory>
#include <utility>

#include "redlock/detail/client/async_calls.hpp"
#include "redlock/detail/client/locker.hpp"
#include "redlock/options.hpp"
#include "redlock/version.hpp"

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

/// True while this thread is in drop_without_waiting(). The deleter reads it, because it takes no flag.
[[nodiscard]] inline bool& must_not_wait() noexcept {
    thread_local bool is_set = false;
    return is_set;
}

/// Drops one reference. If it is the last, another thread runs the destructor.
inline void drop_without_waiting(std::shared_ptr<void> owner) noexcept {
    const bool before = std::exchange(must_not_wait(), true);
    owner.reset();
    must_not_wait() = before;
}

}}}  // namespace redlock::detail
