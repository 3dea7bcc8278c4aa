// SPDX-License-Identifier: Apache-2.0
// Runs the call sites in sites/, and the programs of the guide.
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "c/fixture.hpp"
#include "redlock/redlock.hpp"
#include "support/child_process.hpp"
#include "support/cluster.hpp"
#include "support/posix.hpp"
#include "support/socket.hpp"
#include "support/variables.hpp"

namespace redlock::test {
namespace {

class Program {
   public:
    Program(const std::string& name, std::vector<std::string> arguments) {
        arguments.insert(arguments.begin(), REDLOCK_C_PROGRAMS "/" + name);
        process_.start({.arguments = arguments, .output_file = folder_.file("output")});
    }

    [[nodiscard]] pid_t pid() const { return process_.pid(); }
    [[nodiscard]] bool runs() { return process_.running(); }

    // Waits for its end, and returns "exit 0: " or "signal 6: " and its output.
    [[nodiscard]] std::string end() {
        if (!eventually(2 * patience, [&] { return !runs(); })) return "it still runs";
        const int status = process_.status().value_or(-1);
        std::ifstream file{folder_.file("output")};
        return (WIFEXITED(status) ? "exit " + std::to_string(WEXITSTATUS(status))
                                  : "signal " + std::to_string(WTERMSIG(status))) +
               ": " + std::string{std::istreambuf_iterator<char>{file}, {}};
    }

   private:
    TemporaryDirectory folder_;
    ChildProcess process_;
};

using ::testing::StartsWith;

struct CSites : ::testing::TestWithParam<std::size_t> {
    CSites() {
        for (const std::string& uri : servers.uris()) nodes += (nodes.empty() ? "" : ",") + uri;
    }

    // All three must keep out until `release` is called.
    template <class Release>
    void expect_excluded_until(const Release& release) {
        Program loop{"site_loop", {"nodes", nodes}};
        Program mutex{"site_mutex", {"nodes", nodes}};
        EXPECT_THAT((Program{"site_callbacks", {"nodes", nodes}}.end()),
                    StartsWith("exit 1: contended: 'row:1'"));
        EXPECT_TRUE(eventually(patience, [&] {
            return servers[0]
                       .query({"EXISTS", "{lock:7}:redlock-queue", "{registry}:redlock-queue"})
                       .number() == 2;
        }));
        EXPECT_TRUE(loop.runs() && mutex.runs());
        release();
        EXPECT_THAT(loop.end(), StartsWith("exit 0: user 7, fencing token "));
        EXPECT_EQ(mutex.end(), "exit 0: 200 turns, 0 overlaps\n");
        EXPECT_THAT((Program{"site_callbacks", {"nodes", nodes}}.end()), StartsWith("exit 0: a misspelt"));
    }

    Cluster servers{GetParam(), {.append_only = true}};  // or the programs print a warning
    std::string nodes;
    const std::vector<std::string> names{"lock:7", "registry", "row:1"};
};

TEST_P(CSites, they_wait_for_a_cxx20_client) {
    Redlock locks{nodes, {.quorum_timeout = 5s}};
    auto held = locks.try_lock(names, 60s);
    ASSERT_TRUE(held);
    expect_excluded_until([&] { EXPECT_TRUE(held->unlock()); });
}

TEST_P(CSites, they_wait_for_set_nx) {
    for (RedisServer& server : servers) {
        for (const std::string& name : names) server.query({"SET", name, "old", "NX", "PX", "60000"});
    }
    expect_excluded_until([&] {
        for (RedisServer& server : servers) server.query({"DEL", names[0], names[1], names[2]});
    });
}

INSTANTIATE_TEST_SUITE_P(Servers, CSites, ::testing::Values(1U, 3U));

TEST(CExamples, they_lock_a_server_that_has_just_started_or_say_why_not) {
    const RedisServer fresh{{.tcp = true}};
    const RedisServer guarded{{.password = "secret"}};
    Program of_c{"orders_c", {"127.0.0.1:" + std::to_string(fresh.port())}};
    Program of_cxx11{"orders_cxx11", {fresh.socket_path()}};
    for (const char* const name : {"orders_c", "orders_cxx11"}) {
        EXPECT_THAT((Program{name, {guarded.socket_path()}}.end()),
                    ::testing::AllOf(StartsWith("exit 1: "), HasSubstr("login_refused: 'orders/42'")));
        EXPECT_EQ((Program{name, {""}}.end()), "exit 1: the setting host is empty\n");
    }
    for (Program* const program : {&of_c, &of_cxx11}) {
        EXPECT_THAT(program->end(),
                    ::testing::AllOf(StartsWith("exit 0: "), HasSubstr("ships with the fencing")));
    }
}

// One request to the example `sessions`.
class Visit {
   public:
    Visit(std::uint16_t port, const std::string& lines) {
        EXPECT_TRUE(eventually(
            patience, [&] { return (socket_ = connect_to(Address::loopback(port))) && send(lines); }));
    }

    bool send(const std::string& lines) {
        return ::send(socket_.get(), lines.data(), lines.size(), MSG_NOSIGNAL) > 0;
    }

    [[nodiscard]] std::string answer() {
        std::array<char, 8> text{};
        EXPECT_TRUE(eventually(patience, [&] { return ::read(socket_.get(), text.data(), 3) > 0; }));
        return text.data();
    }

   private:
    FileDescriptor socket_;
};

TEST(CExamples, a_forking_server_takes_the_session_from_a_hung_worker_and_fails_fast_without_Redis) {
    RedisServer redis;
    const Variables variables{{{"REDLOCK_NODES", redis.uri()}}};
    const std::uint16_t port = free_port();
    Program server{"sessions", {std::to_string(port), "3000"}};
    Visit hung{port, "42\n"};
    ASSERT_TRUE(eventually(patience, [&] { return redis.get("session/42").has_value(); }));
    EXPECT_EQ((Visit{port, "7\nother\n"}.answer()), "200");
    EXPECT_EQ((Visit{port, "42\nnext\n"}.answer()), "200");
    EXPECT_TRUE(hung.send("late\n"));
    EXPECT_EQ(hung.answer(), "500");
    redis.kill();
    EXPECT_EQ((Visit{port, "42\nnever\n"}.answer()), "503");
    ::kill(server.pid(), SIGTERM);
    EXPECT_THAT(server.end(), ::testing::AllOf(StartsWith("exit 0: "), HasSubstr("session/42 is next"),
                                               Not(HasSubstr("is late"))));
}

}  // namespace
}  // namespace redlock::test
