// SPDX-License-Identifier: Apache-2.0
// Tests when a node is retried: what ends the backoff, and what makes it grow (R22).
#include <atomic>

#include "integration/connection_parts.hpp"
#include "integration/fixture.hpp"

namespace redlock::test {
namespace {

using redlock::detail::Sent;

// The default backoff starts at 10 ms and doubles: attempts at 0, 10, 30, 70, 150, 310 and 630 ms, or at most
// twice as often.
constexpr std::size_t a_few = 14;

// Accepts the login and closes the connection at any other request, after an optional reply.
FakeNode hanging_up(const std::string& last_reply = {}) {
    return scripted_node([last_reply](const Request& request) {
        return says(request, "SET") ? Answer{last_reply, true} : agreeable_answer(request);
    });
}

TEST(ConnectionBackoff, R22_a_login_does_not_reset_the_backoff) {
    const FakeNode node = hanging_up();
    DrivenTransport driven{{node.uri()}};
    driven.poll_for(1s, [&] { static_cast<void>(driven.send({"SET", "name", "token"})); });
    EXPECT_GT(driven.ups.size(), 1U);
    EXPECT_LE(node.accepted(), a_few);
}

TEST(ConnectionBackoff, R22_an_answered_request_resets_the_backoff_only_for_its_own_connection) {
    FakeNode node = agreeable_node();
    DrivenTransport driven{{node.uri()}, waits_long()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_TRUE(driven.is_answered({"SET", "name", "token"}));
    node.close_connections();
    ASSERT_TRUE(driven.poll_until([&] { return driven.downs.size() == 1; }));
    EXPECT_EQ(driven.connect(), Sent::connecting)
        << "the last connection answered a request, so there is no backoff";
    EXPECT_TRUE(driven.transport().may_connect_soon(0));
    ASSERT_TRUE(driven.poll_until([&] { return driven.ups.size() == 2; }));
    node.close_connections();
    ASSERT_TRUE(driven.poll_until([&] { return driven.downs.size() == 2; }));
    EXPECT_EQ(driven.connect(), Sent::down)
        << "the second connection answered nothing, so the backoff applies";
}

TEST(ConnectionBackoff, R22_an_answer_does_not_reset_the_backoff_if_the_node_keeps_hanging_up) {
    const FakeNode node = scripted_node(
        [](const Request& request) { return Answer{agreeable_answer(request).bytes, says(request, "SET")}; });
    DrivenTransport driven{{node.uri()}};
    driven.poll_for(1s, [&] { static_cast<void>(driven.send({"SET", "name", "token"})); });
    EXPECT_GT(driven.replies.size(), 1U);
    EXPECT_LE(node.accepted(), a_few + 4);
}

// A replica answers what only reads. If the client may not run INFO, it learns the role from the next write.
TEST(ConnectionBackoff, R22_an_answer_does_not_reset_the_backoff_if_the_client_keeps_dropping_the_node) {
    const FakeNode node = agreeable_node();
    DrivenTransport driven{{node.uri()}};
    std::size_t drops = 0;
    driven.poll_for(1s, [&] {
        if (driven.replies.size() > drops) {
            drops = driven.replies.size();
            driven.transport().drop(0, {Vote::refused, "READONLY"});
        }
        static_cast<void>(driven.send({"GET", "name"}));
    });
    EXPECT_GT(drops, 1U);
    EXPECT_LE(node.accepted(), a_few + 4);
}

TEST(ConnectionBackoff, R22_an_error_reply_does_not_reset_the_backoff) {
    for (const std::string error :
         {"-READONLY You can't write against a read only replica.", "-MOVED 1 a:1",
          "-NOAUTH Authentication required.", "-DENIED no", "-ERR rate limit exceeded"}) {
        const FakeNode node = hanging_up(error + "\r\n");
        DrivenTransport driven{{node.uri()}, waits_long()};
        ASSERT_TRUE(driven.comes_up());
        ASSERT_TRUE(driven.is_answered({"SET", "name", "token"}));
        ASSERT_TRUE(driven.poll_until([&] { return driven.downs.size() == 1; }));
        EXPECT_EQ(driven.connect(), Sent::down) << error;
    }
}

// The call that finds the connection closed gets no event. Calls must not each open a new connection.
TEST(ConnectionBackoff, R22_an_immediate_close_is_not_mistaken_for_an_idle_timeout) {
    FakeNode node = agreeable_node();
    DrivenTransport driven{{node.uri()}, waits_long()};
    ASSERT_TRUE(driven.comes_up());
    node.close_connections();
    ASSERT_TRUE(eventually(patience, [&] { return driven.connect() != Sent::accepted; }))
        << "the close must be noticed without poll()";
    EXPECT_EQ(driven.connect(), Sent::down);
    EXPECT_EQ(node.accepted(), 1U);
}

TEST(ConnectionBackoff, R22_a_working_connection_that_is_closed_while_idle_is_replaced_at_once) {
    FakeNode node = agreeable_node();
    DrivenTransport driven{{node.uri()}, waits_long()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_TRUE(driven.is_answered({"SET", "name", "token"}));
    node.close_connections();
    ASSERT_TRUE(eventually(patience, [&] { return driven.connect() != Sent::accepted; }))
        << "the close must be noticed without poll()";
    EXPECT_EQ(driven.connect(), Sent::connecting);
    EXPECT_TRUE(driven.transport().may_connect_soon(0));
}

TEST(ConnectionBackoff, R22_a_connect_is_waited_for_again_after_the_reconnect_delay) {
    const FakeNode node = hanging_up();
    DrivenTransport driven{{node.uri()}, tries_often()};
    EXPECT_FALSE(driven.transport().may_connect_soon(0)) << "no connect is in progress";
    ASSERT_EQ(driven.connect(), Sent::connecting);
    EXPECT_TRUE(driven.transport().may_connect_soon(0)) << "the first connect must be waited for";
    ASSERT_TRUE(driven.poll_until([&] { return driven.ups.size() == 1; }));
    EXPECT_FALSE(driven.transport().may_connect_soon(0)) << "the connection is already up";
    ASSERT_EQ(driven.send({"SET", "name", "token"}), Sent::accepted);
    ASSERT_TRUE(driven.poll_until([&] { return driven.downs.size() == 1; }));
    ASSERT_TRUE(eventually(patience, [&] { return driven.connect() == Sent::connecting; }));
    EXPECT_TRUE(driven.transport().may_connect_soon(0)) << "the node may have recovered since";
}

TEST(ConnectionBackoff, R22_a_timeout_counts_for_as_long_as_it_took) {
    const redlock::detail::SteadyTime failed{1h};
    redlock::detail::Backoff backoff{10ms, 2s, failed};
    backoff.grow(failed, 1s);
    EXPECT_FALSE(backoff.is_clear(failed + 900ms));
    EXPECT_TRUE(backoff.is_clear(failed + 1100ms));
}

TEST(ConnectionBackoff, R22_a_connect_right_after_a_timeout_is_not_waited_for) {
    const FakeNode node = scripted_node([](const Request& /*request*/) { return Answer{}; });
    DrivenTransport driven{{node.uri()}, {.connect_timeout = 1s}};
    ASSERT_EQ(driven.connect(), Sent::connecting);
    ASSERT_TRUE(driven.poll_until([&] { return driven.downs.size() == 1; }));
    ASSERT_TRUE(eventually(patience, [&] { return driven.connect() == Sent::connecting; }));
    EXPECT_FALSE(driven.transport().may_connect_soon(0));
}

TEST(ConnectionBackoff, R22_a_subscription_that_is_closed_right_away_is_retried_less_and_less_often) {
    const FakeNode node = scripted_node([](const Request& request) {
        Answer answer = agreeable_answer(request);
        answer.then_close = says(request, "SUBSCRIBE");
        return answer;
    });
    DrivenTransport driven{{node.uri()}};
    driven.transport().listen("channel");
    driven.poll_for(1s);
    EXPECT_GT(node.count("SUBSCRIBE"), 1U);
    EXPECT_LE(node.accepted(), a_few);
}

TEST(ConnectionBackoff, R22_poll_reconnects_by_itself_while_keep_trying_is_set) {
    std::atomic<bool> is_well{false};
    const FakeNode node = scripted_node(
        [&](const Request& request) { return is_well ? agreeable_answer(request) : Answer{"", true}; });
    DrivenTransport driven{{node.uri()}, tries_often()};
    ASSERT_EQ(driven.connect(), Sent::connecting);
    driven.poll_for(100ms);
    EXPECT_EQ(node.accepted(), 1U) << "must not reconnect before keep_trying() is called";
    driven.transport().keep_trying(0, true);
    EXPECT_TRUE(driven.poll_until([&] { return node.accepted() >= 3; }));
    is_well = true;
    EXPECT_TRUE(driven.poll_until([&] { return driven.ups.size() == 1; }));
    driven.transport().keep_trying(0, false);
}

TEST(ConnectionBackoff, R22_poll_waits_no_longer_than_until_the_next_try) {
    const FakeNode node = closing_node();
    DrivenTransport driven{{node.uri()}, tries_often()};
    driven.transport().keep_trying(0, true);
    const auto before = std::chrono::steady_clock::now();
    for (int i = 0; node.accepted() < 3 && i < 20; ++i) driven.poll(5s);
    EXPECT_EQ(node.accepted(), 3U);
    EXPECT_LT(std::chrono::steady_clock::now() - before, 5s);
}

TEST(ConnectionBackoff, R29_a_dropped_connection_reports_why_delivers_nothing_and_reconnects_after_backoff) {
    FakeNode node = agreeable_node();
    DrivenTransport driven{{node.uri()}, waits_long()};
    driven.when_up = [&] { driven.transport().drop(0, {Vote::refused, "it is a replica, not a master"}); };
    ASSERT_TRUE(driven.comes_up());
    driven.poll_for(20ms);
    EXPECT_TRUE(driven.downs.empty());
    EXPECT_EQ(driven.connect(), Sent::down);
    EXPECT_EQ(driven.transport().fault(0).text, "it is a replica, not a master");
    EXPECT_TRUE(eventually(patience, [&] { return node.connections() == 0; }));
}

// Without a backoff, the client would reconnect in a tight loop.
TEST(ConnectionBackoff, R22_the_backoff_applies_to_a_node_that_answers_only_TIME) {
    FakeNode node = scripted_node([](const Request& request) -> Answer {
        if (request[0] == "TIME") return "*2\r\n$10\r\n1750000000\r\n$1\r\n0\r\n";
        const bool is_of_lock = request[0].starts_with("EVAL") && request.size() > 2 && request[2] != "0";
        if (is_of_lock) return "-NOPERM this user has no permissions to run the 'eval' command\r\n";
        return agreeable_answer(request);
    });
    Options options = patient();
    options.reconnect_min = 1ms;
    options.reconnect_max = 1h;
    Redlock locks{{node.uri()}, options};
    // The backoff doubles each time. If it did not grow, there would be hundreds of connections.
    const auto end = std::chrono::steady_clock::now() + 500ms;
    while (std::chrono::steady_clock::now() < end) EXPECT_FALSE(got(locks.try_lock("name", 60s)));
    EXPECT_LT(node.accepted(), 30U);
    EXPECT_GE(node.count("TIME"), 1U);
}

TEST(ConnectionBackoff, R22_a_node_that_answers_TIME_and_hangs_up_is_not_tried_again_at_once) {
    FakeNode node = scripted_node([](const Request& request) -> Answer {
        if (request[0] == "TIME") return "*2\r\n$10\r\n1750000000\r\n$1\r\n0\r\n";
        const bool is_of_lock = request[0].starts_with("EVAL") && request.size() > 2 && request[2] != "0" &&
                                !is_about_mark(request);
        return is_of_lock ? Answer{{}, true} : agreeable_answer(request);
    });
    Options options = patient();
    options.reconnect_min = options.reconnect_max = 1h;
    Redlock locks{{node.uri()}, options};
    for (int call = 0; call < 3; ++call) EXPECT_FALSE(got(locks.try_lock("name", 60s)));
    EXPECT_EQ(node.accepted(), 1U);
    EXPECT_GE(node.count("TIME"), 1U);
}

// Until the release arrives, the next holder cannot restore its key on that node.
TEST(ConnectionBackoff, R64_a_pending_release_reconnects_at_the_pace_of_the_watch) {
    std::atomic<bool> is_down{false};
    const FakeNode node = scripted_node(
        [&](const Request& request) { return is_down ? Answer{{}, true} : agreeable_answer(request); });
    Options options = patient();
    options.reconnect_max = 1h;
    options.watch_interval = 20ms;
    options.fencing = false;
    Redlock locks{{node.uri()}, options};
    Lock lock = locks.try_lock("name", 10min).value();
    is_down = true;
    EXPECT_FALSE(lock.unlock());
    EXPECT_TRUE(eventually(patience, [&] { return node.accepted() > 2 * a_few; }));
}

}  // namespace
}  // namespace redlock::test
