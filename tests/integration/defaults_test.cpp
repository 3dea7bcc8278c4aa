// SPDX-License-Identifier: Apache-2.0
// A program that gives the address of one stock server, and sets nothing else.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <latch>
#include <mutex>
#include <shared_mutex>
#include <stop_token>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include <redlock/leader.hpp>
#include <redlock/mutex.hpp>
#include <redlock/observer.hpp>
#include <redlock/redlock.hpp>
#include <redlock/will.hpp>

#include "integration/fencing_parts.hpp"
#include "integration/own_process.hpp"
#include "support/delay_proxy.hpp"
#include "support/eventually.hpp"
#include "support/got.hpp"
#include "support/posix.hpp"
#include "support/redis_server.hpp"
#include "support/standard_error.hpp"

namespace redlock::test {
namespace {

using namespace std::chrono_literals;
using ::testing::EndsWith;

/// Returns true if `body` returns true in a forked child.
[[nodiscard]] bool holds_in_child(const std::function<bool()>& body) {
    const pid_t child = ::fork();
    if (child == 0) {
        ::alarm(20);
        std::_Exit(body() ? 0 : 1);
    }
    int status = -1;
    ::waitpid(child, &status, 0);
    return status == 0;
}

TEST(Defaults, a_loss_is_logged_and_a_null_observer_logs_nothing) {
    const StandardError log;
    RedisServer server;
    for (const bool logs : {false, true}) {
        Redlock locks = logs ? Redlock{server.uri()} : Redlock{server.uri(), {.observer = nullptr}};
        auto lock = locks.lock(logs ? "loud" : "quiet", {.wait = patience}).value();
        server.query({"DEL", std::string{lock.resource()}});
        EXPECT_FALSE(lock.extend(10s));
        if (logs) {
            EXPECT_TRUE(eventually(patience, [&] { return !log.lines("error: lost 'loud'").empty(); }));
        }
    }
    EXPECT_THAT(log.lines("quiet"), ::testing::IsEmpty());
}

TEST(Defaults, the_owner_is_the_process_that_constructs_the_redlock) {
    RedisServer server;
    const Options options;
    const auto owner_with = [&](const Options& given) {
        return Redlock{server.uri(), given}.options().owner;
    };
    EXPECT_TRUE(
        holds_in_child([&] { return owner_with(options).ends_with(":" + std::to_string(::getpid())); }));
    EXPECT_TRUE(
        holds_in_child([&] { return owner_with({.owner = options.owner + "/1"}) == options.owner + "/1"; }));
    EXPECT_EQ(owner_with({.owner = ""}), "");

    Redlock locks{server.uri()};
    const auto lock = locks.lock("name", {.wait = patience});
    EXPECT_THAT(locks.inspect("name").value().owner, EndsWith(":" + std::to_string(::getpid())));
}

TEST(Defaults, a_released_lock_leaves_its_counter_for_ten_minutes) {
    RedisServer server;
    Redlock locks{server.uri()};
    ASSERT_TRUE(locks.lock("name", {.wait = patience}).value().unlock());
    EXPECT_GT(server.pttl("{name}:redlock-fence"), 9min);
    EXPECT_LT(server.pttl("{name}:redlock-fence"), 11min);
}

TEST(Defaults, a_client_whose_clock_is_off_by_five_minutes_takes_no_lock_and_moves_no_counter) {
    RedisServer server;
    for (const auto error : {6min, -6min}) {
        Watched wrong{{server.uri()}, {}, error};
        const auto lock = wrong.locks.try_lock("name", 10s);
        ASSERT_FALSE(lock);
        EXPECT_EQ(lock.error(), errc::unreachable);
        EXPECT_THAT(lock.error().message(), ::testing::HasSubstr("the wall clock of this machine is"));
        const bool tells_time_at_login = server.query({"INFO", "server"}).text.contains("server_time_usec");
        if (tells_time_at_login) {
            EXPECT_EQ(server.get("{name}:redlock-fence"), std::nullopt);
        }
    }
    EXPECT_TRUE(got(Watched{{server.uri()}, {}, 4min}.locks.lock("near", {.wait = patience})));
    EXPECT_TRUE(got(Watched{{server.uri()}, {.fencing = false}, 1h}.locks.lock("plain", {.wait = patience})));
}

TEST(Defaults, a_wrong_clock_moves_no_counter_even_if_the_user_may_not_run_INFO) {
    RedisServer server{{.tcp = true, .users = {"app on >x ~* +@all -@dangerous"}}};
    EXPECT_FALSE(got(Watched{{server.tcp_uri("app:x")}, {}, 1h}.locks.try_lock("name", 10s)));
    EXPECT_EQ(server.get("{name}:redlock-fence"), std::nullopt);
}

TEST(Defaults, a_first_call_without_a_wait_rides_out_a_stall) {
    RedisServer server;
    Redlock locks{server.uri()};
    ASSERT_TRUE(got(locks.lock("warm-up", {.wait = patience})));
    server.query({"CLIENT", "PAUSE", "200"});
    EXPECT_TRUE(got(locks.try_lock("name", 10s)));
}

TEST(Defaults, every_mutex_renews_its_lease_unless_it_has_a_limit) {
    RedisServer server;
    Redlock locks{server.uri()};
    Mutex plain{locks, "plain", {.ttl = 2s}};
    RecursiveMutex recursive{locks, "recursive", {.ttl = 2s}};
    SharedMutex read{locks, "read", {.ttl = 2s}};
    Mutex limited{locks, "limited", {.ttl = 2s, .renew_limit = 2500ms}};
    const std::scoped_lock writers{plain, recursive};
    const std::shared_lock reader{read};
    const std::lock_guard last{limited};

    Redlock rival{server.uri()};
    EXPECT_TRUE(got(rival.lock("limited", {.wait = patience})));
    for (const char* name : {"plain", "recursive", "read"})
        EXPECT_FALSE(got(rival.try_lock(name, 10s))) << name;
    EXPECT_EQ(LockOptions{}.renew_limit, endless);
}

TEST(Defaults, a_leader_that_is_cut_off_is_told_a_fifth_of_its_ttl_ahead) {
    RedisServer server;
    Redlock locks{server.uri()};
    std::stop_source stop;
    const auto work = [&](const Lock& lock, const std::stop_token& end) {
        server.pause();
        EXPECT_TRUE(eventually(patience, [&] { return end.stop_requested(); }));
        EXPECT_TRUE(lock.owns_lock());
        EXPECT_LE(lock.remaining(), 1s);
        server.resume();
        stop.request_stop();
    };
    LeaderElection{locks, "office", work, {.ttl = 5s}}.run(stop.get_token());
}

TEST(Defaults, a_forked_child_logs_although_its_parent_was_writing_a_line) {
    const pid_t parent = ::getpid();
    std::latch writing{1};
    std::latch forked{1};
    bool has_logged = false;
    const auto log = log_to([&](Level /*level*/, std::string_view /*text*/) {
        if (::getpid() != parent) return void(has_logged = true);
        writing.count_down();
        forked.wait();
    });
    const std::jthread writer{[&] { log->on_misuse({}); }};
    writing.wait();
    EXPECT_TRUE(holds_in_child([&] {
        log->on_misuse({});
        return has_logged;
    }));
    forked.count_down();
}

// ---- a daemon that has closed its standard descriptors ---------------------------------------------------

void close_standard_descriptors() {
    for (int fd = 0; fd <= STDERR_FILENO; ++fd) ::close(fd);
}

[[nodiscard]] bool are_standard_descriptors_closed() {
    return ::fcntl(0, F_GETFD) < 0 && ::fcntl(1, F_GETFD) < 0 && ::fcntl(2, F_GETFD) < 0;
}

TEST(Defaults, no_descriptor_of_ours_is_a_standard_one) {
    in_own_process([] {
        const RedisServer server{{.tcp = true}};
        const TemporaryDirectory wills;
        close_standard_descriptors();
        for (const std::string& uri : {server.uri(), server.tcp_uri()}) {
            Redlock locks{uri, {.will = will_in(wills.file("wills"))}};
            Redlock waiter{uri};
            const auto lock = locks.lock(uri, {.wait = patience, .renew = true});
            EXPECT_TRUE(lock);
            EXPECT_FALSE(got(waiter.lock(uri, {.wait = 200ms})));
            EXPECT_GT(locks.native_handle(), STDERR_FILENO);
            EXPECT_TRUE(eventually(patience, are_standard_descriptors_closed));
        }
    });
}

TEST(Defaults, what_a_daemon_prints_during_a_connect_does_not_reach_redis) {
    in_own_process([] {
        RedisServer server;
        ASSERT_EQ(server.get("printed"), std::nullopt);
        close_standard_descriptors();
        std::jthread printer{[](const std::stop_token& stop) {
            constexpr std::string_view line = "SET printed 1\r\n";
            for (int fd = 0; !stop.stop_requested(); fd = (fd + 1) % 3)  // TSan would report send() as a race
                ::syscall(SYS_sendto, fd, line.data(), line.size(), MSG_NOSIGNAL, nullptr, 0);
        }};
        const auto connect = [&] {
            for (int i = 0; i < 100; ++i)
                EXPECT_TRUE(got(Redlock{server.uri()}.lock("name", {.wait = patience})));
        };
        std::array threads{std::jthread{connect}, std::jthread{connect}, std::jthread{connect}};
        for (std::jthread& thread : threads) thread.join();
        printer = {};
        EXPECT_EQ(server.get("printed"), std::nullopt);
    });
}

TEST(Defaults, the_log_stays_out_of_a_file_that_a_daemon_opens_later) {
    const TemporaryDirectory directory;
    EXPECT_TRUE(holds_in_child([&] {
        ::close(STDERR_FILENO);
        const Options options;
        const std::ofstream data{directory.file("data")};
        options.observer->on_misuse({});
        return ::lseek(STDERR_FILENO, 0, SEEK_END) == 0;
    }));
}

// ---- many threads ----------------------------------------------------------------------------------------

/// Returns how often all threads of this process have gone to sleep.
[[nodiscard]] long sleeps() {
    rusage usage{};
    ::getrusage(RUSAGE_SELF, &usage);
    return usage.ru_nvcsw;
}

TEST(Defaults, the_threads_that_wait_through_a_stall_together_wake_about_once_a_millisecond) {
    constexpr std::size_t count = 500;
    RedisServer server;
    Redlock locks{server.uri()};
    const auto renewed = locks.lock("renewed", {.wait = patience, .renew = true});
    std::atomic<std::size_t> granted{0};
    std::latch ready{count + 1};
    std::vector<std::jthread> threads;
    threads.reserve(count);
    for (std::size_t i = 0; i < count; ++i) {
        threads.emplace_back([&, i] {
            ready.arrive_and_wait();
            if (got(locks.lock(std::to_string(i), {.wait = patience}))) ++granted;
        });
    }
    server.query({"CLIENT", "PAUSE", "900"});
    const auto began = std::chrono::steady_clock::now();
    const long before = sleeps();
    ready.arrive_and_wait();
    threads.clear();
    const auto took_ms = (std::chrono::steady_clock::now() - began) / 1ms;
    EXPECT_LT(sleeps() - before, (3 * took_ms) + (20 * long{count}));  // unbounded: 40 for each millisecond
    EXPECT_EQ(granted, count);
    EXPECT_TRUE(renewed->owns_lock());
}

// ---- waits that can never succeed ------------------------------------------------------------------------

TEST(FailOnWrongLogin, also_ends_the_wait_for_a_missing_database_or_right) {
    RedisServer server{{.tcp = true,
                        .users = {"keys on >x ~other* ~redlock-* +@all", "scripts on >x ~* +@all -@scripting",
                                  "writes on >x ~* +@all -set", "select on >x ~* +@all -select"},
                        .arguments = {"--databases", "2"}}};
    for (const std::string& uri :
         {server.tcp_uri() + "/3", server.tcp_uri("keys:x"), server.tcp_uri("scripts:x"),
          server.tcp_uri("writes:x"), server.tcp_uri("select:x") + "/1"}) {
        Redlock locks{uri, {.observer = nullptr, .fail_on_wrong_login = true}};
        const auto lock = locks.lock("name", {.wait = 3s});
        ASSERT_FALSE(lock) << uri;
        EXPECT_TRUE(lock.error().is_login_refused()) << lock.error().message();
        EXPECT_EQ(lock.error().attempts(), 1U) << lock.error().message();
    }
}

// ---- without fencing -------------------------------------------------------------------------------------

TEST(Unfenced, R75_a_shortening_cuts_only_the_validity_so_a_late_one_gives_no_second_holder) {
    RedisServer server;
    server.query({"ACL", "SETUSER", "default", "-client"});
    DelayProxy proxy{{server.uri()}, 0ms};
    Redlock locks{proxy.uris(), {.fencing = false}};
    auto lock = locks.lock("name", {.ttl = 60s, .wait = patience}).value();
    proxy.strand(0);
    ASSERT_FALSE(lock.extend(5s));
    EXPECT_LE(lock.remaining(), 5s);
    proxy.reset_stranded(0);
    ASSERT_TRUE(eventually(patience, [&] { return lock.extend(10min).has_value(); }));
    const std::size_t connections = proxy.connections();
    proxy.deliver_stranded(0);
    ASSERT_TRUE(eventually(patience, [&] { return proxy.connections() < connections; }));
    server.query({"PING"});
    EXPECT_GT(server.pttl("name"), 9min);
    EXPECT_TRUE(got(locks.adopt(lock.detach(), 10s)));
}

}  // namespace
}  // namespace redlock::test
