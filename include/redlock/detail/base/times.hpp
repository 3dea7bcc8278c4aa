// SPDX-License-Identifier: Apache-2.0
// Formats durations for messages.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <string>

#include "redlock/detail/base/format.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Formats a clock offset: "+61.0 s", "-0.3 s", "+25 ms".
[[nodiscard]] inline std::string signed_time(std::chrono::microseconds time) {
    const std::int64_t size_us = time.count() < 0 ? -time.count() : time.count();
    const char* sign = time.count() < 0 && size_us >= 500 ? "-" : "+";
    if (size_us < 100'000) return joined({sign, (size_us + 500) / 1000, " ms"});
    const std::int64_t tenths = (size_us + 50'000) / 100'000;
    return joined({sign, tenths / 10, ".", tenths % 10, " s"});
}

/// Formats a duration: "1.25 ms".
[[nodiscard]] inline std::string in_ms(std::chrono::microseconds time) {
    const std::int64_t hundredths = std::abs(time.count() / 10);
    return joined({time.count() <= -10 ? "-" : "", hundredths / 100, ".", hundredths / 10 % 10,
                   hundredths % 10, " ms"});
}

/// Formats a duration, rounded up: "12.5 s".
[[nodiscard]] inline std::string in_seconds(std::chrono::nanoseconds time) {
    const auto tenths = std::chrono::ceil<std::chrono::duration<std::int64_t, std::deci>>(time).count();
    return joined({tenths < 0 ? "-" : "", std::abs(tenths / 10), ".", std::abs(tenths % 10), " s"});
}

/// Formats a duration of any size: "1.25 ms", "76.0 s".
[[nodiscard]] inline std::string in_ms_or_seconds(std::chrono::microseconds time) {
    return time < std::chrono::seconds{1} ? in_ms(time) : in_seconds(time);
}

}}}  // namespace redlock::detail
