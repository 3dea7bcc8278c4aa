// SPDX-License-Identifier: Apache-2.0
#include "run/processes.hpp"

#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstddef>
#include <filesystem>
#include <format>
#include <fstream>
#include <map>
#include <optional>
#include <sstream>
#include <system_error>

namespace command {
namespace {

std::string contents_of(const std::string& path) {
    std::ostringstream text;
    text << std::ifstream{path}.rdbuf();
    return text.str();
}

bool is_proc_ours() {
    std::error_code missing;
    return std::filesystem::read_symlink("/proc/self", missing) == std::to_string(::getpid());
}

/// proc(5) numbers the fields. The name may contain spaces and parentheses.
std::optional<Process> read_process(pid_t pid) {
    const std::string stat = contents_of(std::format("/proc/{}/stat", pid));
    const std::size_t name_begin = stat.find('(') + 1;
    const std::size_t name_end = stat.rfind(')');
    if (name_end == std::string::npos) return std::nullopt;
    Process process{.pid = pid, .name = stat.substr(name_begin, name_end - name_begin)};
    std::istringstream fields{stat.substr(name_end + 1)};
    std::string word;
    fields >> word >> process.parent >> process.group;
    process.is_zombie = word == "Z";
    for (int field = 6; field < 33; ++field) fields >> word;
    fields >> process.ignored_signals;
    return process;
}

bool is_waitable(idtype_t kind, pid_t pid) noexcept {
    siginfo_t unused{};
    return ::waitid(kind, static_cast<id_t>(pid), &unused, WEXITED | WNOHANG | WNOWAIT) == 0;
}

}  // namespace

std::string Process::label() const {
    return name.empty() ? std::format("process {}", pid) : std::format("process {} ({})", pid, name);
}

bool has_children() noexcept { return is_waitable(P_ALL, 0); }

std::vector<Process> descendants(const std::vector<Process>& except) {
    if (!has_children() || !is_proc_ours()) return {};
    std::multimap<pid_t, Process> by_parent;
    std::error_code unreadable;
    for (const auto& entry : std::filesystem::directory_iterator{"/proc", unreadable}) {
        const std::string name = entry.path().filename();
        pid_t pid = 0;
        std::from_chars(name.data(), name.data() + name.size(), pid);
        if (pid == 0 || std::ranges::contains(except, pid, &Process::pid)) continue;
        if (const auto process = read_process(pid)) by_parent.emplace(process->parent, *process);
    }
    std::vector<Process> found;
    const auto add_children = [&](pid_t parent) {
        while (auto child = by_parent.extract(parent)) found.push_back(std::move(child.mapped()));
    };
    add_children(::getpid());
    for (std::size_t next = 0; next < found.size();) add_children(found[next++].pid);
    return found;
}

std::vector<pid_t> ancestors() {
    std::vector<pid_t> found;
    if (!is_proc_ours()) return found;
    for (auto next = read_process(::getppid()); next; next = read_process(next->parent)) {
        found.push_back(next->pid);
    }
    return found;
}

void kill_unlisted_children() noexcept {
    constexpr pid_t pid_max = 4 * 1024 * 1024;  // the kernel's limit
    for (pid_t pid = 2; pid < pid_max; ++pid) {
        if (is_waitable(P_PID, pid)) ::kill(pid, SIGKILL);
    }
}

void rename_this_process(const std::string& name) {
    ::prctl(PR_SET_NAME, name.c_str());
    // The kernel shows the memory that argv points to, unless a loader or an emulator moved the arguments.
    const std::string shown = contents_of("/proc/self/cmdline");
    char* const arguments = program_invocation_name;
    if (shown.empty() || std::mismatch(shown.begin(), shown.end(), arguments).first != shown.end()) return;
    std::fill_n(arguments, shown.size(), '\0');
    name.copy(arguments, shown.size() - 1);
}

}  // namespace command
