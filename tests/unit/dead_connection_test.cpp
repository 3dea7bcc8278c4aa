// SPDX-License-Identifier: Apache-2.0
// Tests which calls ask again after a dead connection (R9), and what an exit waits for (R69).
#include <gmock/gmock.h>

#include <cstddef>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

struct DeadConnection : testing::Test {
    void connect() {
        locks.emplace(connected_to(world, options));
        lock = locks->try_lock("held", 10s).value();
        for (std::size_t i = 0; i < world.size(); ++i) world[i]->connect_time = 10ms;
        world.forget_handed();
    }

    /// Each node ends the connection when it gets such a request, and does not run it.
    void reset_at(const std::string& kind, int times = 1) {
        for (std::size_t i = 0; i < world.size(); ++i) {
            world[i]->says = [this, i, kind,
                              times](const Request& request) mutable -> std::optional<ModelReply> {
                if (kind_of(request) != kind || times-- <= 0) return std::nullopt;
                world.cut(i);
                return ModelReply::error("nobody reads this");
            };
        }
    }

    void slow_down_logins() {
        for (std::size_t i = 0; i < world.size(); ++i) world[i]->connect_time = 300ms;
    }

    /// Returns how long the destructors take.
    Nanoseconds exit() {
        const auto before = world.clock.now();
        lock.reset();
        locks.reset();
        return world.clock.now() - before;
    }

    World world{3};
    Options options = plain_options();
    std::optional<ScriptedRedlock> locks;
    std::optional<ScriptedLock> lock;
};

TEST_F(DeadConnection, R9_an_acquire_is_undone_and_made_again_with_a_new_token) {
    connect();
    slow_down_logins();
    reset_at("acquire");
    const auto other = locks->try_lock("name", 10s);
    ASSERT_TRUE(other) << other.error().message();
    const std::vector<Handed> sent = world.handed_to(0);
    ASSERT_EQ(sent.size(), 3U);
    EXPECT_EQ(sent[1].kind(), "release");
    EXPECT_EQ(sent[1].token(), sent[0].token());
    EXPECT_NE(sent[2].token(), sent[0].token());
}

TEST_F(DeadConnection, R9_a_new_attempt_does_not_wait_for_a_silent_minority) {
    connect();
    reset_at("acquire");
    world[1]->says = nullptr;
    world.hang(2);
    const auto before = world.clock.now();
    EXPECT_TRUE(got(locks->try_lock("name", 10s)));
    EXPECT_LT(world.clock.now() - before, 70ms);
}

TEST_F(DeadConnection, R9_a_round_keeps_its_patience_if_the_node_does_not_return) {
    connect();
    world[0]->round_trip = world[2]->round_trip = 400ms;
    world.before_telling = [&] { world.refuse(0); };
    EXPECT_TRUE(got(locks->try_lock("name", 10s)));
}

TEST_F(DeadConnection, R69_a_missing_route_is_no_refusal) {
    connect();
    for (std::size_t i = 0; i < world.size(); ++i) {
        world[i]->cause = detail::Cause::no_route;
        world[i]->retry_at = world.clock.now() + 200ms;
    }
    reset_at("release");
    EXPECT_LT(exit(), 300ms);
    EXPECT_LE(world.count_holding("held"), 1U);
}

TEST_F(DeadConnection, R9_a_waiter_does_not_spend_its_only_attempt_on_it) {
    options.retry.max_attempts = 1;
    connect();
    reset_at("acquire");
    EXPECT_TRUE(got(locks->lock("name", {.wait = 1s})));
}

TEST_F(DeadConnection, R9_an_extension_is_sent_again_and_counts_from_the_first) {
    connect();
    slow_down_logins();
    reset_at("extend");
    EXPECT_TRUE(lock->extend(20s));
    EXPECT_LE(lock->remaining(), 20s - 200ms - 300ms);
}

TEST_F(DeadConnection, R9_an_extension_that_shortens_is_not_sent_again) {
    connect();
    reset_at("extend");
    EXPECT_FALSE(lock->extend(5s));
    EXPECT_TRUE(lock->unlock());
    EXPECT_EQ(world.handed_to(0, "extend").size(), 1U);
}

TEST_F(DeadConnection, R9_an_adoption_is_not_sent_again) {
    connect();
    reset_at("extend");
    EXPECT_FALSE(got(locks->adopt(lock->detach(), 10s)));
    EXPECT_TRUE(got(locks->try_lock("name", 10s)));
    EXPECT_EQ(world.handed_to(0, "extend").size(), 1U);
}

TEST_F(DeadConnection, R9_a_release_is_sent_again) {
    connect();
    slow_down_logins();
    reset_at("release");
    EXPECT_TRUE(lock->unlock());
    EXPECT_LE(world.count_holding("held"), 1U);
}

TEST_F(DeadConnection, R9_a_no_to_the_second_release_means_unknown) {
    connect();
    reset_at("release");
    for (std::size_t i = 0; i < world.size(); ++i) world.erase(i, "held");
    const auto released = lock->unlock();
    ASSERT_FALSE(released);
    EXPECT_EQ(released.error().code(), errc::unknown);
}

TEST_F(DeadConnection, R9_a_request_that_ends_every_connection_is_given_up) {
    connect();
    reset_at("extend", 100);
    EXPECT_FALSE(lock->extend(20s));
    EXPECT_EQ(world.handed_to(0, "extend").size(), 2U);
    reset_at("acquire", 100);
    EXPECT_FALSE(got(locks->try_lock("name", 10s)));
    EXPECT_LE(world.handed_to(0, "acquire").size(), 1 + world.size());
}

TEST_F(DeadConnection, R19_a_holder_bears_less_silence_as_its_validity_runs_out) {
    connect();
    world.hang(2);
    ASSERT_TRUE(lock->extend(10s));
    EXPECT_GT(world[2]->silence_limit, 3s) << "other calls on the connection may still get their answers";
    world.clock.advance(lock->remaining() - 400ms);
    ASSERT_TRUE(lock->extend(10s));
    EXPECT_LE(world[2]->silence_limit, 201ms);
}

TEST_F(DeadConnection, R69_an_exit_connects_again) {
    connect();
    reset_at("release");
    EXPECT_LT(exit(), 20ms);
    EXPECT_EQ(world.count_holding("held"), 0U);
}

TEST_F(DeadConnection, R69_an_exit_keeps_its_bound) {
    options.close_timeout = 0ms;
    connect();
    slow_down_logins();
    reset_at("release");
    EXPECT_EQ(exit(), 50ms);
}

TEST_F(DeadConnection, R69_close_timeout_gives_an_exit_more_time) {
    connect();
    slow_down_logins();
    reset_at("release");
    EXPECT_LT(exit(), 310ms);
    EXPECT_LE(world.count_holding("held"), 1U);
    options.close_timeout = 2min;
    EXPECT_THROW(options.validate(), std::invalid_argument);
}

TEST_F(DeadConnection, R69_close_timeout_is_the_bound_if_a_majority_hangs) {
    connect();
    world.hang(1);
    world.hang(2);
    EXPECT_EQ(exit(), 1s);
}

TEST_F(DeadConnection, R69_an_exit_does_not_wait_for_a_hung_minority) {
    connect();
    world.hang(2);
    ASSERT_TRUE(lock->extend(20s));
    world.clock.advance(1s);
    EXPECT_LT(exit(), 1ms);
}

TEST_F(DeadConnection, R69_an_exit_does_not_wait_for_nodes_that_refuse) {
    connect();
    world.refuse(1);
    world.refuse(2);
    EXPECT_LT(exit(), 1ms);
}

}  // namespace
}  // namespace redlock::test
