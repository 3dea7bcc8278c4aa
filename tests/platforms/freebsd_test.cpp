// SPDX-License-Identifier: Apache-2.0
// The lease clock on a pretended FreeBSD. Its kernel answers CLOCK_MONOTONIC, CLOCK_BOOTTIME and CLOCK_UPTIME
// from one counter, which stops during a suspend. On resume, it only sets the wall clock.
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <thread>

#include "platforms/pretended_clocks.hpp"
#include "redlock/clock.hpp"

namespace redlock::test {

using namespace std::chrono_literals;

namespace {
// NOLINTBEGIN(*-avoid-non-const-global-variables)
std::chrono::nanoseconds wall_tick{1};      ///< the resolution of the wall clock
std::chrono::nanoseconds time_per_read{0};  ///< as if the thread were preempted
// NOLINTEND(*-avoid-non-const-global-variables)
}  // namespace

std::chrono::nanoseconds shown_by(clockid_t clock) {
    if (time_per_read > 0ns) Machine::add(machine.awake, time_per_read);
    return clock == CLOCK_REALTIME ? machine.wall() / wall_tick * wall_tick : machine.awake.load();
}

namespace {

TEST(FreeBSD, R27_a_lease_counts_the_time_asleep) {
    const auto before = LeaseClock::now();
    Machine::add(machine.awake, 1s);
    Machine::add(machine.asleep, 1h);
    EXPECT_EQ(LeaseClock::now() - before, 1h + 1s);
}

TEST(FreeBSD, R27_setting_the_wall_clock_back_neither_stretches_a_lease_nor_a_delay) {
    const auto before = LeaseClock::now();
    Machine::add(machine.booted, -24h);
    Machine::add(machine.awake, 1s);
    const auto after = LeaseClock::now();
    EXPECT_EQ(after - before, 1s);
    EXPECT_EQ(before - after, -1s) << "a second has certainly passed";
}

TEST(FreeBSD, R27_sleep_still_counts_after_the_wall_clock_went_back) {
    static_cast<void>(LeaseClock::now());
    Machine::add(machine.booted, -24h);
    const auto before = LeaseClock::now();
    Machine::add(machine.asleep, 1min);
    EXPECT_EQ(LeaseClock::now() - before, 1min);
}

TEST(FreeBSD, a_coarse_wall_clock_does_not_speed_up_the_lease_clock) {
    wall_tick = 4ms;
    const auto before = LeaseClock::now();
    for (int i = 0; i < 10'000; ++i) {
        Machine::add(machine.awake, 1ms);
        static_cast<void>(LeaseClock::now());
    }
    EXPECT_LE(LeaseClock::now() - before, 10s + wall_tick);
    wall_tick = 1ns;
}

TEST(FreeBSD, a_pause_between_the_readings_does_not_speed_up_the_lease_clock) {
    const auto before = LeaseClock::now();
    const auto awake_before = machine.awake.load();
    for (int i = 0; i < 100; ++i) {
        time_per_read = i % 2 == 0 ? 1s : 0s;
        static_cast<void>(LeaseClock::now());
    }
    EXPECT_EQ(LeaseClock::now() - before, machine.awake.load() - awake_before);
}

TEST(FreeBSD, two_threads_count_each_sleep_once) {
    constexpr int sleeps = 100'000;
    const auto before = LeaseClock::now();
    std::atomic<bool> is_done{false};
    std::thread reader{[&] {
        while (!is_done) static_cast<void>(LeaseClock::now());
    }};
    for (int i = 0; i < sleeps; ++i) {
        Machine::add(machine.asleep, 1s);
        static_cast<void>(LeaseClock::now());
        Machine::add(machine.booted, -3s);
        static_cast<void>(LeaseClock::now());
    }
    is_done = true;
    reader.join();
    EXPECT_EQ(LeaseClock::now() - before, sleeps * 1s);
}

}  // namespace
}  // namespace redlock::test
