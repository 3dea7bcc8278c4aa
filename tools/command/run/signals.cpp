// SPDX-License-Identifier: Apache-2.0
#include "run/signals.hpp"

#include <poll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>

namespace command {
namespace {

constexpr std::array requests_to_end{SIGHUP, SIGINT, SIGQUIT, SIGTERM};

bool& has_taken_request_to_end() noexcept {
    static bool has_taken = false;
    return has_taken;
}

/// Like an init, we forward every signal except those that are about our own children, output and faults.
bool is_forwarded(int signal) noexcept {
    constexpr std::array own{SIGKILL, SIGSTOP, SIGCHLD, SIGTTIN, SIGTTOU, SIGPIPE, SIGXFSZ,
                             SIGSEGV, SIGBUS,  SIGFPE,  SIGILL,  SIGTRAP, SIGSYS,  SIGABRT};
    // The kernel queues a blocked signal even if it is ignored, as SIGHUP is under nohup.
    struct sigaction action{};
    return std::ranges::count(own, signal) == 0 && ::sigaction(signal, nullptr, &action) == 0 &&
           action.sa_handler != SIG_IGN;
}

int block_and_open(sigset_t& before) noexcept {
    ::signal(SIGCHLD, SIG_DFL);  // if it is ignored, the kernel discards exit statuses
    sigset_t ours = set_of(SIGCHLD);
    ::sigaddset(&ours, SIGCONT);
    for (int signal = 1; signal <= SIGRTMAX; ++signal) {
        if (is_forwarded(signal)) ::sigaddset(&ours, signal);
    }
    sigset_t blocked = ours;
    // A message that cannot be written must not end the job.
    for (const int signal : {SIGPIPE, SIGXFSZ}) ::sigaddset(&blocked, signal);
    ::sigprocmask(SIG_BLOCK, &blocked, &before);
    return ::signalfd(-1, &ours, SFD_CLOEXEC | SFD_NONBLOCK);
}

}  // namespace

Signals::Signals() : fd_{checked(block_and_open(before_), "cannot open a file descriptor for signals")} {}

void Signals::wait(Clock::time_point deadline) const noexcept {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Clock::now());
    pollfd readable{fd_.get(), POLLIN, 0};
    ::poll(&readable, 1, static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, 3'600'000)));
}

void Signals::wake() noexcept { ::kill(::getpid(), SIGCHLD); }

std::optional<signalfd_siginfo> Signals::take() const noexcept {
    for (;;) {
        const auto signal = read_value<signalfd_siginfo>(fd_);
        if (signal && asks_to_end(static_cast<int>(signal->ssi_signo))) has_taken_request_to_end() = true;
        if (!signal || signal->ssi_signo != SIGCHLD) return signal;
    }
}

sigset_t set_of(int signal) noexcept {
    sigset_t set{};
    ::sigemptyset(&set);
    ::sigaddset(&set, signal);
    return set;
}

bool asks_to_end(int signal) noexcept { return std::ranges::count(requests_to_end, signal) > 0; }

bool was_asked_to_end() noexcept {
    sigset_t pending{};
    ::sigpending(&pending);
    const auto is_pending = [&](int signal) { return ::sigismember(&pending, signal) == 1; };
    return has_taken_request_to_end() || std::ranges::any_of(requests_to_end, is_pending);
}

void deliver_pending(int signal) noexcept {
    const sigset_t one = set_of(signal);
    ::pthread_sigmask(SIG_UNBLOCK, &one, nullptr);
    ::pthread_sigmask(SIG_BLOCK, &one, nullptr);
}

void die_of(int signal) noexcept {
    ::prctl(PR_SET_DUMPABLE, 0);  // our core would overwrite the job's
    ::signal(signal, SIG_DFL);
    ::raise(signal);
    deliver_pending(signal);
    ::_exit(128 + signal);  // the first process of a container cannot signal itself
}

}  // namespace command
