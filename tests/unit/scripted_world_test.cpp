// SPDX-License-Identifier: Apache-2.0
// Tests that a scripted connection keeps its order, as TCP does. Otherwise a test may pass on wrong replies.
#include "unit/scripted_world.hpp"

#include <gtest/gtest.h>

#include "unit/hand_driven.hpp"

namespace redlock::test {
namespace {

/// One node, which denies "taken" and grants "free".
struct ScriptedOrder : testing::Test {
    ScriptedOrder() { world.put(0, "taken", "another"); }

    World world{1};
    HandDriven client{world};
};

TEST_F(ScriptedOrder, holds_if_a_hung_node_resumes) {
    world.hang(0);
    const auto first = client.start_lock("taken", {});
    client.pass(5ms);
    world[0]->round_trip = 6ms;
    const auto second = client.start_lock("free", {});
    client.pass(1ms);
    world.clock.advance(5ms);  // the second request is due, but nobody polls
    world.resume(0);
    client.pass(30ms);
    EXPECT_FALSE(first->task.take());
    EXPECT_TRUE(second->task.take());
}

TEST_F(ScriptedOrder, holds_if_the_route_gets_shorter) {
    for (const auto lead : {2ms, 12ms}) {  // the first request is on its way, or its reply is
        world.erase(0, "free");
        world[0]->round_trip = 20ms;
        const auto first = client.start_lock("taken", {});
        client.pass(lead);
        world[0]->round_trip = 200us;
        const auto second = client.start_lock("free", {});
        client.pass(30ms);
        EXPECT_FALSE(first->task.take());
        ASSERT_TRUE(second->task.take());
    }
}

}  // namespace
}  // namespace redlock::test
