// SPDX-License-Identifier: Apache-2.0
// Tests that a node which takes no keys costs the healthy nodes nothing (R65), on in-memory nodes.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>

#include "unit/hand_driven.hpp"

namespace redlock::test {
namespace {

// Node 2 is in trouble, and node 0 is healthy.
struct RepairPace : testing::Test {
    void hold(const std::string& name, std::chrono::milliseconds ttl = 10min) {
        const auto lease = client.lock(name, {.ttl = ttl});
        lease->renewal = {ttl, lease->acquired_at + 1h};
        client.keep(lease);
    }

    void hold_many(int count, std::chrono::milliseconds ttl = 10min) {
        for (int i = 0; i < count; ++i) hold(std::to_string(i), ttl);
    }

    // If `key` is set, the error concerns only that one.
    void refuse_new_keys(const std::string& error, const std::string& key = {}) {
        world[2]->says = [=](const Request& request) -> std::optional<ModelReply> {
            if (kind_of(request) != "acquire" && kind_of(request) != "restore") return std::nullopt;
            if (!key.empty() && request[request[0] == "SET" ? 1 : 3] != key) return std::nullopt;
            return ModelReply::error(error);
        };
    }

    [[nodiscard]] std::size_t extensions() const { return world.handed_to(0, "extend").size(); }

    World world{3};
    HandDriven client{world};
};

TEST_F(RepairPace, R65_a_full_node_costs_no_confirmations_and_gets_all_keys_afterwards) {
    refuse_new_keys("OOM command not allowed when used memory > 'maxmemory'.");
    hold_many(50);
    client.pass(5s);
    EXPECT_EQ(extensions(), 0U);
    EXPECT_LE(world.handed_to(2, "restore").size(), 2U);
    EXPECT_LE(world.handed_to(2, "acquire").size(), 50U + 8U) << "the write tests become rare";
    world[2]->says = nullptr;
    client.pass(6s);
    EXPECT_EQ(world.count_locks(2), 50U);
    EXPECT_EQ(extensions(), 50U);
}

TEST_F(RepairPace, R65_a_full_node_costs_a_single_lock_only_its_renewals) {
    refuse_new_keys("OOM");
    hold("name", 3s);
    client.pass(3100ms);
    EXPECT_EQ(extensions(), 3U);
}

TEST_F(RepairPace, R65_a_login_ends_the_pause) {
    refuse_new_keys("OOM");
    hold_many(5);
    client.pass(14s);
    world[2]->says = nullptr;
    world.cut(2);
    client.pass(1500ms);
    EXPECT_EQ(world.count_locks(2), 5U);
}

TEST_F(RepairPace, R65_an_error_about_one_key_pauses_nothing_else) {
    refuse_new_keys("FOREIGN the fencing counter of resource 1 is no number", "bad");
    hold("bad");
    client.pass(5s);
    world.put(2, "good", "a rival's attempt", 20ms);
    hold("good");
    client.pass(60ms);
    EXPECT_EQ(world.count_holding("good"), 3U);
    EXPECT_EQ(extensions(), 0U);
}

TEST_F(RepairPace, R65_a_foreign_key_is_only_looked_at_until_its_owner_releases_it) {
    world.put(2, "name", "a dead holder", 5min);
    hold("name");
    client.pass(4s);
    EXPECT_EQ(world.get(2, "name"), "a dead holder");
    EXPECT_EQ(extensions(), 0U);
    EXPECT_EQ(world.handed_to(2, "restore").size(), 2U);
    EXPECT_EQ(world.handed("probe").size(), 5U);
    world.erase(2, "name");
    client.pass(3s);
    EXPECT_EQ(world.get(2, "name"), world.get(0, "name"));
    EXPECT_EQ(extensions(), 1U) << "a quorum confirms before the restore";
}

TEST_F(RepairPace, R65_a_foreign_key_is_replaced_as_soon_as_it_has_expired) {
    world.put(2, "name", "a dead holder", 7s);
    hold("name");
    client.pass(7100ms);
    EXPECT_EQ(world.get(2, "name"), world.get(0, "name"));
}

TEST_F(RepairPace, R65_the_attempts_of_farther_rivals_are_no_foreign_key) {
    world.put(2, "name", "an attempt");
    hold("name");
    for (int attempt = 0; attempt < 100; ++attempt) {
        world.put(2, "name", "attempt " + std::to_string(attempt));
        client.pass(20ms);
    }
    world.erase(2, "name");
    client.pass(50ms);
    EXPECT_EQ(world.get(2, "name"), world.get(0, "name"));
    EXPECT_EQ(extensions(), 0U);
}

TEST_F(RepairPace, R65_restores_follow_each_other_closely_once_the_key_has_changed) {
    world.put(2, "name", "an attempt");
    hold("name");
    for (int attempt = 0; attempt < 100; ++attempt) {
        world.put(2, "name", "attempt " + std::to_string(attempt));
        client.pass(5ms);
    }
    EXPECT_GT(world.handed_to(2, "restore").size(), 40U) << "a round time between them would give 10";
    world.erase(2, "name");
    client.pass(10ms);
    EXPECT_EQ(world.get(2, "name"), world.get(0, "name"));
}

// A new lock may be on a bare quorum until then.
TEST_F(RepairPace, R65_a_fresh_attempt_with_our_ttl_costs_no_long_pause) {
    world[2]->says = [&](const Request& request) -> std::optional<ModelReply> {
        if (world.handed_to(2, "restore").size() > 1) {
            world.erase(2, "name");
        } else if (kind_of(request) == "acquire" || kind_of(request) == "restore") {
            world.put(2, "name", "an attempt", 10min);
        }
        return std::nullopt;
    };
    hold("name");
    client.pass(55ms);  // the repair begins after 50 ms
    EXPECT_EQ(world.get(2, "name"), world.get(0, "name"));
}

TEST_F(RepairPace, R65_a_far_node_does_not_lengthen_the_first_pause) {
    world[2]->round_trip = world[2]->info.round_trip = 70ms;
    world.cut(2);
    static_cast<void>(client.lock("logs in again", {}));
    client.pass(1s);
    world.put(2, "name", "an attempt");
    hold("name");
    for (int step = 0; step < 2000 && world.handed_to(2, "restore").empty(); ++step) client.pass(1ms);
    client.pass(70ms);
    world.erase(2, "name");
    client.pass(150ms);
    EXPECT_EQ(world.get(2, "name"), world.get(0, "name"));
}

TEST_F(RepairPace, R65_the_pauses_do_not_grow_while_the_key_keeps_changing) {
    world.put(2, "name", "an attempt");
    hold("name");
    for (int attempt = 0; attempt < 60; ++attempt) {
        world.put(2, "name", "attempt " + std::to_string(attempt));
        client.pass(150ms);  // longer than a round time
    }
    world.erase(2, "name");
    client.pass(400ms);
    EXPECT_EQ(world.get(2, "name"), world.get(0, "name"));
}

}  // namespace
}  // namespace redlock::test
