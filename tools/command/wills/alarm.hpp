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
#include <cstring>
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
        signals_ = Descriptor{redlock::detail::checked(::signalfd(-1, &ending, SFD_CLOEXEC),
                                                       "cannot open a file descriptor for signals")};
    }

    [[nodiscard]] bool is_prompt() const noexcept { return events_.get() >= 0; }

    /// Call it before each look, because the directory may have been replaced.
    void watch(const std::filesystem::path& directory) const noexcept {
        ::inotify_add_watch(events_.get(), directory.c_str(), IN_CLOSE_WRITE);
    }

    /// Waits until the next look is due. Returns false if a signal asks us to end.
    [[nodiscard]] bool wait() {
        const auto due = Clock::now() + pause_;
        pause_ = std::min(2 * pause_, longest_pause);
        for (auto now = Clock::now(); now < due; now = Clock::now()) {
            std::vector<pollfd> watched{{signals_.get(), POLLIN, 0}, {events_.get(), POLLIN, 0}};
            redlock::detail::platform::wait(watched, due - now);
            if (watched[0].revents != 0) return false;
            if (!has_closed_will()) continue;
            pause_ = shortest_pause;  // the kernel reports the close just before it drops the file lock
            break;
        }
        return true;
    }

   private:
    using Clock = std::chrono::steady_clock;
    using Descriptor = redlock::detail::Descriptor;

    /// Reads some events. A holder has opened its will before that had a name, so the event says "#INODE".
    [[nodiscard]] bool has_closed_will() const noexcept {
        std::array<char, 16384> bytes{};
        const ssize_t size = ::read(events_.get(), bytes.data(), bytes.size());
        inotify_event event{};
        for (ssize_t at = 0; at < size; at += static_cast<ssize_t>(sizeof event + event.len)) {
            std::memcpy(&event, bytes.data() + at, sizeof event);
            if (event.len == 0 || (bytes.data() + at)[sizeof event] == '#') return true;
        }
        return false;
    }

    static constexpr std::chrono::microseconds shortest_pause{250};
    static constexpr std::chrono::microseconds longest_pause{100'000};

    Descriptor signals_;
    Descriptor events_{::inotify_init1(IN_NONBLOCK | IN_CLOEXEC)};
    std::chrono::microseconds pause_ = shortest_pause;
};

}  // namespace command
