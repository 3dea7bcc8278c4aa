// SPDX-License-Identifier: Apache-2.0
// Renewal on real nodes: the failures that a lease survives, and those that end it. Rules R12, R14.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "integration/holding_nodes.hpp"

namespace redlock::test {
namespace {

// Checks that the lock is renewed while another client keeps trying.
testing::AssertionResult is_kept(const Lock& lock, const Contender& contender) {
    const unsigned before = contender.attempts();
    const auto has_tried = [&] { return contender.is_in() || contender.attempts() > before + 3; };
    if (!eventually(patience, has_tried)) return testing::AssertionFailure() << "the contender hangs";
    if (!is_renewed(lock) || lock.lost().stop_requested())
        return testing::AssertionFailure() << "it was lost";
    return testing::AssertionResult{!contender.is_in()} << "another client got in";
}

Contender another(Nodes& nodes, Lock& lock) {
    return {nodes.cluster.uris(), std::string{lock.resource()}, [&lock] { return lock.owns_lock(); }};
}

TEST(HoldingRenewal, A_holder_outlives_its_ttl) {
    Nodes nodes{5};
    auto lock = nodes.hold_everywhere(renewing);
    const auto token = lock.token();
    Contender contender = another(nodes, lock);
    for (int thirds = 0; thirds < 4; ++thirds) ASSERT_TRUE(is_kept(lock, contender));
    // On a busy machine a node's key may have expired early. A renewal restores it.
    EXPECT_TRUE(eventually(patience, [&] {
        const auto values = nodes.cluster.values("name");
        return std::count(values.begin(), values.end(), token.str()) == 5;
    }));
    EXPECT_TRUE(lock.unlock());
    EXPECT_TRUE(eventually(patience, [&] { return contender.is_in(); }));
    EXPECT_GT(contender.fencing_token(), lock.fencing_token());
}

TEST(HoldingRenewal, A_minority_killed_in_the_middle_changes_nothing) {
    Nodes nodes{5};
    auto lock = nodes.hold_everywhere(renewing);
    Contender contender = another(nodes, lock);
    nodes.cluster.kill_first(2);
    EXPECT_TRUE(is_kept(lock, contender));
    contender.give_up();
    EXPECT_TRUE(lock.unlock());
}

TEST(HoldingRenewal, A_minority_that_hangs_in_the_middle_changes_nothing) {
    Nodes nodes{5};
    auto lock = nodes.hold_everywhere(renewing);
    Contender contender = another(nodes, lock);
    nodes.cluster.pause_first(2);
    EXPECT_TRUE(is_kept(lock, contender));
    nodes.cluster.resume_all();
    EXPECT_TRUE(is_kept(lock, contender));
}

void restart_empty(Cluster& cluster, std::initializer_list<std::size_t> which) {
    for (const std::size_t i : which) cluster[i].begin_restart(Data::discard);
    for (const std::size_t i : which) cluster[i].wait_until_ready();
}

TEST(HoldingRenewal, R12_a_minority_that_restarts_empty_gets_its_key_back) {
    Nodes nodes{5};
    auto lock = nodes.hold_everywhere(renewing);
    restart_empty(nodes.cluster, {0, 1});
    for (const std::size_t i : {0U, 1U}) {
        auto& node = nodes.cluster[i];
        EXPECT_TRUE(eventually(patience, [&] { return node.get("name") == lock.token().str(); }));
        EXPECT_EQ(node.get("{name}:redlock-fence"), std::to_string(lock.fencing_token()));
    }
    Contender contender = another(nodes, lock);
    // Keys that were restored count from then on, so two other nodes may fail.
    for (const std::size_t i : {2U, 3U}) nodes.cluster[i].kill();
    EXPECT_TRUE(is_kept(lock, contender));
}

TEST(HoldingRenewal, R12_a_minority_that_restarts_empty_lets_no_contender_in) {
    Nodes nodes{5};
    auto lock = nodes.hold_everywhere(renewing);
    Contender contender = another(nodes, lock);
    restart_empty(nodes.cluster, {0, 1});
    EXPECT_TRUE(is_kept(lock, contender));
    contender.give_up();
    EXPECT_TRUE(lock.unlock());
}

TEST(HoldingRenewal, R12_a_lock_that_a_quorum_has_lost_is_not_reacquired) {
    Nodes nodes{5};
    auto lock = nodes.hold_everywhere(renewing);
    const auto lost = lock.lost();
    // A renewal between two DELs would restore the first key. So another client has two of the nodes.
    for (const std::size_t i : {0U, 1U}) nodes.cluster[i].query({"SET", "name", "of another", "PX", "60000"});
    nodes.cluster[2].query({"DEL", "name"});
    EXPECT_TRUE(eventually(patience, [&] { return lost.stop_requested(); }));
    ASSERT_FALSE(lock.owns_lock());
    for (const std::size_t i : {0U, 1U}) nodes.cluster[i].query({"DEL", "name"});
    EXPECT_EQ(lock.extend(60s).error(), errc::lost);
    EXPECT_TRUE(never_within(300ms, [&] { return nodes.cluster.count_holding("name") > 2; }));
    EXPECT_EQ(lock.unlock().error(), errc::lost);
    EXPECT_TRUE(eventually(patience, [&] { return nodes.cluster.keys_left().empty(); }));
}

TEST(HoldingRenewal, R12_nothing_is_restored_over_another_holder) {
    Nodes nodes{3};
    auto lock = nodes.hold_everywhere(renewing);
    nodes.cluster[0].query({"SET", "name", "of another", "PX", "60000"});
    EXPECT_TRUE(is_renewed(lock));
    static_cast<void>(nodes.locks.nodes());  // waits for every node
    EXPECT_TRUE(lock.unlock());
    EXPECT_EQ(nodes.cluster[0].get("name"), "of another");
}

TEST(HoldingRenewal, If_a_majority_is_killed_the_lock_is_lost_before_another_client_gets_it) {
    Nodes nodes{5, holding_options(), {.append_only = true}};
    auto lock = nodes.hold_everywhere(renewing);
    const auto lost = lock.lost();
    Contender contender{nodes.cluster.uris(), "name", [&] { return lock.owns_lock(); }, 0s};
    ASSERT_TRUE(eventually(patience, [&] { return contender.attempts() > 0; }));
    nodes.cluster.kill_first(3);
    const auto ends = lock.expires_at();
    EXPECT_TRUE(eventually(patience, [&] { return lost.stop_requested(); }));
    EXPECT_FALSE(lock.owns_lock());
    EXPECT_GE((LeaseClock::now() - ends).count(), 0);
    EXPECT_FALSE(contender.is_in());
    nodes.cluster.heal();
    EXPECT_TRUE(eventually(patience, [&] { return contender.is_in(); }));
    EXPECT_FALSE(contender.was_second_holder());
    EXPECT_EQ(lock.unlock().error(), errc::lost);
}

TEST(HoldingRenewal, If_a_majority_hangs_the_lock_is_lost_before_another_client_gets_it) {
    Nodes nodes{5};
    auto lock = nodes.hold_everywhere(renewing);
    const auto lost = lock.lost();
    Contender contender = another(nodes, lock);
    ASSERT_TRUE(eventually(patience, [&] { return contender.attempts() > 0; }));
    nodes.cluster.pause_first(3);
    EXPECT_TRUE(eventually(patience, [&] { return lost.stop_requested(); }));
    EXPECT_FALSE(contender.is_in());
    nodes.cluster.resume_all();
    EXPECT_TRUE(eventually(patience, [&] { return contender.is_in(); }));
    EXPECT_FALSE(contender.was_second_holder());
}

// The majority comes back before the validity ends, and a retry before that saves the lease.
TEST(HoldingRenewal, The_lock_survives_a_majority_that_hangs_briefly) {
    Nodes nodes{5, holding_options(400ms)};
    auto lock = nodes.hold_everywhere(renewing);
    const auto lost = lock.lost();
    nodes.cluster.pause_first(3);
    EXPECT_TRUE(eventually(patience, [&] { return lock.remaining() < 1s; }));
    nodes.cluster.resume_all();
    EXPECT_TRUE(eventually(patience, [&] { return lock.remaining() > 1s || lost.stop_requested(); }));
    EXPECT_FALSE(lost.stop_requested());
    EXPECT_TRUE(lock.unlock());
}

// A client whose reconnect delay to the first node has grown to minutes. That node is back.
struct LongReconnectDelay {
    LongReconnectDelay() {
        cluster[0].kill();
        // Extensions make it connect every 100 ms, and each failure doubles the delay. Nothing cuts the last.
        const auto began = LeaseClock::now();
        static_cast<void>(eventually(2500ms, [&] {
            auto lock = locks.try_lock("traffic", 1h);
            if (lock && LeaseClock::now() - began < 2s) static_cast<void>(lock->extend(300ms));
            return false;
        }));
        cluster[0].restart();
    }

    Cluster cluster{3};
    Redlock locks{cluster.uris(), {.node_timeout = 400ms, .reconnect_max = 1h, .client_name = "fleet"}};
};

// Otherwise a new lock stays on a bare quorum until its first renewal, and the next fault ends it.
TEST(HoldingRenewal, R22_a_new_lock_does_not_skip_a_node_for_a_long_reconnect_delay) {
    LongReconnectDelay fleet;
    EXPECT_TRUE(eventually(10s, [&] {
        const auto lock = fleet.locks.try_lock("name", 2s);
        return lock && eventually(100ms, [&] { return fleet.cluster.count_holding("name") == 3; });
    }));
}

TEST(HoldingRenewal, R22_an_adopted_lock_does_not_skip_a_node_for_a_long_reconnect_delay) {
    LongReconnectDelay fleet;
    Redlock other{fleet.cluster.uris(), holding_options()};
    const Handoff handoff = other.try_lock("name", 1h).value().detach();
    EXPECT_TRUE(eventually(10s, [&] {
        if (auto lock = fleet.locks.adopt(handoff, 2s)) static_cast<void>(lock->detach());
        return fleet.cluster[0].query({"CLIENT", "LIST"}).text.find("fleet") != std::string::npos;
    }));
}

TEST(HoldingRenewal, R14_a_stuck_holder_loses_the_lock_at_the_limit) {
    Nodes nodes{5};
    constexpr auto limit = renewed_ttl + 1s;
    const auto began = LeaseClock::now();
    auto lock = nodes.hold_everywhere({.ttl = renewed_ttl, .renew = true, .renew_limit = limit});
    const auto acquired = LeaseClock::now();
    const auto lost = lock.lost();
    Contender contender = another(nodes, lock);
    EXPECT_TRUE(eventually(patience, [&] { return lost.stop_requested(); }));
    EXPECT_LE(lock.expires_at() - acquired, limit);
    EXPECT_GT(lock.expires_at() - began, limit - 300ms);
    EXPECT_TRUE(eventually(patience, [&] { return contender.is_in(); }));
    EXPECT_FALSE(contender.was_second_holder());

    EXPECT_EQ(lock.extend(60s).error(), errc::lost);
}

TEST(HoldingRenewal, A_lock_without_renew_is_not_renewed_though_somebody_watches_it) {
    Nodes nodes{3};
    auto lock = nodes.locks.lock("name", expiring_soon).value();
    const auto ends = lock.expires_at();
    const auto lost = lock.lost();
    EXPECT_TRUE(eventually(patience, [&] { return lost.stop_requested(); }));
    EXPECT_EQ(lock.expires_at(), ends);
    EXPECT_TRUE(eventually(patience, [&] { return got(nodes.locks.try_lock("name", 1s)); }));
}

}  // namespace
}  // namespace redlock::test
