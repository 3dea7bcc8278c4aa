// SPDX-License-Identifier: Apache-2.0
// check() and the log trust a setting that we advise only if it has taken effect on the server.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <csignal>
#include <fstream>
#include <string>
#include <vector>

#include "integration/growth_parts.hpp"
#include "integration/sentinel_parts.hpp"
#include "support/redis_cluster.hpp"
#include "support/warnings.hpp"

namespace redlock::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// A server with data. Its snapshots and rewrites last until the test ends them.
class FirstRewrite : public testing::Test {
   protected:
    void SetUp() override {
        server.query({"SET", "user:1", "data"});
        configure("appendfsync", "always");
        configure("rdb-key-save-delay", "100000000");
    }
    void TearDown() override {
        server.pause();  // or it would start another child
        signal_child(SIGKILL);
    }

    void configure(const std::string& name, const std::string& value) {
        EXPECT_EQ(server.query({"CONFIG", "SET", name, value}).text, "OK");
    }
    void signal_child(int number) const {
        const std::string pid = std::to_string(server.pid());
        std::ifstream children{"/proc/" + pid + "/task/" + pid + "/children"};
        for (pid_t child = 0; children >> child;) ::kill(child, number);
    }
    [[nodiscard]] bool shows(const std::string& field, const std::string& value) {
        return eventually(patience, [&] { return server.info("persistence", field) == value; });
    }
    // The server starts its first rewrite again if that is interrupted.
    void let_rewrite_succeed() {
        configure("rdb-key-save-delay", "0");
        signal_child(SIGKILL);
        EXPECT_TRUE(eventually(patience, [&] { return server.info("persistence", "aof_base_size") != "0"; }));
    }

    // Returns what check() has seen, or nothing if it passes.
    [[nodiscard]] std::string doubt(const Options& options = without_quarantine()) const {
        Redlock locks{server.uri(), options};
        return finding_of(locks, Finding::Code::not_durable).value_or(Finding{}).what;
    }
    [[nodiscard]] std::vector<std::string> logged(const Options& options, std::string_view words) const {
        const Warnings log;
        {
            Redlock locks{server.uri(), log.added_to(options)};
            EXPECT_TRUE(got(locks.lock("a", {.ttl = 60s, .wait = patience})));
        }
        return log.at_end(words);
    }

   public:
    RedisServer server;
};

TEST_F(FirstRewrite, check_does_not_pass_while_it_waits_for_a_snapshot) {
    server.query({"BGSAVE"});
    configure("appendonly", "yes");
    EXPECT_THAT(doubt(), HasSubstr("aof_rewrite_scheduled:1"));
    EXPECT_THAT(doubt(patient()), HasSubstr("aof_rewrite_scheduled:1"));
    let_rewrite_succeed();
    EXPECT_EQ(doubt(), "");
}

TEST_F(FirstRewrite, check_does_not_pass_while_it_runs_or_after_it_has_failed) {
    configure("appendonly", "yes");
    EXPECT_THAT(doubt(), HasSubstr("aof_rewrite_in_progress:1"));
    signal_child(SIGKILL);
    ASSERT_TRUE(shows("aof_last_bgrewrite_status", "err"));
    EXPECT_THAT(doubt(), HasSubstr("aof_last_bgrewrite_status:err"));
    ASSERT_TRUE(shows("aof_rewrite_in_progress", "1"));
    let_rewrite_succeed();
    EXPECT_EQ(doubt(), "");
}

// aof_base_size keeps its value, so it does not tell this rewrite from a routine one.
TEST_F(FirstRewrite, check_does_not_pass_after_appendonly_was_turned_off_and_on) {
    configure("appendonly", "yes");
    let_rewrite_succeed();
    configure("rdb-key-save-delay", "100000000");
    configure("appendonly", "no");
    configure("appendonly", "yes");
    EXPECT_THAT(doubt(), HasSubstr("aof_rewrite_in_progress:1"));
}

TEST_F(FirstRewrite, the_log_warns_until_it_has_succeeded_unless_there_is_a_quarantine) {
    configure("appendonly", "yes");
    EXPECT_THAT(logged(without_quarantine(), "lock twice"), ElementsAre(HasSubstr("do not restart it")));
    EXPECT_THAT(logged(patient(), "lock twice"), IsEmpty());
    let_rewrite_succeed();
    EXPECT_THAT(logged(without_quarantine(), "lock twice"), IsEmpty());
}

// Sets min-replicas-to-write higher than the server can meet, and returns true if a script still writes.
bool script_defies_min_replicas(RedisServer& server) {
    server.query({"CONFIG", "SET", "min-replicas-to-write", "2"});
    return !server.query({"EVAL", "return redis.call('SET', KEYS[1], 1)", "1", "{t}probe"}).is_error();
}

bool check_names_versions(const std::string& uri) {
    Redlock locks{uri, quarantined_for(0s)};
    const CheckReport report = locks.check().value();
    EXPECT_TRUE(report.nodes.at(0).has_answered) << report;
    return to_string(report).find("6.0.17 and 6.2.7") != std::string::npos;
}

TEST(MinReplicas, check_warns_behind_sentinels_exactly_if_scripts_ignore_it) {
    RedisServer server{{.tcp = true}};
    const FakeSentinel sentinel{{.port = server.port()}};
    const bool warns_without_setting = check_names_versions(sentinel_uri({sentinel.place()}));
    const bool is_ignored = script_defies_min_replicas(server);
    EXPECT_EQ(warns_without_setting, is_ignored);
    EXPECT_EQ(check_names_versions(sentinel_uri({sentinel.place()})), is_ignored);
}

TEST(MinReplicas, check_warns_in_a_cluster_exactly_if_scripts_ignore_it) {
    RedisCluster cluster{{.masters = 1, .has_replicas = false}};
    const bool is_ignored = script_defies_min_replicas(cluster[0]);
    EXPECT_EQ(check_names_versions(cluster.uri("t")), is_ignored);
}

}  // namespace
}  // namespace redlock::test
