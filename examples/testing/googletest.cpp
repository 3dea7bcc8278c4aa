// SPDX-License-Identifier: Apache-2.0
// Tests code that locks, with GoogleTest and without Redis.

#include <future>
#include <stop_token>

// [test]
#include <gtest/gtest.h>
#include <redlock/testing.hpp>

#include "billing.hpp"

using namespace std::chrono_literals;

TEST(Billing, SurvivesAHungNode) {
    redlock::testing::Nodes nodes{3};
    redlock::Redlock locks{nodes.uris()};
    nodes[0].hang();

    EXPECT_TRUE(bill(locks, "orders/42"));
    EXPECT_FALSE(nodes.is_locked("orders/42"));
}
// [test end]

TEST(Billing, NoticesALostLock) {
    redlock::testing::Nodes nodes{3};
    redlock::Redlock locks{nodes.uris(), {.node_timeout = 1s}};
    // [lost]
    const auto lock = locks.lock("orders/42", {.ttl = 1s, .renew = true}).value();
    std::promise<void> noticed;
    const std::stop_callback on_lost{lock.lost(), [&] { noticed.set_value(); }};

    EXPECT_GT(nodes.take("orders/42", 1min), lock.fencing_token());
    EXPECT_EQ(noticed.get_future().wait_for(10s), std::future_status::ready);  // takes 0.3 s
    // [lost end]
}
