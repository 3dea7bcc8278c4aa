// SPDX-License-Identifier: Apache-2.0
// lost(): when it is triggered, when it is not, and what its callbacks may do. Rules R10, R11, R15.
#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "integration/holding_nodes.hpp"
#include "support/recorder.hpp"

namespace redlock::test {
namespace {

using OnLost = std::stop_callback<std::function<void()>>;

const LockOptions renewed_briefly{.ttl = 300ms, .wait = patience, .renew = true, .renew_limit = 300ms};

bool eventually_lost(const std::stop_token& lost) {
    return eventually(patience, [&] { return lost.stop_requested(); });
}

TEST(HoldingLost, R15_is_triggered_at_the_end_of_the_validity_and_not_before) {
    Nodes nodes{3};
    auto lock = nodes.locks.lock("name", expiring_soon).value();
    std::atomic<std::int64_t> late_ns{-1};
    std::atomic<bool> was_owned{true};
    const OnLost on_lost{lock.lost(), [&] {
                             was_owned = lock.owns_lock();
                             late_ns = (LeaseClock::now() - lock.expires_at()).count();
                         }};
    EXPECT_TRUE(eventually(patience, [&] { return late_ns != -1; }));
    EXPECT_GE(late_ns, 0);
    EXPECT_FALSE(was_owned);
}

TEST(HoldingLost, Is_not_triggered_at_the_old_deadline_after_a_release_a_detach_or_an_extension) {
    Nodes nodes{3};
    std::vector<std::stop_token> tokens;
    const auto watched = [&](bool renew) {
        const LockOptions how{.ttl = renewed_ttl, .wait = patience, .renew = renew};
        Lock lock = nodes.locks.lock(std::to_string(tokens.size()), how).value();
        tokens.push_back(lock.lost());
        return lock;
    };
    for (const bool renew : {false, true}) {
        Lock lock = watched(renew);
        EXPECT_TRUE(lock.unlock());
        EXPECT_FALSE(lock.lost().stop_requested());
        static_cast<void>(watched(renew));
        static_cast<void>(watched(renew).detach());
    }
    Lock extended = watched(false);
    EXPECT_TRUE(extended.extend(60s));

    const Lock last = watched(false);  // its deadline follows all the old ones
    ASSERT_TRUE(eventually_lost(last.lost()));
    for (std::size_t i = 0; i + 1 < tokens.size(); ++i) EXPECT_FALSE(tokens[i].stop_requested()) << i;
    static_cast<void>(extended.extend(50ms));
    EXPECT_TRUE(eventually_lost(extended.lost()));
}

TEST(HoldingLost, R15_is_triggered_with_every_node_hung) {
    Nodes nodes{5, holding_options(300ms)};
    auto renewed = nodes.locks.lock("renewed", {.ttl = 300ms, .wait = patience, .renew = true}).value();
    auto plain = nodes.locks.lock("plain", expiring_soon).value();
    const auto lost_renewed = renewed.lost();
    const auto lost_plain = plain.lost();
    nodes.cluster.pause_first(5);
    EXPECT_TRUE(eventually_lost(lost_renewed));
    EXPECT_TRUE(eventually_lost(lost_plain));
    EXPECT_FALSE(renewed.owns_lock());
    EXPECT_GE((LeaseClock::now() - renewed.expires_at()).count(), 0);
    EXPECT_EQ(renewed.unlock().error(), errc::lost);
    nodes.cluster.resume_all();
}

TEST(HoldingLost, Is_triggered_when_a_quorum_says_no_long_before_the_validity_ends) {
    Nodes nodes{3};
    auto lock = nodes.hold_everywhere({.ttl = 60s});
    const auto lost = lock.lost();
    for (const std::size_t i : {0U, 1U}) nodes.cluster[i].query({"DEL", "name"});
    EXPECT_EQ(lock.extend(60s).error(), errc::lost);
    EXPECT_TRUE(eventually_lost(lost));
    EXPECT_FALSE(lock.owns_lock());
    EXPECT_EQ(lock.remaining(), 0ns);
}

TEST(HoldingLost, Is_already_triggered_if_requested_after_the_loss) {
    Nodes nodes{3};
    auto lock = nodes.locks.lock("name", expiring_soon).value();
    ASSERT_TRUE(eventually(patience, [&] { return !lock.owns_lock(); }));
    EXPECT_TRUE(lock.lost().stop_requested());
    EXPECT_EQ(lock.unlock().error(), errc::lost);
    EXPECT_TRUE(lock.lost().stop_requested());
}

// The nodes may still run the earlier extension, but the old, later deadline never comes back.
TEST(HoldingLost, R10_a_lowered_deadline_stays_when_the_nodes_come_back) {
    Nodes nodes{3, holding_options(1s)};
    auto lock = nodes.hold_everywhere({.ttl = 1h, .wait = patience});
    ASSERT_TRUE(lock.extend(1h));
    nodes.cluster.pause_first(3);
    EXPECT_EQ(lock.extend(60s).error(), errc::unknown);
    const auto lowered = lock.expires_at();
    nodes.cluster.resume_all();
    const auto has_run = [&] {
        bool any = false;
        for (auto& node : nodes.cluster) any = any || node.pttl("name").value_or(0s) <= 60s;
        return any;
    };
    EXPECT_TRUE(eventually(patience, has_run));
    EXPECT_EQ(lock.expires_at(), lowered);
    EXPECT_TRUE(lock.extend(1h));
    EXPECT_GT(lock.remaining(), 50min);
}

TEST(HoldingLost, R11_extending_an_expired_lock_returns_lost_and_acquires_nothing) {
    Nodes nodes{3};
    auto lock = nodes.locks.lock("name", expiring_soon).value();
    ASSERT_TRUE(eventually(patience, [&] { return nodes.cluster.keys_left().empty(); }));
    EXPECT_EQ(lock.extend(60s).error(), errc::lost);
    EXPECT_FALSE(lock.owns_lock());
    EXPECT_TRUE(nodes.cluster.keys_left().empty());
}

TEST(HoldingLost, A_callback_may_unlock_and_may_lock_on_the_same_Redlock) {
    Nodes nodes{3};
    auto lock = nodes.locks.lock("name", renewed_briefly).value();
    std::atomic<bool> is_done{false};
    std::optional<errc> unlocked;
    std::optional<Lock> next;
    const OnLost on_lost{lock.lost(), [&] {
                             const auto result = lock.unlock();
                             if (!result) unlocked = result.error().code();
                             next = nodes.locks.lock("name", {.ttl = 60s, .wait = 10s}).value();
                             EXPECT_FALSE(lock.owns_lock());
                             EXPECT_TRUE(next->extend(60s));
                             is_done = true;
                         }};
    EXPECT_TRUE(eventually(patience, [&] { return is_done.load(); }));
    EXPECT_EQ(unlocked, errc::lost);
    EXPECT_TRUE(next->owns_lock());
    EXPECT_TRUE(is_renewed(nodes.locks.lock("other", renewing).value()));
}

// The lock is lost in the caller's own extend(). The callback runs while the library holds no mutex.
TEST(HoldingLost, A_callback_may_use_a_lock_that_another_thread_is_extending) {
    Nodes nodes{3};
    auto lock = nodes.hold_everywhere({.ttl = 60s});
    std::atomic<bool> is_done{false};
    const OnLost on_lost{lock.lost(), [&] {
                             EXPECT_FALSE(lock.unlock());
                             EXPECT_TRUE(nodes.locks.lock("name", {.ttl = 60s, .wait = 10s}));
                             is_done = true;
                         }};
    for (auto& node : nodes.cluster) node.query({"DEL", "name"});
    EXPECT_EQ(lock.extend(60s).error(), errc::lost);
    EXPECT_TRUE(eventually(patience, [&] { return is_done.load(); }));
}

// In some other libraries the renewal thread joins itself here.
TEST(HoldingLost, A_callback_may_destroy_the_last_lock_of_a_Redlock_that_is_gone) {
    Cluster cluster{3};
    auto locks = std::make_unique<Redlock>(cluster.uris(), holding_options());
    auto lock = std::make_unique<Lock>(locks->lock("name", renewed_briefly).value());
    std::atomic<bool> is_done{false};
    const OnLost on_lost{lock->lost(), [&] {
                             lock.reset();
                             is_done = true;
                         }};
    locks.reset();
    EXPECT_TRUE(eventually(patience, [&] { return is_done.load(); }));
    EXPECT_TRUE(eventually(patience, [&] { return cluster.keys_left().empty(); }));
}

TEST(HoldingLost, Many_leases_are_all_notified_and_none_early) {
    Nodes nodes{3};
    constexpr std::size_t count = 2000;
    std::vector<Lock> held;
    std::vector<std::unique_ptr<OnLost>> callbacks;
    std::atomic<std::size_t> notified{0};
    std::atomic<std::size_t> early{0};
    held.reserve(count);
    for (std::size_t i = 0; i < count; ++i) {
        held.push_back(nodes.locks.lock("name/" + std::to_string(i), {.ttl = 1s, .wait = 5s}).value());
        callbacks.push_back(std::make_unique<OnLost>(held.back().lost(), [&, lock = &held.back()] {
            if (lock->owns_lock()) ++early;
            ++notified;
        }));
    }
    EXPECT_TRUE(eventually(patience, [&] { return notified == count; }));
    EXPECT_EQ(early, 0U);
}

TEST(HoldingLost, R15_slow_callbacks_delay_neither_other_losses_nor_renewals) {
    Nodes nodes{3};
    constexpr int count = 20;
    const auto renewed = nodes.locks.lock("renewed", renewing).value();
    std::atomic<int> running{0};
    std::atomic<bool> may_end{false};
    std::vector<Lock> held;
    std::vector<std::unique_ptr<OnLost>> callbacks;
    for (int i = 0; i < count; ++i) {
        held.push_back(nodes.locks.lock(std::to_string(i), {.ttl = 60s, .wait = 5s}).value());
        callbacks.push_back(std::make_unique<OnLost>(held.back().lost(), [&] {
            ++running;
            may_end.wait(false);
        }));
    }
    for (Lock& lock : held) static_cast<void>(lock.extend(50ms));
    EXPECT_TRUE(eventually(patience, [&] { return running == count || !renewed; }));
    EXPECT_TRUE(is_renewed(renewed));
    EXPECT_EQ(running, count);
    may_end = true;
    may_end.notify_all();
}

TEST(HoldingLost, R15_the_observer_learns_of_an_expiry_while_the_lock_is_in_scope) {
    Cluster cluster{3};
    const auto seen = std::make_shared<Recorder>();
    Options options = holding_options();
    options.observer = seen;
    {
        Redlock locks{cluster.uris(), options};
        const auto lasting = locks.lock("lasting", {.ttl = 600s, .wait = 5s}).value();
        const auto tried = locks.try_lock("tried", 1s).value();
        const auto waited = locks.lock("waited", {.ttl = 1s, .wait = patience}).value();
        const auto adopted = locks.adopt(locks.try_lock("adopted", 60s).value().detach(), 1s).value();
        EXPECT_TRUE(seen->hears("lost expired", 3)) << seen->text();
    }
    EXPECT_TRUE(seen->hears("closed"));
    EXPECT_EQ(seen->count("lost"), 3U) << seen->text();
}

TEST(HoldingLost, The_token_outlives_lock_and_Redlock) {
    Cluster cluster{3};
    std::stop_token lost;
    {
        Redlock locks{cluster.uris(), holding_options()};
        lost = locks.try_lock("name", 60s).value().lost();
    }
    EXPECT_FALSE(lost.stop_requested());
    EXPECT_FALSE(Lock{}.lost().stop_possible());
}

// One thread learns from the nodes that the lock is gone; at about that moment another one calls lost().
TEST(HoldingLost, Is_triggered_even_if_requested_while_the_nodes_deny_an_extension) {
    using Steady = std::chrono::steady_clock;
    Nodes nodes{1};
    auto delay = std::chrono::nanoseconds{100us};
    for (int i = 0; i < 1000; ++i) {
        auto lock = nodes.locks.lock("name", {.ttl = 60s, .wait = 10s}).value();
        nodes.cluster[0].query({"DEL", "name"});
        std::atomic<bool> is_ready{false};
        std::stop_token lost;
        std::thread asks{[&] {
            is_ready = true;
            for (const auto begin = Steady::now(); Steady::now() - begin < delay;) {
            }
            lost = lock.lost();
        }};
        while (!is_ready) {
        }
        const auto begin = Steady::now();
        EXPECT_FALSE(lock.extend(60s));
        const std::chrono::nanoseconds took = Steady::now() - begin;
        asks.join();
        delay = took - 30us + (i % 400) * 100ns;  // about when the answer arrives
        ASSERT_TRUE(eventually_lost(lost)) << "after " << i;
    }
}

}  // namespace
}  // namespace redlock::test
