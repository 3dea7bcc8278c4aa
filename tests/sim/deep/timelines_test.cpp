// SPDX-License-Identifier: Apache-2.0
// Compares each connection scenario with its timeline in timelines/. After a change that is meant to alter
// the timelines, run this test with REDLOCK_UPDATE_TIMELINES=1 to rewrite them, and review the diff.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string>

#include "sim/deep/scenarios.hpp"
#include "sim/run.hpp"
#include "support/places.hpp"

namespace redlock::sim::deep {
namespace {

/// Returns the scenario's description, followed by its timeline up to `until`.
std::string timeline_of(const scenarios::Scenario& scenario) {
    const Outcome outcome = run(scenario.plan(), true);
    EXPECT_FALSE(outcome.violation) << outcome.timeline;
    std::string text{scenario.about.substr(1)};
    text.push_back('\n');
    std::istringstream lines{outcome.timeline};
    for (std::string line; std::getline(lines, line);) {
        if (std::stod(line) > static_cast<double>(scenario.until.count())) break;
        text.append(line).push_back('\n');
    }
    return text;
}

class DeepTimelines : public testing::TestWithParam<scenarios::Scenario> {};

TEST_P(DeepTimelines, match_the_recorded_files) {
    const std::string timeline = timeline_of(GetParam());
    const auto path = redlock::test::project_folder() / "tests/sim/deep/timelines" /
                      (std::string{GetParam().name} + ".txt");
    if (std::getenv("REDLOCK_UPDATE_TIMELINES") != nullptr) {
        std::ofstream{path, std::ios::binary} << timeline;
    }
    std::ifstream file{path, std::ios::binary};
    const std::string expected{std::istreambuf_iterator<char>{file}, {}};
    EXPECT_EQ(expected, timeline) << path;
}

INSTANTIATE_TEST_SUITE_P(Each, DeepTimelines, testing::ValuesIn(scenarios::all),
                         [](const auto& scenario) { return std::string{scenario.param.name}; });

}  // namespace
}  // namespace redlock::sim::deep
