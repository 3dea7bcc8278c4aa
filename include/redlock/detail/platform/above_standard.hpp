// SPDX-License-Identifier: Apache-2.0
// Keeps our descriptors off 0, 1 and 2. If the program has closed those, it may still print to them.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstddef>
#include <thread>
#include <utility>

#include "redlock/detail/platform/descriptor.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// While any thread has one of these, each closed standard descriptor is a directory, which takes no writes.
class Placeholders {
   public:
    Placeholders() noexcept {
        change([](State& all) {
            ++all.users;
            for (int fd = 0; fd <= STDERR_FILENO; ++fd) {
                if (::fcntl(fd, F_GETFD) >= 0) continue;
                const int opened = ::open("/", O_RDONLY | O_CLOEXEC);
                if (opened > STDERR_FILENO) ::close(opened);
                if (opened >= 0 && opened <= STDERR_FILENO)
                    all.is_held[static_cast<std::size_t>(opened)] = true;
            }
        });
    }
    Placeholders(const Placeholders&) = delete;
    Placeholders& operator=(const Placeholders&) = delete;
    ~Placeholders() {
        change([](State& all) {
            if (--all.users > 0) return;
            for (int fd = 0; fd <= STDERR_FILENO; ++fd) {
                if (!std::exchange(all.is_held[static_cast<std::size_t>(fd)], false)) continue;
                // The program may have put a file of its own there.
                if (struct stat about{}; ::fstat(fd, &about) == 0 && S_ISDIR(about.st_mode)) ::close(fd);
            }
        });
    }

   private:
    struct State {
        int users;
        std::array<bool, STDERR_FILENO + 1> is_held;
    };
    struct Shared {
        std::atomic<pid_t> locked_by;
        State state;
    };

    [[nodiscard]] static Shared& shared() noexcept {
        static constinit Shared one{};
        return one;
    }

    /// Keeps errno. The lock names its process, so that a forked child can take it from its parent.
    template <class Change>
    static void change(const Change& apply) noexcept {
        const int saved = errno;
        const pid_t process = ::getpid();
        auto& [locked_by, state] = shared();
        while (locked_by.exchange(process) == process) std::this_thread::yield();
        apply(state);
        locked_by = 0;
        errno = saved;
    }
};

/// Returns the result of `open`, which is a new descriptor or -1, but never 0, 1 or 2. Open every lasting
/// descriptor this way.
template <class Open>
[[nodiscard]] int above_standard(const Open& open) {
    const Placeholders placeholders;
    std::array<Descriptor, STDERR_FILENO + 1> tainted;  // the program has closed these numbers meanwhile
    int fd = open();
    for (; fd >= 0 && fd <= STDERR_FILENO; fd = open())
        tainted[static_cast<std::size_t>(fd)] = Descriptor{fd};
    return fd;
}

}}}  // namespace redlock::detail
