// SPDX-License-Identifier: Apache-2.0
// Writes the JSON of the reports.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <redlock/inspect.hpp>

namespace command::json {

/// A string, or null if the text is empty. Control characters become \uNNNN, so a parser gets the exact text
/// back. A byte that is not UTF-8 becomes the four characters \xNN.
[[nodiscard]] std::string text(std::string_view bytes);
/// An array of such strings.
[[nodiscard]] std::string texts(std::vector<std::string> all);
[[nodiscard]] std::string boolean(bool is_true);

/// The values that these take are JSON already.
[[nodiscard]] std::string array(const std::vector<std::string>& values);
[[nodiscard]] std::string object(std::initializer_list<std::pair<std::string_view, std::string>> members);
/// Joins two objects that are not empty.
[[nodiscard]] std::string merged(std::string first, std::string_view second);

/// The object that inspect and list share.
[[nodiscard]] std::string lock(const std::string& name, const redlock::Inspection& seen);

}  // namespace command::json
