// SPDX-License-Identifier: Apache-2.0
// The process tree, read from /proc.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>
#include <vector>

namespace command {

struct Process {
    pid_t pid = 0;
    pid_t parent = 0;
    pid_t group = 0;
    std::string name{};
    bool is_zombie = false;
    std::uint64_t ignored_signals = 0;

    [[nodiscard]] bool ignores(int signal) const noexcept {
        return (ignored_signals >> (signal - 1) & 1) != 0;
    }
    /// "process 4711 (rsync)"
    [[nodiscard]] std::string label() const;
};

/// Returns true if this process has a child, running or not yet reaped. Does not need /proc.
[[nodiscard]] bool has_children() noexcept;

/// The descendants of this process, parents first, without the subtrees of `except`.
/// Empty if /proc is missing or belongs to another PID namespace.
[[nodiscard]] std::vector<Process> descendants(const std::vector<Process>& except = {});

/// The parent of this process, its parent, and so on.
[[nodiscard]] std::vector<pid_t> ancestors();

/// Kills the children of this process without /proc, by trying every process id. Takes about a second.
void kill_unlisted_children() noexcept;

/// Sets the name and the command line that ps, pkill and killall see.
void rename_this_process(const std::string& name);

}  // namespace command
