// SPDX-License-Identifier: Apache-2.0
#include "run/job.hpp"

#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <string_view>
#include <system_error>
#include <utility>

#include "settings/settings.hpp"

extern "C" char** environ;  // NOLINT(readability-redundant-declaration)

namespace command {
namespace {

std::vector<char*> pointers_to(std::vector<std::string>& words) {
    std::vector<char*> pointers;
    pointers.reserve(words.size() + 1);
    for (std::string& word : words) pointers.push_back(word.data());
    pointers.push_back(nullptr);
    return pointers;
}

/// All but the password, and what is there already: redlock may run within a job of redlock.
void add_environment(std::vector<std::string>& variables) {
    const std::size_t own = variables.size();
    for (char** variable = environ; *variable != nullptr; ++variable) {
        const std::string_view text{*variable};
        const std::string_view name = text.substr(0, text.find('=') + 1);
        const auto is_same = [&](const std::string& other) { return other.starts_with(name); };
        const auto end = variables.begin() + static_cast<std::ptrdiff_t>(own);
        if (name == "REDLOCK_PASSWORD=" || std::any_of(variables.begin(), end, is_same)) continue;
        variables.emplace_back(text);
    }
}

void write_error(const char* text) noexcept {
    [[maybe_unused]] const auto written = ::write(STDERR_FILENO, text, std::strlen(text));
}

/// In the forked child of a program with threads, which may call very little.
[[noreturn]] void become(char* const* words, char* const* environment) noexcept {
    ::execvpe(words[0], words, environment);
    const int error = errno;
    write_error("redlock: ");
    write_error(words[0]);
    write_error(error == ENOENT ? ": there is no such command\n" : ": it cannot be run\n");
    ::_exit(error == ENOENT ? not_found : cannot_execute);
}

}  // namespace

Job::Job(const std::vector<std::string>& words, std::vector<std::string> variables, const Signals& signals) {
    std::vector<std::string> copy = words;
    add_environment(variables);
    const std::vector<char*> arguments = pointers_to(copy);
    const std::vector<char*> environment = pointers_to(variables);
    const bool has_terminal = ::tcgetpgrp(STDIN_FILENO) == ::getpgrp();
    if (has_terminal) terminal_ = STDIN_FILENO;
    const pid_t parent = ::getpid();
    pid_ = ::fork();
    if (pid_ < 0) throw std::system_error{errno, std::generic_category(), "fork"};
    if (pid_ == 0) {
        ::prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (::getppid() != parent) ::_exit(failed);  // it had ended before that
        ::setpgid(0, 0);
        pid_ = ::getpid();
        give_terminal();
        signals.restore();
        become(arguments.data(), environment.data());
    }
    ::setpgid(pid_, pid_);  // whoever comes first
    give_terminal();
}

Job::~Job() { take_terminal(); }

void Job::give_terminal() const noexcept {
    if (terminal_ >= 0) ::tcsetpgrp(terminal_, pid_);
}
void Job::take_terminal() const noexcept {
    if (terminal_ >= 0) ::tcsetpgrp(terminal_, ::getpgrp());
}

void Job::send(int signal) const noexcept { ::kill(-pid_, signal); }

bool Job::has_rest() const noexcept {
    // As the first process of a container this one inherits those that the job leaves.
    while (::waitpid(-pid_, nullptr, WNOHANG) > 0) {
    }
    return ::kill(-pid_, 0) == 0 || errno == EPERM;
}

bool Job::is_out_of_reach() const noexcept {
    const auto is_forbidden = [](pid_t target) { return ::kill(target, 0) != 0 && errno == EPERM; };
    return is_forbidden(-pid_) || (!status_ && is_forbidden(pid_));
}

std::optional<int> Job::poll() {
    int status = 0;
    while (!status_ && ::waitpid(pid_, &status, WNOHANG | WUNTRACED) == pid_) {
        if (WIFSTOPPED(status)) {
            if (terminal_ < 0) continue;  // whoever stopped it lets it go on
            take_terminal();
            ::raise(SIGSTOP);
            give_terminal();
            send(SIGCONT);
        } else {
            status_ = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
        }
    }
    return status_;
}

}  // namespace command
