// SPDX-License-Identifier: Apache-2.0
// What calls do while the nodes are in a pause (R81), on in-memory nodes.
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "redlock/async.hpp"
#include "support/started.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

// A new client of a new server.
struct InAPause : testing::Test {
    InAPause() { world.flush(0); }

    // Returns the whole seconds since the last call.
    [[nodiscard]] std::chrono::seconds took() {
        const auto now = world.clock.now();
        return std::chrono::floor<std::chrono::seconds>(now - std::exchange(lap, now));
    }

    // Gets the arrival over with, and begins another pause.
    void arrive_and_flush() {
        ASSERT_TRUE(got(locks->try_lock("first", 10s)));
        world.flush(0);
        static_cast<void>(took());
    }

    // Calls `then` once, at the first probe after that time.
    template <class Then>
    void at_probe_after(Nanoseconds time, Then then) {
        world[0]->says = [this, then, due = world.clock.now() + time](const Request& request) mutable {
            if (kind_of(request) == "probe" && world.clock.now() >= due) {
                due += 24h;
                then();
            }
            return std::optional<ModelReply>{};
        };
    }

    World world{1};
    std::optional<ScriptedRedlock> locks = connect_to(world, guarded_options());
    ManualClock::time_point lap = world.clock.now();
};

TEST_F(InAPause, R81_a_new_client_waits_it_out_but_not_a_later_one) {
    EXPECT_TRUE(got(locks->try_lock("name", 10s)));
    EXPECT_EQ(took(), 30s);
    world.flush(0);
    const auto later = locks->try_lock("name", 10s);
    ASSERT_FALSE(later);
    EXPECT_EQ(took(), 0s);
    EXPECT_EQ(later.error(), errc::unreachable);
    EXPECT_GT(later.error().quarantine_remaining(), 29s);
    EXPECT_LE(later.error().quarantine_remaining(), 30s);
}

TEST_F(InAPause, R81_a_client_arrives_again_after_a_quarantine_without_attempts) {
    arrive_and_flush();
    world.clock.advance(30s);
    EXPECT_TRUE(got(locks->try_lock("name", 10s)));
    EXPECT_EQ(took(), 60s);
}

TEST_F(InAPause, R81_the_wait_ends_if_the_pause_begins_again) {
    at_probe_after(10s, [this] { world.flush(0); });
    EXPECT_TRUE(locks->try_lock("name", 10s).error().quarantine_remaining());
    EXPECT_LT(took(), 15s);
}

TEST_F(InAPause, R81_nobody_waits_for_more_than_90_s) {
    world[0]->info.failover_margin = 61s;
    EXPECT_GT(locks->try_lock("name", 10s).error().quarantine_remaining(), 90s);
    EXPECT_EQ(took(), 0s);
}

TEST_F(InAPause, R81_a_holder_that_reclaims_makes_the_call_contended) {
    at_probe_after(5s, [this] { world.put(0, "name", "holder"); });
    EXPECT_EQ(locks->try_lock("name", 10s).error(), errc::contended);
    EXPECT_LT(took(), 8s);
}

TEST_F(InAPause, R81_the_attempt_of_a_rival_is_no_holder) {
    world.put(0, "name", "rival", 50ms);
    at_probe_after(5s, [this] { world.put(0, "name", "another rival", 50ms); });
    EXPECT_TRUE(got(locks->try_lock("name", 10s)));
}

TEST_F(InAPause, R81_a_call_with_a_wait_waits_as_for_a_holder) {
    arrive_and_flush();
    const auto brief = locks->lock("name", {.ttl = 10s, .wait = 5s});
    ASSERT_FALSE(brief);
    EXPECT_EQ(brief.error(), errc::unreachable);
    EXPECT_GT(brief.error().quarantine_remaining(), 24s);
    EXPECT_TRUE(got(locks->lock("name", {.ttl = 10s, .wait = 1min})));
    EXPECT_LE(took(), 32s);
}

TEST_F(InAPause, R81_wait_unreachable_counts_it) {
    const auto lock = locks->lock("name", {.ttl = 10s, .wait = 1min, .wait_unreachable = 3s});
    ASSERT_FALSE(lock);
    EXPECT_TRUE(lock.error().quarantine_remaining());
    EXPECT_LE(took(), 3s);
}

TEST_F(InAPause, R81_an_outage_is_no_pause) {
    world.refuse(0);
    EXPECT_FALSE(locks->try_lock("name", 10s).error().quarantine_remaining());
    EXPECT_LE(took(), 1s);
}

Started expect_cancelled(ScriptedRedlock& locks) {
    const auto lock = co_await locks.async_try_lock("name", 10s);
    EXPECT_EQ(lock.error(), errc::cancelled);
}

TEST_F(InAPause, R81_the_destructor_ends_the_wait) {
    const Started call = expect_cancelled(*locks);
    for (int i = 0; i < 100; ++i) {
        world.clock.advance(1ms);
        locks->poll();
    }
    ASSERT_FALSE(call.is_done());
    locks.reset();
    EXPECT_TRUE(call.is_done());
    EXPECT_EQ(took(), 0s);
}

TEST_F(InAPause, R81_a_mutex_waits_for_it_but_not_for_an_outage) {
    arrive_and_flush();
    ScriptedMutex mutex{*locks, "name", {.ttl = 10s}};
    mutex.lock();
    EXPECT_GE(took(), 30s);
    mutex.unlock();
    world.refuse(0);
    EXPECT_THROW(mutex.lock(), Error);
    EXPECT_LE(took(), 2s);
}

TEST_F(InAPause, R81_try_lock_for_keeps_its_deadline_and_try_lock_has_none) {
    ScriptedMutex mutex{*locks, "name", {.ttl = 10s}};
    EXPECT_FALSE(mutex.try_lock_for(0s));  // a longer time would count on the real clock
    EXPECT_EQ(took(), 0s);
    EXPECT_TRUE(mutex.last_failure().value().quarantine_remaining());
    ASSERT_TRUE(mutex.try_lock());
    mutex.unlock();
}

TEST_F(InAPause, R81_an_adoption_does_not_count_in_it_and_waits) {
    const Token token = Token::parse("token");
    world.put(0, "name", "token", 1min);
    const auto refused = locks->adopt("name", token, {.ttl = 10s, .wait_unreachable = 0s});
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error(), errc::unknown);
    EXPECT_TRUE(refused.error().quarantine_remaining());
    EXPECT_TRUE(got(locks->adopt("name", token, 10s)));
    EXPECT_EQ(took(), 30s);
}

TEST_F(InAPause, R81_an_adoption_obeys_its_stop_token) {
    std::stop_source stop;
    world.put(0, "name", "token", 1min);
    stop.request_stop();
    EXPECT_EQ(locks->adopt("name", Token::parse("token"), {.stop = stop.get_token()}).error(),
              errc::cancelled);
    EXPECT_EQ(took(), 0s);
}

// A snapshot may have brought back the key of a lock that another client has had since.
TEST_F(InAPause, R25_a_handoff_is_not_adopted_in_it) {
    const Handoff handoff = locks->try_lock("name", 20s).value().detach();
    world.erase(0, "redlock-since");
    const auto lock = locks->adopt(handoff, 10s);
    ASSERT_FALSE(lock);
    EXPECT_EQ(lock.error(), errc::unknown);
    EXPECT_TRUE(world.get(0, "name")) << "the adopter may try again";
}

}  // namespace
}  // namespace redlock::test
