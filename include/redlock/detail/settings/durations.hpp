// SPDX-License-Identifier: Apache-2.0
// Reads times such as 500ms, 1m30s and 2 days.
#pragma once

#include <array>
#include <cctype>
#include <charconv>
#include <chrono>
#include <cmath>
#include <cstddef>
#include <limits>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/uri.hpp"
#include "redlock/detail/settings/input.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

[[nodiscard]] inline std::optional<double> seconds_per(std::string_view unit) {
    constexpr std::array<std::pair<std::string_view, double>, 6> units{{
        {" ms msec msecs millisecond milliseconds ", 0.001},
        {" s sec secs second seconds ", 1},
        {" m min mins minute minutes ", 60},
        {" h hr hrs hour hours ", 3600},
        {" d day days ", 86'400},
        {" w week weeks ", 604'800},
    }};
    if (unit.contains(' ')) return std::nullopt;
    for (const auto& [names, seconds] : units) {
        if (names.contains(joined({" ", unit, " "}))) return seconds;
    }
    return std::nullopt;
}

/// Reads "500ms", "90sec", "1m30s" or "1d". A number alone means seconds, as with flock(1).
[[nodiscard]] inline std::optional<double> seconds_in(std::string_view time) {
    std::string text = lower_case(trimmed(time));
    for (std::size_t at = text.size(); at-- > 1;) {  // 1_000 and 1'000
        const bool precedes_digit = std::isdigit(static_cast<unsigned char>(text[at + 1])) != 0;
        if ((text[at] == '_' || text[at] == '\'') && precedes_digit) text.erase(at, 1);
    }
    double sum = 0;
    double previous_unit = std::numeric_limits<double>::infinity();
    std::string_view rest = text;
    do {
        const bool is_first = rest.size() == text.size();
        if (rest.starts_with('+')) rest.remove_prefix(1);
        double number = 0;
        const auto [end, error] = std::from_chars(rest.data(), rest.data() + rest.size(), number);
        if (error != std::errc{} || !std::isfinite(number) || (!is_first && (sum < 0 || number < 0)))
            return std::nullopt;
        rest = trimmed_front(end);
        if (is_first && rest.empty()) return number;
        const std::string_view name = rest.substr(0, rest.find_first_not_of("abcdefghijklmnopqrstuvwxyz"));
        const auto unit = seconds_per(name);
        if (!unit || *unit >= previous_unit) return std::nullopt;
        previous_unit = *unit;
        sum += number * *unit;
        rest = trimmed_front(rest.substr(name.size()));
    } while (!rest.empty());
    return sum;
}

/// Returns the end of the message for a text that seconds_in() refuses.
[[nodiscard]] inline std::string why_no_time(std::string_view time) {
    return joined({seconds_per(lower_case(trimmed(time))) ? " has a unit, but no number" : " is not a time",
                   "; write it like 500ms, 1.5s, 1m30s, 2h or 1d"});
}

/// Throws std::invalid_argument, which names the source, if the time is negative or more than ten years.
[[nodiscard]] inline std::chrono::milliseconds milliseconds_of(double seconds, std::string_view source = {}) {
    constexpr double longest_s = 10.0 * 365 * 24 * 3600;
    if (!(seconds >= 0 && seconds <= longest_s)) {
        throw std::invalid_argument{
            joined({source, source.empty() ? "" : ": ", "a time is from 0 to ten years, but this one is ",
                    seconds < 0 ? "negative" : "longer"})};
    }
    return std::chrono::round<std::chrono::milliseconds>(std::chrono::duration<double>{seconds});
}

}}}  // namespace redlock::detail::settings
