// SPDX-License-Identifier: Apache-2.0
// Tests the head starts that a process gives and asks for (R74), on in-memory nodes.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "unit/hand_driven.hpp"

namespace redlock::test {
namespace {

Options with_rivals(std::chrono::milliseconds pass_limit = 0ms, double poll_share = 0) {
    Options options;
    options.pass_limit = pass_limit;
    options.fencing = pass_limit == 0ms;  // a first lease has no fencing token to pass on
    options.poll_share = poll_share;
    return options;
}

// The reply to a release that has notified a writer of another process.
ModelReply notified(std::chrono::milliseconds head_start) {
    return ModelReply::numbers(
        {1, 0xabc, 0, static_cast<std::int64_t>(detail::waiter_number(1, head_start)), 1, 1});
}

// The nodes are 6 ms away, and this process holds "name". Each release notifies a rival, which does nothing
// by itself.
class Rivals : public testing::Test {
   public:
    static constexpr auto round_trip = 6ms;

    explicit Rivals(const Options& options = with_rivals()) : client{world, options} {
        world.hears = true;
        for (std::size_t i = 0; i < 3; ++i) {
            world[i]->round_trip = round_trip;
            world[i]->says = [this, i](const Request& request) -> std::optional<ModelReply> {
                if (kind_of(request) == "enlist" && ahead > 0) return ModelReply::numbers({1, 0, ahead, 7});
                if (kind_of(request) != "release" || !has_rival || world.get(i, "name") != token_of(request))
                    return std::nullopt;
                world.erase(i, "name");
                return notified(asked);
            };
        }
        held = client.lock("name", {.wait = forever});
    }

    template <class Condition>
    void pass_until(const Condition& holds) {
        for (int ms = 0; ms < 5000 && !holds(); ++ms) client.pass(1ms);
        EXPECT_TRUE(holds());
    }
    void start_next(std::chrono::milliseconds wait = 4s) { next = client.start_lock("name", {.wait = wait}); }
    void start_release() {
        world.forget_handed();
        release = client.start_unlock(held);
    }
    void unlock() {
        start_release();
        pass_until([&] { return release->is_done; });
    }
    void await_enlist(std::size_t count = 1) {
        pass_until([&] { return world.handed_to(0, "enlist").size() >= count; });
        client.pass(round_trip + 1ms);
    }

    // Waits until the next call holds the lock. Returns the ms from the release to its first attempt.
    std::int64_t await_next() {
        pass_until([&] { return release->is_done && next->is_done; });
        held = next->task.take().value();
        return (world.handed_to(0, "acquire").at(0).at - world.handed_to(0, "release").at(0).at) / 1ms;
    }

    // The next call waits already when the holder unlocks.
    std::int64_t change_holder() {
        start_next();
        client.pass(2ms);
        start_release();
        return await_next();
    }

    [[nodiscard]] std::string last_number() const {
        const auto enlists = world.handed_to(0, "enlist");
        const std::string name = enlists.at(enlists.size() - 1).token();
        return name.substr(name.find(' ') + 1);
    }
    [[nodiscard]] std::int64_t last_asked_ms() const {
        return std::stoll(last_number()) / detail::serial_numbers;
    }
    void notify(std::size_t nodes = 3) {
        const std::string notice = last_number() + " name";
        for (std::size_t i = 0; i < nodes; ++i) client.notify(i, notice);
    }
    void rival_locks() {
        for (std::size_t i = 0; i < 3; ++i) world.put(i, "name", "rival", 1h);
    }
    void rival_unlocks() {
        for (std::size_t i = 0; i < 3; ++i) world.erase(i, "name");
        notify();
    }

    bool has_rival = true;
    std::chrono::milliseconds asked = 100ms;  // by the rival
    std::int64_t ahead = 0;  // the waiters that an enlist finds in the queue of the free resource
    World world{3};
    HandDriven client;
    HandDriven::LeasePtr held;
    HandDriven::StartedPtr<Result<void>> release;
    HandDriven::StartedPtr<Result<HandDriven::LeasePtr>> next;
};

// The release and a last look at the nodes add a round trip each.
testing::AssertionResult is_head_start_of(std::chrono::milliseconds wanted, std::int64_t free_ms) {
    return testing::AssertionResult{free_ms >= wanted.count() && free_ms <= wanted.count() + 16}
           << "the lock was left free for " << free_ms << " ms";
}

// This mimics leaving a scope, which does not wait for a reply. The first release reveals the rivals.
TEST_F(Rivals, R74_come_before_a_holder_that_locks_again_right_after_its_release) {
    for (int i = 0; i < 5; ++i) {
        start_release();
        start_next();
        EXPECT_TRUE(is_head_start_of(i > 0 ? asked : 0ms, await_next())) << i;
    }
}

// The rival waits for the first resource of each list.
TEST_F(Rivals, R74_go_first_whichever_list_comes_next) {
    const std::vector<std::vector<std::string>> lists{
        {"name"}, {"name", "a"}, {"name", "b"}, {"name"}, {"c", "name"}};
    for (std::size_t i = 0; i < lists.size(); ++i) {
        start_release();
        next = client.start_lock_all(lists[i], {.wait = 4s});
        EXPECT_TRUE(is_head_start_of(i > 0 ? asked : 0ms, await_next())) << i;
    }
}

TEST_F(Rivals, R74_that_are_frozen_leave_no_waiter_for_another_list_to_its_backstop) {
    next = client.start_lock_all({"a", "name"}, {.wait = 4s});
    await_enlist();
    start_release();
    EXPECT_TRUE(is_head_start_of(asked, await_next()));
}

TEST_F(Rivals, R74_that_have_gone_delay_another_list_only_until_the_reply) {
    unlock();
    start_next();
    await_next();
    has_rival = false;
    start_release();
    next = client.start_lock_all({"a", "name"}, {.wait = 4s});
    EXPECT_TRUE(is_head_start_of(round_trip, await_next()));
}

TEST_F(Rivals, R74_have_not_had_their_turn_if_another_resource_changes_hands) {
    for (std::size_t i = 0; i < 3; ++i) world.put(i, "a", "somebody", 1h);
    unlock();
    next = client.start_lock_all({"a", "name"}, {.wait = 4s});
    await_enlist();
    for (std::size_t i = 0; i < 3; ++i) {
        world.erase(i, "a");
        world.put(i, detail::fence_key("a"), "7");
        client.notify(i, last_number() + " a");
    }
    EXPECT_TRUE(is_head_start_of(asked, await_next()));
}

TEST_F(Rivals, R74_keep_their_head_start_if_a_call_for_another_list_is_in_a_hurry) {
    for (std::size_t i = 0; i < 3; ++i) world.put(i, "a", "somebody", 1h);
    unlock();
    const auto released = world.clock.now();
    const auto hurried = client.start_lock_all({"a", "name"}, {.wait = 5ms});
    pass_until([&] { return hurried->is_done; });
    start_next();
    await_next();
    EXPECT_GE(world.clock.now() - released, asked);
}

TEST_F(Rivals, R74_cost_a_short_wait_no_free_lock_if_calls_for_another_list_run_out) {
    unlock();
    start_next();
    await_next();  // the queue learns how long an attempt takes
    for (std::size_t i = 0; i < 3; ++i) world.put(i, "a", "somebody", 1h);
    const auto first = client.start_lock_all({"a", "name"}, {.wait = 100ms});
    const auto second = client.start_lock_all({"a", "name"}, {.wait = 1s});
    const auto third = client.start_lock_all({"a", "name"}, {.wait = 1s});
    pass_until([&] { return first->is_done; });
    unlock();
    start_next(2 * round_trip);
    pass_until([&] { return next->is_done && second->is_done && third->is_done; });
    EXPECT_TRUE(next->task.take());
}

TEST_F(Rivals, R74_go_first_whichever_local_waiter_is_next) {
    for (int i = 0; i < 20; ++i) EXPECT_TRUE(is_head_start_of(i > 0 ? asked : 0ms, change_holder())) << i;
}

TEST_F(Rivals, R74_go_first_after_a_long_lease_even_if_none_was_known) {
    client.pass(1s);
    EXPECT_TRUE(is_head_start_of(asked, change_holder()));
}

TEST_F(Rivals, R74_cost_nothing_if_there_are_none) {
    has_rival = false;
    for (int i = 0; i < 40; ++i) {
        EXPECT_LE(change_holder(), 1) << i;
        EXPECT_TRUE(world.handed("enlist").empty()) << i;
    }
}

TEST_F(Rivals, R74_go_first_for_the_time_that_they_ask_for_up_to_a_second) {
    for (const auto time : {30ms, 400ms, 30ms, 9000ms}) {
        asked = time;
        unlock();
        start_next();
        EXPECT_TRUE(is_head_start_of(std::min(time, 1000ms), await_next())) << time.count();
    }
}

TEST_F(Rivals, R74_that_are_frozen_take_half_of_one_wait) {
    asked = 1s;
    unlock();
    start_next(400ms);
    EXPECT_TRUE(is_head_start_of(195ms, await_next()));
    has_rival = false;
    EXPECT_TRUE(is_head_start_of(0ms, change_holder()));
}

// The process stalls twice: while it acquires the lock, and while it enlists.
TEST_F(Rivals, R74_get_no_extra_time_if_this_process_stalls) {
    const auto stall_in = [&](const std::string& kind) {
        unlock();
        start_next(1min);
        pass_until([&] { return !world.handed_to(0, kind).empty(); });
        client.pass(4ms);
        world.clock.advance(2s);
        return await_next();
    };
    stall_in("acquire");
    EXPECT_TRUE(is_head_start_of(asked, change_holder()));
    EXPECT_LT(stall_in("enlist"), 2050);
}

TEST_F(Rivals, R74_have_had_their_turn_if_their_release_notifies_this_waiter) {
    unlock();
    start_next();
    await_enlist();
    notify(2);
    EXPECT_LT(await_next(), 30);
    EXPECT_EQ(world.handed_to(0, "enlist").size(), 1U);
}

TEST_F(Rivals, R74_have_not_had_their_turn_if_only_a_minority_notifies_this_waiter) {
    unlock();
    start_next();
    await_enlist();
    notify(1);
    EXPECT_TRUE(is_head_start_of(asked, await_next()));
}

TEST_F(Rivals, R74_have_had_their_turn_if_the_counter_has_risen) {
    unlock();
    const std::string key = detail::fence_key("name");
    for (std::size_t i = 0; i < 3; ++i)
        world.put(i, key, std::to_string(std::stoll(world.get(i, key).value()) + 1));
    start_next();
    EXPECT_LT(await_next(), 30);
}

TEST_F(Rivals, R74_that_are_frozen_take_no_longer_if_others_are_ahead_in_the_queue) {
    ahead = 1;
    unlock();
    start_next();
    await_enlist();
    ahead = 0;
    EXPECT_TRUE(is_head_start_of(asked, await_next()));
}

TEST_F(Rivals, a_notice_for_a_waiter_that_enlisted_twice_and_has_left_is_ignored) {
    unlock();
    start_next();
    await_next();
    next.reset();
    client.pass(20ms);
    EXPECT_EQ(world.handed_to(0, "enlist").size(), 2U);
    EXPECT_EQ(world.handed_to(0, "delist").size(), 1U);
    for (const Handed& one : world.handed("enlist"))
        EXPECT_EQ(one.token(), world.handed("delist").at(0).token());
    const std::size_t sent = world.handed().size();
    notify();
    client.pass(20ms);
    EXPECT_EQ(world.handed().size(), sent);
}

TEST_F(Rivals, R74_are_asked_for_twice_the_head_start_after_each_of_two_missed_notices) {
    has_rival = false;
    unlock();
    rival_locks();
    start_next();
    await_enlist();
    const std::int64_t first = last_asked_ms();
    EXPECT_EQ(first, (4 * round_trip + 5ms).count());
    std::size_t enlists = 1;
    await_enlist(++enlists);
    EXPECT_EQ(last_asked_ms(), first) << "a check without a notice is no miss";
    for (const int factor : {2, 4, 4}) {
        notify();
        await_enlist(++enlists);
        EXPECT_EQ(last_asked_ms(), factor * first);
    }
    rival_unlocks();
    await_next();
}

// Without the pause, two busy processes could overtake the waiter in the same way for ever.
TEST_F(Rivals, R74_that_win_three_times_make_the_waiter_rejoin_at_a_random_time) {
    has_rival = false;
    world.jitter = 255;
    unlock();
    rival_locks();
    start_next();
    await_enlist();
    for (const int round_trips : {1, 1, 3, 3}) {
        const std::string notice = last_number() + " name";
        world.forget_handed();
        for (std::size_t i = 0; i < 3; ++i) client.notify(i, notice);
        await_enlist();
        const auto time = world.handed_to(0, "enlist").at(0).at - world.handed_to(0, "acquire").at(0).at;
        EXPECT_EQ(time / round_trip, round_trips);
    }
    notify();
    client.pass(4ms);
    world.clock.advance(40ms);
    world.forget_handed();
    client.pass(3 * round_trip);
    EXPECT_EQ(world.handed_to(0, "enlist").size(), 1U) << "a stalled attempt must not prolong the pause";
    await_enlist();
    rival_unlocks();
    await_next();
}

// A holder with a bare quorum looks like a split vote, which uses up the waiter's quick attempts. Then its
// release reaches the nodes just after the attempt that the notice has caused.
TEST(Waiting, R8_a_notified_waiter_takes_a_vacant_permit_without_a_retry_delay) {
    World world{3};
    world.hears = true;
    world.jitter = 255;
    Options options = with_rivals();
    options.retry = {.base = 1s, .cap = 1s};
    HandDriven client{world, options};
    const std::string permit = detail::permit_name("pool", 0);
    for (std::size_t i = 0; i < 3; ++i) world[i]->round_trip = 2ms;
    for (std::size_t i = 1; i < 3; ++i) world.put(i, permit, "rival", 1h);
    const auto call = client.start_lock_all({"pool"}, {.wait = 4s}, 1);
    client.pass(200ms);
    const auto enlists = world.handed_to(0, "vacancies");
    EXPECT_GT(enlists.size(), detail::tuning::quick_attempts_max);
    const std::string waiter = enlists.at(enlists.size() - 1).token();
    for (std::size_t i = 0; i < 3; ++i) {
        world[i]->says = [&, i](const Request& request) -> std::optional<ModelReply> {
            if (kind_of(request) == "vacancies") world.erase(i, permit);
            return std::nullopt;
        };
        client.notify(i, waiter.substr(waiter.find(' ') + 1) + " " + permit);
    }
    client.pass(30ms);
    EXPECT_TRUE(call->is_done);
    client.pass(4s);
    EXPECT_TRUE(call->task.take());
}

class RivalsAndPollers : public Rivals {
   public:
    RivalsAndPollers() : Rivals{with_rivals(0ms, 0.2)} {}
};

// The waiter leaves the gap after its notice, so the rival must hold back for that much longer.
TEST_F(RivalsAndPollers, R74_a_gap_that_is_due_is_part_of_the_head_start_that_a_waiter_asks_for) {
    std::vector<std::int64_t> asked_ms;
    for (int i = 0; i < 17; ++i) {
        client.pass(300ms);
        change_holder();
        asked_ms.push_back(last_asked_ms());
    }
    EXPECT_EQ(asked_ms[15], asked_ms[14] + 50) << "the 16th release ends a streak";
    EXPECT_EQ(asked_ms[16], asked_ms[14]);
}

class RivalsOfMany : public Rivals {
   public:
    RivalsOfMany() : Rivals{with_rivals(Options{}.pass_limit)} {}
};

using RivalsWithoutFencing = RivalsOfMany;

// A rival that is as far away releases one round trip after the reply. Only its notice ends the head start.
TEST_F(RivalsWithoutFencing, R74_find_this_waiter_in_the_queue_however_brief_they_are) {
    unlock();
    start_next();
    await_next();  // the queue learns how long an attempt takes
    unlock();
    const auto answered = world.clock.now();
    start_next();
    pass_until([&] { return !world.handed_to(0, "enlist").empty(); });
    EXPECT_LT(world.clock.now() - answered, round_trip);
    await_next();
}

TEST_F(RivalsWithoutFencing, R74_get_time_for_their_attempt_if_several_waiters_were_ahead) {
    const auto time_to_enlist = [&](std::int64_t waiters) {
        ahead = waiters;
        unlock();
        const auto answered = world.clock.now();
        start_next();
        await_next();
        return world.handed_to(0, "enlist").at(0).at - answered;
    };
    time_to_enlist(2);
    EXPECT_GE(time_to_enlist(1), round_trip);
    EXPECT_LT(time_to_enlist(1), round_trip);
}

TEST_F(RivalsWithoutFencing, R74_are_asked_for_time_to_wake_only_after_a_missed_notice) {
    has_rival = false;
    unlock();
    rival_locks();
    start_next();
    await_enlist();
    EXPECT_EQ(last_asked_ms(), (4 * round_trip).count());
    notify();
    await_enlist(2);
    EXPECT_EQ(last_asked_ms(), 2 * (4 * round_trip + 5ms).count());
    rival_unlocks();
    await_next();
}

// This mimics a coroutine's unlock, which waits until it may be sent. A call that arrives meanwhile finds
// that the lease is over.
TEST_F(RivalsOfMany, R38_come_first_after_a_lock_that_was_passed_on_even_if_a_call_joins_right_then) {
    start_next();
    for (int i = 0; i < 10; ++i) {
        auto after = client.start_lock("name", {.wait = 4s});
        client.pass(3ms);
        unlock();
        client.pass(3ms);
        ASSERT_TRUE(next->is_done && world.handed("release").empty()) << i;
        held = next->task.take().value();
        client.pass(Options{}.pass_limit);
        detail::Call call{detail::CallbackThread::any};
        release = client.start_unlock(held, &call);
        auto joining = client.start_lock("name", {.wait = 4s});
        next = std::move(after);
        EXPECT_TRUE(is_head_start_of(asked, await_next())) << i;
        next = std::move(joining);
    }
    unlock();
    pass_until([&] { return next->is_done; });
}

// The waiter's attempt must not start so late that it ends after the wait. Found by the simulator.
TEST(Waiting, R8_a_call_that_yields_to_those_it_has_notified_ends_within_its_wait) {
    for (const auto wait : {1ms, 30ms, 100ms}) {
        World world{3};
        world.hears = true;
        auto locks = connected_to(world, with_rivals());
        for (std::size_t i = 0; i < 3; ++i) {
            world[i]->round_trip = 40ms;
            world[i]->says = [](const Request& request) -> std::optional<ModelReply> {
                if (kind_of(request) == "release") return notified(1s);
                if (kind_of(request) == "enlist") return ModelReply::number(1);
                return std::nullopt;
            };
        }
        auto lock = locks.try_lock("name", 10s);
        ASSERT_TRUE(lock);
        ASSERT_TRUE(lock->unlock());
        for (std::size_t i = 0; i < 3; ++i) world.put(i, "name", "rival", 1h);
        const auto before = world.clock.now();
        EXPECT_FALSE(got(locks.lock("name", {.ttl = 10s, .wait = wait})));
        EXPECT_LE(world.clock.now() - before, std::max<Nanoseconds>(wait, 50ms)) << wait.count() << " ms";
    }
}

// The previous release had to wait for connections.
TEST(Waiting, R8_a_waiter_lets_others_go_first_no_longer_than_its_wait) {
    World world{3};
    world.hears = true;
    auto locks = connected_to(world, with_rivals());
    auto held = locks.try_lock("name", 10s);
    ASSERT_TRUE(held);
    for (std::size_t i = 0; i < 3; ++i) {
        world[i]->connect_time = 500ms;
        world[i]->says = [](const Request& request) -> std::optional<ModelReply> {
            if (kind_of(request) == "release") return notified(1s);
            return std::nullopt;
        };
        world.cut(i);
    }
    EXPECT_EQ(held->nodes().size(), 3U);  // now the client knows about the cuts
    EXPECT_TRUE(held->unlock());
    const auto before = world.clock.now();
    EXPECT_FALSE(got(locks.lock("name", {.ttl = 10s, .wait = 10ms})));
    EXPECT_LE(world.clock.now() - before, 100ms);
}

}  // namespace
}  // namespace redlock::test
