// SPDX-License-Identifier: Apache-2.0
// A command that runs in a process group of its own, so that it can be ended with all that it has started.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "run/signals.hpp"

namespace command {

class Job {
   public:
    /// `variables`: "NAME=value", added to the environment. From the main thread, which must not end before
    /// the job: the kernel kills the job when it does, as after a kill -9. Where this process has the
    /// terminal, the job gets it.
    Job(const std::vector<std::string>& words, std::vector<std::string> variables, const Signals& signals);
    Job(const Job&) = delete;
    Job& operator=(const Job&) = delete;
    /// Takes the terminal back.
    ~Job();

    /// To the whole group.
    void send(int signal) const noexcept;

    /// The exit status, or 128 and the signal that ended it; none: it runs. Where it was stopped from the
    /// terminal (Ctrl-Z) this process stops too, and both go on together.
    [[nodiscard]] std::optional<int> poll();

    /// Whether any process of the group is left.
    [[nodiscard]] bool has_rest() const noexcept;

    /// Whether we may not signal the command, or any of what is left of its group: it runs as another user.
    [[nodiscard]] bool is_out_of_reach() const noexcept;

   private:
    void give_terminal() const noexcept;
    void take_terminal() const noexcept;

    int terminal_ = -1;  ///< negative: this process does not have it
    pid_t pid_ = -1;     ///< and the name of its group
    std::optional<int> status_;
};

}  // namespace command
