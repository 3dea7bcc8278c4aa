// SPDX-License-Identifier: Apache-2.0
// Tests extensions and restores (R10 to R13) on in-memory nodes.
#include <gtest/gtest.h>

#include <string>
#include <thread>

#include "redlock/detail/protocol/quorum.hpp"
#include "support/eventually.hpp"
#include "unit/hand_driven.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

Nanoseconds validity_of(std::chrono::milliseconds ttl) { return ttl - detail::drift_of(ttl, Options{}); }

TEST(Extend, R10_the_new_validity_counts_from_before_the_send) {
    auto [world, locks, lock] = Holding{5};
    world.clock.advance(5s);
    world.cost_of_sending = 1ms;
    const auto before = world.clock.now();
    ASSERT_TRUE(lock->extend(20s));
    EXPECT_EQ(lock->expires_at(), before + validity_of(20s));
    world.let_arrive();
    for (std::size_t i = 0; i < 5; ++i) EXPECT_GT(world.execute(i, {"PTTL", "name"}).integer, 19'000);
}

TEST(Extend, R10_one_script_goes_to_all_nodes_and_a_quorum_is_enough) {
    auto [world, locks, lock] = Holding{5};
    world.hang(0);
    world.refuse(1);
    const auto before = world.clock.now();
    EXPECT_TRUE(lock->extend(10s));
    EXPECT_LE(world.clock.now() - before, 1ms);
    EXPECT_GE(world.handed("extend").size(), 4U);
}

// A bug in other libraries: extend reports success if the key is missing or belongs to someone else.
TEST(Extend, R10_only_an_explicit_yes_counts) {
    const ModelReply no_answers[] = {
        ModelReply{},          ModelReply::ok(),         ModelReply::number(0),   ModelReply::number(-1),
        ModelReply::number(2), ModelReply::numbers({1}), ModelReply::error("no"), ModelReply::words("1"),
    };
    for (const ModelReply& answer : no_answers) {
        World world{3};
        auto locks = connected_to(world);
        auto lock = locks.try_lock("name", 10s);
        ASSERT_TRUE(lock);
        for (const std::size_t i : {0U, 1U}) {
            world[i]->says = [&](const Request&) { return answer; };
        }
        const auto until = lock->expires_at();
        EXPECT_FALSE(lock->extend(20s)) << answer.integer << answer.text;
        EXPECT_EQ(lock->expires_at(), until);
        for (std::size_t i = 0; i < 3; ++i) world[i]->says = {};
    }
}

// The round must end before the old deadline, or another client may have held the lock in between.
TEST(Extend, R10_an_extension_that_ends_after_the_old_deadline_does_not_count) {
    World world{3};
    auto locks = connected_to(world);
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock);
    ASSERT_TRUE(lock->extend(10s)) << "this call loads the script on the nodes";
    world.let_arrive();
    static_cast<void>(lock->nodes());
    world.clock.advance(9s);
    world.before_telling = [&] { world.clock.advance(2s); };  // paused while the replies are in flight
    const auto until = lock->expires_at();
    const auto extended = lock->extend(10s);
    ASSERT_FALSE(extended);
    EXPECT_EQ(extended.error().code(), errc::unknown);
    EXPECT_EQ(lock->expires_at(), until);
    EXPECT_FALSE(lock->owns_lock());
}

TEST(Extend, R10_it_waits_no_longer_than_the_old_validity) {
    World world{3};
    auto locks = connected_to(world);
    auto lock = locks.try_lock("name", 100ms);
    ASSERT_TRUE(lock);
    world.clock.advance(80ms);
    for (std::size_t i = 0; i < 3; ++i) world.hang(i);
    EXPECT_FALSE(lock->extend(10s));
    EXPECT_EQ(world.clock.now(), lock->expires_at());
}

// The replies to an extension with a shorter ttl are lost.
TEST(Extend, R10_a_shorter_ttl_lowers_the_deadline_before_the_send_whatever_comes_back) {
    auto [world, locks, lock] = Holding{3};
    for (std::size_t i = 0; i < 3; ++i) world.hang(i);
    const auto before = world.clock.now();
    const auto extended = lock->extend(1s);
    ASSERT_FALSE(extended);
    EXPECT_EQ(extended.error().code(), errc::unknown);
    EXPECT_EQ(lock->expires_at(), before + validity_of(1s));
}

TEST(Extend, R11_a_quorum_that_says_no_triggers_lost_and_nothing_more_is_sent) {
    World world{3};
    world.all_move_time = true;
    auto locks = connected_to(world);
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock);
    const auto lost = lock->lost();
    world.put(0, "name", "another");
    world.put(1, "name", "another");
    const auto extended = lock->extend(10s);
    ASSERT_FALSE(extended);
    EXPECT_EQ(extended.error().code(), errc::lost);
    EXPECT_EQ(extended.error().nodes().size(), 3U);
    EXPECT_FALSE(lock->owns_lock());
    EXPECT_TRUE(eventually(5s, [&] { return lost.stop_requested(); }));
    world.forget_handed();
    EXPECT_EQ(lock->extend(10s).error().code(), errc::lost);
    EXPECT_TRUE(world.handed("extend").empty());
}

// If a node is down or the node count is even, the first denial already rules out a quorum of grants. More
// denials follow.
TEST(Extend, R11_waits_for_a_quorum_of_denials_if_no_quorum_can_grant) {
    for (const std::size_t count : {std::size_t{3}, std::size_t{4}}) {
        World world{count};
        auto locks = connected_to(world);
        auto lock = locks.try_lock("name", 10s);
        ASSERT_TRUE(lock);
        world.let_arrive();
        if (count == 3) world.refuse(2);
        static_cast<void>(locks.try_lock("finds out", 10s));
        for (std::size_t i = 0; i < count; ++i) {
            world.erase(i, "name");
            world[i]->round_trip = std::chrono::milliseconds{1 + 10 * i};
        }
        const auto extended = lock->extend(10s);
        ASSERT_FALSE(extended);
        EXPECT_EQ(extended.error().code(), errc::lost) << extended.error().message();
    }
}

TEST(Extend, R11_waits_for_missing_denials_no_longer_than_its_patience) {
    auto [world, locks, lock] = Holding{3};
    world.let_arrive();
    world.erase(0, "name");
    world.hang(1);
    world.hang(2);
    const auto before = world.clock.now();
    EXPECT_EQ(lock->extend(10s).error().code(), errc::unknown);
    EXPECT_EQ(world.clock.now() - before, 1s);
}

// A bug in other libraries: they treat the lock as lost if one node is down during renewal.
TEST(Extend, R11_nodes_that_say_nothing_make_it_unknown_and_the_old_deadline_stands) {
    auto [world, locks, lock] = Holding{5};
    const auto until = lock->expires_at();
    world.hang(0);
    world.hang(1);
    world.refuse(2);
    const auto extended = lock->extend(20s);
    ASSERT_FALSE(extended);
    EXPECT_EQ(extended.error().code(), errc::unknown);
    EXPECT_EQ(lock->expires_at(), until);
    EXPECT_TRUE(lock->owns_lock());
    world.resume(0);
    world.clock.advance(100ms);
    EXPECT_TRUE(lock->extend(20s)) << "the extension must succeed once a quorum is back";
}

TEST(Extend, R12_a_key_that_vanished_on_a_minority_is_restored_with_our_token) {
    auto [world, locks, lock] = Holding{5};
    world.let_arrive();
    world.erase(0, "name");
    world.erase(3, "name");
    ASSERT_TRUE(lock->extend(10s));
    world.let_arrive();
    ASSERT_TRUE(lock->extend(10s)) << "this extension covers nodes that answered the first one too late";
    world.let_arrive();
    EXPECT_EQ(world.count_holding("name"), 5U);
    EXPECT_EQ(world.get(0, "name"), lock->token().str());
}

// A bug in other libraries: refreshing silently reacquires an expired lock.
TEST(Extend, R12_a_key_missing_on_a_quorum_is_a_loss_and_nothing_is_restored) {
    auto [world, locks, lock] = Holding{5};
    world.let_arrive();
    for (std::size_t i = 0; i < 3; ++i) world.erase(i, "name");
    const auto extended = lock->extend(10s);
    ASSERT_FALSE(extended);
    EXPECT_EQ(extended.error().code(), errc::lost);
    world.let_arrive();
    EXPECT_TRUE(world.handed("restore").empty());
    EXPECT_EQ(world.count_holding("name"), 2U);
}

TEST(Extend, R12_a_node_restored_does_not_count_in_that_round) {
    auto [world, locks, lock] = Holding{5};
    world.let_arrive();
    world.erase(0, "name");
    world.erase(1, "name");
    world.hang(2);  // two grant, two have no key, one is silent: unknown whether a quorum holds it
    const auto until = lock->expires_at();
    const auto extended = lock->extend(20s);
    ASSERT_FALSE(extended);
    EXPECT_EQ(extended.error().code(), errc::unknown);
    EXPECT_EQ(lock->expires_at(), until);
    EXPECT_TRUE(world.handed("restore").empty());
}

TEST(Extend, R12_another_clients_key_on_a_minority_is_left_alone) {
    auto [world, locks, lock] = Holding{5};
    world.let_arrive();
    world.put(0, "name", "another");
    for (int i = 0; i < 2; ++i) {
        ASSERT_TRUE(lock->extend(10s));
        world.let_arrive();
    }
    EXPECT_EQ(world.get(0, "name"), "another");
}

// A bug in other libraries: a renewal that races with unlock creates a lock that never expires.
TEST(Extend, R13_after_unlock_nothing_extends) {
    auto [world, locks, lock] = Holding{3};
    ASSERT_TRUE(lock->unlock());
    world.forget_handed();
    const auto extended = lock->extend(10s);
    ASSERT_FALSE(extended);
    EXPECT_EQ(extended.error().code(), errc::lost);
    EXPECT_TRUE(world.handed().empty());
}

TEST(Extend, R13_a_renewal_in_progress_when_unlock_begins_leaves_nothing_behind) {
    World world{3};
    HandDriven client{world};
    const auto lease = client.lock("name", {.ttl = 10s});
    lease->renewal = {10s, lease->acquired_at + 1h};
    client.keep(lease);
    for (std::size_t i = 0; i < 3; ++i) world.hang(i);
    client.pass(3500ms);
    ASSERT_EQ(world.handed("extend").size(), 3U);
    const auto unlock = client.start_unlock(lease);
    client.pass(1100ms);
    ASSERT_TRUE(unlock->is_done);
    EXPECT_FALSE(unlock->task.take());
    for (std::size_t i = 0; i < 3; ++i) world.resume(i);
    client.pass(5s);
    EXPECT_EQ(world.handed("extend").size(), 3U);
    EXPECT_TRUE(world.handed("restore").empty());
    EXPECT_EQ(world.count_holding("name"), 0U);
}

TEST(Extend, a_ttl_that_leaves_no_validity_is_refused_and_changes_nothing) {
    auto [world, locks, lock] = Holding{3};
    const auto until = lock->expires_at();
    world.forget_handed();
    for (const auto ttl : {0ms, -5ms, 2ms, std::chrono::milliseconds{8'761h}}) {
        const auto extended = lock->extend(ttl);
        ASSERT_FALSE(extended);
        EXPECT_EQ(extended.error().code(), errc::invalid_argument) << ttl.count();
        EXPECT_NE(extended.error().message().find(std::to_string(ttl.count()) + " ms"), std::string::npos);
    }
    EXPECT_EQ(lock->expires_at(), until);
    EXPECT_TRUE(world.handed().empty());
}

// The message must give the actual reason, not "the validity had ended" in every case.
TEST(Extend, R10_says_why_it_cannot_be_extended_any_more) {
    World world{3};
    auto locks = connected_to(world);
    const auto message_of = [](auto& lock) {
        auto extended = lock.extend(10s);
        return extended ? std::string{} : extended.error().message();
    };
    auto ended = locks.try_lock("ended", 10s);
    world.clock.advance(11s);
    EXPECT_NE(message_of(*ended).find("the validity of 'ended' had ended"), std::string::npos)
        << message_of(*ended);

    auto unlocked = locks.try_lock("unlocked", 10s);
    EXPECT_TRUE(unlocked->unlock());
    EXPECT_NE(message_of(*unlocked).find("'unlocked' was already released"), std::string::npos)
        << message_of(*unlocked);

    auto revoked = locks.try_lock("revoked", 10s);
    for (std::size_t i = 0; i < 3; ++i) world.erase(i, "revoked");
    EXPECT_FALSE(revoked->extend(10s));
    EXPECT_FALSE(revoked->owns_lock());
    EXPECT_NE(message_of(*revoked).find("Redis no longer has our lock on 'revoked'"), std::string::npos)
        << message_of(*revoked);
}

}  // namespace
}  // namespace redlock::test
