// SPDX-License-Identifier: Apache-2.0
// A job that is a shell command. `redlock run` does more: it waits for the job's children, and kills those
// that ignore SIGTERM.
#pragma once

#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <system_error>

extern "C" char** environ;  // NOLINT(readability-redundant-declaration)

namespace cron {

/// Starts a shell in a process group, or in a new one if `group` is 0. Returns its pid, or -1.
inline pid_t start_shell(std::string command, pid_t group, int input) {
    posix_spawnattr_t attributes{};
    ::posix_spawnattr_init(&attributes);
    ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
    ::posix_spawnattr_setpgroup(&attributes, group);
    posix_spawn_file_actions_t files{};
    ::posix_spawn_file_actions_init(&files);
    ::posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO);
    std::string name = "sh";
    std::string flag = "-c";
    const std::array<char*, 4> arguments{name.data(), flag.data(), command.data(), nullptr};
    pid_t pid = 0;
    const int error = ::posix_spawn(&pid, "/bin/sh", &files, &attributes, arguments.data(), environ);
    ::posix_spawn_file_actions_destroy(&files);
    ::posix_spawnattr_destroy(&attributes);
    return error == 0 ? pid : -1;
}

/// Runs the command without input, and waits for it. The command finds the fencing token in $FENCING_TOKEN.
/// It and its children get SIGTERM if the lock is expiring or this program dies. Throws std::runtime_error if
/// the command fails.
inline void run_command(const std::string& command, std::uint64_t fencing_token,
                        const std::stop_token& expiring) {
    const std::string script =
        "exec </dev/null; export FENCING_TOKEN=" + std::to_string(fencing_token) + '\n' + command;
    std::array<int, 2> pipe{};
    if (::pipe2(pipe.data(), O_CLOEXEC) != 0) throw std::system_error{errno, std::generic_category(), "pipe"};
    // The guard ends its process group once the pipe closes, which happens even if this program is killed.
    const pid_t guard = start_shell("read -r _; kill 0", 0, pipe[0]);
    const pid_t job = guard > 0 ? start_shell(script, guard, pipe[0]) : -1;
    int status = 0;
    if (job > 0) {
        const std::stop_callback on_expiring{expiring, [guard] { ::kill(-guard, SIGTERM); }};
        ::waitpid(job, &status, 0);
    }
    for (const int end : pipe) ::close(end);
    if (guard > 0) ::waitpid(guard, nullptr, 0);

    if (job < 0) throw std::runtime_error{"cannot start /bin/sh"};
    if (WIFSIGNALED(status)) throw std::runtime_error{"ended by signal " + std::to_string(WTERMSIG(status))};
    if (WEXITSTATUS(status) != 0) {
        throw std::runtime_error{"ended with status " + std::to_string(WEXITSTATUS(status))};
    }
}

}  // namespace cron
