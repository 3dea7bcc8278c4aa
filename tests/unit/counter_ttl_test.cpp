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
        const milliseconds step = std::min<milliseconds>(fence_ttl / 256, 225s);
        const milliseconds start = 490'000h;
        std::set<milliseconds> expiries;
        for (milliseconds wall = start; wall < start + 16 * step; wall += step / 64 + 1ms) {
            const milliseconds ttl = rounded_up(fence_ttl, wall / 1us);
            ASSERT_GE(ttl, fence_ttl);
            ASSERT_LE(ttl, fence_ttl + step);
            expiries.insert(wall + ttl);
        }
        EXPECT_GE(expiries.size(), 16U);
        EXPECT_LE(expiries.size(), 17U);
        EXPECT_EQ(rounded_up(fence_ttl, -1'234'567), fence_ttl + step) << "with a clock before 1970";
    }
}

}  // namespace
}  // namespace redlock::detail
