// SPDX-License-Identifier: Apache-2.0
// A child process that inherits a Redlock gets a clear error, and the parent is unharmed.
#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include "integration/growth_parts.hpp"
#include "integration/kinds.hpp"
#include "redlock/async.hpp"
#include "redlock/mutex.hpp"
#include "redlock/will.hpp"
#include "support/asleep.hpp"
#include "support/reused_descriptors.hpp"
#include "support/sanitizers.hpp"
#include "support/started.hpp"
#include "support/will_folder.hpp"

namespace redlock::test {
namespace {

[[maybe_unused]] constexpr auto unlike_a_child =
    "ThreadSanitizer does not know the threads of a forked child, and AddressSanitizer's heap may be locked "
    "there by a thread that is not";

// Runs `body` in a forked child and returns its exit status. Kills a child that hangs, and returns nothing.
std::optional<int> in_child(const std::function<int()>& body) {
    const pid_t pid = ::fork();
    if (pid == 0) ::_exit(body());
    int status = 0;
    const bool ended = eventually(patience, [&] { return ::waitpid(pid, &status, WNOHANG) == pid; });
    if (ended) return WIFEXITED(status) ? WEXITSTATUS(status) : 256 + WTERMSIG(status);
    ::kill(pid, SIGKILL);
    ::waitpid(pid, &status, 0);
    return std::nullopt;
}

// Returns 0 if a call in the child fails as documented.
int check_refused(const std::optional<Failure>& failure) {
    if (!failure) return 1;
    if (failure->code() != errc::invalid_argument) return 2;
    return failure->message().find("fork") == std::string::npos ? 3 : 0;
}

// The server is paused, so the process is gone before any NOSCRIPT could arrive.
TEST(Fork, R23_a_destructor_releases_after_SCRIPT_FLUSH_although_the_process_exits) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << unlike_a_child;
#endif
    RedisServer server;
    for (const Resources& wanted : {Resources{"name"}, Resources{shared("name")}, one_of("pool", 1)}) {
        for (const bool fencing : {true, false}) {
            const auto status = in_child([&]() -> int {
                Options options = patient();
                options.fencing = fencing;
                Redlock locks{server.uri(), options};
                if (!locks.try_lock(wanted, 1h).value().unlock()) return 1;
                {
                    const auto lock = locks.try_lock(wanted, 1h).value();
                    server.query({"SCRIPT", "FLUSH"});
                    ::kill(server.pid(), SIGSTOP);
                }
                ::_exit(0);
            });
            server.resume();
            ASSERT_EQ(status, 0);
            Redlock next{server.uri(), patient()};
            auto lock = next.lock(wanted.permits() ? wanted : Resources{"name"}, {.wait = patience});
            ASSERT_TRUE(lock && lock->unlock());
        }
    }
}

TEST(Fork, the_child_gets_a_clear_error_and_the_parents_lock_and_connections_are_unharmed) {
    Cluster cluster{3};
    auto locks = std::make_unique<Redlock>(connect_to(cluster));
    auto all = hold_every_kind(*locks);
    ASSERT_TRUE(come_to_be_on(3, cluster, all));
    const auto connections = cluster[0].info("stats", "total_connections_received");

    const auto for_each_in_child = [&](const auto& call) {
        return in_child([&] {
            for (HeldKind& held : all) {
                const auto result = call(held);
                if (const int status = result ? 1 : check_refused(result.error())) return status;
            }
            return 0;
        });
    };
    // In the parent, a reader could join the lease without a request.
    EXPECT_EQ(for_each_in_child([&](HeldKind& held) { return locks->try_lock(held.resources, 60s); }), 0);
    EXPECT_EQ(for_each_in_child([](HeldKind& held) { return held.lock.extend(120s); }), 0);
    EXPECT_EQ(for_each_in_child([](HeldKind& held) { return held.lock.share(); }), 0);
    EXPECT_EQ(for_each_in_child([](HeldKind& held) { return held.lock.unlock(); }), 0);
    const auto checks = in_child([&] {
        const auto checked = locks->check();
        return checked ? 1 : check_refused(checked.error());
    });
    EXPECT_EQ(checks, 0);
    const auto destroys = in_child([&] {
        all.clear();
        locks.reset();
        return 0;
    });
    EXPECT_EQ(destroys, 0) << "an empty status means that the child hung";

    for (const HeldKind& held : all) EXPECT_EQ(nodes_with(cluster, held.lock), 3U) << held.key;
    EXPECT_EQ(cluster[0].info("stats", "total_connections_received"), connections);
    EXPECT_TRUE(extend_all(all));
    EXPECT_TRUE(locks->try_lock("other", 60s));
    EXPECT_TRUE(unlock_all(all));
    EXPECT_TRUE(is_clean(cluster));
}

TEST(Fork, R79_a_holder_that_was_stopped_through_a_flush_knows_at_once_that_it_has_lost) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << unlike_a_child;
#endif
    RedisServer server;
    const Options options = quarantined_for(1s);
    const pid_t holder = ::fork();
    if (holder == 0) {
        Redlock locks{server.uri(), options};
        const auto lock = locks.lock("job", {.ttl = 5min, .wait = patience});
        static_cast<void>(::raise(SIGSTOP));
        ::_exit(lock && !lock->owns_lock() ? 0 : 1);
    }
    int status = 0;
    ASSERT_EQ(::waitpid(holder, &status, WUNTRACED), holder);
    server.query({"FLUSHALL"});
    EXPECT_TRUE(got(Redlock{server.uri(), options}.lock("job", {.ttl = 5min, .wait = patience})));
    ::kill(holder, SIGCONT);
    ASSERT_EQ(::waitpid(holder, &status, 0), holder);
    EXPECT_EQ(status, 0);
}

TEST(Fork, R80_only_the_parent_reclaims_its_lock) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << unlike_a_child;
#endif
    RedisServer server;
    Redlock locks{server.uri(), patient()};
    Lock lock = locks.try_lock("job", 20s).value();
    server.query({"FLUSHALL"});
    const auto status = in_child([&] {
        if (lock.extend(20s)) return 1;
        Redlock own{server.uri(), patient()};
        const auto second = own.lock("job", one_attempt);
        return !second && second.error().quarantine_remaining() ? 0 : 2;
    });
    EXPECT_EQ(status, 0);
    EXPECT_FALSE(has_token(server, lock));
    EXPECT_TRUE(lock.extend(20s));
    EXPECT_TRUE(has_token(server, lock));
}

TEST(Fork, a_suspended_coroutine_ends_silently_in_the_child) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    const auto held = locks.try_lock("name", 60s);
    ASSERT_TRUE(eventually(patience, [&] { return cluster.count_holding("name") == 3; }));
    const auto wait = [&]() -> Started {
        EXPECT_TRUE(got(co_await locks.async_lock("name", {.ttl = 60s, .wait = forever})));
    };
    std::optional<Started> waiting = wait();
    locks.run_for(5ms);
    const auto ends = in_child([&] {
        waiting.reset();
        locks.run_for(1ms);
        locks.poll();
        const auto attempt = sync_wait(locks.async_try_lock("other", 60s));
        return attempt ? 1 : check_refused(attempt.error());
    });
    EXPECT_EQ(ends, 0) << "an empty status means that the child hung";
    EXPECT_FALSE(waiting->is_done());
    EXPECT_EQ(cluster.count_holding("name"), 3U);
}

// If a thread of the parent holds the mutex, the child would never get it.
TEST(Fork, a_mutex_throws_in_the_child) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    Mutex mutex{locks, "name", {.ttl = 60s}};
    const std::lock_guard guard{mutex};
    const auto is_refused = [](const auto& call) {
        try {
            call();
        } catch (const Error& error) {
            return error.failure() == errc::invalid_argument;
        }
        return false;
    };
    const auto status = in_child([&] {
        if (!is_refused([&] { static_cast<void>(mutex.try_lock()); })) return 1;
        if (!is_refused([&] { mutex.lock(); })) return 2;
        try {
            const Mutex another{locks, "other"};
        } catch (const std::invalid_argument&) {
            return 0;
        }
        return 3;
    });
    EXPECT_EQ(status, 0);
    EXPECT_TRUE(mutex.held().owns_lock());
}

// By the end of the scope the release has been sent, whichever of our threads was about to send it. A server
// that has not answered yet may close the connection without reading the release, but a quorum has answered.
TEST(Exit, right_after_a_scope_leaves_the_resource_free) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << unlike_a_child;
#endif
    Cluster cluster{3};
    const auto kind = [](int i) { return every_kind(std::to_string(i)).at(static_cast<std::size_t>(i % 3)); };
    constexpr int children = 42;
    for (int i = 0; i < children; ++i) {
        Options options = patient();
        options.io_thread = i % 2 == 0;
        const auto status = in_child([&] {
            auto locks = std::make_unique<Redlock>(connect_to(cluster, options));
            warm_up(*locks);
            const bool is_held = got(locks->try_lock(kind(i).resources, 600s));
            static_cast<void>(locks.release());  // never destroyed
            return is_held ? 0 : 1;
        });
        EXPECT_EQ(status, 0);
    }
    auto locks = connect_to(cluster);
    for (int i = 0; i < children; ++i) {
        EXPECT_TRUE(got(locks.lock(kind(i).rival, {.ttl = 600s, .wait = patience}))) << kind(i).key;
    }
}

// A guard unlocks at the end of its scope, in the child too.
TEST(Fork, a_mutex_can_be_unlocked_in_the_child_though_a_thread_of_the_parent_was_inside_it) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << unlike_a_child;
#endif
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    Mutex mutex{locks, "name", {.ttl = 60s}};
    const std::lock_guard guard{mutex};
    std::atomic<bool> is_over{false};
    std::thread busy{[&] {
        while (!is_over) static_cast<void>(mutex.last_failure());
    }};
    for (int i = 0; i < 40; ++i) {
        const auto status = in_child([&] {
            static_cast<void>(mutex.last_failure());
            mutex.unlock();
            return 0;
        });
        EXPECT_EQ(status, 0) << "an empty status means that the child hung";
        if (status != 0) break;
    }
    is_over = true;
    busy.join();
    EXPECT_TRUE(mutex.held().owns_lock());
}

TEST(Fork, the_child_holds_no_level_of_a_recursive_mutex) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << unlike_a_child;
#endif
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    RecursiveMutex mutex{locks, "name", {.ttl = 60s}};
    const std::lock_guard guard{mutex};
    const auto status = in_child([&] {
        mutex.unlock();
        try {
            mutex.lock();
        } catch (const Error& error) {
            return error.failure() == errc::invalid_argument ? 0 : 1;
        }
        return 2;
    });
    EXPECT_EQ(status, 0);
    EXPECT_GE(cluster.count_holding("name"), 2U);
}

TEST(Fork, the_child_may_destroy_a_mutex_that_a_thread_of_the_parent_waits_for) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << unlike_a_child;
#endif
    Cluster cluster{3};
    Redlock locks = connect_to(cluster);
    std::optional<Mutex> mutex{std::in_place, locks, "name", LockOptions{.ttl = 60s, .wait = 60s}};
    mutex->lock();
    std::atomic<pid_t> waiter_id{0};
    std::jthread waiter{[&] {
        waiter_id = ::gettid();
        mutex->lock();
        mutex->unlock();
    }};
    ASSERT_TRUE(eventually(patience, [&] { return waiter_id != 0 && is_asleep(waiter_id); }));
    EXPECT_EQ(in_child([&] {
                  mutex.reset();
                  return 0;
              }),
              0);
    mutex->unlock();
}

TEST(Fork, the_child_may_destroy_what_it_inherited_while_a_thread_of_the_library_ran_in_the_parent) {
    Cluster cluster{3};
    auto locks = std::make_unique<Redlock>(connect_to(cluster));
    std::optional<Lock> lock = locks->lock("name", {.ttl = 60s, .renew = true}).value();
    const auto lost = lock->lost();
    for (int i = 0; i < 10; ++i) {
        const auto destroyed = in_child([&] {
            lock.reset();
            locks.reset();
            return 0;
        });
        ASSERT_EQ(destroyed, 0) << "an empty status means that the child hung";
    }
    EXPECT_TRUE(lock->owns_lock());
    EXPECT_FALSE(lost.stop_requested());
    EXPECT_TRUE(lock->unlock());
}

TEST(Fork, lost_and_expiring_have_fired_in_the_child_and_not_in_the_parent) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << unlike_a_child;
#endif
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    const LockOptions how{.ttl = 60s, .renew = true};
    const Lock plain = locks.try_lock("plain", 60s).value();
    Mutex mutex{locks, "written", how};
    const std::lock_guard writing{mutex};
    SharedMutex shared_mutex{locks, "read", how};
    const std::shared_lock reading{shared_mutex};
    const auto count_fired = [&] {
        const auto of = [](const Lock& lock) {
            return (lock.lost().stop_requested() ? 1 : 0) + (lock.expiring(1s).stop_requested() ? 1 : 0);
        };
        return of(plain) + of(mutex.held()) + of(shared_mutex.held());
    };
    EXPECT_EQ(in_child(count_fired), 6);
    EXPECT_EQ(count_fired(), 0);

    // The parent has the tokens now. Its callbacks must not run in the child.
    std::atomic<bool> was_called{false};
    const std::stop_callback on_lost{plain.lost(), [&] { was_called = true; }};
    EXPECT_EQ(in_child([&] { return count_fired() == 6 && !was_called ? 0 : 1; }), 0);
}

// Regression test: 5 of 200 children hung in detach(), because a parent thread held a mutex at the fork.
TEST(Fork, nothing_in_the_child_waits_for_a_thread_that_was_inside_a_call) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << unlike_a_child;
#endif
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    auto lock = locks.try_lock("name", 60s).value();
    std::atomic<bool> is_over{false};
    std::vector<std::thread> busy;
    for (int i = 0; i < 2; ++i) {
        busy.emplace_back([&] {
            while (!is_over) static_cast<void>(lock.remaining());
        });
    }
    busy.emplace_back([&] {
        while (!is_over) static_cast<void>(lock.nodes());
    });
    for (int i = 0; i < 40; ++i) {
        const auto status = in_child([&] {
            if (!lock.detach().token.str().empty() || lock.owns_lock() || !lock.nodes().empty()) return 1;
            if (!lock.lost().stop_requested() || lock.extend(60s) || lock.unlock()) return 2;
            return got(locks.try_lock("name", 60s)) ? 3 : 0;
        });
        EXPECT_EQ(status, 0) << "an empty status means that the child hung";
        if (status != 0) break;
    }
    is_over = true;
    for (std::thread& thread : busy) thread.join();
    EXPECT_TRUE(lock.unlock());
}

// Lists the sockets and eventfds, other than the standard descriptors, that would survive an exec.
std::vector<std::string> inheritable_sockets() {
    std::vector<std::string> found;
    for (const auto& entry : std::filesystem::directory_iterator{"/proc/self/fd"}) {
        const int fd = std::stoi(entry.path().filename());
        const int flags = ::fcntl(fd, F_GETFD);
        std::error_code gone;
        const std::string target = std::filesystem::read_symlink(entry.path(), gone);
        const bool is_ours = target.starts_with("socket:") || target.find("eventfd") != std::string::npos;
        if (fd > 2 && is_ours && flags >= 0 && (flags & FD_CLOEXEC) == 0) found.push_back(target);
    }
    return found;
}

// Otherwise a program that the application starts would keep our connections and their requests alive.
TEST(Fork, a_program_that_is_executed_inherits_no_connection) {
    Cluster cluster{3};
    const auto before = inheritable_sockets();
    auto locks = connect_to(cluster);
    auto others = connect_to(cluster);
    const auto held = others.try_lock("name", 60s);
    ASSERT_TRUE(held);
    EXPECT_FALSE(got(locks.lock("name", {.ttl = 60s, .wait = 300ms})))
        << "this wait must time out; it is here to open the subscriber connections";
    EXPECT_EQ(inheritable_sockets(), before);
}

TEST(Fork, the_child_closes_its_copies_of_the_connections_and_nothing_that_has_their_numbers) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << unlike_a_child;
#endif
    Cluster cluster{3};
    const WillFolder wills;
    Options options = patient();
    options.will = will_in(wills.path());
    auto locks = std::make_unique<Redlock>(cluster.uris(), options);
    warm_up(*locks);
    ASSERT_GE(locks->native_handle(), 0);
    EXPECT_EQ(reused_descriptors_closed_by([&] { locks.reset(); }), 0);

    const auto closed = in_child([&] {
        const auto count = [] {
            return std::distance(std::filesystem::directory_iterator{"/proc/self/fd"}, {});
        };
        const auto before = count();
        locks.reset();
        return static_cast<int>(before - count());
    });
    EXPECT_EQ(closed, 4) << "three connections and the will";
}

TEST(Fork, the_child_makes_a_redlock_of_its_own) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << unlike_a_child;
#endif
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    const auto held = locks.try_lock("name", 60s);
    ASSERT_TRUE(held);
    const auto status = in_child([&] {
        Redlock own = connect_to(cluster);
        if (got(own.try_lock("name", 60s))) return 1;
        return got(own.try_lock("other", 60s)) ? 0 : 2;
    });
    EXPECT_EQ(status, 0);
    EXPECT_TRUE(held->owns_lock());
}

}  // namespace
}  // namespace redlock::test
