// SPDX-License-Identifier: Apache-2.0
// After the machine was suspended, the lease clock has advanced but the kernel's timers have not.
#include <algorithm>
#include <stop_token>
#include <vector>

#include "integration/fencing_parts.hpp"
#include "integration/fixture.hpp"
#include "integration/kinds.hpp"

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
    std::vector<decltype(client.locks)::lock_type> locks;
    std::vector<std::stop_token> lost;
    for (const LockKind& kind : every_kind()) {
        locks.push_back(client.locks.try_lock(kind.resources, 60s).value());
        lost.push_back(locks.back().lost());
    }
    const auto is_triggered = [](const std::stop_token& token) { return token.stop_requested(); };
    ASSERT_FALSE(eventually(100ms, [&] { return std::any_of(lost.begin(), lost.end(), is_triggered); }));
    client.clock.suspend_for(1h);
    for (const auto& lock : locks) {
        EXPECT_FALSE(lock.owns_lock()) << lock.resource() << ": owns_lock() must notice the expiry at once";
    }
    EXPECT_TRUE(eventually(patience, [&] { return std::all_of(lost.begin(), lost.end(), is_triggered); }));
    cluster.resume_all();
}

INSTANTIATE_TEST_SUITE_P(Hung, Suspend, testing::Values(0U, 1U));

}  // namespace
}  // namespace redlock::test
