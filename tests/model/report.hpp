// SPDX-License-Identifier: Apache-2.0
// Prints the results of explorations: a table, and the trace of each violation.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <string>
#include <vector>

#include "common.hpp"
#include "search.hpp"

namespace model {

inline std::string with_commas(std::uint64_t number) {
    std::string digits = std::to_string(number);
    for (std::size_t at = digits.size(); at > 3; at -= 3) {
        digits.insert(at - 3, ",");
    }
    return digits;
}

struct Row {
    std::string name;
    std::string shape;
    Expect expect = Expect::holds;
    Outcome outcome;
    std::string surprise;
};

inline std::string result(const Row& row) {
    const std::string words = verdict_of(row.outcome.broken).words;
    return row.surprise.empty() ? words : words + "  <-- " + row.surprise;
}

inline void print_table(const std::vector<Row>& rows, bool markdown) {
    const char* format =
        markdown ? "| %s | %s | %s | %s | %s | %s | %s | %s |\n" : "%-83s %-8s %-24s %12s %6s %8s %6s  %s\n";
    const auto line = [&](const char* a, const char* b, const char* c, const char* d, const char* e,
                          const char* f, const char* g,
                          const char* h) { std::printf(format, a, b, c, d, e, f, g, h); };
    line("variant", "size", "expected", "states", "depth", "seconds", "MiB", "result");
    if (markdown) {
        std::printf("|---|---|---|--:|--:|--:|--:|---|\n");
    }
    for (const Row& row : rows) {
        char seconds[32];
        std::snprintf(seconds, sizeof seconds, "%.1f", row.outcome.seconds);
        line(row.name.c_str(), row.shape.c_str(), in_words(row.expect),
             with_commas(row.outcome.states).c_str(), std::to_string(row.outcome.depth).c_str(), seconds,
             with_commas(row.outcome.bytes >> 20).c_str(), result(row).c_str());
    }
}

inline void print_traces(const std::vector<Row>& rows, bool markdown) {
    for (const Row& row : rows) {
        if (row.outcome.trace.empty()) {
            continue;
        }
        std::printf("\n%s%s (%s)\n%s", markdown ? "### " : "", row.name.c_str(), row.shape.c_str(),
                    markdown ? "\n```\n" : "");
        int number = 0;
        for (const std::string& step : row.outcome.trace) {
            std::printf("%4d. %s\n", ++number, step.c_str());
        }
        std::printf("      %s\n%s", verdict_of(row.outcome.broken).words, markdown ? "```\n" : "");
    }
}

}  // namespace model
