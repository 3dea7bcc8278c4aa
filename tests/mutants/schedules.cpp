// SPDX-License-Identifier: Apache-2.0
// Runs schedules against a mutant until one violates a property. It prints no timeline.
#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string_view>

#include "sim/run.hpp"

// The arguments are the depth and the number of plain schedules. Prints the first failure, if there is one.
int main(int argc, char** argv) {
    using namespace redlock::sim;
    if (argc != 3) return 2;
    const Depth depth = std::string_view{argv[1]} == "streams" ? Depth::streams : Depth::messages;
    const std::uint64_t count = std::strtoull(argv[2], nullptr, 10);
    // Each Family gets one schedule for so many plain ones.
    constexpr auto every = std::to_array<std::uint64_t>({1, 10, 5, 3, 4, 6, 10, 2000, 4, 10, 10, 10});
    static_assert(every.size() == family_names.size());
    std::array<Totals, family_names.size()> totals{};
    for (std::uint64_t plain = 1; plain <= count; ++plain) {
        for (std::size_t i = 0; i < every.size(); ++i) {
            const Schedule schedule{static_cast<Family>(i), plain / every[i], depth};
            if (plain % every[i] != 0 || (is_always_deep(schedule.family) && depth != Depth::streams))
                continue;
            totals[i].add(schedule, run(schedule));
            if (!totals[i].failure) continue;
            std::puts(totals[i].failure->text().c_str());
            return 1;
        }
    }
    return 0;
}
