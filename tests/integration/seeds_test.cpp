// SPDX-License-Identifier: Apache-2.0
// Seeds that disagree, are cut off, or name an address that is not the master's. They are fakes here.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "integration/connection_parts.hpp"
#include "integration/growth_parts.hpp"
#include "integration/sentinel_parts.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;

// Returns a line of CLUSTER NODES for a master that has all slots.
std::string master_line(const std::string& id, std::uint16_t port, int epoch = 1, bool is_myself = false) {
    return id + " 127.0.0.1:" + std::to_string(port) + "@1 " + (is_myself ? "myself," : "") +
           "master - 0 0 " + std::to_string(epoch) +
           " connected 0-16383\ncommon 127.0.0.1:1@1 slave - 0 0 0 connected\n";
}

// A member of a cluster that answers CLUSTER NODES by the number of the connection, and SET with `to_set`.
FakeNode member_that_says(std::function<std::string(std::size_t)> nodes, std::string to_set = "+OK\r\n",
                          std::string slots = "-NOPERM no\r\n") {
    const auto answer = [nodes = std::move(nodes), to_set = std::move(to_set), slots = std::move(slots)](
                            const Request& request, std::size_t connection) -> Answer {
        if (says(request, "CLUSTER")) return request[1] == "NODES" ? bulk(nodes(connection)) : slots;
        return says(request, "SET") ? Answer{to_set} : agreeable_answer(request);
    };
    return FakeNode{{.on_numbered_request = answer}, Family::tcp};
}
FakeNode member_that_says(const std::string& nodes) {
    return member_that_says([nodes](std::size_t) { return nodes; });
}
FakeNode member_called(const std::string& id) { return member_that_says(master_line(id, 1, 1, true)); }

std::string uri_of_seeds(const std::vector<const FakeNode*>& seeds) {
    std::string hosts;
    for (const FakeNode* seed : seeds)
        hosts += (hosts.empty() ? "127.0.0.1:" : ",127.0.0.1:") + std::to_string(seed->port());
    return "redis+cluster://" + hosts + "/t";
}

bool comes_up_at(DrivenTransport& driven, const FakeNode& master) {
    return driven.poll_until([&] {
        static_cast<void>(driven.connect());
        return !driven.ups.empty() &&
               driven.ups.back().placement.master.ends_with(":" + std::to_string(master.port()));
    });
}

// A plain master whose run ID the test may change.
FakeNode server_with(const std::atomic<char>& run_id, int uptime) {
    return scripted_node(
        [&run_id, uptime](const Request& request) {
            if (!says(request, "INFO")) return agreeable_answer(request);
            return Answer{bulk(std::string{"run_id:"} + run_id.load() +
                               "\r\nuptime_in_seconds:" + std::to_string(uptime) + "\r\n")};
        },
        Family::tcp);
}

TEST(Seeds, R59_the_address_that_most_seeds_name_is_tried_first) {
    const FakeNode master = member_called("m");
    const FakeNode old_address = silent_node(Family::tcp);
    const FakeNode outdated = member_that_says(master_line("m", old_address.port()));
    const FakeNode second = member_that_says(master_line("m", master.port()));
    const FakeNode third = member_that_says(master_line("m", master.port()));
    DrivenTransport cluster{{uri_of_seeds({&outdated, &second, &third})}};
    EXPECT_TRUE(comes_up_at(cluster, master));

    FakeSentinel one{{.port = old_address.port()}};
    FakeSentinel two{{.port = master.port()}};
    FakeSentinel three{{.port = master.port()}};
    DrivenTransport sentinels{{sentinel_uri({one.place(), two.place(), three.place()})}};
    EXPECT_TRUE(comes_up_at(sentinels, master));
    EXPECT_EQ(old_address.accepted(), 0U);
}

TEST(Seeds, R59_an_address_that_never_answers_does_not_hide_the_next) {
    const UnansweringPort black_hole;
    const FakeNode hung = silent_node(Family::tcp);
    const auto own_line = [](std::uint16_t port) { return master_line("m", port, 1, true); };
    Options options = waits_long();
    options.connect_timeout = 1500ms;
    for (const std::uint16_t port : {Endpoint{black_hole.uri()}.port(), hung.port()}) {
        const FakeNode master = member_that_says(own_line(port));
        DrivenTransport driven{{uri_of_seeds({&master})}, options};
        EXPECT_TRUE(driven.comes_up());
    }

    const FakeNode stalling{{.greeting = "$9\r\n"}, Family::tcp};
    const FakeNode master = member_that_says(own_line(stalling.port()));
    options = tries_often();
    options.connect_timeout = 300ms;
    DrivenTransport in_several_attempts{{uri_of_seeds({&master})}, options};
    EXPECT_TRUE(comes_up_at(in_several_attempts, master));
}

TEST(Seeds, R59_a_master_that_ran_out_of_time_gets_the_next_connect_to_itself) {
    const auto answer = [](const Request& request, std::size_t connection) -> Answer {
        if (says(request, "CLUSTER")) return bulk(master_line("m", 1, 1, true));
        return connection == 1 && says(request, "EVAL") ? Answer{} : agreeable_answer(request);
    };
    const FakeNode master{{.on_numbered_request = answer}, Family::tcp};
    const FakeNode seed =
        member_that_says([&](std::size_t) { return master_line("m", master.port()); }, "+OK\r\n", "*0\r\n");
    Options options = tries_often();
    options.connect_timeout = 2s;
    DrivenTransport driven{{uri_of_seeds({&seed})}, options};
    ASSERT_TRUE(comes_up_at(driven, master));
    EXPECT_THAT(seed.requests(), testing::Contains(Request{"CLUSTER", "SLOTS"}).Times(1))
        << "each connect that asks sends it";
}

TEST(Seeds, R59_a_reply_to_CLUSTER_SLOTS_that_is_too_long_or_refused_is_not_asked_for_again) {
    for (const char* slots : {"*16384\r\n*3\r\n", "-NOPERM no\r\n"}) {
        FakeNode master = member_called("m");
        const FakeNode seed =
            member_that_says([&](std::size_t) { return master_line("m", master.port()); }, "+OK\r\n", slots);
        DrivenTransport driven{{uri_of_seeds({&seed})}, tries_often()};
        ASSERT_TRUE(driven.comes_up()) << driven.transport().fault(0).text;
        master.close_connections();
        EXPECT_TRUE(driven.poll_until([&] { return driven.connect(), driven.ups.size() > 1; }));
        EXPECT_THAT(seed.requests(), testing::Contains(Request{"CLUSTER", "SLOTS"}).Times(1));
    }
}

// As behind a load balancer: open connections stay with a member that is cut off, and new ones do not.
TEST(Seeds, R60_a_seed_that_names_a_useless_master_is_connected_again) {
    const FakeNode master = member_called("new");
    const auto seed_for = [&](std::uint16_t old_port) {
        return member_that_says([&master, old_port](std::size_t connection) {
            return connection == 1 ? master_line("old", old_port) : master_line("new", master.port(), 2);
        });
    };
    const FakeNode of_a_dead_master = seed_for(Endpoint{dead_tcp_uri()}.port());
    DrivenTransport unconnected{{uri_of_seeds({&of_a_dead_master})}, tries_often()};
    EXPECT_TRUE(comes_up_at(unconnected, master));

    for (const char* error : {"-CLUSTERDOWN The cluster is down\r\n", "-NOREPLICAS Not enough\r\n"}) {
        const FakeNode cut_off =
            member_that_says([](std::size_t) { return master_line("old", 1, 1, true); }, error);
        const FakeNode seed = seed_for(cut_off.port());
        DrivenTransport connected{{uri_of_seeds({&seed})}, tries_often()};
        ASSERT_TRUE(comes_up_at(connected, cut_off));
        EXPECT_TRUE(connected.poll_until([&] {
            static_cast<void>(connected.send({"SET", "{t}a", "token"}));
            return master.count("SET") > 0 && connected.ups.size() > 1;
        })) << error;
    }
}

TEST(Seeds, R60_a_sentinel_that_names_a_useless_master_is_connected_again) {
    const FakeNode master = agreeable_node({}, Family::tcp);
    const auto answer = [&](const Request& request, std::size_t connection) -> Answer {
        if (request[1] == "MASTER") return "-NOPERM no\r\n";
        const std::uint16_t port = connection == 1 ? Endpoint{dead_tcp_uri()}.port() : master.port();
        return "*2\r\n" + bulk("127.0.0.1") + bulk(std::to_string(port));
    };
    const FakeNode sentinel{{.on_numbered_request = answer}, Family::tcp};
    DrivenTransport driven{{sentinel_uri({"127.0.0.1:" + std::to_string(sentinel.port())})}, tries_often()};
    EXPECT_TRUE(comes_up_at(driven, master));
}

TEST(Seeds, R58_a_server_with_another_run_id_than_the_sentinels_name_does_not_vote) {
    const std::atomic<char> run_id{'x'};
    for (const int uptime : {1, 86400}) {
        const FakeNode stranger = server_with(run_id, uptime);
        const FakeSentinel sentinel{{.port = stranger.port(), .run_id = "a"}};
        DrivenTransport driven{{sentinel_uri({sentinel.place()})}, waits_long()};
        EXPECT_FALSE(driven.comes_up());
        EXPECT_THAT(std::string{driven.transport().fault(0).text}, HasSubstr("another server answers"));
    }
}

TEST(Seeds, R58_a_master_that_has_restarted_extends_but_gets_no_new_key_until_a_sentinel_names_it) {
    RedisServer master{{.tcp = true, .append_only = true}};
    const auto what_it_is = [&] {
        return FakeSentinel::Says{.port = master.port(), .run_id = master.info("server", "run_id")};
    };
    FakeSentinel sentinel{what_it_is()};
    Redlock locks{sentinel_uri({sentinel.place()}), quarantined_for(0s)};
    auto lock = locks.try_lock("a", 60s).value();
    master.restart();
    EXPECT_TRUE(eventually(patience, [&] { return lock.extend(60s).has_value(); }));
    const auto early = locks.try_lock("b", 60s);
    ASSERT_FALSE(early);
    EXPECT_THAT(early.error().message(), HasSubstr("the sentinels must confirm"));
    sentinel.say(what_it_is());
    EXPECT_TRUE(got(locks.lock("b", {.ttl = 60s, .wait = patience, .wait_unreachable = patience})));
}

TEST(Sentinel, R58_a_young_server_that_the_sentinels_never_confirm_is_left) {
    std::atomic<char> run_id{'a'};
    FakeNode master = server_with(run_id, 1);
    const FakeSentinel sentinel{{.port = master.port(), .run_id = "a"}};
    DrivenTransport driven{{sentinel_uri({sentinel.place()})}, tries_often()};
    ASSERT_TRUE(driven.comes_up());
    run_id = 'b';
    master.close_connections();
    ASSERT_TRUE(driven.poll_until([&] { return driven.connect(), driven.ups.back().run_id == "b"; }));
    driven.downs.clear();
    ASSERT_TRUE(driven.poll_until([&] { return !driven.downs.empty(); }, 60s));
    EXPECT_THAT(driven.downs[0].text, HasSubstr("the sentinels name another master"));
}

}  // namespace
}  // namespace redlock::test
