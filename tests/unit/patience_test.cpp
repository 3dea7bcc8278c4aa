// SPDX-License-Identifier: Apache-2.0
// Tests how long rounds wait: for far nodes, through a stall, and beside a node that hangs.
#include <gmock/gmock.h>

#include <cstddef>
#include <initializer_list>
#include <stdexcept>
#include <string>

#include "redlock/detail/nodes/patience.hpp"
#include "unit/hand_driven.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;

/// Three nodes, and a stopwatch on their clock.
struct Patient : testing::Test {
    /// Moves a node, as the next login will find it.
    void place(std::size_t node, Nanoseconds round_trip) {
        world[node]->round_trip = round_trip;
        world[node]->info.round_trip = round_trip;
    }
    void place_all(Nanoseconds round_trip) {
        for (std::size_t i = 0; i < world.size(); ++i) place(i, round_trip);
    }
    void hang_all() {
        for (std::size_t i = 0; i < world.size(); ++i) world.hang(i);
    }

    /// Returns how long a call takes to fail.
    Nanoseconds time_to_fail(ScriptedRedlock& locks, const LockOptions& how) {
        const auto before = world.clock.now();
        const auto lock = locks.lock("name", how);
        EXPECT_FALSE(lock);
        message = lock ? "" : lock.error().message();
        return world.clock.now() - before;
    }

    World world{3};
    Options options = plain_options();
    std::string message;  ///< of the last failure
};

TEST_F(Patient, R54_depends_on_the_options_and_the_ttl) {
    const auto of = [&](detail::Patience patience) { return patience.for_quorum(options); };
    EXPECT_EQ(of({}), 1s);
    EXPECT_EQ(of({1min}), 1s);
    EXPECT_EQ(of({.ttl = 1min, .has_wait = true}), 1s);
    EXPECT_EQ(of({3s}), 300ms);
    EXPECT_EQ(of({100ms}), 50ms);
    options.node_timeout = 20ms;
    EXPECT_EQ(of({1min}), 1s);
    options.quorum_timeout = 3s;
    EXPECT_EQ(of({1min}), 3s);
    EXPECT_EQ(of({10s}), 1s);
    options.quorum_timeout = 1ms;
    EXPECT_EQ(of({1min}), 20ms);
    options.quorum_timeout.reset();
    EXPECT_EQ(of({1min}), 1s);
    options.quorum_timeout = 0ms;
    EXPECT_THROW(options.validate(), std::invalid_argument);
}

TEST_F(Patient, R54_far_nodes_serve_every_call_without_a_setting) {
    place_all(110ms);
    options.fencing = true;
    auto locks = connect_to(world, options);
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_TRUE(lock->extend(20s));
    EXPECT_EQ(locks.nodes().at(2).state, NodeStatus::State::up);
    auto adopted = locks.adopt(lock->detach(), 10s);
    ASSERT_TRUE(adopted) << adopted.error().message();
    EXPECT_TRUE(adopted->unlock());
    EXPECT_TRUE(got(locks.lock("name", {.wait = 1ms}))) << "a short wait is no worse than none";
}

TEST_F(Patient, R54_grows_with_an_extension) {
    place_all(110ms);
    auto locks = connect_to(world, options);
    auto lock = locks.try_lock("name", 1200ms).value();
    ASSERT_TRUE(lock.extend(1min));
    place_all(130ms);
    EXPECT_TRUE(lock.unlock());
}

TEST_F(Patient, R54_a_timeout_names_the_round_trip_of_the_nearest_quorum) {
    place_all(200us);
    place(2, 110ms);
    auto locks = connected_to(world, options);
    hang_all();
    EXPECT_EQ(time_to_fail(locks, {.ttl = 1min}), 1s);
    EXPECT_THAT(message, HasSubstr("no decision within 1000 ms, and the best recent round trip is 0.20 ms: "
                                   "check Redis, its disk if it has appendonly on, and the network, or raise "
                                   "Options::quorum_timeout ["));
}

TEST_F(Patient, R54_a_far_node_takes_the_place_of_a_near_one) {
    place(2, 110ms);
    auto locks = connected_to(world, options);
    world.put(0, "name", "a leftover");
    EXPECT_TRUE(got(locks.try_lock("name", 10s)));
    world[0]->says = [](const Request&) { return ModelReply::error("OOM the memory is full"); };
    EXPECT_TRUE(got(locks.try_lock("other", 10s)));
    world.refuse(0);
    EXPECT_TRUE(got(locks.try_lock("third", 10s)));
}

TEST_F(Patient, R54_a_route_that_has_become_longer_fails_no_call) {
    auto locks = connected_to(world, options);
    for (std::size_t i = 0; i < 3; ++i) world[i]->round_trip = 110ms;
    for (int i = 0; i < 20; ++i) EXPECT_TRUE(got(locks.try_lock("name", 10s))) << i;
}

TEST_F(Patient, R54_does_not_take_a_stall_for_distance) {
    place_all(200us);
    auto locks = connected_to(world, options);
    hang_all();
    for (int i = 0; i < 10; ++i) time_to_fail(locks, {});
    world.clock.advance(500ms);
    for (std::size_t i = 0; i < 3; ++i) world.resume(i);
    locks.run_for(1ms);
    hang_all();
    EXPECT_EQ(time_to_fail(locks, {}), 1s);
    EXPECT_THAT(message, HasSubstr("the best recent round trip is 0.20 ms"));
    EXPECT_EQ(time_to_fail(locks, {}), 50ms) << "far nodes would get two round trips";
}

TEST_F(Patient, R54_a_waiting_call_and_a_renewal_ride_out_a_stall) {
    HandDriven client{world};
    const auto held = client.lock("held", {.ttl = 9s});
    held->renewal = {9s, held->acquired_at + 1h};
    client.keep(held);
    client.pass(2900ms);
    world.forget_handed();
    hang_all();
    const auto waiter = client.start_lock("name", {.wait = 10s});
    client.pass(600ms);
    for (std::size_t i = 0; i < 3; ++i) world.resume(i);
    client.pass(5ms);
    ASSERT_TRUE(waiter->is_done);
    EXPECT_TRUE(waiter->task.take());
    EXPECT_EQ(world.handed_to(0, "acquire").size(), 1U);
    EXPECT_GT(held->remaining(world.clock.point()), 8s);
}

TEST_F(Patient, R54_only_the_first_calls_of_an_outage_wait_long) {
    options.quorum_timeout = 700ms;
    auto locks = connected_to(world, options);
    hang_all();
    EXPECT_EQ(time_to_fail(locks, {.wait = 100ms}), 100ms) << "a wait bounds its call";
    EXPECT_EQ(time_to_fail(locks, {}), 700ms);
    EXPECT_EQ(time_to_fail(locks, {}), 50ms);
}

TEST_F(Patient, R54_after_a_quorum_has_answered_the_others_get_node_timeout) {
    options.quorum_timeout = 700ms;
    auto locks = connected_to(world, options);
    world.put(0, "name", "another");
    world.hang(2);
    EXPECT_EQ(time_to_fail(locks, {}), 50ms);
}

TEST_F(Patient, R54_a_waiting_call_does_not_wait_for_a_node_that_has_long_hung) {
    options.node_timeout = 3s;
    options.retry = {.base = 1ms, .cap = 1ms};
    auto locks = connected_to(world, options);
    world.hang(0);
    EXPECT_TRUE(got(locks.try_lock("other", 1min)));
    world.clock.advance(4s);
    for (const std::string name : {"a", "b", "c", "d", "e", "f"}) {  // the name picks the arbiter
        world.put(1, name, "a leftover", 30ms);
        const auto before = world.clock.now();
        EXPECT_TRUE(got(locks.lock(name, {.ttl = 1min, .wait = 20s})));
        EXPECT_LT(world.clock.now() - before, 40ms) << name;
    }
}

TEST_F(Patient, R55_a_silent_arbiter_does_not_make_the_nodes_unreachable) {
    options.retry = {.base = 1ms, .cap = 1ms};
    for (std::size_t silent = 0; silent < 3; ++silent) {
        World nodes{3};
        HandDriven client{nodes, options};
        const std::size_t denying = (silent + 1) % 3;
        nodes[denying]->round_trip = 5ms;
        nodes.put(denying, "name", "a leftover", 4ms);
        nodes.put(silent, "name", "a leftover", 4ms);
        const auto waiter = client.start_lock("name", {.wait = 10s, .wait_unreachable = 0ms});
        client.pass(3ms);
        nodes.hang(silent);
        client.pass(200ms);
        ASSERT_TRUE(waiter->is_done) << silent;
        EXPECT_TRUE(waiter->task.take()) << silent;
    }
}

TEST_F(Patient, R55_wait_unreachable_also_holds_behind_a_patient_call) {
    HandDriven client{world};
    hang_all();
    const auto first = client.start_lock("name", {.wait = 2s});
    const auto second = client.start_lock("name", {.wait = 2s, .wait_unreachable = 100ms});
    const auto alone = client.start_lock("other", {.wait = 2s, .wait_unreachable = 100ms});
    client.pass(90ms);
    EXPECT_FALSE(second->is_done || alone->is_done);
    client.pass(70ms);
    ASSERT_TRUE(second->is_done && alone->is_done);
    EXPECT_EQ(second->task.take().error(), errc::unreachable);
    client.pass(2s);
}

TEST_F(Patient, R55_nodes_that_refuse_do_not_end_a_wait_early) {
    options.node_timeout = 500ms;
    auto locks = connected_to(world, options);
    for (std::size_t i = 0; i < 3; ++i) world.refuse(i);
    EXPECT_GT(time_to_fail(locks, {.wait = 2s}), 1990ms);
}

TEST_F(Patient, R55_a_waiter_without_time_for_an_attempt_starts_none) {
    options.pass_limit = 0ms;
    HandDriven client{world, options};
    const auto held = client.lock("name", {});
    for (std::size_t i = 0; i < 3; ++i) world[i]->round_trip = 30ms;
    for (int i = 0; i < 4; ++i) {  // so that the client knows the distance
        const auto extension = client.start_extend(held, 1min);
        client.pass(40ms);
    }
    const auto holder = client.start_lock("hot", {.wait = 1s});
    const auto late = client.start_lock("hot", {.wait = 520ms});
    const auto next = client.start_lock("hot", {.wait = 1s});
    client.pass(500ms);
    world.forget_handed();
    const auto unlock = client.start_unlock(holder->task.take().value());
    client.pass(35ms);
    ASSERT_TRUE(late->is_done && next->is_done);
    EXPECT_EQ(late->task.take().error(), errc::contended);
    EXPECT_TRUE(next->task.take());
    EXPECT_EQ(world.handed_to(0, "acquire").size(), 1U);
}

TEST_F(Patient, R38_a_lock_from_far_nodes_is_passed_on_too) {
    HandDriven client{world};
    for (std::size_t i = 0; i < 3; ++i) world[i]->round_trip = 80ms;
    const auto first = client.start_lock("name", {.wait = 1s});
    const auto second = client.start_lock("name", {.wait = 1s});
    client.pass(100ms);
    const auto unlock = client.start_unlock(first->task.take().value());
    client.pass(1ms);
    EXPECT_TRUE(second->is_done);
    client.pass(1s);
}

TEST_F(Patient, R57_an_unread_reply_hides_no_restart) {
    auto locks = connected_to(world, options);
    auto held = locks.try_lock("held", 1min);
    world[2]->round_trip = 20ms;
    ASSERT_TRUE(held->extend(2min));
    world.clock.advance(1s);
    world.restart_empty(2);
    world.put(0, "name", "a leftover");
    const auto lock = locks.lock("name", {.ttl = 10s});
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_EQ(world.handed_to(1, "acquire").size(), 2U) << "the first attempt must succeed";
}

TEST_F(Patient, a_timeout_names_the_round_trip_and_the_option_that_helps) {
    place_all(110ms);
    auto locks = connect_to(world, options);
    time_to_fail(locks, {.ttl = 800ms});
    EXPECT_THAT(message, HasSubstr("within 80 ms, and the best recent round trip is 110.00 ms"));
    EXPECT_THAT(message, HasSubstr("or raise the ttl, of which a round gets a tenth"));
    locks.run_for(1s);
    hang_all();
    EXPECT_EQ(time_to_fail(locks, {.wait = 400ms}), 400ms) << "a wait bounds its call on far nodes too";
    EXPECT_THAT(message, HasSubstr("or raise LockOptions::wait"));
    time_to_fail(locks, {});
    EXPECT_THAT(message, HasSubstr("or raise Options::quorum_timeout, and the ttl to ten times that"));
    EXPECT_EQ(time_to_fail(locks, {}), 220ms);
    EXPECT_THAT(
        message,
        HasSubstr(
            " s, so attempts fail early: check Redis, its disk if it has appendonly on, and the network ["));
}

TEST_F(Patient, a_timeout_in_an_outage_names_the_outage_and_not_its_own_short_wait) {
    auto locks = connected_to(world, options);
    hang_all();
    EXPECT_EQ(time_to_fail(locks, {.ttl = 30s}), 1s);
    EXPECT_THAT(message, HasSubstr("no decision within 1000 ms"));
    EXPECT_EQ(time_to_fail(locks, {.ttl = 30s}), 50ms);
    EXPECT_THAT(message, HasSubstr("no answer for 1.1 s"));
    for (const LockOptions& how : {LockOptions{.ttl = 500ms}, LockOptions{.wait = 1500ms},
                                   LockOptions{.wait = forever, .wait_unreachable = 1s}}) {
        time_to_fail(locks, how);
        EXPECT_THAT(message, testing::ContainsRegex("no answer for [0-9.]+ s, so attempts fail early"));
    }
}

TEST_F(Patient, R54_a_node_timeout_does_not_shorten_the_patience) {
    options.node_timeout = 60ms;
    auto locks = connected_to(world, options);
    hang_all();
    EXPECT_EQ(time_to_fail(locks, {}), 1s);
    EXPECT_THAT(message, HasSubstr("or raise Options::quorum_timeout"));
}

TEST_F(Patient, contended_says_how_long_the_lease_lasts_also_in_the_local_queue) {
    options.fencing = true;
    auto locks = connected_to(world, options);
    const auto held = locks.lock("name", {.ttl = 10s, .wait = 1s});
    time_to_fail(locks, {});
    EXPECT_THAT(message, HasSubstr("contended: 'name', held for another 10.0 s"));
    const auto queued = locks.lock("name", {.wait = 1s});
    EXPECT_THAT(queued.error().message(), HasSubstr("itself holds 'name', held for another 8.9 s"));
    EXPECT_GT(queued.error().holder_remaining(), 8800ms);
}

struct LateQuorum : testing::Test {
    /// Starts a call while a quorum hangs, and lets it answer after `time`. Returns true if it succeeds.
    template <class Start>
    bool survives(Nanoseconds time, const Start& start) {
        for (const std::size_t node : {1U, 2U}) world.hang(node);
        const auto call = start();
        client.pass(time);
        for (const std::size_t node : {1U, 2U}) world.resume(node);
        client.pass(10ms);
        return call->task.take().has_value();
    }

    [[nodiscard]] auto a_try(std::chrono::milliseconds ttl = 10s) {
        return [this, ttl] { return client.start_lock(std::to_string(++tries), {.ttl = ttl}); };
    }

    World world{3};
    HandDriven client{world};
    int tries = 0;
};

TEST_F(LateQuorum, R54_every_call_rides_out_a_stall) {
    EXPECT_TRUE(survives(990ms, a_try()));
    const auto lease = client.lock("held", {});
    EXPECT_TRUE(survives(990ms, [&] { return client.start_extend(lease, 10s); }));
    EXPECT_TRUE(survives(990ms, [&] { return client.start_unlock(lease); }));
}

TEST_F(LateQuorum, R54_a_call_waits_at_most_a_second_and_a_tenth_of_its_ttl) {
    EXPECT_FALSE(survives(1010ms, a_try(1min)));
    EXPECT_FALSE(survives(1010ms, a_try(1min)));
    EXPECT_TRUE(survives(190ms, a_try(2s)));
    EXPECT_FALSE(survives(210ms, a_try(2s)));
}

TEST_F(LateQuorum, R54_later_calls_of_an_outage_still_fail_quickly) {
    world.hang(1);
    world.hang(2);
    const auto first = a_try()();
    client.pass(1100ms);
    EXPECT_FALSE(survives(55ms, a_try()));
}

}  // namespace
}  // namespace redlock::test
