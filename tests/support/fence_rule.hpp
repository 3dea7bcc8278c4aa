// SPDX-License-Identifier: Apache-2.0
// Compares a fence with the rule for readers and writers.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>

namespace redlock::test {

// Sends every sequence of `length` reads and writes with three tokens to `admits(name, is_write, token)`,
// each under a name of its own. Returns the first sequence whose last answer breaks the rule, or an empty
// string. The tokens differ in their number of digits, and have more than Lua prints.
template <class Admits>
[[nodiscard]] std::string first_breach_of_the_fence_rule(std::size_t length, Admits admits) {
    constexpr std::uint64_t smallest = 999'999'999'999'999;
    constexpr std::uint64_t requests = 6;
    std::uint64_t sequences = 1;
    for (std::size_t i = 0; i < length; ++i) sequences *= requests;
    for (std::uint64_t sequence = 0; sequence < sequences; ++sequence) {
        const std::string name = "sequence " + std::to_string(sequence);
        std::uint64_t seen = 0;
        std::uint64_t written = 0;
        std::string history;
        for (std::uint64_t rest = sequence, i = 0; i < length; ++i, rest /= requests) {
            const bool is_write = rest % 2 == 1;
            const std::uint64_t token = smallest + rest % requests / 2;
            history.append(is_write ? " write " : " read ").append(std::to_string(token));
            const bool is_due = token >= (is_write ? seen : written);
            if (admits(name, is_write, token) != is_due) return history;
            if (is_due) seen = std::max(seen, token);
            if (is_due && is_write) written = token;
        }
    }
    return "";
}

}  // namespace redlock::test
