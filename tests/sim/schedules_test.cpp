// SPDX-License-Identifier: Apache-2.0
// Runs many schedules on both simulators and expects no failure. Also runs some schedules that break an
// assumption on purpose.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <string>
#include <vector>

#include "sim/run.hpp"
#include "sim/story.hpp"
#include "support/seed.hpp"

namespace {

using namespace redlock::sim;

// ---- many schedules, in parts so that they run side by side -----------------------------------------------

struct Part {
    Schedule first;
    std::uint64_t count = 0;
};

std::string name_of_part(const testing::TestParamInfo<Part>& which) {
    const auto& [first, count] = which.param;
    return std::to_string(count) + (first.depth == Depth::streams ? "_deep_" : "_") +
           std::string{to_string(first.family)} + "_from_" + std::to_string(first.seed);
}

struct Amount {
    Family family{};
    Depth depth{};
    std::uint64_t in_gate = 0;
    std::uint64_t in_all = 0;   ///< in addition, with the seeds that follow
    std::uint64_t in_long = 0;  ///< in addition, with fresh seeds
};

constexpr std::array<Amount, 16> amounts{{{Family::plain, Depth::messages, 2000, 18'000, 2'000'000},
                                          {Family::plain, Depth::streams, 500, 3500, 200'000},
                                          {Family::native, Depth::messages, 400, 1600, 100'000},
                                          {Family::native, Depth::streams, 100, 400, 20'000},
                                          {Family::readers, Depth::messages, 1000, 2000, 2'000'000},
                                          {Family::readers, Depth::streams, 200, 400, 80'000},
                                          {Family::keeping, Depth::messages, 300, 2700, 1'000'000},
                                          {Family::keeping, Depth::streams, 60, 540, 30'000},
                                          {Family::granting, Depth::messages, 300, 2700, 1'000'000},
                                          {Family::granting, Depth::streams, 60, 540, 30'000},
                                          {Family::fairness, Depth::messages, 200, 2800, 300'000},
                                          {Family::fairness, Depth::streams, 40, 560, 20'000},
                                          {Family::clusters, Depth::streams, 100, 400, 20'000},
                                          {Family::moving, Depth::streams, 100, 0, 20'000},
                                          {Family::network, Depth::streams, 160, 2000, 200'000},
                                          {Family::large, Depth::messages, 4, 20, 500}}};

// Cuts one column of the amounts into parts of at most `most` schedules. A deep one counts as five.
std::vector<Part> parts_of(std::uint64_t Amount::*column, std::uint64_t most) {
    std::vector<Part> parts;
    for (const Amount& amount : amounts) {
        const std::uint64_t first = column == &Amount::in_all ? 1 + amount.in_gate : 1;
        const std::uint64_t size = amount.depth == Depth::streams ? most / 5 : most;
        for (std::uint64_t done = 0; done < amount.*column; done += size)
            parts.push_back(
                {{amount.family, first + done, amount.depth}, std::min(size, amount.*column - done)});
    }
    return parts;
}

void expect_all_faults(const Totals& totals, Depth depth) {
    for (std::size_t i = 0; i < Fault::kind_count; ++i) {
        const auto kind = static_cast<Fault::Kind>(i);
        const bool is_foreign =
            depth == Depth::streams ? Fault::is_of_messages(kind) : Fault::is_of_streams(kind);
        const bool is_allowed = kind != Fault::Kind::clock_forward && kind != Fault::Kind::migration &&
                                kind != Fault::Kind::throttle && !is_foreign;
        EXPECT_EQ(totals.faults[i] > 0, is_allowed) << to_string(kind);
    }
}

// Schedules prove nothing unless they do what their family is about.
void expect_substance(const Totals& totals, const Schedule& first) {
    const Redirections& redirected = totals.redirections;
    const ReaderCounts& read = totals.readers;
    EXPECT_GT(first.family == Family::large ? totals.kept : totals.acquired,
              (first.family == Family::granting ? 4 : 1) * totals.schedules);
    switch (first.family) {
        case Family::plain: return expect_all_faults(totals, first.depth);
        case Family::native:
            EXPECT_GT(std::min(totals.native_deletes, totals.native_refusals), totals.schedules);
            return;
        case Family::clusters:
            EXPECT_GT(std::min({redirected.moved, redirected.asked, redirected.try_again,
                                redirected.zombie_replies}),
                      10U);
            return;
        case Family::readers:
            EXPECT_GT(std::min({read.side_by_side, read.joined, read.shares, read.permits}),
                      totals.schedules / 10);
            return;
        case Family::keeping: EXPECT_GT(totals.kept, totals.schedules); return;
        case Family::large: EXPECT_GT(totals.kept, 1000 * totals.schedules); return;
        case Family::granting: EXPECT_TRUE(totals.are_races_decided()); return;
        case Family::fairness: EXPECT_GT(totals.acquired, 20 * totals.schedules); return;
        case Family::network: EXPECT_GT(totals.acquired, 2 * totals.schedules); return;
        case Family::moving: EXPECT_GT(redirected.strangers, 10U); return;
    }
}

void expect_no_failure(const Schedule& first, std::uint64_t count) {
    const Totals totals = run_many(first, count);
    ASSERT_FALSE(totals.failure) << story_of(totals);
    EXPECT_TRUE(totals.overlapping.empty());
    expect_substance(totals, first);
    for (const Culprit& miss : totals.misses) std::printf("within its rate: %s\n", miss.text().c_str());
}

class Schedules : public testing::TestWithParam<Part> {};

TEST_P(Schedules, hold_their_properties) { expect_no_failure(GetParam().first, GetParam().count); }

INSTANTIATE_TEST_SUITE_P(First, Schedules, testing::ValuesIn(parts_of(&Amount::in_gate, 2500)), name_of_part);
INSTANTIATE_TEST_SUITE_P(Slow, Schedules, testing::ValuesIn(parts_of(&Amount::in_all, 3000)), name_of_part);

class SchedulesLong : public testing::TestWithParam<Part> {};

// The seeds differ in every run. To repeat one, set REDLOCK_SIM_SEED to what it has printed.
TEST_P(SchedulesLong, hold_their_properties) {
    auto [first, count] = GetParam();
    const std::uint64_t fresh = redlock::test::seed_from("REDLOCK_SIM_SEED");
    std::printf("REDLOCK_SIM_SEED=%s\n", std::to_string(fresh).c_str());
    first.seed += fresh;
    expect_no_failure(first, count);
}

INSTANTIATE_TEST_SUITE_P(Fresh, SchedulesLong, testing::ValuesIn(parts_of(&Amount::in_long, 125'000)),
                         name_of_part);

// ---- assumptions broken on purpose ------------------------------------------------------------------------

class BrokenAssumption : public testing::TestWithParam<Part> {};

TEST_P(BrokenAssumption, violates_only_mutual_exclusion) {
    const Totals totals = run_many(GetParam().first, GetParam().count);
    EXPECT_FALSE(totals.overlapping.empty()) << "the exclusion check should have found overlapping leases";
    EXPECT_FALSE(totals.failure) << story_of(totals);
}

auto each_assumption(std::uint64_t seed, std::uint64_t count) {
    const auto part = [=](Broken broken) {
        return Part{{Family::plain, seed, Depth::messages, broken}, count};
    };
    return testing::Values(part(Broken::drift), part(Broken::jump), part(Broken::memory));
}

std::string name_of_assumption(const testing::TestParamInfo<Part>& which) {
    return std::string{to_string(which.param.first.broken)};
}

INSTANTIATE_TEST_SUITE_P(First, BrokenAssumption, each_assumption(1, 600), name_of_assumption);
INSTANTIATE_TEST_SUITE_P(Slow, BrokenAssumption, each_assumption(601, 2400), name_of_assumption);

// ---- the simulator itself ---------------------------------------------------------------------------------

// Returns the totals of so many schedules, the last few of which violate the property.
Totals with_violations(Property property, std::size_t violations, std::size_t schedules) {
    Totals totals;
    totals.schedules = schedules - violations;
    Outcome outcome;
    outcome.violation = Violation{property, Instant{0}, "planted"};
    for (std::size_t i = 0; i < violations; ++i) totals.add({}, outcome);
    return totals;
}

TEST(Rates, a_property_that_depends_on_chance_may_be_missed_at_its_rate) {
    EXPECT_TRUE(with_violations(Property::one_wins, 1, 1).failure);
    EXPECT_FALSE(with_violations(Property::one_wins, 1, 300).failure);
    EXPECT_TRUE(with_violations(Property::one_wins, 2, 300).failure);
    EXPECT_EQ(with_violations(Property::never_worse, 10, 1'000'000).misses.size(), 10U);
    EXPECT_TRUE(with_violations(Property::never_worse, 25, 1'000'000).failure);
}

TEST(Rates, safety_and_kept_allow_no_violation) {
    for (const Property property : {Property::exclusion, Property::fencing, Property::few_permits,
                                    Property::loss_reported, Property::only_ours, Property::kept}) {
        EXPECT_TRUE(with_violations(property, 1, 1'000'000'000).failure) << to_string(property);
    }
}

class Simulator : public testing::TestWithParam<Depth> {};

TEST_P(Simulator, gives_the_same_timeline_for_the_same_seed) {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        const Plan plan = plan_of({Family::plain, seed, GetParam()});
        const Outcome once = run(plan, true);
        const Outcome again = run(plan, true);
        EXPECT_EQ(once.timeline, again.timeline);
        EXPECT_FALSE(once.timeline.empty());
        EXPECT_EQ(run(plan, false).events, once.events) << "recording a timeline must not change the run";
    }
}

TEST_P(Simulator, makes_a_failing_schedule_smaller) {
    Schedule schedule{Family::plain, 1, GetParam(), Broken::memory};
    while (run(schedule).overlaps == 0) ASSERT_LT(++schedule.seed, 1000U);
    const Plan plan = plan_of(schedule);
    const Plan smaller = Shrinker{plan, [](const Outcome& outcome) { return outcome.overlaps > 0; }}.shrink();
    EXPECT_GT(run(smaller).overlaps, 0U);
    EXPECT_LT(smaller.faults.size(), plan.faults.size());
    EXPECT_TRUE(smaller.may_forget()) << "shrinking must keep the fault that causes the failure";
}

INSTANTIATE_TEST_SUITE_P(OfBoth, Simulator, testing::Values(Depth::messages, Depth::streams),
                         [](const auto& which) {
                             return which.param == Depth::streams ? "streams" : "messages";
                         });

}  // namespace
