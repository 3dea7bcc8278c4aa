// SPDX-License-Identifier: Apache-2.0
// Tests code that locks, with Catch2 (version 2 or 3) and without Redis.

#if __has_include(<catch2/catch_test_macros.hpp>)
#include <catch2/catch_test_macros.hpp>
#else
#include <catch2/catch.hpp>
#endif
#include <redlock/testing.hpp>

#include "billing.hpp"

using namespace std::chrono_literals;

TEST_CASE("billing leaves a locked order alone") {
    redlock::testing::Nodes nodes{3};
    redlock::Redlock locks{nodes.uris()};
    nodes.take("orders/42", 1min);

    CHECK_FALSE(bill(locks, "orders/42"));
    CHECK(bill(locks, "orders/43"));
}
