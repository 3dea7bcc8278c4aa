// SPDX-License-Identifier: Apache-2.0
// The processes of redlock run:
//
//   front             the process that the caller started; it stops and exits as the job does
//   |- witness        tells the front whether a signal went to the whole process group
//   `- keeper         holds the lock, and adopts the job's orphans
//      `- job
//
// The job stays in the caller's process group, so terminals and shells treat it like any other command. Only
// the keeper leaves. It thus renews the lock after Ctrl-Z, and survives kill -9 to end the job.
#pragma once

#include <functional>

#include "run/signals.hpp"

namespace command {

/// The keeper's view of the front.
struct Front {
    pid_t pid;
    const Signals& signals;

    /// The front's death also ends a Signals::wait().
    [[nodiscard]] bool is_dead() const noexcept { return ::getppid() != pid; }

    /// Returns true if the front forwarded this signal and the caller's whole process group has it already.
    [[nodiscard]] bool went_to_group(const signalfd_siginfo& signal) const noexcept {
        return signal.ssi_code == SI_QUEUE && static_cast<pid_t>(signal.ssi_pid) == pid;
    }

    /// Returns true if the front has this signal too. systemd and an outer run signal all their descendants.
    [[nodiscard]] bool will_forward(const signalfd_siginfo& signal) const;
};

/// Runs `keep` in a new keeper, forwards signals to it, and returns its result. Call it before the first
/// thread starts. `keep` must not throw. If the keeper dies, this kills the job and throws.
[[nodiscard]] Exit run_keeper(const std::function<Exit(const Front&)>& keep);

}  // namespace command
