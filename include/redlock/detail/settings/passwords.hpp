// SPDX-License-Identifier: Apache-2.0
// Reads a password. Quotes, spaces or a newline around it are usually an accident, but the server may have
// been set up with the same accident. So such a password has several readings, and the node decides.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/settings/input.hpp"
#include "redlock/detail/settings/sources.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

using Readings = std::vector<Credentials>;

/// A password as it was found.
struct Secret {
    enum class Kind : std::uint8_t { variable, file, entry };

    Kind kind;
    std::string source;  ///< the variable or entry, and its file
    std::string bytes;
    std::string prefix;  ///< of the names of this login's settings: "" or "sentinel_"

    /// Returns the variable that an environment file sets: `name` is "user" or "password".
    [[nodiscard]] std::string variable(const char* name) const { return variable_of(prefix + name); }
};

/// Looks for the variable only if the text begins like an environment file: notes may follow a password.
[[nodiscard]] inline std::optional<std::string_view> assigned(const Input& input, const std::string& name) {
    std::string_view start = trimmed(input.text);
    return start.starts_with('#') || take_assignment(start) ? input.variable(name) : std::nullopt;
}

/// A program's own password has only one reading.
[[nodiscard]] inline Readings literal_reading(const std::string& user, const Secret& secret) {
    if (secret.bytes.size() > credential_max)
        throw std::invalid_argument{secret.source + " has more than 16384 bytes"};
    if (secret.bytes.contains('\0')) throw std::invalid_argument{secret.source + " contains a NUL byte"};
    if (secret.bytes.empty()) return {};
    return Readings{{unwrapped(user, false), secret.bytes}};
}

/// Returns up to three readings, from the most likely to the most literal; none if there is no password.
[[nodiscard]] inline Readings readings_of(const std::string& given_user, const Secret& secret) {
    if (secret.kind == Secret::Kind::entry) return literal_reading(given_user, secret);
    const bool is_from_file = secret.kind == Secret::Kind::file;
    const std::string& bytes = secret.bytes;
    const Input input{secret.source, decoded(bytes)};
    const auto value = assigned(input, secret.variable("password"));
    if (value && bytes.size() > file_size_max)
        throw std::invalid_argument{input.source + " is larger than 1 MiB"};
    const std::string_view line = value.value_or(first_line(input.text));
    if (line.size() > credential_max) throw input.error(line, "the password has more than 16384 bytes");

    const Input user_input{secret.variable("user"), decoded(given_user)};
    const auto user_value =
        assigned(value && given_user.empty() ? input : user_input, secret.variable("user"));
    const std::string user = unwrapped(user_value.value_or(user_input.text), user_value.has_value());

    Readings readings;
    const auto add = [&readings](const std::string& name, std::string_view password) {
        const auto is_same = [&](const auto& other) {
            return other.user == name && other.password == password;
        };
        if (password.empty() || password.contains('\0') || std::ranges::any_of(readings, is_same)) return;
        readings.push_back({name, std::string{password}});
    };
    add(user, unwrapped(line, value.has_value()));
    add(user, line);
    std::string_view literal = is_from_file ? first_line(bytes) : std::string_view{bytes};
    while (is_from_file && literal.ends_with('\r')) literal.remove_suffix(1);
    // The first line of an environment file may be the secret of another service.
    if (!value || literal.contains(secret.variable("password"))) {
        add(given_user.find_first_of(" \t\r\n") == npos ? given_user : user,
            literal);  // Redis has no such users
    }
    if (readings.empty() && line.contains('\0'))
        throw input.error(line, "this is not text in UTF-8 or UTF-16");
    return readings;
}

/// Returns what to report if a node refuses all readings, or an empty string.
[[nodiscard]] inline std::string likely_cause(const Secret& secret) {
    if (secret.kind == Secret::Kind::entry) {
        const bool is_wrapped = unwrapped(secret.bytes, false) != secret.bytes;
        return is_wrapped ? secret.source + " has quotes or spaces around it, and they count as part of it"
                          : "";
    }
    if (secret.kind == Secret::Kind::variable && secret.bytes.empty()) return {};
    const Input input{secret.source, decoded(secret.bytes)};
    std::string_view line = first_line(input.text);
    const auto at_line = [&](const std::string& cause) {
        return std::string{input.error(line, cause).what()};
    };
    if (const auto value = assigned(input, secret.variable("password"))) {
        line = *value;
        if (unwrapped(line, true).empty()) return at_line(secret.variable("password") + " is empty");
        const bool is_for_shell = !line.starts_with('\'') && line.find_first_of("$`\\") != npos;
        return is_for_shell
                   ? at_line("the value is not expanded as a shell would; put the password in single quotes")
                   : "";
    }
    if (trimmed(line).empty()) return at_line("the line is empty, but the password must be there");
    if (std::string_view rest = line;
        line.starts_with("# ") || (take_assignment(rest) && rest.find_first_not_of('=') != npos)) {
        return at_line(
            "the whole line was used as the password; an environment file must be a regular file that sets " +
            secret.variable("password"));
    }
    if (trimmed(input.text) != trimmed(line)) return at_line("the password must be alone on this line");
    if (unwrapped(line, false) == line) return {};
    return at_line("the password has quotes or spaces around it, and was refused with and without them");
}

}}}  // namespace redlock::detail::settings
