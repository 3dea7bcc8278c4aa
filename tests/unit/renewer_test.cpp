// SPDX-License-Identifier: Apache-2.0
// Tests renewal and lost() (R13 to R15), on in-memory nodes with exact timing.
#include <gtest/gtest.h>

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/lock/lease_notes.hpp"
#include "redlock/observer.hpp"
#include "support/eventually.hpp"
#include "unit/hand_driven.hpp"

namespace redlock::test {
namespace {

// Collects what the observer's thread logs.
class LogLines {
   public:
    void add(std::string_view line) {
        const std::lock_guard lock{mutex_};
        text_.append(line).append("\n");
    }
    [[nodiscard]] std::string text() const {
        const std::lock_guard lock{mutex_};
        return text_;
    }

   private:
    mutable std::mutex mutex_;
    std::string text_;
};

// Acquires a 300 ms lease that is renewed for one second in total.
HandDriven::LeasePtr renewed_lease(HandDriven& client) {
    const auto lease = client.lock("name", {.ttl = 300ms});
    if (lease) lease->renewal = {300ms, lease->acquired_at + 1s};
    if (lease) client.keep(lease);
    return lease;
}

TEST(Renewer, R14_a_lease_is_renewed_up_to_its_limit_and_no_further) {
    World world{3};
    HandDriven client{world};
    const auto lease = renewed_lease(client);
    ASSERT_TRUE(lease);
    const auto lost = lost_token(*lease);
    client.pass(900ms);
    EXPECT_GT(lease->remaining(world.clock.point()), 0ns) << "the lease must have been renewed several times";
    EXPECT_FALSE(lost.stop_requested());
    EXPECT_LE(lease->valid_until() - lease->acquired_at, 1s);
    client.pass(100ms);
    EXPECT_TRUE(lost.stop_requested());
    world.forget_handed();
    client.pass(2s);
    EXPECT_TRUE(world.handed("extend").empty());
}

// Returns how long after the first lease the second is renewed, if it was acquired `later` than the first.
Nanoseconds time_between_renewals(std::chrono::milliseconds ttl, Nanoseconds later,
                                  std::uint32_t backlog = 4096) {
    World world{3};
    Options options = plain_options();
    options.backlog = backlog;
    HandDriven client{world, options};
    const auto call = client.start_lock("first", {.ttl = ttl});
    client.pass(later);
    const auto first = call->task.take().value();
    const auto second = client.lock("second", {.ttl = ttl});
    for (const auto& lease : {first, second}) {
        lease->renewal = {ttl, lease->acquired_at + 1h};
        client.keep(lease);
    }
    client.pass(ttl / 2);
    EXPECT_GT(second->remaining(world.clock.point()), ttl * 3 / 4) << "it must have been renewed";
    return second->valid_until() - first->valid_until();
}

TEST(Renewer, R14_a_lease_that_is_almost_due_is_renewed_with_one_that_is_due) {
    EXPECT_EQ(time_between_renewals(30s, 5ms), 0ns);
    EXPECT_GT(time_between_renewals(30s, 25ms), 20ms) << "at most 20 ms early";
    EXPECT_GT(time_between_renewals(600ms, 5ms), 2ms) << "at most a 128th of the validity early";
    EXPECT_GT(time_between_renewals(30s, 5ms, 16), 2ms) << "a batch fills at most a 16th of the backlog";
}

// The process was paused, so that all its leases are due at once. A short lease comes due while they wait.
TEST(Renewer, R53_leases_that_are_due_together_are_renewed_in_portions_and_the_shortest_first) {
    World world{3};
    Options options = plain_options();
    options.backlog = 16;
    options.restart_quarantine = 30s;  // its requests must leave room for the renewals
    HandDriven client{world, options};
    std::vector<HandDriven::LeasePtr> leases;
    const auto hold = [&](const std::string& name, std::chrono::milliseconds ttl) {
        const auto& lease = leases.emplace_back(client.lock(name, {.ttl = ttl}));
        lease->renewal = {ttl, lease->acquired_at + 1h};
        client.keep(lease);
    };
    for (int i = 0; i < 200; ++i) hold(std::to_string(i), 30s);
    world.clock.advance(20s);
    world.forget_handed();
    const auto pause_end = world.clock.point();
    client.pass(0ms);
    EXPECT_EQ(world.handed_to(0, "extend").size(), 12U) << "three quarters of the backlog";
    hold("short", 40ms);
    client.pass(200ms);
    EXPECT_GT(leases.back()->remaining(world.clock.point()), 0ns);
    leases.pop_back();
    for (const auto& lease : leases) ASSERT_GT(lease->remaining(pause_end), 29s);
}

// The leases share a token, as joined readers do. The first is due first, and its limit caps its renewals.
TEST(Renewer, R48_a_holder_near_its_limit_does_not_drain_the_validity_of_another) {
    World world{3};
    HandDriven client{world};
    const auto limited = client.read("name", {.ttl = 3s});
    const auto other = limited->join(limited->spec, {3s, plain_options()}, world.clock.point());
    ASSERT_TRUE(other);
    limited->renewal = {3s, limited->acquired_at + 3100ms};
    other->renewal = {3s, other->acquired_at + 1h};
    client.keep(limited);
    client.keep(other);
    for (int i = 0; i < 400; ++i) {
        client.pass(10ms);
        ASSERT_GT(other->remaining(world.clock.point()), 1950ms);
    }
}

TEST(Renewer, R15_a_lock_that_expires_says_what_the_nodes_answered) {
    const auto lines = std::make_shared<LogLines>();
    {
        World world{3};
        Options options = plain_options();
        options.observer =
            log_to([lines](Level /*level*/, std::string_view text) { lines->add(text); }, Level::error);
        HandDriven client{world, options};
        const auto lease = renewed_lease(client);
        world.refuse(1);
        world[2]->says = [](const Request& /*any*/) { return ModelReply::error("MISCONF the disk is full"); };
        client.pass(400ms);
        ASSERT_TRUE(eventually(patience, [&] { return !lines->text().empty(); }));
    }
    const std::string text = lines->text();
    for (const char* part : {"it expired", "granted", "unreachable (connection refused)",
                             "MISCONF the disk is full", "fix: check Redis"})
        EXPECT_NE(text.find(part), std::string::npos) << text;
}

// A bug in other libraries: they treat the lock as lost if one node is down during renewal.
TEST(Renewer, R14_a_lease_is_renewed_though_a_minority_is_down) {
    World world{3};
    HandDriven client{world};
    const auto lease = renewed_lease(client);
    ASSERT_TRUE(lease);
    world.refuse(2);
    client.pass(900ms);
    EXPECT_GT(lease->remaining(world.clock.point()), 0ns);
}

// A bug in other libraries: a renewal that races with unlock creates a lock that never expires.
TEST(Renewer, R13_nothing_is_renewed_after_the_unlock) {
    World world{3};
    HandDriven client{world};
    const auto lease = renewed_lease(client);
    ASSERT_TRUE(lease);
    const auto unlock = client.start_unlock(lease);
    client.pass(10ms);
    ASSERT_TRUE(unlock->is_done);
    EXPECT_TRUE(unlock->task.take());
    world.forget_handed();
    client.pass(500ms);
    EXPECT_TRUE(world.handed("extend").empty());
    EXPECT_EQ(world.count_holding("name"), 0U);
}

TEST(Renewer, R15_lost_is_triggered_when_the_validity_ends_and_not_before) {
    World world{3};
    HandDriven client{world};
    const auto lease = client.lock("name", {.ttl = 300ms});
    ASSERT_TRUE(lease);
    const auto lost = lost_token(*lease);
    client.keep(lease);
    for (std::size_t i = 0; i < 3; ++i) world.hang(i);
    client.pass(lease->remaining(world.clock.point()) - 2ms);
    EXPECT_FALSE(lost.stop_requested());
    client.pass(3ms);
    EXPECT_TRUE(lost.stop_requested());
}

TEST(Renewer, R15_lost_is_triggered_when_a_shortened_validity_ends) {
    World world{3};
    HandDriven client{world};
    const auto lease = client.lock("name", {.ttl = 10s});
    ASSERT_TRUE(lease);
    const auto lost = lost_token(*lease);
    client.keep(lease);
    client.pass(10ms);
    for (std::size_t i = 0; i < 3; ++i) world.hang(i);
    const auto extension = client.start_extend(lease, 300ms);
    client.pass(310ms);
    EXPECT_TRUE(extension->is_done);
    EXPECT_TRUE(lost.stop_requested());
}

// The holder extends the lease beyond what a renewal would give.
TEST(Renewer, R14_renewal_goes_on_after_a_longer_extension) {
    World world{3};
    HandDriven client{world};
    const auto lease = client.lock("name", {.ttl = 300ms});
    ASSERT_TRUE(lease);
    lease->renewal = {300ms, lease->acquired_at + 1h};
    client.keep(lease);
    const auto extension = client.start_extend(lease, 1s);
    client.pass(2500ms);
    ASSERT_TRUE(extension->is_done);
    EXPECT_TRUE(extension->task.take());
    EXPECT_GT(lease->remaining(world.clock.point()), 0ns);
    const std::size_t sent = world.handed_to(0, "extend").size();
    EXPECT_GT(sent, 10U);
    EXPECT_LT(sent, 30U) << "no renewal must be sent while it would not lengthen the lease";
}

}  // namespace
}  // namespace redlock::test
