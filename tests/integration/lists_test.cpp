// SPDX-License-Identifier: Apache-2.0
// Clients with different lists of nodes notice each other, and clients with one list never raise an alarm.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "integration/growth_parts.hpp"
#include "integration/kinds.hpp"
#include "integration/waiting_parts.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;

class Lists : public testing::Test {
   public:
    // A server that has just started may have replaced one of another list, so it proves nothing.
    void SetUp() override { ASSERT_TRUE(has_run_for(servers[5], 2s)); }

    [[nodiscard]] Redlock connect(std::initializer_list<std::size_t> nodes, const std::string& name,
                                  Options options = patient()) {
        std::vector<std::string> uris;
        for (const std::size_t node : nodes) uris.push_back(servers[node].uri());
        options.client_name = name;
        options.observer = recorder;
        return Redlock{uris, options};
    }
    [[nodiscard]] static std::optional<Finding> other_list_of(Redlock&& locks) {
        return finding_of(locks, Finding::Code::other_list);
    }

    Cluster servers{6, {.tcp = true}};
    std::shared_ptr<ListRecorder> recorder = std::make_shared<ListRecorder>();
};

TEST_F(Lists, R44_exchanging_a_node_in_one_step_gives_two_holders_and_is_caught) {
    Redlock old_list = connect({0, 1, 2, 3, 4}, "old");
    Redlock new_list = connect({0, 1, 2, 3, 5}, "new");
    ASSERT_TRUE(all_vote(old_list) && all_vote(new_list));
    std::vector<HeldKind> first;
    for (const LockKind& kind : every_kind()) {
        for (const std::size_t node : {2U, 3U}) servers[node].query({"SET", kind.key, "a failed attempt"});
        first.push_back({kind, old_list.try_lock(kind.resources, 60s).value()});
    }
    ASSERT_TRUE(eventually(
        patience, [&] { return servers[2].get("redlock-lists") && servers[3].get("redlock-lists"); }));
    ASSERT_TRUE(all_vote(old_list));  // every node has answered the attempts
    for (const HeldKind& held : first) {
        for (const std::size_t node : {2U, 3U}) servers[node].query({"DEL", held.key});
    }

    const CheckReport before = new_list.check().value();
    EXPECT_EQ(before.findings.at(0).code, Finding::Code::other_list) << before;
    EXPECT_EQ(before.findings.at(0).severity, Severity::error);
    EXPECT_THAT(before.findings.at(0).what,
                HasSubstr("the client 'old@" + old_list.options().owner + "' uses another list of 5 nodes"));
    EXPECT_FALSE(finding_of(old_list, Finding::Code::other_list)) << "check() must not announce its list";

    for (const HeldKind& held : first) {
        const auto second = new_list.try_lock(held.rival, 60s);
        EXPECT_TRUE(second && held.lock.owns_lock()) << held.key << ": this is why the change is forbidden";
    }
    EXPECT_TRUE(recorder->hears("other list: dangerous old"));
    EXPECT_TRUE(eventually(patience, [&] {
        return got(old_list.try_lock("b", 60s)) && recorder->count("other list: dangerous new") > 0;
    }));
    EXPECT_EQ(recorder->count("other list"), 2U) << recorder->text();
}

TEST_F(Lists, R44_a_process_that_locked_once_shows_until_its_locks_have_ended) {
    ASSERT_TRUE(got(connect({0, 1, 2}, "cron").try_lock("a", 1s)));
    EXPECT_TRUE(other_list_of(connect({0, 1, 2, 3, 4}, "check")));
    EXPECT_TRUE(eventually(patience, [&] {
        return !servers[0].get("redlock-lists") && !servers[1].get("redlock-lists") &&
               !servers[2].get("redlock-lists");
    }));
    EXPECT_FALSE(other_list_of(connect({0, 1, 2, 3, 4}, "check")));
}

TEST_F(Lists, R44_a_node_that_connects_after_the_acquire_is_announced_too) {
    servers[4].pause();
    Redlock holder = connect({0, 1, 2, 3, 4}, "old");
    const auto lock = holder.try_lock("a", 60s);
    ASSERT_TRUE(lock);
    EXPECT_FALSE(other_list_of(connect({0, 1, 2, 3, 5}, "check"))) << "node 5 may be another name of node 4";
    servers[4].resume();
    EXPECT_TRUE(eventually(
        patience, [&] { return all_vote(holder) && other_list_of(connect({0, 1, 2, 3, 5}, "check")); }));
}

// An unread reply would also hide a restart of the node from the next call.
TEST_F(Lists, R44_a_late_reply_to_an_announcement_is_read_without_another_call) {
    Redlock stranger = connect({2}, "stranger");
    ASSERT_TRUE(all_vote(stranger) && got(stranger.try_lock("b", 60s)));
    Options options = patient();
    options.fencing = false;  // the reply to a script would be awaited anyway
    Redlock locks = connect({0, 1, 2}, "ours", options);
    ASSERT_TRUE(all_vote(locks));
    servers[2].pause();
    const auto lock = locks.try_lock("a", 600s);
    servers[2].resume();
    ASSERT_TRUE(lock);
    EXPECT_TRUE(recorder->hears("other list: dangerous stranger")) << recorder->text();
}

TEST_F(Lists, R44_is_only_a_warning_while_the_added_servers_are_off) {
    servers[3].kill();
    servers[4].kill();
    Redlock old_list = connect({0, 1, 2}, "old");
    ASSERT_TRUE(all_vote(old_list) && got(old_list.try_lock("a", 60s)));
    EXPECT_EQ(other_list_of(connect({0, 1, 2, 3, 4}, "check")).value().severity, Severity::warning);
    EXPECT_THAT(to_string(connect({0, 1, 2, 3, 4}, "check").check().value()), HasSubstr("leave it off"));
    servers.heal();
    ASSERT_TRUE(has_run_for(servers[4], 2s));
    EXPECT_EQ(other_list_of(connect({0, 1, 2, 3, 4}, "check")).value().severity, Severity::error);
}

TEST_F(Lists, R44_other_spellings_and_restarts_raise_no_alarm) {
    Redlock by_path = connect({0, 1, 2}, "by-path");
    ASSERT_TRUE(all_vote(by_path) && got(by_path.try_lock("a", 60s)));
    const auto by_port = [&] {
        Options options = patient();
        options.observer = recorder;
        return Redlock{{servers[2].tcp_uri(), "redis://localhost:" + std::to_string(servers[0].port()),
                        servers[1].tcp_uri()},
                       options};
    };
    EXPECT_FALSE(other_list_of(by_port()));
    servers[1].restart();
    EXPECT_FALSE(other_list_of(by_port()));
    Redlock other = by_port();
    ASSERT_TRUE(all_vote(other) && got(other.try_lock("b", 60s)));
    EXPECT_FALSE(finding_of(by_path, Finding::Code::other_list));
    EXPECT_EQ(recorder->count("other list"), 0U) << recorder->text();
}

TEST_F(Lists, R44_another_prefix_keeps_applications_apart_and_foreign_data_stays) {
    Options options = patient();
    options.meta_prefix = "billing-";
    for (RedisServer& server : servers) server.write_old_mark("billing-since");
    servers[0].query({"SET", "billing-lists", "not ours"});
    Redlock billing = connect({0, 1, 2}, "billing", options);
    ASSERT_TRUE(all_vote(billing) && got(billing.try_lock("a", 60s)));
    EXPECT_FALSE(other_list_of(connect({0, 1, 2, 3, 4}, "shop")));
    EXPECT_TRUE(other_list_of(connect({0, 1, 2, 3, 4}, "billing", options)));
    EXPECT_EQ(servers[0].get("billing-lists"), "not ours");
    EXPECT_EQ(finding_of(billing, Finding::Code::lists_unknown).value().node, 0U);

    options.meta_prefix.clear();
    options.fencing = false;
    Redlock silent = connect({5}, "silent", options);
    ASSERT_TRUE(all_vote(silent) && got(silent.try_lock("a", 60s)));
    EXPECT_TRUE(eventually(patience, [&] {
        return servers[5].keys() == std::vector<std::string>{"billing-since", "redlock-since"};
    }));
}

TEST_F(Lists, R44_check_reports_a_key_of_another_type_in_place_of_the_lists) {
    servers[1].query({"HSET", "redlock-lists", "not", "ours"});
    Redlock locks = connect({0, 1, 2}, "check");
    EXPECT_EQ(finding_of(locks, Finding::Code::lists_unknown).value_or(Finding{}).node, 1U);
}

TEST_F(Lists, R44_a_user_without_the_right_locks_as_before_and_is_refused_once) {
    if (!knows_channel_rights()) GTEST_SKIP() << "this server has no channel permissions";
    servers[0].query(
        {"ACL", "SETUSER", "old", "on", ">secret", "~a*", "~{a*", "~redlock-since", "&*", "+@all"});
    Redlock locks{{servers[0].tcp_uri("old:secret")}, patient()};
    for (auto ttl = 1min; ttl < 20min; ++ttl) ASSERT_TRUE(got(locks.try_lock("a", ttl)));
    EXPECT_THAT(servers[0].info("errorstats", "errorstat_NOPERM"), "count=1") << "one announcement";
    const CheckReport report = locks.check("a").value();
    EXPECT_TRUE(report.is_fit()) << report;
    EXPECT_THAT(to_string(report), HasSubstr("~redlock-lists"));

    Options starred = patient();
    starred.meta_prefix = "*";
    Redlock other{{servers[0].tcp_uri("old:secret")}, starred};
    EXPECT_EQ(finding_of(other, Finding::Code::lists_unknown).value().remedy,
              R"(ACL SETUSER <user> ~\*lists)")
        << "the remedy must grant this key alone";
}

}  // namespace
}  // namespace redlock::test
