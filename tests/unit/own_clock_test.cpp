// SPDX-License-Identifier: Apache-2.0
// Tests the warning that the client's wall clock is too far off for its fence_ttl.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/observer.hpp"
#include "unit/scripted_world.hpp"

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
    std::vector<std::string> findings(World& nodes) const {
        std::vector<std::string> lines;
        const CheckReport report = connect_to(nodes, options_).check().value();
        for (const Finding& each : report.findings) {
            if (each.code == Finding::Code::clock_offset && each.severity == Severity::warning && !each.node)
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
        "Options::fence_ttl (60.0 s): if clients' clocks differ by that whole time, fencing tokens can go "
        "backwards after a counter expires, and a fence then refuses the holder; synchronise the clocks of "
        "this machine and Redis (NTP), or raise Options::fence_ttl in all clients";
    for (const std::size_t count : {1U, 3U, 5U}) {
        World locked{count};
        World checked{count};
        set_ours(locked, -1min);
        set_ours(checked, -1min);
        EXPECT_THAT(warnings(locked), ElementsAre(text)) << count;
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
        EXPECT_THAT(warnings(locked), SizeIs(expected)) << ahead.count();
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
        lock_once(locks);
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
    EXPECT_THAT(findings(checked), ElementsAre(testing::Not(HasSubstr("fence_ttl"))));
}

TEST_F(ClockOffset, a_later_step_is_reported_once_an_hour_until_it_is_corrected) {
    const auto work = [&](ScriptedRedlock& locks) {
        for (int minute = 0; minute < 200; ++minute) {
            set_ours(world_, minute >= 5 && minute < 100 ? 2min : 0min);
            lock_once(locks);
            world_.clock.advance(1min);
        }
    };
    EXPECT_THAT(warnings(world_, work), SizeIs(2));
}

TEST_F(ClockOffset, nodes_that_were_corrected_while_the_client_was_idle_are_not_reported_again) {
    const auto work = [&](ScriptedRedlock& locks) {
        for (const auto ahead : {1h, 0h}) {
            for (std::size_t i = 0; i < 3; ++i) set_node(i, ahead);
            lock_once(locks);
            world_.clock.advance(2h);
        }
    };
    EXPECT_THAT(warnings(world_, work), SizeIs(1));
}

}  // namespace
}  // namespace redlock::test
