// SPDX-License-Identifier: Apache-2.0
// Tests inspect(). It reports "available" only if an attempt would have succeeded, and the remaining time is
// that of a quorum.
#include "redlock/inspect.hpp"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/redlock.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

using State = Inspection::State;

constexpr std::int64_t no_ttl = -1;  // as PTTL reports it
constexpr std::int64_t no_key = -2;
constexpr std::int64_t foreign_counter = -1;

// Sets a node's answer for one resource: the holder's digest, the PTTL and the counter.
void says(const World::LockedNode& node, std::string holder, std::int64_t ttl_ms, std::int64_t counter = 0) {
    const ModelReply seen{.kind = ModelReply::Kind::array,
                          .text = std::move(holder),
                          .elements = {ttl_ms, counter},
                          .has_text = true};
    node->says = [seen](const Request& request) -> std::optional<ModelReply> {
        if (kind_of(request) != "peek") return std::nullopt;
        return seen;
    };
}

Inspection seen_in(World& world, const Options& options = plain_options()) {
    auto locks = connect_to(world, options);
    return locks.inspect("name").value();
}

TEST(Inspection, R25_a_quarantined_node_does_not_count_as_available) {
    World world{3};
    for (std::size_t i = 0; i < 3; ++i) says(world[i], "", no_key);
    for (std::size_t i = 0; i < 2; ++i) world.flush(i);
    Options options = plain_options();
    options.restart_quarantine = 1h;
    auto locks = connect_to(world, options);
    EXPECT_EQ(locks.try_lock("name", 10s).error(), errc::unreachable);
    const auto seen = locks.inspect("name").value();
    EXPECT_EQ(seen.state, State::undecided);
    EXPECT_EQ(seen.nodes[0].report.vote, Vote::quarantined);
    EXPECT_NE(seen.nodes[0].report.detail.find("may have forgotten"), std::string::npos);
    EXPECT_EQ(seen.nodes[2].report.vote, Vote::granted);

    world.clock.advance(*options.restart_quarantine + 1s);
    EXPECT_EQ(locks.inspect("name").value().state, State::available);
    EXPECT_TRUE(got(locks.try_lock("name", 10s)));
}

// A follower never locks, so it writes no mark that would begin a pause.
TEST(Inspection, R25_a_held_lock_is_not_available_right_after_a_flush) {
    for (const bool has_locked : {true, false}) {
        World world{1};
        auto holder = connect_to(world, Options{});
        const auto lock = holder.try_lock("name", 10s);
        auto follower = connect_to(world, Options{});
        if (has_locked) static_cast<void>(follower.try_lock("other", 10s).value());
        ASSERT_EQ(follower.inspect("name").value().state, State::held);
        world.flush(0);
        EXPECT_EQ(follower.inspect("name").value().state, State::undecided) << has_locked;
        world.clock.advance(2s);
        EXPECT_EQ(follower.inspect("name").value().state, State::undecided) << has_locked;
    }
}

TEST(Inspecting, Needs_no_ttl_above_the_drift) {
    Options options = plain_options();
    options.drift_floor = 12s;
    World world{3};
    auto locks = connect_to(world, options);
    EXPECT_TRUE(locks.inspect("name"));
}

TEST(Inspection, R25_a_key_on_a_quarantined_node_counts_as_held) {
    World world{3};
    for (std::size_t i = 0; i < 3; ++i) {
        says(world[i], "0a1b2c3d", 5'000, 7);
        world.flush(i);
    }
    Options options = plain_options();
    options.restart_quarantine = 1h;
    auto locks = connect_to(world, options);
    ASSERT_TRUE(locks.try_lock("name", 10s).error().quarantine_remaining());
    const auto seen = locks.inspect("name").value();
    EXPECT_EQ(seen.state, State::held);
    EXPECT_EQ(seen.remaining, 5s);
    EXPECT_EQ(seen.nodes[0].report.vote, Vote::granted);
    EXPECT_EQ(seen.nodes[0].fence, 7U);
}

TEST(Inspection, A_node_with_an_unusable_counter_does_not_count_as_available_with_fencing) {
    for (const std::int64_t counter : {foreign_counter, static_cast<std::int64_t>(fencing_token_max)}) {
        World world{3};
        for (std::size_t i = 0; i < 3; ++i) says(world[i], "", no_key, i < 2 ? counter : 0);
        EXPECT_EQ(seen_in(world).state, State::available) << "the counter does not matter without fencing";
        Options options = plain_options();
        options.fencing = true;
        const auto seen = seen_in(world, options);
        EXPECT_EQ(seen.state, State::undecided) << counter;
        EXPECT_EQ(seen.nodes[0].report.vote, Vote::refused);
        EXPECT_NE(seen.nodes[0].report.detail.find("2^53"), std::string::npos);
    }
}

TEST(Inspection, A_key_without_ttl_outlasts_every_other) {
    const auto remaining = [](const std::vector<std::int64_t>& ttls_ms) {
        World world{5};
        for (std::size_t i = 0; i < 5; ++i) says(world[i], "0a1b2c3d", ttls_ms[i]);
        const auto seen = seen_in(world);
        EXPECT_EQ(seen.state, State::held);
        return seen.remaining;
    };
    EXPECT_EQ(remaining({no_ttl, no_ttl, no_ttl, no_ttl, no_ttl}), forever);
    EXPECT_EQ(remaining({no_ttl, no_ttl, no_ttl, 60'000, 50'000}), forever);
    EXPECT_EQ(remaining({no_ttl, no_ttl, 60'000, 50'000, 40'000}), 60s);
    EXPECT_EQ(remaining({60'000, no_ttl, 50'000, 40'000, 30'000}), 50s);
}

}  // namespace
}  // namespace redlock::test
