// SPDX-License-Identifier: Apache-2.0
// Takes, keeps, loses and releases locks through the C interface.
#include <cstdint>
#include <future>
#include <mutex>
#include <optional>
#include <string>
#include <type_traits>

#include "c/fixture.hpp"
#include "redlock/redlock.hpp"
#include "support/cluster.hpp"

namespace redlock::test {
namespace {

struct CLocks : WithClients {};

TEST_F(CLocks, a_lock_lives_from_acquire_to_free) {
    EXPECT_EQ(redlock_version(), REDLOCK_C_VERSION);
    redlock_client* const own = open();
    redlock_lock* lock = nullptr;
    redlock_error error{-1, "stale"};
    ASSERT_EQ(redlock_acquire(own, "a", 60'000, 0, 0, &lock, &error), REDLOCK_OK) << error.message;
    EXPECT_EQ(error.code, REDLOCK_OK);
    EXPECT_STREQ(error.message, "");
    EXPECT_GT(redlock_remaining_ms(lock), 30'000);
    EXPECT_LT(redlock_remaining_ms(lock), 60'000);
    const std::uint64_t token = redlock_fencing_token(lock);
    EXPECT_GT(token, 0U);

    EXPECT_EQ(redlock_extend(lock, 600'000, &error), REDLOCK_OK) << error.message;
    EXPECT_GT(redlock_remaining_ms(lock), 500'000);
    EXPECT_GT(server.pttl("a"), 500s);

    EXPECT_EQ(redlock_unlock(lock, &error), REDLOCK_OK) << error.message;
    EXPECT_FALSE(server.get("a"));
    EXPECT_EQ(redlock_remaining_ms(lock), 0);
    EXPECT_EQ(redlock_unlock(lock, nullptr), REDLOCK_LOST);
    EXPECT_EQ(redlock_extend(lock, 1000, nullptr), REDLOCK_LOST);
    redlock_lock_free(lock);

    ASSERT_EQ(redlock_acquire(own, "a", 60'000, 0, 0, &lock, nullptr), REDLOCK_OK);
    EXPECT_GT(redlock_fencing_token(lock), token);
    redlock_lock_free(lock);
    redlock_close(own);
    EXPECT_FALSE(server.get("a"));
}

TEST_F(CLocks, it_excludes_a_cxx20_client_and_set_nx_on_one_server_and_on_three) {
    for (const std::size_t count : {1U, 3U}) {
        Cluster servers{count};
        std::string nodes;
        for (const std::string& uri : servers.uris()) nodes += (nodes.empty() ? "" : ",") + uri;
        cxx11::Client of_c{{"nodes", nodes}};
        Redlock of_cxx20{nodes, {.quorum_timeout = 5s}};
        const auto set_nx = [&] {
            std::size_t granted = 0;
            for (RedisServer& each : servers)
                granted += each.query({"SET", "a", "old", "NX", "PX", "60000"}).is_nil() ? 0U : 1U;
            return granted > count / 2;
        };
        {
            const auto held = of_cxx20.try_lock("a", 60s);
            ASSERT_TRUE(held);
            EXPECT_THAT(of_c.acquire("a", 60s), Is(REDLOCK_CONTENDED, "'a'"));
        }
        auto lock = of_c.acquire("a", 60s, patience);
        ASSERT_THAT(lock, is_ok());
        EXPECT_EQ(of_cxx20.try_lock("a", 60s).error(), errc::contended);
        EXPECT_FALSE(set_nx());
        EXPECT_THAT(lock.unlock(), is_ok());
        ASSERT_TRUE(eventually(patience, set_nx));
        EXPECT_THAT(of_c.acquire("a", 60s), Is(REDLOCK_CONTENDED, "'a'"));
    }
}

TEST_F(CLocks, a_waiter_gets_the_lock_at_its_release_or_gives_up) {
    auto held = rival.acquire("a", 60s);
    EXPECT_THAT(locks.acquire("a", 60s, 50ms), Is(REDLOCK_CONTENDED, "held for another"));
    auto waiter = std::async(std::launch::async, [&] { return locks.acquire("a", 60s, cxx11::forever); });
    EXPECT_TRUE(has_waiter("a"));
    const std::uint64_t token = held.fencing_token();
    held = {};
    EXPECT_GT(waiter.get().fencing_token(), token);
}

TEST_F(CLocks, only_a_renewed_lock_outlasts_its_ttl_even_after_its_client_is_closed) {
    auto renewed = locks.acquire("renewed", 1500ms, 0ms, REDLOCK_RENEW);
    auto plain = locks.acquire("plain", 2s);
    ASSERT_THAT(plain, is_ok());
    {
        const cxx11::Client closing = std::move(locks);
    }
    ASSERT_TRUE(eventually(patience, [&] { return !server.get("plain"); }));
    EXPECT_FALSE(plain);
    EXPECT_THAT(plain, Is(REDLOCK_LOST, "has expired"));
    EXPECT_THAT(plain.unlock(), Is(REDLOCK_LOST, "'plain'"));
    EXPECT_TRUE(renewed);
    EXPECT_THAT(renewed.extend(60s), is_ok());
    renewed = {};
    EXPECT_TRUE(eventually(patience, [&] { return !server.get("renewed"); }));
}

TEST_F(CLocks, a_stolen_lock_is_lost) {
    auto lock = locks.acquire("a", 1s, 0ms, REDLOCK_RENEW);
    server.query({"SET", "a", "another"});
    EXPECT_THAT(lines.first_with("lost 'a'"), ::testing::StartsWith("3 "));
    EXPECT_FALSE(lock);
    EXPECT_EQ(lock.remaining(), 0ms);
    EXPECT_THAT(lock.extend(1s), Is(REDLOCK_LOST, "'a'"));
    EXPECT_FALSE(lock.unlock());
    EXPECT_EQ(server.get("a"), "another");
}

TEST_F(CLocks, a_server_that_hangs_or_is_down_has_its_codes) {
    auto lock = locks.acquire("a", 60s);
    server.pause();
    EXPECT_THAT(lock.extend(60s), Is(REDLOCK_UNKNOWN, "timeout"));
    EXPECT_TRUE(lock);
    const auto late = locks.acquire("b", 60s);
    EXPECT_THAT(late, Is(REDLOCK_UNREACHABLE, "'b'"));
    EXPECT_THAT(late.message(), Not(HasSubstr("Options::")));
    server.kill();
    EXPECT_THAT(lock.unlock(), Is(REDLOCK_UNKNOWN, "'a'"));
    EXPECT_FALSE(lock);
    EXPECT_THAT(locks.acquire("b", 60s), Is(REDLOCK_UNREACHABLE, "'b'"));
}

TEST_F(CLocks, a_wait_outlasts_an_outage_and_its_quarantine) {
    locks = {{{"host", server.socket_path()}, {"quarantine", "1s"}}, Lines::add, &lines};
    server.kill();
    auto waiter = std::async(std::launch::async, [&] { return locks.acquire("a", 60s, cxx11::forever); });
    EXPECT_THAT(lines.first_with(" is down: "), ::testing::StartsWith("4 "));
    server.restart();
    EXPECT_THAT(waiter.get(), is_ok());
}

TEST_F(CLocks, threads_may_share_a_lock) {
    auto lock = locks.acquire("a", 60s, 0ms, REDLOCK_RENEW);
    auto extending = std::async(std::launch::async, [&] {
        cxx11::Result last;
        while (lock.remaining() > 0ms && lock.fencing_token() > 0) last = lock.extend(60s);
        return lock.extend(60s);
    });
    EXPECT_THAT(lock.extend(60s), is_ok());
    EXPECT_THAT(lock.unlock(), is_ok());
    EXPECT_THAT(extending.get(), Is(REDLOCK_LOST, "'a'"));
    EXPECT_TRUE(eventually(patience, [&] { return !server.get("a"); }));
}

// `if (locks.acquire(…))` would run its body unlocked.
static_assert(!std::is_constructible_v<bool, cxx11::Lock> && std::is_constructible_v<bool, cxx11::Lock&>);
static_assert(std::is_nothrow_move_assignable_v<cxx11::Lock> && !std::is_copy_constructible_v<cxx11::Lock>);

}  // namespace
}  // namespace redlock::test
