// SPDX-License-Identifier: Apache-2.0
// After the machine was suspended, the lease clock has advanced but the kernel's timers have not.
#include "integration/fencing_parts.hpp"
#include "integration/fixture.hpp"

namespace redlock::test {
namespace {

class Suspend : public testing::TestWithParam<std::size_t> {};

// The kernel's timer would wake the thread only a minute later. With a hung node, the thread also waits for
// replies.
TEST_P(Suspend, R15_lost_is_triggered_soon_after_the_resume) {
    Cluster cluster{3};
    Watched client{cluster.uris(), patient()};
    ASSERT_TRUE(client.locks.lock("warm-up", {.ttl = 60s, .wait = 30s}));
    cluster.pause_first(GetParam());
    auto lock = client.locks.try_lock("name", 60s);
    ASSERT_TRUE(lock) << lock.error().message();
    const std::stop_token lost = lock->lost();
    ASSERT_FALSE(eventually(100ms, [&] { return lost.stop_requested(); }));
    client.clock.suspend_for(1h);
    EXPECT_FALSE(lock->owns_lock()) << "owns_lock() must notice the expiry at once";
    EXPECT_TRUE(eventually(patience, [&] { return lost.stop_requested(); }));
    cluster.resume_all();
}

INSTANTIATE_TEST_SUITE_P(Hung, Suspend, testing::Values(0U, 1U));

}  // namespace
}  // namespace redlock::test
