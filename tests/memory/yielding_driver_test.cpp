// SPDX-License-Identifier: Apache-2.0
// Tests what happens while a new driver yields. It is here because it replaces sched_yield for the program.
#include <gtest/gtest.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <functional>
#include <mutex>
#include <utility>

#include "redlock/engine/driver_election.hpp"

namespace {
thread_local const std::function<void()>* during_next_yield = nullptr;
}  // namespace

extern "C" int sched_yield() noexcept {
    if (const auto* action = std::exchange(during_next_yield, nullptr)) (*action)();
    return static_cast<int>(::syscall(SYS_sched_yield));
}

namespace redlock::detail {
namespace {

// Lets a driver wait for a thread that does not return, until it has yielded. Returns true if it still
// drives.
[[nodiscard]] bool drives_after_yielding(DriverElection& election, const std::function<void()>& meanwhile) {
    std::mutex mutex;
    std::unique_lock lock{mutex};
    Call own;
    Call other;
    bool drives = true;
    during_next_yield = &meanwhile;
    for (int i = 0; i < 100 && during_next_yield != nullptr; ++i) {
        election.finish(other);
        election.become_driver();
        drives = election.wait_for_returning(own, lock);
    }
    EXPECT_EQ(std::exchange(during_next_yield, nullptr), nullptr) << "the driver never yielded";
    return drives;
}

TEST(YieldingDriver, drives_afterwards) {
    DriverElection election;
    EXPECT_TRUE(drives_after_yielding(election, [] {}));
    EXPECT_FALSE(election.withdraw_next()) << "nobody may take over once it drives";
}

// On a busy machine, a thread of low priority may not run again for hundreds of milliseconds.
TEST(YieldingDriver, can_be_replaced_by_a_parked_thread) {
    DriverElection election;
    EXPECT_FALSE(drives_after_yielding(election, [&] { EXPECT_TRUE(election.withdraw_next()); }));
}

}  // namespace
}  // namespace redlock::detail
