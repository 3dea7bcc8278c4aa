// SPDX-License-Identifier: Apache-2.0
// check() finds what is wrong with real nodes, and gives a reason and a remedy. It reports nothing for
// healthy nodes, and changes nothing.
#include "redlock/check.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <fstream>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "integration/connection_parts.hpp"
#include "integration/fixture.hpp"
#include "integration/kinds.hpp"
#include "integration/sentinel_parts.hpp"
#include "integration/shifted_clocks.hpp"
#include "integration/waiting_parts.hpp"
#include "support/delay_proxy.hpp"
#include "support/fake_node.hpp"
#include "support/places.hpp"
#include "support/sentinel_setup.hpp"

namespace redlock::test {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;
using Code = Finding::Code;

const ServerOptions durable{.append_only = true};

CheckReport check_of(const std::vector<std::string>& uris, const Options& options = patient(),
                     const std::string& resource = {}) {
    Redlock locks{uris, options};
    return locks.check(resource).value();
}

std::vector<Code> codes_of(const CheckReport& report) {
    std::vector<Code> codes;
    for (const Finding& finding : report.findings) codes.push_back(finding.code);
    return codes;
}

// Returns the node's finding with this code, or one that says "not found".
Finding found(const CheckReport& report, Code code, std::optional<std::size_t> node) {
    for (const Finding& finding : report.findings) {
        if (finding.code == code && finding.node == node) return finding;
    }
    return {Severity::note, code, node, {}, "not found, but: " + to_string(report), {}, {}};
}

bool has(const CheckReport& report, Code code) {
    const auto codes = codes_of(report);
    return std::find(codes.begin(), codes.end(), code) != codes.end();
}

// Returns true if an independent JSON parser accepts the text.
bool is_json(const std::string& text) {
    TemporaryDirectory directory;
    const std::string path = directory.file("report.json");
    std::ofstream{path} << text;
    return std::system(("python3 -m json.tool " + path + " >/dev/null").c_str()) == 0;
}

TEST(Check, Finds_nothing_if_nothing_is_wrong_and_changes_nothing) {
    Cluster cluster{3, durable};
    const CheckReport report = check_of(cluster.uris(), patient(), "orders/42");
    EXPECT_TRUE(report.findings.empty()) << report;
    EXPECT_TRUE(report.is_fit());
    EXPECT_TRUE(report);
    EXPECT_FALSE(report.worst());
    ASSERT_EQ(report.nodes.size(), 3U);
    for (std::size_t i = 0; i < 3; ++i) {
        const CheckReport::Node& node = report.nodes[i];
        EXPECT_EQ(node.endpoint, cluster[i].uri());
        EXPECT_TRUE(node.has_answered);
        EXPECT_THAT(node.product, testing::AnyOf("Redis", "Valkey"));
        EXPECT_FALSE(node.version.empty());
        EXPECT_GT(node.latency.count(), 0);
        ASSERT_TRUE(node.clock_offset);
        EXPECT_LT(std::chrono::abs(*node.clock_offset), 1s);
        EXPECT_FALSE(node.clock_jump);
        EXPECT_THAT(cluster[i].keys(), testing::ElementsAre("redlock-since"));
        EXPECT_EQ(cluster[i].info("persistence", "rdb_changes_since_last_save"), "1") << "only the old mark";
        EXPECT_EQ(cluster[i].info("stats", "total_error_replies").empty(), false);
    }
    EXPECT_THAT(to_string(report), HasSubstr("no problems"));
    EXPECT_TRUE(is_json(to_json(report))) << to_json(report);
    EXPECT_THAT(to_json(report), HasSubstr(R"("fit":true,"worst":null)"));
}

TEST(Check, Finds_that_a_node_may_forget_or_evict_locks) {
    Cluster cluster{3, durable};
    cluster[0].query({"CONFIG", "SET", "appendonly", "no"});
    cluster[1].query({"CONFIG", "SET", "appendfsync", "everysec"});
    cluster[2].query({"CONFIG", "SET", "maxmemory-policy", "allkeys-lru"});
    CheckReport report = check_of(cluster.uris(), without_quarantine());
    EXPECT_EQ(codes_of(report), (std::vector{Code::not_durable, Code::not_durable}))
        << "nothing is evicted if there is no memory limit: " << report;
    EXPECT_EQ(found(report, Code::not_durable, 0).what, "appendonly is no");
    EXPECT_EQ(found(report, Code::not_durable, 1).what, "appendfsync is everysec");
    EXPECT_EQ(report.worst(), Severity::warning);
    EXPECT_FALSE(report);

    cluster[2].query({"CONFIG", "SET", "maxmemory", "100mb"});
    report = check_of(cluster.uris(), without_quarantine());
    const Finding evicts = found(report, Code::evicts, 2);
    EXPECT_EQ(evicts.severity, Severity::error);
    EXPECT_EQ(evicts.endpoint, cluster[2].uri());
    EXPECT_EQ(evicts.what, "maxmemory is 100.00M, maxmemory-policy allkeys-lru");
    EXPECT_THAT(evicts.remedy, HasSubstr("maxmemory-policy noeviction"));

    report = check_of(cluster.uris());
    EXPECT_TRUE(report.findings.empty()) << "the quarantine makes up for all that: " << report;

    for (RedisServer& node : cluster) node.query({"FLUSHALL"});
    Redlock locks = connect_to(cluster);
    ASSERT_FALSE(got(locks.lock("name", one_attempt)));
    report = locks.check().value();
    EXPECT_EQ(found(report, Code::quarantined, 0).severity, Severity::error)
        << "all three nodes are in quarantine, so nothing can be locked: " << report;
    EXPECT_THAT(found(report, Code::quarantined, 0).what, HasSubstr(" s more"));
}

TEST(Check, Finds_that_a_node_is_full_or_refuses_writes) {
    Cluster cluster{3, durable};
    const auto used = std::stoll(cluster[0].info("memory", "used_memory"));
    cluster[0].query({"CONFIG", "SET", "maxmemory", std::to_string(used + used / 12)});
    cluster[1].query({"CONFIG", "SET", "min-replicas-to-write", "1"});
    const CheckReport report = check_of(cluster.uris());
    EXPECT_EQ(found(report, Code::memory_nearly_full, 0).severity, Severity::warning) << report;
    EXPECT_THAT(found(report, Code::writes_refused, 1).what, HasSubstr("NOREPLICAS"));
    EXPECT_FALSE(has(report, Code::missing_rights)) << report;
}

TEST(Check, Finds_nodes_that_are_not_independent_masters) {
    ServerOptions tcp = durable;
    tcp.tcp = true;
    Cluster cluster{2, tcp};
    ServerOptions clustered = tcp;
    clustered.is_cluster_member = true;
    RedisServer member{clustered};
    cluster[1].query({"REPLICAOF", "127.0.0.1", std::to_string(Endpoint{dead_tcp_uri()}.port())});
    const CheckReport report =
        check_of({cluster[0].uri(), cluster[0].tcp_uri(), cluster[1].uri(), member.uri(), dead_unix_uri()});
    const bool is_first_named = has(report, Code::same_server) && !report.nodes[0].has_answered;
    const Finding same = found(report, Code::same_server, is_first_named ? 0 : 1);
    EXPECT_EQ(same.severity, Severity::error);
    EXPECT_EQ(same.what,
              "it is the same server as " + (is_first_named ? cluster[0].tcp_uri() : cluster[0].uri()));
    EXPECT_EQ(found(report, Code::not_a_master, 2).severity, Severity::error) << report;
    EXPECT_EQ(found(report, Code::cluster_mode, 3).severity, Severity::error) << report;
    EXPECT_EQ(found(report, Code::unreachable, 4).what, "No such file or directory");
    EXPECT_EQ(report.findings.size(), 4U) << report;
    EXPECT_THAT(to_string(report), HasSubstr(dead_unix_uri() + ": not usable, see below"));
    EXPECT_TRUE(is_json(to_json(report)));
}

TEST(Check, Hung_nodes_delay_it_no_longer_than_its_time_limit) {
    Cluster cluster{5, durable};
    Options options = patient();
    options.connect_timeout = 1s;
    options.node_timeout = 800ms;
    Redlock locks{cluster.uris(), options};
    warm_up(locks);
    cluster.pause_first(2);
    const auto report = locks.check().value();
    for (const std::size_t i : {0U, 1U}) {
        EXPECT_EQ(found(report, Code::no_answer, i).severity, Severity::error) << report;
        EXPECT_THAT(found(report, Code::no_answer, i).what,
                    ContainsRegex("no answer within [12][0-9]{3} ms"));
    }
    for (const std::size_t i : {2U, 3U, 4U}) EXPECT_TRUE(report.nodes[i].has_answered) << report;
    // Now the nodes hang before the client has connected.
    const CheckReport fresh = check_of(cluster.uris(), options);
    for (const std::size_t i : {0U, 1U}) EXPECT_FALSE(fresh.nodes[i].has_answered) << fresh;
    for (const std::size_t i : {2U, 3U, 4U}) EXPECT_TRUE(fresh.nodes[i].has_answered) << fresh;
    EXPECT_TRUE(got(locks.lock("name", {.wait = patience})));
    cluster.resume_all();
}

TEST(Check, A_hung_node_does_not_use_up_the_time_of_slow_nodes) {
    Cluster cluster{3, durable};
    const DelayProxy slow{cluster.uris(), 150ms};  // each way: more than half of the node_timeout
    Options options = patient();
    options.connect_timeout = 2s;
    options.node_timeout = 500ms;
    Redlock locks{slow.uris(), options};
    warm_up(locks);
    cluster.pause_first(1);
    const CheckReport report = locks.check().value();
    EXPECT_FALSE(report.nodes[0].has_answered) << report;
    for (const std::size_t i : {1U, 2U}) EXPECT_TRUE(report.nodes[i].has_answered) << report;
    cluster.resume_all();
}

// With a small backlog the questions go out in several batches. One node hangs during the first.
TEST(Check, A_node_that_hangs_midway_does_not_affect_the_others) {
    Cluster cluster{2, durable};
    std::atomic<std::size_t> unanswered{0};
    const FakeNode node = scripted_node([&](const Request& request) {
        if (unanswered > 0 || says(request, "CONFIG")) {
            ++unanswered;
            return Answer{};
        }
        if (says(request, "TIME")) return Answer{"*2\r\n$10\r\n1764372000\r\n$1\r\n1\r\n"};
        return agreeable_answer(request);
    });
    Options options = patient();
    options.backlog = 16;
    options.node_timeout = 800ms;
    options.connect_timeout = 20s;
    Redlock locks{{cluster[0].uri(), cluster[1].uri(), node.uri()}, options};
    warm_up(locks);
    const CheckReport report = locks.check("orders/42").value();
    EXPECT_LE(unanswered, options.backlog / 2) << "the hung node must get no requests after the first batch";
    EXPECT_TRUE(report.nodes[0].has_answered) << report;
    EXPECT_TRUE(report.nodes[1].has_answered) << report;
    EXPECT_EQ(found(report, Code::no_answer, 2).severity, Severity::error);
}

// A closed connection does not mean that the node refuses writes.
TEST(Check, A_connection_lost_midway_is_not_reported_as_a_refusal) {
    std::atomic<int> ended{0};
    const FakeNode node = scripted_node([&](const Request& request) {
        if (says(request, "TIME")) return Answer{"*2\r\n$10\r\n1764372000\r\n$1\r\n1\r\n"};
        if (says(request, "SET") && request.size() > 4 && request[4] == "XX" && ended++ == 0)
            return Answer{"", true};
        return agreeable_answer(request);
    });
    Options options = patient();
    options.backlog = 16;
    options.fencing = false;
    Redlock locks{{node.uri()}, options};
    warm_up(locks);
    const CheckReport report = locks.check().value();
    EXPECT_GT(ended, 0);
    EXPECT_FALSE(has(report, Code::writes_refused)) << report;
}

TEST(Check, A_wrong_password_is_found_and_not_revealed) {
    ServerOptions options = durable;
    options.users = {"alice on >right-password ~* &* +@all"};
    RedisServer node{options};
    const CheckReport report = check_of({"unix://alice:wrong-secret@" + node.socket_path()});
    const Finding refused = found(report, Code::login_refused, 0);
    EXPECT_EQ(refused.severity, Severity::error);
    EXPECT_THAT(refused.what, HasSubstr("WRONGPASS")) << report;
    for (const std::string& text : {to_string(report), to_json(report)}) {
        EXPECT_THAT(text, Not(HasSubstr("wrong-secret")));
        EXPECT_THAT(text, Not(HasSubstr("alice")));
    }
    EXPECT_TRUE(is_json(to_json(report)));
}

TEST(Check, An_old_server_is_found) {
    const auto of_version = [](const std::string& version) {
        return scripted_node([version](const Request& request) -> Answer {
            if (request[0] != "INFO") return agreeable_answer(request);
            return bulk("# Server\r\nredis_version:" + version + "\r\nrun_id:" + version +
                        "\r\nuptime_in_seconds:86400\r\nrole:master\r\nconnected_slaves:1\r\n");
        });
    };
    FakeNode ancient = of_version("4.0.14");
    FakeNode old = of_version("6.0.16");
    FakeNode recent = of_version("8.0.0");
    const CheckReport report = check_of({ancient.uri(), old.uri(), recent.uri()}, without_quarantine());
    EXPECT_EQ(found(report, Code::too_old, 0).severity, Severity::error) << report;
    EXPECT_EQ(found(report, Code::too_old, 1).severity, Severity::note) << report;
    EXPECT_THAT(found(report, Code::too_old, 2).what, HasSubstr("not found"));
    EXPECT_EQ(found(report, Code::replicated, 2).what, "it has 1 replica");
    EXPECT_EQ(found(report, Code::durability_unknown, 2).severity, Severity::warning);
}

TEST(Check, Even_numbers_and_single_nodes_are_noted) {
    Cluster cluster{2, durable};
    EXPECT_EQ(found(check_of(cluster.uris()), Code::node_count, std::nullopt).what, "there are 2 nodes");
    EXPECT_EQ(found(check_of({cluster[0].uri()}), Code::node_count, std::nullopt).what, "there is one node");
    EXPECT_TRUE(check_of(cluster.uris()).is_fit());
}

TEST(Check, A_sentinel_is_distinguished_from_a_server) {
    SentinelServer sentinel{{}};
    for (const char* database : {"", "/1"}) {
        const CheckReport report = check_of({"redis://" + sentinel.place() + database});
        const Finding finding = found(report, Code::not_a_master, 0);
        EXPECT_EQ(finding.what, "it is a sentinel: use redis+sentinel://HOST:PORT/NAME") << report;
        EXPECT_THAT(finding.remedy, HasSubstr("redis+sentinel://"));
    }
}

TEST(Check, A_sentinel_that_needs_a_password_is_reported_with_the_option_to_set) {
    FakeSentinel guarded{{.port = 1, .password = "s3cret"}};
    const CheckReport report = check_of({sentinel_uri({guarded.place()})}, without_quarantine());
    EXPECT_THAT(found(report, Code::login_refused, 0).remedy, HasSubstr("sentinel_password")) << report;
    EXPECT_THAT(found(report, Code::failover, std::nullopt).remedy, HasSubstr("restart_quarantine unset"))
        << report;
}

TEST(Check, A_sentinel_that_has_no_password_or_is_full_gets_its_own_remedy) {
    SentinelServer open{{"maxclients 8"}};
    Options options = patient();
    options.restart_quarantine = 10s;
    const auto remedy = [&](const std::string& query) {
        return found(check_of({sentinel_uri({open.place()}) + query}, options), Code::login_refused, 0)
            .remedy;
    };
    EXPECT_THAT(remedy("?sentinel_password=s3cret"), HasSubstr("remove the password in the URI (sentinel_"));
    EXPECT_THAT(remedy("?sentinel_user=alice&sentinel_password=s3cret"), HasSubstr("remove both"));
    std::vector<FileDescriptor> crowd(16);
    for (FileDescriptor& one : crowd) one = connect_to(Address::loopback(open.port()));
    EXPECT_THAT(remedy(""), HasSubstr("maxclients"));
}

TEST(Check, Unavailable_credentials_are_reported) {
    RedisServer node{durable};
    Options options = patient();
    options.credentials = [](const Endpoint&) -> Credentials {
        throw std::runtime_error{"the vault is shut"};
    };
    const CheckReport report = check_of({node.uri()}, options);
    const Finding finding = found(report, Code::login_refused, 0);
    EXPECT_EQ(finding.what, "credentials: the vault is shut") << report;
    EXPECT_THAT(finding.remedy, HasSubstr("Options::credentials"));
}

TEST(Check, A_missing_database_is_reported) {
    RedisServer node{durable};
    const CheckReport report = check_of({node.uri() + "?db=99"});
    EXPECT_THAT(found(report, Code::login_refused, 0).remedy, HasSubstr("a database in the URI")) << report;
}

// ---- rights ------------------------------------------------------------------------------------------

class CheckedRights : public ::testing::Test {
   protected:
    void SetUp() override {
        if (!knows_channel_rights()) GTEST_SKIP() << "this server has no channel permissions";
    }

    [[nodiscard]] CheckReport check(const std::string& resource = {}) {
        return check_of({"unix://locks:secret@" + node.socket_path()}, patient(), resource);
    }
    void set_user(std::vector<std::string> rule) {
        rule.insert(rule.begin(), {"ACL", "SETUSER", "locks"});
        ASSERT_EQ(node.query(rule).text, "OK");
    }
    // Runs the command that the remedy begins with.
    void apply(const std::string& remedy) {
        std::istringstream words{remedy.substr(0, remedy.find(';'))};
        std::vector<std::string> command{std::istream_iterator<std::string>{words}, {}};
        ASSERT_GT(command.size(), 3U) << remedy;
        ASSERT_EQ(command[2], "<user>");
        command[2] = "locks";
        ASSERT_EQ(node.query(command).text, "OK") << remedy;
    }

    // The user gets every right but this one.
    void expect_remedy_without(const std::string& right) {
        std::vector<std::string> rule{
            "reset",         "on",         ">secret", "~orders/*", "~{orders/*", "~redlock-since",
            "resetchannels", "&redlock:*", "+select", "+subscribe"};
        rule.insert(rule.end(), probed_rights.begin(), probed_rights.end());
        std::erase(rule, right);
        set_user(rule);
        const Finding missing = found(check("orders/42"), Code::missing_rights, 0);
        EXPECT_EQ(missing.remedy, "ACL SETUSER <user> " + right) << missing.what;
        apply(missing.remedy);
        EXPECT_FALSE(has(check("orders/42"), Code::missing_rights)) << right;
    }

    // check() tries these commands, but only asks a script about SUBSCRIBE.
    const std::vector<std::string> probed_rights{
        "+set",        "+get",     "+del",     "+exists",    "+pttl",           "+pexpire",
        "+time",       "+eval",    "+evalsha", "+zadd",      "+zrank",          "+zrange",
        "+zrem",       "+publish", "+info",    "+client|id", "+client|setname", "+client|kill",
        "+script|load"};
    RedisServer node{durable};
};

TEST_F(CheckedRights, Missing_rights_are_reported_with_the_command_that_grants_them) {
    set_user({"reset", "on", ">secret", "~orders/*", "~{orders/*", "~redlock-since", "resetchannels",
              "&redlock:*", "+@all"});
    EXPECT_FALSE(has(check("orders/42"), Code::missing_rights)) << check("orders/42");
    for (const std::string& right : probed_rights) expect_remedy_without(right);
}

TEST_F(CheckedRights, A_missing_right_to_subscribe_is_reported_too) {
    if (node.query({"EVAL", "return type(redis.acl_check_cmd)", "0"}).text != "function")
        GTEST_SKIP() << "this server has no redis.acl_check_cmd";
    expect_remedy_without("+subscribe");
}

TEST_F(CheckedRights, Key_and_channel_rights_are_checked_too) {
    set_user({"reset", "on", ">secret", "~orders/*", "resetchannels", "+@all"});
    const Finding channels = found(check(), Code::missing_rights, 0);
    EXPECT_EQ(channels.severity, Severity::warning);
    EXPECT_EQ(channels.what, "the user has no rights to the channels redlock:*");
    EXPECT_EQ(channels.remedy, "ACL SETUSER <user> &redlock:*") << "check() does not know the resource names";
    EXPECT_EQ(channels.why, "as a result, waiters poll");
    const Finding missing = found(check("orders/4*"), Code::missing_rights, 0);
    EXPECT_EQ(missing.severity, Severity::error);
    EXPECT_THAT(missing.remedy, HasSubstr("&redlock:*"));
    EXPECT_THAT(missing.remedy, HasSubstr(R"(~{orders/4\*}:redlock-fence ~{orders/4\*}:redlock-queue)"));
    apply(missing.remedy);
    EXPECT_FALSE(has(check("orders/4*"), Code::missing_rights)) << check("orders/4*");
    EXPECT_TRUE(has(check("orders/42"), Code::missing_rights)) << "the remedy must grant no other keys";
}

TEST_F(CheckedRights, A_refusal_of_writes_is_found_if_only_some_keys_may_be_written) {
    set_user({"reset", "on", ">secret", "~orders/*", "~{orders/*", "~redlock-since", "resetchannels",
              "&redlock:*", "+@all"});
    node.query({"CONFIG", "SET", "min-replicas-to-write", "1"});
    EXPECT_THAT(found(check("orders/42"), Code::writes_refused, 0).what, HasSubstr("NOREPLICAS"));
    EXPECT_EQ(found(check(), Code::writes_unknown, 0).severity, Severity::note);
}

// The line must work at the redis-cli prompt.
TEST_F(CheckedRights, The_line_that_grants_a_key_can_be_typed) {
    set_user({"reset", "on", ">secret", "~none", "&*", "+@all"});
    const std::string name = "user's \"1\" \xc3\xa9";
    const Finding missing = found(check(name), Code::missing_rights, 0);
    EXPECT_THAT(missing.remedy, HasSubstr("~user?s??1???? "));
    apply(missing.remedy);
    EXPECT_FALSE(has(check(name), Code::missing_rights)) << check(name);
}

TEST_F(CheckedRights, A_missing_right_to_run_scripts_is_reported) {
    set_user({"reset", "on", ">secret", "~*", "&*", "+@all", "-eval", "-evalsha"});
    const Finding missing = found(check(), Code::missing_rights, 0);
    EXPECT_EQ(missing.severity, Severity::error) << missing.what;
    apply(missing.remedy);
    EXPECT_FALSE(has(check(), Code::missing_rights)) << check();
}

TEST_F(CheckedRights, The_consequence_of_each_missing_right_is_reported) {
    const auto why_without = [&](const auto&... rights) {
        set_user({"reset", "on", ">secret", "~*", "&*", "+@all", rights...});
        return found(check(), Code::missing_rights, 0).why;
    };
    EXPECT_THAT(why_without("-info"), HasSubstr("it may not grant locks"));
    EXPECT_THAT(why_without("-client", "+client|id", "+client|setname"), HasSubstr("leave a key until"));
    EXPECT_THAT(why_without("-del"), HasSubstr("cannot release"));
    EXPECT_THAT(why_without("-pexpire"), HasSubstr("cannot extend"));
    EXPECT_EQ(why_without("-evalsha"), "as a result, every script is sent as text");
}

TEST_F(CheckedRights, All_missing_rights_are_listed_for_a_user_with_none) {
    set_user({"reset", "on", ">secret", "+@connection"});
    const CheckReport report = check();
    EXPECT_FALSE(report.is_fit());
    EXPECT_THAT(to_string(report), Not(HasSubstr("secret")));
    EXPECT_TRUE(is_json(to_json(report))) << to_json(report);
}

// ---- alongside other clients -------------------------------------------------------------------------

TEST(Check, Works_concurrently_with_other_calls) {
    Cluster cluster{3, durable};
    Redlock locks{cluster.uris(), patient()};
    std::atomic<bool> is_over = false;
    std::thread other{[&] {
        while (!is_over) EXPECT_TRUE(got(locks.lock("name", {.ttl = 60s, .wait = 30s})));
    }};
    for (int i = 0; i < 20; ++i) {
        const auto report = locks.check("name");
        ASSERT_TRUE(report);
        EXPECT_TRUE(report->findings.empty()) << *report;
    }
    is_over = true;
    other.join();
}

TEST(Check, Works_within_the_smallest_backlog) {
    Cluster cluster{3, durable};
    Options options = patient();
    options.backlog = 16;
    const CheckReport report = check_of(cluster.uris(), options, "name");
    EXPECT_TRUE(report.findings.empty()) << report;
}

TEST(Check, Invalid_arguments_are_an_error) {
    Cluster cluster{1};
    Redlock locks{cluster.uris()};
    EXPECT_EQ(locks.check(std::string(70'000, 'x')).error(), errc::invalid_argument);
    const Redlock taken = std::move(locks);
    EXPECT_EQ(locks.check().error(), errc::invalid_argument);  // NOLINT(bugprone-use-after-move)
}

// ---- clocks ------------------------------------------------------------------------------------------

class CheckedClocks : public ::testing::Test {
   protected:
    void SetUp() override {
        if (std::getenv("LD_PRELOAD") != nullptr) GTEST_SKIP() << "LD_PRELOAD is in use for something else";
        const Preload preload{clock_shim()};
        nodes.emplace(3, durable);
        shift_clock((*nodes)[0], 1h);
        if (wall_us((*nodes)[0]) < LeaseClock::wall_us() + 3'000'000'000) {
            GTEST_SKIP() << "this server does not take its time from the C library";
        }
        shift_clock((*nodes)[0], 0s);
    }

    std::optional<Cluster> nodes;
};

TEST_F(CheckedClocks, A_wrong_clock_is_found) {
    shift_clock((*nodes)[1], -90s);
    const CheckReport report = check_of(nodes->uris());
    EXPECT_THAT(found(report, Code::clock_offset, 1).what,
                HasSubstr("its wall clock is -90.0 s from that of most nodes"))
        << report;
    EXPECT_EQ(report.findings.size(), 1U) << report;
    for (auto& node : *nodes) shift_clock(node, 2min);
    const CheckReport ours = check_of(nodes->uris());
    EXPECT_THAT(found(ours, Code::clock_offset, std::nullopt).what,
                HasSubstr("the wall clock of this machine is -120.0 s"))
        << ours;
    EXPECT_EQ(ours.findings.size(), 1U) << ours;
}

TEST_F(CheckedClocks, R35_a_node_whose_clock_jumped_does_not_count_when_an_older_lease_is_extended) {
    Redlock locks{nodes->uris(), patient()};
    auto all = hold_every_kind(locks, {.ttl = 1h, .wait = 30s});
    ASSERT_TRUE(come_to_be_on(3, *nodes, all));
    ASSERT_TRUE(locks.check());
    shift_clock((*nodes)[0], 61s);
    const auto report = locks.check().value();
    EXPECT_FALSE(report.is_fit());
    EXPECT_THAT(found(report, Code::clock_jumped, 0).what, HasSubstr("its clock has jumped by +61.0 s"))
        << report;
    EXPECT_EQ(report.nodes[2].clock_jump, std::nullopt);
    EXPECT_TRUE(extend_all(all, 1h)) << "the other two nodes still count";

    shift_clock((*nodes)[1], 61s);
    ASSERT_TRUE(locks.check());
    EXPECT_TRUE(extend_all(all, 1h)) << "the first node must count again after a confirmed extension";

    shift_clock((*nodes)[0], 122s);
    shift_clock((*nodes)[2], 61s);
    ASSERT_TRUE(locks.check());
    for (HeldKind& held : all) {
        SCOPED_TRACE(held.key);
        for (int i = 0; i < 2; ++i) {  // an extension that no quorum confirms gives no node its vote back
            const auto extended = held.lock.extend(2h);
            ASSERT_FALSE(extended);
            EXPECT_EQ(extended.error(), errc::unknown);
            EXPECT_THAT(extended.error().message(), HasSubstr("its clock has jumped by +61.0 s"));
        }
        EXPECT_TRUE(held.lock.owns_lock());
    }
    ASSERT_TRUE(unlock_all(all));
    auto next = hold_every_kind(locks, {.ttl = 1h, .wait = 30s});
    EXPECT_TRUE(extend_all(next, 2h));
}

}  // namespace
}  // namespace redlock::test
