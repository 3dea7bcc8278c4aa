// SPDX-License-Identifier: Apache-2.0
// Tests ordering, limits and pending releases on connections (R19, R20, R22), on in-memory nodes.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

constexpr std::size_t sick = 2;  // the node that fails

std::vector<std::string> kinds_at(const World& world, std::size_t node) {
    std::vector<std::string> kinds;
    for (const Handed& one : world.handed_to(node)) kinds.push_back(one.kind());
    return kinds;
}

TEST(Backlog, R19_the_release_of_a_lock_comes_after_its_acquire_on_every_node) {
    World world{5};
    auto locks = connected_to(world);
    for (std::size_t i = 0; i < 5; ++i) world[i]->round_trip = std::chrono::milliseconds{10 * i + 1};
    ASSERT_TRUE(locks.try_lock("name", 10s)) << "locks and unlocks before the slow nodes have answered";
    for (std::size_t i = 0; i < 5; ++i) {
        EXPECT_EQ(kinds_at(world, i), (std::vector<std::string>{"acquire", "release"})) << i;
    }
}

TEST(Backlog, R19_the_order_holds_for_a_connection_that_is_still_being_made) {
    World world{3};
    world[sick]->connect_time = 30ms;
    auto locks = connect_to(world);
    ASSERT_TRUE(locks.try_lock("name", 10s));
    world.clock.advance(50ms);
    for (int i = 0; i < 3; ++i) ASSERT_TRUE(locks.try_lock("other", 10s));
    world.let_arrive();
    EXPECT_FALSE(world.get(sick, "name"));
}

TEST(Backlog, R19_a_slow_node_is_not_disconnected_for_being_slow) {
    World world{3};
    auto locks = connected_to(world);
    world.hang(sick);
    for (int i = 0; i < 20; ++i) {
        ASSERT_TRUE(locks.try_lock("name", 10s));
        world.clock.advance(1s);
    }
    EXPECT_EQ(world.handed_to(sick, "acquire").size(), 20U);
    EXPECT_EQ(world[sick]->connection, 0U);
    world.let_arrive();
    world.resume(sick);
    world.let_arrive();
    EXPECT_EQ(world.count_holding("name"), 0U);
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock);
    world.clock.advance(10ms);
    EXPECT_EQ(lock->nodes()[sick].vote, Vote::granted);
}

TEST(Backlog, R19_past_the_bound_a_node_votes_timeout_and_is_sent_nothing) {
    Options options = plain_options();
    options.backlog = 16;
    World world{3};
    auto locks = connected_to(world, options);
    auto early = locks.try_lock("early", 1h).value();
    world.clock.advance(1ms);
    world.forget_handed();
    world.hang(sick);
    for (int i = 0; i < 40; ++i) {
        auto lock = locks.try_lock("name", 10s);
        ASSERT_TRUE(lock);
        if (i == 39) {
            EXPECT_EQ(lock->nodes()[sick].vote, Vote::timeout);
            EXPECT_FALSE(lock->nodes()[sick].detail.empty());
        }
    }
    EXPECT_LE(world.handed_to(sick, "acquire").size(), 16U);
    EXPECT_TRUE(early.extend(1h));
    EXPECT_EQ(world.handed_to(sick, "extend").size(), 1U)
        << "an extension must be sent even if the backlog is full";
    world.resume(sick);
    world.clock.advance(1s);
    static_cast<void>(locks.try_lock("other", 10s));
    world.clock.advance(1s);
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock);
    world.clock.advance(10ms);
    EXPECT_EQ(lock->nodes()[sick].vote, Vote::granted) << "the node must vote again once it has caught up";
}

// A hung node must not use unbounded memory, even for releases.
TEST(Backlog, R19_releases_are_bounded_as_well) {
    Options options = plain_options();
    options.backlog = 16;
    World world{3};
    auto locks = connected_to(world, options);
    std::vector<ScriptedRedlock::lock_type> held;
    for (int i = 0; i < 100; ++i) {
        held.push_back(locks.try_lock(std::to_string(i), 1h).value());
        world.clock.advance(1ms);
    }
    world.hang(sick);
    world.forget_handed();
    for (int i = 0; i < 300; ++i) {
        if (i % 2 == 0) world.put(0, "name", "another", 1h);
        if (i % 2 == 1) world.erase(0, "name");
        static_cast<void>(locks.try_lock("name", 1h));
    }
    held.clear();
    for (int i = 0; i < 50; ++i) static_cast<void>(locks.try_lock("other", 1h));
    EXPECT_LE(world.handed_to(sick).size(), 3 * 16U);
}

// A node that grants locks but refuses to release them must not use unbounded memory either.
TEST(Backlog, R19_a_node_with_too_many_pending_releases_is_sent_no_more_acquires) {
    Options options = plain_options();
    options.backlog = 16;
    World world{3};
    auto locks = connected_to(world, options);
    std::optional early = locks.try_lock("early", 1h).value();
    world[sick]->says = [](const Request& request) -> std::optional<ModelReply> {
        if (kind_of(request) != "release") return std::nullopt;
        return ModelReply::error("NOREPLICAS not enough");
    };
    for (int i = 0; i < 100; ++i) {
        ASSERT_TRUE(locks.try_lock(std::to_string(i), 1h));
        world.clock.advance(1ms);
    }
    EXPECT_LE(world.handed_to(sick, "acquire").size(), 17U);
    ASSERT_TRUE(early->extend(1h));
    world.clock.advance(1ms);
    EXPECT_FALSE(world.handed_to(sick, "extend").empty())
        << "the node must still get extensions for its locks";
    world[sick]->says = {};
    for (int i = 0; i < 30; ++i) {
        world.clock.advance(100ms);
        ASSERT_TRUE(locks.try_lock("other", 10s));
    }
    early.reset();
    world.let_arrive();
    EXPECT_EQ(world.count_locks(sick), 0U);
    EXPECT_GT(world.handed_to(sick, "acquire").size(), 20U)
        << "the node must get acquires again once it accepts releases";
}

TEST(Backlog, R19_an_extension_is_sent_however_many_releases_are_pending) {
    Options options = plain_options();
    options.backlog = 32;
    World world{3};
    auto locks = connected_to(world, options);
    auto lock = locks.try_lock("name", 1h).value();
    std::vector<ScriptedRedlock::lock_type> held;
    for (int i = 0; i < 500; ++i) held.push_back(locks.try_lock(std::to_string(i), 1h).value());
    world.let_arrive();
    world.refuse(sick);
    static_cast<void>(locks.inspect("other"));
    held.clear();
    world[sick]->round_trip = 10ms;
    world.resume(sick);
    const auto extend = [&] {
        ASSERT_TRUE(lock.extend(1h));
        world.clock.advance(1ms);
    };
    while (world.handed_to(sick, "release").size() < 20) extend();
    world.forget_handed();
    for (int i = 0; i < 50; ++i) extend();
    EXPECT_EQ(world.handed_to(sick, "extend").size(), 50U);
    const std::size_t releases = world.handed_to(sick, "release").size();
    EXPECT_GT(releases, 10U);
    EXPECT_LT(releases, 100U)
        << "pending releases must go out in batches, so that extensions do not wait long";
}

// Requests that were lost with a broken connection no longer count as unanswered.
TEST(Backlog, R19_the_byte_limit_counts_only_requests_on_the_current_connection) {
    World world{3};
    auto locks = connected_to(world);
    std::vector<std::string> large;
    for (char letter = 'a'; letter < 'i'; ++letter) large.emplace_back(60'000, letter);
    for (int i = 0; i < 10; ++i) {
        world.hang(sick);
        for (int n = 0; n < 8; ++n) {  // about 8 MB, with the releases
            const auto lock = locks.try_lock(large, 10s);
            ASSERT_TRUE(lock) << lock.error().message();
        }
        world.cut(sick);
        world.resume(sick);
        for (int n = 0; n < 3; ++n) {
            world.clock.advance(2s);
            ASSERT_TRUE(locks.try_lock("other", 1s));
        }
        world.forget_handed();
    }
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock);
    world.clock.advance(10ms);
    EXPECT_EQ(lock->nodes()[sick].vote, Vote::granted) << lock->nodes()[sick].detail;
}

TEST(PendingReleases, R20_a_release_that_a_lost_connection_swallowed_goes_out_with_the_next_one) {
    World world{3};
    auto locks = connected_to(world);
    ASSERT_TRUE(locks.try_lock("name", 10s)) << "this call locks and unlocks at once";
    world.let_arrive();
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock);
    world.let_arrive();
    ASSERT_TRUE(world.get(sick, "name"));
    world.refuse(sick);
    ASSERT_TRUE(lock->unlock());
    ASSERT_TRUE(world.get(sick, "name"));
    world.forget_handed();  // do this first: once the node serves again, the release may go out at any moment
    world.resume(sick);
    for (int i = 0; i < 3; ++i) {
        world.clock.advance(100ms);
        ASSERT_TRUE(locks.try_lock("other", 10s));
    }
    world.let_arrive();
    EXPECT_FALSE(world.get(sick, "name"));
    ASSERT_FALSE(kinds_at(world, sick).empty());
    EXPECT_EQ(kinds_at(world, sick).front(), "release")
        << "the pending release must go out before any new request";
}

TEST(PendingReleases, R20_a_release_that_was_in_flight_when_the_connection_broke_is_pending) {
    World world{3};
    auto locks = connected_to(world);
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock);
    world.let_arrive();
    world.hang(sick);
    ASSERT_TRUE(lock->unlock());
    world.cut(sick, World::OnTheirWay::vanish);
    world.resume(sick);
    for (int i = 0; i < 3; ++i) {
        world.clock.advance(100ms);
        ASSERT_TRUE(locks.try_lock("other", 10s));
    }
    world.let_arrive();
    EXPECT_FALSE(world.get(sick, "name"));
}

// Releases more locks at once than the backlog allows requests, while one node does not answer.
std::size_t left_behind(void (World::*fail)(std::size_t)) {
    constexpr std::size_t count = 100;
    Options options = plain_options();
    options.backlog = 16;
    World world{3};
    auto locks = connected_to(world, options);
    std::vector<ScriptedRedlock::lock_type> held;
    for (std::size_t i = 0; i < count; ++i) held.push_back(locks.try_lock(std::to_string(i), 1h).value());
    world.let_arrive();
    EXPECT_EQ(world.count_locks(sick), count);
    (world.*fail)(sick);
    held.clear();
    world.resume(sick);
    for (std::size_t i = 0; i < count; ++i) {
        world.clock.advance(100ms);
        EXPECT_TRUE(locks.try_lock("other", 10s));
    }
    world.let_arrive();
    return world.count_locks(sick);
}

TEST(PendingReleases, R20_all_of_them_reach_a_node_that_was_down) {
    EXPECT_EQ(left_behind(&World::refuse), 0U);
}

TEST(PendingReleases, R20_all_of_them_reach_a_node_that_was_slow) {
    EXPECT_EQ(left_behind(&World::hang), 0U);
}

TEST(PendingReleases, R19_are_sent_in_batches_that_are_limited_in_bytes) {
    constexpr std::size_t count = 60;
    World world{3};
    auto locks = connected_to(world);
    std::vector<std::string> large;
    for (char letter = 'a'; letter < 'i'; ++letter) large.emplace_back(60'000, letter);
    std::vector<ScriptedRedlock::lock_type> held;
    for (std::size_t i = 0; i < count; ++i) {
        for (std::string& name : large) name.replace(0, 2, std::to_string(10 + i));
        held.push_back(locks.try_lock(large, 1h).value());
        world.clock.advance(1ms);
    }
    world.let_arrive();
    world.refuse(sick);
    for (auto& lock : held) lock.unlock();
    world[sick]->round_trip = 1h;
    world.resume(sick);
    world.forget_handed();
    for (int i = 0; i < 3; ++i) {
        world.clock.advance(1s);
        ASSERT_TRUE(locks.try_lock("other", 10s));
    }
    const std::size_t sent = world.handed_to(sick, "release").size();
    EXPECT_GT(sent, 2U);
    EXPECT_LT(sent, 10U) << "releases are 480 kB each, and at most 2 MiB may be sent at once";
}

// Other requests are always in flight, and they outnumber a batch of pending releases.
TEST(PendingReleases, R20_all_of_them_go_out_among_steady_traffic) {
    constexpr std::size_t count = 50;
    Options options = plain_options();
    options.backlog = 64;
    World world{3};
    world.backoff = 1s;
    auto locks = connected_to(world, options);
    std::vector<ScriptedRedlock::lock_type> held;
    for (std::size_t i = 0; i < count; ++i) held.push_back(locks.try_lock(std::to_string(i), 1h).value());
    world.let_arrive();
    world.refuse(sick);
    static_cast<void>(locks.inspect("other"));  // now the client knows that the node is down
    held.clear();
    world[sick]->round_trip = 40ms;
    world.resume(sick);
    for (int i = 0; i < 3000; ++i) {
        ASSERT_TRUE(locks.try_lock("other", 10s));
        world.clock.advance(1ms);
    }
    std::size_t left = 0;
    for (std::size_t i = 0; i < count; ++i) left += world.get(sick, std::to_string(i)) ? 1 : 0;
    EXPECT_EQ(left, 0U);
}

TEST(PendingReleases, R20_nothing_is_pending_if_nothing_was_sent) {
    World world{3};
    world.refuse(sick);
    auto locks = connect_to(world);
    ASSERT_TRUE(locks.try_lock("name", 10s));
    world.resume(sick);
    world.clock.advance(100ms);
    ASSERT_TRUE(locks.try_lock("other", 10s));
    world.let_arrive();
    for (const Handed& one : world.handed_to(sick, "release")) EXPECT_NE(one.request.at(3), "name");
}

TEST(PendingReleases, R20_are_dropped_once_the_keys_have_expired) {
    World world{3};
    auto locks = connected_to(world);
    auto lock = locks.try_lock("name", 1s);
    ASSERT_TRUE(lock);
    world.let_arrive();
    world.refuse(sick);
    ASSERT_TRUE(lock->unlock());
    world.clock.advance(5s);
    world.forget_handed();
    world.resume(sick);
    ASSERT_TRUE(locks.try_lock("other", 10s));
    world.clock.advance(100ms);
    ASSERT_TRUE(locks.try_lock("other", 10s));
    for (const Handed& one : world.handed_to(sick, "release")) EXPECT_NE(one.request.at(3), "name");
}

TEST(PendingReleases, R20_a_release_that_a_loading_node_refused_is_repeated) {
    World world{3};
    auto locks = connected_to(world);
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock);
    world.let_arrive();
    world[sick]->says = [](const Request&) {
        return ModelReply::error("LOADING Redis is loading the dataset in memory");
    };
    ASSERT_TRUE(lock->unlock());
    world.let_arrive();
    ASSERT_TRUE(locks.try_lock("other", 10s)) << "this call reads the node's error reply";
    world[sick]->says = {};
    for (int i = 0; i < 3; ++i) {
        world.clock.advance(100ms);
        ASSERT_TRUE(locks.try_lock("other", 10s));
    }
    world.let_arrive();
    EXPECT_FALSE(world.get(sick, "name"));
}

// The key may exist even though the acquire was never answered.
TEST(PendingReleases, R20_the_release_of_a_key_that_was_restored_is_pending) {
    World world{3};
    auto locks = connected_to(world);
    world.refuse(sick);
    world.clock.advance(1s);
    ASSERT_TRUE(locks.try_lock("other", 10s)) << "this call detects that the node is down";
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock);
    ASSERT_EQ(lock->nodes()[sick].vote, Vote::unreachable);
    ASSERT_TRUE(world.handed_to(sick).empty() || world.handed_to(sick).back().request.at(1) != "name");
    world.resume(sick);
    for (int i = 0; i < 3 && !world.get(sick, "name"); ++i) {
        world.clock.advance(1s);
        ASSERT_TRUE(lock->extend(10s)) << "this extension finds the key missing and restores it";
        world.let_arrive();
    }
    ASSERT_EQ(world.get(sick, "name"), lock->token().str())
        << "the key must be back, although no later extension confirmed it";
    world.refuse(sick);
    ASSERT_TRUE(lock->unlock());
    world.resume(sick);
    for (int i = 0; i < 3; ++i) {
        world.clock.advance(1s);
        ASSERT_TRUE(locks.try_lock("other", 10s));
    }
    world.let_arrive();
    EXPECT_FALSE(world.get(sick, "name"));
}

// A node has one vote in a round, however often it is asked.
TEST(PendingReleases, R17_a_node_that_refuses_a_release_again_and_again_votes_once) {
    Options options = plain_options();
    options.node_timeout = 2s;
    World world{3};
    auto locks = connected_to(world, options);
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock);
    world.let_arrive();
    world[0]->says = [](const Request&) {
        return ModelReply::error("LOADING Redis is loading the dataset in memory");
    };
    world[1]->round_trip = 1500ms;
    world[sick]->round_trip = 1500ms;
    const auto unlocked = lock->unlock();
    EXPECT_TRUE(unlocked) << unlocked.error().message();
    EXPECT_GT(world.handed_to(0, "release").size(), 2U) << "the refused release must be sent again";
}

TEST(PendingReleases, R22_a_node_that_is_down_costs_no_time) {
    World world{5};
    auto locks = connected_to(world);
    world.refuse(0);
    world.refuse(1);
    for (int i = 0; i < 10; ++i) {
        const auto before = world.clock.now();
        ASSERT_TRUE(locks.try_lock("name", 10s));
        EXPECT_LE(world.clock.now() - before, 1ms);
    }
}

}  // namespace
}  // namespace redlock::test
