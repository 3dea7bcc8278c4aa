// SPDX-License-Identifier: Apache-2.0
// Where a setting comes from: a flag of the command, or else the variable that is named after that flag.
#pragma once

#include <unistd.h>
#ifdef __linux__
#include <sys/auxv.h>
#endif

#include <cstdlib>
#include <functional>
#include <map>
#include <stdexcept>
#include <string>
#include <string_view>

#include "redlock/detail/settings/input.hpp"

namespace redlock { inline namespace v0_6 { namespace detail::settings {

/// Returns true if the program has more rights than whoever set its variables: it is setuid or setgid, or its
/// file has capabilities.
[[nodiscard]] inline bool is_privileged() noexcept {
#ifdef __linux__
    return ::getauxval(AT_SECURE) != 0;
#else
    return ::issetugid() != 0;
#endif
}

/// Returns an empty string if the variable is not set, or must not be trusted.
[[nodiscard]] inline std::string variable(const std::string& name) {
    const char* const value = is_privileged() ? nullptr : std::getenv(name.c_str());
    return value != nullptr ? value : "";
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
