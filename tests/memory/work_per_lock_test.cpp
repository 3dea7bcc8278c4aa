// SPDX-License-Identifier: Apache-2.0
// Counts the allocations and system calls of one lock and unlock on real servers. If a change raises a
// number, find out why before you raise it here. docs/internals/benchmarks.md quotes them.
//
// Each test asserts the most frequent count among many cycles. Single cycles differ, because a buffer grows
// or the nodes are asked for the time.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "integration/fixture.hpp"
#include "memory/failing_memory.hpp"
#include "memory/system_calls.hpp"
#include "redlock/async.hpp"
#include "redlock/detail/base/recycler.hpp"
#include "redlock/detail/platform/parking_lot.hpp"
#include "redlock/will.hpp"
#include "support/will_folder.hpp"

namespace redlock::test {
namespace {

using redlock::detail::Recycler;

constexpr int cycles = 200;

template <class T>
[[nodiscard]] T most_frequent(const std::vector<T>& values) {
    std::map<T, int> counts;
    for (const T& value : values) ++counts[value];
    const auto is_rarer = [](const auto& a, const auto& b) { return a.second < b.second; };
    return std::max_element(counts.begin(), counts.end(), is_rarer)->first;
}

// On a busy machine, most traced cycles last over 5 ms. An idle connection then gets a peek, and the
// library's thread wakes to read late replies.
[[nodiscard]] bool was_slow(const SystemCalls& calls) {
    return calls.contains("peek") || calls.contains("futex");
}

[[nodiscard]] SystemCalls usual(std::vector<SystemCalls> all) {
    for (SystemCalls& calls : all) {
        calls.erase("peek");
        calls.erase("futex");
    }
    return most_frequent(all);
}

// A way to lock and unlock `cycles` times. It calls `between` before each cycle.
using Between = std::function<void()>;
using Way = std::function<void(Redlock&, const Between&)>;

void blocking(Redlock& locks, const Between& between) {
    for (int i = 0; i < cycles; ++i) {
        between();
        locks.try_lock("orders/42", 60s).value().unlock().value();
    }
}

Task<> cycle_in_coroutine(Redlock& locks, std::string name, Between between, int& running) {
    for (int i = 0; i < cycles; ++i) {
        between();
        auto lock = co_await locks.async_try_lock(name, 60s);
        const auto unlocked = co_await lock.value().async_unlock();
        unlocked.value();
    }
    --running;
}

// The coroutines advance together, and the first calls `between`.
[[nodiscard]] Way coroutines(int count) {
    return [count](Redlock& locks, const Between& between) {
        int running = count;
        spawn(cycle_in_coroutine(locks, "orders/0", between, running));
        for (int i = 1; i < count; ++i)
            spawn(cycle_in_coroutine(locks, "orders/" + std::to_string(i), [] {}, running));
        // NOLINTNEXTLINE(bugprone-infinite-loop): the coroutines count down
        while (running > 0) locks.run_for(200ms);
    };
}

[[nodiscard]] Options without_log() {
    Options options = patient();
    options.observer = nullptr;
    return options;
}

[[nodiscard]] long allocations_of(const Way& way, Cluster& cluster, bool is_fenced,
                                  Options options = without_log()) {
    options.fencing = is_fenced;
    Redlock locks{cluster.uris(), options};
    std::vector<long> counts;
    counts.reserve(cycles);
    long before = 0;
    way(locks, [&] {
        counts.push_back(memory::allocations() - before);
        // If a node lags behind the quorum, its unanswered rounds cannot be reused.
        for (RedisServer& node : cluster) node.query({"PING"});
        before = memory::allocations();
    });
    return most_frequent(counts);
}

[[nodiscard]] std::vector<SystemCalls> system_calls_of(const Way& way, const Cluster& cluster,
                                                       const Options& options = patient()) {
    return system_calls_between_marks([&] {
        Redlock locks{cluster.uris(), options};
        way(locks, mark);
    });
}

// What remains are the caller's list of names, the lock's copy of it, and the token.
TEST(WorkPerLock, A_coroutine_allocates_three_times) {
    Cluster cluster{5};
    for (const bool is_fenced : {false, true}) {
        EXPECT_EQ(allocations_of(coroutines(1), cluster, is_fenced), 3);
        EXPECT_EQ(allocations_of(coroutines(16), cluster, is_fenced), 3 * 16);
    }
}

// One of them is the frame of the task that waits out a pause.
TEST(WorkPerLock, A_blocking_caller_allocates_at_most_fifteen_times) {
    Cluster cluster{5};
    for (const bool is_fenced : {false, true}) EXPECT_LE(allocations_of(blocking, cluster, is_fenced), 15);
}

// It is the frame of the task that would report a failure.
TEST(WorkPerLock, The_default_log_adds_one_allocation_to_a_blocking_call) {
    Cluster cluster{5};
    EXPECT_EQ(allocations_of(coroutines(1), cluster, true, patient()), 3);
    EXPECT_LE(allocations_of(blocking, cluster, true, patient()), 15 + 1);
}

// With one node, the number of polls does not depend on the order of the replies.
TEST(WorkPerLock, A_round_is_one_send_one_poll_and_one_recv_although_coroutines_share_it) {
    const Cluster cluster{1};
    const std::vector<SystemCalls> alone = system_calls_of(blocking, cluster);
    if (alone.empty()) GTEST_SKIP() << "this system does not allow ptrace";
    const auto with_tokens = [](int count) {
        return SystemCalls{{"getrandom", count}, {"send", 2}, {"poll", 2}, {"recv", 2}};
    };
    EXPECT_FALSE(std::ranges::all_of(alone, was_slow));
    EXPECT_EQ(usual(alone), with_tokens(1));
    EXPECT_EQ(usual(system_calls_of(coroutines(1), cluster)), with_tokens(1));
    EXPECT_EQ(usual(system_calls_of(coroutines(3), cluster)), with_tokens(3));
}

TEST(WorkPerLock, Half_of_the_coroutines_write_before_the_others_are_resumed) {
    const std::vector<SystemCalls> all = system_calls_of(coroutines(16), Cluster{1});
    if (all.empty()) GTEST_SKIP() << "this system does not allow ptrace";
    EXPECT_EQ(usual(all).at("send"), 2 * 2);
}

TEST(WorkPerLock, One_system_call_wakes_32_threads) {
    const std::vector<SystemCalls> all = system_calls_between_marks([] {
        redlock::detail::ParkingLot lot;
        std::vector<redlock::detail::Spot*> spots;
        while (spots.size() < 64) spots.push_back(&lot.borrow());
        mark();
        redlock::detail::Spot::notify_all(spots);
        mark();
    });
    if (all.empty()) GTEST_SKIP() << "this system does not allow ptrace";
    EXPECT_EQ(all.back(), (SystemCalls{{"futex", 2}}));
}

TEST(WorkPerLock, Five_nodes_take_ten_sends_and_no_other_kind_of_call) {
    std::vector<SystemCalls> all = system_calls_of(blocking, Cluster{5});
    if (all.empty()) GTEST_SKIP() << "this system does not allow ptrace";
    for (SystemCalls& calls : all) {
        calls.erase("poll");
        calls.erase("recv");
    }
    EXPECT_FALSE(std::ranges::all_of(all, was_slow));
    EXPECT_EQ(usual(all), (SystemCalls{{"getrandom", 1}, {"send", 10}}));
}

TEST(WorkPerLock, A_will_adds_no_allocation_and_no_system_call) {
    Cluster cluster{1};
    const WillFolder folder;
    Options options = patient();
    options.will = will_in(folder.path());
    for (const Way& way : {Way{blocking}, coroutines(1)}) {
        EXPECT_EQ(allocations_of(way, cluster, true, options), allocations_of(way, cluster, true, patient()));
        const std::vector<SystemCalls> without = system_calls_of(way, cluster);
        if (without.empty()) GTEST_SKIP() << "this system does not allow ptrace";
        EXPECT_EQ(usual(system_calls_of(way, cluster, options)), usual(without));
    }
}

TEST(WorkPerLock, A_recycler_keeps_a_limited_amount_and_frees_it_at_its_end) {
    constexpr std::size_t block_size = 1000;
    constexpr auto kept = static_cast<long>(Recycler::kept_bytes_max / block_size);
    std::vector<void*> blocks(2 * kept);
    const long before = memory::blocks_in_use();
    {
        Recycler outer;
        {
            Recycler inner;
            for (void*& block : blocks) block = Recycler::allocate(block_size);
            for (void* block : blocks) Recycler::free(block, block_size);
        }
        EXPECT_EQ(memory::blocks_in_use() - before, kept);
    }
    EXPECT_EQ(memory::blocks_in_use(), before);
}

}  // namespace
}  // namespace redlock::test
