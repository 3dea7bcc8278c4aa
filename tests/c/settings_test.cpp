// SPDX-License-Identifier: Apache-2.0
// The settings of the C interface reach every kind of server, and a wrong password has its own code.
#include <unistd.h>

#include <future>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "c/fixture.hpp"
#include "support/cluster.hpp"
#include "support/redis_cluster.hpp"
#include "support/sentinel_setup.hpp"
#include "support/variables.hpp"

namespace redlock::test {
namespace {

TEST(CSettings, a_password_is_literal_and_the_options_are_the_recommended_ones) {
    const char* const secret = "p@ss/w#rd%,";
    RedisServer server{{.tcp = true, .password = secret}};
    cxx11::Client locks{
        {"host", "127.0.0.1"}, {"port", server.port()}, {"password", std::string_view{secret}}};
    const auto lock = locks.acquire("a", 60s);
    ASSERT_THAT(lock, is_ok());
    EXPECT_THAT(server.get("a").value(), HasSubstr(":" + std::to_string(::getpid())));
    EXPECT_LT(server.pttl("{a}:redlock-fence"), 30min);
}

TEST(CSettings, a_client_takes_variables_lists_and_ranges) {
    RedisServer server;
    const Variables variables{{{"REDLOCK_NODES", server.uri()}}};
    redlock_client* opened = nullptr;
    EXPECT_EQ(redlock_open(nullptr, nullptr, nullptr, &opened, nullptr), REDLOCK_OK);
    redlock_close(opened);

    const char* const unset = nullptr;
    const std::string path = server.socket_path();
    cxx11::Client of_variables;
    const auto held = of_variables.acquire("a", 60s);
    ASSERT_THAT(held, is_ok());
    cxx11::Client same[] = {
        {{"host", path}},
        {{"host", path}, {"password", unset}},
        cxx11::Client{std::map<std::string, std::string>{{"host", path}}},
        cxx11::Client{std::vector<std::pair<const char*, const char*>>{{"host", path.c_str()}}},
        cxx11::Client{std::vector<cxx11::Setting>{{"owner", "me"}}},
    };
    for (cxx11::Client& each : same) EXPECT_THAT(each.acquire("a", 60s), Is(REDLOCK_CONTENDED, "'a'"));
    server.write_old_mark("redlock-since", 3);
    EXPECT_THAT((cxx11::Client{{"host", path}, {"db", "3"}}.acquire("a", 60s)), is_ok());
}

TEST(CSettings, sentinel) {
    SentinelSetup setup{{.password = "secret", .sentinel_password = "other"}};
    const auto acquire = [&](const char* of_master, const char* of_sentinels) {
        const std::string uri = "redis+sentinel://" + setup.sentinel(0).place() + "/main";
        Lines lines;
        cxx11::Client locks{{{"nodes", uri},
                             {"quarantine", "0"},
                             {"password", of_master},
                             {"sentinel_password", of_sentinels}},
                            Lines::add,
                            &lines};
        return locks.acquire("a", 60s, cxx11::forever);
    };
    EXPECT_THAT(acquire("wrong", "other"), Is(REDLOCK_LOGIN_REFUSED, "WRONGPASS"));
    EXPECT_THAT(acquire("secret", "wrong"), Is(REDLOCK_LOGIN_REFUSED, "sentinel"));
    const auto lock = acquire("secret", "other");
    EXPECT_THAT(lock, is_ok());
    EXPECT_TRUE(setup.master().get("a"));
}

TEST(CSettings, cluster) {
    const RedisCluster cluster{{.masters = 1, .has_replicas = false}};
    cxx11::Client locks{{"nodes", cluster.uri("locks")}, {"quarantine", "0"}};
    EXPECT_THAT(locks.acquire("a", 60s), Is(REDLOCK_INVALID_ARGUMENT, "write '{locks}a'"));
    EXPECT_THAT(locks.acquire("{locks}a", 60s, patience), is_ok());
}

TEST(CLogin, a_wrong_missing_or_needless_password_ends_even_an_endless_wait) {
    const RedisServer guarded{{.password = "secret"}};
    const RedisServer unguarded;
    const std::pair<const RedisServer*, const char*> logins[] = {
        {&guarded, "hunter2"}, {&guarded, ""}, {&unguarded, "hunter2"}};
    for (const auto& login : logins) {
        Lines lines;
        cxx11::Client locks{
            {{"host", login.first->socket_path()}, {"password", login.second}}, Lines::add, &lines};
        const auto wait = [&] { return locks.acquire("a", 60s, cxx11::forever); };
        std::future<cxx11::Lock> calls[] = {std::async(std::launch::async, wait),
                                            std::async(std::launch::async, wait),
                                            std::async(std::launch::async, wait)};
        for (auto& call : calls) {
            const cxx11::Lock lock = call.get();
            EXPECT_THAT(lock, Is(REDLOCK_LOGIN_REFUSED, "login_refused: 'a'"));
            EXPECT_THAT(lock.message(), Not(HasSubstr("hunter2")));
        }
        EXPECT_THAT(lines.first_with("fix: "), HasSubstr("the setting password"));
        EXPECT_THAT(lines.with("hunter2"), ::testing::IsEmpty());
    }
}

TEST(CLogin, it_is_refused_only_if_the_other_servers_make_no_quorum) {
    Cluster servers{3};
    const auto acquire = [&] {
        Lines lines;
        const auto uris = servers.uris();
        cxx11::Client locks{{{"nodes", uris[0] + "," + uris[1] + "," + uris[2]}}, Lines::add, &lines};
        return locks.acquire("a", 60s, 200ms).code();
    };
    servers[0].query({"CONFIG", "SET", "requirepass", "secret"});
    EXPECT_EQ(acquire(), REDLOCK_OK);
    servers[1].kill();
    EXPECT_EQ(acquire(), REDLOCK_UNREACHABLE);
    servers[2].query({"CONFIG", "SET", "requirepass", "secret"});
    EXPECT_EQ(acquire(), REDLOCK_LOGIN_REFUSED);
}

TEST(CLogin, a_client_that_has_logged_in_waits_while_the_password_is_changed) {
    RedisServer server{{.password = "secret"}};
    Lines lines;
    cxx11::Client locks{{{"host", server.socket_path()}, {"password", "secret"}}, Lines::add, &lines};
    ASSERT_THAT(locks.acquire("before", 60s).unlock(), is_ok());
    server.query({"CONFIG", "SET", "requirepass", "another"});
    server.query({"CLIENT", "KILL", "USER", "default"});
    EXPECT_TRUE(
        eventually(patience, [&] { return locks.acquire("b", 60s).code() == REDLOCK_LOGIN_REFUSED; }));

    const std::uint64_t logins = server.command_stat("auth");
    auto waiter = std::async(std::launch::async, [&] { return locks.acquire("a", 60s, cxx11::forever); });
    EXPECT_TRUE(eventually(patience, [&] { return server.command_stat("auth") > logins + 1; }));
    server.query({"CONFIG", "SET", "requirepass", "secret"});
    EXPECT_THAT(waiter.get(), is_ok());
}

}  // namespace
}  // namespace redlock::test
