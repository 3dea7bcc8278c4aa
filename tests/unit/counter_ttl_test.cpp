// SPDX-License-Identifier: Apache-2.0
// The ttl that a request asks for its fencing counters.
#include "redlock/detail/protocol/counter_ttl.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <initializer_list>
#include <set>

namespace redlock::detail {
namespace {

TEST(CounterTtl, stays_within_its_bounds_and_gives_few_expiries) {
    using namespace std::chrono_literals;
    using std::chrono::milliseconds;
    for (const milliseconds fence_ttl : std::initializer_list<milliseconds>{1s, 1min, 10min, 24h, 87'600h}) {
        const milliseconds period = std::min<milliseconds>(fence_ttl / 16, 1h);
        const milliseconds start = 490'000h;
        std::set<milliseconds> expiries;
        for (milliseconds wall = start; wall < start + period; wall += period / 1000 + 1ms) {
            const milliseconds ttl = with_slack(fence_ttl, wall / 1us);
            ASSERT_LE(ttl, fence_ttl + period);
            ASSERT_GE(ttl, fence_ttl + period - wall % period) << "a client of 0.4 relies on that";
            expiries.insert(wall + ttl);
        }
        EXPECT_GE(expiries.size(), 16U);
        EXPECT_LE(expiries.size(), 22U);
        EXPECT_EQ(with_slack(fence_ttl, -1'234'567), fence_ttl + period) << "with a clock before 1970";
    }
}

}  // namespace
}  // namespace redlock::detail
