// SPDX-License-Identifier: Apache-2.0
// Plans a large schedule in which the rate of all nodes falls for a few ttls. Their *capacity* is that rate
// times the validity: the locks that they could keep with one renewal each.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "redlock/detail/protocol/quorum.hpp"
#include "sim/plan.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

/// Adds the locks and the outage to a plan that has its nodes.
inline void draw_capacity(Plan& plan) {
    Random random{plan.seed, 8200};
    const bool is_overload = random.chance(50);
    // So that it costs no more than another large schedule. The model scans all keys whenever one expires.
    const std::int64_t locks_max = is_overload ? 4000 : 8000;
    std::int64_t load_percent = is_overload ? random.between(110, 200) : random.between(40, 85);
    if (random.one_in(3)) load_percent = is_overload ? 110 : 85;
    const std::int64_t capacity_max = locks_max * 100 / load_percent;
    const std::int64_t rate = random.spread(100, std::min<std::int64_t>(capacity_max / 3, 5000));
    const milliseconds longest{std::min<std::int64_t>(1000 * capacity_max / rate, 30'000)};
    plan.ttl = plan.ttl_max = random.spread(milliseconds{3000}, longest);
    const std::chrono::microseconds turn{1'000'000 / rate};
    const Instant validity = detail::validity_of(plan.ttl, plan.options);
    const std::int64_t capacity = validity / turn;

    plan.lock_count = static_cast<std::uint32_t>(capacity * load_percent / 100);
    plan.taken_over = validity / 3;
    plan.locks_served =
        static_cast<std::uint32_t>(is_overload ? (3 * capacity + 3) / 4 : capacity * 85 / 100);

    Instant at = Plan::warm_up_at + plan.taken_over + plan.time_to_confirm();
    if (load_percent <= 60) {  // a longer route looks like a queue, but a narrower lane would lose the locks
        const std::int64_t one_way_us = random.between(0, 1000 * plan.ttl.count() / 50);
        for (std::uint32_t node = 0; node < plan.node_count; ++node)
            plan.faults.push_back(
                {.kind = Fault::Kind::detour, .at = at, .node = node, .amount = one_way_us});
        at += plan.ttl;
    }
    at += random.between(Instant{0}, plan.taken_over);
    const Instant lasts = random.between(2 * Instant{plan.ttl}, 4 * Instant{plan.ttl});
    for (std::uint32_t node = 0; node < plan.node_count; ++node) {
        plan.faults.push_back(
            {.kind = Fault::Kind::low_rate, .at = at, .lasts = lasts, .node = node, .amount = turn.count()});
    }
    const Instant repaired_by = at + lasts + plan.ttl;
    plan.outages.push_back({at, at + lasts, repaired_by, Plan::Outage::Kind::low_rate});
    plan.holds_until = repaired_by + milliseconds{1};
}

}  // namespace redlock::sim
