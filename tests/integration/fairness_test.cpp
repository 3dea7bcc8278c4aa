// SPDX-License-Identifier: Apache-2.0
// A busy process lets a waiter of another process have its turn, and yields no longer than that takes.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>
#include <optional>
#include <ostream>
#include <stop_token>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include "integration/waiting_parts.hpp"
#include "redlock/detail/protocol/notices.hpp"
#include "support/delay_proxy.hpp"

namespace redlock::test {
namespace {

/// Threads that lock and unlock without a pause. The first holders keep their locks until go().
class BusyThreads {
   public:
    BusyThreads() = default;
    BusyThreads(const BusyThreads&) = delete;
    BusyThreads& operator=(const BusyThreads&) = delete;
    ~BusyThreads() {
        stop_.request_stop();
        go();
    }

    void add(int count, Redlock& locks, const Resources& resources) {
        for (int i = 0; i < count; ++i)
            threads_.emplace_back([this, &locks, resources] { work(locks, resources); });
    }
    void go() {
        may_go_ = true;
        may_go_.notify_all();
    }
    [[nodiscard]] int grants() const { return grants_; }
    [[nodiscard]] bool reach(int count) const {
        return eventually(patience, [&] { return grants_ >= count; });
    }

   private:
    void work(Redlock& locks, const Resources& resources) {
        LockOptions how = for_long;
        how.stop = stop_.get_token();
        while (!stop_.stop_requested()) {
            auto lock = locks.lock(resources, how);
            if (!lock) continue;
            ++grants_;
            may_go_.wait(false);
            std::this_thread::sleep_for(10ms);  // its work
            EXPECT_TRUE(lock->unlock());
        }
    }

    std::stop_source stop_;
    std::atomic<bool> may_go_{false};
    std::atomic<int> grants_{0};
    std::vector<std::jthread> threads_;
};

/// Two processes. The rival reaches the nodes through a proxy. It has no backstop, so it cannot win by
/// polling.
struct NearAndRival {
    NearAndRival(std::chrono::milliseconds each_way, bool fencing)
        : proxy{cluster.uris(), each_way},
          near{cluster.uris(), without_gaps(patient(), fencing)},
          rival{proxy.uris(), without_gaps(notified_only(), fencing)} {
        warm_up(near);
    }
    NearAndRival(const NearAndRival&) = delete;
    NearAndRival& operator=(const NearAndRival&) = delete;
    ~NearAndRival() {
        stop.request_stop();
        for (std::size_t i = 0; i < cluster.size(); ++i) proxy.resume(i);
    }

    [[nodiscard]] static Options without_gaps(Options options, bool fencing) {
        options.fencing = fencing;
        options.pass_limit = 0ms;
        options.poll_share = 0;
        options.connect_timeout = 10s;
        return options;
    }

    /// Returns true once the rival waits on the nodes. It will unlock as soon as it is served.
    [[nodiscard]] bool enlist_rival(const Resources& resources) {
        visit = std::async(std::launch::async, [this, resources] {
            LockOptions how = for_long;
            how.stop = stop.get_token();
            auto lock = rival.lock(resources, how);
            is_served = lock.has_value();
            return lock && lock->unlock();
        });
        return are_queued(cluster, "hot", 1);
    }

    Cluster cluster{3};
    DelayProxy proxy;
    Redlock near;
    Redlock rival;
    std::stop_source stop;
    std::atomic<bool> is_served{false};
    std::future<bool> visit;
};

// ---- the rival is served ----------------------------------------------------------------------------------

struct Rivalry {
    std::string name;
    Resources of_threads;
    Resources of_rival;
    int threads = 3;
    int holders = 1;  ///< at a time
    std::chrono::milliseconds each_way{0};

    friend std::ostream& operator<<(std::ostream& out, const Rivalry& rivalry) { return out << rivalry.name; }
};

using BehindBusyThreads = testing::TestWithParam<std::tuple<Rivalry, bool>>;

// The limit lets the rival miss several notices on a busy machine.
TEST_P(BehindBusyThreads, R74_a_rival_is_served_in_its_turn) {
    const Rivalry& rivalry = std::get<Rivalry>(GetParam());
    const int limit = 100 * rivalry.holders;
    NearAndRival both{rivalry.each_way, std::get<bool>(GetParam())};
    BusyThreads threads;
    threads.add(rivalry.holders, both.near, rivalry.of_threads);
    ASSERT_TRUE(threads.reach(rivalry.holders));
    ASSERT_TRUE(are_queued(both.cluster, "hot", 0));
    ASSERT_TRUE(both.enlist_rival(rivalry.of_rival));
    threads.add(rivalry.threads - rivalry.holders, both.near, rivalry.of_threads);
    threads.go();
    ASSERT_TRUE(eventually(patience, [&] { return both.is_served || threads.grants() > limit; }));
    ASSERT_TRUE(both.is_served) << "it was overtaken " << limit << " times";
    EXPECT_TRUE(both.visit.get());
    EXPECT_TRUE(threads.reach(threads.grants() + 3));
}

std::vector<Rivalry> rivalries() {
    return {{"far_writer", "hot", "hot", 3, 1, 30ms},
            {"far_reader", "hot", shared("hot"), 3, 1, 30ms},
            {"far_writer_behind_a_reader", shared("hot"), "hot", 1, 1, 60ms},
            {"far_on_one_permit", one_of("hot", 1), one_of("hot", 1), 3, 1, 30ms},
            {"far_on_two_permits", one_of("hot", 2), one_of("hot", 2), 3, 2, 30ms}};
}

INSTANTIATE_TEST_SUITE_P(Fairness, BehindBusyThreads,
                         testing::Combine(testing::ValuesIn(rivalries()), testing::Bool()),
                         [](const auto& which) {
                             return std::get<Rivalry>(which.param).name +
                                    (std::get<bool>(which.param) ? "" : "_without_fencing");
                         });

// Both processes are equally far away. One caller waits at each release, and none between two releases, so
// the local queue comes and goes.
TEST(Fairness, R74_three_callers_on_two_permits_let_a_rival_in) {
    constexpr int limit = 12;
    const Resources pool = one_of("hot", 2);
    NearAndRival both{10ms, /*fencing=*/true};
    Redlock busy{both.proxy.uris(), NearAndRival::without_gaps(patient(), /*fencing=*/true)};
    Lock older = busy.lock(pool, for_long).value();
    Lock newer = busy.lock(pool, for_long).value();
    ASSERT_TRUE(both.enlist_rival(pool));
    for (int grants = 0; grants < limit && !both.is_served; ++grants) {
        auto third = wait_in_thread(busy, pool);
        EXPECT_TRUE(are_queued(both.cluster, "hot", 2));
        EXPECT_TRUE(older.unlock());
        older = std::exchange(newer, third.get().value());
        // These take longer than a head start.
        for (int i = 0; i < 6; ++i) EXPECT_TRUE(got(busy.lock("other", for_long)));
    }
    EXPECT_TRUE(both.is_served) << "it was overtaken " << limit << " times";
}

// The two calls are in different local queues, so no line keeps their order.
TEST(Fairness, R74_a_local_waiter_for_other_resources_is_a_rival) {
    constexpr int limit = 20;
    NearAndRival both{10ms, /*fencing=*/true};
    std::optional<Lock> held = both.rival.lock("hot", for_long).value();
    ASSERT_TRUE(both.enlist_rival({"hot", "other"}));
    for (int grants = 0; grants < limit && !both.is_served; ++grants) {
        held.reset();
        held = both.rival.lock({"hot", "new/" + std::to_string(grants)}, for_long).value();
        ASSERT_TRUE(both.is_served || are_queued(both.cluster, "hot", 1));
    }
    EXPECT_TRUE(both.is_served) << "it was overtaken " << limit << " times";
}

// ---- whom a head start binds ------------------------------------------------------------------------------

/// A node with waiters that are subscribed, but never act.
struct FrozenWaiters {
    FrozenWaiters() { listener.query({"SUBSCRIBE", channel}); }

    void add(const std::string& name, std::chrono::milliseconds head_start, std::size_t permits = 0) {
        const std::string queue = redlock::detail::queue_key(name);
        const auto number = redlock::detail::waiter_number(++serial, head_start, permits);
        node.query({"ZADD", queue, std::to_string(serial), channel + " " + std::to_string(number)});
        node.query({"PEXPIRE", queue, "60000"});
    }

    /// Returns the ms from the release until the next call has its lock.
    [[nodiscard]] static std::int64_t change(Redlock& locks, Lock& held, const Resources& next,
                                             std::chrono::milliseconds wait = 60s) {
        const auto began = std::chrono::steady_clock::now();
        EXPECT_TRUE(held.unlock());
        held = locks.lock(next, {.ttl = 1h, .wait = wait}).value();
        return (std::chrono::steady_clock::now() - began) / 1ms;
    }

    const std::string channel = "redlock:" + std::string(40, 'a');
    RedisServer node;
    RedisClient listener{Address::unix_path(node.socket_path())};
    std::int64_t serial = 0;
};

TEST(Fairness, R74_a_head_start_binds_every_call_for_its_resource) {
    FrozenWaiters frozen;
    Redlock locks{frozen.node.uri(), patient()};
    const std::vector<Resources> calls{{"a", "hot"}, {"hot", "a"}, shared("hot"), {"a", "hot"}, "hot"};
    Lock held = locks.try_lock({"b", "hot", "c"}, 1h).value();
    for (const Resources& next : calls) {
        frozen.node.query(
            {"DEL", redlock::detail::queue_key("hot")});  // a reader leaves a called writer there
        frozen.add("hot", 40ms);
        EXPECT_GE(FrozenWaiters::change(locks, held, next), 40) << &next - calls.data();
    }
}

TEST(Fairness, R74_a_head_start_binds_no_call_for_the_rest_of_the_list) {
    FrozenWaiters frozen;
    Redlock locks{frozen.node.uri(), patient()};
    Lock held = locks.lock({"a", "hot", "b"}, for_long).value();
    frozen.add("hot", 1s);
    EXPECT_TRUE(held.unlock());
    EXPECT_TRUE(got(locks.lock({"a", "b"}, for_long)));
    EXPECT_EQ(frozen.node.query({"PUBSUB", "CHANNELS"}).elements.size(), 1U) << "it has subscribed, to wait";
}

// In each row the first attempt may be the last. The call must neither take the permit early, nor fail.
TEST(Fairness, R74_a_call_with_one_attempt_yields_a_permit_and_then_takes_it) {
    const auto give_up = [](std::uint32_t, const Failure&) {
        return std::optional<std::chrono::milliseconds>{};
    };
    const struct {
        RetryPolicy retry;
        std::chrono::milliseconds wait;
        std::size_t permits;
    } rows[] = {{{.decide = give_up}, 1h, 2},
                {{.max_attempts = 1}, 1h, 2},
                {{}, patient().node_timeout, 2},
                {{.max_attempts = 1}, 1h, 3}};
    FrozenWaiters frozen;
    for (const char* permit : {"hot/0", "hot/2"}) frozen.node.query({"SET", permit, "somebody"});
    for (const auto& row : rows) {
        Options options = patient();
        options.retry = row.retry;
        Redlock locks{frozen.node.uri(), options};
        Lock held = locks.lock(one_of("hot", 2), for_long).value();
        frozen.add("hot", 40ms, 2);
        EXPECT_GE(FrozenWaiters::change(locks, held, one_of("hot", row.permits), row.wait), 40)
            << &row - rows;
        EXPECT_TRUE(held.unlock());
    }
}

TEST(Fairness, R51_a_release_notifies_the_first_waiter_that_can_use_the_permit) {
    FrozenWaiters frozen;
    Redlock locks{frozen.node.uri(), patient()};
    frozen.node.query({"EVAL", "for i = 0, 1022 do redis.call('SET', 'hot/' .. i, 'somebody') end", "0"});
    Lock held = locks.lock(one_of("hot", 1024), for_long).value();
    for (int i = 0; i < 120; ++i) frozen.add("hot", 1s, i % 2 == 0 ? 1 : 1023);
    frozen.add("hot", 1s, 1024);
    EXPECT_TRUE(held.unlock());
    const std::string queue = redlock::detail::queue_key("hot");
    EXPECT_EQ(frozen.node.query({"ZCOUNT", queue, "1", "120"}).number(), 120);
    EXPECT_EQ(frozen.node.query({"ZCARD", queue}).number(), 120);
}

// ---- the head start ends ----------------------------------------------------------------------------------

/// The near process holds the lock, and the rival waits from so far away that its head start is a second.
struct LongHeadStart : NearAndRival {
    LongHeadStart(const Resources& wanted, bool fencing)
        : NearAndRival{125ms, fencing}, resources{wanted}, held{near.lock(wanted, for_long).value()} {
        EXPECT_TRUE(enlist_rival(wanted));
    }

    /// Unlocks, calls `between` and locks again. Returns how many milliseconds that took.
    template <class Between = void (*)()>
    [[nodiscard]] std::int64_t relock(std::chrono::milliseconds wait, Between between = [] {}) {
        const auto began = std::chrono::steady_clock::now();
        EXPECT_TRUE(held.unlock());
        between();
        auto lock = near.lock(resources, {.ttl = 1h, .wait = wait});
        held = lock ? *std::move(lock) : near.lock(resources, for_long).value();
        return (std::chrono::steady_clock::now() - began) / 1ms;
    }

    Resources resources;
    Lock held;
};

/// Only a clock shows a delay, and a busy machine may add its own. So one good run of three is enough.
template <class Run>
[[nodiscard]] testing::AssertionResult in_one_of_three_runs(const Run& run) {
    testing::AssertionResult result = run();
    for (int i = 1; i < 3 && !result; ++i) result = run();
    return result;
}

class HeadStartFor : public testing::TestWithParam<bool> {
   public:
    const Resources resources = GetParam() ? one_of("hot", 1) : Resources{"hot"};
};

TEST_P(HeadStartFor, R74_a_frozen_rival_comes_once_and_takes_only_a_part_of_the_wait) {
    EXPECT_TRUE(in_one_of_three_runs([&] {
        LongHeadStart both{resources, /*fencing=*/true};
        for (std::size_t i = 0; i < both.cluster.size(); ++i) both.proxy.hang(i);
        const std::int64_t first = both.relock(1s);
        std::int64_t later = 0;
        for (int i = 0; i < 40 && later < 250; ++i) later = std::max(later, both.relock(60s));
        return testing::AssertionResult{first >= 250 && first < 850 && later < 250}
               << "the first call took " << first << " ms, and later ones up to " << later << " ms";
    }));
}

TEST_P(HeadStartFor, R74_a_rival_that_came_and_went_unseen_is_over) {
    EXPECT_TRUE(in_one_of_three_runs([&] {
        LongHeadStart both{resources, /*fencing=*/true};
        both.proxy.set_delay(0ms);
        const std::int64_t took = both.relock(60s, [&] { EXPECT_TRUE(both.visit.get()); });
        return testing::AssertionResult{took < 750} << "it took " << took << " ms";
    }));
}

TEST_P(HeadStartFor, R74_a_rival_ends_with_its_release_even_without_fencing) {
    EXPECT_TRUE(in_one_of_three_runs([&] {
        LongHeadStart both{resources, /*fencing=*/false};
        both.proxy.set_delay(20ms);
        const std::int64_t took = both.relock(60s);
        return testing::AssertionResult{both.is_served && took < 750}
               << "it took " << took << " ms, and the rival "
               << (both.is_served ? "was served" : "still waits");
    }));
}

INSTANTIATE_TEST_SUITE_P(Fairness, HeadStartFor, testing::Bool(),
                         [](const auto& which) { return which.param ? "permit" : "lock"; });

}  // namespace
}  // namespace redlock::test
