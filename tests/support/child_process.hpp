// SPDX-License-Identifier: Apache-2.0
// A child process that cannot outlive the test: started, stopped, continued, killed and reaped by its id.
#pragma once

#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <csignal>

#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <future>
#include <mutex>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "support/eventually.hpp"
#include "support/posix.hpp"

namespace redlock::test {

// A command to run: the program's full path, then its arguments.
struct Command {
    std::vector<std::string> arguments;
    std::string directory{};    // the working directory; empty: ours
    std::string output_file{};  // stdout and stderr are appended here; empty: discard them
};

// Returns the full path of `program`, or nothing if it is not in PATH.
[[nodiscard]] inline std::optional<std::string> find_executable(const std::string& program) {
    if (program.find('/') != std::string::npos) {
        return ::access(program.c_str(), X_OK) == 0 ? std::optional{program} : std::nullopt;
    }
    const char* path = std::getenv("PATH");
    std::istringstream directories{path != nullptr ? path : "/usr/bin:/bin"};
    for (std::string directory; std::getline(directories, directory, ':');) {
        auto candidate = (directory.empty() ? "." : directory) + "/" + program;
        if (::access(candidate.c_str(), X_OK) == 0) return candidate;
    }
    return std::nullopt;
}

namespace detail {

// Everything the child needs, prepared before the fork, because nothing may allocate between fork and exec.
class ChildImage {
   public:
    explicit ChildImage(const Command& command);

    // Runs in the child, and makes only async-signal-safe calls. Writes errno to `report` if it cannot exec.
    [[noreturn]] void become(int report) const noexcept;

   private:
    static void reset_signals() noexcept;
    static bool redirect(int target, const char* path, int flags) noexcept;
    static void close_others_on_exec() noexcept;

    std::vector<std::string> arguments_;
    std::vector<char*> argv_;  // points into arguments_
    const char* directory_;
    const char* output_;
    pid_t parent_;
};

// PR_SET_PDEATHSIG fires when the *thread* that forked ends. This class does all forks on one thread that
// lives as long as the process, so a test can start a server from any thread. It is never destroyed.
class Spawner {
   public:
    static Spawner& instance();

    pid_t spawn(const Command& command);

   private:
    Spawner();
    void run();

    pid_t owner_;
    std::mutex turn_;  // one caller at a time
    std::mutex mutex_;
    std::condition_variable posted_;
    std::packaged_task<pid_t()>* task_ = nullptr;
};

}  // namespace detail

// One child. Thread-safe. The destructor kills and reaps it.
class ChildProcess {
   public:
    ChildProcess() = default;
    explicit ChildProcess(const Command& command) { start(command); }
    ChildProcess(const ChildProcess&) = delete;
    ChildProcess& operator=(const ChildProcess&) = delete;
    ~ChildProcess();

    void start(const Command& command);

    // Returns 0 if there is no child.
    [[nodiscard]] pid_t pid() const;
    // Returns true until the child has exited. A stopped process counts as running.
    [[nodiscard]] bool running();
    [[nodiscard]] bool stopped() const;
    // Returns the status from waitpid(), or nothing if the child has not exited.
    [[nodiscard]] std::optional<int> status() const;

    // Sends SIGSTOP and waits until every thread of the process has stopped.
    void stop();
    // Sends SIGCONT, which is harmless if the process is not stopped.
    void resume();
    // Sends SIGKILL, even to a stopped process, and waits until it is gone.
    void kill();
    // Sends SIGTERM, then SIGKILL if the process has not exited after `grace`.
    void terminate(std::chrono::milliseconds grace);

   private:
    // Calls waitpid() with `flags`. Returns true while the child lives; after that its pid is never used
    // again.
    bool reap(int flags);

    mutable std::mutex mutex_;
    pid_t pid_ = 0;
    pid_t owner_ = 0;
    bool stopped_ = false;
    std::optional<int> status_;
};

}  // namespace redlock::test
