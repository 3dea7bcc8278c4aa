// SPDX-License-Identifier: Apache-2.0
// What a test prints if a schedule fails.
#pragma once

#include <string>

#include "sim/run.hpp"

namespace redlock::sim {

/// Returns the failure and the timeline of its shrunk schedule, or an empty string if there is none.
[[nodiscard]] inline std::string story_of(const Totals& totals) {
    if (!totals.failure) return {};
    const auto& [schedule, violation] = *totals.failure;
    return "redlock_simulator " + totals.failure->text() + "\nWith --shrink it prints:\n" +
           run(shrink(plan_of(schedule), violation.property), true).timeline;
}

}  // namespace redlock::sim
