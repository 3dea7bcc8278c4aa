// SPDX-License-Identifier: Apache-2.0
// Shards on plain servers. Those on clusters are in cluster_chaos_test.cpp.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "integration/growth_parts.hpp"
#include "redlock/mutex.hpp"
#include "redlock/shards.hpp"

namespace redlock::test {
namespace {

class ShardedLocks : public testing::Test {
   public:
    [[nodiscard]] Shards connect(std::size_t count, const Options& options = patient()) {
        std::vector<Shard> shards;
        for (std::size_t i = 0; i < count; ++i)
            shards.push_back({"shard-" + std::to_string(i), servers[i].uri()});
        return Shards{shards, options};
    }

    Cluster servers{3};
};

TEST_F(ShardedLocks, each_name_is_locked_on_its_own_shard_only) {
    Shards shards = connect(3);
    Shards rival = connect(3);
    for (int i = 0; i < 20; ++i) {
        const std::string name = "orders/" + std::to_string(i);
        auto lock = shards.try_lock(name, 60s);
        ASSERT_TRUE(lock) << lock.error().message();
        EXPECT_EQ(servers.count_holding(name), 1U);
        EXPECT_TRUE(servers[shards.place(name)->index].get(name));
        EXPECT_EQ(rival.lock(name).error().code(), errc::contended);
        EXPECT_EQ(rival.inspect(name)->state, Inspection::State::held);
        const auto adopted = rival.adopt(lock->detach(), {.ttl = 60s});
        EXPECT_TRUE(adopted);
    }
    EXPECT_TRUE(got(shards.try_lock({"{order 7}/items", "{order 7}/bill"}, 60s)));
    const auto place = shards.place("job");
    Mutex mutex{place->locks, place->resources};
    const std::lock_guard guard{mutex};
    EXPECT_FALSE(got(rival.try_lock("job", 60s)));
}

TEST_F(ShardedLocks, check_joins_the_reports) {
    Shards shards = connect(3);
    servers[2].kill();
    const CheckReport report = shards.check().value();
    ASSERT_EQ(report.nodes.size(), 3U);
    EXPECT_EQ(report.findings.back().code, Finding::Code::unreachable);
    EXPECT_EQ(report.findings.back().node, 2U);
    EXPECT_EQ(std::count_if(report.findings.begin(), report.findings.end(),
                            [](const Finding& finding) { return !finding.node; }),
              1)
        << report;
}

TEST_F(ShardedLocks, check_reports_another_list_first_whichever_shard_has_it) {
    Redlock stranger{{servers[1].uri(), servers[2].uri()}, patient()};
    ASSERT_TRUE(all_vote(stranger) && got(stranger.try_lock("a", 60s)));
    ASSERT_TRUE(eventually(patience, [&] { return servers[1].get("redlock-lists").has_value(); }));
    const CheckReport report = connect(2).check().value();
    EXPECT_EQ(report.findings.at(0).code, Finding::Code::other_list) << report;
    EXPECT_THAT(report.findings.at(0).what, testing::StartsWith("shard 'shard-1': "));
}

Task<> take_turn(Shards& shards, std::string name, std::atomic<int>& done) {
    auto lock = co_await shards.async_lock(name, {.wait = 30s});
    if (!lock) co_return;
    const Result<void> released = co_await lock->async_unlock();
    if (released) ++done;
}

TEST_F(ShardedLocks, threads_in_run_serve_the_coroutines_of_all_shards) {
    Shards shards = connect(3);
    std::atomic<int> done{0};
    const auto start_many = [&] {
        for (int i = 0; i < 100; ++i) spawn(take_turn(shards, "name-" + std::to_string(i % 10), done));
    };
    start_many();
    {
        const std::jthread runner{[&](const std::stop_token& stop) { shards.run(stop); }};
        shards.run_for(1ms);  // the other runner goes on after this one has left
        EXPECT_TRUE(eventually(patience, [&] { return done == 100; }));
        start_many();
        EXPECT_TRUE(eventually(patience, [&] { return done == 200; }));
    }
    auto lock = sync_wait(shards.async_try_lock("a", 60s));
    ASSERT_TRUE(lock);
    EXPECT_TRUE(got(sync_wait(shards.async_adopt(lock->detach(), {.ttl = 60s}))));
    EXPECT_EQ(sync_wait(shards.async_lock({"a", "b"})).error().code(), errc::invalid_argument);
    EXPECT_TRUE(is_clean(servers));
}

// Waits for the last name, and then goes on to the others, as a worker does after a failure.
Task<> count_cancelled(Shards& shards, std::vector<std::string> names, std::atomic<std::size_t>& cancelled) {
    const LockOptions how{.wait = forever};
    for (; !names.empty(); names.pop_back()) {
        const Result<Lock> lock = co_await shards.async_lock(names.back(), how);
        if (!lock && lock.error().code() == errc::cancelled) ++cancelled;
    }
}

TEST_F(ShardedLocks, a_coroutine_that_the_destructor_resumes_may_call_any_shard) {
    std::vector<std::string> names(3);
    Shards holder = connect(3);
    for (int i = 0; i < 20; ++i) names[holder.place(std::to_string(i))->index] = std::to_string(i);
    const auto held = holder.try_lock(names.back(), 60s);
    ASSERT_TRUE(held);
    for (const bool has_io_thread : {false, true}) {
        Options options = patient();
        options.io_thread = has_io_thread;
        std::atomic<std::size_t> cancelled{0};
        {
            Shards shards = connect(3, options);
            spawn(count_cancelled(shards, names, cancelled));
        }
        EXPECT_EQ(cancelled, names.size()) << "io_thread: " << has_io_thread;
    }
}

Task<> visit_all(Shards& shards, int first, int count, std::atomic<int>& visits) {
    const LockOptions how{.ttl = 1s, .wait = forever};
    for (int i = first; i < first + count; ++i) {
        auto lock = co_await shards.async_lock(std::to_string(i % 9), how);
        if (lock) static_cast<void>(co_await lock->async_unlock());
        ++visits;
    }
}

TEST_F(ShardedLocks, the_destructor_waits_for_coroutines_that_move_between_the_threads_of_the_shards) {
    constexpr int coroutines = 8;
    constexpr int each = 40;
    Options options = patient();
    options.io_thread = true;
    for (int round = 0; round < 30; ++round) {
        std::atomic<int> visits{0};
        {
            Shards shards = connect(3, options);
            for (int i = 0; i < coroutines; ++i) spawn(visit_all(shards, i, each, visits));
            ASSERT_TRUE(eventually(patience, [&] { return visits > round; }));
        }
        ASSERT_EQ(visits, coroutines * each) << "round " << round;
    }
}

// One wait for a shard gives up after a node_timeout.
TEST_F(ShardedLocks, R18_no_shard_is_destroyed_for_as_long_as_a_coroutine_starts_calls) {
    const Options options{.node_timeout = 200ms};
    const LockOptions how{.ttl = 60s, .wait = forever};
    std::optional<Shards> shards{connect(2, options)};
    ASSERT_TRUE(got((*shards)[0].lock("a", how)));
    auto held = (*shards)[1].lock("a", how).value();
    const auto first_is_connected = [&] { return servers[0].info("clients", "connected_clients") != "1"; };
    bool was_connected = false;
    const auto extend_once_cancelled = [&]() -> Task<> {
        static_cast<void>(co_await (*shards)[1].async_lock("a", how));
        const auto until = std::chrono::steady_clock::now() + 4 * options.node_timeout;
        while (std::chrono::steady_clock::now() < until) static_cast<void>(co_await held.async_extend(60s));
        was_connected = first_is_connected();
    };
    spawn(extend_once_cancelled());
    shards.reset();
    EXPECT_TRUE(was_connected);
    EXPECT_TRUE(eventually(patience, [&] { return !first_is_connected(); }));
}

Task<> lock_again(Shards& shards, std::optional<Result<Shards::Place>>& place) {
    const LockOptions how{.wait = forever};
    const Result<Lock> lock = co_await shards.async_lock("a", how);
    if (!lock) place.emplace(shards.place("a"));
}

TEST_F(ShardedLocks, a_coroutine_that_an_assignment_resumes_sees_the_new_shards) {
    Shards holder = connect(3);
    const auto held = holder.try_lock("a", 60s);
    Shards shards = connect(3);
    std::optional<Result<Shards::Place>> place;
    spawn(lock_again(shards, place));
    shards = connect(1);
    EXPECT_EQ(&place.value().value().locks, &shards[0]);
}

// The middle release of "Change the set of shards" in docs/operate/scaling.md.
class BothSets {
   public:
    struct Locks {
        Result<Lock> in_old;
        std::optional<Result<Lock>> in_new;
        [[nodiscard]] bool are_held() const { return in_old && (!in_new || *in_new); }
    };

    BothSets(Shards old_set, Shards new_set) : old_{std::move(old_set)}, new_{std::move(new_set)} {}

    [[nodiscard]] Locks try_lock(const std::string& name) {
        Locks locks{old_.try_lock(name, 60s), std::nullopt};
        const bool moves = old_.name(old_.place(name)->index) != new_.name(new_.place(name)->index);
        if (locks.in_old && moves) locks.in_new.emplace(new_.try_lock(name, 60s));
        return locks;
    }

   private:
    Shards old_;
    Shards new_;
};

TEST_F(ShardedLocks, a_client_that_locks_in_both_sets_excludes_the_clients_of_each) {
    Shards old_set = connect(2);
    Shards new_set = connect(3);
    BothSets both{connect(2), connect(3)};
    int held_twice = 0;
    for (int i = 0; i < 30; ++i) {
        const std::string name = "orders/" + std::to_string(i);
        const BothSets::Locks locks = both.try_lock(name);
        ASSERT_TRUE(locks.are_held());
        EXPECT_FALSE(got(old_set.try_lock(name, 60s)) || got(new_set.try_lock(name, 60s)));

        const auto in_old = old_set.try_lock(name + "/other", 60s);
        held_twice += in_old && got(new_set.try_lock(name + "/other", 60s)) ? 1 : 0;
    }
    EXPECT_GT(held_twice, 0) << "this is why the set must not change in one step";
}

}  // namespace
}  // namespace redlock::test
