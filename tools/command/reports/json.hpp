// SPDX-License-Identifier: Apache-2.0
// Writes the JSON of the reports.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <redlock/detail/base/json.hpp>
#include <redlock/inspect.hpp>

namespace command::json {

using namespace redlock::detail::json;  // NOLINT(google-build-using-namespace)

/// An array of what text() makes.
[[nodiscard]] std::string texts(std::vector<std::string> all);
/// Joins two objects that are not empty.
[[nodiscard]] std::string merged(std::string first, std::string_view second);

/// The object that inspect and list share.
[[nodiscard]] std::string lock(const std::string& name, const redlock::Inspection& seen);

}  // namespace command::json
