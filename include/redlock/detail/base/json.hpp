// SPDX-License-Identifier: Apache-2.0
// Writes JSON, for to_json() and the command.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/format.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::json {

/// Control characters become \\uNNNN, so a parser gets the exact text back. A byte that is not UTF-8 becomes
/// the four characters \\xNN.
[[nodiscard]] inline std::string string(std::string_view bytes) {
    std::string json = "\"";
    const auto escape = [&json](unsigned unit) { json += "\\u" + hex_of(unit, 4); };
    while (!bytes.empty()) {
        const auto [code, size, is_valid] = first_character(bytes);
        if (is_valid && is_control(code)) {
            if (code > 0xFFFF) escape(0xD800 + ((code - 0x10000) >> 10U));
            escape(code > 0xFFFF ? 0xDC00 + (code & 0x3FFU) : code);
        } else {
            if (!is_valid || code == '"' || code == '\\') json.push_back('\\');
            json.append(printable(bytes.substr(0, size)));
        }
        bytes.remove_prefix(size);
    }
    return json.append("\"");
}

/// Like string(), but an empty text is null.
[[nodiscard]] inline std::string text(std::string_view bytes) {
    return bytes.empty() ? "null" : string(bytes);
}

[[nodiscard]] inline std::string boolean(bool is_true) { return is_true ? "true" : "false"; }

/// The values that these two take are JSON already.
[[nodiscard]] inline std::string array(const std::vector<std::string>& values) {
    std::string json = "[";
    for (const std::string& value : values) json.append(json.size() > 1 ? "," : "").append(value);
    return json.append("]");
}
[[nodiscard]] inline std::string object(
    std::initializer_list<std::pair<std::string_view, std::string>> members) {
    std::string json = "{";
    for (const auto& [key, value] : members)
        json += joined({json.size() > 1 ? ",\"" : "\"", key, "\":", value});
    return json.append("}");
}

/// Joins two objects that are not empty.
[[nodiscard]] inline std::string merged(std::string_view first, std::string_view second) {
    return joined({first.substr(0, first.size() - 1), ",", second.substr(1)});
}

/// An array of what text() makes.
[[nodiscard]] inline std::string texts(std::vector<std::string> all) {
    for (std::string& one : all) one = text(one);
    return array(all);
}

}}}  // namespace redlock::detail::json
