// SPDX-License-Identifier: Apache-2.0
// Options::watch_idle: an idle client notices a restart, and sends little for that.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "integration/quarantine_parts.hpp"
#include "support/command_log.hpp"
#include "support/warnings.hpp"

namespace redlock::test {
namespace {

struct IdleClient : testing::Test {
    IdleClient() {
        options.restart_quarantine = 1s;
        options.watch_interval = 10ms;
        options.watch_idle = true;
    }

    static void use(Redlock& locks) {
        ASSERT_TRUE(locks.lock("first", {.ttl = 400ms, .wait = patience}).value().unlock());
    }

    // Waits for a time that `looks` looks of another client measure.
    void let_pass(std::uint64_t looks) const {
        RedisServer other;
        Redlock watching{other.uri(), options};
        static_cast<void>(watching.nodes());
        const std::uint64_t before = other.command_stat("time");
        ASSERT_TRUE(eventually(patience, [&] { return other.command_stat("time") >= before + looks; }));
    }

    RedisServer server{{.tcp = true}};
    Options options = patient();
};

TEST_F(IdleClient, R79_has_served_the_quarantine_when_its_next_call_comes) {
    Redlock locks{server.uri(), options};
    use(locks);
    server.restart();
    ASSERT_TRUE(eventually(patience, [&] { return age_of_mark(server) > 1500ms; }));
    EXPECT_TRUE(got(locks.lock("next", one_attempt)));
}

TEST_F(IdleClient, logs_the_outage_and_its_end) {
    const Warnings warnings;
    Redlock locks{server.uri(), warnings.added_to(options)};
    use(locks);
    server.kill();
    ASSERT_TRUE(eventually(patience, [&] { return !warnings.so_far("is down").empty(); }));
    const auto before = warnings.so_far("its quarantine is over").size();
    server.restart();
    EXPECT_TRUE(
        eventually(patience, [&] { return warnings.so_far("its quarantine is over").size() > before; }));
}

TEST_F(IdleClient, sends_one_request_for_each_look_and_five_more_once_a_second) {
    Redlock locks{server.uri(), options};
    use(locks);
    const auto began = std::chrono::steady_clock::now();
    const CommandLog commands{server};
    const auto count = [&](const char* name) { return static_cast<std::int64_t>(commands.count({name})); };
    const auto times = [&](auto interval) {
        return 2 + (std::chrono::steady_clock::now() - began) / interval;
    };
    ASSERT_TRUE(eventually(patience, [&] { return count("EVAL") >= 2; }));
    const std::int64_t times_asked = count("TIME");
    const std::int64_t sections = count("INFO");
    const std::int64_t scripts = count("EVAL");
    EXPECT_LE(scripts, times(1s));
    EXPECT_LE(sections, 4 * scripts);
    EXPECT_LE(times_asked - scripts, times(250ms)) << "each script calls TIME too";
    for (const char* other : {"EVALSHA", "SET", "PING", "CLIENT"}) EXPECT_EQ(count(other), 0) << other;
}

TEST_F(IdleClient, R79_sends_nothing_unless_it_is_used_with_the_option_and_a_quarantine) {
    Options without_option = options;
    without_option.watch_idle = false;
    Options with_thread = options;
    with_thread.io_thread = true;
    Redlock off{server.uri(), without_option};
    Redlock trusting{server.uri(), without_quarantine(options)};
    const Redlock unused{server.uri(), with_thread};
    use(off);
    use(trusting);
    server.query({"CONFIG", "RESETSTAT"});
    let_pass(3);
    EXPECT_EQ(server.command_stat("time"), 0U);
    EXPECT_EQ(server.info("stats", "total_connections_received"), "0");
}

TEST_F(IdleClient, closes_while_a_look_waits_for_a_node_that_hangs) {
    options.node_timeout = 100ms;
    options.quorum_timeout = 1min;
    const Warnings warnings;
    std::optional<Redlock> locks{std::in_place, server.uri(), warnings.added_to(options)};
    static_cast<void>(locks->nodes());
    server.pause();
    let_pass(2);
    const auto began = std::chrono::steady_clock::now();
    locks.reset();
    EXPECT_LT(std::chrono::steady_clock::now() - began, 20s);
}

}  // namespace
}  // namespace redlock::test
