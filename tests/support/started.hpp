// SPDX-License-Identifier: Apache-2.0
// A coroutine that a test starts, watches, and may destroy.
#pragma once

#include <coroutine>
#include <exception>
#include <utility>

namespace redlock::test {

// The coroutine starts at once. The destructor destroys it, wherever it is suspended.
class Started {
   public:
    struct promise_type {
        std::exception_ptr error;

        Started get_return_object() noexcept {
            return Started{std::coroutine_handle<promise_type>::from_promise(*this)};
        }
        std::suspend_never initial_suspend() const noexcept { return {}; }
        std::suspend_always final_suspend() const noexcept { return {}; }
        void return_void() const noexcept {}
        void unhandled_exception() noexcept { error = std::current_exception(); }
    };

    Started(Started&& other) noexcept : handle_{std::exchange(other.handle_, {})} {}
    Started& operator=(Started&&) = delete;
    ~Started() {
        if (handle_) handle_.destroy();
    }

    // Rethrows any exception from the coroutine.
    [[nodiscard]] bool is_done() const {
        if (handle_.done() && handle_.promise().error) std::rethrow_exception(handle_.promise().error);
        return handle_.done();
    }

   private:
    explicit Started(std::coroutine_handle<promise_type> handle) noexcept : handle_{handle} {}

    std::coroutine_handle<promise_type> handle_;
};

}  // namespace redlock::test
