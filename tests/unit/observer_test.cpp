// SPDX-License-Identifier: Apache-2.0
// Tests which events an observer receives, and in what order, on in-memory nodes.
#include "redlock/observer.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "redlock/detail/base/times.hpp"
#include "support/recorder.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

using Lines = std::vector<std::string>;

struct Observed {
    explicit Observed(Options options = plain_options(), std::size_t nodes = 3) : world{nodes} {
        options.observer = seen;
        locks.emplace(connect_to(world, options));
    }
    // Destroys the Redlock and returns all reported events, except for nodes coming up.
    [[nodiscard]] Lines end() {
        locks.reset();
        Lines lines = seen->lines();
        std::erase_if(lines, [](const std::string& line) { return line.starts_with("up "); });
        return lines;
    }

    World world;
    std::shared_ptr<Recorder> seen = std::make_shared<Recorder>();
    std::optional<ScriptedRedlock> locks;
};

TEST(Observer, is_notified_of_a_lock_from_the_attempt_to_the_end) {
    Observed one;
    {
        auto lock = one.locks->try_lock("a", 10s);
        ASSERT_TRUE(lock);
        EXPECT_TRUE(lock->extend(10s));
        EXPECT_TRUE(lock->unlock());
    }
    EXPECT_EQ(one.end(), (Lines{"attempt ok 2 a 0/0", "acquired granted a 1/0", "extended ok a 1/0",
                                "released unlocked ok a 0/0", "closed 0 0"}));
}

TEST(Observer, is_notified_of_nodes_that_come_up_once) {
    Observed one;
    for (int i = 0; i < 3; ++i) ASSERT_TRUE(got(one.locks->try_lock("a", 10s)));
    one.locks.reset();
    for (const char* node : {"up 0", "up 1", "up 2"})
        EXPECT_EQ(one.seen->count(node), 1U) << one.seen->text();
}

TEST(Observer, a_destructor_and_an_asynchronous_release_are_reported_too) {
    Observed one;
    {
        const auto lock = one.locks->try_lock("a", 10s);
    }
    const Lines lines = one.end();
    EXPECT_EQ(std::count(lines.begin(), lines.end(), "released unlocked ok a 0/0"), 1) << one.seen->text();
}

TEST(Observer, learns_why_a_call_got_no_lock) {
    Observed one;
    for (std::size_t i = 0; i < 3; ++i) one.world.put(i, "a", "another");
    EXPECT_FALSE(got(one.locks->try_lock("a", 10s)));
    EXPECT_FALSE(got(one.locks->lock("a", {.ttl = 10s, .wait = 30ms})));
    const Lines lines = one.end();
    ASSERT_GE(lines.size(), 6U);
    EXPECT_EQ(lines[0], "attempt contended 0 a 0/0");
    EXPECT_EQ(lines[1], "not_acquired contended a 0/0");
    EXPECT_EQ(lines[2], "attempt contended 0 a 0/0");
    EXPECT_EQ(lines[3], "waiting a 0/1");
    EXPECT_EQ(lines[lines.size() - 2], "not_acquired contended a 0/0");
}

// Votes that arrive after the decision are reported one by one, so that every node's latency is known.
TEST(Observer, late_votes_are_reported) {
    Observed one;
    one.world[2]->round_trip = 5ms;
    {
        auto lock = one.locks->try_lock("a", 10s);
        ASSERT_TRUE(lock);
        one.world.clock.advance(10ms);
        EXPECT_TRUE(lock->extend(10s));
    }
    one.locks.reset();
    const auto late = one.seen->late_votes();
    ASSERT_EQ(late.size(), 1U);
    EXPECT_EQ(late[0].endpoint, "memory://2");
    EXPECT_EQ(late[0].vote, Vote::granted);
    EXPECT_GE(late[0].latency, 5ms);
}

// ---- losses: each is reported once, whoever notices it first -------------------------------------------

TEST(Observer, a_lease_that_expires_is_lost_and_not_released) {
    Observed one;
    {
        auto lock = one.locks->try_lock("a", 1s);
        ASSERT_TRUE(lock);
        one.world.clock.advance(2s);
        EXPECT_EQ(lock->unlock().error(), errc::lost);
    }
    EXPECT_EQ(one.end(),
              (Lines{"attempt ok 2 a 0/0", "acquired granted a 1/0", "lost expired a 0/0", "closed 0 0"}));
}

// The machine is suspended while the background thread sleeps, so the extension is the first to notice.
TEST(Observer, an_extension_reports_an_expired_lease_as_lost) {
    Observed one;
    {
        auto lock = one.locks->try_lock("a", 10s);
        const auto brief = one.locks->try_lock("brief", 1s);
        ASSERT_TRUE(lock && brief);
        one.world.clock.advance(2s);
        ASSERT_TRUE(one.seen->hears("lost expired brief")) << "the background thread now sleeps for a second";
        one.world.clock.advance(10s);
        EXPECT_EQ(lock->extend(1s).error(), errc::lost);
        EXPECT_TRUE(got(one.locks->try_lock("b", 10s)));  // the loss is reported before this
        EXPECT_EQ(lock->extend(1s).error(), errc::lost);
        EXPECT_EQ(lock->unlock().error(), errc::lost);
    }
    EXPECT_EQ(one.end(), (Lines{"attempt ok 2 a 0/0", "acquired granted a 1/0", "attempt ok 2 brief 1/0",
                                "acquired granted brief 2/0", "lost expired brief 1/0", "lost expired a 0/0",
                                "attempt ok 2 b 0/0", "acquired granted b 1/0", "released unlocked ok b 0/0",
                                "closed 0 0"}));
}

TEST(Observer, a_revoked_lock_is_reported_once) {
    Observed one;
    {
        auto lock = one.locks->try_lock("a", 10s);
        ASSERT_TRUE(lock);
        for (std::size_t i = 0; i < 3; ++i) one.world.put(i, "a", "another");
        EXPECT_EQ(lock->extend(10s).error(), errc::lost);
        EXPECT_EQ(lock->extend(10s).error(), errc::lost);
        EXPECT_EQ(lock->unlock().error(), errc::lost);
    }
    EXPECT_EQ(one.end(), (Lines{"attempt ok 2 a 0/0", "acquired granted a 1/0", "extended lost a 0/0",
                                "lost revoked a 0/0", "closed 0 0"}));
}

// Another client may have held the lock meanwhile, so this does not count as a release.
TEST(Observer, an_unlock_that_finds_no_keys_reports_a_loss) {
    Observed one;
    {
        auto lock = one.locks->try_lock("a", 10s);
        ASSERT_TRUE(lock);
        for (std::size_t i = 0; i < 3; ++i) one.world.erase(i, "a");
        EXPECT_EQ(lock->unlock().error(), errc::lost);
    }
    EXPECT_EQ(one.end(),
              (Lines{"attempt ok 2 a 0/0", "acquired granted a 1/0", "lost revoked a 0/0", "closed 0 0"}));
}

TEST(Observer, a_call_that_throws_is_reported_as_not_acquired_and_no_longer_waiting) {
    Options options = plain_options();
    options.retry.decide = [](std::uint32_t attempts,
                              const Failure&) -> std::optional<std::chrono::milliseconds> {
        if (attempts > 1) throw std::runtime_error{"enough"};
        return 1ms;
    };
    Observed one{options};
    for (std::size_t i = 0; i < 3; ++i) one.world.put(i, "a", "another");
    EXPECT_THROW(static_cast<void>(one.locks->lock("a", {.ttl = 10s, .wait = 1s})), std::runtime_error);
    const Lines lines = one.end();
    ASSERT_GE(lines.size(), 2U);
    EXPECT_EQ(lines[lines.size() - 2], "not_acquired unknown a 0/0") << one.seen->text();
}

TEST(Observer, a_lease_that_is_handed_over_is_released_and_adopted) {
    Observed one;
    {
        auto lock = one.locks->try_lock("a", 10s);
        ASSERT_TRUE(lock);
        const Handoff handoff = lock->detach();
        EXPECT_TRUE(got(one.locks->adopt(handoff, 10s)));
    }
    const Lines lines = one.end();
    ASSERT_GE(lines.size(), 4U);
    EXPECT_EQ(lines[2], "released handed_over ok a 0/0");
    EXPECT_EQ(lines[3], "acquired adopted a 1/0");
}

// ---- nodes ---------------------------------------------------------------------------------------------

TEST(Observer, a_node_that_is_down_is_reported_once_for_each_reason) {
    Observed one;
    one.world.refuse(0);
    for (int i = 0; i < 5; ++i) {
        // A release that is still in flight a second later would look like a hang.
        EXPECT_TRUE(one.locks->try_lock("a", 10s).value().unlock());
        one.world.clock.advance(1s);
    }
    one.locks.reset();
    EXPECT_EQ(one.seen->count("down 0 connection refused"), 1U) << one.seen->text();
    EXPECT_EQ(one.seen->count("down"), 1U) << one.seen->text();
}

TEST(Observer, R25_a_quarantine_is_reported_with_its_length) {
    Options options = plain_options();
    options.restart_quarantine = 1h;
    Observed one{options};
    one.world.flush(1);
    EXPECT_TRUE(got(one.locks->try_lock("a", 10s)));
    one.locks.reset();
    EXPECT_EQ(one.seen->count("quarantined 1 3600000"), 1U) << one.seen->text();
    EXPECT_EQ(one.seen->count("quarantined"), 1U) << one.seen->text();
}

// ---- the log -------------------------------------------------------------------------------------------

TEST(LogTo, writes_lines_of_the_wanted_levels_without_tokens) {
    World world{3};
    world.refuse(0);
    Lines lines;
    std::string token;
    {
        Options options = plain_options();
        options.observer = log_to([&](Level level, std::string_view text) {
            lines.push_back(std::string{to_string(level)} + " " + std::string{text});
        });
        auto locks = connect_to(world, options);
        auto lock = locks.try_lock("a\nb", 1s);
        ASSERT_TRUE(lock);
        token = lock->token().str();
        world.clock.advance(2s);
    }
    const auto has = [&](std::string_view wanted) {
        return std::any_of(lines.begin(), lines.end(),
                           [&](const std::string& line) { return line.find(wanted) != std::string::npos; });
    };
    EXPECT_TRUE(has("debug acquired 'a\\x0ab' after "));
    EXPECT_TRUE(has("error lost 'a\\x0ab' after "));
    EXPECT_TRUE(has("it expired; fix: renew it"));
    EXPECT_TRUE(has("warning memory://0 is down: connection refused"));
    EXPECT_FALSE(has(token));
}

TEST(LogTo, writes_a_negative_time_as_a_number) {
    std::string line;
    RenewalLateEvent event;
    event.remaining = -560us;
    log_to([&](Level, std::string_view text) { line = text; })->on_renewal_late(event);
    EXPECT_TRUE(line.find(": -0.56 ms left") != std::string::npos) << line;
    EXPECT_EQ(detail::in_ms(-1234us), "-1.23 ms");
    EXPECT_EQ(detail::in_seconds(-1250ms), "-1.2 s");
}

TEST(LogTo, writes_a_long_time_in_seconds) {
    std::string line;
    LostEvent event;
    event.held_for = 75'983'790us;
    log_to([&](Level, std::string_view text) { line = text; })->on_lost(event);
    EXPECT_TRUE(line.find(" after 76.0 s: ") != std::string::npos) << line;
}

TEST(LogTo, does_not_doubt_a_release_if_a_quorum_lacks_the_key) {
    Lines lines;
    ReleasedEvent event;
    event.failure = errc::unknown;
    event.nodes = {{"a", Vote::granted, ""}, {"b", Vote::denied, ""}, {"c", Vote::unreachable, ""}};
    log_to([&](Level, std::string_view text) { lines.emplace_back(text); }, Level::info)->on_released(event);
    EXPECT_EQ(lines, Lines{});
}

TEST(LogTo, leaves_out_what_is_below_the_level) {
    World world{3};
    std::size_t count = 0;
    {
        Options options = plain_options();
        options.observer = log_to([&](Level, std::string_view) { ++count; }, Level::error);
        auto locks = connect_to(world, options);
        EXPECT_TRUE(got(locks.try_lock("a", 10s)));
        EXPECT_EQ(count, 0U);
    }
    EXPECT_EQ(count, 0U);
}

// ---- nodes() -------------------------------------------------------------------------------------------

TEST(NodeStatuses, say_how_each_node_is_now) {
    World world{5};
    Options options = plain_options();
    options.restart_quarantine = 1h;
    world.flush(3);
    auto locks = connected_to(world, options);
    world.refuse(1);
    world.cut(1);
    world.hang(2);
    world[4]->info.is_master = false;
    world.cut(4);
    static_cast<void>(locks.nodes());  // detects the closed connections
    world.clock.advance(1s);
    const auto nodes = locks.nodes();
    ASSERT_EQ(nodes.size(), 5U);
    EXPECT_EQ(nodes[0].state, NodeStatus::State::up);
    EXPECT_EQ(nodes[0].role, NodeStatus::Role::master);
    EXPECT_GT(nodes[0].latency.count(), 0);
    EXPECT_EQ(nodes[1].state, NodeStatus::State::down);
    EXPECT_NE(nodes[1].detail, "");
    EXPECT_EQ(nodes[2].state, NodeStatus::State::silent);
    EXPECT_GT(nodes[2].unanswered, 0U);
    EXPECT_EQ(nodes[3].state, NodeStatus::State::quarantined);
    EXPECT_GT(nodes[3].quarantine, 59min);
    EXPECT_EQ(nodes[4].state, NodeStatus::State::down);
    EXPECT_EQ(nodes[4].role, NodeStatus::Role::replica) << nodes[4].detail;
}

TEST(NodeStatuses, are_empty_for_a_moved_from_redlock) {
    World world{3};
    auto locks = connect_to(world);
    const auto other = std::move(locks);
    EXPECT_TRUE(locks.nodes().empty());  // NOLINT(bugprone-use-after-move): that is the test
}

}  // namespace
}  // namespace redlock::test
