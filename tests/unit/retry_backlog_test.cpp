// SPDX-License-Identifier: Apache-2.0
// Tests that a waiting call does not retry while the nodes are far behind (R77), on in-memory nodes.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "unit/hand_driven.hpp"

namespace redlock::test {
namespace {

// With a ttl of 5 s, an attempt has a patience of 500 ms.
struct RetryBacklog : testing::Test {
    using Call = HandDriven::StartedPtr<Result<HandDriven::LeasePtr>>;

    void set_work_time(Nanoseconds time) {
        for (std::size_t node = 0; node < world.size(); ++node) world[node]->work_time = time;
    }

    // Gives the node requests that it answers 100 ms apart, and leaves it fast for later ones.
    void put_behind(std::size_t node, std::chrono::milliseconds by) {
        world[node]->work_time = 100ms;
        for (; by > 0ms; by -= 100ms)
            others.push_back(client.start_lock("other " + std::to_string(others.size()), {.wait = 0s}));
        client.pass(1ms);
        world[node]->work_time = {};
    }

    [[nodiscard]] std::size_t attempts() const {
        return detail::count_if(world.handed_to(0, "acquire"),
                                [](const Handed& each) { return each.request[1] == "name"; });
    }

    World world{3};
    std::vector<Call> others;
    HandDriven client{world};
};

TEST_F(RetryBacklog, R77_retries_do_not_prolong_an_overload) {
    std::vector<HandDriven::LeasePtr> held;
    for (int i = 0; i < 20; ++i) {
        const auto lease = held.emplace_back(client.lock("held " + std::to_string(i), {.ttl = 5s}));
        lease->renewal = {5s, lease->acquired_at + 1h};
        client.keep(lease);
    }
    set_work_time(100ms);
    for (int i = 0; i < 12; ++i)
        others.push_back(client.start_lock(std::to_string(i), {.ttl = 5s, .wait = 15s}));
    client.pass(100ms);
    set_work_time(25ms);
    client.pass(15s);
    EXPECT_EQ(detail::count_if(others, [](const Call& call) { return call->task.take().has_value(); }), 12U);
    EXPECT_EQ(
        detail::count_if(held, [&](const auto& each) { return each->is_valid_at(world.clock.point()); }),
        20U);
}

TEST_F(RetryBacklog, R77_the_retry_follows_once_a_quorum_has_caught_up) {
    put_behind(1, 3s);
    put_behind(2, 20s);
    const Call call = client.start_lock("name", {.ttl = 5s, .wait = 10s});
    client.pass(2900ms);
    EXPECT_EQ(attempts(), 1U);
    client.pass(700ms);  // the longest delay is 500 ms
    ASSERT_TRUE(call->is_done);
    EXPECT_TRUE(call->task.take());
    EXPECT_EQ(attempts(), 2U);
}

TEST_F(RetryBacklog, R77_one_node_behind_is_enough_if_another_is_down) {
    world.refuse(2);
    put_behind(1, 3s);
    const Call call = client.start_lock("name", {.ttl = 5s, .wait = 10s});
    client.pass(2900ms);
    EXPECT_EQ(attempts(), 1U);
    client.pass(700ms);
    EXPECT_TRUE(call->is_done);
}

TEST_F(RetryBacklog, R77_hung_nodes_hold_no_retry_back) {
    world.hang(1);
    world.hang(2);
    const Call call = client.start_lock("name", {.ttl = 5s, .wait = 3s});
    client.pass(3100ms);
    ASSERT_TRUE(call->is_done);
    EXPECT_GT(attempts(), 5U);
}

TEST_F(RetryBacklog, R77_the_call_still_ends_in_time) {
    put_behind(1, 10s);
    put_behind(2, 10s);
    const Call waits = client.start_lock("name", {.ttl = 5s, .wait = 3s});
    const Call gives_up = client.start_lock("another", {.ttl = 5s, .wait = 1h, .wait_unreachable = 1s});
    client.pass(1100ms);
    ASSERT_TRUE(gives_up->is_done);
    EXPECT_EQ(gives_up->task.take().error(), errc::unreachable);
    client.pass(1910ms);
    ASSERT_TRUE(waits->is_done);
    EXPECT_EQ(waits->task.take().error(), errc::unreachable);
}

}  // namespace
}  // namespace redlock::test
