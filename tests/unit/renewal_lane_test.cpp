// SPDX-License-Identifier: Apache-2.0
// Tests that the lane of renewals narrows for a queue at the nodes, and not for distance (R53).
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <random>

#include "unit/lane_model.hpp"

namespace redlock::test {
namespace {

using namespace std::chrono_literals;

// The ttl is 3 s, so a renewal has a patience of 300 ms.
struct RenewalLane : testing::Test {
    static constexpr auto ttl = 3s;
    static constexpr std::size_t capacity = 900;

    [[nodiscard]] static std::size_t kept_on_a_slow_node(std::size_t clients, std::size_t locks) {
        LaneModel model{clients, ttl};
        model.take(locks);
        model.pass(1500ms);
        model.turn = LaneModel::Time{ttl} / capacity;
        model.pass(4 * ttl);
        return model.kept();
    }

    /// Makes 200 runs like the cell near-widest of bench/renewal.sh. The node's speed varies by a third.
    [[nodiscard]] static std::size_t runs_that_lose_wide_locks(LaneModel::Time per_lock) {
        std::size_t runs = 0;
        for (std::uint32_t seed = 1; seed <= 200; ++seed) {
            std::mt19937 random{seed};
            LaneModel model{1, 5s};
            model.resources = 1024;
            model.take_in_threads(8, 100);
            for (int i = 0; i < 40; ++i) {
                model.turn = per_lock / 1024 * static_cast<int>(65 + random() % 71) / 100;
                model.pass(300ms);
            }
            if (model.kept() < 100) ++runs;
        }
        return runs;
    }
};

TEST_F(RenewalLane, R53_a_fleet_of_any_size_keeps_its_locks_at_half_of_the_capacity) {
    for (const std::size_t clients : {1U, 3U, 10U, 30U})
        EXPECT_EQ(kept_on_a_slow_node(clients, capacity / 2), capacity / 2) << clients;
}

TEST_F(RenewalLane, R53_a_few_clients_keep_three_quarters_of_the_capacity_in_an_overload) {
    for (const std::size_t clients : {1U, 3U})
        EXPECT_GE(kept_on_a_slow_node(clients, capacity * 6 / 5), capacity * 3 / 4) << clients;
}

TEST_F(RenewalLane, R53_a_route_that_grew_under_a_light_load_carries_a_heavy_one) {
    for (const auto round_trip : {120ms, 200ms}) {
        LaneModel model{1, ttl};
        model.take(12);
        model.pass(1500ms);
        model.round_trip = round_trip;
        model.jitter = round_trip / 3;
        model.pass(5s);
        model.take(1000);
        model.pass(3 * ttl);
        EXPECT_EQ(model.kept(), 1012U) << round_trip.count();
    }
}

TEST_F(RenewalLane, R53_a_route_may_grow_beyond_the_patience) {
    for (const std::size_t locks : {40U, 300U}) {
        LaneModel model{1, ttl};
        model.take(locks);
        model.pass(1500ms);
        model.round_trip = 400ms;
        model.jitter = 130ms;
        model.pass(4 * ttl);
        EXPECT_EQ(model.kept(), locks);
    }
}

TEST_F(RenewalLane, R53_a_route_may_grow_by_any_part_of_the_patience_before_the_node_slows_down) {
    constexpr int locks = 3000;
    for (const auto at_login : {25ms, 90ms}) {
        for (auto growth = 60ms; growth <= 165ms; growth += 15ms) {
            LaneModel model{1, ttl, at_login};
            model.take(locks);
            model.pass(1500ms);
            model.lengthen_route(growth);
            model.pass(ttl);
            model.turn = LaneModel::Time{ttl} * 3 / 5 / locks;
            model.pass(ttl);
            EXPECT_EQ(model.kept(), std::size_t{locks}) << at_login.count() << " + " << growth.count();
        }
    }
}

TEST_F(RenewalLane, R53_the_first_half_of_a_step_is_no_overload) {
    for (const auto at_login : {15ms, 60ms}) {
        for (auto growth = 200ms; growth <= 320ms; growth += 20ms) {
            LaneModel model{1, ttl, at_login};
            model.take(2500);
            model.pass(1500ms);
            model.lengthen_route(growth);
            model.pass(2 * ttl);
            EXPECT_EQ(model.kept(), 2500U) << at_login.count() << " + " << growth.count();
        }
    }
}

TEST_F(RenewalLane, R53_a_route_may_grow_while_the_node_is_slow) {
    for (const std::size_t clients : {1U, 3U}) {
        for (auto round_trip = 70ms; round_trip <= 230ms; round_trip += 10ms) {
            LaneModel model{clients, ttl};
            model.take(capacity / 2);
            model.pass(1500ms);
            model.turn = LaneModel::Time{ttl} / capacity;
            model.pass(ttl);
            model.round_trip = round_trip;
            model.pass(3 * ttl);
            EXPECT_EQ(model.kept(), capacity / 2) << clients << " clients, " << round_trip.count() << " ms";
        }
    }
}

// A lane that widens here makes the calls time out, and their retries then take the node from the renewals.
TEST_F(RenewalLane, R53_the_queue_of_blocking_calls_is_no_distance) {
    for (auto per_lock = 12ms; per_lock <= 24ms; per_lock += 2ms) {
        LaneModel model{1, ttl};
        model.resources = 1000;
        model.turn = LaneModel::Time{per_lock} / 1000;
        model.take_in_threads(8, 100);
        model.pass(3 * ttl);
        EXPECT_EQ(model.kept(), 100U) << per_lock.count();
    }
    LaneModel model{1, ttl};
    model.take(300);
    model.pass(1500ms);
    model.turn = 1ms;
    model.take_in_threads(160, 1200);
    model.pass(3 * ttl);
    EXPECT_EQ(model.kept(), 1500U);
}

// The calls raise the best round trip, so the renewals behind them do not count as slow.
TEST_F(RenewalLane, R53_the_queue_of_blocking_calls_is_no_distance_on_a_node_whose_speed_varies) {
    EXPECT_EQ(runs_that_lose_wide_locks(28ms), 0U);
}

// The locks need three quarters of the capacity. A slow spell of the node may be too much for any client.
TEST_F(RenewalLane, R53_blocking_calls_rarely_cost_a_lock_near_the_capacity) {
    EXPECT_LE(runs_that_lose_wide_locks(38ms), 15U);
}

TEST_F(RenewalLane, R53_a_route_may_grow_while_blocking_calls_are_most_of_the_load) {
    struct Growth {
        LaneModel::Time by;
        int steps = 1;
    };
    for (const Growth growth : {Growth{160ms}, {240ms}, {350ms}, {160ms, 10}, {200ms, 40}}) {
        for (const std::size_t locks : {100U, 1000U, 2000U}) {
            LaneModel model{1, ttl, 20ms};
            model.take(locks);
            model.call_in_threads(256);
            model.pass(1500ms);
            for (int i = 0; i < growth.steps; ++i) {
                model.lengthen_route(growth.by / growth.steps);
                model.pass(50ms);
            }
            model.pass(3 * ttl);
            EXPECT_EQ(model.kept(), locks) << growth.by / 1ms << " ms in " << growth.steps << " steps";
        }
    }
}

TEST_F(RenewalLane, R53_steady_blocking_calls_leave_the_renewals_their_part_of_a_slow_node) {
    LaneModel model{1, ttl};
    model.take(300);
    model.pass(1500ms);
    model.turn = 3ms;
    model.call_in_threads(45);
    model.pass(4 * ttl);
    EXPECT_EQ(model.kept(), 300U);
}

TEST_F(RenewalLane, R53_a_short_lease_costs_no_long_ones_if_the_route_grows) {
    for (const std::size_t locks : {32U, 56U}) {
        for (const auto growth : {450ms, 800ms}) {
            LaneModel model{1, 10s};
            model.take(locks);
            model.take(1, ttl);
            model.pass(4s);
            for (int i = 0; i < 200; ++i) {
                model.lengthen_route(LaneModel::Time{growth} / 200);
                model.pass(40ms);
            }
            model.pass(27s);
            EXPECT_EQ(model.kept(), locks) << growth.count();
            EXPECT_EQ(model.kept(ttl), 1U) << growth.count();
        }
    }
}

TEST_F(RenewalLane, R53_a_short_lease_costs_no_long_ones_in_an_overload) {
    LaneModel model{1, 10s};
    model.take(capacity * 4);
    model.take(1, ttl);
    model.pass(4s);
    model.turn = LaneModel::Time{ttl} / capacity;
    model.pass(40s);
    EXPECT_GE(model.kept(), capacity * 10 / 3 * 3 / 4);
    EXPECT_EQ(model.kept(ttl), 1U);
}

TEST_F(RenewalLane, R53_the_queue_of_long_leases_leaves_time_for_a_short_one) {
    LaneModel model{1, 10s};
    model.take(1200);
    model.take(1, 1s);
    model.pass(4s);
    model.turn = LaneModel::Time{ttl} / capacity;
    model.pass(40s);
    EXPECT_EQ(model.kept(), 1200U);
    EXPECT_EQ(model.kept(1s), 1U);
}

TEST_F(RenewalLane, R53_jitter_on_a_long_route_is_no_queue) {
    LaneModel model{1, ttl, 100ms};
    model.jitter = 100ms;
    model.take(2000);
    model.pass(3 * ttl);
    EXPECT_EQ(model.kept(), 2000U);
}

}  // namespace
}  // namespace redlock::test
