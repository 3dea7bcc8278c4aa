// SPDX-License-Identifier: Apache-2.0
// Tests how a holder notices that a node has forgotten, and when it repairs (R64, R65), on in-memory nodes.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>

#include "redlock/detail/lock/lease_notes.hpp"
#include "unit/hand_driven.hpp"

namespace redlock::test {
namespace {

HandDriven::LeasePtr hold_renewed(HandDriven& client, const std::string& name,
                                  std::chrono::milliseconds ttl = 10min) {
    auto lease = client.lock(name, {.ttl = ttl});
    lease->renewal = {ttl, lease->acquired_at + 1h};
    client.keep(lease);
    return lease;
}

struct WatchedNodes : testing::Test {
    void refuse_requests(std::size_t node, const std::string& kind) {
        world[node]->says = [kind](const Request& request) -> std::optional<ModelReply> {
            if (!kind.empty() && kind_of(request) != kind) return std::nullopt;
            return ModelReply::error("BUSY");
        };
    }

    // The node forgets "name", and then answers nothing but every other question.
    void make_flaky(std::size_t node) {
        client.pass(1500ms);  // the first question loads its script
        world.erase(node, "name");
        world[node]->says = [count = 0](const Request& request) mutable -> std::optional<ModelReply> {
            if (kind_of(request) == "watch" && ++count % 2 == 0) return std::nullopt;
            return ModelReply::error("BUSY");
        };
    }

    World world{3};
    HandDriven client{world};
};

TEST_F(WatchedNodes, R64_get_one_question_a_second_however_many_locks_there_are) {
    for (int i = 0; i < 20; ++i) hold_renewed(client, std::to_string(i));
    client.pass(1500ms);
    world.forget_handed();
    const std::size_t times_asked = world[0]->times_asked;
    client.pass(5s);
    EXPECT_EQ(world.handed_to(0, "watch").size(), 5U);
    EXPECT_EQ(world.handed().size(), 15U);
    EXPECT_EQ(world[0]->times_asked, times_asked);
}

TEST_F(WatchedNodes, R64_get_no_question_if_a_renewal_serves_or_nothing_is_renewed) {
    client.keep(client.lock("not renewed", {.ttl = 10min}));
    const auto lease = hold_renewed(client, "name", 2s);
    client.pass(4s);
    const auto unlock = client.start_unlock(lease);
    client.pass(3s);
    EXPECT_TRUE(world.handed("watch").empty());
}

TEST(UnwatchedNodes, R64_get_no_question) {
    World world{3};
    Options options = plain_options();
    options.watch_interval = 0ms;
    HandDriven client{world, options};
    hold_renewed(client, "name");
    client.pass(3s);
    EXPECT_TRUE(world.handed("watch").empty());
}

TEST_F(WatchedNodes, R64_a_younger_key_does_not_hide_a_flush) {
    hold_renewed(client, "old");
    client.pass(100ms);
    world.erase(2, "old");
    hold_renewed(client, "young");
    client.pass(1300ms);
    EXPECT_EQ(world.count_holding("old"), 3U);
}

TEST_F(WatchedNodes, R64_a_restart_is_suspected_although_the_canary_has_survived_it) {
    const auto canary = hold_renewed(client, "old");
    hold_renewed(client, "young");
    world.restart_empty(2);
    world.put(2, "old", canary->grant->token.str(), 10min);
    client.pass(1500ms);
    EXPECT_EQ(world.count_holding("young"), 3U);
}

TEST(NodesWithoutRunId, R64_are_suspected_after_a_new_connection) {
    World world{3};
    world[2]->info.run_id.clear();
    HandDriven client{world};
    hold_renewed(client, "old");
    hold_renewed(client, "young");
    world.cut(2);
    world.erase(2, "young");
    client.pass(1500ms);
    EXPECT_EQ(world.count_holding("young"), 3U);
}

TEST(NodesWithoutRunId, R64_are_suspected_after_a_return_that_closely_follows_another) {
    World world{3};
    world[2]->info.run_id.clear();
    HandDriven client{world};
    hold_renewed(client, "old");
    hold_renewed(client, "young");
    world[2]->says = [&, count = 0](const Request& request) mutable -> std::optional<ModelReply> {
        if (kind_of(request) != "watch" || ++count == 2 || count > 3) return std::nullopt;
        if (count == 3) world.erase(2, "young");
        return ModelReply::error("LOADING");
    };
    client.pass(2800ms);
    ASSERT_EQ(world.count_holding("young"), 2U);
    client.pass(2s);
    EXPECT_EQ(world.count_holding("young"), 3U);
}

TEST_F(WatchedNodes, R64_a_new_connection_to_the_same_server_starts_nothing) {
    hold_renewed(client, "name");
    world.cut(2);
    client.pass(3s);
    EXPECT_TRUE(world[2]->is_connected);
    EXPECT_TRUE(world.handed("extend").empty());
    EXPECT_TRUE(world.handed("restore").empty());
}

TEST_F(WatchedNodes, R64_questions_do_not_pile_up_for_a_node_that_hangs) {
    hold_renewed(client, "name");
    world.hang(2);
    client.pass(6s);
    EXPECT_EQ(world.handed_to(2, "watch").size(), 1U);
}

// The proxy keeps the connection, and answers with errors for so long that the retries have become rare.
TEST_F(WatchedNodes, R64_a_server_that_returns_behind_a_proxy_is_repaired_at_once) {
    const auto lease = hold_renewed(client, "name");
    world.erase(2, "name");
    refuse_requests(2, "");
    const auto extension = client.start_extend(lease, 10min);
    client.pass(8s);
    world[2]->says = nullptr;
    client.pass(1s);
    EXPECT_EQ(world.count_holding("name"), 3U);
}

TEST_F(WatchedNodes, R64_repairs_back_off_for_a_node_that_flaps) {
    world.jitter = 255;
    hold_renewed(client, "name");
    for (int i = 0; i < 16; ++i) {
        world.restart_empty(2);
        client.pass(1s);
    }
    EXPECT_LE(world.handed_to(0, "extend").size(), 8U);
    client.pass(5s);
    EXPECT_EQ(world.count_holding("name"), 3U);
}

TEST_F(WatchedNodes, R64_repairs_back_off_for_a_node_that_fails_every_other_question) {
    hold_renewed(client, "name");
    make_flaky(2);
    client.pass(25s);
    world.forget_handed();
    client.pass(20s);
    EXPECT_FALSE(world.handed("restore").empty());
    EXPECT_LE(world.handed_to(0, "extend").size(), 12U);
}

TEST_F(WatchedNodes, R64_a_node_that_has_been_flaky_for_long_is_repaired_once_it_is_steady) {
    hold_renewed(client, "name", 30min);
    make_flaky(2);
    client.pass(190s);
    ASSERT_EQ(world.count_holding("name"), 2U);
    world[2]->says = nullptr;
    client.pass(24s);
    EXPECT_EQ(world.count_holding("name"), 3U);
}

TEST_F(WatchedNodes, R65_a_lock_that_a_quorum_has_forgotten_is_lost_and_not_restored) {
    const auto lost = lost_token(*hold_renewed(client, "name"));
    client.pass(100ms);
    for (const std::size_t node : {0U, 1U}) world.erase(node, "name");
    client.pass(1300ms);
    EXPECT_TRUE(lost.stop_requested());
    EXPECT_TRUE(world.handed("restore").empty());
}

TEST_F(WatchedNodes, R65_a_repair_that_fails_is_retried_with_back_off_and_gains_no_time) {
    const auto lease = hold_renewed(client, "name");
    const auto until = lease->valid_until();
    world.erase(2, "name");
    refuse_requests(2, "restore");
    client.pass(4s);
    EXPECT_LE(world.handed("restore").size(), 6U);
    world[2]->says = nullptr;
    client.pass(4s);
    EXPECT_EQ(world.count_holding("name"), 3U);
    EXPECT_EQ(lease->valid_until(), until);
}

TEST_F(WatchedNodes, R65_a_node_that_has_missed_a_long_extension_gets_it_later) {
    const auto lease = hold_renewed(client, "name", 10s);
    world.refuse(2);
    const auto extension = client.start_extend(lease, 1h);
    client.pass(1s);
    world.resume(2);
    client.pass(2s);
    world.clock.advance(1min);
    EXPECT_EQ(world.count_holding("name"), 3U);
}

// The client knows of the missing key, so the watch has no canary left to miss.
TEST_F(WatchedNodes, R65_a_no_to_an_extension_that_fails_starts_a_repair_too) {
    const auto lease = hold_renewed(client, "name");
    client.pass(100ms);
    world.erase(2, "name");
    refuse_requests(1, "extend");
    const auto extension = client.start_extend(lease, 10min);
    client.pass(10ms);
    ASSERT_FALSE(extension->task.take());
    world[1]->says = nullptr;
    client.pass(500ms);
    EXPECT_EQ(world.count_holding("name"), 3U);
}

TEST_F(WatchedNodes, R14_a_renewal_that_fails_is_retried_within_seconds) {
    const auto lease = hold_renewed(client, "name");
    for (const std::size_t node : {0U, 1U}) refuse_requests(node, "extend");
    world.clock.advance(4min);
    client.pass(2s);
    for (const std::size_t node : {0U, 1U}) world[node]->says = nullptr;
    client.pass(2s);
    EXPECT_GT(lease->remaining(world.clock.point()), 9min);
}

}  // namespace
}  // namespace redlock::test
