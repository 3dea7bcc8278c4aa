// SPDX-License-Identifier: Apache-2.0
// Tells redlock wills --watch when to look at its directories, and when to end.
#pragma once

#include <signal.h>
#include <sys/inotify.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <filesystem>
#include <vector>

#include <redlock/detail/platform/descriptor.hpp>
#include <redlock/detail/platform/platform.hpp>

namespace command {

/// A death closes the will, which inotify reports. That is only a hint: without it the looks are 100 ms
/// apart.
class Alarm {
   public:
    /// Construct it before the first thread. The first process of a container would ignore an unhandled
    /// SIGTERM.
    Alarm() {
        sigset_t ending{};
        ::sigemptyset(&ending);
        for (const int signal : {SIGTERM, SIGINT}) ::sigaddset(&ending, signal);
        ::sigprocmask(SIG_BLOCK, &ending, nullptr);
        signals_ = Descriptor{redlock::detail::checked(::signalfd(-1, &ending, SFD_CLOEXEC), "signalfd")};
    }

    [[nodiscard]] bool is_prompt() const noexcept { return events_.get() >= 0; }

    /// Call it before each look, because the directory may have been replaced.
    void watch(const std::filesystem::path& directory) const noexcept {
        ::inotify_add_watch(events_.get(), directory.c_str(), IN_CLOSE_WRITE);
    }

    /// Waits until the next look is due. Returns false if a signal asks us to end.
    [[nodiscard]] bool wait() {
        std::vector<pollfd> watched{{signals_.get(), POLLIN, 0}, {events_.get(), POLLIN, 0}};
        redlock::detail::platform::wait(watched, pause_);
        // The kernel reports the close just before it drops the file lock, so more looks follow quickly.
        pause_ = watched[1].revents != 0 ? shortest_pause : std::min(2 * pause_, longest_pause);
        for (std::array<char, 4096> bytes{}; ::read(events_.get(), bytes.data(), bytes.size()) > 0;) {
        }
        return watched[0].revents == 0;
    }

   private:
    using Descriptor = redlock::detail::Descriptor;

    static constexpr std::chrono::microseconds shortest_pause{250};
    static constexpr std::chrono::microseconds longest_pause{100'000};

    Descriptor signals_;
    Descriptor events_{::inotify_init1(IN_NONBLOCK | IN_CLOEXEC)};
    std::chrono::microseconds pause_ = shortest_pause;
};

}  // namespace command
