// SPDX-License-Identifier: Apache-2.0
// What the log says about the faults of real servers (R78), and about the program's own mistakes.
#include "support/warnings.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <thread>
#include <vector>

#include "integration/fixture.hpp"
#include "redlock/mutex.hpp"

namespace redlock::test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// Keeps locking until the log has these words.
void work_until_logged(Redlock& locks, const Warnings& log, std::string_view words) {
    EXPECT_TRUE(eventually(patience, [&] {
        static_cast<void>(got(locks.try_lock("name", 100ms)));
        return !log.so_far(words).empty();
    })) << words;
}

TEST(RealFaults, R78_a_restart_and_a_wrong_password_each_begin_and_end_once) {
    RedisServer server{{.tcp = true, .append_only = true, .users = {"app on >secret ~* +@all"}}};
    const Warnings log;
    {
        Redlock locks{server.tcp_uri("app:secret"), log.added_to(without_quarantine())};
        warm_up(locks);
        server.terminate();  // a killed server may still accept the reconnect, and then reset it
        work_until_logged(locks, log, "is down");
        server.restart();
        work_until_logged(locks, log, "is up again");
        server.query({"ACL", "SETUSER", "app", "resetpass", ">other"});
        server.query({"CLIENT", "KILL", "USER", "app"});
        work_until_logged(locks, log, "refuses");
        server.query({"ACL", "SETUSER", "app", ">secret"});
        work_until_logged(locks, log, "accepts");
    }
    EXPECT_THAT(log.at_end(server.tcp_uri() + " is"),
                ElementsAre(HasSubstr("start the server"), HasSubstr("is up again")));
    EXPECT_THAT(log.at_end("refuses"),
                ElementsAre(AllOf(HasSubstr("WRONGPASS"), HasSubstr("fix: correct the user"))));
}

TEST(RealFaults, R78_a_server_that_never_answers_the_login_hangs) {
    RedisServer server{{.append_only = true}};
    server.pause();
    const Warnings log;
    {
        Redlock locks{server.uri(), log.added_to({.connect_timeout = 100ms, .quorum_timeout = 300ms})};
        work_until_logged(locks, log, "hangs");
    }
    EXPECT_THAT(log.at_end(), ElementsAre(HasSubstr("SLOWLOG")));
}

TEST(RealFaults, R78_a_server_that_keeps_closing_idle_connections_is_not_down) {
    RedisServer server{{.append_only = true}};
    const Warnings log;
    {
        Redlock locks{server.uri(), log.added_to(patient())};
        for (int i = 0; i < 8; ++i) {
            EXPECT_TRUE(locks.lock("name", {.wait = patience}).value().unlock());
            server.query({"CLIENT", "KILL", "TYPE", "normal"});
        }
    }
    EXPECT_THAT(log.at_end(), IsEmpty());
}

TEST(RealFaults, R78_a_withdrawn_right_is_not_blamed_on_the_address) {
    RedisServer server{{.append_only = true}};
    const Warnings log;
    Redlock locks{server.uri(), log.added_to(patient())};
    warm_up(locks);
    server.query({"ACL", "SETUSER", "default", "-@scripting"});
    work_until_logged(locks, log, "fix: give the user the rights");
}

TEST(RealFaults, R78_a_node_that_forbids_DEL_refuses_until_it_releases) {
    RedisServer server{{.append_only = true}};
    const Warnings log;
    Redlock locks{server.uri(), log.added_to(patient())};
    warm_up(locks);
    server.query({"ACL", "SETUSER", "default", "-del"});
    work_until_logged(locks, log, "fix: give the user the rights");
    server.query({"ACL", "SETUSER", "default", "+del"});
    work_until_logged(locks, log, "accepts");
    EXPECT_THAT(log.so_far("refuses"), ElementsAre(testing::Not(HasSubstr(", on @user_script"))));
}

TEST(RealFaults, R78_a_name_outside_the_users_key_patterns_gets_advice_on_keys) {
    const RedisServer server{{.tcp = true, .append_only = true, .users = {"app on >secret ~orders/* +@all"}}};
    const Warnings log;
    Redlock locks{server.tcp_uri("app:secret"), log.added_to(patient())};
    work_until_logged(locks, log, "to the lock's keys; check(name)");
}

std::vector<std::string> margin_warnings(std::chrono::milliseconds ttl, std::chrono::milliseconds margin) {
    const RedisServer server;
    const Warnings log;
    {
        Redlock locks{server.uri(), log.added_to(patient())};
        for (const char* name : {"a", "b"})
            static_cast<void>(locks.try_lock(name, ttl).value().expiring(margin));
    }
    return log.at_end("quarantine");
}

TEST(Misuse, a_ttl_above_the_quarantine_gets_one_warning_only_if_its_holder_is_slow_to_stop) {
    EXPECT_THAT(margin_warnings(5min, 15s), ElementsAre(HasSubstr("restart_quarantine to 45.0 s")));
    EXPECT_THAT(margin_warnings(5min, 10s), IsEmpty());
    EXPECT_THAT(margin_warnings(30s, 15s), IsEmpty());
}

std::vector<std::string> thread_warnings(const std::function<void(Redlock&)>& use) {
    const RedisServer server;
    const Warnings log;
    {
        Redlock locks{server.uri(), log.added_to(patient())};
        use(locks);
    }
    return log.at_end("a thread");
}

TEST(Misuse, a_thread_that_waits_for_its_own_name_gets_one_warning) {
    const auto lines = thread_warnings([](Redlock& locks) {
        const auto nest = [&](const Resources& held, const Resources& wanted, bool enters) {
            Mutex outer{locks, held};
            Mutex inner{locks, wanted};
            const std::lock_guard guard{outer};
            for (int i = 0; i < 2; ++i)
                EXPECT_EQ(std::unique_lock(inner, enters ? 20s : 1ms).owns_lock(), enters);
        };
        nest("same", "same", false);
        nest({"a", "listed"}, {"listed", "z"}, false);
        nest(shared("read"), "read", false);
        nest("written", shared("written"), false);
        nest(one_of("pool", 1), one_of("pool", 1), false);
        nest(one_of("roomy", 2), one_of("roomy", 2), true);
        nest(shared("both"), shared("both"), true);
        nest("one", "another", true);
    });
    EXPECT_THAT(lines, ElementsAre(HasSubstr("waits for 'same'"), HasSubstr("'listed'"), HasSubstr("'read'"),
                                   HasSubstr("'written'"), HasSubstr("'pool'")));
}

TEST(Misuse, a_second_read_lock_behind_a_writer_gets_a_warning) {
    const auto lines = thread_warnings([](Redlock& locks) {
        SharedMutex outer{locks, "name"};
        SharedMutex inner{locks, "name"};
        const std::shared_lock reader{outer};
        const std::jthread writer{[&](const std::stop_token& stop) {
            EXPECT_FALSE(got(locks.lock("name", {.wait = 60s, .stop = stop})));
        }};
        EXPECT_TRUE(eventually(patience, [&] { return !std::shared_lock{inner, 200ms}.owns_lock(); }));
    });
    EXPECT_THAT(lines, ElementsAre(HasSubstr("waits for 'name'")));
}

TEST(Misuse, a_thread_that_does_not_wait_for_itself_gets_no_warning) {
    const auto lines = thread_warnings([](Redlock& locks) {
        Mutex{locks, "name"}.lock();  // it is destroyed while locked
        Mutex first{locks, "name"};
        SharedMutex second{locks, "name"};
        {
            const std::shared_lock reader{second};
        }
        const std::lock_guard guard{first};
        EXPECT_FALSE(second.try_lock());
        std::thread{[&] { EXPECT_FALSE(second.try_lock_for(1ms)); }}.join();
        EXPECT_TRUE(first.held().unlock());
        const std::lock_guard writer{second};
    });
    EXPECT_THAT(lines, IsEmpty());
}

TEST(Misuse, an_unlock_without_the_lock_warns_and_releases_nothing) {
    const auto lines = thread_warnings([](Redlock& locks) {
        SharedMutex mutex{locks, "catalog"};
        mutex.lock_shared();
        std::thread{[&] { mutex.unlock_shared(); }}.join();
        mutex.unlock();
        EXPECT_TRUE(mutex.held().owns_lock());
    });
    EXPECT_THAT(lines,
                ElementsAre(HasSubstr("unlock_shared() on 'catalog'"), HasSubstr("unlock() on 'catalog'")));
}

TEST(Misuse, a_second_unlock_leaves_the_mutex_usable) {
    const auto lines = thread_warnings([](Redlock& locks) {
        Mutex mutex{locks, "name"};
        mutex.lock();
        mutex.unlock();
        mutex.unlock();
        EXPECT_TRUE(mutex.try_lock());
    });
    EXPECT_THAT(lines, ElementsAre(HasSubstr("nothing was released")));
}

TEST(Misuse, an_unlock_for_another_thread_releases_and_warns_once) {
    const auto lines = thread_warnings([](Redlock& locks) {
        for (const char* name : {"a", "a", "b"}) {
            Mutex mutex{locks, name, {.wait = patience}};
            mutex.lock();
            std::thread{[&] { mutex.unlock(); }}.join();
        }
    });
    EXPECT_THAT(lines, ElementsAre(HasSubstr("released 'a', which another thread had locked")));
}

}  // namespace
}  // namespace redlock::test
