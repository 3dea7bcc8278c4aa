// SPDX-License-Identifier: Apache-2.0
// Tests that a thread spins only while that succeeds.
#include <gtest/gtest.h>

#include <mutex>

#include "redlock/support/parking.hpp"

namespace redlock::detail {
namespace {

// Returns in how many of `waits` waits the spinner looked at the event.
int count_spins(ThriftySpinner& spinner, int waits, bool is_near) {
    std::mutex mutex;
    std::unique_lock lock{mutex};
    int spins = 0;
    for (int i = 0; i < waits; ++i) {
        bool has_looked = false;
        spinner.spin_until(
            [&] {
                EXPECT_FALSE(lock.owns_lock());
                has_looked = true;
                return is_near;
            },
            lock);
        EXPECT_TRUE(lock.owns_lock());
        spins += has_looked ? 1 : 0;
    }
    return spins;
}

TEST(ThriftySpinner, spins_for_an_event_that_is_near_and_stops_when_it_is_not) {
    ThriftySpinner spinner;
    EXPECT_EQ(count_spins(spinner, 32, true), 1) << "it starts by sleeping";
    EXPECT_EQ(count_spins(spinner, 100, true), 100);
    EXPECT_GE(count_spins(spinner, 32, false), 1);
    EXPECT_LE(count_spins(spinner, 320, false), 10);
}

}  // namespace
}  // namespace redlock::detail
