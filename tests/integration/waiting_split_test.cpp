// SPDX-License-Identifier: Apache-2.0
// Split votes: contenders that each have a minority resolve the split by asking the same node first.
#include <gtest/gtest.h>

#include <latch>
#include <thread>

#include "integration/kinds.hpp"
#include "integration/waiting_parts.hpp"
#include "support/delay_proxy.hpp"

namespace redlock::test {
namespace {

Options polling() {
    Options options = patient();
    options.meta_prefix.clear();  // an announcement would count as a SET
    options.notify = false;
    options.fencing = false;  // so that an attempt is a SET
    options.retry = {.base = 1ms, .cap = 2ms};
    return options;
}

// Returns each node's number of SETs, including one from warm_up(). That lock flushes the earlier requests,
// which may still be in flight when a call returns.
std::vector<std::uint64_t> sets_of(Cluster& cluster, Redlock& locks) {
    warm_up(locks);
    std::vector<std::uint64_t> sets;
    for (RedisServer& node : cluster) sets.push_back(node.command_stat("set"));
    return sets;
}

TEST(WaitingSplit, after_a_split_vote_the_arbiter_is_asked_first_and_its_denial_is_enough) {
    Cluster cluster{4};
    Options options = polling();
    std::string name;
    std::size_t first = 0;
    options.retry.decide = [&](std::uint32_t attempts, const Failure&) {
        // Only after the first attempt, which would break the tie by itself.
        for (std::size_t n = first; attempts == 1 && n < first + 2; ++n) cluster[n].query({"DEL", name});
        return attempts < 6 ? std::optional{1ms} : std::nullopt;
    };
    auto locks = connect_to(cluster, options);
    std::size_t led = 0;
    for (int i = 0; i < 20; ++i) {  // the name's hash makes a denying node the arbiter in half of them
        name = "name " + std::to_string(i);
        // The client sees a split only if a grant arrives before the second denial. So alternate the grants
        // between the nodes that answer first and the others.
        first = i % 2 == 0 ? 0 : 2;
        for (RedisServer& node : cluster) node.query({"SET", name, "theirs"});
        const auto before = sets_of(cluster, locks);
        ASSERT_FALSE(got(locks.lock(name, {.ttl = 1h, .wait = 60s})));
        auto sent = sets_of(cluster, locks);
        for (std::size_t n = 0; n < 4; ++n) sent[n] -= before[n] + 1;
        const auto most = *std::max_element(sent.begin(), sent.end());
        const auto least = *std::min_element(sent.begin(), sent.end());
        EXPECT_EQ(most, 6U) << "the busiest node must see every attempt";
        if (least < most) ++led;
    }
    EXPECT_GT(led, 0U);
}

TEST(WaitingSplit, contenders_at_different_distances_all_get_their_turns) {
    constexpr std::size_t count = 4;
    Cluster cluster{count};
    // Each contender is nearest to a different node.
    std::vector<std::unique_ptr<DelayProxy>> distances;
    for (std::size_t i = 0; i < 2; ++i) {
        distances.push_back(std::make_unique<DelayProxy>(cluster.uris(), (i + 1) * 200us));
    }
    for (const bool notify : {false, true}) {
        std::vector<std::thread> threads;
        Section section;
        std::atomic<std::size_t> failures{0};
        for (std::size_t i = 0; i < count; ++i) {
            threads.emplace_back([&, i] {
                Options options = polling();
                options.notify = notify;
                auto uris = distances[0]->uris();
                uris[i] = cluster.uris()[i];
                uris[(i + 1) % count] = distances[1]->uris()[(i + 1) % count];
                Redlock locks{uris, options};
                for (int n = 0; n < 10; ++n) {
                    auto lock = locks.lock("name", {.ttl = 1h, .wait = 60s});
                    if (lock) section.pass();
                    if (!lock || !lock->unlock()) ++failures;
                }
            });
        }
        for (auto& thread : threads) thread.join();
        EXPECT_EQ(failures, 0U);
        EXPECT_EQ(section.count(), count * 10);
        EXPECT_EQ(section.overlaps(), 0U);
        EXPECT_TRUE(is_clean(cluster));
    }
}

TEST(WaitingSplit, the_next_node_takes_over_if_the_arbiter_hangs_or_is_dead) {
    Cluster cluster{5};
    Options options = polling();
    options.node_timeout = 150ms;
    auto locks = connect_to(cluster, options);
    warm_up(locks);
    cluster[2].pause();
    for (const bool is_dead : {false, true}) {
        if (is_dead) cluster[2].kill();
        for (int i = 0; i < 4; ++i) {
            const std::string name = "name " + std::to_string(i);
            for (std::size_t n = 0; n < 2; ++n) cluster[n].query({"SET", name, "theirs", "PX", "400"});
            const auto lock = locks.lock(name, {.ttl = 1h, .wait = 60s});
            ASSERT_TRUE(lock) << lock.error().message();
        }
    }
}

// `count` clients, each near one of `count` nodes, try once at the same moment. Returns how many of the races
// had exactly one winner.
int races_with_one_winner(std::size_t count, std::chrono::microseconds distance, bool fencing, int races) {
    Cluster cluster{count};
    const DelayProxy far{cluster.uris(), distance};
    // With near nodes, a stall of the machine would use up the default node_timeout.
    Options options = distance < 20ms ? patient() : Options{};
    options.fencing = fencing;
    std::vector<Redlock> clients;
    for (std::size_t i = 0; i < count; ++i) {
        auto uris = far.uris();
        uris[i] = cluster.uris()[i];
        clients.emplace_back(uris, options);
    }
    int good = 0;
    for (int race = 0; race < races; ++race) {
        // The kinds take turns. One client asks for the kind, and the others are its rivals.
        const LockKind kind =
            every_kind("race " + std::to_string(race)).at(static_cast<std::size_t>(race % 3));
        std::latch start{std::ssize(clients)};
        std::latch end{std::ssize(clients)};
        std::atomic<int> winners{0};
        std::vector<std::thread> threads;
        for (Redlock& client : clients) {
            threads.emplace_back([&, locks = &client] {
                start.arrive_and_wait();
                const auto lock =
                    locks->try_lock(locks == clients.data() ? kind.resources : kind.rival, 1min);
                if (lock) ++winners;
                EXPECT_TRUE(lock || (lock.error() == errc::contended && !lock.error().is_split()))
                    << lock.error().message();
                end.arrive_and_wait();
            });
        }
        for (auto& thread : threads) thread.join();
        good += winners == 1 ? 1 : 0;
    }
    return good;
}

TEST(Race, R39_exactly_one_of_simultaneous_attempts_wins) {
    for (const std::size_t count : {3U, 4U, 7U}) {
        for (const bool fencing : {true, false}) {
            EXPECT_EQ(races_with_one_winner(count, 2ms, fencing, 10), 10) << count << " " << fencing;
        }
    }
}

TEST(Race, R54_one_wins_among_far_nodes_with_default_options) {
    EXPECT_EQ(races_with_one_winner(3, 30ms, true, 3), 3);
}

class RaceLong : public testing::TestWithParam<std::size_t> {};

TEST_P(RaceLong, R39_exactly_one_wins_in_1000_of_1000) {
    for (const auto distance : {100us, 1000us, 40'000us}) {
        const int fenced = races_with_one_winner(GetParam(), distance, true, 500);
        EXPECT_EQ(fenced + races_with_one_winner(GetParam(), distance, false, 500), 1000) << distance.count();
    }
}

INSTANTIATE_TEST_SUITE_P(Clients, RaceLong, testing::Values(3, 5, 7));

}  // namespace
}  // namespace redlock::test
