// SPDX-License-Identifier: Apache-2.0
// The interface between an asynchronous call and the code that awaits it.
#pragma once

#include <coroutine>
#include <memory>
#include <utility>

#include "redlock/detail/base/ref.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class WorkQueue;

/// The queues of the sync_wait() calls that concern one thread. Both may be null.
struct SyncWaits {
    WorkQueue* of_task = nullptr;    ///< of the sync_wait() whose task runs here, perhaps in an executor
    WorkQueue* of_thread = nullptr;  ///< of the sync_wait() that blocks this thread
};

/// Returns this thread's SyncWaits. A compiled build has one variable for the whole program. In a header-only
/// build, each shared library that hides its symbols has its own, and passes it through the ClientInterface.
[[nodiscard]] SyncWaits& sync_waits_here() noexcept;

/// A function to run when a call has ended.
struct Continuation {
    void (*function)(void*) noexcept = nullptr;
    void* argument = nullptr;
    SyncWaits& (*sync_waits)() noexcept = &sync_waits_here;  ///< the copy in the awaiter's shared library

    void operator()() const noexcept { function(argument); }
};

[[nodiscard]] inline Continuation resuming(std::coroutine_handle<> coroutine) noexcept {
    return {[](void* address) noexcept { std::coroutine_handle<>::from_address(address).resume(); },
            coroutine.address()};
}

[[nodiscard]] inline Failure after_fork() {
    return Failure{errc::invalid_argument,
                   "the client was made before a fork; make a new one in the child process"};
}

template <class T>
class AsyncCall : public Counted {
   public:
    /// Starts the call. Returns false if it has already ended; the continuation is then not called.
    [[nodiscard]] virtual bool start(Continuation continuation) = 0;
    /// Ends the call with errc::cancelled, unless it is too late. Thread-safe once the call has started.
    virtual void cancel() noexcept = 0;
    /// Tells the call that nobody awaits it any more.
    virtual void abandon() noexcept = 0;

    /// Returns the result, or rethrows the exception. Call it once, after the call has ended.
    [[nodiscard]] virtual T take() = 0;
    /// Returns the ClientInterface of the call's Redlock, or null if the call has failed before it started.
    [[nodiscard]] virtual std::shared_ptr<void> client() const noexcept { return nullptr; }
};

template <class T>
class FailedCall final : public AsyncCall<T> {
   public:
    explicit FailedCall(Failure&& failure) : failure_{std::move(failure)} {}
    [[nodiscard]] bool start(Continuation /*continuation*/) override { return false; }
    void cancel() noexcept override {}
    void abandon() noexcept override {}
    [[nodiscard]] T take() override { return std::move(failure_); }

   private:
    Failure failure_;
};

template <class T>
[[nodiscard]] Ref<AsyncCall<T>> failed(Failure failure) {
    return make_ref<FailedCall<T>>(std::move(failure));
}

}}}  // namespace redlock::detail

#ifndef REDLOCK_COMPILED
#include "redlock/detail/client/sync_waits.hpp"
#endif
