// SPDX-License-Identifier: Apache-2.0
// Tests the findings that are derived from the nodes' answers, and their texts. Real servers cannot produce
// these cases on demand.
#include "redlock/detail/check/report.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "redlock/check.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;
using Code = Finding::Code;

// Returns the facts of a healthy node.
detail::NodeFacts good_node() {
    detail::NodeFacts facts{"memory://a", true, Vote::granted, {}};
    facts.server = "# Server\r\nredis_version:7.2.4\r\nredis_mode:standalone\r\nrun_id:a\r\n";
    facts.memory = "maxmemory:0\r\nmaxmemory_policy:noeviction\r\n";
    facts.persistence = "aof_enabled:1\r\n";
    facts.replication = "role:master\r\nconnected_slaves:0\r\n";
    facts.fsync = "appendfsync\nalways\n";
    facts.latency = 1ms;
    facts.clock_offset = 0us;
    return facts;
}

class Findings : public ::testing::Test {
   protected:
    CheckReport report() const { return detail::report_of(nodes, {}, options, 0); }
    // Returns the only finding.
    Finding only() const {
        const CheckReport all = report();
        EXPECT_EQ(all.findings.size(), 1U) << all;
        return all.findings.empty() ? Finding{} : all.findings.front();
    }

    std::vector<detail::NodeFacts> nodes{good_node(), good_node(), good_node()};
    Options options{.restart_quarantine = 0s};  // a quarantine excuses most faults
};

TEST_F(Findings, There_are_none_if_nothing_is_wrong) {
    EXPECT_TRUE(report().findings.empty()) << report();
    EXPECT_EQ(report().nodes[0].product, "Redis");
    EXPECT_EQ(report().nodes[0].version, "7.2.4");
    nodes[0].server += "valkey_version:8.1.0\r\n";
    EXPECT_EQ(report().nodes[0].product, "Valkey");
    EXPECT_EQ(report().nodes[0].version, "8.1.0");
}

TEST_F(Findings, A_certificate_expires_by_the_clock_of_the_survey) {
    nodes[0].certificate = {{}, std::chrono::sys_seconds{std::chrono::days{10}}};
    const auto findings =
        detail::report_of(nodes, {}, options, std::chrono::microseconds{std::chrono::days{3}}.count())
            .findings;
    ASSERT_EQ(findings.size(), 1U);
    EXPECT_EQ(findings[0].what, "its certificate chain expires in 7 days");
}

TEST_F(Findings, A_node_that_answers_late_is_slow) {
    nodes[1].latency = 500ms;
    EXPECT_TRUE(report().findings.empty());
    nodes[1].latency = 600ms;
    EXPECT_EQ(only().code, Code::slow);
    EXPECT_EQ(only().severity, Severity::warning);
    EXPECT_EQ(only().what, "it answered after 600 ms; a call waits at most 1000 ms");
    nodes[1].latency = 1s;
    EXPECT_EQ(only().severity, Severity::error);
    EXPECT_EQ(only().node, 1U);
    EXPECT_THAT(only().remedy, HasSubstr("raise Options::quorum_timeout"));
    options.quorum_timeout = 2s;
    EXPECT_TRUE(report().findings.empty());
}

TEST_F(Findings, A_late_node_with_an_append_only_file_may_wait_for_its_disk) {
    options.restart_quarantine = 30s;
    nodes[1].latency = 600ms;
    EXPECT_THAT(only().remedy, HasSubstr("disk"));
    nodes[1].persistence = "aof_enabled:0\r\n";
    EXPECT_THAT(only().remedy, testing::Not(HasSubstr("disk")));
}

TEST_F(Findings, A_node_that_is_loading_is_not_said_to_lack_its_file) {
    nodes[0].persistence = "loading:1\r\naof_enabled:0\r\n";
    EXPECT_EQ(only().code, Code::writes_refused);
    EXPECT_THAT(only().remedy, HasSubstr("wait until"));
}

TEST_F(Findings, A_clock_is_compared_with_most_others) {
    nodes[0].clock_offset = -2s;
    EXPECT_EQ(only().code, Code::clock_offset);
    EXPECT_EQ(only().node, 0U);
    for (auto& node : nodes) node.clock_offset = 5s;
    EXPECT_EQ(only().node, std::nullopt) << "the nodes agree, so this machine's clock is the wrong one";
    EXPECT_EQ(only().what, "the wall clock of this machine is -5.0 s from that of most nodes");
    for (auto& node : nodes) node.latency = 5s;
    options.node_timeout = 1min;
    EXPECT_TRUE(report().findings.empty()) << "the offset cannot be measured at such high latencies";
}

// One node is down, so this machine's clock decides which of the other two is wrong.
TEST_F(Findings, If_two_clocks_differ_the_one_closer_to_ours_is_trusted) {
    nodes[2].clock_offset.reset();
    for (const auto wrong : {-10s, 10s}) {
        nodes[0].clock_offset = wrong;
        EXPECT_EQ(only().code, Code::clock_offset);
        EXPECT_EQ(only().node, 0U);
    }
}

TEST_F(Findings, Replicas_are_reported_only_without_a_quarantine) {
    nodes[0].replication = "role:master\r\nconnected_slaves:2\r\n";
    EXPECT_EQ(only().code, Code::replicated);
    EXPECT_EQ(only().severity, Severity::warning);
    EXPECT_THAT(only().remedy, HasSubstr("leave Options::restart_quarantine unset"));
    options = {};
    EXPECT_TRUE(report().findings.empty()) << report();
}

TEST_F(Findings, An_old_server_grants_locks_without_its_replicas) {
    nodes[0].write_refusal = "NOREPLICAS Not enough good replicas to write.";
    EXPECT_THAT(only().why, HasSubstr("it grants no locks"));
    nodes[0].server = "redis_version:6.2.6\r\n";
    EXPECT_EQ(only().code, Code::writes_refused);
    EXPECT_EQ(only().severity, Severity::error);
    EXPECT_THAT(only().why, HasSubstr("still grant locks"));
}

TEST_F(Findings, A_login_that_fails_for_the_state_of_the_server_gets_the_remedy_for_that) {
    for (const char* endpoint : {"redis://a", "redis+cluster://a/tag"}) {
        for (const char* error : {"BUSY x", "LOADING x", "OOM x", "MISCONF x", "NOREPLICAS x"}) {
            nodes[0] = {endpoint, false, Vote::refused, error};
            const Finding finding = report().findings.back();
            EXPECT_EQ(finding.code, Code::login_refused);
            EXPECT_EQ(finding.remedy, detail::request_remedy(error, endpoint, {})) << error;
        }
    }
}

TEST_F(Findings, A_write_error_reveals_problems_that_INFO_may_not) {
    const auto of_refusal = [&](const std::string& text) {
        nodes[0].write_refusal = text;
        return only().code;
    };
    EXPECT_EQ(of_refusal("READONLY You can't write against a read only replica."), Code::not_a_master);
    EXPECT_EQ(of_refusal("MOVED 3999 127.0.0.1:6381"), Code::cluster_mode);
    EXPECT_EQ(of_refusal("MISCONF Redis is configured to save RDB snapshots"), Code::writes_refused);
}

TEST_F(Findings, A_jump_is_still_reported_later) {
    nodes[2].jump = -61s;
    nodes[2].jump_age = 90s;
    EXPECT_EQ(only().code, Code::clock_jumped);
    EXPECT_EQ(only().what, "its clock has jumped by -61.0 s, noticed 90 s ago");
    nodes[2].jump_is_of_another_server = true;
    EXPECT_EQ(only().what, "another server with another clock (-61.0 s), noticed 90 s ago");
}

TEST_F(Findings, Sentinels_and_cluster_nodes_are_reported_as_unusable) {
    for (const std::string name : {"redis_mode", "server_mode"}) {  // Valkey uses the second name
        nodes[0].write_refusal.clear();
        nodes[0].server = "redis_version:7.2.4\r\n" + name + ":sentinel\r\n";
        EXPECT_EQ(only().code, Code::not_a_master);
        EXPECT_THAT(only().remedy, HasSubstr("redis+sentinel://"));
        nodes[0].server = "redis_version:7.2.4\r\n" + name + ":cluster\r\n";
        nodes[0].write_refusal = "CLUSTERDOWN Hash slot not served";
        EXPECT_EQ(only().code, Code::cluster_mode);
    }
}

TEST_F(Findings, Versions_are_compared_numerically) {
    const auto of_version = [&](const std::string& version) {
        nodes[0].server = "redis_version:" + version + "\r\nredis_mode:standalone\r\n";
        const auto all = report().findings;
        return all.empty() ? std::nullopt : std::optional{all.front().severity};
    };
    EXPECT_EQ(of_version("2.8.24"), Severity::error);
    EXPECT_EQ(of_version("4.0.14"), Severity::error);
    EXPECT_EQ(of_version("5.0.14"), Severity::note);
    EXPECT_EQ(of_version("6.0.20"), Severity::note);
    for (const char* fine : {"6.2.0", "7.0.15", "7.9.227", "8.0", "10.1.0", "255.255.255", "unstable", ""}) {
        EXPECT_EQ(of_version(fine), std::nullopt) << fine;
    }
}

TEST_F(Findings, Denied_queries_are_reported_as_unknown_durability_or_missing_rights) {
    for (auto* said : {&nodes[0].memory, &nodes[0].persistence, &nodes[0].replication, &nodes[0].fsync}) {
        *said = "NOPERM this user has no permissions to run the 'info' command";
    }
    EXPECT_EQ(only().code, Code::durability_unknown);
    EXPECT_EQ(only().severity, Severity::note);
    options.restart_quarantine = 10s;
    EXPECT_TRUE(report().findings.empty()) << "durability does not matter if a quarantine is set";
    nodes[0].server = "NOPERM this user has no permissions to run the 'info' command";
    nodes[0].info = detail::Denial::command;
    EXPECT_EQ(only().code, Code::missing_rights);
    EXPECT_EQ(only().severity, Severity::error) << "a quarantine needs the right to run INFO";
}

TEST_F(Findings, The_connection_error_determines_the_finding) {
    using detail::Cause;
    const auto of_fault = [&](Vote vote, const std::string& fault, Cause cause = Cause::other) {
        nodes[0] = {"memory://a", false, vote, fault, cause};
        return only().code;
    };
    EXPECT_EQ(of_fault(Vote::unreachable, "Connection refused"), Code::unreachable);
    EXPECT_EQ(of_fault(Vote::timeout, "no connection in time"), Code::no_answer);
    EXPECT_EQ(of_fault(Vote::refused, "NOAUTH Authentication required."), Code::login_refused);
    EXPECT_EQ(of_fault(Vote::refused, "in any words", Cause::replica), Code::not_a_master);
    EXPECT_EQ(of_fault(Vote::refused, "MOVED 3999 127.0.0.1:6381"), Code::cluster_mode);
}

TEST_F(Findings, Why_a_login_failed_decides_the_remedy) {
    using detail::Cause;
    const auto of_fault = [&](Vote vote, const std::string& fault, Cause cause = Cause::other) {
        nodes[0] = {"memory://a", false, vote, fault, cause};
        const Finding finding = only();
        return std::string{to_string(finding.code)} + ": " + finding.remedy;
    };
    EXPECT_THAT(of_fault(Vote::refused, "NOAUTH Authentication required."), HasSubstr("password in the URI"));
    EXPECT_THAT(of_fault(Vote::refused, "ERR DB index is out of range"), HasSubstr("a database in the URI"));
    EXPECT_THAT(of_fault(Vote::refused, "DENIED Redis is running in protected mode because"),
                HasSubstr("set a password on the server"));
    EXPECT_THAT(of_fault(Vote::refused, "ERR wrong number of arguments for 'auth' command"),
                HasSubstr("remove the user"));
    EXPECT_THAT(
        of_fault(Vote::refused, std::string{detail::no_release} + "NOPERM this user has no permissions",
                 Cause::no_scripts),
        HasSubstr("missing_rights: ACL SETUSER <user> +eval"));
    EXPECT_THAT(of_fault(Vote::refused, std::string{detail::no_scripts} + "ERR unknown command 'EVAL'",
                         Cause::no_scripts),
                HasSubstr("login_refused: do not rename"));
    EXPECT_THAT(of_fault(Vote::refused, "no sentinel names the master 'a': s:26379: NOAUTH", Cause::seeds),
                HasSubstr("sentinel_password"));
    EXPECT_THAT(of_fault(Vote::unreachable, "no sentinel answers", Cause::seeds),
                HasSubstr("unreachable: start the sentinels"));
    EXPECT_THAT(of_fault(Vote::unreachable, "credentials: none", Cause::credentials),
                HasSubstr("login_refused: check Options::credentials"));
    EXPECT_THAT(of_fault(Vote::refused, "in any words", Cause::sentinel), HasSubstr("not_a_master: "));
    EXPECT_THAT(
        of_fault(Vote::refused, "it is a replica, not a master (a:1, the master according to sentinel s)",
                 Cause::replica),
        HasSubstr("not_a_master: "));
}

TEST_F(Findings, A_quarantine_is_an_error_if_it_prevents_a_quorum) {
    options.restart_quarantine = 10s;
    nodes[0].quarantine = {detail::Quarantine::Reason::other_process, 6200ms};
    EXPECT_EQ(only().severity, Severity::note);
    EXPECT_EQ(
        only().what,
        "it has restarted or failed over, and may have forgotten locks; its quarantine lasts 6.2 s more");
    nodes[1].quarantine = nodes[0].quarantine;
    const CheckReport all = report();
    ASSERT_EQ(all.findings.size(), 2U) << all;
    EXPECT_EQ(all.worst(), Severity::error);
    EXPECT_THAT(all.findings[0].why, HasSubstr("no lock can be acquired"));
}

TEST_F(Findings, A_failover_is_reported_if_the_quarantine_is_off_or_lacks_a_setting) {
    nodes[0].endpoint = "redis+sentinel://a/main";
    EXPECT_EQ(only().code, Code::failover);
    EXPECT_EQ(only().severity, Severity::warning);
    options = {};
    EXPECT_TRUE(report().findings.empty()) << report();
    nodes[0].endpoint = "redis+cluster://a/t";
    nodes[0].placement.hides_timeout = true;
    EXPECT_EQ(only().severity, Severity::note);
    EXPECT_THAT(only().what, HasSubstr("cluster-node-timeout"));
}

TEST_F(Findings, With_a_quarantine_a_cache_is_in_order_until_it_evicts_or_is_nearly_full) {
    options = {};
    nodes[0].pause = 30s;
    nodes[0].persistence = "aof_enabled:0\r\n";
    nodes[0].memory = "maxmemory:1000\r\nused_memory:899\r\nmaxmemory_policy:allkeys-lru\r\n";
    nodes[0].stats = "evicted_keys:0\r\n";
    EXPECT_TRUE(report().findings.empty()) << report();
    EXPECT_EQ(report().nodes[0].whole_quarantine, 30s);
    EXPECT_THAT(to_string(report()), HasSubstr("quarantine 30"));

    nodes[0].stats = "evicted_keys:7\r\n";
    EXPECT_EQ(only().code, Code::has_evicted);
    EXPECT_EQ(only().severity, Severity::warning);
    EXPECT_EQ(only().what, "it has evicted 7 keys since its start");

    nodes[0].stats = "";
    EXPECT_EQ(only().code, Code::evicts) << "the quarantine cannot see hidden evictions";

    nodes[0].stats = "evicted_keys:0\r\n";
    nodes[0].memory = "maxmemory:1000\r\nused_memory:900\r\nmaxmemory_policy:allkeys-lru\r\n";
    EXPECT_EQ(only().code, Code::memory_nearly_full);
    EXPECT_THAT(only().why, HasSubstr("after each eviction"));
}

TEST_F(Findings, A_missing_mark_is_only_a_note) {
    options = {};
    nodes[0].is_unmarked = true;
    EXPECT_EQ(only().code, Code::unmarked);
    EXPECT_EQ(only().severity, Severity::note);
    EXPECT_TRUE(report().is_fit());
}

TEST_F(Findings, Two_servers_behind_one_address_are_an_error) {
    nodes[1].has_other_server = true;
    EXPECT_EQ(only().code, Code::several_servers);
    EXPECT_EQ(only().severity, Severity::error);
    EXPECT_EQ(only().node, 1U);
}

TEST_F(Findings, A_command_that_the_server_does_not_know_is_not_granted) {
    const std::vector<detail::RightProbe> probes{{"evalsha", Severity::warning, {}, "one"},
                                                 {"eval", Severity::warning, {}, "two"},
                                                 {"publish", Severity::warning, {}, "three"}};
    nodes[0].rights = {detail::Denial::command, detail::Denial::unknown_command, detail::Denial::none};
    const auto findings = detail::report_of(nodes, probes, options, 0).findings;
    ASSERT_EQ(findings.size(), 1U);
    EXPECT_EQ(findings[0].severity, Severity::warning);
    EXPECT_EQ(findings[0].what, "the user has no rights to evalsha; it does not know eval");
    EXPECT_EQ(findings[0].why, "as a result, one; two");
    EXPECT_EQ(findings[0].remedy, "ACL SETUSER <user> +evalsha; do not rename or disable these commands");
}

TEST_F(Findings, A_server_that_hides_maxmemory_is_not_taken_to_have_no_limit) {
    nodes[0].memory = "used_memory:1\r\nmaxmemory_policy:volatile-lru\r\n";
    EXPECT_EQ(only().code, Code::evicts);
    nodes[0].memory = "used_memory:1\r\n";
    EXPECT_EQ(only().code, Code::eviction_unknown);
    nodes[0].memory = "used_memory:1\r\nmaxmemory_policy:noeviction\r\n";
    EXPECT_TRUE(report().findings.empty());
}

TEST_F(Findings, A_cluster_gets_the_remedy_for_the_setting_that_is_at_fault) {
    namespace origin = detail::address_origin;
    const auto remedy_for = [&](Vote vote, const std::string& fault, std::string_view how) {
        const std::string text = detail::joined({fault, " (m:1", detail::named_by_seed, "s:1", how, ")"});
        nodes[0] = {"redis+cluster://s:1/t", false, vote, text};
        return report().findings.back().remedy;
    };
    for (const Vote vote : {Vote::unreachable, Vote::timeout}) {
        EXPECT_THAT(remedy_for(vote, "no route", origin::ip), HasSubstr("cluster-announce-ip"));
        EXPECT_THAT(remedy_for(vote, "no route", origin::hostname), HasSubstr("cluster-announce-hostname"));
        EXPECT_THAT(remedy_for(vote, "no route", origin::no_hostname), HasSubstr("type is hostname"));
        EXPECT_THAT(remedy_for(vote, "no route", origin::seed_host), HasSubstr("unknown-endpoint"));
    }
    EXPECT_THAT(
        remedy_for(Vote::refused, "NOPERM no permissions to run the 'cluster|nodes' command", origin::ip),
        HasSubstr("ACL SETUSER"));
}

TEST_F(Findings, The_text_gives_a_remedy_once_for_all_nodes) {
    nodes[0].endpoint = "memory://b";
    for (detail::NodeFacts& node : nodes) node.persistence = "aof_enabled:0\r\n";
    EXPECT_THAT(to_string(report()),
                HasSubstr("off\nwarning not_durable: all 3 nodes: appendonly is no\n  why"));
    for (detail::NodeFacts& node : nodes) {
        node.persistence = good_node().persistence;
        node.fsync = "appendfsync\neverysec\n";
    }
    nodes[1].fsync = "appendfsync\nno\n";
    const std::string text = to_string(report());
    EXPECT_THAT(text, HasSubstr("warning not_durable: memory://b and memory://a: appendfsync is everysec\n"
                                "warning not_durable: memory://a: appendfsync is no\n  why"));
    EXPECT_EQ(text.find("set:"), text.rfind("set:"));
    EXPECT_EQ(report().findings.size(), 3U);
}

TEST_F(Findings, The_remedy_for_persistence_names_the_first_step_the_page_and_the_cost) {
    nodes[0].persistence = "aof_enabled:0\r\n";
    const std::string remedy = only().remedy;
    EXPECT_THAT(remedy, testing::StartsWith("back up its data, then CONFIG SET"));
    for (const char* words : {"docs/operate/nodes.md", "slows every client", "quarantine"})
        EXPECT_THAT(remedy, HasSubstr(words));
    nodes[0].persistence = "loading:0\r\n";
    EXPECT_EQ(only().code, Code::durability_unknown);
    EXPECT_THAT(only().remedy, HasSubstr(remedy));
    nodes[0] = good_node();
    nodes[0].fsync = "appendfsync\neverysec\n";
    EXPECT_THAT(only().remedy, testing::StartsWith("CONFIG SET appendfsync always, which slows"));
}

TEST_F(Findings, Each_sign_of_an_unfinished_rewrite_is_enough) {
    for (const std::string sign :
         {"aof_rewrite_in_progress:1", "aof_rewrite_scheduled:1", "aof_last_bgrewrite_status:err"}) {
        options.restart_quarantine = 0s;
        nodes[0].persistence = "aof_enabled:0\r\n" + sign + "\r\n";
        EXPECT_EQ(only().what, "appendonly is no");
        nodes[0].persistence = "aof_enabled:1\r\n" + sign + "\r\naof_base_size:88\r\n";
        EXPECT_EQ(only().code, Code::not_durable);
        EXPECT_EQ(only().severity, Severity::warning);
        EXPECT_THAT(only().what, HasSubstr(sign));

        options.restart_quarantine = 10s;
        EXPECT_EQ(only().severity, Severity::note) << "a quarantine excuses a later rewrite";
        nodes[0].persistence = "aof_enabled:1\r\n" + sign + "\r\naof_base_size:0\r\n";
        EXPECT_EQ(only().code, Code::not_durable);
    }
}

TEST_F(Findings, A_rewrite_that_Redis_begins_by_itself_is_only_a_note) {
    const auto is_fit_with = [&](const std::string& base, const std::string& size) {
        nodes[0].persistence = "aof_enabled:1\r\naof_rewrite_in_progress:1\r\naof_current_size:" + size +
                               "\r\naof_base_size:" + base + "\r\n";
        EXPECT_EQ(only().code, Code::not_durable);
        return report().is_fit();
    };
    options.restart_quarantine = 0s;
    EXPECT_TRUE(is_fit_with("88", "67108865"));
    EXPECT_TRUE(is_fit_with("4000000000", "8000000000"));
    EXPECT_FALSE(is_fit_with("88", "67108864"));
    EXPECT_FALSE(is_fit_with("4000000000", "7999999999"));
    EXPECT_FALSE(is_fit_with("0", "8000000000")) << "Redis 7 counts the writes during the first rewrite";
}

TEST_F(Findings, A_cache_is_offered_another_server_first) {
    nodes[0].memory = "maxmemory:1000\r\nmaxmemory_policy:allkeys-lru\r\n";
    EXPECT_THAT(only().remedy, testing::StartsWith("another server"));
    EXPECT_THAT(only().remedy, HasSubstr("noeviction, which fails every client's writes"));
    nodes[0].memory = "used_memory:1\r\n";
    EXPECT_THAT(only().remedy, HasSubstr("another server"));
}

TEST_F(Findings, A_remedy_that_affects_other_clients_says_so) {
    const auto for_refusal = [&](const std::string& fault, detail::Cause cause = detail::Cause::other) {
        nodes[0] = {"memory://a", false, Vote::refused, fault, cause};
        return only().remedy;
    };
    EXPECT_THAT(for_refusal("DENIED protected mode"), HasSubstr("other clients then need it too"));
    EXPECT_THAT(for_refusal("BUSY with a script"), HasSubstr("SHUTDOWN NOSAVE loses"));
    EXPECT_THAT(for_refusal("READONLY replica"), HasSubstr("only if its master is gone"));
    EXPECT_THAT(for_refusal("MOVED 3999 127.0.0.1:6381"), testing::Not(HasSubstr("cluster-enabled")));
    EXPECT_THAT(for_refusal(std::string{detail::tls_fault::wants_certificate}, detail::Cause::tls),
                HasSubstr("lets in anyone"));
}

TEST_F(Findings, Sentinel_nodes_get_a_warning_if_their_scripts_ignore_min_replicas) {
    nodes[0].endpoint = "redis+sentinel://a/main";
    options.restart_quarantine = 20s;
    const auto is_fit_with = [&](const std::string& version) {
        nodes[0].server = "redis_version:" + version + "\r\n";
        return report().is_fit();
    };
    for (const char* fine : {"6.0.17", "6.0.20", "6.2.7", "6.2.10", "7.0.0", "10.0.0", "6.2", "unstable", ""})
        EXPECT_TRUE(is_fit_with(fine)) << fine;
    EXPECT_TRUE(is_fit_with("4.0.0\r\nkvrocks_version:2.14.0"));
    for (const char* old : {"5.0.14", "6.0.0", "6.0.9", "6.0.16", "6.1.242", "6.2.0", "6.2.6"})
        EXPECT_FALSE(is_fit_with(old)) << old;
    const Finding finding = report().findings.back();
    EXPECT_EQ(finding.code, Code::failover);
    EXPECT_EQ(finding.severity, Severity::warning);
    EXPECT_EQ(finding.node, 0U);
    EXPECT_THAT(finding.what, HasSubstr("min-replicas-to-write before 6.0.17 and 6.2.7"));
    nodes[0].endpoint = "redis://a";
    EXPECT_TRUE(report().is_fit()) << "a plain server does not fail over";
}

TEST_F(Findings, An_old_cluster_gets_a_warning_if_it_has_or_needs_min_replicas) {
    const std::string one_shard =
        "a 10.0.0.1:6379@16379 myself,master - 0 0 1 connected 0-16383\n"
        "b 10.0.0.2:6379@16379 slave a 0 0 1 connected\n";
    const std::string two_shards =
        "a 10.0.0.1:6379@16379 myself,master - 0 0 1 connected 0-99\n"
        "b 10.0.0.2:6379@16379 master - 0 0 2 connected 100-16383\n";
    nodes[0].endpoint = "redis+cluster://a/t";
    options.restart_quarantine = 35s;
    const auto said = [&](const std::string& version, const std::string& members, bool has_setting) {
        nodes[0].server = "redis_version:" + version + "\r\n";
        nodes[0].cluster_nodes = members;
        nodes[0].replication = has_setting ? "min_slaves_good_slaves:1\r\n" : "";
        return to_string(report());
    };
    const auto names_versions = HasSubstr("6.0.17 and 6.2.7");
    const auto trusts_setting = testing::Not(HasSubstr("only one shard"));
    EXPECT_THAT(said("6.2.6", one_shard, false), names_versions);
    EXPECT_THAT(said("6.2.6", one_shard, true), testing::AllOf(names_versions, HasSubstr("only one shard")));
    EXPECT_THAT(said("6.2.6", two_shards, true), names_versions);
    EXPECT_THAT(said("6.2.6", two_shards, false), testing::Not(names_versions));
    EXPECT_THAT(said("6.2.7", one_shard, true), testing::AllOf(trusts_setting, testing::Not(names_versions)));
    EXPECT_THAT(said("6.2.7", one_shard, false), HasSubstr("fails every client's writes"));
}

TEST(CheckTexts, begin_with_each_kind_of_the_worst_findings) {
    CheckReport report;
    report.nodes.resize(3);
    report.findings = {{Severity::warning, Code::node_count, {}, "", "even", "", ""},
                       {Severity::error, Code::login_refused, 0, "a", "WRONGPASS", "", ""},
                       {Severity::error, Code::unreachable, 1, "b", "no route", "", ""},
                       {Severity::error, Code::login_refused, 2, "c", "WRONGPASS", "", ""}};
    EXPECT_THAT(
        to_string(report),
        testing::StartsWith("not fit: login_refused: a and c: WRONGPASS; unreachable: b: no route\n"));
}

TEST(Denials, are_recognized_for_every_version) {
    using detail::Denial;
    const auto is = [](const char* error) { return detail::denial_of(error); };
    EXPECT_EQ(is("NOPERM this user has no permissions to run the 'get' command or its subcommand"),
              Denial::command);
    EXPECT_EQ(is("NOPERM User key has no permissions to run the 'client|id' command"), Denial::command);
    EXPECT_EQ(is("NOPERM this user has no permissions to access one of the keys used as arguments"),
              Denial::key);
    EXPECT_EQ(is("NOPERM No permissions to access a key"), Denial::key);
    EXPECT_EQ(is("NOPERM this user has no permissions to access one of the channels used as arguments"),
              Denial::channel);
    EXPECT_EQ(is("ERR unknown command 'EVALSHA', with args beginning with: "), Denial::unknown_command);
    EXPECT_EQ(is("ERR Unknown subcommand or wrong number of arguments for 'ID'"), Denial::unknown_command);
    EXPECT_EQ(is("ERR syntax error"), Denial::none);
    EXPECT_EQ(is("READONLY You can't write against a read only replica."), Denial::none);
}

TEST(CheckTexts, are_printable_and_escaped) {
    CheckReport report;
    report.nodes.push_back({"redis://a", true, "Redis", "7\"\\\x01\n", 1234us, -5us, std::nullopt});
    report.nodes.push_back({"redis://b", false, {}, {}, {}, {}, {}});
    report.findings.push_back(
        {Severity::error, Code::writes_refused, 1, "redis://b", "a\xff\"b\n", "because", "this"});
    EXPECT_EQ(to_json(report),
              R"({"fit":false,"worst":"error","nodes":[{"endpoint":"redis://a","has_answered":true,)"
              R"("product":"Redis","version":"7\"\\\u0001\u000a","latency_us":1234,"clock_offset_us":-5,)"
              R"("clock_jump_us":null,)"
              R"("master":null,"epoch":null,"slot":null,"quarantine_us":0,"whole_quarantine_us":0},)"
              R"({"endpoint":"redis://b","has_answered":false,"product":"",)"
              R"("version":"","latency_us":null,"clock_offset_us":null,"clock_jump_us":null,)"
              R"("master":null,"epoch":null,"slot":null,"quarantine_us":0,"whole_quarantine_us":0}],)"
              R"("findings":[{"severity":"error","code":"writes_refused","node":1,)"
              R"("endpoint":"redis://b","what":"a\\xff\"b\u000a","why":"because","remedy":"this"}]})");
    std::ostringstream out;
    out << report;
    EXPECT_EQ(out.str(),
              "not fit: writes_refused: redis://b: a\\xff\"b\\x0a\n"
              "redis://a: Redis 7\"\\\\x01\\x0a, 1.23 ms, clock +0 ms from ours, quarantine off\n"
              "redis://b: not usable, see below\n"
              "error writes_refused: redis://b: a\\xff\"b\\x0a\n  why: because\n  set: this\n");
    EXPECT_EQ(report.worst(), Severity::error);
}

// The node's URI names the sentinels, so a problem with the master has to be fixed somewhere else.
TEST_F(Findings, Tls_errors_on_a_master_found_through_sentinels_get_their_own_remedies) {
    detail::NodeFacts& node = nodes[0];
    node.has_answered = false;
    node.cause = detail::Cause::tls;
    const std::string named{detail::named_by_sentinel};
    const std::string plain{detail::tls_fault::plain_server};
    node.fault = plain;
    EXPECT_THAT(only().remedy, HasSubstr("redis://"));
    node.fault = plain + " (10.0.0.1:6379" + named + "s1:26379)";
    EXPECT_THAT(only().remedy, HasSubstr("tls-replication yes"));
    node.fault =
        std::string{detail::tls_fault::other_name} + "'10.0.0.1' (10.0.0.1:6379" + named + "s1:26379)";
    EXPECT_THAT(only().remedy, HasSubstr("announce-hostnames"));
    node.fault = std::string{detail::tls_fault::expired} + " (10.0.0.1:6379" + named + "s1:26379)";
    EXPECT_THAT(only().remedy, HasSubstr("a new certificate"));
}

TEST_F(Findings, A_server_that_closes_silently_may_require_tls) {
    nodes[0].has_answered = false;
    nodes[0].vote = Vote::unreachable;
    nodes[0].fault =
        "Connection reset by peer, and said nothing: " + std::string{detail::tls_fault::silent_end};
    for (const detail::Cause cause : {detail::Cause::other, detail::Cause::seeds}) {
        nodes[0].cause = cause;
        EXPECT_EQ(only().code, Code::unreachable);
        EXPECT_THAT(only().remedy, HasSubstr("rediss://"));
    }
}

TEST_F(Findings, Sentinels_with_and_without_tls_may_forget_locks) {
    for (const char* endpoint : {"redis+sentinel://s1:26379/m", "rediss+sentinel://s1:26379/m"}) {
        nodes[0].endpoint = endpoint;
        EXPECT_EQ(only().code, Code::failover) << endpoint;
    }
}

}  // namespace
}  // namespace redlock::test
