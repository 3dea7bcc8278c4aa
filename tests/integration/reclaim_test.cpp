// SPDX-License-Identifier: Apache-2.0
// A holder keeps its lock through a loss of data (R80), and is told if it cannot (R79).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "integration/quarantine_parts.hpp"
#include "redlock/leader.hpp"
#include "redlock/mutex.hpp"
#include "support/delay_proxy.hpp"

namespace redlock::test {
namespace {

// Tries for the resources all the time, and fails the test if it gets one.
[[nodiscard]] std::jthread rival_for(std::vector<Resources> wanted, const std::vector<std::string>& uris,
                                     const Options& options = patient()) {
    return std::jthread{[wanted = std::move(wanted), uris, options](const std::stop_token& stop) {
        Redlock locks{uris, options};
        while (!stop.stop_requested()) {
            for (const Resources& each : wanted) EXPECT_FALSE(got(locks.lock(each, one_attempt)));
            locks.run_for(5ms);
        }
    }};
}

class Reclaim : public testing::Test {
   public:
    Reclaim() {
        options.watch_interval = 20ms;
        options.observer = recorder;
    }

    [[nodiscard]] static bool comes_back(RedisServer& server, const Lock& lock) {
        return eventually(patience, [&] { return has_token(server, lock); });
    }

    std::shared_ptr<Recorder> recorder = std::make_shared<Recorder>();
    Options options = patient();
    const LockOptions renewed{.ttl = 30s, .wait = patience, .renew = true};
};

class ReclaimOnOneNode : public Reclaim, public testing::WithParamInterface<Loss> {};

TEST_P(ReclaimOnOneNode, R80_every_kind_is_kept_beside_a_rival) {
    ForgetfulNode node{GetParam().kind};
    Redlock holder{node.uri(), options};
    auto all = hold_every_kind(holder, renewed);
    const std::uint64_t token = all[0].lock.fencing_token();
    std::vector<Resources> wanted;
    for (const HeldKind& held : all) wanted.push_back(held.rival);
    // A rival would not see this loss for up to a second.
    if (GetParam().kind == Loss::Kind::failover_and_back) wanted.clear();
    const std::jthread rival = rival_for(wanted, {node.uri()});
    node.lose();
    for (const HeldKind& held : all) EXPECT_TRUE(comes_back(node.server(), held.lock)) << held.key;
    EXPECT_TRUE(recorder->hears("reclaimed writer")) << recorder->text();
    EXPECT_TRUE(extend_all(all, 30s));
    EXPECT_EQ(all[0].lock.fencing_token(), token);
    EXPECT_EQ(recorder->count("lost"), 0U) << recorder->text();
}

INSTANTIATE_TEST_SUITE_P(After, ReclaimOnOneNode, testing::ValuesIn(every_loss),
                         testing::PrintToStringParamName());

TEST_F(Reclaim, R80_a_leader_stays_through_a_crash_of_two_nodes_of_three_and_of_all) {
    Cluster cluster{3};
    Redlock locks = connect_to(cluster, options);
    std::stop_source end;
    const auto lead = [&](const Lock& lock, const std::stop_token& lost) {
        const std::jthread rival = rival_for({"leader"}, cluster.uris());
        for (const std::size_t crashed : {2U, 3U}) {
            cluster.kill_first(crashed);
            cluster.heal();
            for (RedisServer& node : cluster) EXPECT_TRUE(comes_back(node, lock)) << crashed;
        }
        EXPECT_FALSE(lost.stop_requested());
        EXPECT_GT(lock.remaining(), 2s);
        end.request_stop();
    };
    LeaderElection{locks, "leader", lead, {.ttl = renewed.ttl}}.run(end.get_token());
}

// The quarantine is a little longer than the least, because a stall of that length would lose the lock.
TEST_F(Reclaim, R80_a_guard_that_never_checks_keeps_others_out_beyond_the_pause) {
    RedisServer server;
    options.restart_quarantine = 2s;
    Redlock locks{server.uri(), options};
    Redlock rival{server.uri(), quarantined_for(2s)};
    Mutex mutex{locks, "name"};
    std::uint64_t token = 0;
    {
        const std::lock_guard guard{mutex};
        token = mutex.held().fencing_token();
        server.query({"FLUSHALL"});
        EXPECT_TRUE(eventually(patience, [&] {
            rival.run_for(10ms);
            const auto lock = rival.lock("name", one_attempt);
            EXPECT_FALSE(lock);
            return lock || lock.error() == errc::contended;
        }));
    }
    EXPECT_GT(rival.lock("name", {.wait = patience}).value().fencing_token(), token);
}

TEST_F(Reclaim, R80_an_extension_reclaims_and_a_release_needs_no_reclaim) {
    RedisServer server;
    Redlock locks{server.uri(), options};
    auto extended = hold_every_kind(locks, {.ttl = 30s});
    auto released = hold_every_kind(locks, {.ttl = 30s}, "other-");
    server.restart();
    EXPECT_TRUE(extend_all(extended, 30s));
    for (const HeldKind& held : extended) EXPECT_TRUE(has_token(server, held.lock)) << held.key;
    EXPECT_TRUE(unlock_all(released));
}

TEST_F(Reclaim, R80_a_lock_that_is_broken_after_its_reclaim_stays_lost) {
    RedisServer server;
    Redlock locks{server.uri(), options};
    const Lock lock = locks.lock("job", renewed).value();
    server.query({"FLUSHALL"});
    ASSERT_TRUE(recorder->hears("reclaimed job"));
    ASSERT_EQ(server.query({"DEL", "job"}).number(), 1);
    EXPECT_TRUE(recorder->hears("lost revoked job")) << recorder->text();
    EXPECT_FALSE(server.get("job"));
}

TEST_F(Reclaim, R80_never_overwrites_the_key_of_a_client_without_a_quarantine) {
    RedisServer server;
    Redlock locks{server.uri(), options};
    Lock lock = locks.try_lock("job", 30s).value();
    server.query({"FLUSHALL"});
    Redlock careless{server.uri(), without_quarantine()};
    const Lock other = careless.try_lock("job", 30s).value();
    EXPECT_EQ(lock.extend(30s).error(), errc::lost);
    EXPECT_TRUE(has_token(server, other));
}

TEST_F(Reclaim, R79_a_long_lease_that_is_cut_off_is_lost_before_a_rival_gets_it) {
    RedisServer server;
    DelayProxy link{{server.uri()}, 0ms};
    options.restart_quarantine = 1s;
    Redlock holder{link.uris(), options};
    auto all = hold_every_kind(holder, {.ttl = 5min});
    link.hang(0);
    server.query({"FLUSHALL"});
    Redlock rival{server.uri(), quarantined_for(1s)};
    for (const HeldKind& held : all) {
        EXPECT_TRUE(got(rival.lock(held.rival, {.ttl = 10s, .wait = patience}))) << held.key;
        EXPECT_FALSE(held.lock.owns_lock()) << held.key;
        EXPECT_LE(held.lock.remaining(), 0ms) << held.key;
    }
    EXPECT_TRUE(recorder->hears("lost unconfirmed", all.size())) << recorder->text();
    link.resume(0);
    for (HeldKind& held : all) EXPECT_EQ(held.lock.extend(5min).error(), errc::lost) << held.key;
}

TEST_F(Reclaim, R79_looks_keep_a_long_lease_that_is_not_renewed) {
    RedisServer server;
    options.restart_quarantine = 2s;
    Redlock locks{server.uri(), options};
    const Lock lock = locks.try_lock("job", 5min).value();
    server.query({"FLUSHALL"});
    EXPECT_TRUE(eventually(patience, [&] { return age_of_mark(server) > 2s; }));
    EXPECT_TRUE(has_token(server, lock));
    EXPECT_GT(lock.remaining(), 0ms);
    EXPECT_GT(server.pttl("job"), 4min);
}

}  // namespace
}  // namespace redlock::test
