// SPDX-License-Identifier: Apache-2.0
#include "run/job.hpp"

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string_view>

#include "settings/settings.hpp"

namespace command {
namespace {

std::vector<char*> pointers_to(std::vector<std::string>& words) {
    std::vector<char*> pointers;
    pointers.reserve(words.size() + 1);
    for (std::string& word : words) pointers.push_back(word.data());
    pointers.push_back(nullptr);
    return pointers;
}

/// The job gets neither the passwords nor the names, tokens and permit of an outer redlock run.
bool is_inherited(std::string_view variable) {
    const std::string_view name = variable.substr(0, variable.find('='));
    return name != "REDLOCK_PASSWORD" && name != "REDLOCK_SENTINEL_PASSWORD" && !is_set_for_job(name);
}

std::optional<Process> signal_each(const std::vector<Process>& processes, int signal) {
    std::optional<Process> forbidden;
    for (const Process& process : processes) {
        const bool is_forbidden = ::kill(process.pid, signal) != 0 && errno == EPERM;
        if (is_forbidden && !process.is_zombie && !forbidden) forbidden = process;
    }
    return forbidden;
}

/// nohup ignores SIGHUP, and a script's & ignores SIGINT and SIGQUIT. Any other ignored signal may only
/// protect a cleanup.
bool is_meant_to_survive(const Process& process, int signal) {
    if (signal == SIGHUP) return process.ignores(SIGHUP);
    return (signal == SIGINT || signal == SIGQUIT) && process.ignores(SIGINT) && process.ignores(SIGQUIT);
}

}  // namespace

bool is_set_for_job(std::string_view name) {
    if (name == "REDLOCK_PERMIT") return true;
    const auto separator = name.find_last_not_of("0123456789");
    if (separator != std::string_view::npos && name[separator] == '_') name = name.substr(0, separator);
    return name == "REDLOCK_NAME" || name == "REDLOCK_FENCING_TOKEN";
}

Job::Job(std::vector<std::string> words, std::vector<std::string> variables, const Signals& signals,
         bool is_single_child)
    : is_single_child_{is_single_child} {
    for (char** variable = environ; *variable != nullptr; ++variable) {
        if (is_inherited(*variable)) variables.emplace_back(*variable);
    }
    const std::vector<char*> arguments = pointers_to(words);
    const std::vector<char*> environment = pointers_to(variables);
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);
    // NOLINTNEXTLINE(cppcoreguidelines-prefer-member-initializer): needs the above
    pid_ = channel_.fork("the process of the command");
    if (pid_ == 0) {
        // The parent has threads, so only async-signal-safe calls are allowed here.
        ::prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (!read_value<bool>(channel_.child)) ::_exit(failed);
        signals.restore();
        ::execvpe(arguments[0], arguments.data(), environment.data());
        const int error = errno;
        write_value(channel_.child, error);
        ::_exit(error == ENOENT ? not_found : cannot_execute);
    }
    // A new group is not enough. The kernel hangs up a stopped job whose shell has died only if none of its
    // processes has a parent in another group of the session.
    ::setsid();
    write_value(channel_.parent, true);  // from now on the command may stop its group
}

void Job::reap() noexcept {
    int status = 0;
    for (pid_t pid = 0; (pid = ::waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0;) {
        if (pid != pid_ || exit_) continue;
        if (WIFSTOPPED(status)) {
            was_stopped_ = true;
        } else {
            exit_ = WIFSIGNALED(status) ? Exit::by_signal(WTERMSIG(status)) : Exit{WEXITSTATUS(status)};
            exec_error_ = read_value<int>(channel_.parent).value_or(0);
        }
    }
}

std::vector<Process> Job::processes() const {
    std::vector<Process> all = descendants();
    const auto is_command = [this](const Process& process) { return process.pid == pid_; };
    if (!exit_ && std::ranges::none_of(all, is_command)) {
        all.push_back({.pid = pid_, .group = ::getpgid(pid_)});  // /proc does not show it
    }
    return all;
}

bool Job::is_foreground(const Process& process) const noexcept {
    return process.group == callers_group_ || process.group == pid_;
}

bool Job::is_daemon(const Process& process) const noexcept {
    return !is_foreground(process) && ::getsid(process.pid) != callers_session_;
}

std::optional<Process> Job::forward(int signal, bool went_to_group) const {
    std::vector<Process> targets = processes();
    std::erase_if(targets, [&](const Process& process) {
        const bool is_target = is_single_child_ ? process.pid == pid_ && !exit_ : is_foreground(process);
        return !is_target || (went_to_group && process.group == callers_group_);
    });
    return signal_each(targets, signal);
}

void Job::forward_to_other_groups(int signal) {
    std::vector<Process> targets = processes();
    std::erase_if(targets, [&](const Process& process) {
        return process.parent != ::getpid() || is_foreground(process) || is_daemon(process) ||
               signalled_groups_.contains(process.group);
    });
    for (const Process& process : targets) signalled_groups_.insert(process.group);
    signal_each(targets, signal);
    signal_each(targets, SIGCONT);  // a read from the terminal may have stopped them
}

std::optional<Process> Job::find_handling(int signal) const {
    std::set<pid_t> survivors;
    for (const Process& process : processes()) {
        // timeout(1) ignores a signal once it has passed it on.
        const bool survives =
            is_meant_to_survive(process, signal) && !signalled_groups_.contains(process.group);
        if (survives || survivors.contains(process.parent)) {
            survivors.insert(process.pid);
        } else if (!is_daemon(process) && !process.is_zombie) {
            return process;
        }
    }
    return std::nullopt;
}

std::optional<Process> Job::signal_all(int signal) const {
    const std::vector<Process> all = processes();
    if (all.empty() && signal == SIGKILL && has_children()) kill_unlisted_children();
    return signal_each(all, signal);
}

}  // namespace command
