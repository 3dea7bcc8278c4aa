// SPDX-License-Identifier: Apache-2.0
// Tests waiting in the nodes' queues, on in-memory nodes: when attempts begin, and which requests are sent.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "support/eventually.hpp"
#include "unit/hand_driven.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

using Answer = std::optional<ModelReply>;

void occupy(World& world, std::chrono::milliseconds ttl = 1h) {
    for (std::size_t i = 0; i < world.size(); ++i) world.put(i, "name", "another", ttl);
}

Options with_calls() {
    Options options = plain_options();
    options.notify = true;
    return options;
}

// R30: the node leaves the queue untouched, and the report of the last attempt says so.
TEST(Waiting, a_wait_that_times_out_reports_why_it_could_not_join_the_queue) {
    World world{3};
    world.hears = true;
    auto locks = connected_to(world, with_calls());
    occupy(world);
    for (const std::size_t i : {0U, 1U}) {
        world[i]->says = [](const Request& request) -> Answer {
            if (kind_of(request) != "enlist") return std::nullopt;
            return ModelReply::error("FOREIGN the queue of resource 1 is not one of ours");
        };
    }
    world[2]->says = [](const Request& request) -> Answer {
        if (kind_of(request) != "enlist") return std::nullopt;
        return ModelReply::number(1);
    };
    const auto lock = locks.lock("name", {.ttl = 10s, .wait = 1s});
    ASSERT_FALSE(lock);
    EXPECT_EQ(lock.error().nodes().at(0).vote, Vote::denied);
    EXPECT_EQ(lock.error().nodes().at(0).detail, "FOREIGN the queue of resource 1 is not one of ours");
    EXPECT_EQ(lock.error().nodes().at(2).detail, "");
}

// No matter when the wait ends, the node's previous answer stands until it answers again.
TEST(Waiting, a_waiter_that_joins_late_gets_the_earlier_reason) {
    const std::string foreign = "FOREIGN the queue of resource 1 is not one of ours";
    for (auto wait = 200ms; wait < 300ms; wait += 3ms) {
        World world{1};
        world.hears = true;
        auto locks = connected_to(world, with_calls());
        occupy(world);
        world[0]->round_trip = 20ms;
        world[0]->says = [&](const Request& request) -> Answer {
            if (kind_of(request) != "enlist") return std::nullopt;
            return ModelReply::error(foreign);
        };
        const auto lock = locks.lock("name", {.ttl = 10s, .wait = wait});
        ASSERT_FALSE(lock);
        EXPECT_EQ(lock.error().nodes().at(0).vote, Vote::denied) << wait.count();
        EXPECT_EQ(lock.error().nodes().at(0).detail, foreign) << wait.count();
    }
}

// With four nodes, two without a key prove that no one holds the lock. Found by the simulator.
TEST(Waiting, a_waiter_that_finds_it_free_on_joining_tries_at_once_even_with_an_even_node_count) {
    for (const std::size_t count : {std::size_t{2}, std::size_t{3}, std::size_t{4}, std::size_t{5}}) {
        Options options = with_calls();
        options.retry = {.base = 1h, .cap = 1h, .multiplier = 1.0};
        World world{count};
        world.hears = true;
        world.jitter = 255;
        auto locks = connected_to(world, options);
        occupy(world);
        bool is_free = false;
        for (std::size_t i = 0; i < count; ++i) {
            world[i]->says = [&](const Request& request) -> Answer {
                if (kind_of(request) == "enlist") is_free = true;
                if (kind_of(request) == "enlist") return ModelReply::number(0);
                if (kind_of(request) == "acquire" && is_free) return ModelReply::ok();
                return std::nullopt;
            };
        }
        const auto before = world.clock.now();
        ASSERT_TRUE(locks.lock("name", {.ttl = 10s, .wait = forever})) << count;
        EXPECT_LE(world.clock.now() - before, 10ms) << count;
    }
}

// Of five nodes, two have a leftover key and one of the other three does not vote, so no attempt can succeed.
// The waiter must not retry without a pause until the leftover keys expire. Found by the simulator.
TEST(Waiting, R8_a_lock_that_seems_free_but_cannot_be_acquired_follows_the_retry_policy) {
    Options options = with_calls();
    options.retry = {.base = 100ms, .cap = 100ms, .multiplier = 1.0};
    World world{5};
    world.hears = true;
    world.jitter = 255;
    auto locks = connected_to(world, options);
    world.put(3, "name", "another", 1h);
    world.put(4, "name", "another", 1h);
    for (std::size_t i = 0; i < 5; ++i) {
        world[i]->says = [i](const Request& request) -> Answer {
            if (kind_of(request) == "enlist") return ModelReply::number(i < 3 ? 0 : 1);
            if (kind_of(request) == "acquire" && i == 2) return ModelReply::error("LOADING it is");
            return std::nullopt;
        };
    }
    const auto lock = locks.lock("name", {.ttl = 10s, .wait = 1s});
    ASSERT_FALSE(lock);
    EXPECT_EQ(lock.error().code(), errc::contended);
    EXPECT_LT(lock.error().attempts(), 25U);
    EXPECT_GT(lock.error().attempts(), 8U);
}

// One node has a leftover key, and one is full. In the queues, waiters would take each other's brief keys on
// the third for holders, and wake each other without end.
TEST(Waiting, R8_a_waiter_that_lacks_the_vote_of_a_full_node_soon_leaves_the_queues) {
    Options options = with_calls();
    options.retry = {.base = 10ms, .cap = 10ms};
    World world{3};
    world.hears = true;
    auto locks = connected_to(world, options);
    world.put(1, "name", "leftover", 1h);  // node 0 is the arbiter
    world[2]->says = [](const Request& request) -> Answer {
        if (kind_of(request) == "acquire") return ModelReply::error("OOM command not allowed");
        return std::nullopt;
    };
    const auto lock = locks.lock("name", {.ttl = 10s, .wait = 1s});
    ASSERT_FALSE(lock);
    EXPECT_GT(lock.error().attempts(), 50U);
    EXPECT_EQ(world.handed_to(0, "enlist").size(), detail::tuning::quick_attempts_max);
}

// Each attempt meets a holder that has left when the waiter enlists. Found by the simulator.
TEST(Waiting, R8_a_waiter_that_loses_to_quick_holders_does_not_back_off) {
    Options options = with_calls();
    options.retry = {.base = 1s, .cap = 1s};
    World world{3};
    world.hears = true;
    world.jitter = 255;
    auto locks = connected_to(world, options);
    for (std::size_t i = 0; i < 3; ++i) {
        world.put(i, "name", "another", 1h);
        world[i]->says = [](const Request& request) -> Answer {
            if (kind_of(request) == "enlist") return ModelReply::number(0);
            return std::nullopt;
        };
    }
    const auto lock = locks.lock("name", {.ttl = 10s, .wait = 200ms});
    ASSERT_FALSE(lock);
    EXPECT_GT(lock.error().attempts(), 20U);
}

// If the node did not know the script, a delist is resent and may arrive after the next enlist. Found by the
// simulator.
TEST(Waiting, a_waiter_that_rejoins_a_queue_has_a_new_name_there) {
    World world{3};
    world.hears = true;
    auto locks = connected_to(world, with_calls());
    occupy(world);
    for (std::size_t i = 0; i < 3; ++i) {
        world[i]->says = [](const Request& request) -> Answer {
            if (kind_of(request) == "enlist" || kind_of(request) == "delist") return ModelReply::number(1);
            return std::nullopt;
        };
    }
    ASSERT_FALSE(got(locks.lock("name", {.ttl = 10s, .wait = 10s})));
    const auto names_in = [&](const std::string& kind) {
        std::vector<std::string> names;
        for (const Handed& one : world.handed_to(0, kind)) names.push_back(one.request.at(5));
        return names;
    };
    const auto came = names_in("enlist");
    const auto left = names_in("delist");
    ASSERT_GT(came.size(), 2U);
    EXPECT_EQ(std::set<std::string>(came.begin(), came.end()).size(), came.size());
    EXPECT_EQ(came, left) << "each delist must use the name of its enlist";
}

// A slow node has forgotten the script, and says so after a quorum has already removed the waiter. A waiter's
// names are never reused, so the request may safely run at any time.
TEST(Waiting, R23_a_leaving_waiter_is_removed_even_if_the_script_was_unknown_and_the_round_is_over) {
    World world{3};
    world.hears = true;
    auto locks = connected_to(world, with_calls());
    occupy(world);
    for (std::size_t i = 0; i < 3; ++i) {
        world[i]->says = [i](const Request& request) -> Answer {
            const std::string kind = kind_of(request);
            if (i == 0 && kind == "delist" && request[0] == "EVALSHA") {
                return ModelReply::error("NOSCRIPT No matching script.");
            }
            if (kind == "enlist" || kind == "delist") return ModelReply::number(1);
            return std::nullopt;
        };
    }
    world[0]->round_trip = 20ms;
    ASSERT_FALSE(got(locks.lock("name", {.ttl = 10s, .wait = 1s})));
    for (int i = 0; i < 3; ++i) {
        world.clock.advance(50ms);
        ASSERT_TRUE(locks.try_lock("other", 10s)) << "this call reads the slow node's reply";
    }
    const auto said = world.handed_to(0, "delist");
    const auto with_text = std::count_if(said.begin(), said.end(),
                                         [](const Handed& one) { return one.request.at(0) == "EVAL"; });
    EXPECT_GT(with_text, 0);
    EXPECT_EQ(static_cast<std::size_t>(2 * with_text), said.size());
}

TEST(Waiting, R8_a_denied_waiter_does_not_subscribe_if_notify_is_off) {
    World world{3};
    world.hears = true;
    auto locks = connected_to(world, plain_options());
    occupy(world);
    EXPECT_FALSE(got(locks.lock("name", {.ttl = 10s, .wait = 1s})));
    EXPECT_FALSE(world.listens);
    EXPECT_TRUE(world.handed("enlist").empty());
}

// Without queues, the second resource's keys must not be mistaken for a queue.
TEST(Waiting, the_queues_are_never_used_if_notify_is_off) {
    World world{3};
    world.hears = true;
    HandDriven client{world};
    auto held = client.lock("name", {});
    ASSERT_TRUE(held);
    auto next = client.start_lock("name", {.wait = forever});
    for (int i = 0; i < 40; ++i) {
        client.pass(2ms);
        auto after = client.start_lock("name", {.wait = forever});
        const auto unlock = client.start_unlock(held);
        client.pass(20ms);
        ASSERT_TRUE(unlock->is_done && next->is_done) << i;
        held = next->task.take().value();
        next = std::move(after);
    }
    EXPECT_TRUE(world.handed("enlist").empty());
    EXPECT_TRUE(world.handed("delist").empty());
    const auto unlock = client.start_unlock(held);
    client.pass(2s);
    ASSERT_TRUE(next->is_done);
}

// 300 years do not fit into nanoseconds, so the key is treated like one that never expires.
TEST(Waiting, R8_a_holder_with_a_huge_ttl_is_polled_at_the_usual_rate) {
    World world{3};
    world.hears = true;
    Options options;
    auto locks = connected_to(world, options);
    for (std::size_t i = 0; i < 3; ++i) {
        world[i]->says = [](const Request& request) -> Answer {
            if (kind_of(request) == "acquire") return ModelReply::numbers({0, 1, 9'999'999'999'000});
            if (kind_of(request) == "enlist") return ModelReply::numbers({1, 9'999'999'999'000, 0, 7});
            return ModelReply::number(1);
        };
    }
    const auto lock = locks.lock("name", {.ttl = 10s, .wait = 20s});
    ASSERT_FALSE(lock);
    EXPECT_LT(lock.error().attempts(), 20U);
}

// No notice arrives. The holder's keys expire shortly before the wait ends.
TEST(Waiting, R8_a_waiter_that_is_not_notified_tries_once_more_before_its_wait_ends) {
    World world{3};
    world.hears = true;
    auto locks = connected_to(world, with_calls());
    occupy(world, 990ms);
    for (std::size_t i = 0; i < 3; ++i) {
        world[i]->says = [](const Request& request) -> Answer {
            if (kind_of(request) == "enlist" || kind_of(request) == "delist") return ModelReply::number(1);
            return std::nullopt;
        };
    }
    const auto before = world.clock.now();
    const auto lock = locks.lock("name", {.ttl = 10s, .wait = 1s});
    EXPECT_TRUE(lock) << lock.error().message();
    EXPECT_LE(world.clock.now() - before, 1s);
}

// If only a later call closed the subscription, a process that makes no more calls would keep it forever.
TEST(Waiting, an_unused_subscription_is_closed_without_another_call) {
    World world{3};
    world.hears = true;
    auto locks = connected_to(world, with_calls());
    occupy(world, 1h);
    ASSERT_FALSE(got(locks.lock("name", {.ttl = 10s, .wait = 50ms})));
    EXPECT_TRUE(world.listens);
    world.clock.advance(9s);
    ASSERT_FALSE(got(locks.lock("name", {.ttl = 10s, .wait = 50ms})));
    world.clock.advance(5s);
    ASSERT_TRUE(locks.inspect("other"));
    EXPECT_TRUE(world.listens) << "the subscription was used recently, so it must stay open";
    ASSERT_TRUE(eventually(30s, [&] {
        const std::size_t polls = world.polls();
        std::this_thread::sleep_for(50ms);
        return polls == world.polls();
    })) << "the event loop must become idle";
    world.clock.advance(6s);
    EXPECT_TRUE(eventually(30s, [&] { return !world.listens; }));
}

}  // namespace
}  // namespace redlock::test
