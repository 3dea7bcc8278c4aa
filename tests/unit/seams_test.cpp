// SPDX-License-Identifier: Apache-2.0
// Tests a user's own Clock, which the library reaches through an adapter.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>

#include "redlock/custom.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

// Like LeaseClock it has two readings, but in a type of its own. The second can jump ahead.
struct PairedClock {
    struct time_point {  // NOLINT(readability-identifier-naming): the concept Clock names it
        Nanoseconds first{};
        Nanoseconds second{};

        friend Nanoseconds operator-(time_point a, time_point b) {
            return std::max(a.first - b.first, a.second - b.second);
        }
        friend time_point operator+(time_point a, Nanoseconds by) { return {a.first + by, a.second + by}; }
        [[maybe_unused]] friend bool operator<(time_point a, time_point b) { return a.first < b.first; }
    };

    [[nodiscard]] time_point now() const {
        const Nanoseconds time = manual.now().time_since_epoch();
        return {time, time + *ahead};
    }
    [[nodiscard]] std::int64_t wall_us() const { return manual.wall_us(); }

    ManualClock manual;
    std::shared_ptr<Nanoseconds> ahead = std::make_shared<Nanoseconds>();
};

TEST(OwnClock, a_lease_ends_by_the_faster_of_two_readings) {
    World world{3};
    const PairedClock clock{world.clock};
    BasicRedlock<ScriptedTransport, PairedClock> locks{std::make_unique<ScriptedTransport>(world),
                                                       plain_options(), clock};
    const auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock) << lock.error().message();
    const Nanoseconds left = lock->remaining();
    EXPECT_GT(left, 9s);
    EXPECT_EQ(lock->expires_at() - clock.now(), left);

    *clock.ahead = 4s;
    EXPECT_EQ(lock->remaining(), left - 4s);
    EXPECT_EQ(lock->expires_at() - clock.now(), left - 4s);
    *clock.ahead = left;
    EXPECT_FALSE(lock->owns_lock());
}

// Ticks every 200 ms, so it rounds each difference up by a tick.
struct CoarseClock {
    static constexpr Nanoseconds tick = 200ms;

    struct time_point {  // NOLINT(readability-identifier-naming): the concept Clock names it
        Nanoseconds at{};

        friend Nanoseconds operator-(time_point a, time_point b) { return a.at - b.at + tick; }
        friend time_point operator+(time_point a, Nanoseconds by) { return {a.at + by}; }
        [[maybe_unused]] friend bool operator<(time_point a, time_point b) { return a.at < b.at; }
    };

    [[nodiscard]] time_point now() const { return {manual.now().time_since_epoch() / tick * tick}; }
    [[nodiscard]] std::int64_t wall_us() const { return manual.wall_us(); }

    ManualClock manual;
};

TEST(OwnClock, a_lease_ends_before_its_keys_if_the_clock_rounds_up) {
    World world{3};
    const CoarseClock clock{world.clock};
    Options options = plain_options();
    options.node_timeout = 1s;
    options.connect_timeout = 2s;
    BasicRedlock<ScriptedTransport, CoarseClock> locks{std::make_unique<ScriptedTransport>(world), options,
                                                       clock};
    const auto lock = locks.try_lock("name", 3050ms);
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_EQ(lock->remaining(), -(clock.now() - lock->expires_at()));
    EXPECT_LT(lock->remaining(), 3050ms - CoarseClock::tick);

    while (world.count_holding("name") > 0) world.clock.advance(100us);
    EXPECT_FALSE(lock->owns_lock());
}

TEST(TimePoint, a_missing_deadline_never_comes_first) {
    using Deadline = std::optional<detail::TimePoint>;
    const Deadline a{{1s, 4s}};
    const Deadline b{{2s, 3s}};
    EXPECT_EQ(detail::first_of(a, b), (Deadline{{1s, 3s}}));
    EXPECT_EQ(detail::first_of(a, Deadline{}), a);
    EXPECT_EQ(detail::first_of(Deadline{}, b), b);
    EXPECT_EQ(detail::first_of(Deadline{}, Deadline{}), std::nullopt);
}

// If the system slews one reading, each of two deadlines can be the later one by one reading.
TEST(TimePoint, the_last_of_two_deadlines_is_no_later_than_it_must_be) {
    using detail::TimePoint;
    EXPECT_EQ(detail::last_of({1s, 9s}, {2s, 3s}), (TimePoint{2s, 9s}));
    EXPECT_EQ(detail::last_of({2s, 3s}, {1s, 9s}), (TimePoint{2s, 9s}));
    const TimePoint rounded{1s, 9s, 1ms};
    EXPECT_EQ(rounded - detail::last_of(rounded, {2s, 3s, 2ms}), 0s);
}

}  // namespace
}  // namespace redlock::test
