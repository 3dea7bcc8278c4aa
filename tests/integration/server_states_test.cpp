// SPDX-License-Identifier: Apache-2.0
// Tests temporary states of a real server. If one of three nodes is affected, it votes with the server's text
// and the lock still works. If the only node is affected, the failure gives the reason. Afterwards everything
// works again.
#include <filesystem>
#include <future>

#include "integration/kinds.hpp"
#include "integration/waiting_parts.hpp"

namespace redlock::test {
namespace {

// Three nodes. The tests put the last one into the state.
class ServerState : public ::testing::Test {
   protected:
    void SetUp() override { warm_up(locks); }

    [[nodiscard]] RedisServer& node() { return cluster[2]; }

    void configure(const std::string& name, const std::string& value) {
        ASSERT_EQ(node().query({"CONFIG", "SET", name, value}).text, "OK") << name;
    }

    // Locks on the two other nodes until the third reports this text.
    [[nodiscard]] bool is_refused_with(const std::string& text) { return reports(Vote::refused, text); }
    [[nodiscard]] bool reports(Vote vote, const std::string& text = {}, const Resources& resources = "name") {
        return eventually(patience, [&] {
            // If the node refused a release, it still has the keys.
            const auto lock = locks.lock(resources, {.ttl = 60s, .wait = 20s});
            EXPECT_TRUE(lock) << lock.error().message();
            if (!lock) return true;
            const bool has_voted =
                eventually(patience, [&] { return lock->nodes()[2].vote != Vote::pending; });
            const NodeReport report = lock->nodes()[2];
            return has_voted && report.vote == vote && report.detail.find(text) != std::string::npos;
        });
    }
    // Expects that this node alone grants no lock, and that the failure says why.
    void expect_failure_alone(const std::string& text) {
        Redlock alone{{node().uri()}, brisk()};
        std::string message;
        EXPECT_TRUE(eventually(patience, [&] {
            const auto lock = alone.try_lock("alone", 60s);
            if (lock) return false;
            EXPECT_EQ(lock.error().code(), errc::unreachable) << lock.error().message();
            message = lock.error().message();
            return message.find(text) != std::string::npos;
        })) << message;
    }
    [[nodiscard]] Result<Lock> held_by_all() {
        auto held = locks.try_lock("held", 60s);
        EXPECT_TRUE(eventually(patience, [&] { return cluster.count_holding("held") == 3; }));
        return held;
    }
    // Call this while the third node refuses releases.
    void expect_release_by_the_others(Lock& held) {
        EXPECT_TRUE(held.unlock()) << "the other two nodes are enough to unlock";
        EXPECT_EQ(cluster.count_holding("held"), 1U);
    }
    void expect_all_is_well() {
        EXPECT_TRUE(reports(Vote::granted));
        EXPECT_TRUE(is_clean(cluster)) << "the pending release must succeed now";
    }

    Cluster cluster{3};
    Redlock locks = connect_to(cluster);
};

TEST_F(ServerState, timeout_closes_idle_connections_and_costs_no_attempt) {
    for (RedisServer& one : cluster) one.query({"CONFIG", "SET", "timeout", "1"});
    const auto clients = [](RedisServer& server) {
        return server.query({"CLIENT", "LIST"}).text.find("name=redlock") != std::string::npos;
    };
    ASSERT_TRUE(eventually(
        patience, [&] { return !clients(cluster[0]) && !clients(cluster[1]) && !clients(cluster[2]); }));
    const auto lock = locks.try_lock("name", 60s);
    EXPECT_TRUE(lock) << lock.error().message();
}

TEST_F(ServerState, timeout_does_not_end_the_wait_for_a_notice) {
    for (RedisServer& one : cluster) one.query({"CONFIG", "SET", "timeout", "1"});
    Redlock others = connect_to(cluster, notified_only());
    auto held = locks.try_lock("name", 1h);
    ASSERT_TRUE(held) << held.error().message();
    auto waiting = wait_in_thread(others, "name");
    ASSERT_TRUE(are_queued(cluster, "name", 1));
    // The server closes idle connections, but not subscriptions.
    ASSERT_TRUE(eventually(patience, [&] {
        const std::string list = node().query({"CLIENT", "LIST", "TYPE", "normal"}).text;
        return list.find("name=redlock") == std::string::npos;
    }));
    EXPECT_TRUE(held->unlock());
    ASSERT_TRUE(is_soon_over(waiting));
    EXPECT_TRUE(waiting.get());
}

TEST_F(ServerState, maxclients_is_reported_as_the_reason_and_the_node_recovers) {
    configure("maxclients", "1");  // first, or the client might reconnect in between
    node().query({"CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"});
    EXPECT_TRUE(is_refused_with("ERR max number of clients reached"));
    expect_failure_alone("refused (ERR max number of clients reached)");
    configure("maxclients", "1000");
    expect_all_is_well();
    // The client has not mistaken the errors for missing rights: it still does the full login.
    EXPECT_NE(node().query({"CLIENT", "LIST"}).text.find("name=redlock"), std::string::npos);
}

TEST_F(ServerState, a_pause_of_one_node_costs_no_time_and_leaves_no_key) {
    for (const std::string what : {"ALL", "WRITE"}) {
        ASSERT_EQ(node().query({"CLIENT", "PAUSE", "300", what}).text, "OK");
        const auto before = std::chrono::steady_clock::now();
        auto lock = locks.try_lock("name", 60s);
        ASSERT_TRUE(lock) << what << ": " << lock.error().message();
        EXPECT_TRUE(lock->extend(60s));
        EXPECT_TRUE(lock->unlock());
        EXPECT_LT(std::chrono::steady_clock::now() - before, patient().node_timeout);
        expect_all_is_well();
    }
}

TEST_F(ServerState, a_pause_of_the_only_node_is_a_timeout_and_the_node_recovers) {
    Redlock alone{{node().uri()}, brisk()};
    warm_up(alone);
    ASSERT_EQ(node().query({"CLIENT", "PAUSE", "2000"}).text, "OK");
    const auto lock = alone.try_lock("alone", 60s);
    ASSERT_FALSE(lock);
    EXPECT_EQ(lock.error().nodes()[0].vote, Vote::timeout) << lock.error().message();
    EXPECT_TRUE(got(alone.lock("alone", {.ttl = 60s, .wait = 20s})));
    expect_all_is_well();
}

TEST_F(ServerState, clients_that_are_killed_reconnect_and_lose_nothing) {
    auto lock = locks.lock("name", {.ttl = 3s, .wait = 20s, .renew = true});
    ASSERT_TRUE(lock) << lock.error().message();
    for (int i = 0; i < 5; ++i) {
        for (RedisServer& one : cluster) one.query({"CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"});
        EXPECT_TRUE(eventually(patience, [&] { return lock->extend(3s).has_value(); }));
    }
    EXPECT_TRUE(lock->owns_lock());
    EXPECT_FALSE(lock->lost().stop_requested());
    EXPECT_TRUE(lock->unlock());
    expect_all_is_well();
}

TEST_F(ServerState, a_subscription_that_is_killed_is_restored) {
    Redlock others = connect_to(cluster, notified_only());
    auto held = locks.try_lock("name", 1h);
    ASSERT_TRUE(held) << held.error().message();
    auto waiting = wait_in_thread(others, "name");
    ASSERT_TRUE(are_queued(cluster, "name", 1));
    const auto listeners = [&] {
        std::size_t count = 0;
        for (RedisServer& one : cluster) {
            count += one.query({"PUBSUB", "CHANNELS", "redlock:*"}).elements.size();
        }
        return count;
    };
    ASSERT_TRUE(eventually(patience, [&] { return listeners() == 3; }));
    for (RedisServer& one : cluster) one.query({"CLIENT", "KILL", "TYPE", "pubsub"});
    ASSERT_TRUE(eventually(patience, [&] { return listeners() == 3; }));
    EXPECT_TRUE(held->unlock());
    ASSERT_TRUE(is_soon_over(waiting));
    EXPECT_TRUE(waiting.get());
}

TEST_F(ServerState, MISCONF_is_a_refusal_and_a_refused_release_is_retried_later) {
    auto held = held_by_all();
    ASSERT_TRUE(held) << held.error().message();
    // A folder in place of the dump file makes the save fail.
    const std::filesystem::path folder{node().query({"CONFIG", "GET", "dir"}).elements.at(1).text};
    std::filesystem::create_directory(folder / "dump.rdb");
    configure("save", "3600 1");
    node().query({"BGSAVE"});
    ASSERT_TRUE(
        eventually(patience, [&] { return node().info("persistence", "rdb_last_bgsave_status") == "err"; }));
    EXPECT_TRUE(is_refused_with("MISCONF"));
    expect_failure_alone("MISCONF");
    expect_release_by_the_others(*held);
    configure("save", "");
    expect_all_is_well();
}

TEST_F(ServerState, NOREPLICAS_is_a_refusal_and_a_refused_release_is_retried_later) {
    auto held = held_by_all();
    ASSERT_TRUE(held) << held.error().message();
    configure("min-replicas-to-write", "1");
    if (!node().query({"EVAL", "return redis.call('DEL', KEYS[1])", "1", "unused"}).is_error())
        GTEST_SKIP() << "this server does not apply min-replicas-to-write to scripts";
    EXPECT_TRUE(is_refused_with("NOREPLICAS"));
    expect_failure_alone("NOREPLICAS");
    expect_release_by_the_others(*held);
    configure("min-replicas-to-write", "0");
    expect_all_is_well();
}

TEST_F(ServerState, BUSY_is_a_refusal_and_the_node_recovers) {
    configure(node().major_version() < 7 ? "lua-time-limit" : "busy-reply-threshold", "5");
    RedisClient client{Address::unix_path(node().socket_path())};
    auto script = std::async(std::launch::async, [&] {
        try {
            return client.query({"EVAL", "while true do end", "0"}).is_error();
        } catch (const ClientError&) {
            return true;
        }
    });
    EXPECT_TRUE(is_refused_with("BUSY"));
    expect_failure_alone("BUSY");
    EXPECT_TRUE(eventually(patience, [&] { return node().query({"SCRIPT", "KILL"}).text == "OK"; }));
    EXPECT_TRUE(script.get());
    expect_all_is_well();
}

TEST_F(ServerState, READONLY_after_a_failover_is_rechecked_until_the_node_is_a_master) {
    locks = connect_to(cluster, without_quarantine());
    warm_up(locks);
    RedisServer other{{.tcp = true}};
    ASSERT_EQ(node().query({"REPLICAOF", "127.0.0.1", std::to_string(other.port())}).text, "OK");
    for (const LockKind& kind : every_kind()) {
        EXPECT_TRUE(reports(Vote::refused, "it is a replica, not a master", kind.resources)) << kind.key;
    }
    expect_failure_alone("it is a replica, not a master");
    ASSERT_EQ(node().query({"REPLICAOF", "NO", "ONE"}).text, "OK");
    for (const LockKind& kind : every_kind())
        EXPECT_TRUE(reports(Vote::granted, {}, kind.resources)) << kind.key;
    expect_all_is_well();
}

// Each key takes a while to load, and the server answers after every 2 MB.
TEST(ServerStart, LOADING_is_a_refusal_and_the_node_recovers) {
    Cluster good{2};
    ServerOptions options;
    options.arguments = {"--key-load-delay", "1000", "--rdbcompression", "no"};
    std::optional<RedisServer> slow;
    try {
        slow.emplace(options);
    } catch (const std::exception&) {
        GTEST_SKIP() << "this server cannot be made to load slowly";
    }
    slow->query(
        {"EVAL", "for i = 1, 3000 do redis.call('SET', 'key' .. i, string.rep('x', 10000)) end", "0"});
    ASSERT_EQ(slow->query({"SAVE"}).text, "OK");
    slow->kill();
    slow->begin_restart(Data::keep);
    Redlock locks{{good[0].uri(), good[1].uri(), slow->uri()}, without_quarantine()};
    std::string detail;
    EXPECT_TRUE(eventually(patience, [&] {
        const auto lock = locks.try_lock("name", 60s);
        EXPECT_TRUE(lock) << lock.error().message();
        if (lock) detail = lock->nodes()[2].detail;
        return detail.starts_with("LOADING ");
    })) << detail;
    slow->wait_until_ready();
    EXPECT_TRUE(eventually(patience, [&] {
        const auto lock = locks.try_lock("name", 60s);
        return lock && eventually(patience, [&] { return lock->nodes()[2].vote != Vote::pending; }) &&
               lock->nodes()[2].vote == Vote::granted;
    }));
}

}  // namespace
}  // namespace redlock::test
