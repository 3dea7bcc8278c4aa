// SPDX-License-Identifier: Apache-2.0
// Which calls wait out a pause, and which do not (R81).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <future>
#include <mutex>
#include <stop_token>
#include <string>

#include "integration/quarantine_parts.hpp"
#include "redlock/mutex.hpp"
#include "support/variables.hpp"
#include "support/warnings.hpp"

namespace redlock::test {
namespace {

TEST(Pause, R81_first_programs_lock_on_a_new_server_and_say_why_they_wait) {
    const RedisServer server{{.is_new = true}};
    const auto in_new_client = [&](auto call) {
        return std::async(std::launch::async, [&server, call] {
            Redlock locks{server.uri(), quarantined_for(1s)};
            return call(locks);
        });
    };
    const Warnings log;
    const auto began = std::chrono::steady_clock::now();
    std::future<bool> calls[] = {
        in_new_client([](Redlock& locks) { return got(locks.try_lock("long", 1h)); }),
        in_new_client([](Redlock& locks) { return got(locks.try_lock(shared("reader"), 10s)); }),
        in_new_client([](Redlock& locks) { return got(locks.try_lock(one_of("pool", 2), 10s)); }),
        in_new_client(
            [](Redlock& locks) { return got(locks.lock("short", {.wait = 100ms, .renew = true})); }),
        in_new_client([](Redlock& locks) {
            Mutex mutex{locks, "mutex"};
            const std::lock_guard guard{mutex};
            return true;
        })};
    EXPECT_TRUE(got(Redlock{server.uri(), log.added_to(quarantined_for(1s))}.try_lock("name", 10s)));
    EXPECT_GE(std::chrono::steady_clock::now() - began, 1s);
    for (auto& call : calls) EXPECT_TRUE(call.get());
    EXPECT_THAT(log.at_end("REDLOCK_QUARANTINE=0"), testing::Not(testing::IsEmpty()));
}

TEST(Pause, R81_a_rare_caller_locks_after_a_flush_and_the_next_program_need_not_wait) {
    RedisServer server;
    Options options = quarantined_for(1s);
    options.watch_idle = false;
    Redlock locks{server.uri(), options};
    warm_up(locks);
    locks.run_for(1s);  // that long without an attempt
    server.query({"FLUSHALL"});
    EXPECT_TRUE(got(locks.try_lock("job", 5s)));
    EXPECT_GE(age_of_mark(server), 1s);
    EXPECT_TRUE(got(Redlock{server.uri(), options}.lock("other", one_attempt)));
}

TEST(Pause, R81_a_busy_caller_and_a_call_with_a_deadline_do_not_wait_for_it) {
    RedisServer server;
    Redlock busy{server.uri(), patient()};
    warm_up(busy);
    server.query({"FLUSHALL"});
    for (const char* name : {"a", "b"}) EXPECT_TRUE(meets_pause(busy.try_lock(name, 5s)));
    EXPECT_TRUE(meets_pause(busy.lock("c", {.wait = 50ms})));
    EXPECT_TRUE(
        meets_pause(Redlock{server.uri(), patient()}.lock("d", {.wait = 1h, .wait_unreachable = 50ms})));
}

TEST(Pause, R81_a_new_program_does_not_repeat_a_job_whose_key_has_survived_a_restart) {
    RedisServer server;
    const LockOptions once{.ttl = 25s, .at_least = 25s};
    ASSERT_TRUE(Redlock(server.uri(), patient()).lock("job", once).value().unlock());
    server.query({"SAVE"});
    server.restart();
    EXPECT_EQ(Redlock(server.uri(), patient()).lock("job", once).error(), errc::contended);
}

TEST(Pause, R81_a_stop_token_ends_the_wait_of_a_new_program) {
    RedisServer server{{.is_new = true}};
    Redlock locks{server.uri(), patient()};
    std::stop_source stop;
    auto call =
        std::async(std::launch::async, [&] { return locks.lock("name", {.stop = stop.get_token()}); });
    EXPECT_TRUE(eventually(patience, [&] { return age_of_mark(server) > 100ms; }));
    stop.request_stop();
    EXPECT_EQ(call.get().error(), errc::cancelled);
}

TEST(Pause, R25_a_server_that_has_forgotten_nothing_has_none_even_with_an_eviction_policy) {
    const RedisServer server{with_eviction_policy()};
    EXPECT_TRUE(got(Redlock{server.uri(), patient()}.lock("name", one_attempt)));
}

TEST(Pause, R25_a_plain_constructor_obeys_the_variable) {
    RedisServer server{{.is_new = true}};
    {
        const Variables variables{{{"REDLOCK_QUARANTINE", "0"}}};
        Redlock locks{server.uri(), patient()};
        EXPECT_TRUE(got(locks.lock("new", one_attempt)));
        server.query({"FLUSHALL"});
        EXPECT_TRUE(got(locks.lock("flushed", one_attempt)));
        EXPECT_FALSE(server.get("redlock-since"));
    }
    const Variables variables{{{"REDLOCK_QUARANTINE", "5m"}}};
    // Nobody waits out a pause of over 90 s.
    EXPECT_GT(Redlock(server.uri(), patient()).try_lock("name", 10s).error().quarantine_remaining(), 4min);
    EXPECT_LE(
        Redlock(server.uri(), quarantined_for(1min)).lock("name", one_attempt).error().quarantine_remaining(),
        61s);
}

}  // namespace
}  // namespace redlock::test
