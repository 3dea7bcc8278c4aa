// SPDX-License-Identifier: Apache-2.0
// Plays a forked child that has closed all its descriptors and opened others.
#pragma once

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

namespace redlock::test {

// Returns how many of such a child's descriptors `destroy` closes, or -1 if the child crashes.
template <class Destroy>
[[nodiscard]] int reused_descriptors_closed_by(const Destroy& destroy) {
    constexpr int first = 3;
    constexpr int end = 200;
    if (const pid_t child = ::fork(); child != 0) {
        int status = 0;
        return ::waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    }
    const int own = ::socket(AF_UNIX, SOCK_DGRAM, 0);
    for (int fd = first; fd < end; ++fd) ::dup2(own, fd);
    destroy();
    int closed = 0;
    for (int fd = first; fd < end; ++fd) closed += ::fcntl(fd, F_GETFD) < 0 ? 1 : 0;
    ::_exit(closed);
}

}  // namespace redlock::test
