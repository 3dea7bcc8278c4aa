// SPDX-License-Identifier: Apache-2.0
// Signals as events to wait for, and how a process ends.
#pragma once

#include <signal.h>
#include <sys/signalfd.h>

#include <chrono>
#include <optional>

#include "run/channel.hpp"

namespace command {

using Clock = std::chrono::steady_clock;
inline constexpr Clock::time_point never = Clock::time_point::max();

/// How a process ended.
struct Exit {
    int status = 0;              ///< as a shell reports it
    int signal = 0;              ///< the signal that killed the process, or 0
    bool was_cut_short = false;  ///< we ended the job, because of its lock or its --max-time

    [[nodiscard]] static Exit by_signal(int signal) noexcept { return {128 + signal, signal}; }
};

/// Blocks the signals that redlock forwards, and SIGCHLD. Ignored signals stay ignored. Construct it before
/// the first thread. After a fork, each process takes its own signals.
class Signals {
   public:
    Signals();

    /// Returns if a signal is pending, after wake(), or at the deadline.
    void wait(Clock::time_point deadline = never) const noexcept;
    /// Ends a wait() from any thread.
    static void wake() noexcept;

    /// Removes the next pending signal. Skips SIGCHLD, which only ends a wait().
    [[nodiscard]] std::optional<signalfd_siginfo> take() const noexcept;

    /// Restores the caller's signal mask, before exec.
    void restore() const noexcept { ::sigprocmask(SIG_SETMASK, &before_, nullptr); }

   private:
    sigset_t before_{};
    Descriptor fd_;
};

[[nodiscard]] sigset_t set_of(int signal) noexcept;

[[nodiscard]] bool asks_to_end(int signal) noexcept;
/// Returns true if such a signal is pending, or if this process has taken one. Call it from the main thread.
[[nodiscard]] bool was_asked_to_end() noexcept;

/// If this blocked signal is pending, lets it take its default action.
void deliver_pending(int signal) noexcept;

/// Ends this process with the signal, without a core dump.
[[noreturn]] void die_of(int signal) noexcept;

}  // namespace command
