// SPDX-License-Identifier: Apache-2.0
// Tests when a node counts as late (R67), and what a late quorum teaches (R68).
#include <gmock/gmock.h>

#include <cstddef>
#include <future>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/lock/lease_notes.hpp"
#include "redlock/observer.hpp"
#include "unit/hand_driven.hpp"

namespace redlock::test {
namespace {

struct LateQuorum : testing::Test {
    /// Starts a call while the nodes hang, and lets them answer after `time`. Returns true if it succeeds.
    template <class Start>
    bool survives(Nanoseconds time, const Start& start, std::initializer_list<std::size_t> nodes = {1, 2}) {
        for (const std::size_t node : nodes) world.hang(node);
        const auto call = start();
        client->pass(time);
        for (const std::size_t node : nodes) world.resume(node);
        client->pass(10ms);
        return call->task.take().has_value();
    }

    [[nodiscard]] auto a_try(std::chrono::milliseconds ttl = 10s) {
        return [this, ttl] { return client->start_lock(std::to_string(++tries), {.ttl = ttl}); };
    }

    World world{3};
    std::optional<HandDriven> client{std::in_place, world};
    int tries = 0;
};

TEST_F(LateQuorum, R68_only_the_first_stall_fails_a_call) {
    EXPECT_FALSE(survives(200ms, a_try()));
    EXPECT_TRUE(survives(990ms, a_try()));
    const auto lease = client->lock("held", {});
    EXPECT_TRUE(survives(400ms, [&] { return client->start_extend(lease, 10s); }));
    EXPECT_TRUE(survives(400ms, [&] { return client->start_unlock(lease); }));
}

TEST_F(LateQuorum, R68_the_documented_bounds_stay) {
    EXPECT_FALSE(survives(60ms, a_try()));
    EXPECT_TRUE(survives(700ms, a_try()));
    EXPECT_FALSE(survives(800ms, a_try())) << "12 times the late quorum";
    EXPECT_FALSE(survives(1010ms, a_try(1min))) << "a second";
    EXPECT_FALSE(survives(210ms, a_try(2s))) << "a tenth of the ttl";
}

TEST_F(LateQuorum, R68_a_failed_extension_keeps_a_driver_until_the_answers_come) {
    const auto lease = client->lock("held", {});
    for (std::size_t node = 0; node < 3; ++node) world.hang(node);
    const auto call = client->start_extend(lease, 10s);
    client->pass(100ms);
    EXPECT_FALSE(client->is_settled());
    for (std::size_t node = 0; node < 3; ++node) world.resume(node);
    client->pass(10ms);
    EXPECT_TRUE(client->is_settled());
    EXPECT_TRUE(survives(400ms, a_try()));
}

TEST_F(LateQuorum, R68_a_late_minority_teaches_nothing) {
    EXPECT_TRUE(survives(400ms, a_try(), {2}));
    EXPECT_FALSE(survives(55ms, a_try()));
}

TEST_F(LateQuorum, R68_renewals_and_the_watch_teach_nothing) {
    const auto lease = client->lock("held", {.ttl = 6s, .renew = true});
    lease->renewal = {6s, lease->acquired_at + 1h};
    client->keep(lease);
    for (std::size_t node = 0; node < 3; ++node) world.hang(node);
    client->pass(3s);
    ASSERT_TRUE(last_failure(*lease));
    for (std::size_t node = 0; node < 3; ++node) world.resume(node);
    client->pass(10ms);
    EXPECT_FALSE(survives(55ms, a_try()));
}

TEST_F(LateQuorum, R68_a_renewal_that_is_answered_after_the_lock_has_expired_teaches_nothing) {
    const auto lease = client->lock("held", {.ttl = 900ms, .renew = true});
    lease->renewal = {900ms, lease->acquired_at + 1h};
    client->keep(lease);
    for (std::size_t node = 0; node < 3; ++node) world.hang(node);
    client->pass(1s);
    ASSERT_NE(lease->state(), detail::LeaseState::held);
    for (std::size_t node = 0; node < 3; ++node) world.resume(node);
    client->pass(10ms);
    EXPECT_FALSE(survives(55ms, a_try()));
}

TEST_F(LateQuorum, R68_counts_for_an_hour_after_the_last_call_that_needed_it) {
    EXPECT_FALSE(survives(200ms, a_try()));
    for (int i = 0; i < 2; ++i) {
        world.clock.advance(59min);
        EXPECT_TRUE(survives(200ms, a_try()));
    }
    world.clock.advance(59min);
    EXPECT_TRUE(survives(10ms, a_try()));
    world.clock.advance(2min);
    EXPECT_FALSE(survives(55ms, a_try()));
}

TEST_F(LateQuorum, R68_later_calls_of_an_outage_still_fail_quickly) {
    EXPECT_FALSE(survives(200ms, a_try()));
    world.hang(1);
    world.hang(2);
    const auto first = a_try()();
    client->pass(1100ms);
    EXPECT_FALSE(survives(55ms, a_try()));
}

TEST(LateQuorumLog, R68_says_it_once_unless_the_patience_is_constant) {
    for (const bool is_constant : {false, true}) {
        const auto lines = std::make_shared<std::vector<std::string>>();
        std::promise<void> closed;
        {
            Options options = plain_options();
            if (is_constant) options.quorum_timeout = 50ms;
            const std::shared_ptr<void> at_end{nullptr, [&](void* /*null*/) { closed.set_value(); }};
            options.observer = log_to([lines, at_end](Level /*level*/, std::string_view text) {
                if (text.find("has grown") != std::string_view::npos) lines->emplace_back(text);
            });
            World world{1};
            auto locks = connected_to(world, options);
            world[0]->round_trip = 300ms;
            EXPECT_FALSE(got(locks.try_lock("first", 10s)));
            EXPECT_EQ(got(locks.lock("waits", {.wait = 1s})), !is_constant);
            EXPECT_EQ(got(locks.try_lock("second", 10s)), !is_constant);
        }
        closed.get_future().wait();
        EXPECT_EQ(lines->size(), is_constant ? 0U : 1U);
        EXPECT_THAT(*lines, testing::Each(testing::ContainsRegex("Redis took [0-9]+ ms.*grown to 1000 ms")));
    }
}

TEST(OwnPause, R67_before_the_write_costs_validity_but_no_patience) {
    World world{3};
    auto locks = connected_to(world);
    world[1]->round_trip = world[2]->round_trip = 20ms;
    world.cost_of_sending = 50ms;
    const auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_LE(lock->remaining(), 10s - 100ms - 150ms);
}

TEST(OwnPause, R67_after_a_poll_hides_no_reply_and_teaches_nothing) {
    World world{3};
    auto locks = connected_to(world);
    world[1]->round_trip = world[2]->round_trip = 300us;
    world.before_telling = [&] { world.clock.advance(80ms); };
    const auto lock = locks.try_lock("name", 10s);
    ASSERT_TRUE(lock) << lock.error().message();

    world.hang(1);
    world.hang(2);
    const auto before = world.clock.now();
    EXPECT_FALSE(got(locks.try_lock("other", 10s)));
    EXPECT_EQ(world.clock.now() - before, 50ms);
}

TEST(OwnPause, R67_leaves_time_for_a_commit) {
    World world{3};
    Options options = plain_options();
    options.fencing = true;
    auto locks = connected_to(world, options);
    world.put(0, "{name}:redlock-fence", "2000000000000000");
    world.put(1, "{name}:redlock-fence", "2000000000000010");
    world.before_telling = [&] { world.clock.advance(80ms); };
    EXPECT_TRUE(got(locks.try_lock("name", 10s)));
    EXPECT_FALSE(world.handed("commit").empty());
}

}  // namespace
}  // namespace redlock::test
