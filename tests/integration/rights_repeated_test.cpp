// SPDX-License-Identifier: Apache-2.0
// Tests that a request which a node refuses is sent once, not on every connection.
#include <atomic>
#include <map>
#include <sstream>

#include "integration/connection_parts.hpp"
#include "integration/waiting_parts.hpp"
#include "redlock/detail/transport/refusals.hpp"

namespace redlock::test {
namespace {

using redlock::detail::Refusals;

// Returns how often the node has refused each command, according to INFO commandstats.
std::map<std::string, int> refused_commands(RedisServer& node) {
    std::map<std::string, int> refused;
    std::istringstream lines{node.query({"INFO", "commandstats"}).text};
    for (std::string line; std::getline(lines, line);) {
        constexpr std::string_view mark = "rejected_calls=";
        const auto at = line.find(mark);
        if (!line.starts_with("cmdstat_") || at == std::string::npos) continue;
        const int count = std::stoi(line.substr(at + mark.size()));
        if (count > 0) refused[line.substr(8, line.find(':') - 8)] = count;
    }
    return refused;
}

// Before Redis 7, the statistics count a subcommand under its command.
std::map<std::string, int> as_counted_by(RedisServer& node, const std::map<std::string, int>& counts) {
    node.query({"CLIENT", "GETNAME"});
    if (node.command_stat("client|getname") > 0) return counts;
    std::map<std::string, int> sums;
    for (const auto& [name, count] : counts) sums[name.substr(0, name.find('|'))] += count;
    return sums;
}

struct Denied {
    std::string rights;
    std::map<std::string, int> refused;
};

class RefusedOnce : public ::testing::TestWithParam<Denied> {
   protected:
    void SetUp() override {
        if (!knows_channel_rights()) GTEST_SKIP() << "this server has no channel permissions";
        node().query({"ACL", "SETUSER", "locks", "on", ">secret", "~*", "&*", "+@all"});
        std::istringstream words{GetParam().rights};
        for (std::string word; words >> word;)
            ASSERT_EQ(node().query({"ACL", "SETUSER", "locks", word}).text, "OK");
    }
    [[nodiscard]] RedisServer& node() { return cluster_[0]; }
    [[nodiscard]] std::string uri() { return "unix://locks:secret@" + node().socket_path(); }

   private:
    Cluster cluster_{1};
};

TEST_P(RefusedOnce, R29_in_a_hundred_locks_with_reconnects) {
    const bool lacks_info = GetParam().rights.contains("-info");
    Redlock locks{{uri()}, lacks_info ? without_quarantine(soon_again()) : soon_again()};
    for (int i = 0; i < 100; ++i) {
        if (i % 10 == 0) node().query({"CLIENT", "KILL", "USER", "locks"});
        auto lock = locks.lock("name", {.ttl = 60s, .wait = 20s});
        ASSERT_TRUE(lock) << lock.error().message();
        EXPECT_TRUE(lock->extend(60s));
        EXPECT_TRUE(lock->unlock());
    }
    // A call that waits subscribes.
    auto held = Redlock{{node().uri()}, soon_again()}.try_lock("name", 60s);
    ASSERT_TRUE(held);
    auto waiting = wait_in_thread(locks, "name");
    const auto before = node().command_stat("pttl");
    ASSERT_TRUE(eventually(patience, [&] { return node().command_stat("pttl") > before + 5; }));
    EXPECT_TRUE(held->unlock());
    ASSERT_TRUE(is_soon_over(waiting));
    EXPECT_TRUE(waiting.get());
    EXPECT_EQ(refused_commands(node()), as_counted_by(node(), GetParam().refused));
}

// Options::credentials may return a different user.
TEST(RefusedToOneUser, R29_is_tried_again_for_another_user) {
    RedisServer node{{.users = {"poor on >secret ~* &* +@all -info", "rich on >secret ~* &* +@all"}}};
    if (node.major_version() < 6) GTEST_SKIP() << "Redis 5 has no users";
    std::atomic<bool> is_rich{false};
    Options options = soon_again();
    options.credentials = [&](const Endpoint&) { return Credentials{is_rich ? "rich" : "poor", "secret"}; };
    Redlock locks{{node.uri()}, options};
    EXPECT_FALSE(got(locks.lock("name", {.ttl = 60s, .wait = 100ms})))
        << "without INFO a restart would go unnoticed, so it must not vote";
    is_rich = true;
    node.query({"CLIENT", "KILL", "USER", "poor"});
    EXPECT_TRUE(got(locks.lock("name", {.ttl = 60s, .wait = 20s})));
}

// The user lacks the right at first and gets it later, while the connection stays open.
TEST(RefusedToOneUser, R25_a_node_votes_again_once_INFO_is_allowed) {
    RedisServer node{{.users = {"locks on >secret ~* &* +@all -info"}}};
    if (node.major_version() < 6) GTEST_SKIP() << "Redis 5 has no users";
    Options options = soon_again();
    Redlock locks{{"unix://locks:secret@" + node.socket_path()}, options};
    const auto refused = locks.lock("name", {.ttl = 60s, .wait = 100ms});
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().nodes()[0].vote, Vote::quarantined) << refused.error().message();
    node.query({"ACL", "SETUSER", "locks", "+info"});
    EXPECT_TRUE(eventually(patience, [&] { return got(locks.try_lock("name", 60s)); }));
}

// The login asks for two INFO sections at once. Redis 6 cannot take away a single subcommand.
INSTANTIATE_TEST_SUITE_P(Kinds, RefusedOnce,
                         ::testing::Values(Denied{"", {}}, Denied{"-info", {{"info", 4}}},
                                           Denied{"-client +client|setname +client|kill", {{"client|id", 1}}},
                                           Denied{"-client +client|id +client|kill", {{"client|setname", 1}}},
                                           Denied{"-client +client|id +client|setname", {{"client|kill", 1}}},
                                           Denied{"-script", {{"script|load", 1}}},
                                           Denied{"-evalsha", {{"evalsha", 1}}},
                                           Denied{"-subscribe", {{"subscribe", 1}}},
                                           Denied{"-info -client -script -evalsha -subscribe -@pubsub",
                                                  {{"info", 4},
                                                   {"client|id", 1},
                                                   {"client|setname", 1},
                                                   {"script|load", 1},
                                                   {"evalsha", 1},
                                                   {"subscribe", 1}}}),
                         [](const auto& denied) { return std::to_string(denied.index); });

// ---- what is remembered, and for how long ------------------------------------------------------------

TEST(RefusalText, R29_is_classified_as_a_missing_right_or_as_transient) {
    for (const std::string_view lasting :
         {"NOPERM this user has no permissions to run the 'info' command", "ERR unknown command 'INFO'",
          "ERR Unknown subcommand or wrong number of arguments for 'ID'", "ERR unsupported command",
          "ERR command not supported", "invalid request", "ERR command is disabled"}) {
        EXPECT_TRUE(redlock::detail::is_about_rights(lasting)) << lasting;
    }
    for (const std::string_view passing :
         {"ERR max number of clients reached", "ERR Connection refused", "ERR Connection timed out",
          "ERR no upstream host", "BUSY Redis is busy running a script.", "LOADING unknown", "ERR", ""}) {
        EXPECT_FALSE(redlock::detail::is_about_rights(passing)) << passing;
    }
}

TEST(RefusalMemory, R29_holds_for_a_while_and_for_one_server_process) {
    using Question = Refusals::Question;
    const redlock::detail::SteadyTime now{1h};
    Refusals refusals;
    EXPECT_FALSE(refusals.forbid(Question::id, now));
    refusals.on_server("one");
    refusals.note(Question::id, now);
    EXPECT_TRUE(refusals.forbid(Question::id, now + Refusals::retry_after - 1ms));
    EXPECT_FALSE(refusals.forbid(Question::id, now + Refusals::retry_after))
        << "the refusal must expire, since the right may have been granted";
    EXPECT_FALSE(refusals.forbid(Question::info, now));
    refusals.on_server("one");
    refusals.on_server("");
    EXPECT_TRUE(refusals.forbid(Question::id, now));
    refusals.on_server("two");
    EXPECT_FALSE(refusals.forbid(Question::id, now))
        << "the refusal must not apply to another server process";
}

TEST(RefusalMemory, R29_holds_for_one_user) {
    using Question = Refusals::Question;
    const redlock::detail::SteadyTime now{1h};
    Refusals refusals;
    refusals.on_user("poor");
    refusals.note(Question::scripts, now);
    refusals.on_user("poor");
    EXPECT_TRUE(refusals.forbid(Question::scripts, now));
    refusals.on_user("rich");
    EXPECT_FALSE(refusals.forbid(Question::scripts, now));
}

// A failed login says nothing about rights: INFO may get "ERR max number of clients reached".
TEST(RefusalMemory, R29_commands_refused_during_a_failed_login_are_tried_again) {
    FakeNode::Behaviour behaviour;
    behaviour.on_numbered_request = [](const Request& request, std::size_t connection) -> Answer {
        if (connection > 1) return agreeable_answer(request);
        if (says(request, "INFO")) return "-ERR unknown command 'INFO'\r\n";
        return Answer{"-LOADING Redis is loading the dataset in memory\r\n", true};
    };
    const FakeNode node{behaviour};
    DrivenTransport driven{{node.uri()}, tries_often()};
    driven.transport().keep_trying(0, true);
    ASSERT_TRUE(driven.poll_until([&] { return !driven.ups.empty(); }));
    EXPECT_EQ(driven.ups[0].run_id, std::string(40, 'f'));
}

TEST(RefusalMemory, R29_ends_with_the_server_process) {
    FakeNode::Behaviour behaviour;
    behaviour.on_numbered_request = [](const Request& request, std::size_t connection) -> Answer {
        if (connection <= 2 && says(request, "SCRIPT")) return "-ERR unknown command 'SCRIPT'\r\n";
        if (connection > 2 && says(request, "INFO")) {
            return bulk("run_id:" + std::string(40, 'e') + "\r\nuptime_in_seconds:1\r\nrole:master\r\n");
        }
        return agreeable_answer(request);
    };
    FakeNode node{behaviour};
    DrivenTransport driven{{node.uri()}, tries_often()};
    const auto loads_after_reconnect = [&] {
        const auto before = node.count("SCRIPT");
        const auto ups = driven.ups.size();
        node.close_connections();
        driven.transport().keep_trying(0, true);
        EXPECT_TRUE(driven.poll_until([&] { return driven.ups.size() > ups; }));
        EXPECT_TRUE(driven.is_answered({"SET", "name", "token"}));
        return node.count("SCRIPT") - before;
    };
    ASSERT_TRUE(driven.comes_up());
    ASSERT_TRUE(driven.is_answered({"SET", "name", "token"}));
    EXPECT_EQ(node.count("SCRIPT"), 1U) << "if the first SCRIPT LOAD is refused, the rest must not be sent";
    EXPECT_EQ(loads_after_reconnect(), 0U) << "the same server process must not be asked again";
    EXPECT_EQ(loads_after_reconnect(), 9U);
}

// This is how a proxy behaves in front of several servers that all hang up on scripts.
TEST(RefusalMemory, R22_no_reconnect_loop_if_a_node_hangs_up_on_scripts_and_keeps_changing_its_run_id) {
    FakeNode::Behaviour behaviour;
    behaviour.on_numbered_request = [](const Request& request, std::size_t connection) -> Answer {
        if (says(request, "INFO")) {
            return bulk("run_id:" + std::to_string(connection) +
                        "\r\nuptime_in_seconds:86400\r\nrole:master\r\n");
        }
        const bool is_question = request.size() > 2 && request[2] == "0";
        if (says(request, "SCRIPT") || is_question) return {"", true};
        return agreeable_answer(request);
    };
    FakeNode node{behaviour};
    DrivenTransport driven{{node.uri()}, tries_often()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_TRUE(driven.is_answered({"SET", "name", "token"}));
    EXPECT_EQ(node.accepted(), 2U);
    node.close_connections();
    driven.transport().keep_trying(0, true);
    EXPECT_TRUE(driven.poll_until([&] { return driven.ups.size() > 1 || node.accepted() > 10; }));
    EXPECT_EQ(driven.ups.size(), 2U);
    EXPECT_EQ(node.accepted(), 4U)
        << "expected two more connections: one that hangs up, and one that skips the script check";
    ASSERT_TRUE(driven.is_answered({"SET", "name", "token"}));
}

// ---- what is reported while the next connect hangs -----------------------------------------------------

TEST(HungConnect, R29_the_reason_for_the_previous_failure_is_kept) {
    const FakeNode silent = silent_node();
    Options options = tries_often();
    options.connect_timeout = 200ms;
    options.node_timeout = 30ms;
    Redlock locks{{silent.uri()}, options};
    const auto reason = [&] { return locks.try_lock("a", 10s).error().nodes().front().detail; };
    EXPECT_TRUE(eventually(patience, [&] { return !reason().empty(); }));
    EXPECT_TRUE(eventually(patience, [&] {
        EXPECT_EQ(reason(), "no connection within 200 ms");
        return silent.accepted() >= 4;
    }));
}

// ---- scripts that are loaded after the login ----------------------------------------------------------

TEST(Loading, R29_scripts_are_loaded_before_the_first_request_and_the_replies_are_discarded) {
    const FakeNode node = agreeable_node();
    DrivenTransport driven{{node.uri()}, waits_long()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_TRUE(driven.is_answered({"SET", "name", "token"}));
    EXPECT_EQ(driven.replies, std::vector<std::string>{"OK"});
    EXPECT_EQ(node.count("SCRIPT"), 9U);
    EXPECT_EQ(node.requests().back().front(), "SET");
}

// Replies are not read between calls.
TEST(Loading, R29_unread_replies_do_not_close_the_connection) {
    FakeNode node = agreeable_node();
    DrivenTransport driven{{node.uri()}, waits_long()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_TRUE(eventually(patience, [&] { return node.count("SCRIPT") == 9; }));
    // The transport checks the connection after 5 ms of silence.
    const auto since = std::chrono::steady_clock::now();
    ASSERT_TRUE(eventually(patience, [&] {
        EXPECT_EQ(driven.connect(), redlock::detail::Sent::accepted);
        return std::chrono::steady_clock::now() - since > 50ms;
    }));
    EXPECT_EQ(node.accepted(), 1U);
    node.close_connections();
    EXPECT_TRUE(eventually(patience, [&] { return driven.connect() != redlock::detail::Sent::accepted; }));
}

// A node may refuse to load a script, for example if it is out of memory. It then gets the text on first use.
TEST(Loading, R29_a_script_may_fail_to_load) {
    for (const std::string error :
         {"-OOM command not allowed", "-MISCONF no", "-NOPERM no", "-ERR unknown"}) {
        const FakeNode node = agreeable_node({{"SCRIPT", error + "\r\n"}});
        DrivenTransport driven{{node.uri()}, waits_long()};
        ASSERT_TRUE(driven.comes_up()) << error;
        EXPECT_FALSE(driven.ups[0].loads_scripts) << error;
        ASSERT_TRUE(driven.is_answered({"SET", "name", "token"}));
        EXPECT_EQ(driven.replies, std::vector<std::string>{"OK"});
        EXPECT_EQ(node.count("SCRIPT"), 1U);
    }
}

}  // namespace
}  // namespace redlock::test
