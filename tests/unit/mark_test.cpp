// SPDX-License-Identifier: Apache-2.0
// When a node's mark and its witness let it vote (R25, R43), on in-memory nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/detail/check/statuses.hpp"
#include "redlock/detail/protocol/failover_margin.hpp"
#include "unit/forgetful.hpp"

namespace redlock::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

struct Marks : Forgetful<1> {
    // Expects that the next attempt meets a pause with this cause and length.
    void expect_pause(const std::string& cause, std::chrono::milliseconds length = 30s) {
        const auto first = attempt();
        ASSERT_FALSE(first);
        EXPECT_EQ(first.error(), errc::unreachable);
        EXPECT_EQ(first.error().nodes()[0].vote, Vote::quarantined);
        EXPECT_THAT(first.error().message(), HasSubstr(cause));
        EXPECT_GT(first.error().quarantine_remaining(), length - 100ms);
        EXPECT_FALSE(world.get(0, std::to_string(names))) << "the attempt must be undone";
        world.clock.advance(length - 100ms);
        EXPECT_FALSE(attempt());
        world.clock.advance(200ms);
        const auto last = attempt();
        EXPECT_TRUE(last) << last.error().message();
    }

    // Returns what an attempt asks about the mark.
    [[nodiscard]] std::vector<std::string> questions() {
        world[0]->asked_of_mark.clear();
        EXPECT_TRUE(attempt());
        return world[0]->asked_of_mark;
    }

    void refuse(const std::string& command, const std::string& error) {
        world[0]->says_of_mark = [=](const Request& request) {
            return request[0] == command ? std::optional{ModelReply::error(error)} : std::nullopt;
        };
    }

    void look_idly() {
        detail::Engine& engine = client.locker().engine();
        static_cast<void>(engine.run(detail::ask_for_time(engine)));
        client.pass(5ms);
    }
};

TEST_F(Marks, R43_an_attempt_costs_one_GET_and_the_script_once_a_second) {
    ASSERT_TRUE(attempt());
    EXPECT_THAT(questions(), ElementsAre("GET"));
    world.clock.advance(1s);
    world[0]->redis.history.may_evict = true;
    EXPECT_THAT(questions(), ElementsAre("script", "server", "replication", "memory", "stats", "GET"));
    EXPECT_THAT(questions(), ElementsAre("GET", "stats"));
}

TEST_F(Marks, R43_a_hidden_policy_counts_as_one_that_evicts) {
    world[0]->says_of_mark = [](const Request& request) {
        return request[0] == "INFO" ? std::optional{ModelReply::words("evicted_keys:0\r\n")} : std::nullopt;
    };
    ASSERT_TRUE(attempt());
    EXPECT_THAT(questions(), ElementsAre("GET", "stats"));
}

TEST_F(Marks, R43_a_server_without_a_mark_pauses_whatever_its_uptime) {
    world.flush(0);
    expect_pause("it is new");
}

TEST_F(Marks, R43_a_new_client_does_not_begin_a_pause_again) {
    world[0]->redis.history.promotion = "promoted";
    put_mark(0, 20s, "0 promoted");
    expect_pause("may have forgotten", 10s);
}

TEST_F(Marks, R43_a_mark_from_the_future_begins_a_pause) {
    put_mark(0, -1h);
    expect_pause("may have forgotten");
}

TEST_F(Marks, R43_the_witness_shows_a_flush_before_the_script_is_due) {
    ASSERT_TRUE(attempt());
    world.flush(0);
    expect_pause("flushed");
}

TEST_F(Marks, R43_the_witness_shows_a_flush_after_another_client_has_marked_it) {
    ASSERT_TRUE(attempt());
    world.flush(0);
    put_mark(0, 0s);
    expect_pause("flushed");
}

TEST_F(Marks, R43_the_witness_shows_an_eviction) {
    world[0]->redis.history.may_evict = true;
    ASSERT_TRUE(attempt());
    world[0]->redis.history.evictions = 3;
    expect_pause("evicted");
}

TEST_F(Marks, R43_a_restart_pauses_even_if_the_mark_has_survived) {
    ASSERT_TRUE(attempt());
    world.cut(0);
    world[0]->info.run_id = "another";
    client.pass(5ms);
    expect_pause("restarted");
}

struct BehindAProxy : Marks {
    // The connection survives, and so does the mark.
    void restart() {
        ASSERT_TRUE(attempt());
        world[0]->info.run_id = "next";
        world[0]->says_of_mark = [](const Request& request) {
            return request[1] == "server" ? std::optional{ModelReply::words("run_id:next\r\n")}
                                          : std::nullopt;
        };
        world.clock.advance(1s);
    }
};

TEST_F(BehindAProxy, R43_a_restart_pauses) {
    restart();
    expect_pause("it has restarted");
}

TEST_F(BehindAProxy, R43_a_client_that_logged_in_before_a_restart_does_not_begin_the_pause_again) {
    restart();
    world.clock.advance(10s);
    put_mark(0, 10s);
    expect_pause("it has restarted", 20s);
}

TEST_F(Marks, R43_a_promotion_pauses_once_and_may_vanish) {
    ASSERT_TRUE(attempt());
    world[0]->redis.history.promotion = "promoted";
    world.clock.advance(1s);
    expect_pause("was a replica");
    world[0]->redis.history.promotion.clear();
    world.clock.advance(1s);
    EXPECT_TRUE(attempt());
}

TEST_F(Marks, R43_an_older_mark_that_comes_back_begins_a_pause) {
    put_mark(0, 1h);
    ASSERT_TRUE(attempt());
    put_mark(0, 2h);
    expect_pause("replaced");
}

TEST_F(Marks, R43_a_server_without_a_run_id_votes_by_its_mark) {
    world[0]->info.run_id.clear();
    ASSERT_TRUE(attempt());
    world.flush(0);
    expect_pause("flushed");
}

TEST_F(Marks, R43_a_client_only_reads_before_its_first_attempt) {
    world.flush(0);
    look_idly();
    EXPECT_THAT(world[0]->asked_of_mark, testing::Contains("script"));
    EXPECT_FALSE(world.get(0, "redlock-since")) << "a mark would vouch for a spare";
    world.clock.advance(1h);
    expect_pause("it is new");
}

TEST_F(Marks, R43_an_idle_look_begins_the_pause) {
    ASSERT_TRUE(attempt());
    world.flush(0);
    world.clock.advance(1s);
    look_idly();
    world.clock.advance(30s);
    EXPECT_TRUE(attempt());
}

// The node runs all requests at once, in its pause. The reply to the acquire comes after that has ended.
TEST_F(Marks, R25_a_yes_from_the_pause_does_not_count_however_late_it_is_read) {
    put_mark(0, 29'950ms);
    world[0]->work_time = 40ms;
    const auto lease = attempt();
    ASSERT_FALSE(lease);
    EXPECT_EQ(lease.error().nodes()[0].vote, Vote::quarantined);
}

TEST_F(Marks, R25_the_yes_of_a_replica_does_not_count) {
    ASSERT_TRUE(attempt());
    world[0]->redis.history.is_replica = true;
    world.clock.advance(1s);
    EXPECT_THAT(attempt().error().message(), HasSubstr("replica"));
}

TEST_F(Marks, R43_a_node_that_refuses_the_mark_grants_nothing_but_serves_its_holders) {
    for (const std::string command : {"EVAL", "GET", "INFO"}) {
        const LeasePtr held = attempt().value();
        refuse(command, "NOPERM no permissions");
        for (int i = 0; i < 2; ++i) {
            world.clock.advance(1s);
            const auto lease = attempt();
            ASSERT_FALSE(lease) << command;
            EXPECT_EQ(lease.error().nodes()[0].vote, Vote::refused);
            EXPECT_FALSE(lease.error().quarantine_remaining());
            EXPECT_THAT(lease.error().message(), HasSubstr("+info +eval +time +get +set ~redlock-since"));
        }
        EXPECT_TRUE(extend(held));
        EXPECT_TRUE(unlock(held));
        world[0]->says_of_mark = nullptr;
        world.clock.advance(1s);
    }
    EXPECT_TRUE(attempt());
}

TEST_F(Marks, R43_after_a_passing_error_the_next_attempt_asks_again) {
    refuse("EVAL", "OOM command not allowed when used memory > 'maxmemory'.");
    EXPECT_THAT(attempt().error().message(), HasSubstr("OOM"));
    world[0]->says_of_mark = nullptr;
    EXPECT_TRUE(attempt());
}

TEST_F(Marks, R43_a_foreign_key_is_left_alone) {
    world.put(0, "redlock-since", "somebody's data");
    EXPECT_THAT(attempt().error().message(), HasSubstr("meta_prefix"));
    EXPECT_EQ(world.get(0, "redlock-since"), "somebody's data");
}

TEST_F(Marks, R25_the_margin_for_a_failover_lengthens_the_pause) {
    world[0]->info.failover_margin = 5s;
    world.flush(0);
    expect_pause("it is new", 35s);
}

TEST(FailoverMargin, R25_follows_the_settings_of_the_cluster) {
    using detail::cluster_margin;
    EXPECT_EQ(cluster_margin({}), 23'500ms);
    EXPECT_EQ(cluster_margin({.timeout_ms = 60'000}), 91s);
    EXPECT_EQ(cluster_margin({.timeout_ms = 100}), 5s);
    EXPECT_EQ(cluster_margin({.replica_lag_s = 40, .needs_replicas = true}), 23'500ms);
    EXPECT_EQ(cluster_margin({.replica_lag_s = 40, .has_one_shard = true, .needs_replicas = true}), 45s);
}

TEST(MarkReplies, R43_are_read_only_if_they_make_sense) {
    const auto reply = detail::read_mark_reply("9\n9 b 1 -\n2 a 0 p").value();
    EXPECT_EQ(reply.mark.evictions, "1");
    EXPECT_EQ(reply.mark.promotion, "");
    EXPECT_EQ(reply.replaced.run_id, "a");
    for (const char* text : {"", "OK", "-9\n1 a 0 -", "9\n1 a 0", "9\n10 a 0 -", "9\nsince 1 in a"})
        EXPECT_FALSE(detail::read_mark_reply(text)) << text;
}

}  // namespace
}  // namespace redlock::test
