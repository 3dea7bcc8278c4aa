// SPDX-License-Identifier: Apache-2.0
// Runs each procedure of docs/operate/changes.md, under load.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "integration/growth_parts.hpp"

namespace redlock::test {
namespace {

using List = std::vector<std::size_t>;

class Procedure : public testing::Test {
   public:
    static constexpr auto ttl = 2s;

    void start(std::size_t count, const List& list, const ServerOptions& options = {.tcp = true}) {
        servers = std::make_unique<Cluster>(count, options);
        first = start_client(list);
        second = start_client(list);
        ASSERT_TRUE(load.goes_on());
    }
    void TearDown() override {
        if (IsSkipped()) return;
        EXPECT_TRUE(load.goes_on());
        first.clear();
        second.clear();
        expect_sound(load);
        EXPECT_EQ(recorder->count("other list: dangerous"), 0U);
    }

    [[nodiscard]] RedisServer& server(std::size_t index) { return (*servers)[index]; }
    [[nodiscard]] Redlock connect(const List& list) {
        std::vector<std::string> uris;
        for (const std::size_t node : list) uris.push_back(server(node).tcp_uri());
        Options options = quarantined_for(quarantine);
        options.node_timeout = 500ms;
        options.observer = recorder;
        return Redlock{uris, options};
    }

    [[nodiscard]] Workload::Client start_client(const List& list) {
        const auto locks = std::make_shared<Redlock>(connect(list));
        clients.emplace_back(locks);
        return load.start(locks);
    }

    // For a while, one client has the old list and one the new.
    void roll_out(const List& list) {
        first = start_client(list);
        EXPECT_TRUE(load.goes_on());
        second = start_client(list);
    }
    static void wait_for_longest_ttl() { std::this_thread::sleep_for(ttl); }

    void hand_over(RedisServer& from, RedisServer& to) {
        ASSERT_EQ(to.query({"REPLICAOF", "127.0.0.1", std::to_string(from.port())}).text, "OK");
        ASSERT_TRUE(eventually(patience, [&] {
            return to.info("replication", "master_link_status") == "up" &&
                   from.info("replication", "slave0").find("state=online") != std::string::npos;
        }));
        ASSERT_EQ(
            from.query({"FAILOVER", "TO", "127.0.0.1", std::to_string(to.port()), "TIMEOUT", "3000"}).text,
            "OK");
        ASSERT_TRUE(eventually(patience, [&] { return to.info("replication", "role") == "master"; }));
    }
    // Until a client has had a write refused, it takes the old server for a master, and may report two.
    [[nodiscard]] bool clients_see_a_replica_at(std::size_t place) const {
        return std::ranges::all_of(clients, [=](const std::weak_ptr<Redlock>& client) {
            const auto locks = client.lock();
            return !locks || eventually(patience, [&] {
                return locks->nodes()[place].role == NodeStatus::Role::replica;
            });
        });
    }

    std::chrono::milliseconds quarantine{0};
    std::unique_ptr<Cluster> servers;
    std::shared_ptr<ListRecorder> recorder = std::make_shared<ListRecorder>();
    Workload load{{.names = {"a", "b", "c"}, .ttl = ttl, .longest_hold = 200ms}};
    std::vector<std::weak_ptr<Redlock>> clients;
    Workload::Client first;
    Workload::Client second;
};

TEST_F(Procedure, restart_servers_that_keep_their_data) {
    start(3, {0, 1, 2}, {.tcp = true, .append_only = true});
    for (RedisServer& one : *servers) {
        one.restart();
        EXPECT_TRUE(load.goes_on());
    }
}

TEST_F(Procedure, restart_servers_that_forget_with_a_quarantine) {
    quarantine = ttl;
    start(3, {0, 1, 2});
    Redlock watcher = connect({0, 1, 2});
    for (RedisServer& one : *servers) {
        one.restart(Data::discard);
        EXPECT_TRUE(load.goes_on() && all_vote(watcher));
    }
}

TEST_F(Procedure, replace_all_five_running_servers_one_after_another) {
    if (RedisServer{}.query({"FAILOVER", "ABORT"}).text.find("unknown") != std::string::npos)
        GTEST_SKIP() << "the server has no FAILOVER";
    List list{0, 1, 2, 3, 4};
    start(10, list, {.tcp = true, .arguments = {"--repl-diskless-sync-delay", "0"}});
    Redlock holder = connect(list);
    auto held = holder.lock("held", {.ttl = 100s, .wait = 30s});
    ASSERT_TRUE(held && all_vote(holder));
    for (std::size_t place = 0; place < list.size(); ++place) {
        RedisServer& old = server(place);
        list[place] += 5;
        ASSERT_NO_FATAL_FAILURE(hand_over(old, server(list[place])));
        ASSERT_TRUE(clients_see_a_replica_at(place));
        roll_out(list);
        old.terminate();
        holder = connect(list);
        EXPECT_EQ(holder.inspect("held")->state, Inspection::State::held);
        EXPECT_FALSE(finding_of(holder, Finding::Code::other_list));
    }
    EXPECT_EQ(servers->count_holding("held"), 5U);
}

TEST_F(Procedure, replace_all_five_dead_servers_one_after_another) {
    List list{0, 1, 2, 3, 4};
    start(10, list);
    for (const std::size_t node : list) server(node + 5).kill();
    for (std::size_t& node : list) {
        server(node).kill();
        wait_for_longest_ttl();
        server(node += 5).restart();
        roll_out(list);
    }
}

TEST_F(Procedure, add_nodes) {
    start(5, {0, 1, 2});
    server(3).kill();
    server(4).kill();
    roll_out({0, 1, 2, 3, 4});
    EXPECT_TRUE(recorder->hears("other list: harmless"));
    wait_for_longest_ttl();
    Redlock checker = connect({0, 1, 2, 3, 4});
    EXPECT_TRUE(eventually(patience, [&] {
        checker.run_for(100ms);
        return !finding_of(checker, Finding::Code::other_list);
    }));
    servers->heal();
    EXPECT_TRUE(all_vote(checker));
}

TEST_F(Procedure, remove_nodes) {
    start(5, {0, 1, 2, 3, 4});
    server(3).terminate();
    server(4).terminate();
    wait_for_longest_ttl();
    roll_out({0, 1, 2});
}

}  // namespace
}  // namespace redlock::test
