// SPDX-License-Identifier: Apache-2.0
// Tests a node that is found through sentinels: which ones it asks, which it believes, and when it asks
// again.
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "integration/connection_parts.hpp"
#include "integration/fixture.hpp"
#include "integration/sentinel_parts.hpp"
#include "support/redis_server.hpp"

namespace redlock::test {
namespace {

using redlock::detail::Sent;

[[nodiscard]] std::uint16_t port_of(const FakeNode& node) { return Endpoint{node.uri()}.port(); }

// A correct master on 127.0.0.1 that reports its run id and role.
[[nodiscard]] FakeNode master_node(const std::string& run_id, const std::string& role = "master") {
    return scripted_node(
        [=](const Request& request) {
            if (!says(request, "INFO")) return agreeable_answer(request);
            return Answer{bulk("run_id:" + run_id + "\r\nuptime_in_seconds:86400\r\nrole:" + role +
                               "\r\nmaster_replid:history-of-" + run_id + "\r\n")};
        },
        Family::tcp);
}

[[nodiscard]] std::string place_of_dead_port() {
    return dead_tcp_uri().substr(std::string{"redis://"}.size());
}

[[nodiscard]] std::string fault_of(DrivenTransport& driven) {
    return std::string{driven.transport().fault(0).text};
}

TEST(Sentinel, connects_to_the_master_that_the_sentinel_names) {
    FakeNode master = master_node("a");
    FakeSentinel sentinel{{.port = port_of(master), .epoch = 3, .since_ms = 5'900}};
    DrivenTransport driven{{sentinel_uri({sentinel.place()})}};
    ASSERT_TRUE(driven.comes_up()) << fault_of(driven);
    EXPECT_EQ(driven.ups[0].run_id, "a");
    EXPECT_EQ(driven.ups[0].history, "epoch 3");
    EXPECT_EQ(driven.ups[0].uptime, 5s) << "the uptime must be capped at the time since the promotion";
    EXPECT_TRUE(driven.is_answered({"SET", "name", "token"}));
    EXPECT_EQ(driven.transport().endpoint(0), sentinel_uri({sentinel.place()}));
}

TEST(Sentinel, R44_the_time_as_master_is_unknown_during_a_failover_or_without_the_right_to_ask) {
    FakeNode master = master_node("a");
    const std::uint16_t port = port_of(master);
    const FakeSentinel::Says unsure[] = {{.port = port, .port_in_details = 1},
                                         {.port = port, .permits_details = false}};
    for (const FakeSentinel::Says& says : unsure) {
        FakeSentinel sentinel{says};
        DrivenTransport driven{{sentinel_uri({sentinel.place()})}};
        ASSERT_TRUE(driven.comes_up()) << fault_of(driven);
        EXPECT_EQ(driven.ups[0].uptime, 0s);
        EXPECT_EQ(driven.ups[0].history, says.permits_details ? "epoch 0" : "history-of-a");
    }
}

TEST(Sentinel, the_others_are_asked_if_one_is_dead_hung_ignorant_or_refuses) {
    FakeNode master = master_node("a");
    FakeSentinel good{{.port = port_of(master)}};
    FakeSentinel hung{{.is_silent = true}};
    FakeSentinel ignorant{{}};
    FakeSentinel guarded{{.port = port_of(master), .password = "secret"}};
    FakeNode rubbish = rubbish_node(Family::tcp);
    const std::string rubbish_place = rubbish.uri().substr(std::string{"redis://"}.size());
    for (const std::string& first : {place_of_dead_port(), hung.place(), ignorant.place(), guarded.place(),
                                     rubbish_place, std::string{"nowhere.invalid"}}) {
        DrivenTransport driven{{sentinel_uri({first, good.place()})}};
        EXPECT_TRUE(driven.comes_up()) << first << ": " << fault_of(driven);
    }
}

TEST(Sentinel, if_none_is_usable_the_reason_says_why) {
    FakeSentinel ignorant{{}};
    FakeSentinel guarded{{.port = 1, .password = "secret"}};
    FakeSentinel hung{{.is_silent = true}};
    const auto fault_with = [&](const std::string& uri) {
        DrivenTransport driven{{uri}, waits_long()};
        EXPECT_FALSE(driven.comes_up()) << uri;
        return driven.downs.empty() ? "" : driven.downs[0].text;
    };
    EXPECT_EQ(
        fault_with(sentinel_uri({ignorant.place()})),
        "no sentinel knows a master named 'main': " + ignorant.place() + ": it knows no master of that name");
    EXPECT_EQ(fault_with(sentinel_uri({place_of_dead_port()})),
              "no sentinel answers: " + place_of_dead_port() + ": Connection refused");
    const std::string of_three =
        fault_with(sentinel_uri({place_of_dead_port(), guarded.place(), hung.place()}));
    EXPECT_TRUE(of_three.starts_with("no sentinel names the master 'main': ")) << of_three;
    for (const char* part : {"Connection refused; ", "NOAUTH", "no answer within "}) {
        EXPECT_NE(of_three.find(part), std::string::npos) << of_three;
    }
    // R31: the sentinel repeats the password.
    const std::string wrong = fault_with(sentinel_uri({guarded.place()}, "?sentinel_password=hunter22"));
    EXPECT_NE(wrong.find("WRONGPASS"), std::string::npos) << wrong;
    EXPECT_EQ(wrong.find("hunter22"), std::string::npos) << wrong;
}

TEST(Sentinel, has_credentials_of_its_own) {
    FakeNode master = master_node("a");
    FakeSentinel sentinel{{.port = port_of(master), .password = "se,cret"}};
    DrivenTransport driven{{sentinel_uri({sentinel.place()}, "?sentinel_user=bob&sentinel_password=se%2Ccret",
                                         "alice:of-master@")}};
    ASSERT_TRUE(driven.comes_up()) << fault_of(driven);
    EXPECT_EQ(sentinel.node().requests().front(), (Request{"AUTH", "bob", "se,cret"}));
    EXPECT_EQ(master.requests().front(), (Request{"AUTH", "alice", "of-master"}));
}

// The named master is a replica, does not listen, or does not resolve. Another sentinel may know better.
TEST(Sentinel, R25_a_replica_or_a_dead_address_is_not_accepted_as_master) {
    FakeNode master = master_node("a");
    FakeNode replica = master_node("b", "slave");
    const std::uint16_t dead = Endpoint{dead_tcp_uri()}.port();
    FakeSentinel names_replica{{.port = port_of(replica)}};
    FakeSentinel names_dead{{.port = dead}};
    FakeSentinel names_nowhere{{.host = "nowhere.invalid", .port = 1}};
    FakeSentinel good{{.port = port_of(master)}};
    for (FakeSentinel* bad : {&names_replica, &names_dead, &names_nowhere}) {
        DrivenTransport alone{{sentinel_uri({bad->place()})}, waits_long()};
        EXPECT_FALSE(alone.comes_up());
        EXPECT_NE(fault_of(alone).find(", the master according to sentinel " + bad->place()),
                  std::string::npos)
            << fault_of(alone);
        DrivenTransport driven{{sentinel_uri({bad->place(), good.place()})}, waits_long()};
        ASSERT_TRUE(driven.comes_up()) << fault_of(driven);
        EXPECT_EQ(driven.ups[0].run_id, "a");
    }
    EXPECT_EQ(replica.count("SET"), 0U);
}

TEST(Sentinel, the_next_sentinel_is_asked_if_the_master_hangs) {
    FakeNode master = master_node("a");
    FakeNode hung = silent_node(Family::tcp);
    FakeSentinel names_hung{{.port = port_of(hung)}};
    FakeSentinel good{{.port = port_of(master)}};
    Options options = tries_often();
    options.connect_timeout = 200ms;
    DrivenTransport driven{{sentinel_uri({names_hung.place(), good.place()})}, options};
    EXPECT_TRUE(driven.poll_until([&] { return driven.connect() == Sent::accepted; })) << fault_of(driven);
}

TEST(Sentinel, a_master_may_be_a_host_name) {
    RedisServer server{{.tcp = true}};
    FakeSentinel sentinel{{.host = "localhost", .port = server.port()}};
    DrivenTransport driven{{sentinel_uri({sentinel.place()})}};
    EXPECT_TRUE(driven.comes_up()) << fault_of(driven);
}

// ---- following a failover ---------------------------------------------------------------------------------

struct Followed {
    FakeNode first = master_node("a");
    FakeNode second = master_node("b");
    FakeSentinel sentinel{{.port = port_of(first), .epoch = 1}};
    DrivenTransport driven{{sentinel_uri({sentinel.place()})}, tries_often()};

    [[nodiscard]] bool is_up_at_first() {
        return driven.comes_up() && driven.is_answered({"SET", "name", "token"});
    }
    void fail_over() { sentinel.say({.port = port_of(second), .epoch = 2}); }
    [[nodiscard]] bool comes_up_at_second() {
        return driven.poll_until([&] {
            static_cast<void>(driven.connect());
            return driven.ups.back().run_id == "b";
        });
    }
};

// The old master is healthy, and does not know about the failover.
TEST(Sentinel, R25_switches_to_the_new_master_while_the_transport_is_polled) {
    Followed node;
    ASSERT_TRUE(node.is_up_at_first());
    node.fail_over();
    ASSERT_TRUE(node.driven.poll_until([&] { return !node.driven.downs.empty(); }));
    EXPECT_EQ(node.driven.downs[0].text, "the sentinels name another master, or there was a failover");
    EXPECT_TRUE(node.comes_up_at_second());
    EXPECT_EQ(node.second.count("SET"), 0U);
    EXPECT_TRUE(node.driven.is_answered({"SET", "name", "token"}));
    EXPECT_EQ(node.first.count("SET"), 1U);
    EXPECT_EQ(node.first.connections(), 0U);
}

TEST(Sentinel, R25_requests_in_flight_at_the_old_master_are_undecided) {
    Followed node;
    ASSERT_TRUE(node.is_up_at_first());
    ASSERT_EQ(node.driven.send({"SET", "name", "token"}), Sent::accepted);
    ASSERT_TRUE(node.driven.poll_until([&] { return node.driven.replies.size() == 2; }));
    node.fail_over();
    ASSERT_TRUE(node.driven.poll_until([&] { return !node.driven.downs.empty(); }));
    EXPECT_EQ(node.driven.downs.size(), 1U);
    EXPECT_EQ(node.driven.downs[0].vote, Vote::unreachable);
}

// After an idle period, the existing connection gets no request until a sentinel has confirmed the master.
TEST(Sentinel, R25_after_idle_time_nothing_is_sent_to_a_master_that_is_not_confirmed) {
    Followed node;
    ASSERT_TRUE(node.is_up_at_first());
    node.fail_over();
    ASSERT_TRUE(eventually(patience, [&] { return node.driven.connect() != Sent::accepted; }))
        << "a confirmation must expire within two seconds";
    const std::size_t before = node.first.count("SET");
    EXPECT_TRUE(node.driven.transport().may_connect_soon(0)) << "a round should wait for the confirmation";
    EXPECT_TRUE(node.comes_up_at_second());
    EXPECT_TRUE(node.driven.downs.empty())
        << "the switch of master must not be reported as the node going down";
    EXPECT_EQ(node.first.count("SET"), before);
}

TEST(Sentinel, R25_an_unconfirmed_master_gets_nothing_even_if_an_earlier_request_is_unanswered) {
    Followed node;
    ASSERT_TRUE(node.is_up_at_first());
    ASSERT_EQ(node.driven.send({"SET", "unread", "token"}), Sent::accepted);
    node.driven.transport().flush();
    node.fail_over();
    ASSERT_TRUE(eventually(patience, [&] { return node.driven.connect() == Sent::connecting; }));
    EXPECT_TRUE(node.comes_up_at_second());
}

TEST(Sentinel, R25_a_master_that_is_confirmed_after_idle_time_is_reused) {
    Followed node;
    ASSERT_TRUE(node.is_up_at_first());
    ASSERT_TRUE(eventually(patience, [&] { return node.driven.connect() != Sent::accepted; }));
    EXPECT_TRUE(node.driven.comes_up());
    EXPECT_EQ(node.driven.ups.back().run_id, "a");
    EXPECT_TRUE(node.driven.is_answered({"SET", "name", "token"}));
    EXPECT_EQ(node.first.accepted(), 1U) << "the connection must be reused";
    EXPECT_EQ(node.sentinel.node().accepted(), 1U);
}

TEST(Sentinel, R25_the_same_address_after_two_failovers_gets_a_new_connection) {
    Followed node;
    ASSERT_TRUE(node.is_up_at_first());
    node.sentinel.say({.port = port_of(node.first), .epoch = 3});
    EXPECT_TRUE(node.driven.poll_until([&] { return !node.driven.downs.empty(); }));
    EXPECT_TRUE(node.driven.comes_up());
    EXPECT_EQ(node.first.accepted(), 2U);
}

TEST(Sentinel, a_connected_master_stays_in_use_while_no_sentinel_answers) {
    Followed node;
    ASSERT_TRUE(node.is_up_at_first());
    node.sentinel.say({.is_silent = true});
    const std::size_t asked = node.sentinel.count();
    ASSERT_TRUE(node.driven.poll_until([&] { return node.sentinel.count() >= asked + 3; }));
    ASSERT_TRUE(node.driven.poll_until([&] { return node.driven.connect() == Sent::accepted; }));
    EXPECT_TRUE(node.driven.is_answered({"SET", "name", "token"}));
    EXPECT_TRUE(node.driven.downs.empty());
    node.fail_over();
    EXPECT_TRUE(node.comes_up_at_second()) << "the sentinel must be asked again until it answers";
}

// The sentinels did not answer last time, and the transport has been idle since.
TEST(Sentinel, R25_after_idle_time_the_sentinels_are_asked_again_even_if_none_answered_before) {
    Followed node;
    ASSERT_TRUE(node.is_up_at_first());
    node.sentinel.say({.is_silent = true});
    const std::size_t asked = node.sentinel.count();
    ASSERT_TRUE(node.driven.poll_until([&] { return node.sentinel.count() >= asked + 2; }));
    ASSERT_TRUE(node.driven.poll_until([&] { return node.driven.connect() == Sent::accepted; }));
    node.fail_over();
    ASSERT_TRUE(eventually(patience, [&] { return node.driven.connect() != Sent::accepted; }));
    EXPECT_TRUE(node.comes_up_at_second());
    EXPECT_TRUE(node.driven.downs.empty()) << "the old master must never be reported as up";
    EXPECT_EQ(node.driven.ups.size(), 2U);
}

// A release is harmless on a server that has stopped being the master.
TEST(Sentinel, R25_a_request_that_is_safe_on_any_server_does_not_wait_for_the_confirmation) {
    Followed node;
    ASSERT_TRUE(node.is_up_at_first());
    node.sentinel.say({.is_silent = true});
    ASSERT_TRUE(eventually(patience, [&] { return node.driven.connect() == Sent::connecting; }));
    EXPECT_TRUE(node.driven.is_answered({"DEL", "name"}));
    EXPECT_EQ(node.driven.connect(), Sent::connecting) << "a reply must not confirm the master";
}

TEST(Sentinel, R25_requests_in_flight_at_an_unconfirmed_master_are_undecided) {
    FakeNode first = scripted_node(
        [](const Request& request) { return says(request, "DEL") ? Answer{} : agreeable_answer(request); },
        Family::tcp);
    FakeNode second = master_node("b");
    FakeSentinel sentinel{{.port = port_of(first), .epoch = 1}};
    DrivenTransport driven{{sentinel_uri({sentinel.place()})}, tries_often()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_TRUE(driven.is_answered({"SET", "name", "token"}));
    sentinel.say({.port = port_of(second), .epoch = 2});
    ASSERT_TRUE(eventually(patience, [&] { return driven.connect() == Sent::connecting; }));
    ASSERT_EQ(driven.send({"DEL", "name"}), Sent::accepted);
    ASSERT_TRUE(driven.poll_until([&] { return driven.ups.size() == 2 || !driven.downs.empty(); }));
    EXPECT_EQ(driven.downs.size(), 1U);
}

TEST(Sentinel, R25_a_release_is_sent_at_once_though_the_sentinels_are_hung) {
    FakeNode master = master_node("a");
    FakeSentinel sentinel{{.port = port_of(master), .epoch = 1}};
    Options options;
    options.restart_quarantine = 0ms;
    options.fencing = options.notify = options.ask_nodes = false;
    options.watch_idle = false;   // so that only the release is counted
    options.close_timeout = 0ms;  // or the destructor outlasts the query of the sentinels
    auto locks = std::make_unique<Redlock>(Endpoints{sentinel_uri({sentinel.place()})}, options);
    auto lock = locks->lock("name", {.ttl = 1h, .wait = patience});
    ASSERT_TRUE(lock) << lock.error().message();
    sentinel.say({.is_silent = true});
    std::this_thread::sleep_for(2100ms);  // a connection that is idle for this long must be confirmed
    const std::size_t before = master.count("EVAL");
    {
        const Lock gone = *std::move(lock);
    }
    locks.reset();
    EXPECT_TRUE(eventually(patience, [&] { return master.count("EVAL") > before; }));
}

// The sentinel and the old master are partitioned from the others.
TEST(Sentinel, R25_an_outdated_sentinel_is_not_trusted) {
    FakeNode first = master_node("a");
    FakeNode second = master_node("b");
    FakeSentinel leader{{.port = port_of(second), .epoch = 2}};
    FakeSentinel behind{{.port = port_of(first), .epoch = 1}};
    DrivenTransport driven{{sentinel_uri({leader.place(), behind.place()})}, tries_often()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_EQ(driven.ups.back().run_id, "b");
    leader.say({.is_silent = true});
    const std::size_t asked = behind.count();
    ASSERT_TRUE(driven.poll_until([&] { return behind.count() >= asked + 2; }));
    EXPECT_TRUE(driven.downs.empty());
    second.close_connections();
    ASSERT_TRUE(driven.poll_until([&] {
        static_cast<void>(driven.connect());
        return fault_of(driven).find(behind.place() + ": it is behind another sentinel") != std::string::npos;
    })) << fault_of(driven);
    EXPECT_EQ(first.accepted(), 0U);
    // The sentinels were set up again from scratch.
    leader.say({.port = port_of(first), .epoch = 0});
    EXPECT_TRUE(driven.poll_until([&] {
        static_cast<void>(driven.connect());
        return driven.ups.back().run_id == "a";
    }));
}

// Either two sentinels have lost their state and the third is gone for good, or the third was wrong and is
// gone.
TEST(Sentinel, a_majority_of_sentinels_that_agree_is_trusted_even_if_outdated) {
    FakeNode first = master_node("a");
    FakeNode second = master_node("b");
    FakeSentinel one{{.port = port_of(second), .epoch = 4}};
    FakeSentinel two{{.port = port_of(second), .epoch = 5}};
    auto newest = std::make_unique<FakeSentinel>(
        FakeSentinel::Says{.port = port_of(first), .epoch = std::uint64_t{1} << 53U});
    DrivenTransport driven{{sentinel_uri({newest->place(), one.place(), two.place()})}, tries_often()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_EQ(driven.ups.back().run_id, "a");
    newest.reset();
    first.close_connections();
    const auto is_up_at_second = [&] {
        static_cast<void>(driven.connect());
        return driven.ups.back().run_id == "b";
    };
    ASSERT_TRUE(driven.poll_until([&] {
        static_cast<void>(driven.connect());
        return fault_of(driven).find(two.place() + ": it is behind another sentinel") != std::string::npos;
    })) << "the sentinels disagree: "
        << fault_of(driven);
    ASSERT_EQ(second.accepted(), 0U);
    one.say({.port = port_of(second), .epoch = 5});
    EXPECT_TRUE(driven.poll_until(is_up_at_second)) << fault_of(driven);
}

TEST(Sentinel, an_outdated_majority_is_not_trusted_while_one_sentinel_reports_a_newer_master) {
    FakeNode first = master_node("a");
    FakeNode second = master_node("b");
    FakeSentinel one{{.port = port_of(first), .epoch = 1}};
    FakeSentinel two{{.port = port_of(first), .epoch = 1}};
    FakeSentinel newest{{.port = port_of(second), .epoch = 2}};
    DrivenTransport driven{{sentinel_uri({newest.place(), one.place(), two.place()})}, tries_often()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_EQ(driven.ups.back().run_id, "b");
    const std::size_t asked = one.count();
    ASSERT_TRUE(driven.poll_until([&] { return one.count() >= asked + 2; }));
    EXPECT_TRUE(driven.downs.empty());
    second.close_connections();
    ASSERT_TRUE(driven.poll_until([&] {
        static_cast<void>(driven.connect());
        return second.accepted() >= 2;
    }));
    EXPECT_EQ(first.accepted(), 0U);
}

// One sentinel names the master by its address, the other by its host name.
TEST(Sentinel, a_second_name_for_the_same_server_is_not_a_failover) {
    FakeNode master = master_node("a");
    FakeSentinel one{{.port = port_of(master), .epoch = 5, .run_id = "a"}};
    FakeSentinel two{{.host = "localhost", .port = port_of(master), .epoch = 5, .run_id = "a"}};
    DrivenTransport driven{{sentinel_uri({one.place(), two.place()})}, tries_often()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_TRUE(driven.poll_until([&] { return one.count() >= 2 && two.count() >= 2; }));
    EXPECT_TRUE(driven.downs.empty());
    EXPECT_EQ(master.accepted(), 1U);
    // After a fresh setup with the same epoch, a different server is still a different master.
    FakeNode other = master_node("b");
    one.say({.port = port_of(other), .epoch = 5, .run_id = "b"});
    two.say({.port = port_of(other), .epoch = 5, .run_id = "b"});
    EXPECT_TRUE(driven.poll_until([&] {
        static_cast<void>(driven.connect());
        return driven.ups.back().run_id == "b";
    }));
}

TEST(Sentinel, R29_commands_that_the_old_master_refused_are_tried_on_the_new_one) {
    FakeNode first = scripted_node(
        [](const Request& request) {
            if (!says(request, "INFO")) return agreeable_answer(request);
            return Answer{"-NOPERM this user has no permissions to run the 'info' command\r\n"};
        },
        Family::tcp);
    FakeNode second = master_node("b");
    FakeSentinel sentinel{{.port = port_of(first), .epoch = 1}};
    DrivenTransport driven{{sentinel_uri({sentinel.place()})}, tries_often()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_EQ(driven.ups.back().run_id, "");
    sentinel.say({.port = port_of(second), .epoch = 2});
    EXPECT_TRUE(driven.poll_until([&] {
        static_cast<void>(driven.connect());
        return driven.ups.back().run_id == "b";
    }));
}

// The first sentinel that a client asks may be partitioned together with the old master.
TEST(Sentinel, R25_a_master_is_accepted_if_a_majority_of_the_sentinels_names_it) {
    FakeNode first = master_node("a");
    FakeNode second = master_node("b");
    FakeSentinel behind{{.port = port_of(first), .epoch = 1}};
    FakeSentinel hung{{.is_silent = true}};
    FakeSentinel leader{{.port = port_of(second), .epoch = 2}};
    const std::string names[] = {behind.place(), hung.place(), leader.place()};
    for (std::size_t i = 0; i < 3; ++i) {
        DrivenTransport driven{{sentinel_uri({names[i], names[(i + 1) % 3], names[(i + 2) % 3]})}};
        ASSERT_TRUE(driven.comes_up()) << fault_of(driven);
        EXPECT_EQ(driven.ups.back().run_id, "b");
    }
    EXPECT_EQ(first.accepted(), 0U);
    hung.say({.port = port_of(second), .epoch = 2});
    const std::size_t asked = leader.count();
    DrivenTransport driven{{sentinel_uri({names[0], names[1], names[2]})}};
    ASSERT_TRUE(driven.comes_up());
    EXPECT_EQ(leader.count(), asked) << "two agreeing sentinels are enough, so the third must not be asked";
}

// The restarted sentinel counts from its own start, and is asked first.
TEST(Sentinel, R44_the_time_as_master_comes_from_the_sentinel_that_has_known_it_longest) {
    FakeNode master = master_node("a");
    FakeSentinel restarted{{.port = port_of(master), .epoch = 1, .since_ms = 10}};
    FakeSentinel other{{.port = port_of(master), .epoch = 1, .since_ms = 60'000}};
    DrivenTransport driven{{sentinel_uri({restarted.place(), other.place()})}};
    ASSERT_TRUE(driven.comes_up());
    EXPECT_EQ(driven.ups.back().uptime, 60s);
}

// Each question to the hung sentinel uses up part of the time that a call may have to wait.
TEST(Sentinel, a_hung_sentinel_is_asked_only_once_while_others_answer) {
    FakeNode master = master_node("a");
    FakeSentinel hung{{.is_silent = true}};
    FakeSentinel second{{.port = port_of(master)}};
    FakeSentinel third{{.port = port_of(master)}};
    DrivenTransport driven{{sentinel_uri({hung.place(), second.place(), third.place()})}};
    ASSERT_TRUE(driven.comes_up()) << fault_of(driven);
    EXPECT_TRUE(driven.poll_until([&] { return second.count() >= 4 && third.count() >= 4; }));
    EXPECT_EQ(hung.count(), 1U);
}

TEST(Sentinel, R25_a_subscription_follows_a_failover_too) {
    Followed node;
    node.driven.transport().listen("channel");
    ASSERT_TRUE(node.driven.poll_until([&] { return node.driven.transport().listening() == 1; }));
    node.fail_over();
    ASSERT_TRUE(node.driven.poll_until([&] { return node.second.count("SUBSCRIBE") == 1; }));
    ASSERT_TRUE(node.driven.poll_until([&] { return node.driven.transport().listening() == 1; }));
    EXPECT_EQ(node.first.connections(), 0U);
}

TEST(Sentinel, a_sentinel_that_closes_idle_connections_is_asked_on_a_new_one) {
    Followed node;
    ASSERT_TRUE(node.is_up_at_first());
    node.sentinel.node().close_connections();
    ASSERT_TRUE(eventually(patience, [&] { return node.driven.connect() != Sent::accepted; }));
    EXPECT_TRUE(node.driven.comes_up());
    EXPECT_EQ(node.first.accepted(), 1U);
    EXPECT_EQ(node.sentinel.node().accepted(), 2U);
}

TEST(Sentinel, an_answer_that_is_not_an_address_is_rejected) {
    for (const std::string& reply :
         {"*1\r\n" + bulk("h"), "*2\r\n" + bulk("") + bulk("1"), "*2\r\n" + bulk("h") + bulk("0"),
          "*2\r\n" + bulk("h") + bulk("65536"), "*2\r\n" + bulk("h h") + bulk("1"),
          std::string{"*2\r\n:1\r\n:2\r\n"}, "*2\r\n" + bulk(std::string(256, 'h')) + bulk("1"),
          std::string{":1\r\n"}}) {
        FakeNode sentinel = scripted_node([&](const Request&) { return Answer{reply}; }, Family::tcp);
        DrivenTransport driven{{sentinel_uri({sentinel.uri().substr(8)})}, waits_long()};
        EXPECT_FALSE(driven.comes_up());
        EXPECT_NE(fault_of(driven).find("not an address"), std::string::npos) << fault_of(driven);
    }
}

}  // namespace
}  // namespace redlock::test
