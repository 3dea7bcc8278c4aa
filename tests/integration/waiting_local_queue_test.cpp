// SPDX-License-Identifier: Apache-2.0
// Only one waiter per resource and Redlock contends. The others wait in the local queue, first come first
// served.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <thread>

#include "integration/fencing_parts.hpp"
#include "integration/waiting_parts.hpp"
#include "redlock/handoff.hpp"
#include "support/delay_proxy.hpp"
#include "support/recorder.hpp"

namespace redlock::test {
namespace {

// Another Redlock holds the resource, and one call already waits in the nodes' queues. From then on only new
// waiters read the wall clock, which gives each its place.
class WaitingLocalQueue : public testing::Test {
   protected:
    void SetUp() override {
        held = holding.try_lock("name", 1h).value();
        ASSERT_TRUE(eventually(patience, [&] { return cluster.count_holding("name") == 3; }));
        first = wait_in_thread(locks, "name");
        const std::vector<long long> everywhere(cluster.size(), 1);
        ASSERT_TRUE(eventually(patience, [&] { return queue_lengths(cluster, "name") == everywhere; }));
    }

    // Starts a waiter. Returns when it is about to join the local queue, so the next one may overtake it.
    [[nodiscard]] auto enter(LockOptions how = for_long) {
        const auto before = client.clock.wall_readings();
        auto waiting = wait_in_thread(locks, "name", std::move(how));
        EXPECT_TRUE(eventually(patience, [&] { return client.clock.wall_readings() > before; }));
        return waiting;
    }

    // Returns the waiter that got the lock, usually the first. But its attempt may come before the release
    // has reached all nodes, and the other waiter can then overtake it while `decide` runs.
    template <class Waiting>
    [[nodiscard]] static Waiting& served_first(Waiting& one, Waiting& other) {
        const auto is_served = [](const Waiting& waiting) {
            return waiting.wait_for(std::chrono::seconds{0}) == std::future_status::ready;
        };
        EXPECT_TRUE(eventually(patience, [&] { return is_served(one) || is_served(other); }));
        return is_served(one) ? one : other;
    }

    static Options plain() {
        Options options = notified_only();
        options.meta_prefix.clear();  // an announcement would count as a SET
        options.fencing = false;      // so that an attempt is a SET
        options.node_timeout = 2s;
        return options;
    }

    Cluster cluster{3};
    Redlock holding = connect_to(cluster, plain());
    Watched client{cluster.uris(), plain()};
    WatchedRedlock& locks = client.locks;
    std::optional<Lock> held;
    std::future<Result<WatchedLock>> first;
};

TEST_F(WaitingLocalQueue, only_one_of_64_threads_contends) {
    const auto sets = cluster.command_stat("set");
    std::vector<std::thread> crowd;
    std::atomic<std::size_t> failures{0};
    std::atomic<std::size_t> granted{0};
    const auto before = client.clock.wall_readings();
    for (int i = 0; i < 63; ++i) {
        crowd.emplace_back([&] {
            auto lock = locks.lock("name", for_long);
            if (lock) ++granted;
            if (!lock || !lock->unlock()) ++failures;
        });
    }
    EXPECT_TRUE(eventually(patience, [&] { return client.clock.wall_readings() >= before + 63; }));
    EXPECT_EQ(cluster.command_stat("set"), sets) << "only the first waiter may make attempts";
    EXPECT_TRUE(are_queued(cluster, "name", 1));
    EXPECT_TRUE(held->unlock());
    EXPECT_TRUE(first.get().value().unlock());
    for (auto& thread : crowd) thread.join();
    EXPECT_EQ(failures, 0U);
    EXPECT_EQ(granted, 63U);
    const auto sent = cluster.command_stat("set") - sets;
    EXPECT_LE(sent, 3U * 64U * 3U / 2U)
        << "64 threads got the lock in turn, so expect about one attempt each";
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(WaitingLocalQueue, a_waiter_leaves_at_once_if_it_is_stopped_or_times_out) {
    std::stop_source source;
    auto stopped = enter({.ttl = 1h, .wait = forever, .stop = source.get_token()});
    auto brief = enter({.ttl = 1h, .wait = 20ms});
    auto last = enter();
    const auto in_time = brief.get();
    ASSERT_FALSE(in_time);
    EXPECT_EQ(in_time.error().code(), errc::contended);
    source.request_stop();
    const auto at_once = stopped.get();
    ASSERT_FALSE(at_once);
    EXPECT_EQ(at_once.error().code(), errc::cancelled);
    ASSERT_TRUE(held->unlock());
    auto& served = served_first(first, last);
    ASSERT_TRUE(served.get().value().unlock());
    auto& next = &served == &first ? last : first;
    EXPECT_TRUE(is_soon_over(next));
    EXPECT_TRUE(next.get());
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(WaitingLocalQueue, lets_the_next_one_contend_when_the_first_gives_up) {
    std::stop_source source;
    ASSERT_TRUE(held->unlock());
    auto lock = first.get().value();
    held = std::nullopt;
    auto giving_up = enter({.ttl = 1h, .wait = forever, .stop = source.get_token()});
    auto next = enter();
    source.request_stop();
    EXPECT_FALSE(got(giving_up.get()));
    ASSERT_TRUE(lock.unlock());
    EXPECT_TRUE(is_soon_over(next));
    EXPECT_TRUE(next.get());
    EXPECT_TRUE(is_clean(cluster));
}

// The waiter of the Redlock that hands the lock over is in the local queue, and not in the nodes' queues.
TEST_F(WaitingLocalQueue, is_notified_of_the_release_of_a_lock_that_was_handed_to_another_process) {
    auto second = enter();
    ASSERT_TRUE(held->unlock());
    auto& served = served_first(first, second);
    auto adopted = holding.adopt(served.get().value().detach(), 1h).value();
    ASSERT_TRUE(adopted.unlock());
    auto& next = &served == &first ? second : first;
    EXPECT_TRUE(is_soon_over(next));
    EXPECT_TRUE(next.get());
}

// A release of another resource does not resume a waiter.
TEST_F(WaitingLocalQueue, is_not_resumed_by_the_release_of_something_else) {
    auto other = locks.try_lock("other", 1h).value();
    ASSERT_TRUE(eventually(patience, [&] { return cluster.count_holding("other") == 3; }));
    const auto sets = cluster.command_stat("set");
    ASSERT_TRUE(other.unlock());
    EXPECT_TRUE(are_queued(cluster, "name", 1));
    EXPECT_EQ(cluster.command_stat("set"), sets);
    ASSERT_TRUE(held->unlock());
    EXPECT_TRUE(first.get());
}

// The waiter's thread leaves the local queue's wait and enters the engine, where another thread drives. The
// stop must reach the engine first.
TEST_F(WaitingLocalQueue, R8_a_stopped_waiter_makes_no_attempt_while_another_thread_drives) {
    for (int i = 0; i < 500 && !HasFailure(); ++i) {
        auto mine = locks.lock("other", for_long).value();
        std::stop_source stop;
        const auto before = client.clock.wall_readings();
        auto waiting = wait_in_thread(locks, "other", {.ttl = 1h, .wait = 60s, .stop = stop.get_token()});
        ASSERT_TRUE(eventually(patience, [&] { return client.clock.wall_readings() > before; }));
        stop.request_stop();
        ASSERT_TRUE(mine.unlock());
        const auto result = waiting.get();
        EXPECT_TRUE(!result && result.error() == errc::cancelled);
        EXPECT_TRUE(!result && result.error().attempts() == 0);
    }
    ASSERT_TRUE(held->unlock());
    EXPECT_TRUE(first.get());
}

// The driver may finish a release, and so destroy the coroutine, before the sending thread has returned from
// that coroutine. ThreadSanitizer detects the race.
TEST_F(WaitingLocalQueue, a_release_may_finish_on_the_driver_before_its_own_thread_continues) {
    std::vector<std::jthread> threads;
    for (const char* name : {"one", "another", "a third"}) {
        threads.emplace_back([this, name] {
            for (int i = 0; i < 200; ++i) EXPECT_TRUE(locks.try_lock(name, 1h).value().unlock());
        });
    }
    threads.clear();
    ASSERT_TRUE(held->unlock());
    EXPECT_TRUE(first.get());
}

// A call has its place when the observer hears of it. There is no `decide`, which would let others overtake.
TEST(WaitingInOrder, the_local_queue_serves_in_the_order_of_arrival) {
    Cluster cluster{3};
    Redlock holding = connect_to(cluster, patient());
    const auto recorder = std::make_shared<Recorder>();
    Options options = patient();
    options.observer = recorder;
    Redlock locks = connect_to(cluster, options);
    std::vector<std::size_t> order;  // guarded by the lock itself
    std::vector<std::future<bool>> waiting;
    auto held = holding.try_lock("name", 1h).value();
    for (std::size_t i = 0; i < 8; ++i) {
        waiting.push_back(std::async(std::launch::async, [&, i] {
            auto lock = locks.lock("name", for_long);
            if (lock) order.push_back(i);
            return lock && lock->unlock();
        }));
        ASSERT_TRUE(recorder->hears("waiting", i + 1));
    }
    ASSERT_TRUE(held.unlock());
    for (auto& one : waiting) EXPECT_TRUE(one.get());
    EXPECT_EQ(order, (std::vector<std::size_t>{0, 1, 2, 3, 4, 5, 6, 7}));
}

// Returns the failure of a call that stands behind a patient one, and so asks no node.
Failure failure_behind_another(RedisServer& server, const auto& trouble) {
    Options options;
    options.connect_timeout = 1min;
    options.quorum_timeout = 1min;
    options.retry = {.base = 1h, .cap = 1h};
    Watched client{{server.uri()}, options};
    trouble(client.locks);
    std::stop_source stop;
    const auto before = client.clock.wall_readings();
    auto front = wait_in_thread(client.locks, "name", {.ttl = 1h, .wait = 1h, .stop = stop.get_token()});
    EXPECT_TRUE(eventually(patience, [&] { return client.clock.wall_readings() > before; }));
    Failure failure{errc::contended};
    EXPECT_TRUE(eventually(patience, [&] {  // it may overtake the other call
        failure = client.locks.lock("name", {.ttl = 1h, .wait = 200ms, .wait_unreachable = 1h}).error();
        return failure.attempts() == 0;
    }));
    stop.request_stop();
    return failure;
}

TEST(WaitingInLine, a_waiter_that_has_asked_no_node_gives_the_reason_of_the_node) {
    RedisServer full;
    const Failure refused =
        failure_behind_another(full, [&](auto&) { full.query({"CONFIG", "SET", "maxmemory", "1"}); });
    EXPECT_EQ(refused, errc::unreachable);
    EXPECT_THAT(refused.message(), testing::HasSubstr("OOM"));

    RedisServer guarded{{.password = "secret"}};
    EXPECT_TRUE(failure_behind_another(guarded, [](auto&) {}).is_login_refused());

    for (const bool was_connected : {true, false}) {
        RedisServer hung;
        const Failure silent = failure_behind_another(hung, [&](auto& locks) {
            EXPECT_TRUE(!was_connected || got(locks.lock("warm-up", for_long)));
            hung.pause();
        });
        EXPECT_EQ(silent, errc::unreachable);
        EXPECT_THAT(silent.message(),
                    testing::AllOf(testing::HasSubstr(hung.uri()), testing::HasSubstr("disk")));
    }
}

TEST(WaitingInLine, an_impatient_waiter_that_has_left_does_not_cut_the_attempts_of_others_short) {
    Cluster cluster{1};
    DelayProxy proxy{cluster.uris(), 0ms};
    std::atomic<int> timeouts{0};
    const auto decide = [&](std::uint32_t, const Failure& last) {
        timeouts += last == errc::unreachable ? 1 : 0;
        return 1h;
    };
    Redlock locks{proxy.uris(), {.retry = {.decide = decide}, .quorum_timeout = 30s}};
    auto held = connect_to(cluster).try_lock("name", 1h).value();
    auto waiter = wait_in_thread(locks, "name", {.ttl = 1h, .wait = patience});
    ASSERT_TRUE(are_queued(cluster, "name", 1));
    EXPECT_FALSE(got(locks.lock("name", {.wait = 10ms, .wait_unreachable = 0ms})));
    proxy.set_delay(100ms);
    EXPECT_TRUE(held.unlock());
    auto lock = waiter.get();
    EXPECT_TRUE(lock) << lock.error().message();
    EXPECT_EQ(timeouts, 0);
}

}  // namespace
}  // namespace redlock::test
