// SPDX-License-Identifier: Apache-2.0
// Runs one schedule with some edits switched on, and checks safety alone. Only run.py calls it.
#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "boundary/switches.hpp"
#include "sim/run.hpp"

namespace redlock::sim {
namespace {

/// After a jump of a clock, or a loss without a quarantine, only a timely repair keeps a second holder out.
void leave_out_faults(Plan& plan) {
    std::erase_if(plan.faults, [](const Fault& fault) { return fault.kind == Fault::Kind::clock_forward; });
    if (plan.has_quarantine()) return;
    if (plan.family == Family::keeping) {
        plan.options.restart_quarantine = plan.ttl;
    } else {
        std::erase_if(plan.faults, [](const Fault& fault) { return fault.loses_data(); });
    }
}

/// For the whole schedule, the first node's addresses lead to another node's server.
void share_a_server(Plan& plan) {
    if (plan.node_count < 3 || plan.hides_run_ids) return;  // no client could tell the servers apart
    plan.faults.push_back({.kind = Fault::Kind::moved, .lasts = 4 * plan.ttl_max});
}

/// The arguments are the family, the seed, and then options and the names of edits.
int simulate(int argc, char** argv) {
    const std::vector<std::string_view> words(argv + 1, argv + argc);
    const auto has = [&](std::string_view option) { return std::ranges::count(words, option) > 0; };
    if (words.size() < 2 || std::ranges::count(family_names, words[0]) == 0) return 2;
    Schedule schedule{static_cast<Family>(std::ranges::find(family_names, words[0]) - family_names.begin()),
                      std::strtoull(argv[2], nullptr, 10)};
    if (has("--deep")) schedule.depth = Depth::streams;

    boundary::start(schedule.entropy());
    for (const std::string_view name : std::span{words}.subspan(2)) boundary::switch_on(name);
    const auto adapt = [&](Plan& world) {
        world.checks_safety_alone = true;
        if (!has("--all-faults")) leave_out_faults(world);
    };
    Plan plan = plan_of(schedule);
    adapt(plan);
    if (has("--same-server")) share_a_server(plan);
    if (has("--hand-overs")) plan.hands_over = true;
    if (has("--short-counters")) plan.options.fence_ttl = std::chrono::seconds{1};

    const Outcome outcome = run(plan, has("--timeline"), adapt);
    std::printf("%slocks %zu\n", outcome.timeline.c_str(), outcome.acquired);
    for (const Excuse excuse : outcome.excuses) std::printf("excuse %s\n", to_string(excuse).data());
    if (const auto& violation = outcome.violation) {
        std::printf("%s %s: %s\n", is_of_safety(violation->property) ? "violates" : "unfinished",
                    to_string(violation->property).data(), violation->what.c_str());
    }
    return 0;
}

}  // namespace
}  // namespace redlock::sim

int main(int argc, char** argv) { return redlock::sim::simulate(argc, argv); }
