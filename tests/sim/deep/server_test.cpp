// SPDX-License-Identifier: Apache-2.0
// Compares the simulated server with a real one: their replies during login and to requests that they refuse.
#include "sim/deep/server.hpp"

#include <gtest/gtest.h>
#include <unistd.h>

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "sim/plan.hpp"
#include "support/eventually.hpp"
#include "support/redis_client.hpp"
#include "support/redis_server.hpp"
#include "support/socket.hpp"

namespace redlock::sim::deep {
namespace {

using Command = std::vector<std::string>;

/// Returns a reply's kind and error code. Numbers and status texts are kept verbatim.
std::string shape_of(const test::Reply& reply) {
    using Kind = test::Reply::Kind;
    switch (reply.kind) {
        case Kind::nil: return "nil";
        case Kind::status: return "+" + reply.text;
        case Kind::error: return "-" + reply.text.substr(0, reply.text.find(' '));
        case Kind::integer: return ":" + std::to_string(reply.integer);
        case Kind::string: return "text";
        case Kind::array: return "array of " + std::to_string(reply.elements.size());
    }
    return "?";
}
std::string shape_of(std::string_view bytes) {
    const std::string_view line = bytes.substr(0, bytes.find("\r\n"));
    switch (line[0]) {
        case '-': return std::string{line.substr(0, line.find(' '))};
        case '$': return line == "$-1" ? "nil" : "text";
        case '*': return "array of " + std::string{line.substr(1)};
        default: return std::string{line};
    }
}

/// A simulated server and a real one, with a connection to each.
class Pair {
   public:
    explicit Pair(Wiring how = {}, test::ServerOptions real = {},
                  Wiring::Denied denied = Wiring::Denied::nothing)
        : wiring{std::move(how)},
          server{node, wiring, denied, Server::Hides::nothing, now, Random{1, 1}},
          session{server.accept(0)},
          real_server{std::move(real)} {}

    [[nodiscard]] test::RedisClient connect() const {
        return test::RedisClient{test::Address::unix_path(real_server.socket_path())};
    }

    [[nodiscard]] std::string modelled(const Command& command) {
        const std::vector<std::string_view> words{command.begin(), command.end()};
        return server.answer(session, words).bytes;
    }

    /// Expects both servers to give the same reply to each command.
    void compare(test::RedisClient& client, const std::vector<Command>& commands) {
        for (const Command& command : commands) {
            const test::Reply reply = client.query(command);
            std::string wanted = shape_of(reply);
            std::string got = shape_of(modelled(command));
            if (command[0] == "CLIENT" && command[1] == "ID") wanted = got = wanted.substr(0, 1);
            EXPECT_EQ(got, wanted) << command[0] << " "
                                   << (command.size() > 1 ? command[1].substr(0, 20) : "")
                                   << "\nRedis: " << reply << "\nmodel: " << modelled(command);
        }
    }

    Instant now{0};
    SimNode node{0, Pace{}, now};
    Wiring wiring;
    Server server;
    Session session;
    test::RedisServer real_server;
};

const Command& load_release() {
    static const Command command{"SCRIPT", "LOAD", std::string{detail::text_of(detail::release_script)}};
    return command;
}
Command by_name(const detail::Script& script, const Command& rest) {
    Command command{"EVALSHA", std::string{detail::sha1_of(script)}};
    command.insert(command.end(), rest.begin(), rest.end());
    return command;
}
Command by_text(const detail::Script& script, const Command& rest) {
    Command command{"EVAL", std::string{text_of(script)}};
    command.insert(command.end(), rest.begin(), rest.end());
    return command;
}

const std::vector<Command>& login() {
    static const std::vector<Command> commands{
        {"INFO", "server"},
        {"INFO", "replication"},
        {"CLIENT", "ID"},
        {"CLIENT", "SETNAME", "billing"},
        {"SELECT", "1"},
        by_name(detail::release_script, {"0", "-"}),
        load_release(),
        by_name(detail::release_script, {"0", "-"}),
        {"EVAL", "return 1", "0", "-"},
    };
    return commands;
}
/// Acquires (with SET and with the script), extends and releases, on both missing and existing keys.
const std::vector<Command>& requests() {
    static const std::vector<Command> commands{
        {"SET", "red", "mine", "NX", "PX", "60000"},
        {"SET", "red", "mine", "NX", "PX", "60000"},
        by_text(detail::acquire_script, {"1", "blue", "mine", "60000"}),
        by_text(detail::extend_script, {"1", "red", "mine", "70000"}),
        by_text(detail::release_script, {"1", "red", "mine"}),
        by_text(detail::release_script, {"1", "blue", "mine"}),
    };
    return commands;
}

TEST(ServerAgainstRedis, a_login_gets_the_same_reply) {
    Pair both;
    auto client = both.connect();
    both.compare(client, {{"AUTH", "secret"}, {"AUTH", "user", "secret"}});
    both.compare(client, login());
    both.compare(client, requests());
    both.compare(client, {{"NONSENSE", "with", "arguments"}});
}

TEST(ServerAgainstRedis, info_has_the_same_fields) {
    Pair both;
    auto client = both.connect();
    for (const char* field : {"\r\nrun_id:", "\r\nuptime_in_seconds:"}) {
        EXPECT_NE(client.query({"INFO", "server"}).text.find(field), std::string::npos);
        EXPECT_NE(both.modelled({"INFO", "server"}).find(field), std::string::npos);
    }
    for (const bool is_replica : {false, true}) {
        const std::string role = is_replica ? "\r\nrole:slave\r\n" : "\r\nrole:master\r\n";
        if (is_replica) client.query({"REPLICAOF", "127.0.0.1", "1"});
        if (is_replica) both.node.demote(never);
        EXPECT_NE(client.query({"INFO", "replication"}).text.find(role), std::string::npos);
        EXPECT_NE(both.modelled({"INFO", "replication"}).find(role), std::string::npos);
    }
}

TEST(ServerAgainstRedis, a_promotion_looks_the_same_in_info) {
    Pair both;
    auto client = both.connect();
    const auto expect = [&](const char* line) {
        EXPECT_NE(client.query({"INFO", "replication"}).text.find(line), std::string::npos) << line;
        EXPECT_NE(both.modelled({"INFO", "replication"}).find(line), std::string::npos) << line;
    };
    expect("\nsecond_repl_offset:-1\r");
    client.query({"REPLICAOF", "127.0.0.1", std::to_string(test::free_port())});
    client.query({"REPLICAOF", "NO", "ONE"});
    both.node.demote(++both.now);
    expect("\nsecond_repl_offset:1\r");
    expect("\nrepl_backlog_active:0\r");
}

TEST(ServerAgainstRedis, a_client_that_has_not_logged_in_gets_the_same_errors) {
    for (const std::string user : {"", "worker"}) {
        test::ServerOptions options;
        if (user.empty()) options.password = "right";
        if (!user.empty()) options.users = {"worker on >right ~* &* +@all", "default off"};
        Pair both{Wiring{.user = user, .password = "right"}, options};
        auto client = both.connect();
        const auto auth = [&](const char* password) {
            return user.empty() ? Command{"AUTH", password} : Command{"AUTH", user, password};
        };
        both.compare(client, login());
        both.compare(client, requests());
        both.compare(client, {auth("wrong"), {"SELECT", "1"}, auth("right")});
        both.compare(client, login());
        both.compare(client, requests());
    }
}

TEST(ServerAgainstRedis, forbidden_commands_get_the_same_errors) {
    using Denied = Wiring::Denied;
    const std::vector<std::pair<Denied, const char*>> all{{Denied::client, "-client"},
                                                          {Denied::script_load, "-script"},
                                                          {Denied::evalsha, "-evalsha"},
                                                          {Denied::select, "-select"},
                                                          {Denied::scripts, "-eval -evalsha"}};
    for (const auto& [denied, rule] : all) {
        SCOPED_TRACE(rule);
        test::ServerOptions options;
        options.users = {"worker on >right ~* &* +@all " + std::string{rule}, "default off"};
        Pair both{Wiring{.user = "worker", .password = "right"}, options, denied};
        auto client = both.connect();
        both.compare(client, {{"AUTH", "worker", "right"}});
        both.compare(client, login());
        both.compare(client, requests());
    }
}

TEST(ServerAgainstRedis, a_replica_gives_the_same_errors) {
    Pair both;
    auto client = both.connect();
    client.query({"REPLICAOF", "127.0.0.1", "1"});
    both.node.demote(never);
    both.compare(client, login());
    both.compare(client, requests());
}

TEST(ServerAgainstRedis, a_server_without_enough_replicas_gives_the_same_errors) {
    Pair both;
    auto client = both.connect();
    client.query({"CONFIG", "SET", "min-replicas-to-write", "1"});
    both.server.refuse(Server::Refusal::no_replicas, never);
    both.compare(client, login());
    both.compare(client, requests());
}

TEST(ServerAgainstRedis, a_server_that_is_out_of_memory_gives_the_same_errors) {
    Pair both;
    auto client = both.connect();
    both.compare(client, {requests()[0], requests()[2]});
    client.query({"CONFIG", "SET", "maxmemory", "1"});
    both.server.refuse(Server::Refusal::out_of_memory, never);
    both.compare(client, login());
    both.compare(client, {{"SELECT", "0"}});
    both.compare(client, {requests()[0], requests()[2], requests()[3], requests()[4]});
}

TEST(ServerAgainstRedis, a_server_that_is_busy_with_a_script_gives_the_same_errors) {
    Pair both;
    auto client = both.connect();
    auto busy = both.connect();
    client.query({"CONFIG", "SET", "lua-time-limit", "1"});
    std::jthread script{[&] { static_cast<void>(busy.query({"EVAL", "while true do end", "0"})); }};
    ASSERT_TRUE(test::eventually(test::patience, [&] { return client.query({"GET", "x"}).is_error(); }));
    both.server.refuse(Server::Refusal::busy, never);
    both.compare(client, login());
    both.compare(client, requests());
    client.query({"SCRIPT", "KILL"});
}

TEST(ServerAgainstRedis, a_rejected_client_gets_the_same_error) {
    test::RedisServer server;
    server.query({"CONFIG", "SET", "maxclients", "1"});
    const test::FileDescriptor client = test::connect_to(test::Address::unix_path(server.socket_path()));
    std::string heard;
    char letter = 0;
    const bool has_reply = test::eventually(test::patience, [&] {
        while (::read(client.get(), &letter, 1) == 1) heard.push_back(letter);
        return heard.ends_with("\r\n");
    });
    EXPECT_TRUE(has_reply);
    EXPECT_EQ(heard, "-ERR max number of clients reached\r\n");
}

}  // namespace
}  // namespace redlock::sim::deep
