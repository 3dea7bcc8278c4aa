// SPDX-License-Identifier: Apache-2.0
// Under each restriction of a managed service, the library works or says at once what to use instead.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <string>

#include "integration/growth_parts.hpp"
#include "support/managed_service.hpp"
#include "support/redis_cluster.hpp"

namespace redlock::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;

// Takes a lock against a rival, extends it, hands it to that rival, and releases it.
void expect_locks_to_work(const std::string& uri, const Options& options, const Resources& what = "{t}a") {
    Redlock locks{uri, options};
    Redlock rival{uri, options};
    auto lock = locks.lock(what, {.ttl = 60s, .wait = patience, .wait_unreachable = patience});
    ASSERT_TRUE(lock) << lock.error().message();
    const std::string name{lock->resource()};
    ASSERT_TRUE(all_vote(rival));
    EXPECT_EQ(rival.try_lock(name, 60s).error(), errc::contended);
    auto waiter =
        std::async(std::launch::async, [&] { return rival.lock(name, {.ttl = 60s, .wait = patience}); });
    EXPECT_TRUE(lock->extend(60s));
    EXPECT_TRUE(lock->unlock());
    EXPECT_TRUE(waiter.get().value().unlock());
}

std::string why_no_lock(const std::string& uri, const Options& options) {
    const auto lock = Redlock{uri, options}.lock("{t}new", one_attempt);
    return lock ? "it was granted" : lock.error().message();
}

std::string report_on(const std::string& uri, const Options& options) {
    return to_string(Redlock{uri, options}.check().value());
}

TEST(Managed, a_proxy_that_hides_its_cluster_and_its_memory_is_a_plain_node) {
    RedisServer server;
    const ManagedService service{
        server,
        {.unknown_commands = {"CLUSTER", "CONFIG", "SELECT"},
         .not_in_scripts = {"info"},
         .hidden_fields = {"master_replid", "second_repl_offset", "maxmemory", "maxmemory_policy"}}};
    expect_locks_to_work(service.uri(), patient());
    expect_locks_to_work(service.uri(), patient(), shared("{t}a"));
    EXPECT_THAT(report_on(service.uri(), without_quarantine()), HasSubstr("warning eviction_unknown"));
    EXPECT_THAT(report_on(service.uri(), patient()), testing::Not(HasSubstr("warning ")));
    EXPECT_THAT(why_no_lock(service.cluster_uri(), patient()), HasSubstr("use redis://"));
    EXPECT_THAT(report_on(service.cluster_uri(), patient()), HasSubstr("set: redis:// or rediss://"));
}

// INFO lacks what it lacks on Azure Cache for Redis and on Upstash.
TEST(Managed, a_service_that_hides_its_persistence_is_fit_only_with_the_quarantine) {
    for (const char* also_hidden : {"connected_slaves", "run_id"}) {
        RedisServer server{{.append_only = true}};
        const ManagedService service{
            server, {.hidden_fields = {"aof_enabled", "master_replid", "uptime_in_seconds", also_hidden}}};
        expect_locks_to_work(service.uri(), patient());
        EXPECT_THAT(report_on(service.uri(), patient()), testing::Not(HasSubstr("not fit")));
        EXPECT_THAT(report_on(service.uri(), without_quarantine()), HasSubstr("warning durability_unknown"));
    }
}

TEST(Managed, a_server_that_evicts_is_reported_without_its_maxmemory) {
    RedisServer server{{.arguments = {"--maxmemory", "100mb", "--maxmemory-policy", "volatile-lru"}}};
    const ManagedService service{server, {.hidden_fields = {"maxmemory", "maxmemory_human"}}};
    EXPECT_THAT(report_on(service.uri(), without_quarantine()), HasSubstr("error evicts"));
}

TEST(Managed, a_cluster_works_without_INFO_in_scripts_CLIENT_CONFIG_and_scripts_without_keys) {
    RedisCluster cluster{{.masters = 1, .has_replicas = false}};
    const ManagedService service{cluster[0],
                                 {.unknown_commands = {"CLIENT", "CONFIG"},
                                  .not_in_scripts = {"info", "publish"},
                                  .scripts_need_keys = true}};
    cluster.write_old_mark("t");
    for (const Resources& what : {Resources{"{t}a"}, Resources{shared("{t}a")}, one_of("{t}a", 2)})
        expect_locks_to_work(service.cluster_uri(), patient(), what);
    EXPECT_THAT(
        report_on(service.cluster_uri(), patient()),
        AllOf(HasSubstr("quarantine 53.5 s"), HasSubstr("assumes 15 s"), testing::Not(HasSubstr("error "))));
}

TEST(Managed, a_cluster_that_hides_its_run_ID_or_its_history_votes_by_the_mark) {
    RedisCluster cluster{{.masters = 1, .has_replicas = false}};
    for (const std::string field : {"master_replid", "run_id"}) {
        const ManagedService service{cluster[0], {.hidden_fields = {field}}};
        cluster.write_old_mark("t");
        expect_locks_to_work(service.cluster_uri(), patient());
        cluster[0].query({"FLUSHALL"});
        EXPECT_THAT(why_no_lock(service.cluster_uri(), patient()), HasSubstr("its quarantine lasts"))
            << field;
    }
}

TEST(Managed, a_service_without_TIME_in_scripts_says_what_works) {
    RedisCluster cluster{{.masters = 1, .has_replicas = false}};
    const ManagedService service{cluster[0], {.not_in_scripts = {"time"}}};
    for (const std::chrono::milliseconds quarantine : {0s, 30s}) {
        EXPECT_THAT(why_no_lock(service.cluster_uri(), quarantined_for(quarantine)),
                    HasSubstr("fencing = false"));
        EXPECT_THAT(report_on(service.cluster_uri(), quarantined_for(quarantine)),
                    HasSubstr("may not call TIME"));
    }
    Options options = quarantined_for(0s);
    options.fencing = false;
    expect_locks_to_work(service.cluster_uri(), options);
    expect_locks_to_work(service.cluster_uri(), options, one_of("{t}a", 2));
}

// The errors of these two tests are those of Valkey 9.1.0 and 9.2.2.
TEST(Managed, a_server_without_Lua_grants_nothing_and_is_not_fit) {
    RedisServer server;
    std::atomic<bool> has_lua{true};
    const auto error_for = [&](const Request& request) -> std::string {
        if (has_lua) return "";
        if (request[0] == "EVALSHA") return "NOSCRIPT No matching script.";
        return request[0] == "EVAL" || request[0] == "SCRIPT" ? "ERR Could not find scripting engine 'lua'"
                                                              : "";
    };
    const ManagedService service{server, {.error_for = error_for}};
    Redlock connected{service.uri(), patient()};
    ASSERT_TRUE(connected.check().value().is_fit());
    has_lua = false;
    const auto names_lua = AllOf(HasSubstr("error command_failed"), HasSubstr("set: load its Lua module"));
    EXPECT_THAT(to_string(connected.check().value()), names_lua);
    EXPECT_THAT(report_on(service.uri(), patient()), names_lua);
    Options unfenced = without_quarantine();
    unfenced.fencing = false;  // SET would work, but no release
    EXPECT_THAT(why_no_lock(service.uri(), unfenced), HasSubstr("scripting engine"));
    has_lua = true;
    EXPECT_TRUE(got(connected.lock("a", {.wait = patience})));
}

TEST(Managed, a_missing_right_to_a_database_has_its_own_remedy) {
    RedisServer server;
    std::atomic<bool> may{true};
    const auto error_for = [&](const Request& request) {
        const bool needs_it = request[0].starts_with("EVAL") || request[0] == "SELECT" || request[0] == "GET";
        return std::string{needs_it && !may ? "NOPERM No permissions to access database" : ""};
    };
    const ManagedService service{server, {.error_for = error_for}};
    Redlock connected{service.uri(), patient()};
    ASSERT_TRUE(connected.check().value().is_fit());
    may = false;
    const auto names_it = AllOf(HasSubstr("set: the user's database in"), testing::Not(HasSubstr("+eval")));
    EXPECT_THAT(to_string(connected.check().value()), names_it);
    for (const char* database : {"", "/2"}) {
        EXPECT_THAT(report_on(service.uri() + database, patient()), names_it);
        EXPECT_TRUE(
            (Redlock{service.uri() + database, patient()}.try_lock("a", 60s).error().is_login_refused()));
    }
}

TEST(Managed, a_renamed_SUBSCRIBE_is_no_failed_probe) {
    const RedisServer server{{.arguments = {"--rename-command", "SUBSCRIBE", ""}}};
    EXPECT_THAT(report_on(server.uri(), patient()), testing::Not(HasSubstr("command_failed")));
}

TEST(Managed, a_probe_that_fails_is_no_success) {
    RedisServer server;
    for (const auto& [command, finding] : {std::pair{"SET", "error command_failed"},
                                           {"PEXPIRE", "error command_failed"},
                                           {"PUBLISH", "warning command_failed"}}) {
        const auto error_for = [&](const Request& request) {
            return std::string{request[0] == command ? "ERR Valkey is over its daily request limit" : ""};
        };
        const ManagedService service{server, {.error_for = error_for}};
        EXPECT_THAT(report_on(service.uri(), patient()),
                    AllOf(HasSubstr(finding), HasSubstr("daily request")));
    }
}

}  // namespace
}  // namespace redlock::test
