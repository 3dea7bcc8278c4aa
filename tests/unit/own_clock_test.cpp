// SPDX-License-Identifier: Apache-2.0
// Tests a client whose wall clock is too far off for its fence_ttl: it warns, and takes no fencing token.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/observer.hpp"
#include "unit/hand_driven.hpp"

namespace redlock::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

class ClockOffset : public ::testing::Test {
   protected:
    ClockOffset() {
        options_.fencing = true;
        options_.fence_ttl = 1min;
        options_.node_timeout = 10s;  // the destructor waits that long for the log
    }

    static void set_ours(World& nodes, std::chrono::microseconds ahead) {
        nodes.clock.set_wall_us(wall_us_at_zero + ahead.count());
    }
    void set_node(std::size_t i, std::chrono::microseconds ahead) { world_[i]->clock_ahead = ahead; }
    void set_nodes(std::chrono::microseconds ahead) {
        for (std::size_t i = 0; i < world_.size(); ++i) set_node(i, ahead);
    }
    template <class T>
    static void expect_barred(const Result<T>& result) {
        ASSERT_FALSE(result);
        EXPECT_EQ(result.error(), errc::unreachable);
        EXPECT_THAT(result.error().message(), HasSubstr("the wall clock of this machine is"));
    }
    static void fail_once(ScriptedRedlock& locks) { expect_barred(locks.try_lock("name", 30s)); }
    static void lock_once(ScriptedRedlock& locks) {
        EXPECT_TRUE(locks.try_lock("name", 30s).value().unlock());
    }

    // Returns the warnings about fence_ttl in the whole life of a client.
    std::vector<std::string> warnings(World& nodes,
                                      const std::function<void(ScriptedRedlock&)>& work = lock_once) const {
        std::vector<std::string> lines;
        Options logged = options_;
        logged.observer = combine_observers({log_to([&](Level level, std::string_view text) {
            if (level == Level::warning && text.find("fence_ttl") != std::string_view::npos)
                lines.emplace_back(text);
        })});
        {
            auto locks = connect_to(nodes, logged);
            work(locks);
        }
        return lines;
    }

    // Returns what check() says of the client's clock.
    std::vector<std::string> findings(World& nodes, Severity severity = Severity::error) const {
        std::vector<std::string> lines;
        const CheckReport report = connect_to(nodes, options_).check().value();
        for (const Finding& each : report.findings) {
            if (each.code == Finding::Code::clock_offset && each.severity == severity && !each.node)
                lines.push_back(each.what + ": " + each.why + "; " + each.remedy);
        }
        return lines;
    }

    World world_{3};
    Options options_ = plain_options();
};

TEST_F(ClockOffset, a_client_that_is_a_minute_behind_is_warned_by_its_first_lock_and_by_check) {
    const std::string text =
        "the wall clock of this machine is 60.0 s behind that of Redis, more than half of "
        "Options::fence_ttl (60.0 s): this client takes no new fenced lock, because its fencing tokens "
        "could go backwards; synchronise the clocks of "
        "this machine and Redis (NTP), or raise Options::fence_ttl in all clients";
    for (const std::size_t count : {1U, 3U, 5U}) {
        World locked{count};
        World checked{count};
        set_ours(locked, -1min);
        set_ours(checked, -1min);
        EXPECT_THAT(warnings(locked, fail_once), ElementsAre(text)) << count;
        EXPECT_THAT(findings(checked), ElementsAre(text)) << count;
    }
}

TEST_F(ClockOffset, the_limit_is_half_the_fence_ttl_in_both_directions) {
    options_.fence_ttl = 1s;
    for (const auto ahead : {-510ms, -490ms, 490ms, 510ms}) {
        World locked{3};
        World checked{3};
        set_ours(locked, ahead);
        set_ours(checked, ahead);
        const std::size_t expected = std::chrono::abs(ahead) > 500ms ? 1 : 0;
        EXPECT_THAT(warnings(locked, expected == 1 ? fail_once : lock_once), SizeIs(expected))
            << ahead.count();
        EXPECT_THAT(findings(checked), SizeIs(expected)) << ahead.count();
    }
}

TEST_F(ClockOffset, only_a_quorum_that_errs_in_one_direction_counts) {
    set_node(0, 1h);
    set_node(1, -1h);
    const auto work = [&](ScriptedRedlock& locks) {
        lock_once(locks);
        set_node(2, -40s);
        world_.clock.advance(2s);
        lock_once(locks);  // the others grant it before node 2 tells its time
        fail_once(locks);
    };
    EXPECT_THAT(warnings(world_, work), ElementsAre(HasSubstr("is 40.0 s ahead of")));
}

TEST_F(ClockOffset, slow_replies_and_those_that_are_read_late_are_no_offset) {
    options_.fence_ttl = 1s;
    for (std::size_t i = 0; i < 3; ++i) world_[i]->round_trip = i < 2 ? 3s : 8s;
    const auto work = [&](ScriptedRedlock& locks) {
        lock_once(locks);
        world_.let_arrive();
        world_.clock.advance(10min);
        lock_once(locks);
    };
    EXPECT_THAT(warnings(world_, work), IsEmpty());
}

TEST_F(ClockOffset, without_fencing_the_fence_ttl_is_no_limit) {
    options_.fencing = false;
    World checked{3};
    set_ours(world_, -1h);
    set_ours(checked, -1h);
    EXPECT_THAT(warnings(world_), IsEmpty());
    EXPECT_THAT(findings(checked, Severity::warning), ElementsAre(testing::Not(HasSubstr("fence_ttl"))));
}

TEST_F(ClockOffset, a_later_step_is_reported_once_an_hour_until_it_is_corrected) {
    const auto work = [&](ScriptedRedlock& locks) {
        for (int minute = 0; minute < 200; ++minute) {
            const bool is_wrong = minute >= 5 && minute < 100;
            set_ours(world_, is_wrong ? 2min : 0min);
            EXPECT_EQ(got(locks.try_lock("name", 30s)), !is_wrong) << minute;
            world_.clock.advance(1min);
        }
    };
    EXPECT_THAT(warnings(world_, work), SizeIs(2));
}

TEST_F(ClockOffset, nodes_that_were_corrected_while_the_client_was_idle_are_not_reported_again) {
    const auto work = [&](ScriptedRedlock& locks) {
        for (const auto ahead : {1h, 0h}) {
            set_nodes(ahead);
            EXPECT_EQ(got(locks.lock("name", {.wait = 2s})), ahead == 0h);
            world_.clock.advance(2h);
        }
    };
    EXPECT_THAT(warnings(world_, work), SizeIs(1));
}

// These logins do not tell the time, so the first request is sent.
TEST_F(ClockOffset, R72_a_yes_does_not_count_if_the_time_before_it_shows_a_wrong_clock) {
    for (const auto ahead : {-31s, 31s}) {
        World nodes{3};
        set_ours(nodes, ahead);
        auto locks = connect_to(nodes, options_);
        fail_once(locks);
        EXPECT_THAT(nodes.handed("acquire"), SizeIs(3));
        locks.run_for(10ms);
        EXPECT_EQ(nodes.count_holding("name"), 0U);
    }
}

TEST_F(ClockOffset, R72_nothing_is_sent_if_the_login_shows_a_wrong_clock) {
    World one{1};
    one[0]->info.time_us = one.clock.wall_us();
    set_ours(one, 31s);
    auto locks = connect_to(one, options_);
    fail_once(locks);
    EXPECT_THAT(one.handed("acquire"), IsEmpty());
}

TEST_F(ClockOffset, R72_nothing_is_sent_after_our_clock_has_stepped) {
    for (const auto ahead : {-31s, 31s}) {
        World nodes{3};
        auto locks = connected_to(nodes, options_);
        set_ours(nodes, ahead);
        fail_once(locks);
        expect_barred(locks.lock("name", {.wait = 3s}));
        EXPECT_THAT(nodes.handed("acquire"), IsEmpty());
        EXPECT_EQ(nodes.count_holding(detail::fence_key("name")), 0U);
    }
}

TEST_F(ClockOffset, R72_a_wrong_clock_adopts_nothing_by_token) {
    auto locks = connected_to(world_, options_);
    const Token token = locks.try_lock("name", 30s).value().detach().token;
    set_ours(world_, 31s);
    const auto adopted = locks.adopt("name", token, 30s);
    ASSERT_FALSE(adopted);
    EXPECT_THAT(adopted.error().message(), HasSubstr("the wall clock of this machine is"));
    EXPECT_THAT(world_.handed("adopt"), IsEmpty());
    set_ours(world_, 0s);
    EXPECT_TRUE(got(locks.adopt("name", token, 30s)));
}

TEST_F(ClockOffset, R72_a_wrong_clock_leaves_a_lock_exclusive) {
    auto locks = connected_to(world_, options_);
    auto lock = locks.try_lock("name", 30s).value();
    set_ours(world_, 31s);
    expect_barred(lock.share());
    EXPECT_TRUE(lock.owns_lock());
    EXPECT_EQ(world_.get(0, "name"), lock.token().str());
    set_ours(world_, 0s);
    EXPECT_TRUE(lock.share());
}

TEST_F(ClockOffset, R72_a_wrong_minority_bars_nothing) {
    set_node(0, 1h);
    auto locks = connected_to(world_, options_);
    world_.refuse(2);
    auto lock = locks.try_lock("name", 30s);
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_TRUE(lock->share());
}

TEST_F(ClockOffset, R72_a_holder_with_a_wrong_clock_still_renews_and_releases) {
    options_.node_timeout = 50ms;
    HandDriven client{world_, options_};
    const auto lease = client.lock("held", {.ttl = 3s});
    lease->renewal = {3s, lease->acquired_at + 1h};
    client.keep(lease);
    set_ours(world_, 31s);
    const auto other = client.start_lock("name", {});
    client.pass(10s);
    expect_barred(other->task.take());
    EXPECT_TRUE(lease->is_valid_at(world_.clock.point()));
    EXPECT_EQ(world_.count_holding("held"), 3U);

    const auto unlock = client.start_unlock(lease);
    client.pass(10ms);
    EXPECT_TRUE(unlock->task.take());
    EXPECT_EQ(world_.count_holding("held"), 0U);
}

TEST_F(ClockOffset, R72_a_client_locks_at_once_after_its_clock_is_corrected) {
    set_ours(world_, 1h);
    auto locks = connect_to(world_, options_);
    fail_once(locks);
    set_ours(world_, 0h);
    lock_once(locks);
}

// The client asks for the time once a second, and only during a call.
TEST_F(ClockOffset, R72_a_wait_succeeds_after_the_clocks_of_the_nodes_are_corrected) {
    set_nodes(1h);
    auto locks = connect_to(world_, options_);
    fail_once(locks);
    set_nodes(0h);
    EXPECT_TRUE(got(locks.lock("name", {.wait = 2s})));
}

}  // namespace
}  // namespace redlock::test
