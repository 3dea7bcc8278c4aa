// SPDX-License-Identifier: Apache-2.0
// Seeds for randomised tests. Each run prints a new seed at the start; set it to repeat a run.
#pragma once

#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <random>

namespace redlock::test {

// Returns the value of the environment variable, or else a new seed that is short enough to read and copy.
[[nodiscard]] inline std::uint64_t seed_from(const char* variable) {
    if (const char* given = std::getenv(variable)) return std::strtoull(given, nullptr, 10);
    constexpr unsigned bits = 20;
    std::random_device random;
    return (std::uint64_t{random()} << bits) + (random() >> (32 - bits));
}

// For a test with real threads and nodes: the same seed gives the same random numbers, but not the same run.
[[nodiscard]] inline std::uint32_t told_seed(const char* what) {
    const auto seed = static_cast<std::uint32_t>(seed_from("REDLOCK_STRESS_SEED"));
    std::printf("%s: REDLOCK_STRESS_SEED=%u\n", what, seed);
    std::fflush(stdout);
    return seed;
}

}  // namespace redlock::test
