// SPDX-License-Identifier: Apache-2.0
// Tests that a pause of this process does not make a node count as late (R67).
#include <gtest/gtest.h>

#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

/// Returns options whose patience is shorter than the pauses in these tests.
[[nodiscard]] Options with_less_patience_than_a_pause() {
    Options options = plain_options();
    options.quorum_timeout = 50ms;
    return options;
}

TEST(OwnPause, R67_before_the_write_costs_validity_but_no_patience) {
    World world{3};
    auto locks = connected_to(world, with_less_patience_than_a_pause());
    world[1]->round_trip = world[2]->round_trip = 20ms;
    world.cost_of_sending = 50ms;
    const auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_LE(lock->remaining(), 10s - 100ms - 150ms);
}

TEST(OwnPause, R67_after_a_poll_hides_no_reply) {
    World world{3};
    auto locks = connected_to(world, with_less_patience_than_a_pause());
    world[1]->round_trip = world[2]->round_trip = 300us;
    world.before_telling = [&] { world.clock.advance(80ms); };
    const auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock) << lock.error().message();

    world.hang(1);
    world.hang(2);
    const auto before = world.clock.now();
    EXPECT_FALSE(got(locks.try_lock("other", 10s)));
    EXPECT_EQ(world.clock.now() - before, 50ms);
}

TEST(OwnPause, R67_leaves_time_for_a_commit) {
    World world{3};
    Options options = with_less_patience_than_a_pause();
    options.fencing = true;
    auto locks = connected_to(world, options);
    world.put(0, "{name}:redlock-fence", "2000000000000000");
    world.put(1, "{name}:redlock-fence", "2000000000000010");
    world.before_telling = [&] { world.clock.advance(80ms); };
    EXPECT_TRUE(got(locks.try_lock("name", 10s)));
    EXPECT_FALSE(world.handed("commit").empty());
}

}  // namespace
}  // namespace redlock::test
