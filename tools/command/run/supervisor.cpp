// SPDX-License-Identifier: Apache-2.0
#include "run/supervisor.hpp"

#include <algorithm>
#include <cstddef>
#include <format>
#include <utility>
#include <vector>

#include <redlock/detail/base/format.hpp>
#include <redlock/detail/base/system_errors.hpp>

namespace command {
namespace {

using namespace std::chrono_literals;

/// A permit goes by its own resource, such as gpu/2, because the fencing token belongs to that.
std::vector<std::string> variables_for(const redlock::Lock& lock) {
    const auto names = lock.resources();
    std::vector<std::string> variables;
    if (const auto permit = lock.permit()) variables.push_back(std::format("REDLOCK_PERMIT={}", *permit));
    for (std::size_t i = 0; i < names.size(); ++i) {
        const std::string suffix = i == 0 ? "=" : redlock::detail::joined({"_", i + 1, "="});
        variables.push_back("REDLOCK_NAME" + suffix + names[i]);
        variables.push_back(std::format("REDLOCK_FENCING_TOKEN{}{}", suffix, lock.fencing_token(names[i])));
    }
    return variables;
}

std::string exec_failure(const RunSettings& how, int error) {
    const std::vector<std::string>& words = how.job;
    const std::string& program = words.front();
    if (error != ENOENT) return program + ": cannot execute: " + redlock::detail::words_for_error(error);
    if (program.contains('/') && ::access(program.c_str(), F_OK) == 0) {
        return program + ": its interpreter is missing; check the #! line and its line ending";
    }
    if (how.is_shell_line) return "SHELL is " + program + ", which does not exist; set SHELL=/bin/sh";
    std::string text = program + ": command not found";
    if (std::ranges::any_of(words, [](const auto& word) { return word == "--" || word == "-c"; })) {
        text += "; if it is a second lock, write --also " + program;
    } else if (program.contains(' ')) {
        text += "; if it is a shell line, put -c before it";
    }
    return text;
}

/// Containers are also stopped with SIGPWR or a real-time signal. It counts once it has ended the command.
bool may_ask_to_end(int signal) {
    return signal == SIGPWR || signal == SIGXCPU || signal >= SIGRTMIN || asks_to_end(signal);
}

std::string no_permission(const Process& process) { return "no permission to signal " + process.label(); }

std::string cannot_end(const std::string& why) {
    return "cannot end the command (" + why + "); it still runs";
}

}  // namespace

Supervisor::Supervisor(const redlock::Lock& lock, const RunSettings& how, const StopTimes& times,
                       const Front& front, Notices& notices)
    : lock_{lock},
      how_{how},
      times_{times},
      front_{front},
      notices_{notices},
      job_{how.job, variables_for(lock), front.signals, how.is_single_child} {}

Exit Supervisor::wait() try {
    await_command();
    if (job_.exit()) await_cleanup(job_.exit()->signal);
    if (front_.is_dead()) end_without_front();
    const bool must_stop = expiring_.stop_requested() && has_children();
    if (!lock_.owns_lock() || must_stop) return end_for_loss();
    if (Clock::now() >= limit_ && has_children()) return end_at_limit();
    return job_.exit().value();
} catch (...) {
    job_.signal_all(SIGKILL);  // the exception will release the lock
    throw;
}

void Supervisor::step(Clock::time_point deadline) {
    front_.signals.wait(deadline);
    while (const auto signal = front_.signals.take()) {
        const int number = static_cast<int>(signal->ssi_signo);
        if (number == SIGCONT && front_.is_dead()) continue;  // it only reports that death
        if (front_.will_forward(*signal)) continue;
        if (may_ask_to_end(number)) end_request_ = number;
        bool has_arrived = front_.went_to_group(*signal);
        // The group's SIGCONT may have overtaken the SIGTSTP that we forwarded.
        if (number == SIGTSTP && !has_arrived) has_stopped_job_ = true;
        if (number == SIGCONT && std::exchange(has_stopped_job_, false)) has_arrived = false;
        const auto forbidden = job_.forward(number, has_arrived);
        if (asks_to_end(number) && job_.was_stopped()) job_.forward(SIGCONT, false);
        if (forbidden && number != SIGCONT && number != SIGWINCH) notices_.add(no_permission(*forbidden));
    }
    job_.reap();
}

void Supervisor::await_command() {
    bool has_warned = false;
    while (may_run() && !job_.exit()) {
        if (job_.was_stopped() && !std::exchange(has_warned, true)) {
            notices_.add("the command is stopped; the lock " + how_.quoted_names() + " stays held");
        }
        step(limit_);
    }
    if (job_.exec_error() != 0) notices_.add(exec_failure(how_, job_.exec_error()));
}

/// A shell dies of SIGTERM at once, while the program that it started may still roll back its work.
void Supervisor::await_cleanup(int signal) {
    if (signal == SIGKILL) {  // if it went to the whole group, the front is about to die too
        const auto deadline = Clock::now() + 1s;
        while (may_run() && has_children() && Clock::now() < deadline) step(deadline);
    }
    // make answers SIGTERM with an exit status. After SIGINT or SIGHUP, that may be an ordinary end.
    const bool is_requested = end_request_ == SIGTERM || (end_request_ != 0 && may_ask_to_end(signal));
    if (is_requested && !how_.is_single_child) return await_requested_end();
    if (!how_.is_single_child) return await_orphans(signal);
    if (!is_requested && !asks_to_end(signal)) return;
    // Only the command got the signal, so the others may never exit.
    if (const auto busy = await_handlers(is_requested ? end_request_ : signal, times_.kill_after)) {
        notices_.add(busy->label() + " outlives the command, and continues without the lock");
    }
}

/// If a signal has killed only the shell, the program that it started still does the work.
void Supervisor::await_orphans(int signal) {
    if (signal == 0) return;
    while (const auto busy = await_handlers(signal, 1s)) {
        if (asks_to_end(end_request_)) return await_requested_end();
        notices_.add(busy->label() + " outlives the command, and keeps the lock");
    }
}

void Supervisor::await_requested_end() {
    const int signal = end_request_;
    job_.forward(SIGCONT, false);
    const auto warn_at = Clock::now() + 1s;
    for (bool has_warned = false;;) {
        job_.forward_to_other_groups(signal);
        const auto busy = await_handlers(signal, 100ms);
        if (!busy) return;
        const int request = std::exchange(end_request_, 0);
        if (has_warned && (request == SIGINT || request == SIGQUIT)) {  // supervisors repeat the others
            if (const auto why = kill_job()) notices_.add(cannot_end(*why) + ", and keeps the lock");
        } else if (Clock::now() >= warn_at && !std::exchange(has_warned, true)) {
            notices_.add(busy->label() + " outlives the command, and keeps the lock; SIGINT kills the job");
        }
    }
}

std::optional<Process> Supervisor::await_handlers(int signal, std::chrono::milliseconds time) {
    for (const auto deadline = Clock::now() + time; may_run(); step(Clock::now() + 100ms)) {
        auto busy = job_.find_handling(signal);
        if (!busy || Clock::now() >= deadline) return busy;
    }
    return std::nullopt;
}

void Supervisor::end_without_front() {
    const auto why = kill_job();
    if (!why) return;
    notices_.add("killed, but " + cannot_end(*why) + ", and keeps the lock");
    while (has_children() && lock_.owns_lock()) step();
}

Exit Supervisor::end_for_loss() {
    const bool is_early = lock_.owns_lock();
    const char* early = times_.ends_with_quarantine
                            ? " could not be confirmed, and an outage as long as --quarantine ends it: "
                            : " could not be renewed, and expires within --stop-time: ";
    const std::string lost = "the lock " + how_.quoted_names() + (is_early ? early : " is lost: ");
    has_children() ? end_job(lost) : notices_.add(lost + "the command may have finished without it");
    return {.status = lock_lost, .was_cut_short = true};
}

Exit Supervisor::end_at_limit() {
    end_job("the job for " + how_.quoted_names() + " has reached --max-time: ");
    if (!lock_.owns_lock()) return end_for_loss();
    return {.status = out_of_time, .was_cut_short = true};
}

void Supervisor::end_job(const std::string& reason) {
    const auto still_runs = [this](const std::string& why) {
        return cannot_end(why) + (lock_.owns_lock() ? ", and may outlast the lock" : ", without the lock");
    };
    const auto forbidden = job_.signal_all(SIGTERM);
    job_.signal_all(SIGCONT);
    notices_.add(reason + (forbidden ? still_runs(no_permission(*forbidden)) : "ending the command"));
    for (auto deadline = Clock::now() + times_.kill_after; has_children() && !front_.is_dead();
         step(deadline)) {
        if (expiring_.stop_requested()) deadline = std::min(deadline, Clock::now() + times_.kill_after_loss);
        if (Clock::now() >= deadline) break;
    }

    const auto why = kill_job();
    if (why && !forbidden) notices_.add(still_runs(*why));
    // The nodes may be back. Then we must not release the lock under a process that still runs.
    while (!job_.exit() || (has_children() && lock_.owns_lock())) {
        step(Clock::now() + 1s);
        job_.signal_all(SIGKILL);
    }
    if ((why || forbidden) && !has_children()) notices_.add("the command has ended");
}

std::optional<std::string> Supervisor::kill_job() {
    // A process may fork while we read /proc, so one pass is not enough.
    const auto deadline = Clock::now() + 1s;
    for (int pass = 1; has_children(); ++pass) {
        const auto forbidden = job_.signal_all(SIGKILL);
        step(Clock::now() + 20ms);
        if (has_children() && pass >= 5 && Clock::now() >= deadline) {
            return forbidden ? no_permission(*forbidden) : "it survives SIGKILL";
        }
    }
    return std::nullopt;
}

}  // namespace command
