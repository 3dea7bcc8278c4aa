// SPDX-License-Identifier: Apache-2.0
// Tests a process that cannot start more threads. The library needs a thread for renewal, for a ttl above
// the quarantine, for lost() and for work that a call left unfinished. Any other lock must work without one.
#include <dlfcn.h>
#include <pthread.h>

#include <atomic>
#include <cerrno>
#include <fstream>
#include <string>
#include <system_error>

#include "integration/fixture.hpp"
#include "redlock/production.hpp"
#include "support/sanitizers.hpp"

// Sanitizers replace pthread_create themselves.
#if !REDLOCK_TEST_IS_SANITIZED

namespace {
std::atomic<bool> no_more_threads{false};
}

extern "C" int pthread_create(pthread_t* thread, const pthread_attr_t* attributes, void* (*run)(void*),
                              void* argument) {
    static const auto real =
        reinterpret_cast<decltype(&pthread_create)>(::dlsym(RTLD_NEXT, "pthread_create"));
    return no_more_threads ? EAGAIN : real(thread, attributes, run, argument);
}

namespace redlock::test {
namespace {

struct Shortage {
    Shortage() { no_more_threads = true; }
    Shortage(const Shortage&) = delete;
    Shortage& operator=(const Shortage&) = delete;
    ~Shortage() { no_more_threads = false; }
};

TEST(Shortage, unfinished_work_of_a_call_is_left_to_the_next_call) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    {
        const Shortage shortage;
        ASSERT_TRUE(locks.lock("name", {.ttl = 30s, .wait = 30s}));
        cluster.pause_first(1);
        for (int i = 0; i < 3; ++i) EXPECT_TRUE(locks.try_lock("name", 30s));
    }
    cluster.resume_all();
    EXPECT_TRUE(locks.try_lock("name", 30s));
    EXPECT_TRUE(eventually(patience, [&] { return is_clean(cluster); }));
}

// Otherwise the lock would have no owner, and would be renewed once a thread can be started.
TEST(Shortage, R13_nothing_is_locked_that_could_not_be_renewed) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    {
        const Shortage shortage;
        EXPECT_THROW(static_cast<void>(locks.lock("name", {.ttl = 60s, .renew = true})), std::system_error);
        EXPECT_THROW(static_cast<void>(locks.try_lock("name", 31s)), std::system_error) << "it needs looks";
        EXPECT_TRUE(is_clean(cluster));
        auto lock = locks.try_lock("name", 30s);
        ASSERT_TRUE(lock);
        EXPECT_THROW(static_cast<void>(lock->lost()), std::system_error);
        EXPECT_TRUE(lock->owns_lock());
    }
    auto lock = locks.lock("name", {.ttl = 60s, .wait = 10s, .renew = true});
    ASSERT_TRUE(lock);
    EXPECT_FALSE(lock->lost().stop_requested());
}

TEST(Shortage, a_login_with_a_password_from_the_settings_needs_no_thread) {
    RedisServer server{{.password = "secret"}};
    const TemporaryDirectory files;
    std::ofstream{files.file("password")} << "secret\n";
    for (const auto& [name, value] : {std::pair<std::string, std::string>{"password", "secret"},
                                      {"password_file", files.file("password")}}) {
        Redlock locks{Settings::from({{"host", server.socket_path()}, {name, value}, {"quarantine", "0"}})};
        const Shortage shortage;
        auto lock = locks.lock(name, {.ttl = 30s, .wait = 1s});
        ASSERT_TRUE(got(lock)) << name;
        ASSERT_GT(server.query({"CLIENT", "KILL", "TYPE", "normal"}).number(), 0);
        EXPECT_TRUE(eventually(patience, [&] { return lock->extend(30s).has_value(); })) << name;
    }
}

}  // namespace
}  // namespace redlock::test

#endif
