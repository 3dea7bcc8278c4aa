// SPDX-License-Identifier: Apache-2.0
// Tests a user's own Transport and Clock, which the library reaches through adapters.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "redlock/custom.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

// Has only the functions that 0.2 required, and no base class.
class BaselessTransport {
   public:
    explicit BaselessTransport(World& world) : inner_{world} {}

    [[nodiscard]] std::size_t size() const { return inner_.size(); }
    [[nodiscard]] std::string_view endpoint(std::size_t node) const { return inner_.endpoint(node); }
    detail::Sent send(std::size_t node, std::string_view bytes) { return inner_.send(node, bytes); }
    detail::Sent connect(std::size_t node) { return inner_.connect(node); }
    [[nodiscard]] bool may_connect_soon(std::size_t node) const { return inner_.may_connect_soon(node); }
    void drop(std::size_t node, const detail::Fault& fault) { inner_.drop(node, fault); }
    void keep_trying(std::size_t node, bool is_wanted) { inner_.keep_trying(node, is_wanted); }
    [[nodiscard]] detail::Fault fault(std::size_t node) const { return inner_.fault(node); }
    [[nodiscard]] bool unfinished() const { return inner_.unfinished(); }
    void flush() { inner_.flush(); }
    [[nodiscard]] bool poll(detail::TransportEvents& events, std::optional<Nanoseconds> timeout) {
        return inner_.poll(events, timeout);
    }
    [[nodiscard]] bool take_over() { return inner_.take_over(); }
    void wake() { inner_.wake(); }
    void listen(std::string_view channel) { inner_.listen(channel); }
    [[nodiscard]] std::size_t listening() const { return inner_.listening(); }
    void abandon() { inner_.abandon(); }
    void random(std::span<unsigned char> bytes) const { inner_.random(bytes); }

   private:
    ScriptedTransport inner_;
};

TEST(OwnTransport, needs_no_base_class) {
    World world{3};
    {
        BasicRedlock<BaselessTransport, ManualClock> locks{std::make_unique<BaselessTransport>(world),
                                                           plain_options(), world.clock};
        auto lock = locks.try_lock("name", 10s);
        ASSERT_TRUE(lock) << lock.error().message();
        world.let_arrive();
        EXPECT_EQ(world.count_holding("name"), 3U);
        EXPECT_TRUE(lock->extend(20s));
        EXPECT_EQ(locks.native_handle(), -1);

        world.refuse(0);
        world.refuse(1);
        EXPECT_EQ(locks.try_lock("other", 10s).error().code(), errc::unreachable);
    }
    EXPECT_EQ(world.transports, 0);
}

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
