// SPDX-License-Identifier: Apache-2.0
#include "memory/system_calls.hpp"

#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdint>
#include <cstdio>
#include <stdexcept>

namespace redlock::test {
namespace {

constexpr int cannot_trace = 77;

// Returns nothing for the calls that only some systems need: a clock without a vDSO, and the portable way to
// notice a fork.
[[nodiscard]] std::string name_of(std::uint64_t call, std::uint64_t fourth_argument) {
    switch (call) {
        case SYS_clock_gettime: return {};
#ifdef REDLOCK_POSIX
        case SYS_getpid: return {};
#endif
#ifdef SYS_poll
        case SYS_poll:
#endif
        case SYS_ppoll: return "poll";
        case SYS_sendto: return "send";
        case SYS_recvfrom: return (fourth_argument & MSG_PEEK) != 0 ? "peek" : "recv";
        case SYS_futex: return "futex";
        case SYS_getrandom: return "getrandom";
        default: return std::to_string(call);
    }
}

[[noreturn]] void run_traced(const std::function<void()>& work) noexcept {
    if (::ptrace(PTRACE_TRACEME, 0, nullptr, nullptr) != 0) ::_exit(cannot_trace);
    ::kill(::getpid(), SIGSTOP);
    work();
    ::_exit(0);
}

}  // namespace

void mark() { ::syscall(SYS_getppid); }

std::vector<SystemCalls> system_calls_between_marks(const std::function<void()>& work) {
    static_cast<void>(std::fflush(nullptr));
    const pid_t child = ::fork();
    if (child < 0) throw std::runtime_error{"cannot fork"};
    if (child == 0) run_traced(work);
    int status = 0;
    ::waitpid(child, &status, 0);
    if (WIFEXITED(status) && WEXITSTATUS(status) == cannot_trace) return {};
    ::ptrace(PTRACE_SETOPTIONS, child, nullptr, long{PTRACE_O_TRACESYSGOOD | PTRACE_O_EXITKILL});

    std::vector<SystemCalls> spans;
    for (long signal = 0; WIFSTOPPED(status);) {
        ::ptrace(PTRACE_SYSCALL, child, nullptr, signal);
        ::waitpid(child, &status, 0);
        signal = WSTOPSIG(status) == (SIGTRAP | 0x80) ? 0 : WSTOPSIG(status);
        __ptrace_syscall_info info{};
        ::ptrace(PTRACE_GET_SYSCALL_INFO, child, sizeof info, &info);
        if (info.op != PTRACE_SYSCALL_INFO_ENTRY) continue;
        const auto& entry = info.entry;  // NOLINT(*-union-access)
        if (entry.nr == SYS_getppid) {
            spans.emplace_back();
        } else if (const std::string name = name_of(entry.nr, entry.args[3]);
                   !spans.empty() && !name.empty()) {
            ++spans.back()[name];
        }
    }
    if (status != 0 || spans.size() < 2) throw std::runtime_error{"the traced process has failed"};
    spans.pop_back();  // it has the exit
    return spans;
}

}  // namespace redlock::test
