// SPDX-License-Identifier: Apache-2.0
// Tests that a waiting call does not retry while the nodes are far behind (R77), on in-memory nodes.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "unit/hand_driven.hpp"

namespace redlock::test {
namespace {

// With a ttl of 5 s, an attempt has a patience of 500 ms.
struct Backlogged {
    using Call = HandDriven::StartedPtr<Result<HandDriven::LeasePtr>>;

    [[nodiscard]] static Options with_quarantine() {
        Options options = plain_options();
        options.restart_quarantine.reset();
        return options;
    }

    explicit Backlogged(const Options& options = with_quarantine()) : client{world, options} {}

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

    [[nodiscard]] static std::size_t count_granted(const std::vector<Call>& calls) {
        return detail::count_if(calls, [](const Call& call) { return call->is_done && call->task.take(); });
    }

    World world{3};
    HandDriven client;
    std::vector<Call> others;
};

struct RetryBacklog : testing::Test, Backlogged {};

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
    EXPECT_EQ(count_granted(others), 12U);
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

TEST_F(RetryBacklog, R77_a_retry_finds_a_node_that_is_back) {
    world.refuse(2);
    client.pass(10ms);
    put_behind(1, 10s);
    const Call call = client.start_lock("name", {.ttl = 5s, .wait = 8s});
    client.pass(2s);
    world.resume(2);
    client.pass(1200ms);
    ASSERT_TRUE(call->is_done);
    EXPECT_TRUE(call->task.take());
}

// Only an attempt that arrives late in an fsync is answered in time. Older requests are overdue by then.
TEST_F(RetryBacklog, R77_slow_disks_hold_no_retry_back) {
    for (std::size_t node = 0; node < world.size(); ++node) world[node]->fsync = 80ms;
    std::vector<Call> calls;
    for (int step = 0; step < 1000; ++step) {
        others.push_back(client.start_lock("other " + std::to_string(step), {.wait = 1s}));
        if (step >= 50 && calls.size() < 8)
            calls.push_back(client.start_lock(std::to_string(step), {.ttl = 1s, .wait = 9s}));
        client.pass(10ms);
    }
    client.pass(1s);
    EXPECT_EQ(count_granted(calls), 8U);
}

TEST_F(RetryBacklog, R77_distance_holds_no_retry_back) {
    for (std::size_t node = 0; node < world.size(); ++node) {
        world[node]->round_trip = world[node]->info.round_trip = 800ms;
        world.cut(node);
    }
    Call call;
    for (int step = 0; step < 100; ++step) {
        others.push_back(client.start_lock("other " + std::to_string(step), {.wait = 1s}));
        if (step == 30) call = client.start_lock("name", {.ttl = 5s, .wait = 3s});
        client.pass(50ms);
    }
    client.pass(2s);
    EXPECT_TRUE(call->is_done);
    EXPECT_GT(attempts(), 2U);
}

TEST_F(RetryBacklog, R77_max_attempts_and_decide_get_each_retry) {
    Options counts = plain_options();
    counts.retry.max_attempts = 3;
    Options decides = plain_options();
    decides.retry.decide = [](std::uint32_t attempts, const Failure& /*last*/) {
        return attempts < 3 ? std::optional{10ms} : std::nullopt;
    };
    for (const Options& options : {counts, decides}) {
        Backlogged slow{options};
        slow.put_behind(1, 10s);
        slow.put_behind(2, 10s);
        const Call call = slow.client.start_lock("name", {.ttl = 5s, .wait = 5s});
        slow.client.pass(1s);
        EXPECT_TRUE(call->is_done);
        EXPECT_EQ(slow.attempts(), 3U);
    }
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
