// SPDX-License-Identifier: Apache-2.0
// Which quarantine a client gets from its options and from REDLOCK_QUARANTINE.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <stdexcept>
#include <string>

#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/production.hpp"
#include "redlock/shards.hpp"
#include "support/variables.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

const std::string unused_node = "unix:///nonexistent";

template <class Client>
std::chrono::milliseconds quarantine_in_force(const Client& locks) {
    return detail::quarantine_of(locks.options());
}

TEST(QuarantineSetting, is_30_s_by_default_and_at_least_1_s_unless_it_is_off) {
    EXPECT_EQ(detail::quarantine_of({}), 30s);
    EXPECT_EQ(detail::quarantine_of({.restart_quarantine = 1ms}), 1s);
    EXPECT_EQ(detail::quarantine_of({.restart_quarantine = 0ms}), 0s);
    EXPECT_EQ(detail::quarantine_of({.ask_nodes = false}), 0s);
}

TEST(QuarantineSetting, every_constructor_reads_the_variable) {
    const Variables variables{{{"REDLOCK_QUARANTINE", "7s"}, {"REDLOCK_NODES", unused_node}}};
    World world{1};
    EXPECT_EQ(quarantine_in_force(Redlock{unused_node}), 7s);
    EXPECT_EQ(quarantine_in_force(Redlock{unused_node, {.fencing = false}}), 7s);
    EXPECT_EQ(quarantine_in_force(Redlock{Settings::from_environment()}), 7s);
    EXPECT_EQ(quarantine_in_force(Redlock{Settings::from({{"nodes", unused_node}})}), 7s);
    EXPECT_EQ(quarantine_in_force(Shards{{{"one", unused_node}}}[0]), 7s);
    EXPECT_EQ(quarantine_in_force(connect_to(world, guarded_options())), 7s);
}

TEST(QuarantineSetting, the_option_and_two_switches_outrank_the_variable) {
    const Variables variables{{{"REDLOCK_QUARANTINE", std::string{"7s"}}}};
    EXPECT_EQ(quarantine_in_force(Redlock{unused_node, {.restart_quarantine = 9s}}), 9s);
    EXPECT_EQ(quarantine_in_force(Redlock{unused_node, {.restart_quarantine = 0s}}), 0s);
    EXPECT_EQ(quarantine_in_force(Redlock{unused_node, {.ask_nodes = false}}), 0s);
    EXPECT_EQ(quarantine_in_force(Redlock{Settings::from({{"nodes", unused_node}, {"environment", "no"}})}),
              30s);
}

TEST(QuarantineSetting, with_0_a_new_server_grants_at_once_and_gets_no_mark) {
    const Variables variables{{{"REDLOCK_QUARANTINE", std::string{"0"}}}};
    World world{1};
    world.flush(0);
    EXPECT_TRUE(got(connect_to(world, guarded_options()).lock("name", {.wait_unreachable = 0s})));
    EXPECT_TRUE(world[0]->asked_of_mark.empty());
}

TEST(QuarantineSetting, a_bad_value_is_refused_by_the_name_of_the_variable) {
    for (const std::string value : {"soon", "-1", "30000", "9000h"}) {
        const Variables variables{{{"REDLOCK_QUARANTINE", value}}};
        EXPECT_THAT([] { const Redlock locks{unused_node}; },
                    testing::ThrowsMessage<std::invalid_argument>(testing::HasSubstr("REDLOCK_QUARANTINE")))
            << value;
    }
}

}  // namespace
}  // namespace redlock::test
