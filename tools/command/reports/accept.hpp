// SPDX-License-Identifier: Apache-2.0
// redlock check --accept: turns the warnings that an operator has weighed into notes.
#pragma once

#include <set>
#include <string>
#include <vector>

#include <redlock/check.hpp>

namespace command {

using Codes = std::set<redlock::Finding::Code>;

/// Each list has codes, separated by commas or spaces. Throws std::invalid_argument for an unknown code, and
/// for that of an error that is never a warning.
[[nodiscard]] Codes codes_to_accept(const std::vector<std::string>& lists);

/// Turns the warnings with these codes into notes, and returns their codes, each once. If a setting may not
/// be able to end another warning, its remedy names the flag.
[[nodiscard]] std::vector<std::string> accept_warnings(const Codes& codes, redlock::CheckReport& report);

}  // namespace command
