// SPDX-License-Identifier: Apache-2.0
// Tests that the library's assertions are checked in this build.
#include <gtest/gtest.h>

#include <memory>
#include <mutex>

#include "redlock/detail/base/assert.hpp"
#include "unit/hand_driven.hpp"

namespace redlock::test {
namespace {

#ifdef REDLOCK_ASSERTIONS

TEST(AssertDeathTest, only_the_driver_may_use_the_nodes) {
    World world{1};
    const Options options;
    HandDriven::Locker locker{std::make_unique<ScriptedTransport>(world), detail::clock_of(world.clock),
                              options};
    EXPECT_DEATH(static_cast<void>(locker.engine().nodes()),
                 "scheduler.hpp:[0-9]+: redlock: assertion failed: is_driver");
}

TEST(Assert, tells_whether_a_mutex_is_locked) {
    std::mutex mutex;
    EXPECT_FALSE(detail::is_locked(mutex));
    const std::lock_guard lock{mutex};
    EXPECT_TRUE(detail::is_locked(mutex));
}

#else

TEST(Assert, is_checked) { GTEST_SKIP() << "this build lacks REDLOCK_ASSERTIONS"; }

#endif

}  // namespace
}  // namespace redlock::test
