// SPDX-License-Identifier: Apache-2.0
// File descriptors that close themselves.
#pragma once

#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <optional>
#include <system_error>
#include <utility>

namespace command {

/// Returns the result of a system call, or throws if the call failed.
inline int checked(int result, const char* what) {
    if (result < 0) throw std::system_error{errno, std::generic_category(), what};
    return result;
}

class Descriptor {
   public:
    explicit Descriptor(int fd) : fd_{checked(fd, "cannot open a file descriptor")} {}
    Descriptor(const Descriptor&) = delete;
    Descriptor& operator=(const Descriptor&) = delete;
    ~Descriptor() { close(); }

    [[nodiscard]] int get() const noexcept { return fd_; }
    void close() noexcept {
        if (fd_ >= 0) ::close(std::exchange(fd_, -1));
    }

    template <class Value>
    void write(const Value& value) const noexcept {
        [[maybe_unused]] const auto written = ::write(fd_, &value, sizeof value);
    }
    template <class Value>
    [[nodiscard]] std::optional<Value> read() const noexcept {
        Value value{};
        if (TEMP_FAILURE_RETRY(::read(fd_, &value, sizeof value)) != sizeof value) return std::nullopt;
        return value;
    }

   private:
    int fd_;
};

/// A connection between a process and its child.
struct Channel {
    Descriptor parent;
    Descriptor child;

    [[nodiscard]] static Channel open() {
        std::array<int, 2> ends{};
        checked(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()), "cannot open a socket");
        return {Descriptor{ends[0]}, Descriptor{ends[1]}};
    }

    /// Forks, and closes the other side's end in both processes.
    [[nodiscard]] pid_t fork() {
        const pid_t pid = checked(::fork(), "cannot start a process");
        (pid == 0 ? parent : child).close();
        return pid;
    }
};

}  // namespace command
