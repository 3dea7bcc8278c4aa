// SPDX-License-Identifier: Apache-2.0
// Plans a race: clients at different distances from the nodes each make one attempt at the same moment.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "redlock/detail/nodes/patience.hpp"
#include "sim/plan.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

/// A race has to be decided within this many round trips to the farthest node.
inline constexpr int race_round_trips = 12;

/// Draws one-way distances from 0.1 ms to `most`. Returns their upper bound.
inline Instant draw_distances(Plan& plan, Random& random, Instant most) {
    constexpr Instant nearest = std::chrono::microseconds{100};
    const Instant farthest = random.spread(nearest, most);
    const std::uint64_t layout = random.below(3);
    for (std::uint32_t c = 0; c < plan.client_count; ++c) {
        for (std::uint32_t n = 0; n < plan.node_count; ++n) {
            const bool is_same_site = n % plan.client_count == c % plan.node_count;
            const std::array<Instant, 3> choices{is_same_site ? nearest : farthest,
                                                 random.spread(nearest, farthest),
                                                 random.between(nearest, farthest)};
            plan.distances[c * Plan::nodes_max + n] = choices[layout];
        }
    }
    return farthest;
}

/// Returns true if each client's patience lasts that many round trips of the farthest contender, as
/// Property::one_wins assumes. With default options, a client knows only its own distance.
[[nodiscard]] inline bool has_patience_for_farthest(const Plan& race) {
    const Instant farthest = *std::max_element(race.distances.begin(), race.distances.end());
    for (std::uint32_t c = 0; c < race.client_count; ++c) {
        const auto* const own = &race.distances[std::size_t{c} * Plan::nodes_max];
        const Instant round_trip = 2 * *std::max_element(own, own + race.node_count);
        if (detail::Patience{}.round_time(round_trip, race.options) < race_round_trips * 2 * farthest)
            return false;
    }
    return true;
}

/// Returns the race that follows a schedule.
[[nodiscard]] inline Plan race_after(const Plan& before) {
    Random random{before.seed, 4000};
    Plan plan;
    plan.family = before.family;
    plan.seed = before.seed;
    plan.depth = before.depth;
    plan.node_count = static_cast<std::uint32_t>(random.between(2, Plan::nodes_max));
    plan.client_count = static_cast<std::uint32_t>(random.between(2, Plan::clients_max));
    plan.wiring.nodes.resize(plan.node_count);
    const bool has_defaults = plan.family == Family::granting;
    const Instant farthest = draw_distances(plan, random, milliseconds{has_defaults ? 40 : 30});
    plan.delay = farthest / 16;  // the jitter
    if (!has_defaults) {
        plan.options.node_timeout =
            std::chrono::ceil<milliseconds>(race_round_trips * 2 * (farthest + plan.delay));
    }
    plan.options.fencing = random.chance(70);
    plan.ttl = plan.ttl_max = std::chrono::minutes{1};
    plan.loads_scripts = true;
    if (plan.has_readers()) {
        (random.chance(50) ? plan.race_permits : plan.race_readers) =
            static_cast<std::uint32_t>(random.between(1, std::int64_t{plan.client_count}));
        // Each contender may lose a tie-break for every permit but the last.
        plan.options.node_timeout *= std::max<std::uint32_t>((plan.race_permits + 2) / 3, 1);
    }
    plan.awaits = random.one_in(4);
    if (random.chance(50)) {
        for (auto& skew : plan.wall_skew_us) skew = random.between(-1'000'000, 1'000'000);
    }
    // Half of the races begin without connections, as cron jobs do.
    plan.race_at = random.chance(50) ? Instant{0} : Instant{std::chrono::seconds{2}};
    return plan;
}

}  // namespace redlock::sim
