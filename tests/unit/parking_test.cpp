// SPDX-License-Identifier: Apache-2.0
// Tests how long parked threads sleep (R68).
#include "redlock/detail/platform/parking_lot.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <vector>

namespace redlock::detail {
namespace {

using namespace std::chrono_literals;

TEST(Parking, R68_all_parked_threads_together_check_once_a_millisecond) {
    ParkingLot lot;
    std::vector<Spot*> spots;
    EXPECT_EQ(lot.paced(12ms), 12ms);
    while (spots.size() < 12) spots.push_back(&lot.borrow());
    EXPECT_EQ(lot.paced(12ms), 12ms);
    while (spots.size() < 2000) spots.push_back(&lot.borrow());
    EXPECT_EQ(lot.paced(12ms), 2s);
    EXPECT_EQ(lot.paced(3s), 3s);
    for (Spot* const spot : spots) lot.give_back(*spot);
    EXPECT_EQ(lot.paced(12ms), 12ms) << "threads that have left do not count";
}

}  // namespace
}  // namespace redlock::detail
