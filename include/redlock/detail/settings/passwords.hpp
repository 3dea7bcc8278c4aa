// SPDX-License-Identifier: Apache-2.0
// Reads a password. It is literal, apart from the syntax of a file and a final line end.
#pragma once

#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>

#include "redlock/detail/settings/files.hpp"
#include "redlock/detail/settings/input.hpp"
#include "redlock/detail/settings/sources.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

struct FoundLogin {
    Credentials credentials;
    std::string hint{};  ///< see Wording::Login
};

inline void check_credential(const std::string& source, std::string_view text) {
    if (text.size() > credential_max) throw std::invalid_argument{source + " has more than 16384 bytes"};
    if (text.contains('\0')) throw std::invalid_argument{source + " contains a NUL byte"};
}

/// A blank variable counts as unset. A program's own password keeps even its line end.
[[nodiscard]] inline std::string password_in(const Setting& setting) {
    std::string text = setting.is_entry() || !is_blank(setting.text) ? setting.text : "";
    for (const char end : {'\n', '\r'}) {
        if (!setting.is_entry() && text.ends_with(end)) text.pop_back();
    }
    check_credential(setting.source, text);
    return text;
}

/// Says what is odd about a password that is the first line of a file. `variable` would set it.
[[nodiscard]] inline std::string hint_on_first_line(std::string_view text, const std::string& variable) {
    std::string_view line = first_line(text);
    if (trimmed(line).empty()) return "the line is empty, but the password must be there";
    const bool is_alone = trimmed(text) == trimmed(line);
    if (line.starts_with("# ") || (take_assignment(line) && line.find_first_not_of('=') != npos)) {
        return "the whole line was used as the password; an environment file must be a regular file that "
               "sets " +
               variable;
    }
    return is_alone ? "" : "the password must be alone on this line";
}

/// Reads the first line, or an environment file. `prefix` is that of the login's settings.
[[nodiscard]] inline FoundLogin login_in_file(const Setting& file, const std::string& prefix,
                                              std::string user) {
    const Input input = read_file(file, !is_regular_file(file.text));
    const std::string variable = variable_of(prefix + "password");
    std::string_view start = trimmed(input.text);  // other notes may follow a password
    const auto value =
        start.starts_with('#') || take_assignment(start) ? input.variable(variable) : std::nullopt;
    const std::string_view line = value.value_or(first_line(input.text));
    const std::string password = value ? unwrapped(line, true) : std::string{line};
    if (line.size() > credential_max) throw input.error(line, "the password has more than 16384 bytes");
    if (line.contains('\0')) throw input.error(line, not_text);
    std::string hint;
    if (!value) {
        hint = hint_on_first_line(input.text, variable);
    } else if (password.empty()) {
        hint = variable + " is empty";
    } else if (!line.starts_with('\'') && line.find_first_of("$`\\") != npos) {
        hint = "the value is not expanded as a shell would; put the password in single quotes";
    }
    if (value && user.empty())
        user = unwrapped(input.variable(variable_of(prefix + "user")).value_or(""), true);
    return {{password.empty() ? "" : user, password}, hint.empty() ? "" : input.error(line, hint).what()};
}

}}}  // namespace redlock::detail::settings
