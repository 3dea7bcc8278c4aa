// SPDX-License-Identifier: Apache-2.0
// Without a quarantine, the log and check() name the settings with which a server loses locks.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "integration/connection_parts.hpp"
#include "integration/growth_parts.hpp"
#include "support/warnings.hpp"

namespace redlock::test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

// Returns the warnings about unsafe nodes from the whole life of a Redlock.
std::vector<std::string> risks_logged(const std::vector<std::string>& uris,
                                      Options options = without_quarantine(),
                                      const std::function<void(Redlock&)>& use = warm_up) {
    const Warnings log;
    {
        Redlock locks{uris, log.added_to(std::move(options))};
        use(locks);
    }
    return log.at_end("lock twice");
}

void let_evict(RedisServer& server, const std::string& limit = "100mb") {
    server.query({"CONFIG", "SET", "maxmemory", limit});
    server.query({"CONFIG", "SET", "maxmemory-policy", "volatile-lru"});
}

TEST(UnsafeServers, each_node_gets_one_warning) {
    Cluster cluster{2};
    let_evict(cluster[1]);
    EXPECT_THAT(
        risks_logged(cluster.uris()),
        testing::UnorderedElementsAre(
            AllOf(HasSubstr(cluster[0].uri()), HasSubstr("appendonly yes"), Not(HasSubstr("evict"))),
            AllOf(HasSubstr(cluster[1].uri()), HasSubstr("appendonly yes"), HasSubstr("noeviction"))));
}

TEST(UnsafeServers, the_log_names_the_first_step_the_page_and_another_server_for_a_cache) {
    RedisServer server;
    let_evict(server);
    EXPECT_THAT(risks_logged({server.uri()}),
                ElementsAre(AllOf(HasSubstr("fix: another server"),
                                  HasSubstr("fix: back up its data, then CONFIG SET"),
                                  HasSubstr("docs/operate/nodes.md"))));
}

TEST(UnsafeServers, a_later_login_warns_only_of_a_new_risk) {
    RedisServer server;
    const auto lines = risks_logged({server.uri()}, without_quarantine(), [&](Redlock& locks) {
        warm_up(locks);
        server.restart();
        for (const char* name : {"a", "b", "c"}) {
            EXPECT_TRUE(got(locks.lock(name, {.ttl = 60s, .wait = patience})));
            let_evict(server);
            server.query({"CLIENT", "KILL", "TYPE", "normal"});
        }
    });
    EXPECT_THAT(lines,
                ElementsAre(HasSubstr("append-only"), AllOf(HasSubstr("evicts"), Not(HasSubstr("append")))));
}

TEST(UnsafeServers, a_durable_node_without_a_memory_limit_gets_no_warning) {
    RedisServer server{{.append_only = true}};
    let_evict(server, "0");
    EXPECT_THAT(risks_logged({server.uri()}), IsEmpty());
}

TEST(UnsafeServers, with_the_quarantine_a_stock_server_that_may_evict_is_in_order) {
    RedisServer server;
    let_evict(server);
    EXPECT_THAT(risks_logged({server.uri()}, patient()), IsEmpty());
    const CheckReport report = Redlock{server.uri(), patient()}.check().value();
    EXPECT_TRUE(report.is_fit()) << report;
    EXPECT_THAT(to_string(report), HasSubstr("quarantine 30"));
}

TEST(UnsafeServers, a_user_without_INFO_locks_and_gets_no_warning) {
    RedisServer server{{.users = {"poor on >secret ~* +@all -info"}}};
    let_evict(server);
    EXPECT_THAT(risks_logged({"unix://poor:secret@" + server.socket_path()}), IsEmpty());
}

// The node answers once, when it has the login's last probe. It refuses the sections about risks.
TEST(UnsafeServers, the_login_still_takes_one_round_trip) {
    for (Options options : {quarantined_for(0s), quarantined_for(1s)}) {
        std::string replies;
        const FakeNode node = scripted_node(
            [&](const Request& request) {
                const bool is_refused =
                    says(request, "INFO", "memory") || says(request, "INFO", "persistence");
                replies += is_refused ? "-NOSECTION\r\n" : agreeable_answer(request).bytes;
                return says(request, "EVAL", "return 1") ? Answer{replies} : Answer{};
            },
            Family::tcp);
        options.observer = std::make_shared<Observer>();
        DrivenTransport driven{{"redis://:secret@127.0.0.1:" + std::to_string(node.port()) + "/1"}, options};
        EXPECT_TRUE(driven.comes_up());
        EXPECT_EQ(std::ranges::count(node.requests(), Request{"INFO", "memory"}),
                  options.restart_quarantine == 0s ? 1 : 0);
    }
}

TEST(UnsafeServers, check_finds_a_node_that_does_not_sync_during_a_rewrite) {
    const RedisServer server{{.append_only = true, .arguments = {"--no-appendfsync-on-rewrite", "yes"}}};
    Redlock locks{server.uri(), without_quarantine()};
    EXPECT_THAT(finding_of(locks, Finding::Code::not_durable).value().remedy,
                HasSubstr("no-appendfsync-on-rewrite no"));
    Redlock with_quarantine{server.uri(), patient()};
    EXPECT_FALSE(finding_of(with_quarantine, Finding::Code::not_durable));
}

// Returns check()'s report and the log for a server with these sections of INFO and these settings.
std::string all_said_about(std::map<std::string, std::string> facts) {
    const FakeNode node = scripted_node([&](const Request& request) -> Answer {
        if (says(request, "TIME")) return "*2\r\n:1700000000\r\n:5\r\n";  // integers, as Dragonfly sends them
        if (says(request, "INFO")) return bulk(facts[request[1]]);
        if (!says(request, "CONFIG")) return agreeable_answer(request);
        return facts.contains(request[2]) ? "*2\r\n" + bulk(request[2]) + bulk(facts[request[2]]) : "*0\r\n";
    });
    std::string said;
    const auto check = [&](Redlock& locks) { said = to_string(locks.check().value()); };
    for (const std::string& line : risks_logged({node.uri()}, without_quarantine(), check)) said += line;
    return said;
}

TEST(UnsafeServers, Kvrocks_is_not_too_old_and_has_its_own_setting_for_syncs) {
    const auto with_sync = [](const char* sync) {
        return all_said_about({{"server", "kvrocks_version:2.14.0\r\nredis_version:4.0.0\r\n"},
                               {"rocksdb.write_options.sync", sync}});
    };
    EXPECT_THAT(with_sync("yes"),
                AllOf(HasSubstr("Kvrocks 2.14.0"), Not(testing::ContainsRegex("too_old|evict|durab|twice"))));
    EXPECT_THAT(with_sync("no"), HasSubstr("set: rocksdb.write_options.sync yes"));
}

TEST(UnsafeServers, Dragonfly_has_no_file_and_evicts_as_a_cache) {
    EXPECT_THAT(all_said_about({{"server", "redis_version:7.4.0\r\ndragonfly_version:df-v1.40.0\r\n"},
                                {"memory", "maxmemory:1000\r\nmaxmemory_policy:eviction\r\n"}}),
                AllOf(HasSubstr("Dragonfly df-v1.40.0"), HasSubstr("otherwise --cache_mode=false"),
                      HasSubstr("warning not_durable"), HasSubstr("a restart forgets"),
                      HasSubstr("clock_offset"), Not(HasSubstr("restart_quarantine"))));
}

TEST(UnsafeServers, Garnet_needs_its_transaction_mode) {
    const std::string server = "garnet_version:2.1.4\r\nredis_version:7.4.3\r\n";
    EXPECT_THAT(
        all_said_about({{"server", server}}),
        AllOf(HasSubstr("Garnet 2.1.4"), HasSubstr("warning atomicity_unknown"), HasSubstr("--storage-tier"),
              HasSubstr("warning not_durable"), HasSubstr("restart it with --aof")));
    EXPECT_THAT(all_said_about({{"server", server}, {"persistence", "TailAddress:64\r\n"}}),
                AllOf(HasSubstr("warning durability_unknown"), Not(HasSubstr("twice"))));
}

// The replies are those of Redis 8.12.2.
TEST(UnsafeServers, a_preloaded_file_or_a_running_backup_is_not_durable) {
    const auto about = [](const char* persistence, const char* preload) {
        return all_said_about({{"server", "redis_version:8.12.2\r\n"},
                               {"persistence", persistence},
                               {"appendfsync", "always"},
                               {"preload-file", preload}});
    };
    const char* const with_file = "aof_enabled:1\r\nbackup_in_progress:1\r\naof_current_size:88\r\n";
    EXPECT_THAT(about(with_file, ""), Not(testing::ContainsRegex("durab|twice")));
    EXPECT_THAT(about(with_file, "rdb:/backup.rdb"),
                AllOf(HasSubstr("warning not_durable"), HasSubstr("set: remove preload-file"),
                      HasSubstr("twice: it has preload-file")));
    EXPECT_THAT(about("aof_enabled:1\r\naof_rewrite_in_progress:1\r\nbackup_in_progress:1\r\n"
                      "aof_current_size:99\r\naof_base_size:88\r\n",
                      ""),
                Not(testing::ContainsRegex("warning not_durable|twice")));
    EXPECT_THAT(
        about("aof_enabled:1\r\naof_rewrite_in_progress:1\r\nbackup_in_progress:1\r\n", ""),
        AllOf(HasSubstr("appendonly is no"), HasSubstr("a restart forgets"), Not(HasSubstr("rewrite"))));
}

TEST(UnsafeServers, a_server_that_hides_its_persistence_is_not_durable) {
    EXPECT_THAT(all_said_about({{"server", "redis_version:6.2.0\r\n"}, {"appendfsync", "always"}}),
                AllOf(HasSubstr("warning durability_unknown"), HasSubstr("twice: it hides whether")));
    const RedisServer without_config{{.append_only = true, .arguments = {"--rename-command", "CONFIG", ""}}};
    Redlock locks{without_config.uri(), without_quarantine()};
    EXPECT_EQ(finding_of(locks, Finding::Code::durability_unknown).value().severity, Severity::warning);
    EXPECT_TRUE((Redlock{without_config.uri(), patient()}.check().value().is_fit()));

    const RedisServer limited{
        {.append_only = true, .users = {"poor on >secret ~* allchannels +@all -config"}}};
    Redlock as_poor{"unix://poor:secret@" + limited.socket_path(), without_quarantine()};
    EXPECT_EQ(finding_of(as_poor, Finding::Code::durability_unknown).value().severity, Severity::note);
}

// The load ends between the login's INFO and its scripts.
TEST(UnsafeServers, a_server_that_was_still_loading_is_asked_again) {
    for (const std::string enabled : {"0", "1"}) {
        bool has_loaded = false;
        const FakeNode node = scripted_node([&](const Request& request) -> Answer {
            if (!says(request, "INFO", "persistence")) return agreeable_answer(request);
            return bulk(std::exchange(has_loaded, true) ? "loading:0\r\naof_enabled:" + enabled + "\r\n"
                                                        : "loading:1\r\naof_enabled:0\r\n");
        });
        const auto connect = [](Redlock& locks) {
            EXPECT_TRUE(eventually(patience, [&] { return locks.check().value().nodes[0].has_answered; }));
        };
        EXPECT_EQ(risks_logged({node.uri()}, without_quarantine(), connect).size(), enabled == "0" ? 1U : 0U);
    }
}

}  // namespace
}  // namespace redlock::test
