// SPDX-License-Identifier: Apache-2.0
// Looks and doubt: what the holder of a lock with a ttl above the quarantine is told (R79).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "support/eventually.hpp"
#include "support/warnings.hpp"
#include "unit/bare_core.hpp"
#include "unit/forgetful.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;

struct Doubts : Forgetful<1> {
    Doubts() { client.keep(lease); }

    // Lets time pass until the lease was acquired that long ago.
    void until(Nanoseconds age) { client.pass(age - (world.clock.point() - lease->acquired_at), 10ms); }

    void refuse_requests() {
        world[0]->says = [](const Request& /*request*/) { return ModelReply::error("LOADING the dataset"); };
    }

    [[nodiscard]] std::stop_token expiring(std::chrono::milliseconds margin) {
        return client.locker().renewer().warn(lease, {margin});
    }

    LeasePtr lease = client.lock("name", {.ttl = 1h});
};

TEST_F(Doubts, R79_only_a_long_lease_gets_looks_and_three_per_quarantine) {
    const LeasePtr usual = client.lock("usual", {.ttl = 30s});
    client.keep(usual);
    const auto end = lease->valid_until();
    const std::stop_token warning = expiring(1min);
    until(65s);
    EXPECT_EQ(world.handed("extend").size(), 6U);
    EXPECT_EQ(lease->valid_until() - end, 0s) << "a look prolongs nothing";
    EXPECT_GT(owned_for(lease), 57min);
    EXPECT_FALSE(warning.stop_requested());
    EXPECT_TRUE(eventually(patience, [&] { return events->other_losses == 1; }));
    EXPECT_EQ(events->doubts, 0) << "a default ttl expires as usual";
}

TEST_F(Doubts, R79_an_extension_beyond_the_quarantine_begins_the_looks) {
    const LeasePtr other = client.lock("other", {.ttl = 10s});
    ASSERT_TRUE(extend(other, 1h));
    until(31s);
    EXPECT_GT(owned_for(other), 58min);
}

TEST_F(Doubts, R80_a_look_reclaims) {
    world.flush(0);
    until(11s);
    EXPECT_TRUE(world.get(0, "name"));
    until(31s);
    EXPECT_GT(owned_for(lease), 58min);
}

TEST_F(Doubts, R79_remaining_shrinks_after_half_a_quarantine_and_recovers_with_a_yes) {
    refuse_requests();
    until(14s);
    EXPECT_GT(owned_for(lease), 58min);
    until(16s);
    EXPECT_GT(owned_for(lease), 13s);
    EXPECT_LT(owned_for(lease), 14s) << "the drift counts too";
    until(28s);
    world[0]->says = nullptr;
    until(31s);
    EXPECT_GT(owned_for(lease), 58min) << "a failed look is repeated after a second";
}

TEST_F(Doubts, R79_expiring_fires_its_margin_before_the_doubt_but_at_most_a_third) {
    const std::stop_token early = expiring(1min);
    const std::stop_token late = expiring(2s);
    world.hang(0);
    until(19s);
    EXPECT_FALSE(early.stop_requested());
    until(20s);
    EXPECT_TRUE(early.stop_requested());
    until(27s);
    EXPECT_FALSE(late.stop_requested());
    until(28s);
    EXPECT_TRUE(late.stop_requested());
}

TEST_F(Doubts, R79_is_final_but_renewals_and_reclaims_go_on) {
    ASSERT_TRUE(unlock(lease));
    lease = client.lock("name", {.ttl = 1min});
    lease->renewal = {1min, lease->acquired_at + 1h};
    client.keep(lease);
    const std::stop_token lost = lost_token(*lease);
    world.refuse(0);
    until(29s);
    EXPECT_FALSE(lost.stop_requested());
    until(30s);
    EXPECT_TRUE(lost.stop_requested());
    world.restart_empty(0);
    world.resume(0);
    until(70s);
    EXPECT_EQ(owned_for(lease), 0s);
    EXPECT_EQ(world.get(0, "name"), lease->grant->token.str()) << "the holder may not be listening";
    EXPECT_EQ(unlock(lease).error(), errc::lost);
    EXPECT_FALSE(world.get(0, "name"));
    EXPECT_TRUE(eventually(patience, [&] { return events->doubts == 1; }));
    EXPECT_EQ(events->other_losses, 0);
}

struct DoubtInTheCore : testing::Test {
    DoubtInTheCore() { reading->modes = "1"; }

    BareCore core{guarded_options()};
    const detail::Ref<detail::LockSpec> writing =
        detail::make_ref<detail::LockSpec>(std::vector<std::string>{"written"});
    const detail::Ref<detail::LockSpec> reading =
        detail::make_ref<detail::LockSpec>(std::vector<std::string>{"read"});
};

TEST_F(DoubtInTheCore, R79_votes_from_a_quarantine_ago_give_no_lease) {
    const auto round = core.ask(core.requests().acquire(*writing, core.new_grant(), 1h));
    ASSERT_TRUE(round->has_quorum());
    EXPECT_FALSE(detail::Lease::first(writing, *round, core.now() + 30s));
    EXPECT_TRUE(detail::Lease::first(writing, *round, core.now() + 29s));
}

// The process was stopped, so nobody has noticed the doubt before the yes.
TEST_F(DoubtInTheCore, R79_a_late_yes_does_not_undo_it) {
    const auto lease = core.acquire(writing, 1h);
    core.world.clock.advance(20s);
    const auto look = core.ask(core.requests().confirm(*lease));
    ASSERT_TRUE(look->has_quorum());
    core.world.clock.advance(10s);
    lease->confirm_keys(*look, core.now());
    EXPECT_EQ(lease->owned_for(core.now()), 0s);
}

TEST_F(DoubtInTheCore, R79_a_lease_that_is_passed_on_takes_its_doubt_along) {
    const auto lease = core.acquire(writing, 1h);
    core.world.clock.advance(20s);
    lease->confirm_keys(*core.ask(core.requests().confirm(*lease)), core.now());
    const auto passed = lease->pass_on(writing, {1h, core.options()}, core.now() + 20s);
    ASSERT_TRUE(passed);
    EXPECT_GT(passed->owned_for(core.now() + 29s), 0s);
    EXPECT_FALSE(passed->pass_on(writing, {1h, core.options()}, core.now() + 30s));
    EXPECT_EQ(passed->owned_for(core.now() + 30s), 0s);
}

TEST_F(DoubtInTheCore, R79_nobody_joins_a_reader_in_doubt) {
    const auto lease = core.acquire(reading, 1h);
    const auto joined = lease->join(reading, {1h, core.options()}, core.now() + 29s);
    ASSERT_TRUE(joined);
    EXPECT_EQ(joined->owned_for(core.now() + 30s), 0s);
    EXPECT_FALSE(lease->join(reading, {1h, core.options()}, core.now() + 30s));
}

TEST(DoubtedLock, R79_every_call_says_that_it_is_lost) {
    World world{1};
    auto locks = connected_to(world, guarded_options());
    std::vector<ScriptedLock> held;
    for (int i = 0; i < 8; ++i) held.push_back(locks.try_lock(std::to_string(i), 24h).value());
    ScriptedMutex mutex{locks, "mutex", {.ttl = 24h}};
    mutex.lock();
    world.clock.advance(30s);

    // Each call gets a lock of its own, so that it must notice the doubt by itself.
    EXPECT_FALSE(held[0].owns_lock());
    EXPECT_LE(held[1].expires_at(), world.clock.now());
    EXPECT_TRUE(held[2].lost().stop_requested());
    EXPECT_TRUE(held[3].expiring(1s).stop_requested());
    EXPECT_FALSE(mutex.held().owns_lock());
    world.all_move_time = true;  // the background thread may be driving its looks
    EXPECT_THAT(held[4].extend(24h).error().message(), HasSubstr("has not confirmed"));
    EXPECT_EQ(held[5].share().error(), errc::lost);
    EXPECT_EQ(held[6].unlock().error(), errc::lost);
    EXPECT_FALSE(held[7].detach());
    mutex.unlock();
}

TEST(DoubtedLock, R79_a_stop_time_above_a_third_of_the_quarantine_gets_one_warning) {
    World world{1};
    const Warnings log;
    {
        auto locks = connected_to(world, log.added_to(guarded_options()));
        const auto usual = locks.try_lock("usual", 30s).value();
        const auto lasting = locks.try_lock("lasting", 1h).value();
        static_cast<void>(usual.expiring(15s));
        for (const auto margin : {10s, 20s, 25s}) static_cast<void>(lasting.expiring(margin));
    }
    EXPECT_THAT(log.at_end(), testing::ElementsAre(HasSubstr("restart_quarantine to 60")));
}

}  // namespace
}  // namespace redlock::test
