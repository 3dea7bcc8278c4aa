// SPDX-License-Identifier: Apache-2.0
// Task: a coroutine that another coroutine awaits. For programs that have no such type of their own; the
// library itself is written with it.
#pragma once

#include "redlock/version.hpp"  // first: it says what the compiler lacks

#include <concepts>
#include <coroutine>
#include <exception>
#include <optional>
#include <utility>

namespace redlock { inline namespace v0_3 {

template <class T = void>
class Task;

namespace detail {

/// Told when a started task has ended; the last thing that the task does.
struct TaskDone {
    virtual void on_task_done() noexcept = 0;

   protected:
    ~TaskDone() = default;
};

/// What is the same for every type of value, so that each Task<T> adds little for the compiler to do.
class TaskBase {
   public:
    TaskBase(const TaskBase&) = delete;
    TaskBase& operator=(const TaskBase&) = delete;

    /// Runs to the first suspension. `done` lives until it is told.
    void start(TaskDone& done) {
        promise_->done = &done;
        handle_.resume();
    }

    /// A task is its own awaiter: the coroutine that awaits it is resumed when it ends.
    [[nodiscard]] bool await_ready() const noexcept { return false; }
    [[nodiscard]] std::coroutine_handle<> await_suspend(std::coroutine_handle<> continuation) noexcept {
        promise_->continuation = continuation;
        return handle_;
    }

   protected:
    struct Promise {
        std::exception_ptr error;
        std::coroutine_handle<> continuation;
        TaskDone* done = nullptr;

        struct AtEnd {
            const Promise& promise;
            [[nodiscard]] bool await_ready() const noexcept { return false; }
            /// Not inline: see engine/awaitable.hpp.
            [[nodiscard, gnu::noinline]] std::coroutine_handle<> await_suspend(
                std::coroutine_handle<>) const noexcept {
                if (promise.continuation) return promise.continuation;
                promise.done->on_task_done();  // another thread may destroy the frame from here on
                return std::noop_coroutine();
            }
            void await_resume() const noexcept {}
        };

        [[nodiscard]] std::suspend_always initial_suspend() const noexcept { return {}; }
        [[nodiscard]] AtEnd final_suspend() const noexcept { return {*this}; }
        void unhandled_exception() noexcept { error = std::current_exception(); }
    };

    TaskBase(std::coroutine_handle<> handle, Promise& promise) noexcept
        : handle_{handle}, promise_{&promise} {}
    TaskBase(TaskBase&& other) noexcept
        : handle_{std::exchange(other.handle_, {})}, promise_{other.promise_} {}
    ~TaskBase() {
        if (handle_) handle_.destroy();
    }

    [[nodiscard]] Promise& ended() const {
        if (promise_->error) std::rethrow_exception(promise_->error);
        return *promise_;
    }

   private:
    std::coroutine_handle<> handle_;
    Promise* promise_;
};

}  // namespace detail

/// Lazy: the coroutine runs when its Task is awaited, on the thread that awaits it, and on whichever thread
/// what it awaits itself resumes it. `co_await task` gives its value once, or throws what it threw.
/// Destroying one that is suspended destroys all that it awaits. sync_wait() of <redlock/async.hpp> runs one
/// from code that is no coroutine.
template <class T>
class [[nodiscard]] Task : public detail::TaskBase {
   public:
    struct promise_type : Promise {
        std::optional<T> value;

        [[nodiscard]] Task get_return_object() noexcept {
            return Task{std::coroutine_handle<promise_type>::from_promise(*this), *this};
        }
        template <std::convertible_to<T> Value = T>
        void return_value(Value&& result) {
            value.emplace(std::forward<Value>(result));
        }
    };

    /// After its end, once. Throws what the coroutine threw.
    [[nodiscard]] T take() { return *std::move(static_cast<promise_type&>(ended()).value); }
    T await_resume() { return take(); }

   private:
    Task(std::coroutine_handle<> handle, Promise& promise) noexcept : TaskBase{handle, promise} {}
};

/// The same without a value.
template <>
class [[nodiscard]] Task<void> : public detail::TaskBase {
   public:
    struct promise_type : Promise {
        [[nodiscard]] Task get_return_object() noexcept {
            return Task{std::coroutine_handle<promise_type>::from_promise(*this), *this};
        }
        void return_void() const noexcept {}
    };

    /// After its end. Throws what the coroutine threw.
    void take() const { static_cast<void>(ended()); }
    void await_resume() const { take(); }

   private:
    Task(std::coroutine_handle<> handle, Promise& promise) noexcept : TaskBase{handle, promise} {}
};

}}  // namespace redlock
