// SPDX-License-Identifier: Apache-2.0
// Signals, and what other threads say, as something to poll for.
#pragma once

#include <signal.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <optional>
#include <system_error>

namespace command {

class Descriptor {
   public:
    explicit Descriptor(int fd) : fd_{fd} {
        if (fd < 0) throw std::system_error{errno, std::generic_category(), "a file descriptor"};
    }
    Descriptor(const Descriptor&) = delete;
    Descriptor& operator=(const Descriptor&) = delete;
    ~Descriptor() { ::close(fd_); }
    [[nodiscard]] int get() const noexcept { return fd_; }

   private:
    int fd_;
};

/// From its construction on the process handles these signals by take() alone.
/// Construct it before any thread but the library's, which block all signals.
class Signals {
   public:
    Signals() : fd_{(block(), ::signalfd(-1, &ours_, SFD_CLOEXEC | SFD_NONBLOCK))} {}

    [[nodiscard]] int fd() const noexcept { return fd_.get(); }

    /// The next one that has come; none: there is none.
    [[nodiscard]] std::optional<int> take() const noexcept {
        signalfd_siginfo signal{};
        if (::read(fd_.get(), &signal, sizeof signal) != sizeof signal) return std::nullopt;
        return static_cast<int>(signal.ssi_signo);
    }

    /// In a child, before it becomes another program.
    void restore() const noexcept { ::sigprocmask(SIG_SETMASK, &before_, nullptr); }

    /// Ends this process by the signal, as if it had never been taken.
    [[noreturn]] void die_of(int signal) const noexcept {
        ::signal(signal, SIG_DFL);  // NOLINT(cert-err33-c): these can be handled
        ::raise(signal);
        sigset_t one{};
        ::sigemptyset(&one);
        ::sigaddset(&one, signal);
        ::sigprocmask(SIG_UNBLOCK, &one, nullptr);
        ::_exit(128 + signal);
    }

   private:
    void block() noexcept {
        ::signal(SIGCHLD, SIG_DFL);  // NOLINT(cert-err33-c): where it is ignored no end of a child is told
        ::sigemptyset(&ours_);
        for (const int signal : {SIGCONT, SIGCHLD, SIGTTOU}) ::sigaddset(&ours_, signal);
        for (const int signal : {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM, SIGTSTP}) {
            // The kernel queues a blocked signal even if it is ignored, as SIGHUP is under nohup.
            struct sigaction action {};
            ::sigaction(signal, nullptr, &action);
            if (action.sa_handler != SIG_IGN) ::sigaddset(&ours_, signal);
        }
        sigset_t blocked = ours_;
        ::sigaddset(&blocked, SIGPIPE);  // a standard error that is closed must not end the job
        ::sigprocmask(SIG_BLOCK, &blocked, &before_);
    }

    sigset_t ours_{};
    sigset_t before_{};
    Descriptor fd_;
};

/// Rung by any thread.
class Bell {
   public:
    [[nodiscard]] int fd() const noexcept { return fd_.get(); }
    void ring() const noexcept {
        const std::uint64_t one = 1;
        [[maybe_unused]] const auto written = ::write(fd_.get(), &one, sizeof one);
    }
    void clear() const noexcept {
        std::uint64_t count = 0;
        [[maybe_unused]] const auto read = ::read(fd_.get(), &count, sizeof count);
    }

   private:
    Descriptor fd_{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
};

}  // namespace command
