// SPDX-License-Identifier: Apache-2.0
// Reads the quarantine, the one variable that every constructor obeys.
#pragma once

#include <cctype>
#include <chrono>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/detail/settings/durations.hpp"
#include "redlock/detail/settings/sources.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

[[nodiscard]] inline std::optional<std::chrono::milliseconds> time_in(const Setting& setting) {
    if (setting.text.empty()) return std::nullopt;
    const std::optional<double> seconds = seconds_in(setting.text);
    if (!seconds) throw std::invalid_argument{setting.source + why_no_time(setting.text)};
    return milliseconds_of(*seconds, setting.source);
}

/// A program's ttl is often a number of milliseconds. As seconds, it would block all locks for hours.
[[nodiscard]] inline std::optional<std::chrono::milliseconds> quarantine_in(const Setting& setting) {
    const std::string_view text = trimmed(setting.text);
    const bool has_unit = !text.empty() && std::isalpha(static_cast<unsigned char>(text.back())) != 0;
    if (!has_unit && seconds_in(text) >= 1000)
        throw std::invalid_argument{setting.source + " needs a unit: write ms or s after the number"};
    return time_in(setting);
}

/// Returns the options with REDLOCK_QUARANTINE in place of an unset quarantine.
[[nodiscard]] inline Options with_quarantine_variable(Options options) try {
    if (options.restart_quarantine || !options.ask_nodes || !options.has_environment) return options;
    options.restart_quarantine = quarantine_in(Sources{}["quarantine"]);
    if (options.restart_quarantine > longest_ttl)
        throw std::invalid_argument{"REDLOCK_QUARANTINE must be at most a year"};
    return options;
} catch (const std::invalid_argument& error) {
    throw std::invalid_argument{"redlock: " + printable(words_for(error))};
}

}}}  // namespace redlock::detail::settings
