// SPDX-License-Identifier: Apache-2.0
// Owns a file descriptor.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "redlock/detail/base/system_errors.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns the result of a system call. If it is negative, throws std::system_error with the text `what`.
inline int checked(int result, const char* what) {
    if (result < 0) throw_system_error(errno, what);
    return result;
}

/// EAGAIN and EWOULDBLOCK are equal on most systems, and g++ warns if one condition tests both.
[[nodiscard]] inline bool would_block(int error) noexcept {
    if (error == EAGAIN) return true;
    return error == EWOULDBLOCK;
}

class Descriptor {
   public:
    Descriptor() = default;
    explicit Descriptor(int fd) noexcept : fd_{fd} {}
    Descriptor(Descriptor&& other) noexcept : fd_{std::exchange(other.fd_, -1)} {}
    Descriptor& operator=(Descriptor&& other) noexcept {
        Descriptor taken{std::move(other)};
        std::swap(fd_, taken.fd_);
        return *this;
    }
    ~Descriptor() {
        if (fd_ >= 0) ::close(fd_);
    }

    /// Takes `fd`, makes it non-blocking, and keeps child programs from inheriting it.
    [[nodiscard]] static Descriptor nonblocking(int fd) noexcept {
        ::fcntl(fd, F_SETFD, FD_CLOEXEC);
        ::fcntl(fd, F_SETFL, O_NONBLOCK);
        return Descriptor{fd};
    }

    /// Returns -1 if there is none.
    [[nodiscard]] int get() const noexcept { return fd_; }

    /// Gives up the descriptor without closing it.
    void forget() noexcept { fd_ = -1; }

   private:
    int fd_ = -1;
};

}}}  // namespace redlock::detail
