// SPDX-License-Identifier: Apache-2.0
// Suppresses SIGPIPE for writes that have no flag to do so.
#pragma once

#include <pthread.h>
#include <signal.h>
#include <sys/socket.h>

#include <cerrno>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Suppresses SIGPIPE on this thread while it exists. The sigset functions have no `::`: they may be macros.
class NoSigpipe {
   public:
    NoSigpipe() noexcept {
        sigemptyset(&pipe_);
        sigaddset(&pipe_, SIGPIPE);
        ::pthread_sigmask(SIG_BLOCK, &pipe_, &before_);
    }
    NoSigpipe(const NoSigpipe&) = delete;
    NoSigpipe& operator=(const NoSigpipe&) = delete;
    ~NoSigpipe() {
        if (!was_pending_ && is_pending()) {
            // The signal may be pending for the whole process, and another thread may take it first. Then
            // sigwait() would block forever, so we raise one here. It merges with one that is already ours.
            ::pthread_kill(::pthread_self(), SIGPIPE);
            int taken = 0;
            ::sigwait(&pipe_, &taken);
        }
        ::pthread_sigmask(SIG_SETMASK, &before_, nullptr);
    }

   private:
    [[nodiscard]] static bool is_pending() noexcept {
        sigset_t pending{};
        ::sigpending(&pending);
        return sigismember(&pending, SIGPIPE) == 1;
    }

    sigset_t pipe_{};
    sigset_t before_{};
    const bool was_pending_ = is_pending();
};

/// macOS sends SIGPIPE to the whole process, so NoSigpipe is not enough there. This disables the signal for
/// the socket permanently. If it returns false, do not write: macOS refuses the option once the connection
/// has ended.
[[nodiscard]] inline bool disable_sigpipe([[maybe_unused]] int socket) noexcept {
#ifdef SO_NOSIGPIPE
    const int on = 1;
    return ::setsockopt(socket, SOL_SOCKET, SO_NOSIGPIPE, &on, sizeof on) == 0 || errno != EINVAL;
#else
    return true;
#endif
}

}}}  // namespace redlock::detail
