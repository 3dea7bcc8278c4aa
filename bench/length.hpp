// SPDX-License-Identifier: Apache-2.0
// How long and how often the benchmarks measure. The defaults are those of a full run; run.sh sets less.
#pragma once

#include <chrono>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <thread>

#include "support/eventually.hpp"

namespace redlock::bench {

[[nodiscard]] inline int number_from(const char* variable, int usual) {
    const char* text = std::getenv(variable);
    const int number = text != nullptr ? std::atoi(text) : usual;
    if (number <= 0) throw std::invalid_argument(std::string{variable} + " must be a number above zero");
    return number;
}

// How long a rate is measured.
[[nodiscard]] inline std::chrono::milliseconds window() {
    return std::chrono::milliseconds{number_from("REDLOCK_BENCH_WINDOW_MS", 300)};
}

// Lets a window pass. A stall may take all of it, so it goes on until `has_counted()`, for up to 5 s.
template <class Predicate>
void pass_window(Predicate has_counted) {
    std::this_thread::sleep_for(window());
    static_cast<void>(test::eventually(std::chrono::seconds{5}, has_counted));  // the report refuses a zero
}

// Scales the repetitions of a slow benchmark, which has fewer than the nine of the others in a full run. The
// result is odd, so that the median is a figure that was measured.
[[nodiscard]] inline int repetitions(int in_full_run) {
    constexpr int full = 9;
    const int scaled = (in_full_run * number_from("REDLOCK_BENCH_REPETITIONS", full) + full - 1) / full;
    return scaled % 2 == 1 ? scaled : scaled + 1;
}

}  // namespace redlock::bench
