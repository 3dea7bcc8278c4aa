// SPDX-License-Identifier: Apache-2.0
#include "reports/json.hpp"

#include <redlock/detail/base/format.hpp>

#include "reports/holder.hpp"

namespace command::json {
namespace {

std::string escaped(char32_t code) {
    if (code > 0xFFFF) return escaped(0xD800 + ((code - 0x10000) >> 10U)) + escaped(0xDC00 + (code & 0x3FFU));
    std::string escape = "\\u";
    for (const unsigned shift : {12U, 8U, 4U, 0U})
        escape.push_back("0123456789abcdef"[(code >> shift) & 0xFU]);
    return escape;
}

}  // namespace

std::string text(std::string_view bytes) {
    if (bytes.empty()) return "null";
    std::string json = "\"";
    while (!bytes.empty()) {
        const auto first = redlock::detail::first_character(bytes);
        if (first.is_valid && redlock::detail::is_control(first.code)) {
            json.append(escaped(first.code));
        } else {
            if (!first.is_valid || first.code == '"' || first.code == '\\') json.push_back('\\');
            json.append(redlock::detail::printable(bytes.substr(0, first.size)));
        }
        bytes.remove_prefix(first.size);
    }
    return json.append("\"");
}

std::string texts(std::vector<std::string> all) {
    for (std::string& one : all) one = text(one);
    return array(all);
}

std::string boolean(bool is_true) { return is_true ? "true" : "false"; }

std::string array(const std::vector<std::string>& values) {
    std::string json = "[";
    for (const std::string& value : values) json.append(json.size() > 1 ? "," : "").append(value);
    return json.append("]");
}

std::string object(std::initializer_list<std::pair<std::string_view, std::string>> members) {
    std::string json = "{";
    for (const auto& [key, value] : members) {
        json.append(json.size() > 1 ? ",\"" : "\"").append(key).append("\":").append(value);
    }
    return json.append("}");
}

std::string merged(std::string first, std::string_view second) {
    first.back() = ',';
    first.append(second.substr(1));
    return first;
}

std::string lock(const std::string& name, const redlock::Inspection& seen) {
    const bool expires = !seen.holder.empty() && seen.remaining != redlock::forever;
    const auto since = held_since(seen);
    return object({{"name", text(name)},
                   {"state", text(to_string(seen.state))},
                   {"holder", text(seen.holder)},
                   {"owner", text(seen.owner)},
                   {"readers", std::to_string(seen.readers)},
                   {"votes", std::to_string(votes_for(seen, seen.holder))},
                   {"remaining_ms", expires ? std::to_string(seen.remaining.count()) : "null"},
                   {"since_us", since ? std::to_string(since->time_since_epoch().count()) : "null"},
                   {"reader_owners", texts(seen.reader_owners)}});
}

}  // namespace command::json
