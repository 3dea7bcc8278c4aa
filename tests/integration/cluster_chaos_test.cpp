// SPDX-License-Identifier: Apache-2.0
// Three real clusters as the nodes, under load, while slots move and masters die.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "integration/growth_parts.hpp"
#include "redlock/shards.hpp"
#include "support/redis_cluster.hpp"
#include "support/seed.hpp"

namespace redlock::test {
namespace {

class ClusterChaos : public testing::Test {
   public:
    enum class Fault : std::uint8_t { move, crash, planned_failover, hang, crash_in_move };
    static constexpr unsigned fault_count = 5;
    static constexpr auto ttl = 3s;

    [[nodiscard]] static Options options() {
        Options options = quarantined_for(ttl);
        options.node_timeout = 500ms;
        options.connect_timeout = 2s;
        options.reconnect_max = 500ms;
        return options;
    }
    [[nodiscard]] Redlock connect() const { return Redlock{uris_of(clusters, "t"), options()}; }

    void inflict(Fault fault, RedisCluster& cluster) {
        if (fault == Fault::crash) return cluster.crash_master("t", /*forgets=*/true);
        if (fault == Fault::planned_failover) return cluster.fail_over("t");
        RedisServer& master = cluster.master_of("t");
        if (fault == Fault::hang) {
            master.pause();
            static_cast<void>(cluster.master_of("t"));
            return master.resume();  // it takes requests until it hears of its successor
        }
        const RedisCluster::Move move = cluster.begin_move(cluster.slot_of("t"), cluster.other_master("t"));
        cluster.move_keys(move, {"{t}a", "{t}held", "{t}b::redlock-fence"});
        EXPECT_TRUE(load.goes_on());
        if (fault == Fault::move) return cluster.end_move(move);
        cluster.crash_master("t");
        cluster.abort_move(move);
    }

    // Each fault hits one cluster. The next comes when that cluster votes again, as the documentation asks.
    template <class NextFault>
    void run(const NextFault& next_fault) {
        for (RedisCluster& cluster : clusters) cluster.write_old_mark("t");
        Redlock holder = connect();
        const auto held = holder.lock("{t}held", {.ttl = ttl, .wait = 60s, .renew = true});
        ASSERT_TRUE(held) << held.error().message();
        // A quorum has granted the lock, and the third cluster may be late.
        for (RedisCluster& cluster : clusters) {
            RedisServer& master = cluster.master_of("t");
            ASSERT_TRUE(
                eventually(patience, [&] { return master.query({"EXISTS", "{t}held"}).number() == 1; }));
        }
        const Workload::Client steady = load.start(connect());
        Workload::Client recent = load.start(connect());
        const Workload::Client busy = hot.start(connect());
        Workload::Client recent_busy;
        std::size_t faults = 0;
        for (; const std::optional<Fault> fault = next_fault(); ++faults) {
            ASSERT_TRUE(all_vote(holder));
            ASSERT_TRUE(load.goes_on());
            RedisCluster& cluster = clusters[faults % clusters.size()];
            inflict(*fault, cluster);
            recent = load.start(connect());  // it has not seen the fault
            recent_busy = hot.start(connect());
            cluster.heal();
            ASSERT_TRUE(eventually(patience, [&] {
                return holder.nodes()[faults % clusters.size()].master ==
                       cluster.place(cluster.master_of("t"));
            }));
            EXPECT_TRUE(held->owns_lock())
                << "after fault " << faults << ", of kind " << static_cast<int>(*fault);
        }
        EXPECT_TRUE(load.goes_on());
        expect_sound(load, /*nodes_fail=*/true);
        expect_sound(hot);
        std::printf("%zu faults, %zu locks, %zu lost before their first renewal\n", faults,
                    load.verdict().granted + hot.verdict().granted, load.verdict().lost + hot.verdict().lost);
    }

    std::vector<RedisCluster> clusters = start_clusters(3);
    Workload load{{.names = {"{t}a", "{t}b", "{t}c", "{t}d"}, .ttl = ttl, .longest_hold = 2 * ttl}};
    Workload hot{{.names = {"{t}e", "{t}f"}, .ttl = ttl, .longest_hold = 20ms, .threads = 2}};
};

TEST_F(ClusterChaos, R42_locks_stay_exclusive_and_held_through_a_crash_in_a_move) {
    std::optional fault = Fault::crash_in_move;
    run([&] { return std::exchange(fault, std::nullopt); });
}

using ClusterChaosLong = ClusterChaos;

TEST_F(ClusterChaosLong, R42_locks_stay_exclusive_and_held_for_ten_minutes) {
    const std::uint64_t seed = seed_from("REDLOCK_CHAOS_SEED");
    SCOPED_TRACE("REDLOCK_CHAOS_SEED=" + std::to_string(seed));
    std::mt19937_64 random{seed};
    const auto until = std::chrono::steady_clock::now() + 10min;
    run([&]() -> std::optional<Fault> {
        if (std::chrono::steady_clock::now() >= until) return std::nullopt;
        return static_cast<Fault>(random() % fault_count);
    });
}

// The procedure of docs/operate/scaling.md: one cluster after the other gets another master, and a share of
// the tags.
TEST(ClusterGrowth, R42_shards_go_on_locking_while_each_cluster_is_resharded) {
    auto clusters = start_clusters(3, {.masters = 1, .has_replicas = false});
    const auto connect = [&] { return Shards::over_tags(uris_of(clusters, "t"), 4, quarantined_for(2s)); };
    Workload load{{.names = {"a", "b", "c", "d", "e", "f"}, .ttl = 2s, .longest_hold = 200ms}};
    Shards watcher = connect();
    for (RedisCluster& cluster : clusters) {
        for (std::size_t shard = 0; shard < 4; ++shard)
            cluster.write_old_mark(std::string{watcher.name(shard)});
    }
    ASSERT_TRUE(watcher.check());
    const Workload::Client one = load.start(connect());
    const Workload::Client other = load.start(connect());
    for (std::size_t i = 0; i < clusters.size(); ++i) {
        RedisServer& added = clusters[i].add_master();
        for (const std::size_t shard : {0U, 2U}) {
            ASSERT_TRUE(all_vote(watcher[shard]));
            clusters[i].end_move(clusters[i].begin_move(clusters[i].slot_of(watcher.name(shard)), added));
            EXPECT_TRUE(eventually(
                patience, [&] { return watcher[shard].nodes()[i].master == clusters[i].place(added); }));
        }
        EXPECT_TRUE(load.goes_on());
    }
    expect_sound(load);
}

}  // namespace
}  // namespace redlock::test
