// SPDX-License-Identifier: Apache-2.0
// Held locks on real nodes that are slow or full, or that get a request late (R65, R75, R76).
#include <cstddef>
#include <string>
#include <vector>

#include "integration/fixture.hpp"
#include "integration/kinds.hpp"
#include "support/delay_proxy.hpp"
#include "support/places.hpp"
#include "support/slow_disk.hpp"

namespace redlock::test {
namespace {

// A renewal's patience is 400 ms, and its answer takes up to two fsyncs.
TEST(SlowNodes, R76_a_majority_of_slow_disks_keeps_a_renewed_lock) {
    Cluster cluster{3, {.append_only = true, .preload = disk_shim()}};
    auto locks = connect_to(cluster, brisk());
    const auto lock = locks.lock("name", {.ttl = 4s, .wait = patience, .renew = true});
    ASSERT_TRUE(lock) << lock.error().message();
    for (std::size_t i = 0; i < 2; ++i) set_fsync_delay(cluster[i], 500ms);
    const auto first_end = lock->expires_at();
    EXPECT_TRUE(
        eventually(patience, [&] { return !lock->owns_lock() || lock->expires_at() - first_end > 2s; }));
    EXPECT_TRUE(lock->owns_lock());
    for (std::size_t i = 0; i < 2; ++i) set_fsync_delay(cluster[i], 0ms);
}

// Without CLIENT KILL, nothing ends the old connections.
TEST(SlowNodes, R75_a_shortening_from_a_closed_connection_does_not_cut_a_longer_lease) {
    Cluster cluster{3};
    for (std::size_t i = 0; i < 3; ++i) cluster[i].query({"ACL", "SETUSER", "default", "-client"});
    DelayProxy proxy{cluster.uris(), 0ms};
    Redlock locks{proxy.uris(), brisk()};
    auto lock = locks.lock("name", {.ttl = 60s, .wait = patience});
    ASSERT_TRUE(lock) << lock.error().message();
    ASSERT_TRUE(eventually(patience, [&] { return cluster.count_holding("name") == 3; }));
    for (std::size_t i = 0; i < 3; ++i) proxy.strand(i);
    ASSERT_FALSE(lock->extend(20s));
    for (std::size_t i = 0; i < 3; ++i) proxy.reset_stranded(i);
    ASSERT_TRUE(eventually(patience, [&] { return lock->extend(10min).has_value(); }));
    for (std::size_t i = 0; i < 3; ++i) {
        const auto left = [&] { return cluster[i].query({"PTTL", "name"}).number() * 1ms; };
        ASSERT_TRUE(eventually(patience, [&] { return lock->extend(10min) && left() > 9min; }));
        const std::size_t connections = proxy.connections();
        proxy.deliver_stranded(i);
        ASSERT_TRUE(eventually(patience, [&] { return proxy.connections() < connections; }));
        cluster[i].query({"PING"});
        EXPECT_GT(left(), 9min);
    }
}

TEST(SlowNodes, R65_a_full_node_gets_only_write_tests_and_then_all_keys) {
    Cluster cluster{3};
    auto locks = connect_to(cluster, patient());
    warm_up(locks);
    cluster[2].query({"CONFIG", "SET", "maxmemory", "1"});
    std::vector<Lock> held;
    held.reserve(20);
    for (int i = 0; i < 20; ++i)
        held.push_back(locks.lock(std::to_string(i), {.ttl = 60s, .wait = patience, .renew = true}).value());
    const auto refusals = [&] { return std::stoul(cluster[2].info("stats", "total_error_replies")); };
    const auto before = cluster[0].command_stat("evalsha");
    const auto refused = refusals();
    ASSERT_TRUE(eventually(patience, [&] { return refusals() >= refused + 3; }));
    EXPECT_LE(cluster[0].command_stat("evalsha"), before + 20);
    cluster[2].query({"CONFIG", "SET", "maxmemory", "0"});
    for (const Lock& lock : held)
        EXPECT_TRUE(
            eventually(patience, [&] { return cluster.count_holding(std::string{lock.resource()}) == 3; }));
}

}  // namespace
}  // namespace redlock::test
