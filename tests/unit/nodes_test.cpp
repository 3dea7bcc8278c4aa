// SPDX-License-Identifier: Apache-2.0
// Tests which nodes vote and what they report (R23 to R26), on in-memory nodes.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "redlock/detail/protocol/lock_spec.hpp"
#include "unit/hand_driven.hpp"

namespace redlock::test {
namespace {

// Returns a node's report from a new lock. A lock says which nodes did not grant it, and why.
NodeReport report_of(ScriptedRedlock& locks, World& world, std::size_t node) {
    const auto lock = locks.try_lock("some other resource", 10s);
    if (!lock) return lock.error().nodes().at(node);
    for (int i = 0; i < 3; ++i) {  // an answer may cause another request
        world.clock.advance(100ms);
        static_cast<void>(lock->nodes());
    }
    return lock->nodes().at(node);
}

std::size_t count_of(const std::vector<Handed>& handed, const std::string& command) {
    std::size_t count = 0;
    for (const Handed& one : handed) count += one.request.at(0) == command ? 1 : 0;
    return count;
}

TEST(Scripts, R23_are_called_by_SHA_and_resent_in_place_if_unknown) {
    World world{3};
    for (std::size_t i = 0; i < 3; ++i) world[i]->redis.forget_scripts();
    auto locks = connect_to(world, Options{});
    {
        auto lock = locks.try_lock("name", 10s);
        ASSERT_TRUE(lock);
        world.clock.advance(10ms);
        for (const NodeReport& node : lock->nodes()) EXPECT_EQ(node.vote, Vote::granted);
        EXPECT_TRUE(lock->unlock());
    }
    EXPECT_EQ(count_of(world.handed("acquire"), "EVALSHA"), 3U);
    EXPECT_EQ(count_of(world.handed("acquire"), "EVAL"), 3U);
    world.clock.advance(100ms);
    world.forget_handed();
    ASSERT_TRUE(locks.try_lock("name", 10s).value().unlock());
    EXPECT_EQ(count_of(world.handed(), "EVAL"), 0U) << "the nodes already know the script";
}

TEST(Scripts, R23_are_resent_after_a_restart_too) {
    World world{3};
    auto locks = connected_to(world, {.restart_quarantine = 0s});
    for (std::size_t i = 0; i < 3; ++i) world.restart_empty(i);
    const auto first = locks.try_lock("name", 10s);  // this call may be the one that finds out
    const auto lock = locks.try_lock("other", 10s);
    ASSERT_TRUE(lock) << lock.error().message();
}

TEST(Scripts, R23_destructors_send_the_text_ten_times_a_second_and_after_NOSCRIPT) {
    World world{1};
    auto locks = connected_to(world);
    const auto form_of_release = [&] {
        EXPECT_TRUE(got(locks.try_lock({"a", "b"}, 10s)));
        return world.handed("release").back().request[0];
    };
    for (int i = 0; i < 2; ++i) {
        world.clock.advance(100ms);
        EXPECT_EQ(form_of_release(), "EVAL");
        EXPECT_EQ(form_of_release(), "EVALSHA");
    }
    world.let_arrive();
    world[0]->redis.forget_scripts();
    EXPECT_EQ(form_of_release(), "EVAL");
}

// If the process exits while the link is down, the first reply resets the connection.
TEST(Scripts, R23_no_request_of_our_own_goes_before_the_text_of_a_destructor) {
    for (const Resources& wanted : {Resources{"a", "b"}, Resources{shared("name")}}) {
        World world{1};
        auto locks = connected_to(world);
        std::size_t times_asked = 0;
        {
            const auto lock = locks.try_lock(wanted, 1h).value();
            world.clock.advance(1min);
            world.forget_handed();
            times_asked = world[0]->times_asked;
        }
        EXPECT_EQ(world[0]->times_asked, times_asked);
        EXPECT_EQ(world.handed().at(0).request[0], "EVAL");
    }
}

TEST(Scripts, R23_a_destructor_sends_no_text_behind_an_overdue_request) {
    World world{3};
    auto locks = connected_to(world);
    world.hang(0);
    {
        const auto lock = locks.try_lock({"a", "b"}, 1h).value();
        world.clock.advance(1s);
    }
    EXPECT_EQ(world.handed_to(0, "release").back().request[0], "EVALSHA");
    EXPECT_EQ(world.handed_to(1, "release").back().request[0], "EVAL");
}

TEST(Scripts, R23_a_node_that_forbids_EVAL_gets_no_text_from_a_destructor) {
    World world{1};
    world[0]->info.allows_eval = false;
    auto locks = connect_to(world);
    EXPECT_TRUE(got(locks.try_lock("name", 10s)));
    EXPECT_EQ(world.handed("release").back().request[0], "EVALSHA");
}

TEST(Scripts, R23_a_node_that_always_answers_NOSCRIPT_is_asked_only_twice) {
    World world{3};
    auto locks = connected_to(world, Options{});
    world[0]->says = [](const Request&) { return ModelReply::error("NOSCRIPT No matching script."); };
    world.forget_handed();
    const NodeReport report = report_of(locks, world, 0);
    EXPECT_EQ(report.vote, Vote::refused);
    EXPECT_NE(report.detail.find("NOSCRIPT"), std::string::npos);
    EXPECT_EQ(world.handed_to(0, "acquire").size(), 2U);
}

// The script would run after the release that undoes it.
TEST(Scripts, R23_an_abandoned_attempt_is_not_resent) {
    World world{3};
    auto locks = connected_to(world, Options{});
    world[0]->says = [](const Request& request) -> std::optional<ModelReply> {
        if (request[0] != "EVALSHA" || kind_of(request) != "acquire") return std::nullopt;
        // The node still knows the release script.
        return ModelReply::error("NOSCRIPT No matching script.");
    };
    world[0]->round_trip = 20ms;
    world.put(1, "name", "another");
    world.put(2, "name", "another");
    ASSERT_FALSE(got(locks.try_lock("name", 10s)));
    for (int i = 0; i < 5; ++i) {
        world.clock.advance(50ms);
        ASSERT_TRUE(locks.try_lock("other", 10s));
    }
    EXPECT_FALSE(world.get(0, "name"));
}

// A resent extension would run after later requests, such as a shorter extension. The next request finds the
// script loaded.
TEST(Scripts, R23_an_extension_that_was_decided_without_the_node_is_not_resent) {
    World world{3};
    auto locks = connected_to(world, Options{});
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock);
    ASSERT_TRUE(lock->extend(10s)) << "this call loads the script on the nodes";
    world.let_arrive();
    world[0]->redis.forget_scripts();
    world[0]->round_trip = 20ms;
    world.forget_handed();
    ASSERT_TRUE(lock->extend(20s));
    for (int i = 0; i < 3; ++i) {
        world.clock.advance(50ms);
        ASSERT_EQ(lock->nodes().size(), 3U) << "this call reads the slow node's reply";
    }
    EXPECT_EQ(count_of(world.handed_to(0, "extend"), "EVALSHA"), 1U);
    EXPECT_EQ(count_of(world.handed_to(0), "EVAL"), 0U);
    EXPECT_EQ(count_of(world.handed_to(0), "SCRIPT"), 1U);
}

TEST(Quorum, R24_two_uris_of_one_server_are_one_vote) {
    World world{3};
    world[1]->info.run_id = world[0]->info.run_id;
    auto locks = connect_to(world);
    const NodeReport report = report_of(locks, world, 1);
    EXPECT_EQ(report.vote, Vote::refused);
    EXPECT_NE(report.detail.find("same server"), std::string::npos) << report.detail;
    world.hang(2);
    EXPECT_FALSE(got(locks.try_lock("name", 10s))) << "one server out of three is not a quorum";
}

// A bug in other libraries: they compute the quorum from the connected nodes only.
TEST(Quorum, R24_is_counted_over_the_configured_nodes) {
    World world{5};
    auto locks = connected_to(world);
    for (std::size_t i = 0; i < 3; ++i) world.refuse(i);
    const auto lock = locks.try_lock("name", 10s);
    ASSERT_FALSE(lock);
    EXPECT_EQ(lock.error().code(), errc::unreachable);
    EXPECT_EQ(lock.error().nodes().size(), 5U);
}

// Both connections lead to one server. If its grant counted twice, that server alone would be two of three.
TEST(Quorum, R24_two_uris_of_one_server_are_one_vote_in_extensions_too) {
    World world{3};
    world[1]->info.run_id = world[0]->info.run_id;
    auto locks = connect_to(world);
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock) << lock.error().message();
    world.let_arrive();
    world.put(1, "name", lock->token().str());  // same server, so same key
    world.hang(2);
    EXPECT_FALSE(lock->extend(20s));
}

TEST(Quarantine, R25_a_node_with_a_young_mark_gets_no_acquire) {
    Options options = plain_options();
    options.restart_quarantine = 30s;
    World world{3};
    world.flush(0);
    auto locks = connected_to(world, options);
    const NodeReport report = report_of(locks, world, 0);
    EXPECT_EQ(report.vote, Vote::quarantined);
    EXPECT_FALSE(report.detail.empty());
    EXPECT_TRUE(world.handed_to(0, "acquire").empty()) << "a quarantined node must not be sent an acquire";
    world.clock.advance(30s);
    EXPECT_EQ(report_of(locks, world, 0).vote, Vote::granted);
}

TEST(Quarantine, R25_a_new_run_id_starts_a_full_quarantine_whatever_the_uptime) {
    Options options = plain_options();
    options.restart_quarantine = 30s;
    World world{3};
    auto locks = connected_to(world, options);
    world.restart_empty(0);
    world[0]->info.uptime = 365 * 24h;  // its wall clock jumped
    static_cast<void>(locks.try_lock("finds out", 10s));
    EXPECT_EQ(report_of(locks, world, 0).vote, Vote::quarantined);
    world.clock.advance(29s);
    EXPECT_EQ(report_of(locks, world, 0).vote, Vote::quarantined);
    world.clock.advance(2s);
    EXPECT_EQ(report_of(locks, world, 0).vote, Vote::granted);
}

TEST(Quarantine, R25_it_still_takes_releases_and_extensions) {
    Options options = plain_options();
    options.restart_quarantine = 30s;
    World world{3};
    auto locks = connected_to(world, options);
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock);
    world.let_arrive();
    world.cut(0);
    world[0]->info.run_id = "another";  // it keeps its keys in an append-only file
    static_cast<void>(locks.try_lock("finds out", 10s));
    world.clock.advance(1s);
    ASSERT_EQ(report_of(locks, world, 0).vote, Vote::quarantined);
    world.forget_handed();
    ASSERT_TRUE(lock->extend(10s));
    EXPECT_EQ(count_of(world.handed_to(0, "extend"), "EVALSHA"), 1U);
    ASSERT_TRUE(lock->unlock());
    world.let_arrive();
    EXPECT_FALSE(world.get(0, "name"));
}

// A missing permission must not switch off the quarantine.
TEST(Quarantine, R25_a_node_that_denies_INFO_does_not_vote) {
    Options options = plain_options();
    options.restart_quarantine = 30s;
    World world{3};
    world[0]->info.run_id.clear();
    world[0]->info.info_refusal = "NOPERM this user has no permissions to run the 'info' command";
    auto locks = connect_to(world, options);
    const NodeReport report = report_of(locks, world, 0);
    EXPECT_EQ(report.vote, Vote::quarantined);
    EXPECT_NE(report.detail.find("INFO"), std::string::npos) << report.detail;
    EXPECT_TRUE(world.handed_to(0, "acquire").empty()) << "a quarantined node must not be sent an acquire";
    world.clock.advance(1h);
    EXPECT_EQ(report_of(locks, world, 0).vote, Vote::quarantined)
        << "the quarantine must not end while INFO is refused";
    world[0]->info.run_id = "known-at-last";
    world[0]->info.info_refusal.clear();
    world.cut(0);
    static_cast<void>(locks.try_lock("finds out", 10s));
    world.clock.advance(1s);
    EXPECT_EQ(report_of(locks, world, 0).vote, Vote::granted);
}

// The calls end immediately, so none of them waits to read the third node's answer. A Locker has no
// background thread that could read it instead.
TEST(Quarantine, R19_calls_that_fail_at_once_still_read_the_replies_of_other_nodes) {
    Options options = plain_options();
    options.restart_quarantine = 1h;
    options.backlog = 16;
    World world{3};
    for (const std::size_t i : {1U, 2U}) world.flush(i);
    detail::Locker<> locker{std::make_unique<ScriptedTransport>(world), detail::clock_of(world.clock),
                            options};
    // After a long pause, a call reads before it starts. After a short one, it reads when it ends.
    for (const Nanoseconds pause : {Nanoseconds{10ms}, Nanoseconds{100us}}) {
        for (int i = 0; i < 100; ++i) {
            auto spec = detail::make_ref<detail::LockSpec>();
            spec->resources = {"name"};
            const auto lock = locker.engine().run(locker.acquire(spec, {.ttl = 10s}, nullptr));
            ASSERT_FALSE(lock);
            ASSERT_NE(lock.error().nodes()[0].vote, Vote::timeout) << i << ": " << lock.error().message();
            world.clock.advance(pause);
        }
    }
}

// Otherwise two clients could hold the lock: this client's clock is slewed to run fast, and the holder's is
// not.
TEST(Quarantine, R25_ends_only_when_both_clocks_have_passed_it) {
    struct Readings {
        using time_point = LeaseClock::time_point;
        time_point point;
        [[nodiscard]] time_point now() const { return point; }
        [[nodiscard]] static std::int64_t wall_us() { return 0; }
    };
    const LeaseClock::time_point began{100s, 50s};
    detail::Eligibility eligibility{{.restart_quarantine = 10s}, ""};
    eligibility.on_up({.run_id = "server"}, began);
    eligibility.on_script({Vote::granted, "5000\n5000 server 0 -"}, began);
    EXPECT_TRUE(eligibility.quarantine(detail::ClockOf{Readings{{110s, 59s}}}));
    EXPECT_TRUE(eligibility.quarantine(detail::ClockOf{Readings{{109s, 60s}}}));
    EXPECT_FALSE(eligibility.quarantine(detail::ClockOf{Readings{{110s, 60s}}}));
}

// Only the mark matters.
TEST(Quarantine, R25_a_connection_to_the_same_process_makes_it_neither_shorter_nor_longer) {
    for (const std::chrono::seconds uptime : {std::chrono::seconds{365 * 24h}, -3600s}) {
        Options options = plain_options();
        options.restart_quarantine = 30s;
        World world{3};
        world.flush(0);
        auto locks = connected_to(world, options);
        ASSERT_EQ(report_of(locks, world, 0).vote, Vote::quarantined);
        world[0]->info.uptime = uptime;
        world.cut(0);
        static_cast<void>(locks.try_lock("finds out", 10s));
        world.clock.advance(1s);
        EXPECT_EQ(report_of(locks, world, 0).vote, Vote::quarantined);
        world.clock.advance(28s);
        EXPECT_EQ(report_of(locks, world, 0).vote, Vote::granted);
    }
}

// A node crashes and comes back empty, or another server takes its place.
TEST(Role, R25_a_node_that_is_not_a_master_does_not_vote) {
    World world{3};
    world[0]->info.is_master = false;
    auto locks = connect_to(world);
    const NodeReport report = report_of(locks, world, 0);
    EXPECT_EQ(report.vote, Vote::refused);
    EXPECT_NE(report.detail.find("replica"), std::string::npos);
    EXPECT_TRUE(world.handed_to(0, "acquire").empty());
}

// A node is a replica at the first connect and becomes a master later.
TEST(Role, R29_a_replica_is_asked_again_and_votes_soon_after_it_was_promoted) {
    World world{3};
    world[0]->info.is_master = false;
    auto locks = connect_to(world);
    ASSERT_EQ(report_of(locks, world, 0).vote, Vote::refused);
    const std::size_t drops = world[0]->drops;
    for (int i = 0; i < 20; ++i) ASSERT_TRUE(locks.try_lock("at once", 10s));
    EXPECT_LE(world[0]->drops, drops + 2) << "reconnects must follow the backoff";
    world[0]->info.is_master = true;
    world.clock.advance(world.backoff);
    ASSERT_TRUE(locks.try_lock("connects", 10s));
    EXPECT_EQ(report_of(locks, world, 0).vote, Vote::granted);
}

TEST(Role, R29_an_error_that_contradicts_what_the_node_said_ends_the_connection) {
    const std::string errors[] = {
        "READONLY You can't write against a read only replica.",
        "ERR Error running script (call to f_1): @user_script:9: @user_script: 9: -READONLY You can't write",
        "MOVED 3999 127.0.0.1:6381",
        "NOAUTH Authentication required.",
        "NOPERM this user has no permissions to run the 'evalsha' command",
        "ERR unknown command 'EVALSHA', with args beginning with: '1'",
        "ERR unknown command `EVAL`, with args beginning with: `return 1`, ",
        "NOPERM User worker has no permissions to run the 'eval' command",
    };
    for (const std::string& error : errors) {
        World world{3};
        auto locks = connected_to(world);
        world[0]->says = [&](const Request&) { return ModelReply::error(error); };
        ASSERT_EQ(report_of(locks, world, 0).vote, Vote::refused) << error;
        EXPECT_GE(world[0]->drops, 1U) << error;
        world[0]->says = {};
        world.clock.advance(world.backoff);
        ASSERT_TRUE(locks.try_lock("connects", 10s));
        EXPECT_EQ(report_of(locks, world, 0).vote, Vote::granted) << error;
    }
}

TEST(Role, R29_other_errors_end_no_connection) {
    for (const char* error : {"OOM no memory", "NOPERM no permissions to run the 'set' command", "BUSY it is",
                              "LOADING it is", "NOREPLICAS not enough", "ERR READONLYish",
                              "NOPERM no permissions to access the 'evaluation' key"}) {
        World world{3};
        auto locks = connected_to(world);
        world[0]->says = [&](const Request&) { return ModelReply::error(error); };
        ASSERT_EQ(report_of(locks, world, 0).vote, Vote::refused) << error;
        EXPECT_EQ(world[0]->drops, 0U) << error;
    }
}

// Requests sent after the one that got the READONLY reply are undecided, so their releases are pending.
TEST(Role, R29_a_release_refused_with_READONLY_is_resent_on_the_next_connection) {
    World world{3};
    auto locks = connected_to(world);
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock);
    world.let_arrive();
    world[0]->says = [](const Request& request) -> std::optional<ModelReply> {
        if (kind_of(request) != "release") return std::nullopt;
        return ModelReply::error("READONLY You can't write against a read only replica.");
    };
    ASSERT_TRUE(lock->unlock());
    for (int i = 0; i < 3; ++i) {
        world.clock.advance(10ms);
        ASSERT_TRUE(locks.try_lock("other", 10s));
    }
    ASSERT_TRUE(world.get(0, "name"));
    world[0]->says = {};
    for (int i = 0; i < 5; ++i) {
        world.clock.advance(100ms);
        ASSERT_TRUE(locks.try_lock("other", 10s));
    }
    world.let_arrive();
    EXPECT_FALSE(world.get(0, "name"));
}

TEST(Rights, a_node_that_runs_no_scripts_grants_nothing) {
    World world{3};
    world[0]->info.scripts = detail::Scripts::never;
    world[0]->info.scripts_refusal = "NOPERM no scripts for you";
    auto locks = connect_to(world);
    const NodeReport report = report_of(locks, world, 0);
    EXPECT_EQ(report.vote, Vote::refused);
    EXPECT_NE(report.detail.find("scripts"), std::string::npos) << report.detail;
    EXPECT_TRUE(world.handed_to(0).empty());
    world[0]->info.scripts = detail::Scripts::by_name;
    // The background thread may still be ending an earlier login, which starts the backoff again.
    ASSERT_TRUE(locks.try_lock("settles", 10s));
    world.clock.advance(world.backoff);
    ASSERT_TRUE(locks.try_lock("connects", 10s));
    EXPECT_EQ(report_of(locks, world, 0).vote, Vote::granted) << "the node must vote once it allows scripts";
}

TEST(Rights, a_node_that_allows_only_EVAL_gets_the_script_text) {
    World world{3};
    for (std::size_t i = 0; i < 3; ++i) world[i]->info.scripts = detail::Scripts::by_text;
    auto locks = connect_to(world, Options{});
    auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_TRUE(lock->extend(10s));
    EXPECT_TRUE(lock->unlock());
    EXPECT_EQ(count_of(world.handed(), "EVALSHA"), 0U);
    EXPECT_GE(count_of(world.handed(), "EVAL"), 9U);
}

// A login that could not check the scripts reveals nothing about them, and permissions can change.
TEST(Rights, R29_a_node_that_turns_out_to_allow_only_EVAL_gets_the_script_text) {
    for (const char* error : {"NOPERM this user has no permissions to run the 'evalsha' command",
                              "ERR unknown command 'EVALSHA', with args beginning with: '1'"}) {
        World world{3};
        world[0]->says = [&](const Request& request) -> std::optional<ModelReply> {
            if (request[0] != "EVALSHA") return std::nullopt;
            return ModelReply::error(error);
        };
        auto locks = connect_to(world, Options{});
        for (int i = 0; i < 3; ++i) {
            auto lock = locks.try_lock("name", 10s);
            ASSERT_TRUE(lock) << lock.error().message();
            world.let_arrive();
            EXPECT_TRUE(world.get(0, "name")) << error;
            EXPECT_TRUE(lock->unlock());
            world.let_arrive();
            EXPECT_FALSE(world.get(0, "name")) << error;
        }
        EXPECT_EQ(world[0]->drops, 0U);
        EXPECT_EQ(count_of(world.handed_to(0), "EVALSHA"), 1U) << "EVALSHA must be tried only once";
    }
}

// The server of node 0 appears at the address of node 1, whose own server is gone.
TEST(Quorum, R24_a_server_that_moves_counts_where_it_is_up) {
    World world{3};
    auto locks = connected_to(world);
    const std::string moving = world[0]->info.run_id;
    world.refuse(0);
    world.cut(1);
    world[1]->info.run_id = moving;
    for (int i = 0; i < 3; ++i) {
        world.clock.advance(100ms);
        static_cast<void>(locks.try_lock("finds out", 10s));
    }
    EXPECT_TRUE(locks.try_lock("name", 10s)) << "nodes 1 and 2 are a quorum";
    world[0]->info.run_id = "another server at the old address";
    world.resume(0);
    world.clock.advance(100ms);
    static_cast<void>(locks.try_lock("connects", 10s));
    EXPECT_EQ(report_of(locks, world, 0).vote, Vote::granted) << "both nodes must vote again";
    EXPECT_EQ(report_of(locks, world, 1).vote, Vote::granted);
}

// Node 0's name resolved to another node's server at connect time. Both connections work, so neither closes.
TEST(Quorum, R24_a_node_recovers_after_its_name_resolved_to_the_wrong_server) {
    World world{3};
    const std::string own = std::exchange(world[0]->info.run_id, world[1]->info.run_id);
    auto locks = connect_to(world);
    ASSERT_EQ(report_of(locks, world, 1).vote, Vote::refused);
    world[0]->info.run_id = own;
    for (int i = 0; i < 30; ++i) {
        world.clock.advance(1s);
        ASSERT_TRUE(locks.try_lock("finds out", 10ms)) << "one of the two duplicate nodes must always vote";
    }
    EXPECT_EQ(report_of(locks, world, 0).vote, Vote::granted);
    EXPECT_EQ(report_of(locks, world, 1).vote, Vote::granted);
}

// By the time of the commit, the name of a node that granted resolves to another node's server. That server
// already has a vote, and would be the only one that knows the fencing token.
TEST(Quorum, R24_a_server_that_voted_on_the_acquire_has_one_vote_on_its_commit) {
    World world{3};
    HandDriven client{world, Options{}};
    client.pass(11s);  // so that node 0's connection is old enough to yield
    const auto counter = detail::fence_key("name");
    const std::int64_t ahead = world.clock.wall_us() + 1'000'000'000;
    world.put(0, counter, std::to_string(ahead + 100), 1h);
    world.put(2, counter, std::to_string(ahead), 1h);
    world.hang(1);
    world[0]->round_trip = 20ms;
    const auto call = client.start_lock("name", {.ttl = 10s, .wait = 0ms});
    client.pass(5ms);  // node 2 has granted
    world[2]->info = world[0]->info;
    world[2]->says = [&](const Request& request) { return std::optional{world.execute(0, request)}; };
    world[2]->connect_time = 3ms;
    world.cut(2);
    client.pass(100ms);
    ASSERT_TRUE(call->is_done);
    EXPECT_FALSE(call->task.take());
    EXPECT_TRUE(world.handed_to(2, "commit").empty());
}

TEST(Quorum, R24_of_three_nodes_with_one_server_one_stays_up) {
    World world{5};
    world[1]->info.run_id = world[2]->info.run_id = world[0]->info.run_id;
    HandDriven client{world};
    client.pass(11s);
    world[0]->round_trip = 40ms;
    const auto call = client.start_lock("name", {.ttl = 1s, .wait = 0ms});
    client.pass(5s);
    EXPECT_EQ(int{world[0]->is_connected} + world[1]->is_connected + world[2]->is_connected, 1);
}

// The later node in the list may connect first, and then the votes on its requests count.
TEST(Quorum, R24_the_first_lock_succeeds_whichever_of_two_duplicate_uris_connects_first) {
    World world{3};
    world[0]->connect_time = 100us;
    world[1]->info.run_id = world[0]->info.run_id;
    auto locks = connect_to(world);
    const auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock) << lock.error().message();
    for (int i = 0; i < 3; ++i) {
        world.clock.advance(100ms);
        EXPECT_EQ(report_of(locks, world, 1).vote, Vote::refused);
        EXPECT_EQ(report_of(locks, world, 0).vote, Vote::granted);
    }
}

// A name resolves to another node's server for a while. The pending releases are kept for the node's own
// server.
TEST(Quorum, R24_pending_releases_are_not_sent_to_another_nodes_server) {
    World world{3};
    HandDriven client{world};
    const auto lease = client.lock("name", {.ttl = 60s});
    ASSERT_TRUE(lease);
    ASSERT_TRUE(world.get(1, "name"));
    const std::string own = std::exchange(world[1]->info.run_id, world[0]->info.run_id);
    world.cut(1);
    client.pass(1ms);
    const auto finds_out = client.lock("finds out", {.ttl = 1s});
    const auto unlock = client.start_unlock(lease);
    client.pass(100ms);
    EXPECT_TRUE(unlock->is_done);
    EXPECT_TRUE(world.handed_to(1, "release").empty());
    EXPECT_GE(world[1]->drops, 2U) << "the client must keep reconnecting to look the name up again";
    world[1]->info.run_id = own;
    client.pass(100ms);
    EXPECT_FALSE(world.get(1, "name"));
}

// Node 0 grants and goes down. Its server must not grant again as node 1 in the same round.
TEST(Quorum, R24_a_server_that_moves_during_a_round_has_one_vote_in_it) {
    World world{3};
    HandDriven client{world};
    const auto lease = client.lock("name", {.ttl = 10s});
    ASSERT_TRUE(lease);
    const auto first = client.start_extend(lease, 10s);  // so that the nodes know the script
    client.pass(10ms);
    world.hang(2);
    world[1]->connect_time = 10ms;
    world[1]->info.run_id = world[0]->info.run_id;
    world.cut(1);
    client.pass(1ms);
    const std::size_t asked_before = world.handed_to(1, "extend").size();
    const auto extension = client.start_extend(lease, 20s);
    client.pass(2ms);
    ASSERT_FALSE(extension->is_done) << "node 0 has said yes, node 2 says nothing";
    world.refuse(0);
    client.pass(2 * Options{}.node_timeout);
    EXPECT_EQ(world.handed_to(1, "extend").size(), asked_before);
    ASSERT_TRUE(extension->is_done);
    EXPECT_FALSE(extension->task.take()) << "one server must not vote twice in a round";
}

TEST(Errors, R26_every_error_is_a_refusal_with_the_nodes_own_text) {
    const std::string errors[] = {
        "READONLY You can't write against a read only replica.",
        "LOADING Redis is loading the dataset in memory",
        "MASTERDOWN Link with MASTER is down",
        "OOM command not allowed when used memory > 'maxmemory'.",
        "NOAUTH Authentication required.",
        "NOPERM this user has no permissions",
        "ERR something that nobody has thought of",
    };
    for (const std::string& error : errors) {
        World world{3};
        auto locks = connected_to(world);
        world[0]->says = [&](const Request&) { return ModelReply::error(error); };
        const NodeReport report = report_of(locks, world, 0);
        EXPECT_EQ(report.vote, Vote::refused);
        EXPECT_EQ(report.detail, error);
    }
}

// A bug in other libraries: the error says 'unable to achieve quorum' and nothing else.
TEST(Errors, R26_the_message_says_what_each_node_said) {
    World world{3};
    auto locks = connected_to(world);
    world[0]->says = [](const Request&) { return ModelReply::error("OOM no memory"); };
    world.refuse(1);
    world.hang(2);
    const auto lock = locks.try_lock("orders/42", 10s);
    ASSERT_FALSE(lock);
    const std::string message = lock.error().message();
    for (const char* part : {"unreachable", "'orders/42'", "memory://0 refused (OOM no memory)",
                             "memory://1 unreachable", "memory://2"}) {
        EXPECT_NE(message.find(part), std::string::npos) << part << " is not in " << message;
    }
}

TEST(Errors, a_holder_is_distinguished_from_nodes_that_do_not_answer) {
    World world{3};
    auto locks = connected_to(world, Options{});
    world.put(0, "name", "another", 7s);
    world.put(1, "name", "another", 9s);
    const auto lock = locks.try_lock("name", 10s);
    ASSERT_FALSE(lock);
    EXPECT_EQ(lock.error().code(), errc::contended);
    ASSERT_TRUE(lock.error().holder_remaining());
    EXPECT_GT(*lock.error().holder_remaining(), 8s) << "the longest remaining ttl must be reported";
    EXPECT_LE(*lock.error().holder_remaining(), 9s);
}

TEST(Errors, holder_remaining_is_empty_if_no_node_reports_it) {
    World world{3};
    auto locks = connected_to(world);  // uses the plain SET, which denies with nil
    for (std::size_t i = 0; i < 3; ++i) world.put(i, "name", "another", 7s);
    const auto lock = locks.lock("name", {.wait = 100ms});
    ASSERT_FALSE(lock);
    EXPECT_FALSE(lock.error().holder_remaining());
    World silent{3};
    auto fenced = connected_to(silent, Options{});
    silent.hang(0);
    silent.hang(1);
    const auto unreachable = fenced.try_lock("name", 10s);
    ASSERT_FALSE(unreachable);
    EXPECT_FALSE(unreachable.error().holder_remaining());
}

// A key without a ttl never expires, which is not the same as having 0 ms left.
TEST(Errors, holder_remaining_is_empty_for_a_key_without_a_ttl_and_the_node_says_why) {
    World world{3};
    auto locks = connected_to(world, Options{});
    world.put(0, "name", "another", 7s);
    world.put(1, "name", "another", 9s);
    world.execute(1, {"PERSIST", "name"});
    const auto lock = locks.try_lock("name", 10s);
    ASSERT_FALSE(lock);
    EXPECT_EQ(lock.error().code(), errc::contended);
    EXPECT_FALSE(lock.error().holder_remaining());
    EXPECT_EQ(lock.error().nodes().at(0).detail, "");
    EXPECT_NE(lock.error().nodes().at(1).detail.find("no ttl"), std::string::npos) << lock.error().message();
}

}  // namespace
}  // namespace redlock::test
