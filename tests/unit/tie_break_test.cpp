// SPDX-License-Identifier: Apache-2.0
// R39: an attempt continues if it sees no holder on a quorum. The simulator races whole clients; here the
// other contenders are just keys that come and go.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>

#include "support/got.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

Options with_fencing(bool fencing) {
    Options options = plain_options();
    options.fencing = fencing;
    return options;
}

// Gives each of the first two nodes to a different contender.
void split_votes(World& world, std::chrono::milliseconds ttl) {
    world.put(0, "name", "one", ttl);
    world.put(1, "name", "another", ttl);
}

TEST(TieBreak, R39_an_attempt_gets_the_lock_when_the_other_contenders_have_released) {
    for (const bool fencing : {true, false}) {
        World world{3};
        auto locks = connected_to(world, with_fencing(fencing));
        split_votes(world, 10ms);
        EXPECT_TRUE(got(locks.try_lock("name", 10s))) << fencing;
    }
}

TEST(TieBreak, R39_a_holder_costs_one_round_and_with_the_plain_set_two) {
    for (const bool fencing : {true, false}) {
        World world{3};
        auto locks = connected_to(world, with_fencing(fencing));
        world.put(0, "name", "holder");
        world.put(1, "name", "holder");
        world.hang(2);
        const auto began = world.clock.now();
        const auto lock = locks.try_lock("name", 10s);
        ASSERT_EQ(lock.error(), errc::contended);
        EXPECT_FALSE(lock.error().is_split());
        EXPECT_EQ(world.clock.now() - began, fencing ? 200us : 400us);
    }
}

TEST(TieBreak, R39_a_holder_is_seen_behind_the_leftovers_of_nearer_nodes) {
    World world{5};
    auto locks = connected_to(world, with_fencing(true));
    split_votes(world, 10s);
    for (std::size_t i = 2; i < 5; ++i) {
        world.put(i, "name", "holder");
        world[i]->round_trip = 1ms * i;
    }
    const auto began = world.clock.now();
    const auto lock = locks.try_lock("name", 10s);
    EXPECT_FALSE(lock.error().is_split());
    EXPECT_EQ(world.clock.now() - began, 4ms);
}

TEST(TieBreak, R39_a_lasting_split_takes_node_timeout_and_few_requests_and_is_reported) {
    for (const bool fencing : {true, false}) {
        World world{3};
        Options options = with_fencing(fencing);
        options.node_timeout = 1s;
        auto locks = connected_to(world, options);
        split_votes(world, 10s);
        const auto began = world.clock.now();
        const auto lock = locks.try_lock("name", 10s);
        ASSERT_EQ(lock.error(), errc::contended);
        EXPECT_TRUE(lock.error().is_split());
        EXPECT_THAT(lock.error().message(), testing::HasSubstr("split vote"));
        EXPECT_EQ(world.clock.now() - began, 1s);
        EXPECT_LT(world.handed_to(2).size(), 70U);
        EXPECT_FALSE(world.get(2, "name"));
    }
}

TEST(TieBreak, R39_a_leftover_on_the_arbiter_does_not_block) {
    for (std::size_t node = 0; node < 3; ++node) {  // one of them is the arbiter
        World world{3};
        auto locks = connected_to(world);
        world.put(node, "name", "crashed", 10s);
        world.put((node + 1) % 3, "name", "contender", 5ms);
        EXPECT_TRUE(got(locks.try_lock("name", 10s))) << node;
    }
}

TEST(TieBreak, R39_works_beside_a_node_that_is_down_or_has_hung_for_a_while) {
    for (std::size_t i = 0; i < 6; ++i) {
        World world{3};
        auto locks = connected_to(world, with_fencing(true));
        i < 3 ? world.refuse(i) : world.hang(i % 3);
        ASSERT_TRUE(got(locks.try_lock("earlier", 10s)));
        world.clock.advance(100ms);
        world.put((i + 1) % 3, "name", "contender", 5ms);
        EXPECT_TRUE(got(locks.try_lock("name", 10s))) << i;
    }
}

TEST(TieBreak, R39_the_only_attempt_of_a_call_that_waits_breaks_the_tie_too) {
    for (const bool is_limited : {true, false}) {
        World world{3};
        Options options = plain_options();
        options.retry.max_attempts = is_limited ? 1 : 0;
        auto locks = connected_to(world, options);
        split_votes(world, 10ms);
        EXPECT_TRUE(got(locks.lock("name", {.wait = is_limited ? 1000ms : 1ms}))) << is_limited;
    }
}

TEST(TieBreak, R39_a_policy_that_gives_up_at_once_breaks_the_tie_too) {
    World world{3};
    Options options = plain_options();
    options.retry.decide = [](std::uint32_t, const Failure&) { return std::nullopt; };
    auto locks = connected_to(world, options);
    split_votes(world, 10ms);
    EXPECT_TRUE(got(locks.lock("name", {.wait = 1s})));
}

TEST(TieBreak, R39_a_lasting_key_counts_as_a_holder_if_another_node_is_dead) {
    World world{3};
    auto locks = connected_to(world);
    world.put(0, "name", "holder");
    world.refuse(1);
    const auto lock = locks.try_lock("name", 10s);
    ASSERT_EQ(lock.error(), errc::contended);
    EXPECT_FALSE(lock.error().is_split());
}

TEST(TieBreak, R39_mixed_votes_on_the_plain_set_are_a_split_if_no_time_is_left) {
    World world{3};
    auto locks = connected_to(world);
    split_votes(world, 10s);
    for (const std::size_t i : {0U, 1U}) world[i]->round_trip = 30ms;
    const auto lock = locks.try_lock("name", 10s);
    EXPECT_TRUE(lock.error().is_split());
}

TEST(TieBreak, a_wait_that_ends_in_a_split_vote_says_so) {
    World world{3};
    auto locks = connected_to(world, with_fencing(true));
    split_votes(world, 10s);
    world.put(2, "name", "a third");
    const auto lock = locks.lock("name", {.wait = 300ms});
    EXPECT_TRUE(lock.error().is_split());
}

TEST(TieBreak, a_stop_ends_it) {
    World world{3};
    auto locks = connected_to(world);
    split_votes(world, 10s);
    std::stop_source stop;
    world[0]->says = [&](const Request& request) -> std::optional<ModelReply> {
        if (kind_of(request) == "probe") world.before_telling = [&] { stop.request_stop(); };
        return std::nullopt;
    };
    const auto lock = locks.lock("name", {.stop = stop.get_token()});
    EXPECT_EQ(lock.error(), errc::cancelled);
}

}  // namespace
}  // namespace redlock::test
