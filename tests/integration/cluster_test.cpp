// SPDX-License-Identifier: Apache-2.0
// A real cluster as a node: slots that move, masters that fail over, seeds that are gone, and rights.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "integration/documented_rule.hpp"
#include "integration/growth_parts.hpp"
#include "integration/kinds.hpp"
#include "integration/waiting_parts.hpp"
#include "redlock/detail/protocol/products.hpp"
#include "redlock/shards.hpp"
#include "support/redis_cluster.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;
using Code = Finding::Code;

// The smallest cluster whose slots can move.
RedisCluster::Settings two_masters(ServerOptions server = {}) {
    return {.masters = 2, .has_replicas = false, .server = std::move(server)};
}

bool is_served_by(Redlock& locks, RedisCluster& cluster, const RedisServer& server) {
    return eventually(patience, [&] { return locks.nodes().front().master == cluster.place(server); });
}

// Takes locks, and lets `lose_them` give the slot a master that lacks them. A new client must not get them
// too, with any kind of lock.
void expect_no_second_holder(std::chrono::seconds ttl, const std::function<void(RedisCluster&)>& lose_them) {
    RedisCluster cluster;
    cluster.write_old_mark("t");
    Redlock locks{cluster.uri("t"), quarantined_for(ttl)};
    std::map<std::string, Lock> held;
    for (const LockKind& kind : every_kind("{t}")) {
        held[kind.key] = locks.lock(kind.rival, {.ttl = ttl, .wait = 60s}).value();
    }
    lose_them(cluster);
    for (const auto& [key, lock] : held) ASSERT_EQ(cluster.master_of("t").get(key), std::nullopt) << key;
    Redlock newcomer{cluster.uri("t"), quarantined_for(ttl)};
    const auto take_over = [&](const LockKind& kind) {
        const auto second = newcomer.lock(kind.resources, {.ttl = 1s, .wait = 60s});
        ASSERT_TRUE(second) << second.error().message();
        EXPECT_FALSE(held.at(kind.key).owns_lock());
    };
    for_every_kind_at_once(take_over, "{t}");
}

TEST(RealCluster, R42_locks_on_the_master_of_the_tag_and_reports_where_that_is) {
    RedisCluster cluster{two_masters()};
    for (const std::string tag : {"b", "t"}) {  // one on each master
        Redlock locks{cluster.uri(tag), quarantined_for(0s)};
        const auto lock = locks.try_lock({"{" + tag + "}a", "orders/{" + tag + "}"}, 60s);
        ASSERT_TRUE(lock) << lock.error().message();
        EXPECT_EQ(cluster.master_of(tag).get("{" + tag + "}a"), lock->token().str());

        const CheckReport report = locks.check().value();
        EXPECT_EQ(report.nodes[0].master, cluster.place(cluster.master_of(tag)));
        EXPECT_EQ(report.nodes[0].slot, cluster.slot_of(tag));
        EXPECT_EQ(report.nodes[0].epoch, tag == "b" ? 1 : 2);
        EXPECT_LT(report.worst(), Severity::error) << report;
        EXPECT_THAT(to_json(report), HasSubstr("\"slot\":" + std::to_string(cluster.slot_of(tag))));
        EXPECT_EQ(locks.nodes()[0].slot, cluster.slot_of(tag));
    }
}

TEST(RealCluster, R42_a_held_lock_moves_with_its_slot) {
    RedisCluster cluster{two_masters()};
    Redlock locks{cluster.uri("t"), quarantined_for(0s)};
    Redlock rival{cluster.uri("t"), quarantined_for(0s)};
    auto lock = locks.try_lock("{t}a", 60s);
    ASSERT_TRUE(lock);
    auto all = hold_every_kind(locks, {.ttl = 60s}, "{t}");
    const RedisCluster::Move move = cluster.begin_move(cluster.slot_of("t"), cluster.other_master("t"));
    EXPECT_EQ(finding_of(rival, Code::slot_moving).value().severity, Severity::error);

    cluster.move_keys(move, {"{t}a"});
    const auto during = rival.try_lock("{t}a", 60s);
    ASSERT_FALSE(during);
    EXPECT_THAT(during.error().message(), testing::AnyOf(HasSubstr("TRYAGAIN"), HasSubstr("ASK")));
    EXPECT_FALSE(got(rival.try_lock("{t}b", 60s))) << "a redirection was followed";
    EXPECT_EQ(lock->extend(60s).error().code(), errc::unknown);

    cluster.end_move(move);
    EXPECT_TRUE(eventually(patience, [&] { return lock->extend(60s).has_value(); }));
    EXPECT_TRUE(
        eventually(patience, [&] { return rival.try_lock("{t}a", 60s).error().code() == errc::contended; }));
    EXPECT_TRUE(lock->unlock());
    EXPECT_EQ(move.target.get("{t}a"), std::nullopt);
    EXPECT_TRUE(extend_all(all));
    for (const HeldKind& held : all)
        EXPECT_EQ(rival.try_lock(held.rival, 60s).error(), errc::contended) << held.key;
    EXPECT_TRUE(unlock_all(all));
    for (const HeldKind& held : all) EXPECT_EQ(move.target.get(held.key), std::nullopt) << held.key;
}

TEST(RealCluster, R42_a_waiter_is_notified_by_the_new_master) {
    RedisCluster cluster{two_masters()};
    Options options = quarantined_for(0s);
    options.retry = {.base = 200ms, .cap = 200ms};
    const auto recorder = std::make_shared<Recorder>();
    options.observer = recorder;
    Redlock holder{cluster.uri("t"), quarantined_for(0s)};
    Redlock waiter{cluster.uri("t"), options};
    auto lock = holder.try_lock("{t}a", 60s);
    auto waiting = std::async(std::launch::async, [&] { return got(waiter.lock("{t}a", {.wait = 50s})); });
    const auto is_heard_by = [](RedisServer& master) {
        return eventually(patience, [&] {
            return master.query({"PUBSUB", "CHANNELS"}).elements.size() == 1 &&
                   master.query({"ZCARD", "{t}a::redlock-queue"}).integer == 1;
        });
    };
    EXPECT_TRUE(is_heard_by(cluster.master_of("t")));
    cluster.move_slot("t");
    // If the move refuses the waiter's request to leave, its old entry swallows one notice.
    EXPECT_TRUE(recorder->hears("up 0", 2));
    cluster.master_of("t").query({"DEL", "{t}a::redlock-queue"});
    EXPECT_TRUE(is_heard_by(cluster.master_of("t")));
    EXPECT_TRUE(is_served_by(holder, cluster, cluster.master_of("t")));
    EXPECT_TRUE(lock->unlock());
    EXPECT_TRUE(waiting.get());
    EXPECT_TRUE(recorder->hears("notified")) << recorder->text();
}

TEST(RealCluster, R43_a_new_client_sits_out_only_the_rest_of_the_quarantine) {
    RedisCluster cluster{two_masters()};
    const Options options = quarantined_for(1s);
    Redlock first{cluster.uri("t"), options};
    EXPECT_THAT(first.lock("{t}a", one_attempt).error().message(), HasSubstr("it is new"));
    EXPECT_GT(first.check()->nodes[0].quarantine, 1s) << "the margin must be part of it";
    ASSERT_TRUE(all_vote(first));
    EXPECT_TRUE(got(Redlock{cluster.uri("t"), options}.lock("{t}a", one_attempt)));

    cluster.move_slot("t");
    EXPECT_TRUE(is_served_by(first, cluster, cluster.master_of("t")));
    EXPECT_EQ(first.nodes()[0].state, NodeStatus::State::quarantined);
}

TEST(RealCluster, R43_check_marks_its_tag_and_the_first_pause_of_shards_marks_all_of_theirs) {
    RedisCluster cluster{{.masters = 1, .has_replicas = false}};
    ASSERT_TRUE(Redlock(cluster.uri("checked"), patient()).check());
    EXPECT_THAT(cluster[0].keys(), testing::ElementsAre("{checked}:redlock-epoch"));

    Shards shards = Shards::over_tags(cluster.uri("t"), 4, patient());
    EXPECT_TRUE(shards.lock("a", one_attempt).error().quarantine_remaining());
    for (std::size_t i = 0; i < 4; ++i) {
        const std::string key = "{" + std::string{shards.name(i)} + "}:redlock-epoch";
        EXPECT_TRUE(eventually(patience, [&] { return cluster[0].get(key).has_value(); })) << key;
    }
}

TEST(RealCluster, R80_with_no_setting_a_holder_keeps_locks_that_the_new_master_lacks) {
    RedisCluster cluster;
    cluster.write_old_mark("t");
    Redlock holder{cluster.uri("t"), patient()};
    auto all = hold_every_kind(holder, {.ttl = 30s, .wait = patience}, "{t}");
    cluster.crash_master("t", /*forgets=*/true);
    Redlock rival{cluster.uri("t"), patient()};
    for (HeldKind& held : all) {
        EXPECT_FALSE(got(rival.lock(held.rival, one_attempt))) << held.key;
        EXPECT_TRUE(eventually(patience, [&] { return held.lock.extend(30s).has_value(); })) << held.key;
        EXPECT_TRUE(cluster.master_of("t").get(held.key)) << held.key;
    }
}

TEST(RealCluster, R43_a_crashed_masters_successor_grants_no_forgotten_lock) {
    expect_no_second_holder(8s, [](RedisCluster& cluster) { cluster.crash_master("t", /*forgets=*/true); });
}

// The mark is still on the source, so its replica has it, but does not know that a key has left.
TEST(RealCluster, R43_a_failover_in_the_middle_of_a_move_grants_no_lock_twice) {
    expect_no_second_holder(4s, [](RedisCluster& cluster) {
        const RedisCluster::Move move = cluster.begin_move(cluster.slot_of("t"), cluster.other_master("t"));
        for (const LockKind& kind : every_kind("{t}")) cluster.move_keys(move, {kind.key});
        RedisServer& replica = cluster.replica_of(move.source);
        ASSERT_EQ(replica.query({"CLUSTER", "FAILOVER"}).text, "OK");
        ASSERT_TRUE(eventually(patience, [&] { return &cluster.master_of("t") == &replica; }));
        replica.query(
            {"CLUSTER", "SETSLOT", std::to_string(move.slot), "STABLE"});  // Valkey 8 continues the move
    });
}

TEST(RealCluster, R42_a_lock_outlasts_a_planned_failover_and_the_loss_of_a_seed) {
    RedisCluster cluster;
    Redlock locks{cluster.uri("b"), quarantined_for(0s)};
    auto lock = locks.try_lock("{b}a", 60s);
    ASSERT_TRUE(lock);
    ASSERT_EQ(&cluster.master_of("b"), &cluster[0]);
    cluster.fail_over("b");
    cluster[0].kill();
    EXPECT_TRUE(eventually(patience, [&] { return lock->extend(60s).has_value(); }));

    Redlock newcomer{cluster.uri("b"), quarantined_for(0s)};
    EXPECT_EQ(newcomer.try_lock("{b}a", 60s).error().code(), errc::contended);
    EXPECT_THAT(finding_of(newcomer, Code::seed_unusable).value().what, HasSubstr(cluster.place(cluster[0])));

    cluster[1].kill();
    cluster[2].kill();
    Redlock lost{cluster.uri("b"), quarantined_for(0s)};
    EXPECT_THAT(finding_of(lost, Code::unreachable).value().what, HasSubstr("no seed answers"));
}

TEST(RealCluster, a_connected_client_reports_a_seed_that_fails_later_until_it_answers_again) {
    RedisCluster cluster{two_masters()};
    Redlock locks{cluster.uri("t"), quarantined_for(0s)};
    const auto is_reported = [&] {
        locks.run_for(100ms);
        return finding_of(locks, Code::seed_unusable).has_value();
    };
    EXPECT_FALSE(is_reported());
    RedisServer& seed = cluster.other_master("t");
    seed.pause();
    EXPECT_TRUE(eventually(patience, is_reported));
    seed.resume();
    EXPECT_TRUE(eventually(patience, [&] { return !is_reported(); }));
}

TEST(RealCluster, check_names_the_mistake_in_a_uri) {
    auto clusters = start_clusters(2, two_masters());
    const auto finding = [](const Endpoints& nodes, Code code) {
        Redlock locks{nodes, quarantined_for(0s)};
        return finding_of(locks, code).value_or(Finding{});
    };
    const auto seed = [&](std::size_t cluster, std::size_t server) {
        return clusters[cluster].place(clusters[cluster][server]);
    };
    const RedisServer plain{{.tcp = true}};
    EXPECT_THAT(
        finding("redis+cluster://127.0.0.1:" + std::to_string(plain.port()) + "/t", Code::login_refused)
            .remedy,
        HasSubstr("not in a cluster"));
    EXPECT_THAT(finding("redis://" + seed(0, 0), Code::cluster_mode).remedy, HasSubstr("redis+cluster://"));
    EXPECT_THAT(finding("redis+cluster://" + seed(0, 0) + "," + seed(1, 0) + "/t", Code::login_refused).what,
                HasSubstr("not in the same cluster"));
    EXPECT_THAT(finding("redis+cluster://" + seed(1, 0) + "," + seed(0, 0) + "," + seed(0, 1) + "/t",
                        Code::seed_unusable)
                    .what,
                HasSubstr(seed(1, 0) + ": it is not in the same cluster"));
    EXPECT_EQ(finding({"redis+cluster://" + seed(0, 0) + "/t", "redis+cluster://" + seed(0, 1) + "/t"},
                      Code::same_server)
                  .severity,
              Severity::error);

    clusters[1][0].kill();
    EXPECT_TRUE(eventually(patience, [&] {
        clusters[1][1].query({"CLUSTER", "DELSLOTS", "16383"});
        return finding("redis+cluster://" + seed(1, 1) + "/t", Code::cluster_down).severity ==
               Severity::error;
    }));
}

TEST(RealCluster, R58_a_stranger_at_the_masters_address_gets_no_key) {
    auto clusters = start_clusters(2, two_masters());
    RedisServer plain{{.tcp = true}};
    RedisServer& master = clusters[0].master_of("t");
    const auto uri_of = [&](const RedisServer& seed) {
        return "redis+cluster://" + clusters[0].place(seed) + "/t";
    };
    for (RedisServer* stranger : {&plain, &clusters[1].master_of("t")}) {
        announce_port(master, stranger->port());
        Redlock locks{uri_of(master), quarantined_for(0s)};
        const auto lock = locks.try_lock("{t}" + std::to_string(stranger->port()), 60s).value();
        EXPECT_EQ(master.get(std::string{lock.resource()}), lock.token().str());
        EXPECT_THAT(finding_of(locks, Code::address_unusable).value().what, HasSubstr("another server"));

        std::optional<Finding> finding;
        ASSERT_TRUE(eventually(patience, [&] {  // until the other member has heard of the port
            Redlock misled{uri_of(clusters[0].other_master("t")), quarantined_for(0s)};
            finding = finding_of(misled, Code::not_a_master);
            return finding && finding->what.find(std::to_string(stranger->port())) != std::string::npos;
        }));
        EXPECT_THAT(finding->remedy, HasSubstr("cluster-announce-port"));
        EXPECT_FALSE(
            got(Redlock(uri_of(clusters[0].other_master("t")), quarantined_for(1s)).try_lock("{t}b", 1s)));
        EXPECT_THAT(stranger->keys(), testing::Each("redlock-since"));
    }
}

TEST(RealCluster, R59_the_preferred_endpoint_comes_first_and_the_others_follow) {
    if (RedisServer{}.query({"CONFIG", "GET", "cluster-preferred-endpoint-type"}).elements.empty())
        GTEST_SKIP() << "this server has no cluster-preferred-endpoint-type";
    RedisCluster cluster{{.masters = 1, .has_replicas = false}};
    const std::string port = ":" + std::to_string(cluster[0].port());
    // The server does not listen on 127.0.0.2. "127.1" is a third spelling of where it does.
    const auto reached = [&](const char* type, const char* ip, const char* hostname) {
        cluster[0].query({"CONFIG", "SET", "cluster-preferred-endpoint-type", type, "cluster-announce-ip", ip,
                          "cluster-announce-hostname", hostname});
        Redlock locks{"redis+cluster://localhost" + port + "/t", quarantined_for(0s)};
        const std::string master = locks.nodes()[0].master;
        return master.substr(0, master.find(port));
    };
    EXPECT_EQ(reached("ip", "127.0.0.1", "127.1"), "127.0.0.1");
    EXPECT_EQ(reached("hostname", "127.0.0.1", "127.1"), "127.1");
    EXPECT_EQ(reached("unknown-endpoint", "127.0.0.1", "127.1"), "localhost");
    EXPECT_EQ(reached("ip", "127.0.0.2", "127.1"), "127.1");
    EXPECT_EQ(reached("hostname", "127.0.0.1", "127.2"), "127.0.0.1");
    EXPECT_EQ(reached("hostname", "127.0.0.1", ""), "127.0.0.1");
    EXPECT_EQ(reached("ip", "127.0.0.2", "127.2"), "localhost");
}

TEST(RealCluster, the_quarantine_gets_its_margin_from_the_settings_of_the_cluster) {
    RedisCluster cluster{{.masters = 1, .node_timeout = 20s}};
    cluster.write_old_mark("t");
    const auto check = [&] { return Redlock{cluster.uri("t"), patient()}.check().value(); };
    EXPECT_EQ(check().nodes[0].whole_quarantine, 30s + 31s);
    EXPECT_THAT(to_string(check()), HasSubstr("only one shard"));
    cluster[0].query({"CONFIG", "SET", "min-replicas-to-write", "1"});
    cluster[0].query({"CONFIG", "SET", "min-replicas-max-lag", "40"});
    const CheckReport report = check();
    EXPECT_EQ(report.nodes[0].whole_quarantine, 30s + 45s);
    const bool is_obeyed =
        !redlock::detail::scripts_ignore_min_replicas(cluster[0].query({"INFO", "server"}).text);
    EXPECT_EQ(to_string(report).find("only one shard") == std::string::npos, is_obeyed) << report;

    Redlock trusting{cluster.uri("t"), without_quarantine()};
    EXPECT_THAT(finding_of(trusting, Code::failover).value().what, HasSubstr("the quarantine is off"));
}

TEST(RealCluster, needs_the_documented_rights_on_seeds_and_master) {
    if (!knows_channel_rights()) GTEST_SKIP() << "this server has no channel permissions";
    RedisCluster cluster{two_masters({.password = "of-default"})};
    const auto change_user = [&](const std::vector<std::string>& words) {
        for (std::size_t i = 0; i < cluster.size(); ++i) ASSERT_EQ(cluster[i].query(words).text, "OK");
    };
    change_user(documented_rule("operate/clusters.md", "Rights"));
    const auto password = std::make_shared<std::atomic<const char*>>("secret");
    cluster.write_old_mark("locks");
    Options options = patient();
    options.credentials = [password](const Endpoint&) { return Credentials{"locks", password->load()}; };
    Redlock locks{cluster.uri("locks"), options};
    ASSERT_TRUE(got(locks.lock("{locks}a", {.ttl = 1s, .wait = 30s})));
    EXPECT_FALSE(finding_of(locks, Code::missing_rights));

    // The seeds get a new password while the master stays connected.
    change_user({"ACL", "SETUSER", "locks", "resetpass", ">changed"});
    *password = "changed";
    RedisServer& seed = cluster.other_master("locks");
    seed.query({"CLIENT", "KILL", "USER", "locks"});
    EXPECT_TRUE(eventually(patience, [&] {
        locks.run_for(50ms);
        return seed.query({"CLIENT", "LIST"}).text.find("user=locks") != std::string::npos;
    }));

    const auto refusal = [&](const std::string& login, Code code = Code::login_refused) {
        Redlock other{cluster.uri("locks", login), patient()};
        return finding_of(other, code).value_or(Finding{});
    };
    EXPECT_THAT(refusal("locks:mistyped").what,
                testing::AllOf(HasSubstr("WRONGPASS"), testing::Not(HasSubstr("mistyped"))));
    change_user({"ACL", "SETUSER", "locks", "-time"});  // Redis 7.2 has changed the error within a script
    EXPECT_THAT(refusal("locks:changed", Code::quarantined).remedy, HasSubstr("+time"));
    change_user({"ACL", "SETUSER", "locks", "+time", "resetkeys", "~{locks}orders/*"});
    EXPECT_THAT(refusal("locks:changed", Code::quarantined).remedy, HasSubstr("~{locks}:redlock-epoch"));
    change_user({"ACL", "SETUSER", "locks", "-cluster", "+cluster|slots"});
    EXPECT_THAT(refusal("locks:changed").remedy, HasSubstr("+cluster|nodes"));
}

}  // namespace
}  // namespace redlock::test
