// SPDX-License-Identifier: Apache-2.0
// Asynchronous calls for any coroutine: the type that Redlock::async_lock() and similar calls return,
// sync_wait() and spawn().
#pragma once

#include "redlock/version.hpp"  // first, because it reports what the compiler lacks

#include <coroutine>
#include <memory>
#include <type_traits>
#include <utility>

#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/client/async_call.hpp"
#include "redlock/detail/client/client_interface.hpp"
#include "redlock/fwd.hpp"
#include "redlock/redlock.hpp"
#include "redlock/result.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

namespace detail {

template <class T>
inline constexpr bool holds_lock = false;
template <class Transport, class Clock>
inline constexpr bool holds_lock<Result<BasicLock<Transport, Clock>>> = true;

/// The call behind an Async<T>. The library knows no BasicLock, so it gives a lease instead.
template <class T>
using CallFor = AsyncCall<std::conditional_t<holds_lock<T>, Result<LeasePtr>, T>>;

template <class T>
[[nodiscard]] T take_from(CallFor<T>& call) {
    if constexpr (holds_lock<T>) {
        using Lock = std::remove_reference_t<decltype(*std::declval<T>())>;
        return lock_of<Lock>(std::static_pointer_cast<ClientInterface>(call.client()), call.take());
    } else {
        return call.take();
    }
}

/// Unwraps the call, for event loops that use callbacks.
template <class T>
[[nodiscard]] Ref<CallFor<T>> call_of(Async<T>&& call) {
    return std::exchange(call.call_, {});
}

}  // namespace detail

/// Runs an asynchronous call when it is awaited: `co_await locks.async_lock("a", how)`. It returns and throws
/// the same as the blocking call. Await it once, in any coroutine that accepts foreign awaitables. If it is
/// never awaited, it does nothing.
///
/// You may destroy it at any time, along with the awaiting coroutine. That cancels the call, and releases any
/// lock that it has acquired.
///
/// A thread must run the I/O: see Redlock::run(). An Async is not thread-safe: destroy the coroutine on the
/// thread that would resume it. If several threads run the I/O, give the call a single-threaded executor to
/// ensure that.
template <class T>
class [[nodiscard]] Async {
    /// Waits for the call, and abandons it if the awaiter is destroyed first.
    class Awaiter {
       public:
        explicit Awaiter(detail::Ref<detail::CallFor<T>>&& call) noexcept : call_{std::move(call)} {}
        Awaiter(const Awaiter&) = delete;
        Awaiter& operator=(const Awaiter&) = delete;
        ~Awaiter() { call_->abandon(); }

        [[nodiscard]] bool await_ready() const noexcept { return false; }
        [[nodiscard]] bool await_suspend(std::coroutine_handle<> coroutine) {
            return call_->start(detail::resuming(coroutine));
        }
        T await_resume()
            requires(!detail::holds_lock<T>)
        {
            return detail::take_from<T>(*call_);
        }
        /// Returns the lock. If you discard it, it is released at once.
        [[nodiscard]] T await_resume()
            requires(detail::holds_lock<T>)
        {
            return detail::take_from<T>(*call_);
        }

       private:
        detail::Ref<detail::CallFor<T>> call_;
    };

   public:
    /// Wraps a call. Only the library uses this constructor.
    explicit Async(detail::Ref<detail::CallFor<T>> call) noexcept : call_{std::move(call)} {}
    Async(Async&&) noexcept = default;
    Async& operator=(Async&&) noexcept = default;

    /// Starts the call and waits for its result. Await it only once.
    [[nodiscard]] Awaiter operator co_await() && noexcept { return Awaiter{std::move(call_)}; }

   private:
    friend detail::Ref<detail::CallFor<T>> detail::call_of<T>(Async&&);

    detail::Ref<detail::CallFor<T>> call_;
};

namespace detail {

template <class T>
[[nodiscard]] Async<T> failed_call(Failure failure) {
    return Async<T>{failed<decltype(std::declval<CallFor<T>>().take())>(std::move(failure))};
}

/// Starts the task, and blocks until it has ended; see sync_wait().
void wait_for(TaskBase& task);  // NOLINT(readability-redundant-declaration): the definition may come first

template <class T>
[[nodiscard]] Task<T> task_of(Async<T> call) {
    co_return co_await std::move(call);
}

}  // namespace detail

/// Runs a task that has not started yet, blocks until it ends, and returns its value or rethrows its
/// exception. The coroutine runs on this thread, or on a call's executor.
///
/// This thread runs the I/O of the Redlocks whose calls the task awaits, switching every millisecond if there
/// are several. It resumes no other coroutines. If another awaitable moves the coroutine to a different
/// thread, the calls that it starts there need another thread to run the I/O.
template <class T>
T sync_wait(Task<T> task) {
    detail::wait_for(task);
    return task.take();
}

/// Runs one call and blocks until it ends: `auto lock = redlock::sync_wait(locks.async_lock("a", how))`.
template <class T>
[[nodiscard]] T sync_wait(Async<T> call) {
    return sync_wait(detail::task_of(std::move(call)));
}

/// Starts a coroutine on this thread, and lets it run to its end without waiting for it. An exception that
/// escapes it terminates the process. It may refer only to objects that live as long as it does, such as its
/// own parameters.
inline void spawn(Task<> task) {
    detail::start_detached(std::move(task), [](const Task<>& ended) { ended.take(); });
}

}}  // namespace redlock

#ifndef REDLOCK_COMPILED
#include "redlock/detail/api/async.hpp"
#include "redlock/detail/client/task_waiter.hpp"
#endif
