// SPDX-License-Identifier: Apache-2.0
// Tests what the core refuses at run time. Each test makes a mistake that the code around the core could
// make.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "unit/bare_core.hpp"

namespace redlock::test {
namespace {

// Only its presence in the Options matters to the core.
struct UnopenedWill final : Will {
    [[nodiscard]] detail::Ref<detail::WillWriter> open(const detail::Context& /*context*/,
                                                       std::string_view /*digest*/) const override {
        return nullptr;
    }
    [[nodiscard]] std::shared_ptr<const Will> for_shard(std::string_view /*name*/) const override {
        return nullptr;
    }
};

class Core : public testing::Test {
   protected:
    using Lease = detail::Lease;
    using LeasePtr = detail::LeasePtr;
    using RoundPtr = detail::RoundPtr;
    using Spec = detail::Ref<detail::LockSpec>;

    static Spec writing(const std::string& name) {
        return detail::make_ref<detail::LockSpec>(std::vector{name});
    }
    static Spec reading(const std::string& name) {
        Spec spec = writing(name);
        spec->modes = "1";
        return spec;
    }
    static Spec fenced(const std::string& name) {
        return detail::make_ref<detail::LockSpec>(std::vector{name}, "redlock-fence");
    }

    RoundPtr ask_for(const Spec& spec) { return core.ask(requests.acquire(*spec, core.new_grant(), 10s)); }

    // Puts the counters of "name" ahead of any proposal, and node 0 highest, so that no two nodes agree.
    void scatter_counters() {
        std::int64_t counter = world.clock.wall_us() + 1'000'000;
        for (std::size_t i = 0; i < 3; ++i, counter -= 100)
            world.put(i, detail::fence_key("name"), std::to_string(counter), 1h);
    }
    void expect_counters(std::int64_t counter) {
        for (std::size_t i = 0; i < 3; ++i)
            EXPECT_EQ(std::stoll(world.get(i, detail::fence_key("name")).value()), counter) << i;
    }

    void begin_change(Lease& lease) {
        ASSERT_EQ(lease.begin_change({core.now() + 1s}, core.now()), detail::ChangeStart::begun);
    }
    void begin_extension(Lease& lease, std::chrono::milliseconds ttl) {
        detail::Extension extension{ttl, core.now(), {core.now() + 1s}};
        ASSERT_EQ(lease.begin_extension(extension, core.now(), core.options()), detail::ChangeStart::begun);
    }
    // Returns the votes on an extension, which the lease has not seen yet.
    RoundPtr ask_to_extend(Lease& lease, std::chrono::milliseconds ttl) {
        begin_extension(lease, ttl);
        RoundPtr round = core.ask(requests.extend(lease));
        lease.end_change(/*resumes_next=*/false);
        return round;
    }

    BareCore core;
    World& world = core.world;
    const detail::Requests& requests = core.requests();
};

// ---- the first lease ---------------------------------------------------------------------------------

TEST_F(Core, R4_no_lease_without_a_quorum) {
    const Spec spec = writing("name");
    for (const std::size_t i : {0U, 1U}) world.put(i, "name", "another");
    const RoundPtr round = ask_for(spec);
    ASSERT_EQ(round->ballots[2].vote, Vote::granted);
    EXPECT_FALSE(Lease::first(spec, *round, core.now()));
    for (const std::size_t i : {1U, 2U}) world.erase(i, "name");
    EXPECT_TRUE(Lease::first(spec, *ask_for(spec), core.now())) << "two of three are a quorum";
}

TEST_F(Core, R4_no_lease_once_the_validity_is_over) {
    const Spec spec = writing("name");
    const auto end = core.now() + detail::validity_of(10s, {}, core.options());
    const RoundPtr round = ask_for(spec);
    EXPECT_FALSE(Lease::first(spec, *round, end));
    EXPECT_TRUE(Lease::first(spec, *round, end + -1ns));
}

TEST_F(Core, no_lease_for_another_spec) {
    const Spec spec = writing("name");
    const RoundPtr round = ask_for(spec);
    EXPECT_FALSE(Lease::first(writing("other"), *round, core.now()));
    EXPECT_TRUE(Lease::first(spec, *round, core.now()));
}

TEST_F(Core, R51_no_lease_for_a_permit_that_the_pool_does_not_have) {
    const Spec pool = writing("name");
    pool->permits = 2;
    EXPECT_FALSE(core.acquire(pool, 10s));
    EXPECT_FALSE(core.acquire(detail::permit_spec(pool, 2), 10s));
    EXPECT_TRUE(core.acquire(detail::permit_spec(pool, 1), 10s));
}

TEST_F(Core, no_lease_for_an_attempt_that_was_undone) {
    const Spec spec = writing("name");
    const RoundPtr round = ask_for(spec);
    ASSERT_TRUE(round->has_quorum());
    static_cast<void>(requests.release(*spec, round->stamp.grant, /*notifies=*/false));
    EXPECT_FALSE(Lease::first(spec, *round, core.now()));
}

TEST_F(Core, a_grant_has_one_first_lease) {
    const Spec spec = writing("name");
    const RoundPtr round = ask_for(spec);
    EXPECT_TRUE(Lease::first(spec, *round, core.now()));
    EXPECT_FALSE(Lease::first(spec, *round, core.now()));
}

// The votes have a quorum, the spec and fencing tokens, but they say nothing about how long the keys last.
TEST_F(Core, no_lease_from_the_votes_on_another_kind_of_request) {
    const Spec spec = fenced("name");
    const auto grant = detail::make_ref<detail::Grant>(core.acquire(spec, 10s)->grant->token, 3U);
    const auto before = core.now();
    world.clock.advance(1ms);
    const RoundPtr taken = core.ask(requests.take_fences(*spec, grant));
    ASSERT_TRUE(taken->fences());
    EXPECT_FALSE(Lease::first(spec, *taken, before));
}

TEST_F(Core, a_yes_that_is_entered_for_a_node_is_a_refusal) {
    const Spec spec = writing("name");
    detail::BallotBox box{requests.acquire(*spec, core.new_grant(), 10s), 3};
    for (std::size_t i = 0; i < 3; ++i) {
        box.enter(i, Vote::granted);
        EXPECT_EQ(box.ballots[i].vote, Vote::refused);
    }
    EXPECT_FALSE(Lease::first(spec, box, core.now()));
}

// ---- commits -----------------------------------------------------------------------------------------

TEST_F(Core, a_commit_proves_nothing_unless_the_round_before_had_a_quorum) {
    const Spec spec = fenced("name");
    scatter_counters();
    const RoundPtr granted = ask_for(spec);
    for (const std::size_t i : {1U, 2U}) granted->enter(i, Vote::quarantined);
    const RoundPtr commit = core.round_of(requests.commit(*granted));
    for (std::size_t i = 0; i < 3; ++i) commit->clear(i);
    commit->tally = detail::Tally{3};
    ASSERT_TRUE(core.send(commit)->has_quorum());
    EXPECT_FALSE(Lease::first(spec, *commit, core.now()));
}

TEST_F(Core, a_yes_without_fencing_tokens_is_no_yes_to_a_commit) {
    const Spec spec = fenced("name");
    scatter_counters();
    const RoundPtr granted = core.send(
        core.round_of(requests.acquire(*spec, core.new_grant(), 10s), detail::round_kinds::acquire));
    ASSERT_EQ(granted->ballots[2].vote, Vote::granted);
    ASSERT_TRUE(granted->ballots[2].values.empty()) << "this yes came after the verdict";
    ASSERT_TRUE(granted->needs_commit());
    const RoundPtr commit = core.round_of(requests.commit(*granted));
    ASSERT_FALSE(Lease::first(spec, *commit, core.now())) << "only node 0 has the largest number";
    EXPECT_TRUE(Lease::first(spec, *core.send(commit), core.now()));
}

// ---- extensions --------------------------------------------------------------------------------------

TEST_F(Core, R10_the_extension_of_another_grant_prolongs_nothing) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    const LeasePtr other = core.acquire(writing("other"), 10s);
    const auto end = lease->valid_until();
    const RoundPtr round = ask_to_extend(*other, 20s);
    EXPECT_FALSE(lease->confirm_extension(*round, core.now()));
    EXPECT_EQ(lease->valid_until(), end);
    EXPECT_TRUE(other->confirm_extension(*round, core.now()));
}

TEST_F(Core, R10_a_confirmation_prolongs_nothing) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    const auto end = lease->valid_until();
    begin_extension(*lease, 20s);
    const RoundPtr round = core.ask(requests.confirm(*lease));
    ASSERT_TRUE(round->has_quorum());
    EXPECT_FALSE(lease->confirm_extension(*round, core.now()));
    EXPECT_EQ(lease->valid_until(), end);
}

TEST_F(Core, R10_an_extension_without_a_quorum_prolongs_nothing) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    const auto end = lease->valid_until();
    for (const std::size_t i : {0U, 1U}) world.erase(i, "name");
    const RoundPtr round = ask_to_extend(*lease, 20s);
    ASSERT_EQ(round->ballots[2].vote, Vote::granted);
    EXPECT_FALSE(lease->confirm_extension(*round, core.now()));
    EXPECT_EQ(lease->valid_until(), end);
}

TEST_F(Core, R10_an_extension_prolongs_nothing_after_a_later_shortening) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    const RoundPtr longer = ask_to_extend(*lease, 20s);
    ASSERT_TRUE(longer->has_quorum());
    const RoundPtr shorter = ask_to_extend(*lease, 2s);
    EXPECT_FALSE(lease->confirm_extension(*longer, core.now()));
    EXPECT_LT(lease->remaining(core.now()), 2s);
    EXPECT_TRUE(lease->confirm_extension(*shorter, core.now()));
}

TEST_F(Core, R48_a_reader_follows_a_renewal_only_as_far_as_a_quorum_has_proved) {
    const LeasePtr first = core.acquire(reading("name"), 10s);
    const LeasePtr follower = first->join(first->spec, 10s, core.now(), core.options());
    ASSERT_TRUE(follower);
    follower->renewal = {1min, core.now() + 1h};
    const auto end = follower->valid_until();
    const RoundPtr round = ask_to_extend(*first, 20s);
    follower->follow_renewal(core.now(), core.options());
    EXPECT_EQ(follower->valid_until(), end) << "the votes are not counted yet";
    ASSERT_TRUE(first->confirm_extension(*round, core.now()));
    follower->follow_renewal(core.now(), core.options());
    EXPECT_EQ(follower->valid_until(), first->valid_until());
}

// The nodes do shorten a writer's keys, so an earlier proof no longer holds.
TEST_F(Core, R48_a_writer_follows_no_renewal) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    lease->renewal = {10s, core.now() + 1h};
    ASSERT_TRUE(lease->confirm_extension(*ask_to_extend(*lease, 2s), core.now()));
    lease->follow_renewal(core.now(), core.options());
    EXPECT_LT(lease->remaining(core.now()), 2s);
}

// ---- later holders, and the end ----------------------------------------------------------------------

TEST_F(Core, R38_a_lease_is_not_passed_on_to_another_name) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    EXPECT_FALSE(lease->pass_on(writing("other"), 10s, core.now(), core.options()));
    EXPECT_FALSE(lease->pass_on(fenced("name"), 10s, core.now(), core.options()));
    EXPECT_TRUE(lease->pass_on(writing("name"), 10s, core.now(), core.options()));
}

TEST_F(Core, R48_only_a_reader_of_the_same_name_joins) {
    const LeasePtr lease = core.acquire(reading("name"), 10s);
    EXPECT_FALSE(lease->join(reading("other"), 10s, core.now(), core.options()));
    EXPECT_FALSE(lease->join(writing("name"), 10s, core.now(), core.options()));
    EXPECT_TRUE(lease->join(reading("name"), 10s, core.now(), core.options()));
}

TEST_F(Core, R48_a_token_is_not_handed_over_while_other_readers_use_it) {
    const Spec spec = reading("name");
    const LeasePtr first = core.acquire(spec, 10s);
    const LeasePtr second = first->join(spec, 10s, core.now(), core.options());
    EXPECT_FALSE(first->begin_hand_over(core.now()));
    ASSERT_TRUE(second->leave_to_others(core.now()));
    ASSERT_TRUE(first->take_token());
    EXPECT_EQ(first->begin_hand_over(core.now()), detail::LeaseState::held);
}

TEST_F(Core, R16_no_release_deletes_keys_that_were_handed_over) {
    const Spec spec = writing("name");
    const LeasePtr lease = core.acquire(spec, 10s);
    ASSERT_EQ(lease->begin_hand_over(core.now()), detail::LeaseState::held);
    core.ask(requests.release(*lease));
    EXPECT_FALSE(core.acquire(spec, 10s));
}

TEST_F(Core, R49_every_release_keeps_the_minimum_time_of_holding) {
    const Spec spec = writing("name");
    const LeasePtr lease = core.acquire(spec, 10s);
    lease->grant->keep_until = core.now() + 5s;
    ASSERT_TRUE(core.ask(requests.release(*spec, lease->grant, /*notifies=*/false))->has_quorum());
    EXPECT_FALSE(core.acquire(spec, 10s));
    world.clock.advance(6s);
    EXPECT_TRUE(core.acquire(spec, 10s));
}

TEST_F(Core, building_a_release_ends_every_lease_of_the_grant) {
    const LeasePtr first = core.acquire(reading("name"), 10s);
    const LeasePtr joined = first->join(first->spec, 10s, core.now(), core.options());
    ASSERT_TRUE(joined && joined->is_valid_at(core.now()));
    static_cast<void>(requests.release(*first));
    for (const LeasePtr& lease : {first, joined}) {
        EXPECT_EQ(lease->state(), detail::LeaseState::lost);
        EXPECT_FALSE(lease->is_valid_at(core.now()));
    }
}

TEST_F(Core, R12_a_lease_that_has_ended_is_not_restored) {
    const LeasePtr released = core.acquire(writing("name"), 10s);
    const LeasePtr expired = core.acquire(writing("other"), 1s);
    ASSERT_TRUE(requests.restore(*released) && requests.restore(*expired));
    released->begin_release(core.now());
    world.clock.advance(1s);
    EXPECT_FALSE(requests.restore(*released));
    EXPECT_FALSE(requests.restore(*expired));
}

// ---- fencing tokens ----------------------------------------------------------------------------------

TEST_F(Core, R52_a_raise_below_the_ceiling_is_refused) {
    const LeasePtr lease = core.acquire(fenced("name"), 10s);
    const std::int64_t ceiling = lease->ceilings()[0];
    begin_change(*lease);
    EXPECT_FALSE(lease->begin_raise(ceiling - 1, core.now()));
    EXPECT_FALSE(lease->begin_raise(ceiling, core.now())) << "that would not bar a late shortening";
    ASSERT_TRUE(core.ask(requests.confirm(*lease))->has_quorum());
    expect_counters(ceiling);
    EXPECT_TRUE(lease->begin_raise(ceiling + 5, core.now()));
    ASSERT_TRUE(core.ask(requests.confirm(*lease))->has_quorum());
    expect_counters(ceiling + 5);
}

TEST_F(Core, R46_a_share_is_refused_while_a_raise_is_pending) {
    const LeasePtr lease = core.acquire(fenced("name"), 10s);
    begin_change(*lease);
    ASSERT_TRUE(lease->begin_raise(lease->ceilings()[0] + 5, core.now()));
    ASSERT_FALSE(requests.share(*lease));
    EXPECT_FALSE(lease->current_spec().has_readers());
    core.ask(requests.confirm(*lease))->confirm_raise();
    EXPECT_TRUE(requests.share(*lease));
}

TEST_F(Core, R63_an_adopter_with_a_will_does_not_keep_the_fencing_tokens_that_it_was_handed) {
    Options options = core.options();
    options.will = std::make_shared<UnopenedWill>();
    const detail::ClockOf clock{world.clock};
    const detail::Requests with_will{clock, options};
    const Spec spec = fenced("name");
    const LeasePtr giver = core.acquire(spec, 10s);
    const detail::Fences handed = giver->grant->fences();
    const auto new_grant = [&] { return detail::make_ref<detail::Grant>(giver->grant->token, 3U); };
    const auto adopt = [&](const detail::Requests& by, const detail::GrantPtr& grant, const RoundPtr& taken) {
        return Lease::first(spec, *core.ask(by.adopt(*spec, grant, 10s, handed, taken.get())), core.now());
    };

    const LeasePtr kept = adopt(requests, new_grant(), nullptr);
    ASSERT_TRUE(kept);
    EXPECT_EQ(kept->fencing_token(0), giver->fencing_token(0)) << "an adopter without a will keeps them";
    EXPECT_FALSE(adopt(with_will, new_grant(), nullptr));

    const detail::GrantPtr grant = new_grant();
    const LeasePtr renumbered = adopt(with_will, grant, core.ask(with_will.take_fences(*spec, grant)));
    ASSERT_TRUE(renumbered);
    EXPECT_GT(renumbered->fencing_token(0), giver->fencing_token(0));
}

// ---- votes -------------------------------------------------------------------------------------------

// Node 1 logs in to the server of node 0, whose old connection still has the request in flight.
TEST_F(Core, R24_one_server_has_one_yes_even_if_it_got_the_request_twice) {
    const LeasePtr lease = core.acquire(writing("name"), 1min);
    world.clock.advance(11s);
    world.erase(2, "name");
    world[0]->round_trip = 20ms;
    world[1]->info.run_id = world[0]->info.run_id;
    world[1]->connect_time = 1ms;
    world.cut(1);
    core.settle();
    const RoundPtr round = ask_to_extend(*lease, 2min);
    round->clear(0);  // so nothing shows that this server was asked
    for (int i = 0; i < 30; ++i) {
        world.clock.advance(1ms);
        core.settle();
    }
    ASSERT_EQ(world.handed_to(0, "extend").size(), 1U);
    ASSERT_EQ(world.handed_to(1, "extend").size(), 1U);
    EXPECT_EQ(round->ballots[1].vote, Vote::granted);
    EXPECT_EQ(round->ballots[0].text, detail::same_server.text);
    EXPECT_FALSE(lease->confirm_extension(*round, core.now()));
}

}  // namespace
}  // namespace redlock::test
