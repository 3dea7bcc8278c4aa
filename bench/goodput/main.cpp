// SPDX-License-Identifier: Apache-2.0
// Measures goodput against the offered load, for bench/goodput.sh. Prints one line of JSON for each load of
// each setting.
#include <algorithm>
#include <cstddef>
#include <exception>
#include <iostream>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "../optimised.hpp"
#include "open_loop.hpp"
#include "setting.hpp"
#include "support/cluster.hpp"
#include "support/delay_proxy.hpp"

namespace redlock::bench {
namespace {

constexpr std::size_t node_count = 5;

struct Plan {
    std::vector<Setting> settings = all_settings();
    std::vector<double> loads{0.1, 0.2, 0.5, 1, 2, 5, 10};  // in capacities
};

Plan plan_of(std::span<char*> arguments) {
    Plan plan;
    for (std::size_t i = 0; i < arguments.size(); ++i) {
        const std::string argument = arguments[i];
        if (argument == "--quick") {
            plan.loads = {0.1, 1, 10};
        } else if (argument == "--only" && i + 1 < arguments.size()) {
            const std::string_view part = arguments[++i];
            std::erase_if(plan.settings, [&](const Setting& setting) {
                return setting.name != part && !setting.name.starts_with(std::string{part} + '/') &&
                       !setting.name.ends_with('/' + std::string{part});
            });
        } else {
            throw std::invalid_argument("the options are --quick and --only SETTING, not " + argument);
        }
    }
    if (plan.settings.empty()) {
        throw std::invalid_argument(
            "--only takes lock, readers or permits; or 0.2ms, 2ms or 60ms; or both, as in permits/2ms");
    }
    return plan;
}

std::string p99_of(std::vector<double> waits) {
    std::ranges::sort(waits);
    return waits.empty() ? "null" : std::to_string(quantile(waits, 0.99));
}

void print(const Setting& setting, double load, const Tally& tally) {
    std::cout << R"({"setting": ")" << setting.name << R"(", "load": )" << load;
    const auto field = [](const char* name, const auto& value) {
        std::cout << ", \"" << name << "\": " << value;
    };
    field("capacity_per_s", setting.capacity_per_s());
    field("holders", setting.holders());
    field("hold_s", Seconds{setting.hold()}.count());
    field("window_s", Seconds{setting.window()}.count());
    field("grants", tally.granted_waits_ms.size());
    field("granted_p99_ms", p99_of(tally.granted_waits_ms));
    field("all_p99_ms", p99_of(tally.all_waits_ms));
    field("most_holders", tally.most_holders);
    field("latest_start_ms", tally.latest_start_ms);
    field("errors", '{');
    const char* separator = "";
    for (const auto& [code, count] : tally.errors) {
        std::cout << separator << '"' << to_string(code) << "\": " << count;
        separator = ", ";
    }
    std::cout << "}}\n" << std::flush;
}

void measure(const Plan& plan) {
    for (const Setting& setting : plan.settings) {
        std::cerr << "Measuring " << setting.name << '\n';
        const test::Cluster nodes{node_count};
        const test::DelayProxy proxy{nodes.uris(), setting.round_trip / 2};
        for (const double load : plan.loads) {
            // Each load has its own name, so that no key of an earlier one is in its way.
            const std::string resource = "goodput/" + std::to_string(load);
            print(setting, load,
                  OpenLoop::run(setting, load * setting.capacity_per_s(), proxy.uris(), resource));
        }
    }
}

}  // namespace
}  // namespace redlock::bench

int main(int argc, char** argv) try {
    redlock::bench::exit_unless_optimised("redlock_bench_goodput");
    redlock::bench::measure(redlock::bench::plan_of({argv + 1, argv + argc}));
    return 0;
} catch (const std::exception& failure) {
    std::cerr << "redlock_bench_goodput: " << failure.what() << '\n';
    return 1;
}
