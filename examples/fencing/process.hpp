// SPDX-License-Identifier: Apache-2.0
// A child process that can be stopped and continued.
#pragma once

#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <functional>
#include <system_error>

namespace fencing {

/// Thrown when Ctrl-C or SIGTERM ends a wait, so that destructors clean up.
struct Interrupted {
    int signal;
};

/// A child process that is killed when this object is destroyed or the parent dies.
class Process {
   public:
    /// Call this once, before the first Process. From then on only wait() receives these signals.
    static void block_signals() {
        const sigset_t set = signals();
        ::sigprocmask(SIG_BLOCK, &set, nullptr);
    }

    /// Forks and runs `body` in the child. Its result is the exit status.
    explicit Process(const std::function<int()>& body) : pid_{::fork()} {
        if (pid_ < 0) throw std::system_error{errno, std::generic_category(), "fork"};
        if (pid_ > 0) return;
        ::prctl(PR_SET_PDEATHSIG, SIGKILL);
        ::_exit(body());
    }
    Process(const Process&) = delete;
    Process& operator=(const Process&) = delete;
    ~Process() {
        if (has_ended_) return;
        ::kill(pid_, SIGKILL);
        ::waitpid(pid_, nullptr, 0);
    }

    /// Waits until the process stops or exits. Returns true if it stopped or exited with status 0.
    bool wait() {
        const sigset_t set = signals();
        int status = 0;
        while (::waitpid(pid_, &status, WNOHANG | WUNTRACED) == 0) {
            int signal = 0;
            ::sigwait(&set, &signal);
            if (signal != SIGCHLD) throw Interrupted{signal};
        }
        has_ended_ = !WIFSTOPPED(status);
        return WIFSTOPPED(status) || (WIFEXITED(status) && WEXITSTATUS(status) == 0);
    }

    void go_on() const { ::kill(pid_, SIGCONT); }

   private:
    static sigset_t signals() {
        sigset_t set{};
        ::sigemptyset(&set);
        for (const int signal : {SIGCHLD, SIGHUP, SIGINT, SIGTERM}) ::sigaddset(&set, signal);
        return set;
    }

    pid_t pid_;
    bool has_ended_ = false;
};

}  // namespace fencing
