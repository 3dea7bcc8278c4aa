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
        const auto attempt = [&] { return std::unique_lock{mutex_, 10ms}.owns_lock(); };
        return std::async(std::launch::async, attempt).get();
    }

    Cluster cluster_{3};
    Warnings warnings_;
    Redlock locks_{cluster_.uris(), warnings_.added_to(holding_options())};
    Redlock others_{cluster_.uris(), holding_options()};
    RecursiveMutex mutex_{locks_, "name", {.ttl = 30s}};
};

TEST_F(RecursiveMutexTest, Only_the_last_unlock_releases) {
    mutex_.lock();
    const std::uint64_t token = mutex_.held().fencing_token();
    mutex_.lock();
    EXPECT_TRUE(mutex_.try_lock());
    EXPECT_TRUE(mutex_.try_lock_for(-1s));
    EXPECT_TRUE(mutex_.try_lock_until(std::chrono::system_clock::now() + 1h));
    for (int level = 5; level > 0; --level) {
        EXPECT_EQ(mutex_.held().fencing_token(), token);
        EXPECT_EQ(others_.try_lock("name", 30s).error(), errc::contended);
        EXPECT_FALSE(another_thread_gets_it());
        mutex_.unlock();
    }
    EXPECT_TRUE(got(others_.lock("name", {.wait = patience})));
    const std::lock_guard again{mutex_};
    EXPECT_GT(mutex_.held().fencing_token(), token);
}

TEST_F(RecursiveMutexTest, A_nested_level_needs_no_node) {
    const std::lock_guard outer{mutex_};
    for (RedisServer& node : cluster_) node.pause();
    {
        const std::scoped_lock twice{mutex_, mutex_};
        EXPECT_TRUE(mutex_.held().owns_lock());
    }
    for (RedisServer& node : cluster_) node.resume();
}

TEST_F(RecursiveMutexTest, A_lost_lease_takes_no_further_level) {
    mutex_.lock();
    mutex_.lock();
    for (RedisServer& node : cluster_) node.query({"SET", "name", "another"});
    ASSERT_EQ(mutex_.held().extend(30s).error(), errc::lost);
    try {
        mutex_.lock();
        ADD_FAILURE() << "it nests in a lost lease";
    } catch (const Error& error) {
        EXPECT_EQ(error.failure(), errc::lost);
    }
    EXPECT_FALSE(mutex_.try_lock());
    EXPECT_FALSE(mutex_.try_lock_for(1h));
    EXPECT_EQ(mutex_.last_failure(), errc::lost);

    for (RedisServer& node : cluster_) node.query({"DEL", "name"});
    mutex_.unlock();
    EXPECT_FALSE(another_thread_gets_it());
    mutex_.unlock();
    EXPECT_TRUE(eventually(patience, [&] { return another_thread_gets_it(); }));
}

TEST_F(RecursiveMutexTest, Another_thread_cannot_unlock_it) {
    const std::lock_guard outer{mutex_};
    {
        const std::lock_guard inner{mutex_};
        std::thread{[&] { mutex_.unlock(); }}.join();
    }
    std::thread{[&] { mutex_.unlock(); }}.join();
    EXPECT_FALSE(another_thread_gets_it());
    EXPECT_TRUE(eventually(patience, [&] { return warnings_.so_far("nothing was released").size() == 2; }));
}

TEST_F(RecursiveMutexTest, Is_a_mutex_between_threads) {
    constexpr int rounds = 50;
    int counter = 0;  // guarded only by the mutex: a sanitizer would report a race
    std::vector<std::thread> threads(4);
    for (std::thread& thread : threads) {
        thread = std::thread{[&] {
            for (int i = 0; i < rounds; ++i) {
                const std::lock_guard outer{mutex_};
                const int before = counter;
                {
                    const std::lock_guard inner{mutex_};
                }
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
