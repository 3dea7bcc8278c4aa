// SPDX-License-Identifier: Apache-2.0
// Replaces clock_gettime(), so that a test decides when time passes and when the machine sleeps. Only one
// file of a program may include this.
#pragma once

#include <atomic>
#include <chrono>
#include <ctime>

namespace redlock::test {

struct Machine {
    using Time = std::atomic<std::chrono::nanoseconds>;

    /// Adds to one of the times below. Only one thread may call it.
    static void add(Time& time, std::chrono::nanoseconds more) { time = time.load() + more; }

    [[nodiscard]] std::chrono::nanoseconds wall() const {
        return awake.load() + asleep.load() + booted.load();
    }

    Time awake{std::chrono::hours{1}};
    Time asleep{std::chrono::hours{0}};
    Time booted{std::chrono::hours{500'000}};  ///< by the wall clock; setting that clock changes it
};

inline Machine machine;  // NOLINT(*-avoid-non-const-global-variables): clock_gettime() has no other argument

/// Returns what the pretended system's clock shows. The test defines it.
std::chrono::nanoseconds shown_by(clockid_t clock);

}  // namespace redlock::test

// NOLINTNEXTLINE(misc-definitions-in-headers, readability-inconsistent-declaration-parameter-name)
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
    const std::chrono::nanoseconds shown = redlock::test::shown_by(clock);
    time->tv_sec = shown / std::chrono::seconds{1};
    time->tv_nsec = (shown % std::chrono::seconds{1}).count();
    return 0;
}
