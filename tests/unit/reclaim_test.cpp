// SPDX-License-Identifier: Apache-2.0
// How a holder puts back a lock that the nodes have forgotten (R80), on in-memory nodes.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "redlock/detail/records/will_entry.hpp"
#include "support/eventually.hpp"
#include "unit/forgetful.hpp"

namespace redlock::test {
namespace {

struct RaisedWill final : detail::WillWriter {
    [[nodiscard]] Refusal add(SlotId& /*id*/, const detail::LockSpec& /*spec*/, const Token& /*token*/,
                              std::span<const std::int64_t> /*fences*/) noexcept override {
        return std::nullopt;
    }
    void raise(const SlotId& /*id*/, std::int64_t ceiling) noexcept override { number = ceiling; }
    void erase(SlotId& /*id*/) noexcept override {}
    void save() noexcept override {}
    void abandon() noexcept override {}

    std::int64_t number = 0;
};

template <std::size_t NodeCount>
struct Reclaiming : Forgetful<NodeCount> {
    void set_counter(std::int64_t value) {
        this->world.put(0, detail::fence_key("name"), std::to_string(value), 1h);
    }

    const HandDriven::LeasePtr lease = this->client.lock("name", {.ttl = 10s});
    const std::string token{lease->grant->token.str()};
    const std::int64_t fence = lease->grant->fences()[0];
};

using Reclaim = Reclaiming<1>;
using ReclaimOnThree = Reclaiming<3>;

TEST_F(Reclaim, R80_survives_a_flush_and_keeps_the_fencing_token) {
    world.flush(0);
    ASSERT_TRUE(extend(lease, 20s));
    EXPECT_GT(owned_for(lease), 19s);
    EXPECT_EQ(world.get(0, "name"), token);
    EXPECT_EQ(world.get(0, detail::fence_key("name")), std::to_string(fence));
    EXPECT_TRUE(eventually(patience, [&] { return events->reclaims == 1; }));
}

TEST_F(Reclaim, R80_a_renewed_lock_survives_a_restart_and_its_whole_pause) {
    lease->renewal = {10s, lease->acquired_at + 1h};
    client.keep(lease);
    world.restart_empty(0);
    client.pass(40s, 10ms);
    EXPECT_GT(owned_for(lease), 0s);
    EXPECT_EQ(world.get(0, "name"), token);
    EXPECT_EQ(events->other_losses, 0);
}

TEST_F(Reclaim, R80_survives_an_eviction_of_the_key_alone) {
    world[0]->redis.history.may_evict = true;
    world.clock.advance(1s);
    ASSERT_TRUE(attempt());
    for (int i = 0; i < 2; ++i) {
        world.erase(0, "name");
        ++world[0]->redis.history.evictions;
        EXPECT_TRUE(extend(lease));
    }
}

TEST_F(ReclaimOnThree, R80_survives_a_flush_of_two) {
    for (const std::size_t i : {0U, 1U}) world.flush(i);
    ASSERT_TRUE(extend(lease));
    EXPECT_EQ(world.count_holding("name"), 3U);
}

TEST_F(ReclaimOnThree, R80_restores_nothing_on_a_node_that_has_not_forgotten) {
    world.flush(0);
    for (const std::size_t i : {1U, 2U}) world.erase(i, "name");
    EXPECT_EQ(extend(lease).error(), errc::lost);
    EXPECT_TRUE(world.handed_to(1, "restore").empty());
    EXPECT_FALSE(unlock(lease));
    EXPECT_EQ(world.count_holding("name"), 0U);
}

// Node 2 has missed the last extension, so it may have said yes to a rival. Then it forgets that yes.
struct Newcomer : ReclaimOnThree {
    void forget_with_validity_of(Nanoseconds left) {
        world.hang(2);
        ASSERT_TRUE(extend(lease));
        world.cut(2);
        world.erase(2, "name");
        world.resume(2);
        client.pass(owned_for(lease) - left, 10ms);
        world.hang(1);
        world.flush(2);
    }
};

TEST_F(Newcomer, R83_does_not_count_while_the_attempt_that_it_has_forgotten_can_outlast_the_lease) {
    forget_with_validity_of(900ms);
    EXPECT_FALSE(extend(lease));
    EXPECT_EQ(world.get(2, "name"), token);
    EXPECT_LT(owned_for(lease), 900ms);
}

TEST_F(Newcomer, R83_counts_if_the_lease_outlasts_that_attempt) {
    forget_with_validity_of(3s);
    EXPECT_TRUE(extend(lease));
}

TEST_F(ReclaimOnThree, R83_the_nodes_of_the_last_quorum_count_until_the_end) {
    client.pass(owned_for(lease) - 100ms, 10ms);
    for (const std::size_t i : {0U, 1U, 2U}) world.flush(i);
    EXPECT_TRUE(extend(lease));
}

TEST_F(Reclaim, R80_outlasts_the_key_and_the_counter_of_an_attempt_that_did_not_count) {
    world.flush(0);
    world.put(0, "name", "rival", 50ms);
    set_counter(fence + 1000);
    ASSERT_TRUE(extend(lease));
    EXPECT_EQ(world.get(0, "name"), token);
    EXPECT_EQ(lease->grant->fences()[0], fence);
    EXPECT_EQ(lease->grant->ceiling.confirmed(), fence + 1000);
}

// The restore takes the first key, although the second one's counter is in the way.
TEST_F(Reclaim, R80_lifts_the_ceiling_for_any_resource_of_a_lock) {
    const LeasePtr pair = result_of(client.start_lock_all({"first", "second"}, {.ttl = 10s})).value();
    world.flush(0);
    world.put(0, detail::fence_key("second"), std::to_string(pair->grant->fences()[1] + 1000), 1h);
    EXPECT_TRUE(extend(pair));
    EXPECT_EQ(world.get(0, "second"), pair->grant->token.str());
}

TEST_F(Reclaim, R80_the_will_gets_the_lifted_number_only_after_a_yes) {
    const auto will = detail::make_ref<RaisedWill>();
    ASSERT_FALSE(lease->grant->will.write(will, *lease->spec, lease->grant->token, {}));
    world.flush(0);
    set_counter(fence + 1000);
    world[0]->says = [has_restored = false](const Request& request) mutable -> std::optional<ModelReply> {
        has_restored = has_restored || kind_of(request) == "restore";
        if (!has_restored || kind_of(request) != "extend") return std::nullopt;
        return ModelReply::error("BUSY with a script");
    };
    EXPECT_EQ(extend(lease).error(), errc::unknown);
    ASSERT_EQ(lease->grant->ceiling.lifted(), fence + 1000);
    EXPECT_EQ(will->number, 0);
    world[0]->says = nullptr;
    EXPECT_TRUE(extend(lease));
    EXPECT_EQ(will->number, fence + 1000);
}

TEST_F(Reclaim, R80_never_overwrites_a_key_and_gives_up_after_half_a_second) {
    world.flush(0);
    world.put(0, "name", "rival");
    const auto began = world.clock.now();
    EXPECT_EQ(extend(lease).error(), errc::lost);
    EXPECT_GE(world.clock.now() - began, 500ms);
    EXPECT_LT(world.clock.now() - began, 700ms);
    EXPECT_EQ(owned_for(lease), 0s);
    EXPECT_EQ(world.get(0, "name"), "rival");
}

// The server comes back from a snapshot that has the mark, but not the lock.
TEST_F(Reclaim, R80_waits_for_a_restarted_node_that_refuses_writes) {
    const std::string mark = world.get(0, "redlock-since").value();
    world.restart_empty(0);
    world.execute(0, {"SET", "redlock-since", mark});
    const auto refusal = ModelReply::error("NOREPLICAS Not enough good replicas to write.");
    world[0]->says = [&](const Request& request) {
        return kind_of(request) == "restore" ? std::optional{refusal} : std::nullopt;
    };
    world[0]->says_of_mark = [&](const Request& request) {
        return request[0] == "EVAL" ? std::optional{refusal} : std::nullopt;
    };
    client.pass(1s);
    const Failure failure = extend(lease).error();
    EXPECT_EQ(failure, errc::unknown);
    EXPECT_NE(failure.message().find("NOREPLICAS"), std::string::npos) << failure.message();
    EXPECT_GT(owned_for(lease), 5s);
    world[0]->says = world[0]->says_of_mark = nullptr;
    EXPECT_TRUE(extend(lease));
    EXPECT_EQ(world.get(0, "name"), token);
}

TEST_F(Reclaim, R80_a_deleted_key_stays_deleted_even_in_a_pause) {
    world.flush(0);
    ASSERT_TRUE(extend(lease));
    ASSERT_TRUE(extend(lease));  // on this clock, the first yes has the same time as the loss
    world.erase(0, "name");
    EXPECT_EQ(extend(lease).error(), errc::lost);
    EXPECT_FALSE(world.get(0, "name"));
}

// The renewals of a lease in doubt go on, but a rival may have come and gone.
TEST_F(Reclaim, R80_restores_nothing_after_the_pause) {
    ASSERT_TRUE(extend(lease, 1h));
    world.flush(0);
    put_mark(0, 0s);
    world.clock.advance(31s);
    ASSERT_TRUE(attempt());
    client.pass(100ms);
    EXPECT_TRUE(lease->was_revoked());
    EXPECT_FALSE(world.get(0, "name"));
}

TEST_F(Reclaim, R46_a_share_keeps_the_lock_through_a_flush_that_it_has_not_noticed) {
    world.flush(0);
    EXPECT_EQ(result_of(client.start_share(lease)).error(), errc::unreachable);
    EXPECT_TRUE(extend(lease));
}

TEST_F(Reclaim, R46_a_share_keeps_the_lock_if_only_the_mark_is_gone) {
    world.erase(0, "redlock-since");
    EXPECT_EQ(result_of(client.start_share(lease)).error(), errc::unreachable);
    EXPECT_TRUE(extend(lease));
}

TEST_F(Reclaim, R80_covers_readers_and_permits) {
    const LeasePtr reader = client.read("book", {.ttl = 10s});
    const LeasePtr permit = result_of(client.start_lock_all({"pool"}, {.ttl = 10s}, 3)).value();
    world.flush(0);
    EXPECT_TRUE(extend(reader));
    EXPECT_TRUE(extend(permit));
    EXPECT_TRUE(world.get(0, "book"));
    EXPECT_TRUE(eventually(patience, [&] { return events->reclaims == 2; }));
}

TEST_F(Reclaim, R80_a_release_succeeds_after_a_flush) {
    world.flush(0);
    EXPECT_TRUE(unlock(lease));
}

TEST_F(Reclaim, R80_a_release_still_reports_a_deleted_key) {
    world.erase(0, "name");
    EXPECT_EQ(unlock(lease).error(), errc::lost);
}

}  // namespace
}  // namespace redlock::test
