// SPDX-License-Identifier: Apache-2.0
// Tests what the core refuses at run time. Each test makes a mistake that the code around the core could
// make.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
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

struct Core : testing::Test {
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
    // The same for a renewal, which stays open.
    RoundPtr ask_to_renew(Lease& lease, std::chrono::milliseconds ttl) {
        lease.renewal = {ttl, core.now() + 1h};
        detail::Extension renewal{std::nullopt, core.now(), {core.now() + 1s}};
        EXPECT_EQ(lease.begin_extension(renewal, core.now(), core.options()), detail::ChangeStart::begun);
        RoundPtr round = core.ask(requests.extend(lease));
        lease.end_change(/*resumes_next=*/false);
        return round;
    }
    // Returns the votes on a share, which the lease has not seen yet. The change is still in progress.
    RoundPtr ask_to_share(Lease& lease) {
        begin_change(lease);
        return core.ask(requests.share(lease).value());
    }

    // Returns the grant that another client would make for the lease's token.
    static detail::GrantPtr grant_like(const Lease& lease) {
        return detail::make_ref<detail::Grant>(lease.grant->token, 3U);
    }
    LeasePtr adopt(const Lease& giver, const detail::Fences& handed = {}) {
        const RoundPtr round = core.ask(requests.adopt(*giver.spec, grant_like(giver), 10s, handed, nullptr));
        EXPECT_TRUE(round->has_quorum());
        return Lease::first(giver.spec, *round, core.now());
    }
    LeasePtr join(Lease& lease) { return lease.join(lease.spec, {10s, core.options()}, core.now()); }
    LeasePtr pass_on(Lease& lease) { return lease.pass_on(lease.spec, {10s, core.options()}, core.now()); }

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
    const auto end = core.now() + detail::validity_of(10s, core.options());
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

TEST_F(Core, an_acquire_takes_at_least_one_fencing_token) {
    const Spec spec = fenced("name");
    const RoundPtr round = core.ask(requests.acquire(*spec, core.new_grant(), 10s, /*numbers=*/0));
    const LeasePtr lease = Lease::first(spec, *round, core.now());
    ASSERT_TRUE(lease);
    expect_counters(static_cast<std::int64_t>(lease->fencing_token(0)));
}

TEST_F(Core, an_adopter_needs_one_fencing_token_for_each_counter) {
    const LeasePtr giver = core.acquire(fenced("name"), 10s);
    for (std::size_t i = 0; i < 3; ++i)
        world[i]->says = [](const Request& /*any*/) { return ModelReply::number(1); };
    const std::int64_t fence = giver->ceilings()[0];
    EXPECT_FALSE(adopt(*giver));
    EXPECT_TRUE(adopt(*giver, detail::Fences(1, fence)));
}

TEST_F(Core, an_adopter_does_not_get_the_fencing_tokens_that_another_has_taken) {
    const Spec spec = fenced("name");
    const LeasePtr giver = core.acquire(spec, 10s);
    const detail::GrantPtr taker = grant_like(*giver);
    const RoundPtr taken = core.ask(requests.take_fences(*spec, taker));
    const auto adopt_as = [&](const detail::GrantPtr& grant) {
        return Lease::first(spec, *core.ask(requests.adopt(*spec, grant, 10s, {}, taken.get())), core.now());
    };
    EXPECT_FALSE(adopt_as(grant_like(*giver)));
    EXPECT_TRUE(adopt_as(taker));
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

TEST_F(Core, R33_an_extension_that_the_lease_has_not_begun_prolongs_nothing) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    world.clock.advance(1s);
    const RoundPtr round = core.ask(requests.extend(*lease));
    ASSERT_TRUE(round->has_quorum());
    EXPECT_FALSE(lease->confirm_extension(*round, core.now()));
}

TEST_F(Core, R10_an_extension_counts_from_its_begin_even_if_it_is_built_later) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    begin_extension(*lease, 20s);
    world.clock.advance(1s);
    ASSERT_TRUE(lease->confirm_extension(*core.ask(requests.extend(*lease)), core.now()));
    EXPECT_LT(lease->remaining(core.now()), 19s);
}

TEST_F(Core, R9_only_an_extension_that_does_not_shorten_may_repeat) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    EXPECT_TRUE(ask_to_extend(*lease, 20s)->stamp.may_repeat);
    EXPECT_FALSE(ask_to_extend(*lease, 2s)->stamp.may_repeat);
}

TEST_F(Core, R76_an_extension_with_an_earlier_end_closes_the_renewal) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    const RoundPtr renewal = ask_to_renew(*lease, 30s);
    ASSERT_TRUE(renewal->has_quorum() && lease->has_open_renewal(core.now()));
    begin_extension(*lease, 20s);
    EXPECT_FALSE(lease->has_open_renewal(core.now()));
    EXPECT_FALSE(lease->confirm_extension(*renewal, core.now()));
}

TEST_F(Core, R76_a_renewal_is_open_only_within_the_validity) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    ask_to_renew(*lease, 30s);
    EXPECT_TRUE(lease->has_open_renewal(lease->valid_until() + -1ns));
    EXPECT_FALSE(lease->has_open_renewal(lease->valid_until()));
}

TEST_F(Core, R33_a_change_begins_only_within_the_validity_and_after_the_previous_one) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    const detail::Change change{core.now() + 1h};
    EXPECT_EQ(lease->begin_change(change, lease->valid_until()), detail::ChangeStart::over);
    begin_extension(*lease, 20s);
    EXPECT_EQ(lease->begin_change(change, core.now()), detail::ChangeStart::busy);
}

TEST_F(Core, R48_a_reader_follows_a_renewal_only_as_far_as_a_quorum_has_proved) {
    const LeasePtr first = core.acquire(reading("name"), 10s);
    const LeasePtr follower = first->join(first->spec, {10s, core.options()}, core.now());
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

// Two readers of one token. The first has extended it to a minute, and the follower renews for 20 s.
struct CoreFollower : Core {
    CoreFollower() {
        follower->renewal = {20s, core.now() + 1h};
        EXPECT_TRUE(first->confirm_extension(*ask_to_extend(*first, 1min), core.now()));
    }

    const LeasePtr first = core.acquire(reading("name"), 10s);
    const LeasePtr follower = join(*first);
    const detail::TimePoint end = follower->valid_until();
};

TEST_F(CoreFollower, R48_gets_no_more_than_its_own_renewal_would_give) {
    follower->follow_renewal(core.now(), core.options());
    EXPECT_EQ(follower->remaining(core.now()), detail::validity_of(20s, core.options()));
}

TEST_F(CoreFollower, R48_stays_expired) {
    follower->follow_renewal(end, core.options());
    EXPECT_EQ(follower->valid_until(), end);
}

TEST_F(CoreFollower, R48_follows_nothing_during_its_own_extension) {
    begin_extension(*follower, 2s);
    follower->follow_renewal(core.now(), core.options());
    EXPECT_LT(follower->remaining(core.now()), 2s);
}

TEST_F(CoreFollower, R48_restores_the_keys_for_as_long_as_any_reader_needs_them) {
    const RoundPtr restore = core.round_of(requests.restore(*follower).value());
    EXPECT_GT(restore->stamp.ttl, first->remaining(core.now()));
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
    EXPECT_FALSE(lease->pass_on(writing("other"), {10s, core.options()}, core.now()));
    EXPECT_FALSE(lease->pass_on(fenced("name"), {10s, core.options()}, core.now()));
    EXPECT_TRUE(lease->pass_on(writing("name"), {10s, core.options()}, core.now()));
}

TEST_F(Core, R38_a_lease_is_passed_on_once) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    EXPECT_TRUE(pass_on(*lease));
    EXPECT_FALSE(pass_on(*lease));
}

TEST_F(Core, R38_a_lease_is_not_passed_on_while_its_renewal_is_open) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    ask_to_renew(*lease, 30s);
    EXPECT_FALSE(pass_on(*lease));
    lease->close_renewal();
    EXPECT_TRUE(pass_on(*lease));
}

TEST_F(Core, R38_neither_a_reader_nor_an_adopter_passes_its_lease_on) {
    EXPECT_FALSE(pass_on(*core.acquire(reading("other"), 10s)));
    EXPECT_FALSE(pass_on(*adopt(*core.acquire(writing("name"), 10s))));
}

TEST_F(Core, R48_nobody_joins_an_adopter) { EXPECT_FALSE(join(*adopt(*core.acquire(reading("name"), 10s)))); }

TEST_F(Core, R48_a_reader_with_at_least_neither_joins_nor_is_joined) {
    const Spec lasting = reading("name");
    lasting->at_least = 1s;
    EXPECT_FALSE(core.acquire(reading("name"), 10s)->join(lasting, {10s, core.options()}, core.now()));
    EXPECT_FALSE(core.acquire(lasting, 10s)->join(reading("name"), {10s, core.options()}, core.now()));
}

TEST_F(Core, R48_the_last_reader_has_nobody_to_leave_its_token_to) {
    const LeasePtr first = core.acquire(reading("name"), 10s);
    const LeasePtr joined = join(*first);
    EXPECT_FALSE(joined->take_token());
    EXPECT_TRUE(first->leave_to_others(core.now()));
    EXPECT_FALSE(joined->leave_to_others(core.now()));
    EXPECT_TRUE(joined->take_token());
}

TEST_F(Core, R48_only_a_reader_of_the_same_name_joins) {
    const LeasePtr lease = core.acquire(reading("name"), 10s);
    EXPECT_FALSE(lease->join(reading("other"), {10s, core.options()}, core.now()));
    EXPECT_FALSE(lease->join(writing("name"), {10s, core.options()}, core.now()));
    EXPECT_TRUE(lease->join(reading("name"), {10s, core.options()}, core.now()));
}

TEST_F(Core, R48_a_token_is_not_handed_over_while_other_readers_use_it) {
    const Spec spec = reading("name");
    const LeasePtr first = core.acquire(spec, 10s);
    const LeasePtr second = first->join(spec, {10s, core.options()}, core.now());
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
    const LeasePtr joined = first->join(first->spec, {10s, core.options()}, core.now());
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

TEST_F(Core, R12_a_restore_allows_for_a_fast_clock) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    const RoundPtr restore = core.round_of(requests.restore(*lease).value());
    EXPECT_GT(restore->stamp.ttl, lease->remaining(core.now()) + 50ms);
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

TEST_F(Core, R52_a_raise_needs_a_valid_lease_with_fencing_and_a_number_in_range) {
    const LeasePtr lease = core.acquire(fenced("name"), 10s);
    const LeasePtr unfenced = core.acquire(writing("other"), 10s);
    begin_change(*lease);
    begin_change(*unfenced);
    constexpr auto largest = static_cast<std::int64_t>(fencing_token_max);
    EXPECT_FALSE(unfenced->begin_raise(largest, core.now()));
    EXPECT_FALSE(lease->begin_raise(largest, lease->valid_until()));
    EXPECT_FALSE(lease->begin_raise(largest + 1, core.now()));
    EXPECT_TRUE(lease->begin_raise(largest, core.now()));
}

TEST_F(Core, R52_a_raise_keeps_its_number_and_stays_pending_until_a_quorum_has_it) {
    const LeasePtr lease = core.acquire(fenced("name"), 10s);
    const std::int64_t ceiling = lease->ceilings()[0];
    begin_change(*lease);
    ASSERT_TRUE(lease->begin_raise(ceiling + 5, core.now()));
    ASSERT_TRUE(lease->begin_raise(ceiling + 9, core.now()));
    for (const std::size_t i : {0U, 1U}) world.erase(i, "name");
    core.ask(requests.confirm(*lease))->confirm_raise();
    EXPECT_EQ(lease->grant->ceiling.pending(), ceiling + 5);
    EXPECT_EQ(lease->ceilings()[0], ceiling);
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
    const detail::HighestFence highest{options.fence_ttl};
    const detail::Requests with_will{clock, options, highest};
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

// ---- shares ------------------------------------------------------------------------------------------

TEST_F(Core, R46_a_share_begins_and_counts_only_within_the_validity) {
    const LeasePtr lease = core.acquire(fenced("name"), 10s);
    const LeasePtr expired = core.acquire(fenced("other"), 1s);
    begin_change(*expired);
    world.clock.advance(1s);
    EXPECT_FALSE(requests.share(*expired));
    const RoundPtr round = ask_to_share(*lease);
    EXPECT_FALSE(lease->confirm_share(*round, lease->valid_until()));
    EXPECT_TRUE(lease->confirm_share(*round, core.now()));
}

TEST_F(Core, R46_nothing_else_changes_the_keys_during_a_share) {
    const LeasePtr lease = core.acquire(fenced("name"), 10s);
    ask_to_renew(*lease, 30s);
    ask_to_share(*lease);
    EXPECT_FALSE(lease->has_open_renewal(core.now()));
    EXPECT_FALSE(requests.restore(*lease));
    EXPECT_FALSE(requests.share(*lease));
    EXPECT_FALSE(lease->begin_raise(lease->ceilings()[0] + 5, core.now()));
    EXPECT_FALSE(lease->begin_hand_over(core.now()));
}

TEST_F(Core, R46_only_its_own_votes_confirm_a_share) {
    const Spec spec = fenced("name");
    const RoundPtr granted = ask_for(spec);
    const LeasePtr lease = Lease::first(spec, *granted, core.now());
    const RoundPtr round = ask_to_share(*lease);
    EXPECT_FALSE(lease->confirm_share(*granted, core.now()));
    EXPECT_TRUE(lease->confirm_share(*round, core.now()));
}

TEST_F(Core, R46_a_share_that_ends_unconfirmed_loses_the_lock) {
    const LeasePtr lease = core.acquire(fenced("name"), 10s);
    ask_to_share(*lease);
    EXPECT_TRUE(lease->end_change(/*resumes_next=*/false));
    EXPECT_EQ(lease->state(), detail::LeaseState::lost);
}

TEST_F(Core, R35_a_node_whose_clock_has_jumped_does_not_confirm_a_share) {
    const LeasePtr lease = core.acquire(fenced("name"), 10s);
    world[0]->clock_ahead = 2s;
    world.clock.advance(2s);
    const RoundPtr round = ask_to_share(*lease);
    EXPECT_EQ(round->ballots[0].vote, Vote::refused);
    EXPECT_EQ(round->ballots[1].vote, Vote::granted);
}

// ---- votes -------------------------------------------------------------------------------------------

TEST_F(Core, a_question_sets_no_keys) {
    const RoundPtr round = core.ask(detail::acquire_command(*writing("name"), Token::parse("token"), 10s));
    EXPECT_FALSE(round->has_quorum());
    EXPECT_EQ(world.count_holding("name"), 0U);
}

TEST_F(Core, R58_an_unidentified_server_gets_no_new_keys) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    world.erase(0, "name");
    world[0]->info.is_identified = false;
    world.cut(0);
    core.settle();
    world.clock.advance(1s);
    EXPECT_EQ(ask_for(writing("other"))->ballots[0].vote, Vote::quarantined);
    EXPECT_EQ(core.ask(requests.restore(*lease).value())->ballots[0].vote, Vote::quarantined);
    EXPECT_EQ(world.count_locks(0), 0U);
}

TEST_F(Core, R76_a_yes_to_an_extension_is_withdrawn_if_the_clock_jumps_before_the_quorum) {
    const LeasePtr lease = core.acquire(writing("name"), 10s);
    world.erase(2, "name");
    world.hang(1);
    const RoundPtr round = ask_to_extend(*lease, 20s);
    ASSERT_EQ(round->ballots[0].vote, Vote::granted);
    world[0]->clock_ahead = 2s;
    core.ask(detail::time_command());
    world.resume(1);
    core.settle();
    ASSERT_EQ(round->ballots[1].vote, Vote::granted);
    EXPECT_FALSE(lease->confirm_extension(*round, core.now()));
}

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
