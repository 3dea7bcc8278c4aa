// SPDX-License-Identifier: Apache-2.0
// Tests when a waiter retries without a notice, on in-memory nodes that publish nothing.
#include <gtest/gtest.h>

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "unit/hand_driven.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

Options calling() {
    Options options = plain_options();
    options.notify = true;
    return options;
}

// Only with fencing does an extension shorten the keys.
Options calling_with_fencing() {
    Options options = calling();
    options.fencing = true;
    return options;
}

// Nodes whose holders publish no notice.
struct Uncalled {
    explicit Uncalled(const Options& options = calling()) : client{hearing(world), options} {}

    static World& hearing(World& world) {
        world.hears = true;
        return world;
    }
    void hold(const std::string& by, std::chrono::milliseconds ttl, const std::string& what = "name") {
        for (std::size_t i = 0; i < world.size(); ++i) world.put(i, what, by, ttl);
    }
    void give_up(const std::string& what = "name") {
        for (std::size_t i = 0; i < world.size(); ++i) world.erase(i, what);
    }
    // Returns how long the waiter takes to finish, up to `most`.
    template <class Waiter>
    Nanoseconds until_done(const Waiter& waiter, Nanoseconds most) {
        const auto began = world.clock.now();
        while (!waiter->is_done && world.clock.now() - began < most) client.pass(1ms);
        return world.clock.now() - began;
    }
    [[nodiscard]] std::size_t attempts() const { return world.handed_to(0, "acquire").size(); }

    World world{3};
    HandDriven client;
};

template <class Waiter>
bool got_it(const Waiter& waiter) {
    return waiter->is_done && waiter->task.take();
}

// A waiter enters the queues as soon as its subscriptions exist, not after its first delay.
TEST(WaitingLooks, R8_a_waiter_joins_the_queues_before_its_first_delay_ends) {
    Options options = calling();
    options.retry.decide = [](std::uint32_t, const Failure&) { return 10s; };
    Uncalled nodes{options};
    nodes.world.hears = false;
    nodes.hold("another", 1h);
    const auto waiter = nodes.client.start_lock("name", {.wait = forever});
    for (int i = 0; i < 100 && !nodes.world.listens; ++i) nodes.client.pass(1ms);
    ASSERT_TRUE(nodes.world.listens);
    nodes.client.pass(3ms);
    EXPECT_EQ(nodes.world.handed_to(0, "enlist").size(), 0U);
    nodes.world.hears = true;
    nodes.client.pass(10ms);
    EXPECT_GE(nodes.world.handed_to(0, "enlist").size(), 1U);
    EXPECT_EQ(nodes.attempts(), 1U) << "joining the queue must not cause another attempt";
    nodes.give_up();
    nodes.until_done(waiter, 20s);
    EXPECT_TRUE(got_it(waiter));
}

// The reply to a plain SET does not say how long the holder has left; the reply to an enlist does.
TEST(WaitingLooks, retries_when_the_holders_lease_ends_with_and_without_fencing) {
    for (const bool fencing : {false, true}) {
        Options options = calling();
        options.fencing = fencing;
        Uncalled nodes{options};
        nodes.hold("another", 200ms);
        const auto waiter = nodes.client.start_lock("name", {.wait = 10s});
        EXPECT_LT(nodes.until_done(waiter, 5s), 215ms) << fencing;
        EXPECT_TRUE(got_it(waiter)) << fencing;
    }
}

// One node of five has a leftover key with a long ttl, which must not matter.
TEST(WaitingLooks, retries_when_a_quorum_becomes_free) {
    Uncalled nodes;
    nodes.hold("another", 200ms);
    nodes.world.put(2, "name", "left over", 1h);
    const auto waiter = nodes.client.start_lock("name", {.wait = 10s});
    EXPECT_LT(nodes.until_done(waiter, 5s), 215ms);
    EXPECT_TRUE(got_it(waiter));
}

// The longest-waiting waiter goes first even without a notice: its attempt ends before the next one begins.
TEST(WaitingLooks, waiters_retry_in_queue_order_when_a_lease_expires) {
    constexpr Nanoseconds round = 2ms;
    std::vector<Nanoseconds> looks;
    for (const std::int64_t rank : {0, 1, 2, 1000}) {
        Uncalled nodes;
        nodes.hold("another", 200ms);
        for (std::size_t i = 0; i < 3; ++i) {
            nodes.world[i]->round_trip = round;
            nodes.world[i]->says = [rank](const Request& request) -> std::optional<ModelReply> {
                if (kind_of(request) != "enlist") return std::nullopt;
                return ModelReply::numbers({1, 200, rank, 7});
            };
        }
        const auto waiter = nodes.client.start_lock("name", {.wait = 10s});
        looks.push_back(nodes.until_done(waiter, 1s));
        EXPECT_TRUE(got_it(waiter));
    }
    EXPECT_GT(looks[1], looks[0] + round);
    EXPECT_GT(looks[2], looks[1] + round);
    EXPECT_LT(looks[3], 500ms) << "the delay must be capped, however many waiters are ahead";
}

// If the first waiter tried only at the end of its wait, the waiters after it would time out on a free lock.
TEST(WaitingLooks, retries_early_enough_for_the_waiters_behind_it) {
    for (const auto first_wait : {3s, 7s, 3600s}) {
        const auto wait = first_wait == 7s ? 7s : 3s;
        Uncalled nodes;
        nodes.hold("another", 1h);
        const auto first = nodes.client.start_lock("name", {.wait = first_wait});
        const auto second = nodes.client.start_lock("name", {.wait = wait});
        nodes.client.pass(wait - 1100ms);
        nodes.give_up();
        nodes.until_done(first, 1s);
        ASSERT_TRUE(first->is_done) << first_wait.count();
        auto held = first->task.take();
        ASSERT_TRUE(held) << first_wait.count();
        const auto unlock = nodes.client.start_unlock(*held);
        nodes.until_done(second, 1s);
        EXPECT_TRUE(got_it(second)) << first_wait.count();
    }
}

// Otherwise waiters would time out while clients that poll keep getting the lock.
TEST(WaitingLooks, R8_follows_the_retry_policy_once_the_holder_changes_without_a_notice) {
    Uncalled nodes;
    nodes.world.jitter = 255;
    nodes.hold("another", 1h);
    const auto waiter = nodes.client.start_lock("name", {.wait = forever});
    nodes.client.pass(50ms);
    nodes.hold("a third", 1h);
    nodes.client.pass(700ms);  // one attempt, which sees the new holder
    nodes.world.forget_handed();
    nodes.client.pass(5s);
    EXPECT_GE(nodes.attempts(), 9U) << "the waiter must retry at least every 500 ms";
    nodes.give_up();
    EXPECT_LE(nodes.until_done(waiter, 5s), 510ms);
    const auto unlock = nodes.client.start_unlock(waiter->task.take().value());
    nodes.client.pass(10ms);
    nodes.hold("another", 1h);
    nodes.world.forget_handed();
    const auto next = nodes.client.start_lock("name", {.wait = forever});
    nodes.client.pass(5s);
    EXPECT_GE(nodes.attempts(), 9U) << "later waiters must poll at the same rate";
    nodes.give_up();
    nodes.until_done(next, 5s);
    EXPECT_TRUE(got_it(next));
}

// The manual advises this while old code polls for a busy lock, which is free only for moments.
TEST(WaitingLooks, a_short_retry_cap_finds_a_short_gap_between_holders_that_poll) {
    Options options = calling();
    options.retry = {.base = 2ms, .cap = 2ms};
    Uncalled nodes{options};
    nodes.world.jitter = 255;
    nodes.hold("another", 1h);
    const auto waiter = nodes.client.start_lock("name", {.wait = forever});
    nodes.client.pass(50ms);
    nodes.hold("a third", 1h);
    nodes.client.pass(700ms);
    nodes.give_up();
    EXPECT_LE(nodes.until_done(waiter, 5s), 5ms);
    EXPECT_TRUE(got_it(waiter));
}

TEST(WaitingLooks, R8_backs_off_while_the_holder_stays_the_same) {
    Uncalled nodes;
    nodes.hold("another", 1h);
    const auto waiter = nodes.client.start_lock("name", {.wait = forever});
    nodes.client.pass(600ms);
    EXPECT_GE(nodes.attempts(), 2U);
    nodes.client.pass(5s);
    nodes.world.forget_handed();
    nodes.client.pass(20s);
    EXPECT_LE(nodes.attempts(), 11U);
    EXPECT_GE(nodes.attempts(), 9U);
    nodes.give_up();
    nodes.until_done(waiter, 5s);
    EXPECT_TRUE(got_it(waiter));
}

// RetryPolicy::decide is documented as the delay before the next attempt.
TEST(WaitingLooks, R8_retries_when_decide_says_so) {
    Options options = calling();
    options.retry.decide = [](std::uint32_t, const Failure&) { return std::optional{70ms}; };
    Uncalled nodes{options};
    nodes.hold("another", 1h);
    const auto waiter = nodes.client.start_lock("name", {.wait = forever});
    nodes.client.pass(50ms);
    nodes.world.forget_handed();
    nodes.client.pass(750ms);
    EXPECT_GE(nodes.attempts(), 9U);
    EXPECT_LE(nodes.attempts(), 11U);
    nodes.give_up();
    EXPECT_LE(nodes.until_done(waiter, 5s), 80ms);
    EXPECT_TRUE(got_it(waiter));
}

// The holder shortens its lease. The waiter must not wait for the old deadline and time out on a free lock.
TEST(WaitingLooks, R8_retries_early_if_a_local_holder_shortens_its_lease) {
    Uncalled nodes{calling_with_fencing()};
    const auto held = nodes.client.lock("name", {.ttl = 60s});
    ASSERT_TRUE(held);
    const auto waiter = nodes.client.start_lock("name", {.wait = 15s});
    nodes.client.pass(10ms);
    const auto first = nodes.client.start_lock("name", {.wait = 100ms});  // so that the holder is known
    nodes.client.pass(200ms);
    ASSERT_TRUE(first->is_done);
    const auto extension = nodes.client.start_extend(held, 100ms);
    EXPECT_LE(nodes.until_done(waiter, 20s), 1s);
    EXPECT_TRUE(got_it(waiter));
}

TEST(WaitingLooks, R8_retries_early_if_the_previous_local_waiter_shortens_its_lease) {
    Uncalled nodes{calling_with_fencing()};
    nodes.hold("another", 50ms);
    const auto first = nodes.client.start_lock("name", {.ttl = 60s, .wait = 10s});
    const auto second = nodes.client.start_lock("name", {.ttl = 60s, .wait = 15s});
    nodes.until_done(first, 1s);
    ASSERT_TRUE(first->is_done);
    const auto held = first->task.take().value();
    nodes.client.pass(50ms);
    const auto extension = nodes.client.start_extend(held, 100ms);
    EXPECT_LE(nodes.until_done(second, 20s), 1s);
    EXPECT_TRUE(got_it(second));
}

TEST(WaitingLooks, R8_gives_up_on_silent_nodes_after_wait_unreachable) {
    Options options = calling();
    options.retry = {.base = 3s, .cap = 3s, .multiplier = 1.0};
    options.node_timeout = 50ms;
    Uncalled nodes{options};
    nodes.world.jitter = 255;
    for (std::size_t i = 0; i < 3; ++i) nodes.world.hang(i);
    const auto waiter = nodes.client.start_lock("name", {.wait = 10s, .wait_unreachable = 100ms});
    const auto behind = nodes.client.start_lock("name", {.wait = 10s, .wait_unreachable = 300ms});
    EXPECT_LE(nodes.until_done(waiter, 5s), 155ms);
    ASSERT_TRUE(waiter->is_done);
    EXPECT_EQ(waiter->task.take().error().code(), errc::unreachable);
    EXPECT_LE(nodes.until_done(behind, 5s), 255ms);
    ASSERT_TRUE(behind->is_done);
    EXPECT_EQ(behind->task.take().error().code(), errc::unreachable);
}

// While a waiter waits for a holder, it does not ask the nodes, which is not the same as the nodes being
// silent. Otherwise a limit of 0 would end the wait after one contended attempt, and 1 ms would cause
// hundreds of attempts.
TEST(WaitingLooks, R8_silence_is_counted_from_an_attempt_that_nobody_answers) {
    for (const auto limit : {0ms, 1ms}) {
        Uncalled nodes;
        nodes.hold("another", 1h);
        const auto waiter = nodes.client.start_lock("name", {.wait = 10s, .wait_unreachable = limit});
        const auto behind = nodes.client.start_lock("name", {.wait = 10s, .wait_unreachable = limit});
        nodes.client.pass(700ms);
        EXPECT_FALSE(waiter->is_done || behind->is_done) << limit.count();
        EXPECT_LE(nodes.attempts(), 4U);
        for (std::size_t i = 0; i < 3; ++i) nodes.world.hang(i);
        EXPECT_LE(nodes.until_done(waiter, 5s), 1s + plain_options().node_timeout)
            << "the waiter must give up at its next attempt";
        ASSERT_TRUE(waiter->is_done);
        EXPECT_EQ(waiter->task.take().error().code(), errc::unreachable);
        EXPECT_LE(nodes.until_done(behind, 5s), plain_options().node_timeout + 1ms);
        ASSERT_TRUE(behind->is_done);
        EXPECT_EQ(behind->task.take().error().code(), errc::unreachable);
    }
}

// The waiter is queued behind another one with a long wait.
TEST(WaitingLooks, R8_wait_unreachable_also_limits_a_waiter_that_is_not_first) {
    Uncalled nodes;
    nodes.hold("another", 1h);
    for (std::size_t i = 0; i < 3; ++i) nodes.world.hang(i);
    const auto first = nodes.client.start_lock("name", {.wait = 20s});
    const auto behind = nodes.client.start_lock("name", {.wait = 20s, .wait_unreachable = 100ms});
    EXPECT_LE(nodes.until_done(behind, 25s), 105ms);
    ASSERT_TRUE(behind->is_done);
    EXPECT_EQ(behind->task.take().error().code(), errc::unreachable);
    nodes.until_done(first, 25s);
    EXPECT_TRUE(first->is_done);
}

// A waiter that leaves at once must not keep later waiters from learning that the nodes are silent.
TEST(WaitingLooks, R8_all_later_waiters_learn_of_silent_nodes) {
    Uncalled nodes;
    nodes.hold("another", 1h);
    const auto first = nodes.client.start_lock("name", {.wait = 20s});
    nodes.client.pass(10ms);
    for (std::size_t i = 0; i < 3; ++i) nodes.world.hang(i);
    const auto second = nodes.client.start_lock("name", {.wait = 20s, .wait_unreachable = 0ms});
    const auto third = nodes.client.start_lock("name", {.wait = 20s, .wait_unreachable = 0ms});
    const auto fourth = nodes.client.start_lock("name", {.wait = 20s, .wait_unreachable = 0ms});
    nodes.until_done(second, 5s);
    EXPECT_TRUE(second->is_done && third->is_done && fourth->is_done);
    EXPECT_FALSE(first->is_done);
}

// The holder does not ask the nodes, and the waiters after it must not mistake that for silence.
TEST(WaitingLooks, R8_the_silence_ends_when_a_waiter_gets_the_lock) {
    Uncalled nodes;
    for (std::size_t i = 0; i < 3; ++i) nodes.world.hang(i);
    const auto first = nodes.client.start_lock("name", {.ttl = 60s, .wait = 50s});
    const auto second = nodes.client.start_lock("name", {.wait = 50s, .wait_unreachable = 3s});
    nodes.client.pass(1010ms);  // longer than an attempt waits
    ASSERT_FALSE(first->is_done);
    for (std::size_t i = 0; i < 3; ++i) nodes.world.resume(i);
    nodes.until_done(first, 900ms);
    ASSERT_TRUE(first->is_done);
    EXPECT_TRUE(first->task.take());
    nodes.client.pass(5s);
    EXPECT_FALSE(second->is_done);
    nodes.until_done(second, 60s);
}

// Hung nodes must not end the wait early.
TEST(WaitingLooks, R8_retries_until_its_wait_ends_if_nodes_hang) {
    Options options = calling();
    options.node_timeout = 300ms;
    Uncalled nodes{options};
    nodes.world.jitter = 0;
    for (std::size_t i = 0; i < 3; ++i) nodes.world.hang(i);
    const auto waiter = nodes.client.start_lock("name", {.wait = 700ms});
    nodes.client.pass(650ms);  // two attempts
    for (std::size_t i = 0; i < 3; ++i) nodes.world.resume(i);
    nodes.client.pass(51ms);
    EXPECT_TRUE(got_it(waiter));
}

// The timer for the last attempt fires late.
TEST(WaitingLooks, R8_makes_a_last_attempt_even_if_its_timer_is_late) {
    Uncalled nodes;
    nodes.hold("another", 1h);
    const auto waiter = nodes.client.start_lock("name", {.wait = 1s});
    nodes.client.pass(980ms);
    nodes.give_up();
    nodes.world.clock.advance(17ms);
    nodes.client.pass(2ms);
    EXPECT_TRUE(got_it(waiter));
}

// Attempts that split the vote and are undone must not be mistaken for holders that publish no notice.
// Otherwise the contenders poll, and none gets a quorum as long as two of five nodes hang.
TEST(WaitingLooks, R8_backs_off_while_other_attempts_split_the_votes) {
    Uncalled nodes;
    const auto waiter = nodes.client.start_lock("name", {.wait = forever});
    for (int turn = 0; turn < 200; ++turn) {
        for (std::size_t i = 0; i < nodes.world.size(); ++i) {
            nodes.world.erase(i, "name");
            nodes.world.put(i, "name", std::to_string(turn) + "/" + std::to_string(i), 2s);
        }
        nodes.client.pass(20ms);
    }
    EXPECT_LE(nodes.attempts(), 8U);
    nodes.until_done(waiter, 10s);
    EXPECT_TRUE(got_it(waiter));
}

// "a\0b" is one name, and "a", "b" are two.
TEST(WaitingLooks, a_name_may_have_a_zero_byte_and_is_not_two_names) {
    Uncalled nodes;
    nodes.hold("another", 1h, "a");
    const auto both = nodes.client.start_lock_all({"a", "b"}, {.wait = forever});
    nodes.client.pass(20ms);
    const auto one = nodes.client.start_lock(std::string{"a\0b", 3}, {.wait = forever});
    nodes.client.pass(20ms);
    EXPECT_TRUE(got_it(one));
    nodes.give_up("a");
    nodes.until_done(both, 5s);
    EXPECT_TRUE(got_it(both));
}

}  // namespace
}  // namespace redlock::test
