// SPDX-License-Identifier: Apache-2.0
// Where a setting comes from: a flag of the command, or else the variable that is named after that flag.
#pragma once

#include <unistd.h>

#include <array>
#include <cstdlib>
#include <functional>
#include <map>
#include <stdexcept>
#include <string>
#include <string_view>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/settings/input.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

/// The settings that have a variable.
inline constexpr auto names_with_variable = std::to_array<std::string_view>(
    {"nodes", "nodes_file", "user", "password", "password_file", "sentinel_user", "sentinel_password",
     "sentinel_password_file", "ca", "cert", "key", "server_name", "quarantine", "fence_ttl", "fence_suffix",
     "queue_suffix", "meta_prefix"});

[[nodiscard]] inline std::string variable_of(std::string_view name) {
    std::string upper = "REDLOCK_";
    for (const char c : name) upper.push_back(c == '_' ? c : static_cast<char>(c - 'a' + 'A'));
    return upper;
}

/// Returns an empty string if the variable is not set, or if the program has more rights than whoever set it.
[[nodiscard]] inline std::string variable(const std::string& name) {
#ifdef __linux__
    const char* const value = ::secure_getenv(name.c_str());
#else
    const char* const value = ::issetugid() != 0 ? nullptr : std::getenv(name.c_str());
#endif
    return value != nullptr ? value : "";
}

/// If variable() hides one of the usual variables, returns a text that says so. Otherwise it is empty.
[[nodiscard]] inline std::string ignored_variable() {
    for (const char* name : {"REDLOCK_NODES", "REDLOCK_NODES_FILE", "REDLOCK_PASSWORD",
                             "REDLOCK_PASSWORD_FILE", "REDLOCK_QUARANTINE"}) {
        const char* const value = std::getenv(name);
        if (value == nullptr || *value == '\0' || !variable(name).empty()) continue;
        return joined({name,
                       " is ignored, because a program with setuid, setgid or file capabilities reads no "
                       "variable"});
    }
    return {};
}

/// The value of one flag or variable.
struct Setting {
    std::string source;  ///< "--password-file" or "REDLOCK_PASSWORD_FILE"
    std::string text;

    [[nodiscard]] bool is_flag() const noexcept { return source.starts_with('-'); }
    /// An empty variable counts as unset.
    [[nodiscard]] bool is_set() const noexcept { return is_flag() || !text.empty(); }
};

/// The flags and the environment. A program has no flags.
struct Sources {
    std::map<std::string, std::string, std::less<>> flags{};

    /// Returns the flag's value, or else that of its variable, unchanged.
    [[nodiscard]] Setting raw(std::string_view flag) const {
        if (const auto given = flags.find(flag); given != flags.end()) return {given->first, given->second};
        std::string name = "REDLOCK";
        for (const char c : flag.substr(1)) name.push_back(c == '-' ? '_' : static_cast<char>(c - 'a' + 'A'));
        return {name, variable(name)};
    }

    /// Like raw(), without the quotes and line ends that an environment file may leave in a variable.
    [[nodiscard]] Setting operator[](std::string_view flag) const {
        Setting setting = raw(flag);
        if (setting.is_flag()) return setting;
        setting.text = unwrapped(setting.text, /*is_assigned=*/false);
        // The other variable may be the password, which a later message would show.
        const std::size_t other = setting.text.find("REDLOCK_");
        if (other != npos && setting.text.find('=', other) != npos) {
            throw std::invalid_argument{setting.source +
                                        " contains an assignment; set each variable by itself"};
        }
        return setting;
    }
};

}}}  // namespace redlock::detail::settings
