// SPDX-License-Identifier: Apache-2.0
// The job: the user's command and all its descendants.
#pragma once

#include <sys/types.h>

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "run/processes.hpp"
#include "run/signals.hpp"

namespace command {

/// Returns true for the variables in which a job gets its names, tokens and permit.
[[nodiscard]] bool is_set_for_job(std::string_view name);

class Job {
   public:
    /// Starts the command in the current process group, and moves this process to a new session.
    /// `variables` are "NAME=value". Call it from the main thread: the command dies with the calling thread.
    /// If it `is_single_child`, forward() signals only the command.
    Job(std::vector<std::string> words, std::vector<std::string> variables, const Signals& signals,
        bool is_single_child);

    /// Reaps the command and the job's orphans. Updates the three values below.
    void reap() noexcept;
    /// How the command ended; empty while it runs. Its descendants may outlive it.
    [[nodiscard]] const std::optional<Exit>& exit() const noexcept { return exit_; }
    [[nodiscard]] bool was_stopped() const noexcept { return was_stopped_; }
    /// The errno if the command could not be started, or 0.
    [[nodiscard]] int exec_error() const noexcept { return exec_error_; }

    /// Signals the job's processes in the caller's and in the command's process group, so daemons are spared.
    /// Skips the caller's group if that has the signal already. Returns a process that we may not signal.
    std::optional<Process> forward(int signal, bool went_to_group) const;
    /// Signals the orphans that forward() spares, except daemons. Each group gets the signal once, and only
    /// at its top, because timeout(1) passes it on.
    void forward_to_other_groups(int signal);
    /// Returns a process that the signal should end: not a daemon, and not protected by nohup or &.
    [[nodiscard]] std::optional<Process> find_handling(int signal) const;

    /// Signals every process of the job, whatever its group, session or user. Returns one that we may not
    /// signal.
    std::optional<Process> signal_all(int signal) const;

   private:
    [[nodiscard]] std::vector<Process> processes() const;
    [[nodiscard]] bool is_foreground(const Process& process) const noexcept;
    [[nodiscard]] bool is_daemon(const Process& process) const noexcept;

    bool is_single_child_;
    pid_t callers_session_ = ::getsid(0);
    pid_t callers_group_ = ::getpgrp();
    Channel channel_ = Channel::open();
    int exec_error_ = 0;
    pid_t pid_ = -1;
    std::optional<Exit> exit_;
    std::set<pid_t> signalled_groups_;
    bool was_stopped_ = false;
};

}  // namespace command
