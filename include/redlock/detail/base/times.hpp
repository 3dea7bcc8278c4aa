// SPDX-License-Identifier: Apache-2.0
// Formats durations for messages.
#pragma once

#include <array>
#include <charconv>
#include <chrono>
#include <string>

#include "redlock/detail/base/format.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Unlike std::format, this adds nothing to the time that a file takes to compile.
[[nodiscard]] inline std::string with_decimals(double number, int decimals) {
    std::array<char, 32> text{};
    return {text.data(),
            std::to_chars(text.data(), &text.back(), number, std::chars_format::fixed, decimals).ptr};
}

/// Formats a clock offset: "+61.0 s", "-0.3 s", "+25 ms".
[[nodiscard]] inline std::string signed_time(std::chrono::microseconds time) {
    const double size_ms = std::chrono::abs(std::chrono::duration<double, std::milli>{time}).count();
    const char* sign = time.count() < -500 ? "-" : "+";
    return sign +
           (size_ms < 100 ? with_decimals(size_ms, 0) + " ms" : with_decimals(size_ms / 1000, 1) + " s");
}

/// Formats a duration: "1.25 ms".
[[nodiscard]] inline std::string in_ms(std::chrono::duration<double, std::milli> time) {
    return with_decimals(time.count(), 2) + " ms";
}

/// Formats a duration, rounded up: "12.5 s".
[[nodiscard]] inline std::string in_seconds(std::chrono::nanoseconds time) {
    const auto tenths = std::chrono::ceil<std::chrono::duration<long long, std::deci>>(time);
    return with_decimals(std::chrono::duration<double>{tenths}.count(), 1) + " s";
}

/// Formats a duration of any size: "1.25 ms", "76.0 s".
[[nodiscard]] inline std::string in_ms_or_seconds(std::chrono::microseconds time) {
    return time < std::chrono::seconds{1} ? in_ms(time) : in_seconds(time);
}

}}}  // namespace redlock::detail
