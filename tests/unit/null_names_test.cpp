// SPDX-License-Identifier: Apache-2.0
// Tests a null pointer in place of a name, as std::getenv() returns for an unset variable.
#include <gtest/gtest.h>

#include <array>
#include <stdexcept>
#include <stop_token>

#include "redlock/leader.hpp"
#include "redlock/mutex.hpp"
#include "redlock/redlock.hpp"
#include "redlock/shards.hpp"

namespace redlock::test {
namespace {

struct NullName : ::testing::Test {
    const char* unset = nullptr;
    Redlock locks{"unix:///nowhere"};
    Shards shards{{Shard{"only", "unix:///nowhere"}}};

    void expect_refused(const Resources& resources) {
        EXPECT_EQ(locks.lock(resources).error(), errc::invalid_argument);
        EXPECT_EQ(shards.lock(resources).error(), errc::invalid_argument);
        EXPECT_THROW(Mutex(locks, resources), std::invalid_argument);
        EXPECT_THROW(SharedMutex(locks, resources), std::invalid_argument);
    }
};

TEST_F(NullName, is_refused_alone_and_in_a_list) {
    expect_refused(unset);
    expect_refused(static_cast<char*>(nullptr));
    expect_refused({"a", unset});
    expect_refused({unset, shared("a")});
    expect_refused(std::array<const char*, 2>{"a", unset});
}

TEST_F(NullName, is_refused_by_an_election) {
    const auto work = [](const Lock&, const std::stop_token&) {};
    EXPECT_THROW(LeaderElection(locks, unset, work), std::invalid_argument);
}

}  // namespace
}  // namespace redlock::test
