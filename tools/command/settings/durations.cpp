// SPDX-License-Identifier: Apache-2.0
// Reads times such as 500ms, 1m30s and 2 days.
#include <array>
#include <cctype>
#include <cmath>
#include <cstdlib>
#include <limits>
#include <sstream>
#include <stdexcept>
#include <utility>

#include <redlock/detail/api/shown_uri.hpp>

#include "settings/input.hpp"
#include "settings/settings.hpp"

namespace command {
namespace {

std::optional<double> seconds_per(std::string_view unit) {
    constexpr std::array<std::pair<std::string_view, double>, 6> units{{
        {" ms msec msecs millisecond milliseconds ", 0.001},
        {" s sec secs second seconds ", 1},
        {" m min mins minute minutes ", 60},
        {" h hr hrs hour hours ", 3600},
        {" d day days ", 86'400},
        {" w week weeks ", 604'800},
    }};
    if (unit.find(' ') != npos) return std::nullopt;
    for (const auto& [names, seconds] : units) {
        if (names.find(redlock::detail::joined({" ", unit, " "})) != npos) return seconds;
    }
    return std::nullopt;
}

}  // namespace

std::optional<double> seconds_in(std::string_view time) {
    std::string text{trimmed(time)};
    redlock::detail::to_lower(text);
    for (std::size_t at = text.size(); at-- > 1;) {  // 1_000 and 1'000
        const bool precedes_digit = std::isdigit(static_cast<unsigned char>(text[at + 1])) != 0;
        if ((text[at] == '_' || text[at] == '\'') && precedes_digit) text.erase(at, 1);
    }
    if (const auto one = seconds_per(text)) return one;
    double sum = 0;
    double previous_unit = std::numeric_limits<double>::infinity();
    std::string_view rest = text;
    do {
        const bool is_first = rest.size() == text.size();
        char* end = nullptr;
        const double number = std::strtod(rest.data(), &end);
        if (end == rest.data() || !std::isfinite(number) || (!is_first && (sum < 0 || number < 0)))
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

std::chrono::milliseconds milliseconds_of(double seconds, std::string_view flag) {
    constexpr double longest_s = 10.0 * 365 * 24 * 3600;
    if (!(seconds >= 0 && seconds <= longest_s)) {
        std::ostringstream text;
        text << flag << (flag.empty() ? "" : ": ") << "a time is from 0 to ten years, not " << seconds
             << " s";
        throw std::invalid_argument{text.str()};
    }
    return std::chrono::round<std::chrono::milliseconds>(std::chrono::duration<double>{seconds});
}

}  // namespace command
