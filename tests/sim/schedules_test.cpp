// SPDX-License-Identifier: Apache-2.0
// Runs many schedules on both simulators and expects no failure. Also runs some schedules that break an
// assumption on purpose.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sim/hooks.hpp"
#include "sim/node.hpp"
#include "sim/relay.hpp"
#include "sim/run.hpp"
#include "sim/story.hpp"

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
    std::uint64_t in_all = 0;         ///< in addition, with the seeds that follow
    std::map<Excuse, int> excused{};  ///< how many of all these schedules use each excuse
};

const std::vector<Amount>& amounts() {
    using enum Excuse;
    // clang-format off
    static const std::vector<Amount> all{
        {Family::plain, Depth::messages, 1400, 18'600, {{abandoned, 838}, {client_crashed, 37},
            {old_data, 55}, {clock_set_back, 3}, {repeated_request, 37}, {late_request, 7},
            {unkillable_request, 2}, {delist_refused, 226}, {delist_lost, 203}, {delist_dropped, 6},
            {adopted_twice, 475}, {counter_lost, 40}}},
        {Family::plain, Depth::streams, 500, 3500, {{abandoned, 68}, {client_crashed, 4}, {old_data, 8},
            {clock_set_back, 2}, {wrong_server, 1}, {delist_refused, 12}, {delist_lost, 25},
            {delist_dropped, 1}, {adopted_twice, 67}, {counter_lost, 6}}},
        {Family::native, Depth::messages, 400, 1600, {{abandoned, 88}, {client_crashed, 5}, {old_data, 3},
            {clock_set_back, 1}, {repeated_request, 7}, {delist_refused, 8}, {delist_lost, 4},
            {adopted_twice, 47}, {counter_lost, 4}}},
        {Family::native, Depth::streams, 100, 400, {{abandoned, 7}, {old_data, 1}, {adopted_twice, 9},
            {counter_lost, 2}}},
        {Family::readers, Depth::messages, 1000, 2000, {{abandoned, 189}, {client_crashed, 6},
            {old_data, 6}, {clock_set_back, 1}, {repeated_request, 7}, {late_request, 1},
            {unkillable_request, 1}, {delist_refused, 30}, {delist_lost, 38}, {adopted_twice, 33},
            {counter_lost, 5}}},
        {Family::readers, Depth::streams, 200, 400, {{abandoned, 20}, {client_crashed, 1}, {old_data, 1},
            {clock_set_back, 1}, {wrong_server, 1}, {delist_lost, 3}, {adopted_twice, 8}, {counter_lost, 1}}},
        {Family::keeping, Depth::messages, 300, 2700, {{old_data, 7}, {delist_refused, 10},
            {delist_lost, 26}}},
        {Family::keeping, Depth::streams, 60, 540, {{old_data, 1}, {delist_refused, 1}, {delist_lost, 11}}},
        {Family::granting, Depth::messages, 300, 2700, {{outage, 85}}},
        {Family::granting, Depth::streams, 60, 540, {{outage, 19}}},
        {Family::fairness, Depth::messages, 200, 2800, {{second_busy_process, 1}}},
        {Family::fairness, Depth::streams, 40, 560, {{second_busy_process, 1}}},
        {Family::clusters, Depth::streams, 100, 400, {{abandoned, 4}, {old_data, 2}, {delist_lost, 1},
            {counter_lost, 5}}},
        {Family::moving, Depth::streams, 100, 0, {{counter_lost, 2}}},
        {Family::network, Depth::streams, 160, 2000, {}},
        {Family::losses, Depth::messages, 200, 2800, {{old_data, 150}}},
        {Family::losses, Depth::streams, 100, 900, {{old_data, 25}}},
        {Family::bundles, Depth::messages, 200, 1800, {{abandoned, 61}, {client_crashed, 2}, {old_data, 3},
            {repeated_request, 2}, {delist_refused, 11}, {delist_lost, 14}, {adopted_twice, 46},
            {counter_lost, 5}}},
        {Family::bundles, Depth::streams, 60, 440, {{abandoned, 9}, {old_data, 2}, {delist_refused, 1},
            {delist_dropped, 1}, {adopted_twice, 7}, {counter_lost, 1}}},
        {Family::large, Depth::messages, 4, 20, {}},
    };
    // clang-format on
    return all;
}

// Each amount is one part, because the doubling of an excuse would not show in a smaller one.
std::vector<Part> parts_of(std::uint64_t Amount::* column) {
    std::vector<Part> parts;
    for (const Amount& amount : amounts()) {
        const std::uint64_t first = column == &Amount::in_all ? 1 + amount.in_gate : 1;
        if (amount.*column > 0) parts.push_back({{amount.family, first, amount.depth}, amount.*column});
    }
    return parts;
}

void expect_all_faults(const Totals& totals, Depth depth) {
    for (std::size_t i = 0; i < Fault::kind_count; ++i) {
        const auto kind = static_cast<Fault::Kind>(i);
        const bool is_foreign =
            depth == Depth::streams ? Fault::is_of_messages(kind) : Fault::is_of_streams(kind);
        const bool is_allowed = kind != Fault::Kind::clock_forward && kind != Fault::Kind::migration &&
                                kind != Fault::Kind::throttle && !Fault::is_of_keeping(kind) && !is_foreign;
        EXPECT_EQ(totals.faults[i] > 0, is_allowed) << to_string(kind);
    }
}

void expect_marks(const Totals& totals, Depth depth) {
    if (!has_assertions) return;
    EXPECT_TRUE(totals.marks.contains("reclaimed"));
    EXPECT_TRUE(totals.marks.contains("ceiling_lifted"));
    EXPECT_EQ(totals.marks.contains("name_moved"), depth == Depth::streams);
}

// Schedules prove nothing unless they do what their family is about.
void expect_substance(const Totals& totals, const Schedule& first) {
    const Redirections& redirected = totals.redirections;
    const ReaderCounts& read = totals.readers;
    EXPECT_GT(first.family == Family::large ? totals.kept : totals.acquired,
              (first.family == Family::granting ? 4 : 1) * totals.schedules);
    switch (first.family) {
        case Family::plain:
            EXPECT_EQ(totals.marks.contains("doubt"), has_assertions);
            return expect_all_faults(totals, first.depth);
        case Family::native:
            EXPECT_GT(std::min(totals.native_deletes, totals.native_refusals), totals.schedules);
            return;
        case Family::clusters:
            EXPECT_GT(std::min({redirected.moved, redirected.asked, redirected.try_again,
                                redirected.zombie_replies}),
                      10U);
            return;
        case Family::readers:
            EXPECT_GT(std::min({read.side_by_side, read.joined, read.followed, read.shares, read.permits}),
                      totals.schedules / 10);
            return;
        case Family::keeping: EXPECT_GT(totals.kept, totals.schedules); return;
        case Family::large: EXPECT_GT(totals.kept, 1000 * totals.schedules); return;
        case Family::granting: EXPECT_TRUE(totals.are_races_decided()); return;
        case Family::fairness: EXPECT_GT(totals.acquired, 20 * totals.schedules); return;
        case Family::network: EXPECT_GT(totals.acquired, 2 * totals.schedules); return;
        case Family::losses:
            EXPECT_EQ(totals.kept, totals.schedules);
            return expect_marks(totals, first.depth);
        case Family::bundles:
            for (const char* const mark : {"bundle", "bundle_refused", "bundle_unknown", "bundle_lost"})
                EXPECT_EQ(totals.marks.contains(mark), has_assertions) << mark;
            return;
        case Family::moving: EXPECT_GT(redirected.strangers, 10U); return;
    }
}

// A part may use an excuse less than twice as often as its share of the table. Small counts vary by more than
// that whenever the library changes its timing, so the limit is at least four standard deviations and three
// uses above the share.
void expect_usual_excuses(const Totals& totals, Schedule first) {
    const Amount& amount = *std::ranges::find_if(amounts(), [&](const Amount& each) {
        return each.family == first.family && each.depth == first.depth;
    });
    const std::uint64_t all = amount.in_gate + amount.in_all;
    first.seed = 1;
    for (const auto& [excuse, seeds] : totals.excused) {
        const int in_table = amount.excused.contains(excuse) ? amount.excused.at(excuse) : 0;
        const double share = in_table * static_cast<double>(totals.schedules) / static_cast<double>(all);
        EXPECT_LT(static_cast<double>(seeds.size()), std::max(2 * share, share + 4 * std::sqrt(share) + 3))
            << "the excuse " << to_string(excuse) << " may hide a new fault. Read the timelines of the seeds "
            << testing::PrintToString(seeds)
            << ". If they are right, update amounts() in this file from\nredlock_simulator "
            << first.arguments() << " --schedules " << all;
    }
}

class Schedules : public testing::TestWithParam<Part> {};

TEST_P(Schedules, hold_their_properties) {
    const auto& [first, count] = GetParam();
    const Totals totals = run_many(first, count);
    ASSERT_FALSE(totals.failure) << story_of(totals);
    EXPECT_TRUE(totals.overlapping.empty());
    expect_substance(totals, first);
    expect_usual_excuses(totals, first);
    for (const Culprit& miss : totals.misses) std::printf("within its rate: %s\n", miss.text().c_str());
}

INSTANTIATE_TEST_SUITE_P(First, Schedules, testing::ValuesIn(parts_of(&Amount::in_gate)), name_of_part);
INSTANTIATE_TEST_SUITE_P(Slow, Schedules, testing::ValuesIn(parts_of(&Amount::in_all)), name_of_part);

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

// The control for the family `losses`: without a quarantine, each kind of loss lets the rival in.
TEST(NoQuarantine, gives_two_holders_after_each_kind_of_loss) {
    using enum Fault::Kind;
    for (const Fault::Kind kind : {crash_lose, evict, roll_back, renamed}) {
        bool has_overlap = false;
        for (std::uint64_t seed = 1; seed <= 200 && !has_overlap; ++seed) {
            Plan plan = plan_of({Family::losses, seed, kind == renamed ? Depth::streams : Depth::messages});
            if (!plan.has(kind)) continue;
            plan.options.restart_quarantine = milliseconds{0};
            plan.broken = Broken::memory;
            plan.checks_safety_alone = true;
            has_overlap = run(plan).overlaps > 0;
        }
        EXPECT_TRUE(has_overlap) << to_string(kind);
    }
}

// Random faults hardly ever take a token from a quorum while several readers use it.
TEST(FlushedNodes, revoke_a_token_for_all_its_readers) {
    std::size_t joined = 0;
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        Plan plan = plan_of({.family = Family::readers, .seed = seed, .broken = Broken::memory});
        plan.client_count = 1;
        plan.worker_count[0] = 4;
        plan.operation_count = 6;
        plan.faults.clear();
        for (int half_ttls = 1; half_ttls <= 4; ++half_ttls) {
            for (std::uint32_t node = 0; node < plan.node_count; ++node) {
                Fault fault{.kind = Fault::Kind::crash_lose, .at = plan.ttl * half_ttls / 2, .node = node};
                fault.flush_in_place();
                plan.faults.push_back(fault);
            }
        }
        const Outcome outcome = run(plan);
        ASSERT_FALSE(outcome.violation) << "seed " << seed << ": " << outcome.violation->what;
        joined += outcome.readers.joined;
    }
    EXPECT_GT(joined, 50U);
}

// ---- faults planted beside an excuse ----------------------------------------------------------------------

// Changes a node's data after each request, and leaves no record of that.
template <class Tamper>
class Plant final : public Hooks {
   public:
    explicit Plant(Tamper tamper) : tamper_{tamper} {}

    Instant delay_of(const Ends& /*ends*/, const Message& /*message*/) override {
        return std::chrono::microseconds{100};
    }
    void fill(std::span<unsigned char> bytes) override {
        for (unsigned char& byte : bytes) byte = static_cast<unsigned char>(random_.next());
    }
    void on_sent(const Ends& /*ends*/, const Message& /*message*/) override {}
    void on_arrived(const Ends& /*ends*/, const Message& /*message*/) override {}
    void on_executed(const Ends& /*ends*/, SimNode& node, ModelRedis::Words words,
                     const ModelReply& /*reply*/) override {
        tamper_(node, words);
    }

   private:
    Tamper tamper_;
    Random random_{0, 0};
};

// Returns the violation in a plain schedule with one node, to which this fault happens again and again.
template <class Tamper>
std::optional<Violation> violation_beside(Fault::Kind kind, std::uint64_t seed, Tamper tamper) {
    Plant plant{tamper};
    Plan plan = plan_of({Family::plain, seed});
    plan.hooks = &plant;
    plan.node_count = 1;
    plan.operation_count = 30;
    plan.is_hot = plan.holds_to_the_end = plan.hands_over = plan.hides_run_ids = plan.ends_with_race = false;
    plan.options.restart_quarantine = plan.ttl_max;
    plan.faults.clear();
    for (std::uint32_t i = 1; i <= (kind == Fault::Kind::duplicate ? 2000 : 1); ++i)
        plan.faults.push_back(
            {.kind = kind, .at = i * Instant{plan.ttl} / 50, .client = i % plan.client_count, .amount = 1});
    return run(plan).violation;
}

TEST(Excuses, do_not_cover_a_key_that_a_release_has_left) {
    for (const auto kind : {Fault::Kind::duplicate, Fault::Kind::crash_undo, Fault::Kind::clock_back}) {
        const auto violation = violation_beside(kind, 2, [](SimNode& node, ModelRedis::Words words) {
            ModelStore& store = node.redis().store();
            if (name_of(words) == "release") store.put("leaked", token_of(words), store.in_ms("600000"));
        });
        ASSERT_TRUE(violation) << to_string(kind);
        EXPECT_TRUE(violation->what.starts_with("node 0 still has leaked")) << violation->what;
    }
}

// Client 2 yields to client 1, and the lock is then idle. Schedules get there too rarely for a replay.
TEST(Excuses, cover_only_a_head_start_that_a_process_without_fencing_waits_out) {
    const auto is_excused = [](bool has_fencing, milliseconds idle) {
        Plan plan = plan_of({Family::readers, 1});
        plan.options.fencing = has_fencing;
        plan.delay = std::chrono::microseconds{100};
        Instant now{0};
        Timeline timeline{false};
        const std::vector<SimNode> nodes;
        History history{plan, now, timeline, nodes};
        Relay relay{plan, now, history};
        relay.release(2);
        relay.take(1);
        relay.release(1);
        now += idle;
        relay.take(2);
        EXPECT_NE(history.violation().has_value(), history.excuses().contains(Excuse::unseen_rival));
        return !history.violation();
    };
    EXPECT_TRUE(is_excused(false, milliseconds{90}));
    EXPECT_FALSE(is_excused(true, milliseconds{90}));
    EXPECT_FALSE(is_excused(false, milliseconds{250}));
}

// ---- the simulator itself ---------------------------------------------------------------------------------

// Returns what a request does wrong on a node that has the key "red" for "ours", and a counter of 1000.
std::string_view counter_fault_of(const std::vector<std::string_view>& request) {
    const Instant now{0};
    SimNode node{0, Pace{0}, now};
    ModelStore& store = node.redis().store();
    store.set_time(node.wall_us());
    store.put("red", "ours", store.in_ms("1000"));
    store.put_counter("red-fence", "1000", "600000", "red");
    EXPECT_NE(node.execute(request).kind, ModelReply::Kind::error);
    return node.counter_fault();
}

// The script trusts the number of a raise.
TEST(Counters, may_not_be_lowered_by_any_request) {
    const std::string extend{redlock::detail::text_of(redlock::detail::extend_script)};
    const auto raise_to = [&](std::string_view number) {
        return counter_fault_of(
            {"EVAL", extend, "2", "red", "red-fence", "ours", "1000", "600000", "1000", number});
    };
    EXPECT_EQ(raise_to("1001"), "");
    EXPECT_EQ(raise_to("999"), "a request has lowered a counter");
    EXPECT_EQ(counter_fault_of({"DEL", "red-fence"}), "a request has lowered a counter");
}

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
