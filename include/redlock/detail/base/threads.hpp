// SPDX-License-Identifier: Apache-2.0
// Starts the library's threads with signals blocked, and waits for their end.
#pragma once

#include <pthread.h>
#include <signal.h>

#include <condition_variable>
#include <functional>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include "redlock/detail/base/system_errors.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Blocks signals for its lifetime. Threads started meanwhile inherit the mask, so the application's handlers
/// run only on its own threads. A thread still receives the signals that it causes itself, such as faults.
class SignalsBlocked {
   public:
    SignalsBlocked() noexcept {
        sigset_t all{};
        sigfillset(&all);  // a macro on some systems
        for (const int own : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT})
            sigdelset(&all, own);
        ::pthread_sigmask(SIG_SETMASK, &all, &before_);
    }
    SignalsBlocked(const SignalsBlocked&) = delete;
    SignalsBlocked& operator=(const SignalsBlocked&) = delete;
    ~SignalsBlocked() { ::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

   private:
    sigset_t before_{};
};

/// Throws std::system_error if the system cannot create a thread. Give a `name` if a user may see that error.
[[nodiscard]] inline std::thread start_thread(std::function<void()> work, const char* name = "a thread") try {
    const SignalsBlocked blocked;
    return std::thread{std::move(work)};
} catch (const std::system_error& error) {
    throw_cannot_start(error.code().value(), name);
}

/// A thread that ends before its Redlock does, and that may run a user's code. Thread-safe.
class OwnedThread {
   public:
    /// Call it once. Throws like start_thread().
    void start(const std::function<void()>& work, const char* name) {
        const std::lock_guard lock{mutex_};
        thread_ = start_thread(
            [this, work] {
                work();
                move_to(State::ended);
            },
            name);
        state_ = State::running;
    }

    /// Only the thread itself may call it.
    template <class Work>
    void run_user_code(Work&& work) {
        move_to(State::in_user_code);
        std::forward<Work>(work)();
        move_to(State::running);
    }

    /// Returns false if the thread is the caller, or runs a user's code, which may be waiting for the caller.
    [[nodiscard]] bool wait_for_end() {
        std::unique_lock lock{mutex_};
        if (std::this_thread::get_id() == thread_.get_id()) return false;
        while (state_ == State::running) changed_.wait(lock);
        return state_ == State::ended;
    }

    /// Call it before the destructor, from another thread.
    void join() {
        if (thread_.joinable()) thread_.join();
    }

   private:
    enum class State : unsigned char { running, in_user_code, ended };

    void move_to(State state) {
        const std::lock_guard lock{mutex_};
        state_ = state;
        changed_.notify_all();
    }

    std::mutex mutex_;
    std::condition_variable changed_;
    State state_ = State::ended;
    std::thread thread_;
};

}}}  // namespace redlock::detail
