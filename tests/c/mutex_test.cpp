// SPDX-License-Identifier: Apache-2.0
// The Mutex of <redlock/cxx11.hpp>, with exceptions and without.
#include <csignal>
#include <future>
#include <mutex>
#include <string>

#include "c/fixture.hpp"

void lock_without_exceptions(redlock::cxx11::Client& locks);

namespace redlock::test {
namespace {

struct CMutex : WithClients {};

template <class Call>
[[nodiscard]] cxx11::Result thrown_by(const Call& call) {
    try {
        static_cast<void>(call());
    } catch (const cxx11::Error& error) {
        return {error.code(), error.what()};
    }
    return {};
}

// A shutdown ends a wait that should not have lasted.
[[nodiscard]] cxx11::Result thrown_by_lock(cxx11::Client& client) {
    cxx11::Mutex mutex{client, "a", 2s};
    auto thrown = std::async(std::launch::async, [&] { return thrown_by([&] { mutex.lock(); }); });
    if (thrown.wait_for(patience) == std::future_status::timeout) client.shutdown();
    return thrown.get();
}

TEST_F(CMutex, it_excludes_processes_and_threads) {
    cxx11::Mutex mutex{locks, "a", 60s};
    cxx11::Mutex other{rival, "a"};
    std::unique_lock guard{mutex};
    EXPECT_GT(mutex.held().remaining(), 30s);
    EXPECT_FALSE(other.try_lock());
    EXPECT_FALSE(std::async(std::launch::async, [&] { return mutex.try_lock(); }).get());

    const auto token = mutex.held().fencing_token();
    auto next = std::async(std::launch::async, [&] {
        const std::lock_guard inside{other};
        return other.held().fencing_token();
    });
    EXPECT_TRUE(has_waiter("a"));
    guard.unlock();
    EXPECT_GT(next.get(), token);
}

TEST_F(CMutex, it_is_renewed_and_keeps_threads_apart_after_a_loss) {
    cxx11::Mutex mutex{locks, "a", 1500ms};
    const std::lock_guard guard{mutex};
    server.query({"SET", "timer", "", "PX", "2000"});
    ASSERT_TRUE(eventually(patience, [&] { return !server.get("timer"); }));
    EXPECT_TRUE(mutex.held());

    server.query({"SET", "a", "another"});
    ASSERT_TRUE(eventually(patience, [&] { return !mutex.held(); }));
    server.query({"DEL", "a"});
    EXPECT_FALSE(std::async(std::launch::async, [&] { return mutex.try_lock(); }).get());
}

TEST_F(CMutex, it_throws_if_it_can_never_be_locked) {
    cxx11::Client misspelt{{"hots", "a"}};
    cxx11::Client unreadable{{"host", "a"}, {"password_file", "/no/such/file"}};
    cxx11::Mutex of_misspelt{misspelt, "a"};
    cxx11::Mutex of_unreadable{unreadable, "a"};
    cxx11::Mutex too_short{locks, "a", 0ms};
    for (int again = 0; again < 2; ++again) {
        EXPECT_THAT(thrown_by([&] { of_misspelt.lock(); }), Is(REDLOCK_INVALID_ARGUMENT, "unknown name"));
        EXPECT_THAT(thrown_by([&] { return of_unreadable.try_lock(); }), Is(REDLOCK_SYSTEM, "password_file"));
        EXPECT_THAT(thrown_by([&] { too_short.lock(); }), Is(REDLOCK_INVALID_ARGUMENT, "the ttl is 0"));
        EXPECT_THAT(thrown_by([&] { return too_short.try_lock(); }), Is(REDLOCK_INVALID_ARGUMENT, "ttl"));
    }
}

TEST(CMutexDeathTest, it_aborts_only_in_a_file_without_exceptions) {
    cxx11::Client misspelt{{"hots", "a"}};
    cxx11::Mutex mutex{misspelt, "a"};
    EXPECT_THROW(mutex.lock(), cxx11::Error);
    EXPECT_EXIT(lock_without_exceptions(misspelt), ::testing::KilledBySignal(SIGABRT),
                "redlock: setting number 1 has an unknown name");
}

TEST_F(CMutex, a_shutdown_fails_a_try_but_lets_std_lock_end) {
    cxx11::Mutex one{locks, "a"};
    cxx11::Mutex other{locks, "b"};
    locks.shutdown();
    {
        const std::lock_guard first{one};
        ASSERT_TRUE(other.try_lock());
        other.unlock();
    }
    {
        const std::scoped_lock both{one, other};
    }
    EXPECT_FALSE(one.try_lock());
}

TEST_F(CMutex, after_a_shutdown_it_waits_for_one_more_ttl_or_without_exceptions_for_ever) {
    auto held = rival.acquire("a", 60s);
    cxx11::Mutex mutex{locks, "a", 100ms};
    auto throwing = std::async(std::launch::async, [&] { return thrown_by([&] { mutex.lock(); }); });
    EXPECT_TRUE(has_waiter("a"));
    locks.shutdown();
    auto waiting = std::async(std::launch::async, [&] { lock_without_exceptions(locks); });
    EXPECT_THAT(throwing.get(), Is(REDLOCK_CANCELLED, "'a'"));
    EXPECT_EQ(waiting.wait_for(1500ms), std::future_status::timeout);  // its ttl is a second
    const auto began = std::chrono::steady_clock::now();
    for (int call = 0; call < 100; ++call)
        EXPECT_THAT(thrown_by([&] { mutex.lock(); }), Is(REDLOCK_CANCELLED, ""));
    EXPECT_LT(std::chrono::steady_clock::now() - began, 50 * 100ms);
    held = {};
    waiting.get();
}

TEST_F(CMutex, its_holder_cannot_lock_it_again) {
    cxx11::Mutex mutex{locks, "a"};
    const std::lock_guard guard{mutex};
    EXPECT_THAT(thrown_by([&] { mutex.lock(); }), Is(REDLOCK_INVALID_ARGUMENT, "already holds"));
    EXPECT_FALSE(mutex.try_lock());
    EXPECT_TRUE(mutex.held());
}

TEST_F(CMutex, it_throws_for_a_wrong_password) {
    cxx11::Client wrong{
        {{"host", server.socket_path()}, {"user", "a"}, {"password", "b"}}, Lines::add, &lines};
    cxx11::Mutex mutex{wrong, "a"};
    EXPECT_THAT(thrown_by([&] { mutex.lock(); }), Is(REDLOCK_LOGIN_REFUSED, "WRONGPASS"));
}

TEST_F(CMutex, it_throws_for_a_missing_database) {
    cxx11::Client wrong{{{"host", server.socket_path()}, {"db", "99"}}, Lines::add, &lines};
    EXPECT_THAT(thrown_by_lock(wrong), Is(REDLOCK_LOGIN_REFUSED, "DB index"));
}

TEST_F(CMutex, it_throws_for_a_missing_right) {
    const auto thrown_without = [&](const std::string& user, const char* keys, const char* right) {
        server.query({"ACL", "SETUSER", user, "on", ">secret", keys, "+@all", right});
        cxx11::Client limited{
            {{"host", server.socket_path()}, {"user", user}, {"password", "secret"}}, Lines::add, &lines};
        return thrown_by_lock(limited);
    };
    EXPECT_THAT(thrown_without("no-scripts", "~*", "-@scripting"), Is(REDLOCK_LOGIN_REFUSED, "NOPERM"));
    EXPECT_THAT(thrown_without("other-keys", "~redlock-*", "+set"), Is(REDLOCK_LOGIN_REFUSED, "NOPERM"));
    EXPECT_THAT(thrown_without("no-set", "~*", "-set"), Is(REDLOCK_LOGIN_REFUSED, ""));  // in the script
}

}  // namespace
}  // namespace redlock::test
