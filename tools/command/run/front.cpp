// SPDX-License-Identifier: Apache-2.0
#include "run/front.hpp"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include <algorithm>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "run/processes.hpp"

namespace command {
namespace {

using namespace std::chrono_literals;

/// Many programs skip their cleanup on a second SIGINT or SIGTERM, so we must not forward a signal that the
/// job has already. The kernel does not say whether a signal was sent to a process or to its group. An idle
/// process in the group shows the difference.
class Witness {
   public:
    Witness() {
        if (pid_ == 0) answer_questions();
    }
    ~Witness() {
        if (::waitpid(pid_, nullptr, WNOHANG) != 0) return;
        ::kill(pid_, SIGKILL);
        ::waitpid(pid_, nullptr, 0);
    }

    [[nodiscard]] bool saw(const signalfd_siginfo& signal) const {
        write_value(channel_.parent, signal);
        pollfd answered{channel_.parent.get(), POLLIN, 0};
        while (::poll(&answered, 1, 1000) == 0) ::kill(pid_, SIGCONT);  // somebody stopped it
        return read_value<bool>(channel_.parent).value_or(signal.ssi_code == SI_KERNEL);
    }

   private:
    [[noreturn]] void answer_questions() const noexcept {
        ::prctl(PR_SET_PDEATHSIG, SIGKILL);
        rename_this_process("lock-witness");
        while (const auto signal = read_value<signalfd_siginfo>(channel_.child)) {
            const sigset_t wanted = set_of(static_cast<int>(signal->ssi_signo));
            const timespec patience{0, 20'000'000};  // timeout(1) signals its child first, then the group
            siginfo_t own{};
            write_value(channel_.child, ::sigtimedwait(&wanted, &own, &patience) > 0 &&
                                            own.si_pid == static_cast<pid_t>(signal->ssi_pid));
        }
        ::_exit(0);
    }

    Channel channel_ = Channel::open();
    pid_t pid_ = channel_.fork("the process lock-witness");
};

/// Returns whether the signal went to the whole process group.
bool forward(const signalfd_siginfo& signal, pid_t keeper, const Witness& witness) {
    const int number = static_cast<int>(signal.ssi_signo);
    if (number == SIGTSTP) ::raise(SIGTSTP);  // pending again, so that an early SIGCONT cancels it
    const bool went_to_group = witness.saw(signal);
    if (went_to_group) {
        ::sigqueue(keeper, number, {});
    } else {
        ::kill(keeper, number);
    }
    if (number == SIGTSTP) {
        std::this_thread::sleep_for(20ms);  // lets the keeper's notice appear before the shell's prompt
        deliver_pending(SIGTSTP);
    } else if (went_to_group) {
        const sigset_t duplicate = set_of(number);  // as from timeout(1)
        const timespec at_once{};
        // If the witness kept its copy, the next direct signal would look like one to the group.
        if (::sigtimedwait(&duplicate, nullptr, &at_once) > 0) static_cast<void>(witness.saw(signal));
    }
    return went_to_group;
}

/// Reaps every other child, as the first process of a container must. Returns whether the keeper has exited.
/// The keeper stays a zombie, so that its id is still safe to signal.
bool reap_until(pid_t keeper) {
    for (;;) {
        siginfo_t child{};
        ::waitid(P_ALL, 0, &child, WEXITED | WNOHANG | WNOWAIT);
        if (child.si_pid == 0 || child.si_pid == keeper) return child.si_pid == keeper;
        ::waitpid(child.si_pid, nullptr, 0);
    }
}

/// Once the keeper has its own session the job runs, and needs its lock renewed.
void continue_if_stopped(pid_t keeper) {
    siginfo_t child{};
    ::waitid(P_PID, static_cast<id_t>(keeper), &child, WSTOPPED | WNOHANG);
    if (child.si_pid == keeper && ::getsid(keeper) == keeper) ::sigqueue(keeper, SIGCONT, {});
}

/// Kills the processes that a dead keeper left to us, and describes the result.
std::string kill_orphaned_job(const std::vector<Process>& bystanders) {
    for (const auto deadline = Clock::now() + 1s;; std::this_thread::sleep_for(10ms)) {
        while (::waitpid(-1, nullptr, WNOHANG) > 0) {
        }
        const std::vector<Process> left = descendants(bystanders);
        if (left.empty()) return "the command is no longer running";
        for (const Process& process : left) ::kill(process.pid, SIGKILL);
        if (Clock::now() >= deadline) return left.front().label() + " still runs, without the lock";
    }
}

}  // namespace

bool Front::will_forward(const signalfd_siginfo& signal) const {
    const auto sender = static_cast<pid_t>(signal.ssi_pid);
    return sender != pid && !is_dead() && std::ranges::count(ancestors(), sender) > 0;
}

Exit run_keeper(const std::function<Exit(const Front&)>& keep) {
    const std::vector<Process> bystanders = descendants();  // as after `logger & exec redlock run`
    const Signals signals;
    const Front front{::getpid(), signals};
    const Witness witness;
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);

    Channel result = Channel::open();
    const pid_t keeper = result.fork("the process lock-keeper");
    if (keeper == 0) {
        ::prctl(PR_SET_PDEATHSIG, SIGCONT);  // wakes even a stopped keeper
        rename_this_process("lock-keeper");  // pkill -9 redlock must leave it to end the job
        write_value(result.child, keep(front));
        ::_exit(0);
    }

    bool is_interrupted = false;
    for (bool has_exited = false; !has_exited;) {
        signals.wait();
        while (const auto signal = signals.take()) {
            if (forward(*signal, keeper, witness) && signal->ssi_signo == SIGINT) is_interrupted = true;
        }
        continue_if_stopped(keeper);
        has_exited = reap_until(keeper);
    }
    ::waitpid(keeper, nullptr, 0);
    const auto exit = read_value<Exit>(result.parent);
    if (!exit) throw std::runtime_error{"lock-keeper died; " + kill_orphaned_job(bystanders)};
    // After Ctrl-C, bash ends a script only if the current command dies of SIGINT.
    return is_interrupted ? Exit::by_signal(SIGINT) : *exit;
}

}  // namespace command
