// SPDX-License-Identifier: Apache-2.0
// Asynchronous calls: what Redlock::async_lock() and its like give, for any coroutine.
#pragma once

#include "redlock/version.hpp"  // first: it says what the compiler lacks

#include <coroutine>
#include <exception>
#include <utility>

#include "redlock/async/async_call.hpp"
#include "redlock/fwd.hpp"
#include "redlock/redlock.hpp"
#include "redlock/result.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_3 {

namespace detail {

template <class T>
inline constexpr bool holds_lock = false;
template <class T>
inline constexpr bool holds_lock<Result<T>> = is_held_by_scope<T>;

/// For event loops that call functions.
template <class T>
[[nodiscard]] Ref<AsyncCall<T>> call_of(Async<T>&& call) {
    return std::exchange(call.call_, {});
}

}  // namespace detail

/// An asynchronous call, to be awaited once, in any coroutine that may await what is not its own kind:
/// `co_await locks.async_lock("a", how)`. It begins then, and gives what the blocking call returns, and
/// throws what that throws. It may be destroyed at any time, with the coroutine that awaits it: then it is
/// cancelled, and a lock that it may have got is unlocked. One that is never awaited does nothing.
///
/// Somebody has to drive: see Redlock::run(). Not thread-safe: the coroutine is destroyed where it would go
/// on, so with several threads that drive it needs an executor that keeps to one thread.
template <class T>
class [[nodiscard]] Async {
    /// Waits for the call, and gives it up when it is destroyed before.
    class Awaiter {
       public:
        explicit Awaiter(detail::Ref<detail::AsyncCall<T>>&& call) noexcept : call_{std::move(call)} {}
        Awaiter(const Awaiter&) = delete;
        Awaiter& operator=(const Awaiter&) = delete;
        ~Awaiter() { call_->abandon(); }

        [[nodiscard]] bool await_ready() const noexcept { return false; }
        /// Not inline: see engine/awaitable.hpp.
        [[nodiscard, gnu::noinline]] bool await_suspend(std::coroutine_handle<> coroutine) {
            return call_->start(detail::resuming(coroutine));
        }
        T await_resume() requires(!detail::holds_lock<T>) { return call_->take(); }
        /// A lock that nobody keeps is unlocked at once.
        [[nodiscard]] T await_resume() requires(detail::holds_lock<T>) { return call_->take(); }

       private:
        detail::Ref<detail::AsyncCall<T>> call_;
    };

   public:
    /// Made by the library.
    explicit Async(detail::Ref<detail::AsyncCall<T>> call) noexcept : call_{std::move(call)} {}
    Async(Async&&) noexcept = default;
    Async& operator=(Async&&) noexcept = default;

    /// Once.
    [[nodiscard]] Awaiter operator co_await() && noexcept { return Awaiter{std::move(call_)}; }

   private:
    friend detail::Ref<detail::AsyncCall<T>> detail::call_of<T>(Async&&);

    detail::Ref<detail::AsyncCall<T>> call_;
};

namespace detail {

/// A call that has failed before it began.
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
[[nodiscard]] Async<T> failed_call(Failure failure) {
    return Async<T>{make_ref<FailedCall<T>>(std::move(failure))};
}

/// Blocks until it has ended; see sync_wait().
void wait_for(TaskBase& task);  // NOLINT(readability-redundant-declaration): the definition may come first

template <class T>
[[nodiscard]] Task<T> task_of(Async<T> call) {
    co_return co_await std::move(call);
}

/// Begins at once, and owns itself.
struct Spawned {
    struct promise_type {
        [[nodiscard]] Spawned get_return_object() const noexcept { return {}; }
        [[nodiscard]] std::suspend_never initial_suspend() const noexcept { return {}; }
        [[nodiscard]] std::suspend_never final_suspend() const noexcept { return {}; }
        void return_void() const noexcept {}
        void unhandled_exception() const noexcept { std::terminate(); }
    };
};

}  // namespace detail

/// Blocks until a coroutine has ended that was not begun yet, and returns its value, or throws what it threw.
/// The coroutine runs on this thread, or on the executor of a call. This thread drives the Redlocks whose
/// calls it awaits, several at once in turns of a millisecond; it resumes no other coroutines. If other
/// awaitables move the coroutine to another thread, the calls that it begins there need another driver.
template <class T>
T sync_wait(Task<T> task) {
    detail::wait_for(task);
    return task.take();
}

/// The same for a call: `auto lock = redlock::sync_wait(locks.async_lock("a", how))`.
template <class T>
[[nodiscard]] T sync_wait(Async<T> call) {
    return sync_wait(detail::task_of(std::move(call)));
}

/// Begins a coroutine on this thread, for which nobody waits: it goes on until its end. What it throws ends
/// the process. It may refer to what lives as long as it does; its own parameters do.
inline void spawn(Task<> task) {
    [](Task<> own) -> detail::Spawned { co_await std::move(own); }(std::move(task));
}

}}  // namespace redlock

#ifndef REDLOCK_COMPILED
#include "redlock/impl/async.hpp"
#endif
