// SPDX-License-Identifier: Apache-2.0
// Counts how often threads go to sleep for a lock, because each sleep costs as much as the rest of the lock.
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <future>
#include <string>
#include <vector>

#include "integration/fixture.hpp"
#include "support/delay_proxy.hpp"

namespace redlock::test::sleeps {
namespace {

constexpr long count = 200;

long sleeps_of(decltype(RUSAGE_SELF) who) {
    rusage usage{};
    ::getrusage(who, &usage);
    return usage.ru_nvcsw;  // NOLINT(cppcoreguidelines-pro-type-union-access)
}

TEST(Sleeps, a_renewed_lock_wakes_no_thread) {
    const Cluster cluster{1};
    Redlock locks{cluster.uris()};
    warm_up(locks);
    const auto sleeps_of_others = [] { return sleeps_of(RUSAGE_SELF) - sleeps_of(RUSAGE_THREAD); };
    const long before = sleeps_of_others();
    for (long i = 0; i < count; ++i)
        ASSERT_TRUE(locks.lock("orders/42", {.ttl = 30s, .wait = patience, .renew = true}).value().unlock());
    EXPECT_LT(sleeps_of_others() - before, count / 4);
}

TEST(Sleeps, R23_a_destructor_does_not_wait_for_the_write_while_another_thread_acquires) {
    Cluster cluster{1};
    DelayProxy proxy{cluster.uris(), 0ns};
    Options options = patient();
    options.node_timeout = patience;
    Redlock locks{proxy.uris(), options};
    std::vector<Lock> held;
    for (long i = 0; i < count; ++i) held.push_back(locks.try_lock("held/" + std::to_string(i), 1h).value());

    proxy.hang(0, Direction::to_client);
    auto other = std::async(std::launch::async, [&] { return locks.try_lock("other", 1h); });
    ASSERT_TRUE(eventually(patience, [&] { return cluster[0].get("other").has_value(); }));
    const long before = sleeps_of(RUSAGE_THREAD);
    held.clear();
    EXPECT_LT(sleeps_of(RUSAGE_THREAD) - before, count / 2);
    EXPECT_TRUE(eventually(patience, [&] { return cluster.keys_left().size() == 1; }));
    proxy.resume(0);
    EXPECT_TRUE(other.get());
}

}  // namespace
}  // namespace redlock::test::sleeps
