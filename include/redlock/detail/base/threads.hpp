// SPDX-License-Identifier: Apache-2.0
// Starts the library's threads with signals blocked.
#pragma once

#include <pthread.h>
#include <signal.h>

#include <functional>
#include <thread>
#include <utility>

namespace redlock { inline namespace v0_6 { namespace detail {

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

/// Throws std::system_error if the system cannot create a thread.
[[nodiscard]] inline std::thread start_thread(std::function<void()> work) {
    const SignalsBlocked blocked;
    return std::thread{std::move(work)};
}

}}}  // namespace redlock::detail
