// SPDX-License-Identifier: Apache-2.0
// Finds misspelt variables. They count as unset, which may turn a safeguard off.
#pragma once

#include <vector>

#include <redlock/check.hpp>

namespace command {

/// Returns a note for each variable whose name is close to one that we read. No note has a value.
[[nodiscard]] std::vector<redlock::Finding> misspelt_variables();

}  // namespace command
