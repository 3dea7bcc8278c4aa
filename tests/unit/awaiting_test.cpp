// SPDX-License-Identifier: Apache-2.0
// Tests asynchronous calls on in-memory nodes. The test runs each turn of the event loop itself.
#include <gmock/gmock.h>

#include <atomic>
#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "redlock/async.hpp"
#include "support/eventually.hpp"
#include "support/started.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;

// An event loop that has nothing else to do.
struct Loop {
    explicit Loop(const Options& options = plain_options()) : locks{connected_to(world, options)} {}

    void turn(Nanoseconds passed = 50us) {
        world.clock.advance(passed);
        locks.poll();
    }
    void turn_for(Nanoseconds time) {
        for (Nanoseconds passed{0}; passed < time; passed += 100us) turn(100us);
    }
    // Counts the attempts sent to the nodes, by counting distinct tokens.
    [[nodiscard]] std::size_t attempts() const {
        std::set<std::string> tokens;
        for (const Handed& handed : world.handed("acquire")) tokens.insert(handed.token());
        return tokens.size();
    }

    World world{3};
    ScriptedRedlock locks;
};

Options with_fences() {
    Options options = plain_options();
    options.fencing = true;
    return options;
}

// Awaits, in turn, everything that a user's coroutine can be suspended on.
Started use(ScriptedRedlock& locks) {
    {
        auto lock = co_await locks.async_lock("name", {.ttl = 10s, .wait = 1s});
        EXPECT_TRUE(lock) << lock.error().message();
        const auto extended = co_await lock->async_extend(20s);
        EXPECT_TRUE(extended) << extended.error().message();
        const auto waited = co_await locks.async_lock("name", {.ttl = 10s, .wait = 3ms});
        EXPECT_EQ(waited.error(), errc::contended);
        const auto unlocked = co_await lock->async_unlock();
        EXPECT_TRUE(unlocked) << unlocked.error().message();
    }
    const auto again = co_await locks.async_try_lock("name", 10s);
    EXPECT_TRUE(again) << again.error().message();
}

TEST(Awaiting, R36_a_coroutine_that_is_destroyed_at_any_point_leaves_no_key) {
    bool was_done = false;
    std::size_t turns = 0;
    for (; !was_done; ++turns) {
        Loop loop{turns % 2 == 0 ? plain_options() : with_fences()};
        {
            const Started started = use(loop.locks);
            for (std::size_t i = 0; i < turns; ++i) loop.turn();
            was_done = started.is_done();
        }
        loop.turn_for(10ms);
        ASSERT_EQ(loop.world.count_holding("name"), 0U) << "destroyed after " << turns << " turns";
    }
    EXPECT_GT(turns, 20U);
}

// This also holds if another call in the process passed the lock on, as happens here every time but the
// first.
TEST(Awaiting, R36_a_coroutine_that_is_destroyed_when_it_was_passed_the_lock_leaves_no_key) {
    for (std::size_t turns = 0; turns < 5; ++turns) {
        Loop loop;
        const LockOptions how{.ttl = 10s, .wait = 1min};
        const auto wait = [&]() -> Started {
            const auto lock = co_await loop.locks.async_lock("name", how);
            EXPECT_TRUE(lock) << lock.error().message();
        };
        auto held = loop.locks.lock("name", how);
        const Started other = wait();
        {
            const Started started = wait();
            loop.turn();
            loop.world.forget_handed();
            ASSERT_TRUE(held->unlock());
            EXPECT_TRUE(loop.world.handed().empty()) << "the lock must be passed on without a request";
            for (std::size_t i = 0; i < turns; ++i) loop.turn();
        }
        loop.turn_for(10ms);
        EXPECT_TRUE(other.is_done());
        EXPECT_EQ(loop.world.count_holding("name"), 0U) << "destroyed after " << turns << " turns";
    }
}

// This also holds if the call has finished but the executor has not resumed the coroutine yet.
TEST(Awaiting, R36_a_coroutine_that_is_destroyed_before_it_resumes_leaves_no_key) {
    Loop loop;
    std::vector<std::function<void()>> posted;
    const AsyncOptions later{[&](std::function<void()> work) { posted.push_back(std::move(work)); }};
    const auto work = [&]() -> Started {
        const auto lock = co_await loop.locks.async_try_lock("name", 10s, later);
        EXPECT_FALSE(lock) << "the coroutine must be destroyed before it resumes";
    };
    {
        const Started started = work();
        loop.turn_for(2ms);
        EXPECT_EQ(loop.world.count_holding("name"), 3U);
        EXPECT_FALSE(started.is_done());
    }
    posted.at(0)();
    loop.turn_for(2ms);
    EXPECT_EQ(loop.world.count_holding("name"), 0U);
}

TEST(Awaiting, R36_a_lock_is_not_given_when_its_validity_is_over) {
    Loop loop;
    std::vector<std::function<void()>> posted;
    const AsyncOptions late{[&](std::function<void()> work) { posted.push_back(std::move(work)); }};
    std::optional<Failure> failure;
    const auto work = [&]() -> Started {
        auto lock = co_await loop.locks.async_try_lock("name", 1s, late);
        failure = lock.error();
    };
    const Started started = work();
    loop.turn_for(2ms);
    EXPECT_EQ(loop.world.count_holding("name"), 3U);
    loop.world.clock.advance(1s);
    posted.at(0)();
    EXPECT_EQ(failure, errc::too_slow);
    EXPECT_THAT(failure->message(), HasSubstr("before the coroutine resumed"));
    loop.turn_for(2ms);
    EXPECT_EQ(loop.world.handed("release").size(), 3U);
}

// Other clients may hold the lock with the same token.
TEST(Awaiting, R36_an_adoption_that_is_given_up_releases_nothing) {
    Loop loop;
    auto lock = loop.locks.try_lock("name", 10s);
    const Handoff handoff = lock->detach();
    for (int turns = 0; turns < 10; ++turns) {
        const auto adopt = [&]() -> Started {
            const auto adopted = co_await loop.locks.async_adopt(handoff, {.ttl = 10s});
            EXPECT_FALSE(adopted) << "the coroutine must be destroyed before it resumes";
        };
        {
            const Started started = adopt();
            for (int i = 0; i < std::min(turns, 3); ++i) loop.turn();
        }
        loop.turn_for(1ms);
    }
    std::atomic<bool> has_ended{false};
    const AsyncOptions never{[&](const std::function<void()>&) { has_ended = true; }};
    const auto adopt_in_vain = [&]() -> Started {
        static_cast<void>(co_await loop.locks.async_adopt(handoff, {.ttl = 10s}, never));
    };
    {
        const Started started = adopt_in_vain();
        // The background thread may be the driver for a while, so no number of turns is enough.
        ASSERT_TRUE(eventually(20s, [&] {
            loop.turn();
            return has_ended.load();
        }));
    }
    loop.turn_for(1ms);
    EXPECT_EQ(loop.world.count_holding("name"), 3U);
    EXPECT_TRUE(loop.locks.adopt(handoff, 10s));
}

// ---- more concurrent calls than the nodes can serve --------------------------------------------------

// The number of concurrent calls is limited to a quarter of the backlog.
struct Burst : Loop {
    static constexpr std::size_t at_once = 4;

    Burst() : Loop{small()} {
        for (std::size_t i = 0; i < 3; ++i) world[i]->round_trip = 40ms;
    }
    static Options small() {
        Options options = plain_options();
        options.backlog = 4 * at_once;
        options.node_timeout = 50ms;
        return options;
    }
    Started take(std::size_t i) {
        auto lock = co_await locks.async_try_lock("name" + std::to_string(i), 10s);
        lock ? ++locked : ++failed;
        if (lock) held.push_back(*std::move(lock));  // a release would take up a slot too
    }

    std::size_t locked = 0;
    std::size_t failed = 0;
    std::vector<ScriptedLock> held;
};

TEST(Awaiting, R37_a_burst_is_queued_locally_before_its_timeouts_start) {
    Burst burst;
    std::vector<Started> all;
    for (std::size_t i = 0; i < 5 * Burst::at_once; ++i) all.push_back(burst.take(i));
    burst.turn();
    EXPECT_EQ(burst.attempts(), Burst::at_once);
    burst.turn_for(600ms);
    EXPECT_EQ(burst.locked, all.size());
    EXPECT_EQ(burst.failed, 0U) << "node_timeout must not run while a call waits to be admitted";
}

TEST(Awaiting, R37_an_abandoned_call_frees_its_slot) {
    Burst burst;
    std::vector<Started> all;
    for (std::size_t i = 0; i < 5 * Burst::at_once; ++i) all.push_back(burst.take(i));
    burst.turn();
    std::vector<Started> rest;
    for (std::size_t i = 0; i < all.size(); ++i) {
        if (i % 2 == 0) rest.push_back(std::move(all[i]));
    }
    all.clear();
    burst.turn_for(600ms);
    EXPECT_EQ(burst.locked, rest.size());
}

}  // namespace
}  // namespace redlock::test
