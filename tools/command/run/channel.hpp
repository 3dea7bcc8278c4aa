// SPDX-License-Identifier: Apache-2.0
// Passes small values between a process and its child.
#pragma once

#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <optional>

#include <redlock/detail/base/system_errors.hpp>
#include <redlock/detail/platform/descriptor.hpp>

namespace command {

using redlock::detail::checked;
using redlock::detail::Descriptor;

template <class Value>
void write_value(const Descriptor& to, const Value& value) noexcept {
    [[maybe_unused]] const auto written = ::write(to.get(), &value, sizeof value);
}

template <class Value>
[[nodiscard]] std::optional<Value> read_value(const Descriptor& from) noexcept {
    Value value{};
    if (TEMP_FAILURE_RETRY(::read(from.get(), &value, sizeof value)) != sizeof value) return std::nullopt;
    return value;
}

struct Channel {
    Descriptor parent;
    Descriptor child;

    [[nodiscard]] static Channel open() {
        std::array<int, 2> ends{};
        checked(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()),
                "cannot open a socket to a child process");
        return {Descriptor{ends[0]}, Descriptor{ends[1]}};
    }

    /// Forks, and closes the other side's end in both processes. An error calls the child `name`.
    [[nodiscard]] pid_t fork(const char* name) {
        const pid_t pid = ::fork();
        if (pid < 0) redlock::detail::throw_cannot_start(errno, name);
        (pid == 0 ? parent : child) = Descriptor{};
        return pid;
    }
};

}  // namespace command
