// SPDX-License-Identifier: Apache-2.0
// A holder watches its nodes. No renewal is due during these tests, so only a repair can restore a key.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "integration/kinds.hpp"
#include "integration/sentinel_parts.hpp"
#include "redlock/leader.hpp"
#include "redlock/mutex.hpp"
#include "redlock/shards.hpp"
#include "support/delay_proxy.hpp"
#include "support/managed_service.hpp"

namespace redlock::test {
namespace {

class WatchedServers : public testing::Test {
   public:
    WatchedServers() {
        options.watch_interval = 20ms;
        options.pass_limit = 60s;  // readers join even on a busy machine
    }

    static void restart(RedisServer& node) { node.restart(Data::discard); }
    static void flush(RedisServer& node) { node.query({"FLUSHALL"}); }

    // Holds every kind, and three readers that share one lease.
    [[nodiscard]] std::vector<HeldKind> hold_all(Redlock& locks) const {
        std::vector<HeldKind> all = hold_every_kind(locks, how);
        const LockKind joined{"joined", shared("joined"), "joined"};
        for (int i = 0; i < 3; ++i) all.push_back({joined, locks.lock(joined.resources, how).value()});
        EXPECT_TRUE(all.back().lock.token() == all[all.size() - 3].lock.token());
        return all;
    }

    // Lets each node forget, as soon as the one before has its keys again.
    void expect_kept(const std::vector<HeldKind>& all, void (*forget)(RedisServer&)) {
        ASSERT_TRUE(come_to_be_on(3, cluster, all));
        for (RedisServer& node : cluster) {
            forget(node);
            ASSERT_TRUE(come_to_be_on(3, cluster, all));
        }
        for (const HeldKind& held : all) EXPECT_TRUE(held.lock.owns_lock()) << held.key;
    }

    // The same for one lock, with both ways to forget.
    void expect_kept(const Lock& lock) {
        ASSERT_TRUE(comes_to_all(lock));
        for (const auto forget : {restart, flush}) {
            for (RedisServer& node : cluster) {
                forget(node);
                ASSERT_TRUE(comes_to_all(lock));
            }
        }
        EXPECT_TRUE(lock.owns_lock());
    }

    [[nodiscard]] bool comes_to_all(const Lock& lock) {
        return eventually(patience, [&] { return nodes_with(cluster, lock) == 3; });
    }

    // Waits until the node has answered that many more of a holder's questions.
    [[nodiscard]] static bool is_asked(RedisServer& node, std::uint64_t times) {
        const std::uint64_t before = node.command_stat("evalsha");
        return eventually(patience, [&] { return node.command_stat("evalsha") >= before + times; });
    }

    Cluster cluster{3};
    Options options = patient();
    LockOptions how{.ttl = 10min, .wait = patience, .renew = true, .renew_limit = forever};
};

TEST_F(WatchedServers, keys_return_after_restarts_in_turn) {
    auto locks = connect_to(cluster, options);
    expect_kept(hold_all(locks), restart);
}

TEST_F(WatchedServers, keys_return_after_FLUSHALL) {
    auto locks = connect_to(cluster, options);
    expect_kept(hold_all(locks), flush);
}

TEST_F(WatchedServers, each_lock_is_watched_once_the_earlier_ones_are_released) {
    auto locks = connect_to(cluster, options);
    auto all = hold_all(locks);
    ASSERT_TRUE(come_to_be_on(3, cluster, all));
    while (all.size() > 1) {
        all.erase(all.begin());
        flush(cluster[all.size() % 3]);
        ASSERT_TRUE(come_to_be_on(3, cluster, all));
    }
}

TEST_F(WatchedServers, a_lock_that_is_granted_after_FLUSHALL_does_not_hide_it) {
    options.watch_interval = 200ms;
    auto locks = connect_to(cluster, options);
    const auto all = hold_all(locks);
    ASSERT_TRUE(come_to_be_on(3, cluster, all));
    flush(cluster[0]);
    how.ttl = 5min;
    const Lock shorter = locks.lock("shorter", how).value();
    how.ttl = 20min;
    const Lock longer = locks.lock("longer", how).value();
    EXPECT_TRUE(come_to_be_on(3, cluster, all));
}

TEST_F(WatchedServers, a_mutex_is_kept) {
    auto locks = connect_to(cluster, options);
    Mutex mutex{locks, "a", how};
    const std::lock_guard guard{mutex};
    expect_kept(mutex.held());
}

TEST_F(WatchedServers, a_leader_stays) {
    auto locks = connect_to(cluster, options);
    std::stop_source end;
    const auto lead = [&](const Lock& lock, const std::stop_token& lost) {
        expect_kept(lock);
        EXPECT_FALSE(lost.stop_requested());
        end.request_stop();
    };
    LeaderElection{locks, "leader", lead, {.ttl = how.ttl}}.run(end.get_token());
}

TEST_F(WatchedServers, a_lock_of_a_shard_is_kept) {
    const RedisServer elsewhere;
    Shards shards{{{"other", elsewhere.uri()}, {"ours", cluster.uris()}}, options};
    std::string name = "a";
    while (shards.name(shards.place(name)->index) != "ours") name += 'a';
    expect_kept(shards.lock(name, how).value());
}

TEST_F(WatchedServers, keys_return_without_a_quarantine) {
    auto locks = connect_to(cluster, without_quarantine(options));
    const auto all = hold_all(locks);
    expect_kept(all, restart);
    expect_kept(all, flush);
}

TEST_F(WatchedServers, keys_return_behind_a_proxy_that_shows_no_restart) {
    const Restrictions restrictions{.unknown_commands = {"INFO", "CLIENT", "SCRIPT", "ROLE"},
                                    .scripts_need_keys = true};
    std::deque<ManagedService> proxies;
    std::vector<std::string> uris;
    for (RedisServer& node : cluster) uris.push_back(proxies.emplace_back(node, restrictions).uri());
    options.ask_nodes = false;
    Redlock locks{uris, options};
    expect_kept(hold_all(locks), [](RedisServer& node) {
        node.query({"SCRIPT", "FLUSH"});
        flush(node);
    });
}

TEST_F(WatchedServers, keys_return_with_all_the_time_of_a_long_extension) {
    auto locks = connect_to(cluster, options);
    auto all = hold_all(locks);
    ASSERT_TRUE(extend_all(all, 5h));
    expect_kept(all, restart);
    for (const HeldKind& held : all) {
        EXPECT_GT(held.lock.remaining(), 4h) << held.key;
        for (RedisServer& node : cluster) EXPECT_GT(node.pttl(held.key), 4h) << held.key;
    }
}

TEST_F(WatchedServers, keys_return_although_renew_limit_allows_no_more_renewals) {
    how.renew_limit = how.ttl;
    auto locks = connect_to(cluster, options);
    expect_kept(hold_all(locks), restart);
}

TEST_F(WatchedServers, every_holder_learns_that_a_quorum_has_forgotten) {
    auto locks = connect_to(cluster, without_quarantine(options));
    const auto all = hold_all(locks);
    ASSERT_TRUE(come_to_be_on(3, cluster, all));
    std::deque<std::stop_token> tokens;
    for (const HeldKind& held : all) tokens.push_back(held.lock.lost());
    cluster.kill_first(2);
    cluster.heal();
    for (std::size_t i = 0; i < all.size(); ++i) {
        ASSERT_TRUE(eventually(patience, [&] { return tokens[i].stop_requested(); }))
            << all[i].key << " is on " << nodes_with(cluster, all[i].lock) << " nodes";
        EXPECT_FALSE(all[i].lock.owns_lock()) << all[i].key;
    }
}

TEST_F(WatchedServers, no_key_returns_while_no_quorum_can_confirm_it) {
    auto locks = connect_to(cluster, without_quarantine(options));
    const Lock lock = locks.lock("a", how).value();
    ASSERT_TRUE(comes_to_all(lock));
    cluster.kill_first(2);
    restart(cluster[0]);
    ASSERT_TRUE(is_asked(cluster[0], 30));
    ASSERT_FALSE(has_token(cluster[0], lock));
    restart(cluster[1]);
    EXPECT_TRUE(eventually(patience, [&] { return lock.lost().stop_requested(); }));
}

// The failed reads overlap on the empty node, so its key is never free.
TEST_F(WatchedServers, a_writer_gets_its_key_back_beside_polling_readers) {
    DelayProxy to_writer{cluster.uris(), 5ms};
    const DelayProxy to_readers{cluster.uris(), 5ms};
    Redlock writer{to_writer.uris(), options};
    Options careless = patient();
    careless.restart_quarantine = 0ms;  // or they would spare the restarted node
    Redlock readers{to_readers.uris(), careless};
    const Lock lock = writer.lock("a", how).value();
    ASSERT_TRUE(comes_to_all(lock));
    std::vector<std::jthread> pollers(40);
    for (std::jthread& poller : pollers) {
        poller = std::jthread{[&](const std::stop_token& stop) {
            while (!stop.stop_requested()) EXPECT_FALSE(got(readers.try_lock(shared("a"), 60s)));
        }};
    }
    to_writer.hang(0);  // the readers come first
    restart(cluster[0]);
    ASSERT_TRUE(eventually(patience, [&] { return cluster[0].pttl("{a}:redlock-readers").has_value(); }));
    to_writer.resume(0);
    EXPECT_TRUE(comes_to_all(lock));
    EXPECT_TRUE(lock.owns_lock());
    for (std::jthread& poller : pollers) poller.request_stop();
}

TEST_F(WatchedServers, the_questions_of_an_idle_holder_leave_the_sentinels_alone) {
    RedisServer master{{.tcp = true}};
    const FakeSentinel sentinel{{.port = master.port()}};
    options.restart_quarantine = 0ms;
    Redlock locks{sentinel_uri({sentinel.place()}), options};
    const Lock lock = locks.lock("a", how).value();
    ASSERT_TRUE(is_asked(master, 5));
    // A query that falls due during a question is still sent. Without the rest, each such stretch has one.
    EXPECT_TRUE(eventually(patience, [&] {
        const std::size_t before = sentinel.count();
        return is_asked(master, 100) && sentinel.count() == before;
    }));
}

TEST_F(WatchedServers, a_new_connection_to_the_same_server_starts_no_repair) {
    auto locks = connect_to(cluster, options);
    std::vector<Lock> held(9);
    for (std::size_t i = 0; i < held.size(); ++i) held[i] = locks.lock(std::to_string(i), how).value();
    ASSERT_TRUE(is_asked(cluster[0], 20));
    // A repair would restore this key. The questions are about another one.
    ASSERT_EQ(cluster[0].query({"DEL", "4"}).number(), 1);
    ASSERT_GT(cluster[0].query({"CLIENT", "KILL", "TYPE", "normal"}).number(), 0);
    ASSERT_TRUE(is_asked(cluster[0], 50));
    EXPECT_FALSE(cluster[0].get("4"));
}

}  // namespace
}  // namespace redlock::test
