// SPDX-License-Identifier: Apache-2.0
// Checks the entries for Settings::from(), and reads those that have no variable. Any value may be a password
// in the wrong place, and so may a name. So no message shows one.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/uri.hpp"
#include "redlock/detail/platform/ip_address.hpp"
#include "redlock/detail/platform/socket_path.hpp"
#include "redlock/detail/settings/input.hpp"
#include "redlock/detail/settings/sources.hpp"
#include "redlock/endpoint.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

inline constexpr auto names_without_variable =
    std::to_array<std::string_view>({"host", "port", "db", "tls", "owner", "environment"});

[[nodiscard]] inline bool is_one_of(std::string_view word, std::initializer_list<std::string_view> words) {
    return std::ranges::count(words, word) != 0;
}

/// Returns nothing if the setting is not set.
[[nodiscard]] inline std::optional<bool> switch_in(const Setting& setting) {
    if (!setting.is_set()) return std::nullopt;
    const std::string word = lower_case(setting.text);
    if (is_one_of(word, {"yes", "true", "on", "1"})) return true;
    if (is_one_of(word, {"no", "false", "off", "0"})) return false;
    throw std::invalid_argument{setting.source + " must be yes or no"};
}

/// `position` counts from 1.
inline void check_name(std::string_view name, std::size_t position) {
    if (std::ranges::count(names_without_variable, name) + std::ranges::count(names_with_variable, name) != 0)
        return;
    std::string text = joined({"setting number ", position, " has an unknown name; the names are"});
    for (const std::string_view known : names_without_variable) text.append(" ").append(known).append(",");
    for (const std::string_view known : names_with_variable) text.append(" ").append(known).append(",");
    text.pop_back();
    throw std::invalid_argument{text};
}

inline constexpr auto parts_of_address =
    std::to_array<std::string_view>({"nodes", "nodes_file", "host", "port", "db"});

/// A missing part of an address must never lead to another server or database.
inline void check_address(const Sources& sources) {
    const bool is_socket = sources["host"].text.starts_with('/');
    for (const std::string_view name : parts_of_address) {
        if (sources.has(name) && is_blank(sources.raw(name).text) && !(name == "port" && is_socket))
            throw std::invalid_argument{sources.given_as(name) + " is empty"};
    }
    for (const std::string_view name : {"host", "port", "db"}) {
        if (!sources.has(name)) continue;
        if (sources.has("nodes") || sources.has("nodes_file")) {
            throw std::invalid_argument{
                joined({sources.given_as(name), " cannot stand beside ",
                        sources.has("nodes") ? "nodes" : "nodes_file", "; put it into the URIs"})};
        }
        if (!sources.has("host"))
            throw std::invalid_argument{sources.given_as(name) + " needs the setting host"};
    }
}

/// `entries` have a `name` and a `value`.
template <class Entries>
[[nodiscard]] Sources sources_of(const Entries& entries) {
    Sources sources;
    for (const auto& [name, value] : entries) {
        check_name(name, sources.given.size() + 1);
        if (!sources.given.emplace(name, value).second)
            throw std::invalid_argument{sources.given_as(name) + " is given twice"};
    }
    check_address(sources);
    // An empty user or password means none. Any other empty value leaves the matter to the variable.
    std::erase_if(sources.given, [](const auto& entry) {
        return is_blank(entry.second) && !entry.first.ends_with("user") && !entry.first.ends_with("password");
    });
    sources.has_environment = switch_in(sources["environment"]).value_or(true);
    return sources;
}

[[nodiscard]] inline std::uint64_t number_in(const Setting& setting, std::uint64_t least,
                                             std::uint64_t most) {
    std::uint64_t number = 0;
    if (read_number(setting.text, number) && number >= least && number <= most) return number;
    throw std::invalid_argument{joined({setting.source, " is not a number from ", least, " to ", most})};
}

[[nodiscard]] inline Endpoint node_at_socket(const Setting& path, std::uint64_t db) {
    if (path.text.size() > longest_socket_path || path.text.contains('\0'))
        throw std::invalid_argument{joined({path.source, " is not the path of a socket, which has at most ",
                                            longest_socket_path, " bytes"})};
    std::string uri = "unix:///";
    for (const char c : path.text.substr(1)) uri += "%" + hex_of(static_cast<unsigned char>(c), 2);
    return joined({uri, "?db=", db});
}

/// Returns the node that `host`, `port`, `db` and `tls` describe. The host may be "name:port".
[[nodiscard]] inline Endpoints node_at_host(const Sources& sources) {
    const Setting host = sources["host"];
    const std::uint64_t db = sources.has("db") ? number_in(sources["db"], 0, 1'000'000) : 0;
    const bool uses_tls = switch_in(sources["tls"]).value_or(false);
    if (host.text.starts_with('/')) {
        if (uses_tls) throw std::invalid_argument{"the setting tls is yes, but the setting host is a socket"};
        return {node_at_socket(host, db)};
    }
    if (host.text.contains("://"))
        throw std::invalid_argument{host.source + " is a URI; use the setting nodes for that"};
    const bool is_bare_ipv6 = !host.text.starts_with('[') && std::ranges::count(host.text, ':') > 1;
    std::string address = is_bare_ipv6 ? "[" + host.text + "]" : host.text;
    if (sources.has("port")) {
        if (!address.ends_with(']') && address.contains(':'))
            throw std::invalid_argument{host.source + " has a ':', but the setting port is given too"};
        address += joined({":", number_in(sources["port"], 1, 65'535)});
    }
    try {
        constexpr std::size_t longest = 300;  // a name has at most 253 bytes
        const bool has_stray_port = is_bare_ipv6 && !is_ip_address(host.text.substr(0, host.text.find('%')));
        if (!has_stray_port && address.size() <= longest && address.find_first_of("@/") == npos)
            return {Endpoint{joined({uses_tls ? "rediss://" : "redis://", address, "/", db})}};
    } catch (const std::invalid_argument&) {  // its text speaks of a URI
    }
    throw std::invalid_argument{host.source +
                                " is not one host name, IP address or absolute path of a socket"};
}

}}}  // namespace redlock::detail::settings
