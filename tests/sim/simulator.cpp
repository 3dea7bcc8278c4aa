// SPDX-License-Identifier: Apache-2.0
// The simulator's command line: runs many schedules, or shows one. See `--help`.
#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <limits>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include "sim/run.hpp"

namespace {

using namespace redlock::sim;

constexpr const char* usage = R"(usage: redlock_simulator [option...]

Runs schedules until one violates a property. With --seed alone, it runs one and prints its timeline.

  --family NAME     plain (the default), native, readers, keeping, granting, fairness, losses, bundles, clusters,
                    moving, network or large; "all" mixes all but large, with and without --deep
  --deep            also simulate the connections, byte by byte; clusters, moving and network always do
  --seed N          begin with this seed (1); "fresh" draws one
  --schedules N     run N schedules (20000); deep ones take 5 to 20 times as long, and large ones 500 times
  --seconds N       run schedules for N seconds
  --shrink          with one schedule: take faults, clients and operations out while it still fails the same way
  --mark NAME       list the schedules that reach this REDLOCK_MARK
  --break WHAT      break an assumption of the algorithm: drift, jump (of nodes' clocks) or memory;
                    then exclusion may fail, and the seeds where it does are reported. Not for keeping,
                    granting, fairness, losses, network or large
  --help

docs/internals/correctness.md explains the families and the properties. The exit status is 1 if a property is
violated or no schedule reaches the mark, and 2 if an option is wrong.
)";

struct Command {
    Schedule first;
    bool is_mixed = false;
    bool has_seed = false;
    bool shrinks = false;
    std::optional<std::uint64_t> count;
    std::optional<std::uint64_t> seconds;
    std::string_view mark;

    [[nodiscard]] bool is_one() const { return has_seed && !count && !seconds && !is_mixed && mark.empty(); }
};

[[noreturn]] void leave(const std::string& why) {
    std::fprintf(stderr, "redlock_simulator: %s; see --help\n", why.c_str());
    std::exit(2);
}

/// The whole text must be a number, so that a mistyped seed does not run as a different seed.
std::uint64_t number_of(std::string_view option, std::string_view text) {
    std::uint64_t value = 0;
    const char* end = text.data() + text.size();
    const auto [stop, error] = std::from_chars(text.data(), end, value);
    if (error == std::errc{} && stop == end) return value;
    const char* wanted = error == std::errc::result_out_of_range ? "a number below 2^64" : "a whole number";
    leave(std::string{option} + " needs " + wanted + ", not '" + std::string{text} + "'");
}

template <class Enum>
Enum one_of(std::span<const std::string_view> names, std::string_view option, std::string_view name) {
    const auto found = std::find(names.begin(), names.end(), name);
    if (found != names.end()) return static_cast<Enum>(found - names.begin());
    std::string known;
    for (const std::string_view each : names) known.append(each).append(", ");
    leave(std::string{option} + " is one of " + known + "not '" + std::string{name} + "'");
}

/// Rejects arguments that would run nothing, or the wrong thing, and still report success.
void check(const Command& command) {
    const Schedule& first = command.first;
    if (command.count == 0U || command.seconds == 0U) leave("--schedules and --seconds need at least 1");
    if (const std::uint64_t number = first.seed / Schedule::family_stride; number > 0) {
        const Schedule meant{static_cast<Family>(number < family_names.size() ? number : 0),
                             first.seed % Schedule::family_stride, first.depth};
        leave("a seed has at most 17 digits; you may mean " + meant.arguments());
    }
    if (command.shrinks && !command.is_one()) leave("--shrink needs one schedule: a family and a --seed");
    if (command.is_mixed && first.depth == Depth::streams) leave("--family all includes --deep");
    const bool has_own_faults = first.family == Family::keeping || first.family == Family::granting ||
                                first.family == Family::large || first.family == Family::network ||
                                first.family == Family::fairness || first.family == Family::losses;
    if (first.family == Family::large && first.depth == Depth::streams)
        leave("large schedules have no --deep");
    if (first.broken != Broken::none && (command.is_mixed || has_own_faults))
        leave("--break does not work with keeping, granting, fairness, losses, network and large schedules");
    if (!command.mark.empty() && !has_assertions) leave("--mark needs a build with REDLOCK_ASSERTIONS");
}

/// Returns false if the option is not one that has a value.
bool take_value(Command& command, std::string_view option, const char* next) {
    const auto value = [&] {
        if (next == nullptr) leave(std::string{option} + " needs a value");
        return std::string_view{next};
    };
    if (option == "--family") {
        command.is_mixed = value() == "all";
        if (!command.is_mixed) command.first.family = one_of<Family>(family_names, option, value());
    } else if (option == "--seed") {
        command.first.seed =
            value() == "fresh" ? std::uint64_t{std::random_device{}()} * 1000 : number_of(option, value());
        command.has_seed = true;
    } else if (option == "--schedules") {
        command.count = number_of(option, value());
    } else if (option == "--seconds") {
        command.seconds = number_of(option, value());
    } else if (option == "--break") {
        command.first.broken = one_of<Broken>(broken_names, option, value());
    } else if (option == "--mark") {
        command.mark = value();
    } else {
        return false;
    }
    return true;
}

Command parse(int argc, char** argv) {
    Command command;
    for (int i = 1; i < argc; ++i) {
        const std::string_view option = argv[i];
        if (option == "--help") {
            std::fputs(usage, stdout);
            std::exit(0);
        } else if (option == "--shrink") {
            command.shrinks = true;
        } else if (option == "--deep") {
            command.first.depth = Depth::streams;
        } else if (!take_value(command, option, argv[++i])) {
            leave("unknown option '" + std::string{option} + "'");
        }
    }
    check(command);
    if (is_always_deep(command.first.family)) command.first.depth = Depth::streams;
    return command;
}

// ---- one schedule -----------------------------------------------------------------------------------------

void print(const Plan& plan) {
    std::printf("nodes %u, clients %u, ttl %lld ms, node_timeout %lld ms, fencing %s, quarantine %lld ms\n",
                plan.node_count, plan.client_count, static_cast<long long>(plan.ttl.count()),
                static_cast<long long>(plan.options.node_timeout.count()),
                plan.options.fencing ? "on" : "off", static_cast<long long>(plan.quarantine().count()));
    std::printf("%zu faults, operations %u of each worker, workers", plan.faults.size(),
                plan.operation_count);
    for (std::uint32_t c = 0; c < plan.client_count; ++c) std::printf(" %u", plan.worker_count[c]);
    std::printf(", exclusion is %s\n\n", plan.is_sound() ? "promised" : "not promised");
}

/// Returns true if the schedule passes.
bool run_one(const Schedule& schedule, bool shrinks) {
    Plan plan = plan_of(schedule);
    const Outcome whole = run(schedule);
    if (shrinks && whole.violation) {
        plan = shrink(std::move(plan), whole.violation->property);
    } else if (shrinks && whole.overlaps > 0) {
        plan = Shrinker{std::move(plan), [](const Outcome& o) { return o.overlaps > 0; }}.shrink();
    } else if (shrinks) {
        std::puts("this schedule does not fail, so there is nothing to shrink");
        return true;
    }
    const Outcome outcome = run(plan, true);
    std::printf("%s%s\n", schedule.arguments().c_str(), shrinks ? " --shrink" : "");
    print(plan);
    std::fputs(outcome.timeline.c_str(), stdout);
    std::printf("\n%zu events, %zu acquisitions, %zu overlaps\n", outcome.events, outcome.acquired,
                outcome.overlaps);
    for (const std::string_view mark : outcome.marks) std::printf("mark %s\n", std::string{mark}.c_str());
    for (const Excuse excuse : outcome.excuses) std::printf("excuse %s\n", to_string(excuse).data());
    if (outcome.violation) std::puts(Culprit{schedule, *outcome.violation}.text().c_str());
    return !outcome.violation;
}

// ---- many schedules ---------------------------------------------------------------------------------------

/// Consecutive schedules of one family and depth.
struct Series {
    Schedule next;
    int share = 1;  ///< how many it runs in its turn
    Totals totals{};
    bool has_reached_mark = false;
};

/// The deep schedules are an eighth of the mix, and take about half of its time.
std::vector<Series> series_of(const Command& command) {
    if (!command.is_mixed) return {{command.first}};
    const auto series = [&](Family family, Depth depth, int share) {
        return Series{{family, command.first.seed, depth}, share};
    };
    return {series(Family::plain, Depth::messages, 16),    series(Family::plain, Depth::streams, 2),
            series(Family::native, Depth::messages, 10),   series(Family::native, Depth::streams, 1),
            series(Family::readers, Depth::messages, 16),  series(Family::readers, Depth::streams, 1),
            series(Family::keeping, Depth::messages, 24),  series(Family::keeping, Depth::streams, 2),
            series(Family::granting, Depth::messages, 24), series(Family::granting, Depth::streams, 2),
            series(Family::fairness, Depth::messages, 10), series(Family::fairness, Depth::streams, 1),
            series(Family::clusters, Depth::streams, 1),   series(Family::moving, Depth::streams, 1),
            series(Family::network, Depth::streams, 4),    series(Family::losses, Depth::messages, 3),
            series(Family::losses, Depth::streams, 1),     series(Family::bundles, Depth::messages, 4),
            series(Family::bundles, Depth::streams, 1)};
}

/// Gives each series its turn, until one fails or the command's count or time is reached.
void run_in_turns(const Command& command, std::vector<Series>& all) {
    const auto began = std::chrono::steady_clock::now();
    const auto is_time_up = [&] {
        const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
        return command.seconds && took.count() >= static_cast<double>(*command.seconds);
    };
    auto left = command.count.value_or(command.seconds ? std::numeric_limits<std::uint64_t>::max() : 20'000);
    for (;;) {
        for (auto& [schedule, share, totals, has_reached_mark] : all) {
            for (int i = 0; i < share; ++i, ++schedule.seed) {
                const Outcome outcome = run(schedule);
                totals.add(schedule, outcome);
                if (outcome.marks.contains(command.mark)) {
                    has_reached_mark = true;
                    std::puts(schedule.arguments().c_str());
                }
                if (totals.failure || --left == 0 || is_time_up()) return;
            }
        }
    }
}

void print_seeds(const char* what, const std::vector<std::uint64_t>& seeds) {
    if (seeds.empty()) return;
    std::printf("  %s: %zu schedules", what, seeds.size());
    for (std::size_t i = 0; i < seeds.size() && i < 5; ++i)
        std::printf("%s%" PRIu64, i == 0 ? ", seeds " : ", ", seeds[i]);
    std::printf("\n");
}

void print(const Series& series) {
    const Totals& totals = series.totals;
    std::printf("%-8s %-4s %9zu schedules %11zu events %10zu acquisitions, digest %016" PRIx64 "\n",
                std::string{to_string(series.next.family)}.c_str(),
                series.next.depth == Depth::streams ? "deep" : "", totals.schedules, totals.events,
                totals.acquired, totals.digest);
    print_seeds("expected: two holders at once, because an assumption is broken", totals.overlapping);
    for (const Culprit& miss : totals.misses)
        std::printf("  within %d in a million: %s\n", misses_per_million, miss.text().c_str());
}

void print_excuses(const std::vector<Series>& all) {
    std::printf("%-20s %9s %11s  first use\n", "excuse", "schedules", "per 100,000");
    for (std::size_t i = 0; i < excuse_names.size(); ++i) {
        const auto excuse = static_cast<Excuse>(i);
        std::size_t uses = 0;
        std::size_t schedules = 0;
        std::string first;
        for (const Series& series : all) {
            schedules += series.totals.schedules;
            uses += series.totals.uses_of(excuse);
            if (uses == 0 || !first.empty()) continue;
            Schedule schedule = series.next;
            schedule.seed = series.totals.excused.at(excuse).front();
            first = "  " + schedule.arguments();
        }
        std::printf("%-20s %9zu %11.0f%s\n", excuse_names[i].data(), uses,
                    1e5 * static_cast<double>(uses) / static_cast<double>(schedules), first.c_str());
    }
}

void print_faults(const Totals& totals) {
    std::printf("faults:");
    for (std::size_t i = 0; i < Fault::kind_count; ++i) {
        const std::string name{to_string(static_cast<Fault::Kind>(i))};
        std::printf("%s %s %zu", i == 0 ? "" : ";", name.c_str(), totals.faults[i]);
    }
    std::printf("\n");
}

bool run_series(const Command& command) {
    std::printf("from seed %" PRIu64 ", %s assertions\n", command.first.seed,
                has_assertions ? "with" : "without");
    std::fflush(stdout);
    std::vector<Series> all = series_of(command);
    run_in_turns(command, all);
    for (const Series& series : all) print(series);
    print_excuses(all);
    if (!command.is_mixed) print_faults(all.front().totals);
    for (const Series& series : all) {
        if (!series.totals.failure) continue;
        std::printf("\n%s\n\n", series.totals.failure->text().c_str());
        if (series.next.family != Family::large) run_one(series.totals.failure->schedule, /*shrinks=*/true);
        return false;
    }
    if (!std::all_of(all.begin(), all.end(),
                     [](const Series& each) { return each.totals.are_races_decided(); })) {
        std::puts("too many races are undecided");
        return false;
    }
    const auto has_reached_mark = [](const Series& each) { return each.has_reached_mark; };
    if (command.mark.empty() || std::any_of(all.begin(), all.end(), has_reached_mark)) return true;
    std::puts("no schedule reaches the mark: check its name, or try another family or --deep");
    return false;
}

}  // namespace

int main(int argc, char** argv) {
    const Command command = parse(argc, argv);
    return (command.is_one() ? run_one(command.first, command.shrinks) : run_series(command)) ? 0 : 1;
}
