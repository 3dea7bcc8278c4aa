// SPDX-License-Identifier: Apache-2.0
// R38 on real servers: threads of one process that all want one lock pass it on among themselves.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "integration/fixture.hpp"
#include "redlock/mutex.hpp"

namespace redlock::test {
namespace {

class HotResource : public testing::Test {
   protected:
    static constexpr std::size_t threads = 6;
    static constexpr std::size_t turns = 300;  // per thread

    static Options passing(std::chrono::milliseconds limit = 1min) {
        Options options = patient();
        options.pass_limit = limit;
        return options;
    }

    // `turn` acquires the lock, calls pass() and releases the lock.
    void take_turns(const std::function<bool()>& turn) {
        const auto scripts = cluster.command_stat("evalsha");
        std::atomic<std::size_t> failures{0};
        std::vector<std::thread> crowd;
        for (std::size_t i = 0; i < threads; ++i) {
            crowd.emplace_back([&] {
                for (std::size_t n = 0; n < turns; ++n) failures += turn() ? 0 : 1;
            });
        }
        for (std::thread& thread : crowd) thread.join();
        EXPECT_EQ(failures, 0U);
        EXPECT_EQ(section.overlaps(), 0U);
        EXPECT_EQ(section.count(), threads * turns);
        EXPECT_TRUE(is_clean(cluster));
        const auto sent = (cluster.command_stat("evalsha") - scripts) / cluster.size();
        EXPECT_LT(sent, threads * turns / 4)
            << "without passing the lock on, each turn would run two scripts";
    }
    void pass(std::uint64_t token) {
        section.pass();
        tokens.push_back(token);
    }
    void expect_growing() {
        EXPECT_EQ(std::adjacent_find(tokens.begin(), tokens.end(), std::greater_equal<>{}), tokens.end());
    }

    Cluster cluster{3};
    Redlock locks = connect_to(cluster, passing());
    Section section;
    std::vector<std::uint64_t> tokens;  // guarded by the lock itself
};

TEST_F(HotResource, R38_is_passed_on_from_thread_to_thread) {
    take_turns([this] {
        auto lock = locks.lock("name", {.ttl = 60s, .wait = forever});
        if (!lock) return false;
        pass(lock->fencing_token());
        return static_cast<bool>(lock->unlock());
    });
    expect_growing();
}

TEST_F(HotResource, R38_is_passed_on_at_the_end_of_a_scope_and_by_a_mutex) {
    Mutex mutex{locks, "name", {.ttl = 60s}};
    take_turns([&] {
        const std::scoped_lock guard{mutex};
        pass(mutex.held().fencing_token());
        return true;
    });
    expect_growing();
}

TEST_F(HotResource, R38_several_resources_are_passed_on_together) {
    std::vector<std::uint64_t> others;
    take_turns([&] {
        const auto lock = locks.lock({"name", "other"}, {.ttl = 60s, .wait = forever});
        if (!lock) return false;
        pass(lock->fencing_token("name"));
        others.push_back(lock->fencing_token("other"));
        return true;
    });
    expect_growing();
    tokens = others;
    expect_growing();
}

// The next holder has asked for renewal, but the previous one has not.
TEST_F(HotResource, R38_a_lease_that_was_passed_on_is_renewed_for_its_new_holder) {
    std::atomic<std::size_t> turn{0};
    take_turns([&] {
        const auto lock = locks.lock("name", {.ttl = 60s, .wait = forever, .renew = ++turn % 2 == 0});
        if (!lock || lock->lost().stop_requested() || !lock->owns_lock()) return false;
        pass(lock->fencing_token());
        return true;
    });
    expect_growing();
}

// To the nodes, the two Redlocks look like two processes.
TEST_F(HotResource, R38_a_waiter_in_another_process_gets_it_too) {
    auto elsewhere = connect_to(cluster, passing(5ms));
    auto here = connect_to(cluster, passing(5ms));
    std::atomic<bool> is_over{false};
    std::vector<std::thread> crowd;
    for (std::size_t i = 0; i < threads; ++i) {
        crowd.emplace_back([&] {
            while (!is_over) {
                if (const auto lock = here.lock("name", {.ttl = 60s, .wait = forever})) section.pass();
            }
        });
    }
    for (std::size_t n = 0; n < 20; ++n) {
        const auto lock = elsewhere.lock("name", {.ttl = 60s, .wait = 2 * patience});
        ASSERT_TRUE(lock) << lock.error().message();
        section.pass();
    }
    is_over = true;
    for (std::thread& thread : crowd) thread.join();
    EXPECT_EQ(section.overlaps(), 0U);
}

}  // namespace
}  // namespace redlock::test
