// SPDX-License-Identifier: Apache-2.0
// A node's replies at login, and what follows from them (R29, R31).
#include <atomic>

#include "integration/connection_parts.hpp"
#include "redlock/detail/transport/login.hpp"
#include "redlock/detail/transport/wire.hpp"

namespace redlock::test {
namespace {

using redlock::detail::Scripts;

// An agreeable node that answers one request with an error: "INFO", or "CLIENT ID".
FakeNode objecting_to(const std::string& question, const std::string& error,
                      std::atomic<int>* times = nullptr) {
    return scripted_node([=](const Request& request) -> Answer {
        const auto space = question.find(' ');
        const bool is_it = says(request, question.substr(0, space),
                                space == std::string::npos ? std::string{} : question.substr(space + 1));
        if (!is_it || (times != nullptr && (*times)-- <= 0)) return agreeable_answer(request);
        return error + "\r\n";
    });
}

TEST(ConnectionLogin, R29_a_transient_error_fails_the_login_which_is_then_retried) {
    for (const std::string question : {"INFO", "CLIENT ID", "CLIENT SETNAME", "SCRIPT", "EVALSHA", "EVAL"}) {
        for (const std::string text :
             {"BUSY Redis is busy running a script.", "LOADING Redis is loading the dataset in memory",
              "MASTERDOWN Link with MASTER is down", "TRYAGAIN later", "NOAUTH Authentication required.",
              "DENIED Redis is running in protected mode", "SOMETHING new"}) {
            std::atomic<int> times{1};
            const FakeNode node = objecting_to(question, "-" + text, &times);
            DrivenTransport driven{{node.uri()}, tries_often()};
            driven.transport().keep_trying(0, true);
            ASSERT_TRUE(driven.poll_until([&] { return !driven.ups.empty(); })) << question << ": " << text;
            ASSERT_EQ(driven.downs.size(), 1U) << question << ": " << text;
            EXPECT_EQ(driven.downs[0].vote, Vote::refused);
            EXPECT_EQ(driven.downs[0].text, text);
            EXPECT_EQ(driven.ups[0].run_id, std::string(40, 'f'));
            EXPECT_EQ(driven.ups[0].scripts, Scripts::by_name);
        }
    }
}

TEST(ConnectionLogin, R29_a_node_is_used_even_if_it_forbids_the_optional_commands) {
    for (const std::string question : {"INFO", "CLIENT ID", "CLIENT SETNAME", "SCRIPT"}) {
        for (const std::string error :
             {"-NOPERM this user has no permissions", "-ERR unknown command", "-invalid request"}) {
            const FakeNode node = objecting_to(question, error);
            DrivenTransport driven{{node.uri()}, waits_long()};
            EXPECT_TRUE(driven.comes_up()) << question << ": " << error;
            EXPECT_EQ(node.accepted(), 1U);
        }
    }
}

// ---- the last reply before the connection ends ---------------------------------------------------------

const std::vector<std::string>& last_replies() {
    static const std::vector<std::string> list{"ERR max number of clients reached",
                                               "DENIED Redis is running in protected mode"};
    return list;
}

// The node's URI without a password and with one.
std::vector<std::string> uris_of(const FakeNode& node) {
    std::string with_password = node.uri();
    with_password.insert(with_password.find("://") + 3, ":secret@");
    return {node.uri(), with_password};
}

void expect_text(const std::string& uri, const std::string& text) {
    for (int i = 0; i < 10; ++i) {  // the end of the connection races with our login
        DrivenTransport driven{{uri}, waits_long()};
        ASSERT_FALSE(driven.comes_up());
        ASSERT_EQ(driven.downs.size(), 1U);
        EXPECT_EQ(driven.downs[0].vote, Vote::refused) << uri;
        EXPECT_EQ(driven.downs[0].text, text) << uri;
    }
}

TEST(ConnectionLogin, R29_an_error_sent_before_hanging_up_is_reported_as_the_reason) {
    for (const Family family : {Family::unix_socket, Family::tcp}) {
        for (const std::string& text : last_replies()) {
            FakeNode::Behaviour behaviour;
            behaviour.close_at_once = true;
            behaviour.greeting = "-" + text + "\r\n";
            const FakeNode node{behaviour, family};
            for (const std::string& uri : uris_of(node)) expect_text(uri, text);
        }
    }
}

TEST(ConnectionLogin, R29_an_error_before_hanging_up_is_reported_for_any_login_command) {
    for (const Family family : {Family::unix_socket, Family::tcp}) {
        for (const std::string& text : last_replies()) {
            for (const std::string question : {"INFO", "CLIENT", "SCRIPT"}) {
                if (question == "SCRIPT" && text.starts_with("ERR")) continue;  // login succeeds
                const FakeNode node = scripted_node(
                    [&](const Request& request) {
                        return says(request, question) ? Answer{"-" + text + "\r\n", true}
                                                       : agreeable_answer(request);
                    },
                    family);
                for (const std::string& uri : uris_of(node)) expect_text(uri, text);
            }
        }
    }
}

TEST(ConnectionLogin, R29_an_error_before_hanging_up_is_reported_even_if_the_login_sends_nothing) {
    for (const std::string& text : last_replies()) {
        FakeNode::Behaviour behaviour;
        behaviour.close_at_once = true;
        behaviour.greeting = "-" + text + "\r\n";
        const FakeNode node{behaviour};
        Options options = waits_long();
        options.ask_nodes = false;
        DrivenTransport driven{{node.uri()}, options};
        ASSERT_TRUE(driven.comes_up());
        driven.send({"PING"});
        ASSERT_TRUE(driven.poll_until([&] { return !driven.downs.empty(); }));
        EXPECT_EQ(driven.downs[0].text, text);
    }
}

// The login succeeded, so a request that was refused back then does not explain a much later disconnect.
TEST(ConnectionLogin, R29_a_request_that_was_refused_is_no_reason_to_hang_up) {
    const FakeNode node = scripted_node([](const Request& request) {
        if (says(request, "QUIT")) return Answer{"", true};
        return says(request, "PING") ? Answer{"-MISCONF no disk\r\n"} : agreeable_answer(request);
    });
    for (const bool ask_nodes : {true, false}) {
        Options options = waits_long();
        options.ask_nodes = ask_nodes;
        DrivenTransport driven{{node.uri()}, options};
        ASSERT_TRUE(driven.comes_up());
        // If the login asked nothing, the first reply may say that the server accepts no more clients.
        if (!ask_nodes) {
            ASSERT_TRUE(driven.is_answered({"PING"}));
        }
        ASSERT_TRUE(driven.is_answered({"PING"}));
        driven.send({"QUIT"});
        ASSERT_TRUE(driven.poll_until([&] { return !driven.downs.empty(); }));
        EXPECT_EQ(driven.downs[0].text, "the node closed the connection") << ask_nodes;
    }
}

TEST(ConnectionLogin, R29_an_empty_error_still_gives_a_reason) {
    const FakeNode node = scripted_node([](const Request& request) {
        return says(request, "INFO") ? Answer{"-\r\n"} : agreeable_answer(request);
    });
    DrivenTransport driven{{node.uri()}, tries_often()};
    ASSERT_FALSE(driven.comes_up());
    EXPECT_EQ(driven.downs.at(0).vote, Vote::refused);
    EXPECT_EQ(driven.downs[0].text, "an error without a message");
}

TEST(ConnectionLogin, R29_an_unsolicited_error_after_the_login_is_reported_as_the_reason) {
    for (const bool is_polled : {true, false}) {
        FakeNode node = agreeable_node();
        DrivenTransport driven{{node.uri()}, waits_long()};
        ASSERT_TRUE(driven.comes_up());
        ASSERT_TRUE(driven.is_answered({"PING"})) << "the PING waits out the requests that follow the login";
        node.push("-ERR idle for too long\r\n");
        node.close_connections();
        const auto has_noticed = [&] { return driven.connect() != redlock::detail::Sent::accepted; };
        if (is_polled) {
            ASSERT_TRUE(driven.poll_until([&] { return !driven.downs.empty(); }));
            EXPECT_EQ(driven.downs[0].text, "ERR idle for too long");
        } else {
            ASSERT_TRUE(eventually(patience, has_noticed));
        }
        EXPECT_EQ(driven.transport().fault(0).vote, Vote::refused);
        EXPECT_EQ(driven.transport().fault(0).text, "ERR idle for too long");
    }
}

TEST(ConnectionLogin, R31_a_server_error_is_shortened_and_does_not_reveal_user_or_password) {
    const FakeNode node = scripted_node([](const Request& request) -> Answer {
        if (!says(request, "AUTH")) return agreeable_answer(request);
        return {"-ERR no '" + request[1] + "' with '" + request[2] + "' " + std::string(1000, 'x') + "\r\n",
                true};
    });
    std::string uri = node.uri();
    uri.insert(uri.find("://") + 3, "somebody:correct-horse@");
    DrivenTransport driven{{uri}, waits_long()};
    ASSERT_FALSE(driven.comes_up());
    ASSERT_EQ(driven.downs.size(), 1U);
    EXPECT_TRUE(driven.downs[0].text.starts_with("ERR no ")) << driven.downs[0].text;
    EXPECT_EQ(driven.downs[0].text.find("horse"), std::string::npos) << driven.downs[0].text;
    EXPECT_EQ(driven.downs[0].text.find("somebody"), std::string::npos) << driven.downs[0].text;
    EXPECT_LE(driven.downs[0].text.size(), 256U);
}

// ---- scripts -------------------------------------------------------------------------------------------

// Returns what the login learns about scripts from a node that gives these replies to EVALSHA and EVAL.
redlock::detail::NodeInfo info_where(const std::string& evalsha, const std::string& eval) {
    const FakeNode node = agreeable_node({{"EVALSHA", evalsha + "\r\n"}, {"EVAL", eval + "\r\n"}});
    DrivenTransport driven{{node.uri()}, waits_long()};
    EXPECT_TRUE(driven.comes_up()) << evalsha << " " << eval;
    return driven.ups.empty() ? redlock::detail::NodeInfo{} : driven.ups[0];
}

TEST(ConnectionLogin, detects_how_scripts_can_be_run) {
    const std::string no = "-NOPERM this user has no permissions to run the command";
    const std::string unknown =
        "-ERR unknown command `EVAL`, with args beginning with: `return 1`, `0`, `-`, ";
    EXPECT_EQ(info_where(":1", ":1").scripts, Scripts::by_name);
    EXPECT_EQ(info_where("-NOSCRIPT No matching script.", ":1").scripts, Scripts::by_name);
    EXPECT_EQ(info_where("-OOM command not allowed", "-OOM command not allowed").scripts, Scripts::by_name);
    EXPECT_EQ(info_where(":1", no).scripts, Scripts::by_name);
    EXPECT_EQ(info_where(no, ":1").scripts, Scripts::by_text);
    EXPECT_EQ(info_where(unknown, ":1").scripts, Scripts::by_text);
    EXPECT_EQ(info_where(unknown, unknown).scripts, Scripts::never);
    EXPECT_EQ(info_where(no, no).scripts, Scripts::never);
    EXPECT_EQ(info_where(no, no).scripts_refusal, no.substr(1));
    const std::string about_keys = "-ERR at least one key is needed";
    EXPECT_EQ(info_where(about_keys, about_keys).scripts, Scripts::by_name)
        << "this error does not apply to our scripts, which have keys";
}

// A proxy or a security filter may close the connection when it sees a script.
TEST(ConnectionLogin, a_node_that_hangs_up_on_scripts_is_not_asked_about_them_again_and_is_used_at_once) {
    for (const std::string question : {"SCRIPT", "EVALSHA", "EVAL"}) {
        FakeNode node = scripted_node([&](const Request& request) {
            return says(request, question) ? Answer{"", true} : agreeable_answer(request);
        });
        DrivenTransport driven{{node.uri()}, waits_long()};
        ASSERT_TRUE(driven.comes_up()) << question;
        EXPECT_TRUE(driven.downs.empty());
        EXPECT_EQ(driven.ups[0].scripts, Scripts::by_name);
        EXPECT_EQ(node.accepted(), 2U);
        ASSERT_TRUE(driven.is_answered({"SET", "name", "token"}));
        node.close_connections();
        ASSERT_TRUE(driven.poll_until([&] { return driven.downs.size() == 1; }));
        ASSERT_TRUE(driven.comes_up());
        EXPECT_EQ(node.accepted(), 3U) << "must remember that the node hangs up on scripts";
    }
}

// ---- bounds --------------------------------------------------------------------------------------------

// A host name may resolve to one server, then another, then the first again. Requests that still wait on the
// first connection must not run later.
TEST(ConnectionLogin, R20_the_connection_to_each_server_process_is_remembered) {
    redlock::detail::FormerConnections former;
    EXPECT_TRUE(former.empty());
    former.add({7, "one"});
    former.add({8, "two"});
    EXPECT_EQ(former.id_at("one"), 7);
    EXPECT_EQ(former.id_at("two"), 8);
    EXPECT_TRUE(former.was_last_at("two"));
    former.add({9, "one"});
    EXPECT_EQ(former.id_at("one"), 9);
    EXPECT_TRUE(former.was_last_at("one"));
    for (int i = 0; i < 100; ++i) former.add({100 + i, std::to_string(i)});
    EXPECT_EQ(former.id_at("one"), std::nullopt) << "old ids are forgotten";
    former.add({1, ""});
    EXPECT_EQ(former.id_at(""), std::nullopt) << "an empty run id identifies no server process";
}

TEST(ConnectionLogin, a_request_is_sent_completely_despite_partial_writes) {
    const FakeNode node = agreeable_node();
    DrivenTransport driven{{node.uri()}, waits_long()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_TRUE(driven.is_answered({"SET", std::string(std::size_t{4} << 20U, 'x'), "token"}));
}

// The limits apply to each reply, however long the connection lasts.
TEST(ConnectionLogin, any_number_of_replies_is_read) {
    redlock::detail::ReplyReader reader;
    const redisReply* reply = nullptr;
    std::string error;
    const std::string bytes = "$1000\r\n" + std::string(1000, 'x') + "\r\n*2\r\n:1\r\n:2\r\n";
    for (int i = 0; i < 5000; ++i) {
        reader.feed(bytes);
        ASSERT_EQ(reader.next(reply, error), redlock::detail::ReplyReader::Next::reply) << i << ": " << error;
        ASSERT_EQ(reader.next(reply, error), redlock::detail::ReplyReader::Next::reply) << i << ": " << error;
        ASSERT_EQ(reader.next(reply, error), redlock::detail::ReplyReader::Next::none) << i;
    }
}

TEST(ConnectionLogin, a_reply_with_more_elements_than_any_of_ours_is_refused) {
    for (const std::string reply :
         {"*100000000\r\n", "*2\r\n:1\r\n*100000000\r\n", "*2\r\n*8192\r\n*8192\r\n*8192\r\n"}) {
        for (const std::string question : {"SET", "INFO"}) {
            const FakeNode node = agreeable_node({{question, reply}});
            DrivenTransport driven{{node.uri()}, waits_long()};
            if (question == "SET") {
                ASSERT_TRUE(driven.comes_up());
                ASSERT_EQ(driven.send({"SET", "name", "token"}), redlock::detail::Sent::accepted);
            }
            static_cast<void>(driven.connect());
            ASSERT_TRUE(driven.poll_until([&] { return !driven.downs.empty(); }));
            EXPECT_EQ(driven.downs[0].vote, Vote::refused);
            EXPECT_NE(driven.downs[0].text.find("too many elements"), std::string::npos)
                << driven.downs[0].text;
        }
    }
}

TEST(ConnectionLogin, our_largest_reply_is_accepted_any_number_of_times) {
    std::string reply = "*1025\r\n";
    for (int i = 0; i < 1025; ++i) reply += ":9007199254740991\r\n";
    const FakeNode node = agreeable_node({{"SET", reply}});
    DrivenTransport driven{{node.uri()}, waits_long()};
    ASSERT_TRUE(driven.comes_up());
    for (int i = 0; i < 20; ++i) ASSERT_TRUE(driven.is_answered({"SET", "name", "token"}));
}

}  // namespace
}  // namespace redlock::test
