// SPDX-License-Identifier: Apache-2.0
// Free locks are granted on real nodes: far away, to many calls at once, and in order.
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "integration/reader_parts.hpp"
#include "redlock/async.hpp"
#include "support/delay_proxy.hpp"

namespace redlock::test {
namespace {

using Granting = ThreeClients;

/// Asynchronous calls that keep their locks.
struct Burst {
    Task<> call(Redlock& locks, Resources resources, LockOptions how) {
        auto lock = co_await locks.async_lock(resources, how);
        if (lock) held.push_back(*std::move(lock));
        ++ended;
    }

    std::vector<Lock> held;
    std::size_t ended = 0;
};

struct Releases final : Observer {
    void on_released(const ReleasedEvent& event) override { confirmed += event.failure ? 0 : 1; }

    std::atomic<int> confirmed{0};
};

TEST_F(Granting, R54_nodes_that_are_55_ms_away_need_no_setting_and_raise_no_alarm) {
    const DelayProxy far{cluster.uris(), 55ms};
    std::atomic<int> warnings{0};
    Options options;
    options.connect_timeout = 10s;
    options.observer = log_to(
        [&](Level, std::string_view text) {
            warnings += text.find("no append-only file") == std::string_view::npos ? 1 : 0;
        },
        Level::warning);
    {
        Redlock locks{far.uris(), options};
        auto lock = locks.try_lock(one_of("gpu", 2), 60s);
        ASSERT_TRUE(lock) << lock.error().message();
        EXPECT_EQ(locks.inspect(lock->resource()).value().state, Inspection::State::held);
        EXPECT_TRUE(lock->unlock());
        const CheckReport report = locks.check().value();
        for (const Finding& finding : report.findings) EXPECT_NE(finding.code, Finding::Code::slow) << report;
    }
    EXPECT_EQ(warnings, 0);
}

// No reply arrives, so every key on the node is that of a call that has not waited for another.
TEST_F(Granting, R56_readers_and_waiters_for_permits_ask_in_parallel) {
    constexpr std::size_t count = 20;
    DelayProxy proxy{cluster.uris(), 0ms};
    Options options = patient();
    options.pass_limit = 0ms;
    Redlock locks{proxy.uris(), options};
    ASSERT_TRUE(got(locks.try_lock(shared("loads the script"), 60s)));
    static_cast<void>(locks.check());
    for (std::size_t i = 0; i < 3; ++i) proxy.hang(i, Direction::to_client);
    Burst burst;
    for (std::size_t i = 0; i < count; ++i) {
        spawn(burst.call(locks, one_of("gpu", count), for_long));
        spawn(burst.call(locks, shared("catalog"), for_long));
    }
    EXPECT_TRUE(on_every_node([&](RedisServer& node) {
        locks.poll();
        return node.query({"KEYS", "gpu/*"}).elements.size() == count &&
               node.query({"ZCARD", "{catalog}:redlock-readers"}).number() == count;
    }));
    for (std::size_t i = 0; i < 3; ++i) proxy.resume(i);
    while (burst.ended < 2 * count) locks.run_for(1ms);
    EXPECT_EQ(burst.held.size(), 2 * count);
}

TEST_F(Granting, R51_calls_that_collide_share_their_looks_for_a_free_permit) {
    constexpr std::size_t permits = 400;
    Burst burst;
    for (Redlock* locks : {&a, &b}) {
        const std::size_t end = burst.ended + permits / 2;
        for (std::size_t i = 0; i < permits / 2; ++i)
            spawn(burst.call(*locks, one_of("gpu", permits), {.ttl = 1h}));
        while (burst.ended < end) locks->run_for(1ms);
    }
    EXPECT_EQ(burst.held.size(), permits);
    EXPECT_LT(cluster[0].command_stat("pttl"), 20 * permits) << "each look takes a PTTL per permit";
}

TEST_F(Granting, R51_a_waiter_passes_on_the_notice_for_a_permit_that_it_does_not_know) {
    const auto first = a.try_lock(one_of("gpu", 1), 1h).value();
    occupy(cluster, "gpu/1", 1h);
    Redlock d = connect_to(cluster, joining());
    std::stop_source stop;
    LockOptions until_stopped = for_long;
    until_stopped.stop = stop.get_token();
    auto narrow = wait_in_thread(b, one_of("gpu", 1), until_stopped);
    auto also_narrow = wait_in_thread(c, one_of("gpu", 1), until_stopped);
    ASSERT_TRUE(are_queued(cluster, "gpu", 2));
    auto wide = wait_in_thread(d, one_of("gpu", 2), until_stopped);
    ASSERT_TRUE(are_queued(cluster, "gpu", 3));
    // Far down a long queue, a release notifies a waiter whatever its pool size, as this one does.
    const std::string release = R"(redis.call('DEL', 'gpu/1')
        local channel, number = string.match(redis.call('ZPOPMIN', KEYS[1])[1] or '- -', '(.*) (.*)')
        return redis.call('PUBLISH', channel, number .. ' gpu/1'))";
    for (RedisServer& node : cluster)
        node.query({"EVAL", release, "2", redlock::detail::queue_key("gpu"), "gpu/1"});
    EXPECT_TRUE(is_soon_over(wide));
    stop.request_stop();
    EXPECT_EQ(wide.get().value().permit(), 1U);
}

TEST_F(Granting, R47_the_readers_and_writers_of_one_process_are_served_in_order) {
    Options options = counting_waits();
    options.retry = {};  // a call gives up its place while it runs RetryPolicy::decide
    Redlock locks = connect_to(cluster, options);
    Lock held = locks.lock("name", for_long).value();
    std::vector<std::future<Result<Lock>>> waiting;
    for (const bool reads : {true, false, false, true, false}) {
        waiting.push_back(wait_in_thread(locks, reads ? shared("name") : Resources{"name"}));
        ASSERT_TRUE(have_waited(static_cast<int>(waiting.size())));
    }
    for (auto& next : waiting) {
        EXPECT_TRUE(held.unlock());
        ASSERT_TRUE(is_soon_over(next)) << "call " << &next - waiting.data();
        held = next.get().value();
    }
}

// The holder notifies nobody, so the reader sleeps until its next check. The writer stays behind it.
TEST_F(Granting, R47_a_writer_does_not_overtake_an_older_reader_that_sleeps) {
    Redlock locks = connect_to(cluster, soon_again());
    for (RedisServer& node : cluster) node.query({"SET", "name", "a stranger", "EX", "3600"});
    auto reader = wait_in_thread(locks, shared("name"));
    ASSERT_TRUE(on_every_node([](RedisServer& node) {
        return node.query({"ZCARD", redlock::detail::queue_key("name")}).number() == 1;
    }));
    for (RedisServer& node : cluster) node.query({"DEL", "name"});
    auto writer = wait_in_thread(locks, "name");
    ASSERT_TRUE(is_soon_over(reader));
    EXPECT_TRUE(reader.get().value().unlock());
    EXPECT_TRUE(is_soon_over(writer));
}

TEST_F(Granting, R47_a_writer_does_not_wait_for_the_reader_in_whose_retry_policy_it_runs) {
    Options options = patient();
    Redlock* self = nullptr;
    bool has_written = false;
    options.retry.decide = [&](std::uint32_t, const Failure&) -> std::optional<std::chrono::milliseconds> {
        for (RedisServer& node : cluster) node.query({"DEL", "name"});
        has_written = got(self->lock("name", {.ttl = 1h, .wait = patience}));
        return std::nullopt;
    };
    Redlock locks = connect_to(cluster, options);
    self = &locks;
    for (RedisServer& node : cluster) node.query({"SET", "name", "a stranger"});
    EXPECT_FALSE(got(locks.lock(shared("name"), for_long)));
    EXPECT_TRUE(has_written);
}

// In strict order, the last call would need 160 round trips.
TEST_F(Granting, R47_readers_and_writers_that_would_run_out_of_time_are_served_in_batches) {
    const DelayProxy far{cluster.uris(), 10ms};
    Redlock locks{far.uris(), patient()};
    warm_up(locks);
    std::size_t granted = 0;
    std::size_t ended = 0;
    const auto call = [&](Resources resources) -> Task<> {
        const LockOptions how{.ttl = 1h, .wait = 2s};
        const auto lock = co_await locks.async_lock(resources, how);
        granted += lock ? 1 : 0;
        ++ended;
    };
    for (int i = 0; i < 80; ++i) spawn(call(i % 2 == 0 ? shared("name") : Resources{"name"}));
    while (ended < 80) locks.run_for(1ms);
    EXPECT_EQ(granted, 80U);
}

TEST_F(Granting, R55_a_reader_behind_a_writer_learns_that_the_nodes_are_unreachable) {
    Redlock locks = connect_to(cluster, counting_waits());
    for (RedisServer& node : cluster) node.kill();
    std::stop_source stop;
    LockOptions until_stopped = for_long;
    until_stopped.stop = stop.get_token();
    auto writer = wait_in_thread(locks, "name", until_stopped);
    ASSERT_TRUE(have_waited(1));
    auto reader = wait_in_thread(locks, shared("name"), {.wait = 60s, .wait_unreachable = 10ms});
    EXPECT_TRUE(is_soon_over(reader));
    stop.request_stop();
    EXPECT_EQ(reader.get().error(), errc::unreachable);
}

TEST_F(Granting, R54_far_nodes_serve_first_readers_and_confirm_their_destructors) {
    const DelayProxy far{cluster.uris(), 160ms};
    const auto recorder = std::make_shared<Releases>();
    Redlock locks{far.uris(), {.connect_timeout = 10s, .observer = recorder}};
    Burst burst;
    for (int i = 0; i < 5; ++i) spawn(burst.call(locks, shared("catalog"), {.ttl = 60s, .wait = 1200ms}));
    while (burst.ended < 5) locks.run_for(1ms);
    ASSERT_EQ(burst.held.size(), 5U);
    burst.held.clear();
    EXPECT_TRUE(eventually(patience, [&] { return recorder->confirmed == 5; }));
}

}  // namespace
}  // namespace redlock::test
