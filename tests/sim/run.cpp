// SPDX-License-Identifier: Apache-2.0
#include "sim/run.hpp"
#include "sim/large_plan.hpp"

#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/times.hpp"
#include "sim/deep/planner.hpp"
#include "sim/fair_plan.hpp"
#include "sim/grant_plan.hpp"
#include "sim/keep_plan.hpp"
#include "sim/loss_plan.hpp"
#include "sim/network_plan.hpp"
#include "sim/plan.hpp"
#include "sim/race.hpp"
#include "sim/shortening_plan.hpp"
#include "sim/transport.hpp"
#include "sim/world.hpp"

namespace redlock::sim {

namespace {

std::set<std::string_view> marks;  // of the schedule that is running
std::string last_words;            // likewise

void say_last_words(int signal) {
    [[maybe_unused]] const auto written = ::write(STDERR_FILENO, last_words.data(), last_words.size());
    std::signal(signal, SIG_DFL);
    std::raise(signal);
}

Outcome run_world(const Plan& plan, bool with_timeline) {
    return plan.depth == Depth::streams ? run_on_streams(plan, with_timeline)
                                        : World<MessageFloor>{plan, with_timeline}.run();
}

/// Runs a further world of a schedule. Its outcome takes over if it has more to tell.
void go_on(Outcome& outcome, Plan plan, bool with_timeline, const Adapt& adapt) {
    if (adapt) adapt(plan);
    Outcome next = run_world(plan, with_timeline);
    outcome.lasted += next.lasted;
    if (next.violation || next.excuses.contains(Excuse::far_contender)) std::swap(outcome, next);
    outcome.excuses.merge(next.excuses);
}

Plan draw(const Schedule& schedule) {
    if (schedule.family == Family::keeping) return KeepPlanner{schedule}.draw();
    if (schedule.family == Family::large) return LargePlanner{schedule}.draw();
    if (schedule.family == Family::granting) return GrantPlanner{schedule}.draw();
    if (schedule.family == Family::network) return NetworkPlanner{schedule}.draw();
    if (schedule.family == Family::fairness) return FairPlanner{schedule}.draw();
    if (schedule.family == Family::losses) return LossPlanner{schedule}.draw();
    Plan plan = Planner{schedule}.draw();
    return schedule.depth == Depth::streams ? deep::Planner{std::move(plan)}.draw() : plan;
}

}  // namespace

Plan plan_of(const Schedule& schedule) {
    Plan plan = draw(schedule);
    plan.has_log = plan.keeps_defaults() || Random{plan.seed, 8500}.one_in(2);
    return plan;
}

Outcome run(const Plan& plan, bool with_timeline, const Adapt& adapt_further) {
#ifdef REDLOCK_ASSERTIONS
    detail::on_mark = [](const char* name) { marks.insert(name); };
#endif
    marks.clear();
    Outcome outcome = run_world(plan, with_timeline);
    if (!outcome.violation && plan.ends_with_race)
        go_on(outcome, race_after(plan), with_timeline, adapt_further);
    if (!outcome.violation && ShorteningPlanner::follows(plan))
        go_on(outcome, ShorteningPlanner{plan}.draw(), with_timeline, adapt_further);
    outcome.marks = marks;
    return outcome;
}

Outcome run(const Schedule& schedule) {
    last_words = "it happened in the schedule " + schedule.arguments() + "\n";
    const auto on_abort = std::signal(SIGABRT, say_last_words);
    Outcome outcome = run(plan_of(schedule));
    std::signal(SIGABRT, on_abort);
    return outcome;
}

std::string Culprit::text() const {
    const auto at = std::chrono::duration_cast<std::chrono::microseconds>(violation.at);
    return detail::joined({schedule.arguments(), " violates ", to_string(violation.property), " at ",
                           detail::in_ms(at), ": ", violation.what});
}

void Totals::add(const Schedule& schedule, const Outcome& outcome) {
    ++schedules;
    events += outcome.events;
    acquired += outcome.acquired;
    kept += outcome.kept;
    native_deletes += outcome.native_deletes;
    native_refusals += outcome.native_refusals;
    redirections.add(outcome.redirections);
    readers.add(outcome.readers);
    marks.insert(outcome.marks.begin(), outcome.marks.end());
    for (std::size_t i = 0; i < Fault::kind_count; ++i) faults[i] += outcome.faults[i];
    digest = Random{digest + outcome.events, static_cast<std::uint64_t>(outcome.lasted.count())}.next();
    if (outcome.overlaps > 0) overlapping.push_back(schedule.seed);
    for (const Excuse excuse : outcome.excuses) excused[excuse].push_back(schedule.seed);
    if (!outcome.violation) return;
    const Property property = outcome.violation->property;
    const auto is_alike = [&](const Culprit& miss) { return miss.violation.property == property; };
    if (depends_on_chance(property) && is_within_rate(detail::count_if(misses, is_alike) + 1, schedules)) {
        misses.push_back({schedule, *outcome.violation});
    } else {
        failure = {schedule, *outcome.violation};
    }
}

Totals run_many(Schedule first, std::uint64_t count) {
    Totals totals;
    for (Schedule schedule = first; totals.schedules < count && !totals.failure; ++schedule.seed)
        totals.add(schedule, run(schedule));
    return totals;
}

Plan Shrinker::shrink() {
    bool is_smaller = true;
    while (is_smaller) {
        is_smaller = drop_faults();
        for (std::size_t i = plan_.calls.size(); i-- > 0 && plan_.calls.size() > 1;) {
            is_smaller |= try_with(
                [=](Plan& plan) { plan.calls.erase(plan.calls.begin() + static_cast<std::ptrdiff_t>(i)); });
        }
        for (std::size_t i = plan_.loops.size(); i-- > 0 && plan_.loops.size() > 1;) {
            is_smaller |= try_with(
                [=](Plan& plan) { plan.loops.erase(plan.loops.begin() + static_cast<std::ptrdiff_t>(i)); });
        }
        for (std::uint32_t c = 0; c < plan_.client_count; ++c) {
            is_smaller |= plan_.worker_count[c] > 0 && try_with([=](Plan& plan) { --plan.worker_count[c]; });
        }
        is_smaller |= plan_.operation_count > 1 && try_with([](Plan& plan) { --plan.operation_count; });
        is_smaller |= plan_.tail_percent > 0 && try_with([](Plan& plan) { plan.tail_percent = 0; });
        is_smaller |= plan_.options.notify && plan_.calls.empty() &&
                      try_with([](Plan& plan) { plan.options.notify = false; });
        is_smaller |= has_drift() && try_with([](Plan& plan) {
                          plan.node_ppm.fill(0);
                          plan.client_ppm.fill(0);
                          plan.slew_ppm.fill(0);
                      });
    }
    return plan_;
}

bool Shrinker::drop_faults() {
    bool has_dropped = false;
    for (std::size_t size = std::max<std::size_t>(plan_.faults.size(), 1); size > 0; size /= 2) {
        for (std::size_t at = 0; at < plan_.faults.size();) {
            const std::size_t end = std::min(at + size, plan_.faults.size());
            const bool is_gone = try_with([=](Plan& plan) {
                plan.faults.erase(plan.faults.begin() + static_cast<std::ptrdiff_t>(at),
                                  plan.faults.begin() + static_cast<std::ptrdiff_t>(end));
            });
            if (!is_gone) at = end;
            has_dropped = has_dropped || is_gone;
        }
    }
    return has_dropped;
}

bool Shrinker::has_drift() const {
    const auto is_off = [](std::int64_t ppm) { return ppm != 0; };
    return std::any_of(plan_.node_ppm.begin(), plan_.node_ppm.end(), is_off) ||
           std::any_of(plan_.client_ppm.begin(), plan_.client_ppm.end(), is_off) ||
           std::any_of(plan_.slew_ppm.begin(), plan_.slew_ppm.end(), is_off);
}

bool Shrinker::try_with(const std::function<void(Plan&)>& change) {
    Plan smaller = plan_;
    change(smaller);
    if (!still_fails_(run(smaller))) return false;
    plan_ = std::move(smaller);
    return true;
}

Plan shrink(Plan plan, Property property) {
    return Shrinker{
        std::move(plan),
        [=](const Outcome& outcome) { return outcome.violation && outcome.violation->property == property; }}
        .shrink();
}

}  // namespace redlock::sim
