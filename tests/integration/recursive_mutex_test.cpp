// SPDX-License-Identifier: Apache-2.0
// RecursiveMutex: its holder may lock it again, and all levels share one lease.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <future>
#include <mutex>
#include <thread>
#include <vector>

#include "integration/holding_nodes.hpp"
#include "redlock/mutex.hpp"
#include "support/warnings.hpp"

namespace redlock::test {
namespace {

class RecursiveMutexTest : public testing::Test {
   protected:
    [[nodiscard]] bool another_thread_gets_it() {
        const auto attempt = [&] { return std::unique_lock{mutex, 10ms}.owns_lock(); };
        return std::async(std::launch::async, attempt).get();
    }

    Cluster cluster{3};
    Warnings warnings;
    Redlock locks{cluster.uris(), warnings.added_to(holding_options())};
    Redlock others{cluster.uris(), holding_options()};
    RecursiveMutex mutex{locks, "name", {.ttl = 30s}};
};

TEST_F(RecursiveMutexTest, Only_the_last_unlock_releases) {
    mutex.lock();
    const std::uint64_t token = mutex.held().fencing_token();
    mutex.lock();
    EXPECT_TRUE(mutex.try_lock());
    EXPECT_TRUE(mutex.try_lock_for(-1s));
    EXPECT_TRUE(mutex.try_lock_until(std::chrono::system_clock::now() + 1h));
    for (int level = 5; level > 0; --level) {
        EXPECT_EQ(mutex.held().fencing_token(), token);
        EXPECT_EQ(others.try_lock("name", 30s).error(), errc::contended);
        EXPECT_FALSE(another_thread_gets_it());
        mutex.unlock();
    }
    EXPECT_TRUE(got(others.lock("name", {.wait = patience})));
    const std::lock_guard again{mutex};
    EXPECT_GT(mutex.held().fencing_token(), token);
}

TEST_F(RecursiveMutexTest, A_nested_level_needs_no_node) {
    const std::lock_guard outer{mutex};
    for (RedisServer& node : cluster) node.pause();
    {
        const std::scoped_lock twice{mutex, mutex};
        EXPECT_TRUE(mutex.held().owns_lock());
    }
    for (RedisServer& node : cluster) node.resume();
}

TEST_F(RecursiveMutexTest, A_lost_lease_takes_no_further_level) {
    mutex.lock();
    mutex.lock();
    for (RedisServer& node : cluster) node.query({"SET", "name", "another"});
    ASSERT_EQ(mutex.held().extend(30s).error(), errc::lost);
    try {
        mutex.lock();
        ADD_FAILURE() << "it nests in a lost lease";
    } catch (const Error& error) {
        EXPECT_EQ(error.failure(), errc::lost);
    }
    EXPECT_FALSE(mutex.try_lock());
    EXPECT_FALSE(mutex.try_lock_for(1h));
    EXPECT_EQ(mutex.last_failure(), errc::lost);

    for (RedisServer& node : cluster) node.query({"DEL", "name"});
    mutex.unlock();
    EXPECT_FALSE(another_thread_gets_it());
    mutex.unlock();
    EXPECT_TRUE(eventually(patience, [&] { return another_thread_gets_it(); }));
}

TEST_F(RecursiveMutexTest, Another_thread_cannot_unlock_it) {
    const std::lock_guard outer{mutex};
    {
        const std::lock_guard inner{mutex};
        std::thread{[&] { mutex.unlock(); }}.join();
    }
    std::thread{[&] { mutex.unlock(); }}.join();
    EXPECT_FALSE(another_thread_gets_it());
    EXPECT_TRUE(eventually(patience, [&] { return warnings.so_far("nothing was released").size() == 2; }));
}

TEST_F(RecursiveMutexTest, Is_a_mutex_between_threads) {
    constexpr int rounds = 50;
    int counter = 0;  // guarded only by the mutex: a sanitizer would report a race
    std::vector<std::thread> threads(4);
    for (std::thread& thread : threads) {
        thread = std::thread{[&] {
            for (int i = 0; i < rounds; ++i) {
                const std::lock_guard outer{mutex};
                const int before = counter;
                { const std::lock_guard inner{mutex}; }
                std::this_thread::yield();
                counter = before + 1;
            }
        }};
    }
    for (std::thread& thread : threads) thread.join();
    EXPECT_EQ(counter, 4 * rounds);
}

}  // namespace
}  // namespace redlock::test
