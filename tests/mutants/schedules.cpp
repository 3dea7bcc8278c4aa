// SPDX-License-Identifier: Apache-2.0
// Runs schedules against a mutant until one violates a property. It prints no timeline.
#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string_view>

#include "sim/run.hpp"

// The arguments are the depth and the number of schedules. Prints "<schedules> <property>" if it finds a
// violation, and nothing otherwise.
int main(int argc, char** argv) {
    using namespace redlock::sim;
    if (argc != 3) return 2;
    const Depth depth = std::string_view{argv[1]} == "streams" ? Depth::streams : Depth::messages;
    const std::uint64_t count = std::strtoull(argv[2], nullptr, 10);
    for (std::uint64_t seed = 1; seed <= count; ++seed) {
        Totals totals = run_many({seed, 1}, Broken::none, depth);
        // Every tenth schedule is followed by one whose nodes have a conditional delete.
        if (!totals.violation && seed % 10 == 0)
            totals = run_many({Plan::first_native_seed + seed / 10, 1}, Broken::none, depth);
        // Every third is followed by one with readers.
        if (!totals.violation && seed % 3 == 0)
            totals = run_many({Plan::first_reader_seed + seed / 3, 1}, Broken::none, depth);
        // Every fourth is followed by one in which locks must be kept.
        if (!totals.violation && seed % 4 == 0)
            totals = run_many({Plan::first_keep_seed + seed / 4, 1}, Broken::none, depth);
        // Every sixth is followed by one in which free locks must be granted.
        if (!totals.violation && seed % 6 == 0)
            totals = run_many({Plan::first_grant_seed + seed / 6, 1}, Broken::none, depth);
        // Every fifth deep one is followed by one with clusters.
        if (!totals.violation && depth == Depth::streams && seed % 5 == 0)
            totals = run_many({Plan::first_cluster_seed + seed / 5, 1}, Broken::none, depth);
        if (!totals.violation) continue;
        std::printf("%" PRIu64 " %c\n", seed, static_cast<char>(totals.violation->property));
        return 1;
    }
    return 0;
}
