// SPDX-License-Identifier: Apache-2.0
// Parses the replies to INFO and CONFIG GET.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "redlock/detail/base/fields.hpp"
#include "redlock/detail/base/format.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns the value of the line "name:value", or an empty string.
[[nodiscard]] inline std::string_view info_field(std::string_view info, std::string_view name) noexcept {
    for (std::size_t at = info.find(name); at != std::string_view::npos; at = info.find(name, at + 1)) {
        const std::size_t begin = at + name.size();
        if ((at != 0 && info[at - 1] != '\n') || begin >= info.size() || info[begin] != ':') continue;
        return info.substr(begin + 1, info.find_first_of("\r\n", begin) - begin - 1);
    }
    return {};
}

/// Returns "standalone", "cluster" or "sentinel". Valkey uses a different field name.
[[nodiscard]] inline std::string_view mode_of(std::string_view info) noexcept {
    const std::string_view mode = info_field(info, "redis_mode");
    return mode.empty() ? info_field(info, "server_mode") : mode;
}

[[nodiscard]] inline bool is_at_least(std::string_view version, std::uint64_t major,
                                      std::uint64_t minor) noexcept {
    const std::size_t dot = version.find('.');
    if (dot == std::string_view::npos) return false;
    const std::string_view rest = version.substr(dot + 1);
    std::uint64_t first = 0;
    std::uint64_t second = 0;
    if (!read_number(version.substr(0, dot), first) || !read_number(rest.substr(0, rest.find('.')), second))
        return false;
    return first > major || (first == major && second >= minor);
}

/// Reads INFO replication. A server that reports no role counts as a master.
[[nodiscard]] inline bool is_master(std::string_view info) noexcept {
    const std::string_view role = info_field(info, "role");
    return role.empty() || role == "master";
}

/// Returns an ID for the server's last promotion from INFO replication, or an empty string. A promotion sets
/// a new master_replid and second_repl_offset. Attaching the first replica or freeing the replication backlog
/// also changes master_replid, but resets that offset to -1.
[[nodiscard]] inline std::string_view promotion_of(std::string_view info) noexcept {
    const std::string_view offset = info_field(info, "second_repl_offset");
    return offset.empty() || offset == "-1" ? std::string_view{} : info_field(info, "master_replid");
}

/// Returns the value in the reply to CONFIG GET, such as "appendfsync\nalways\n", or an empty string.
[[nodiscard]] inline std::string_view config_value(std::string_view reply) noexcept {
    take_field(reply, '\n');
    return take_field(reply, '\n');
}

}}}  // namespace redlock::detail
