// SPDX-License-Identifier: Apache-2.0
// Plans a schedule in which most or all nodes lose their data at once, while clients and the network are
// healthy. The holder must keep its lock (R80), and calls must mind the pause (R81); see LossWorker.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <utility>

#include "sim/plan.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

class LossPlanner {
   public:
    explicit LossPlanner(const Schedule& schedule) : random_{schedule.entropy(), 9000} {
        plan_.family = schedule.family;
        plan_.seed = schedule.entropy();
        plan_.depth = schedule.depth;
    }

    [[nodiscard]] Plan draw() {
        draw_world();
        const Instant span = std::min(plan_.ttl, plan_.quarantine());
        const Instant at = Plan::warm_up_at + span / 2 + random_.between(Instant{0}, span);
        const Instant lasts = random_.spread(Instant{milliseconds{1}}, span / 4);
        const Kind kind = draw_kind();
        const auto quorum = static_cast<std::int64_t>(detail::quorum_of(plan_.node_count));
        const std::int64_t count = random_.chance(70) ? plan_.node_count : quorum;
        for (std::uint32_t node = 0; node < count; ++node) {
            add_loss(plan_, {.kind = kind, .at = at, .lasts = lasts, .node = node}, random_);
            // A replica's no ends a lock, because the replica has no pause.
            if (plan_.faults.back().is_full_sync()) plan_.faults.back().amount = 0;
            if (kind == Kind::renamed) plan_.wiring.nodes[node].way = Wiring::Way::name;
        }
        plan_.outages.push_back({at, plan_.faults_end()});
        plan_.holds_until = plan_.faults_end() + plan_.quarantine() * random_.between(1, 4) / 2;
        return std::move(plan_);
    }

   private:
    using Kind = Fault::Kind;

    void draw_world() {
        plan_.node_count = random_.chance(50) ? 1 : random_.chance(80) ? 3 : 5;
        plan_.client_count = 3;
        plan_.wiring.nodes.resize(plan_.node_count);
        if (random_.one_in(4)) plan_.wiring.give_many_addresses();
        plan_.wiring.rests_when_idle = random_.chance(50);
        plan_.kept = static_cast<Plan::Kept>(random_.below(4));
        plan_.loads_scripts = random_.chance(70);
        if (!plan_.keeps_defaults()) {
            plan_.options.fencing = random_.chance(85);
            plan_.options.restart_quarantine = random_.spread(milliseconds{1000}, milliseconds{8000});
        }
        const milliseconds quarantine = plan_.quarantine();
        plan_.ttl = plan_.ttl_max =
            random_.spread(std::max(milliseconds{1000}, quarantine / 8), 8 * quarantine);
        plan_.renews = plan_.ttl < 6 * quarantine;
        plan_.delay = random_.spread(std::chrono::microseconds{50}, std::chrono::microseconds{2000});
        plan_.poll_pause = quarantine / random_.spread(4, 16);
        if (random_.chance(50)) return;
        for (auto& ppm : plan_.node_ppm) ppm = random_.between(-5000, 5000);
        for (auto& skew : plan_.wall_skew_us) skew = random_.either_way(quarantine.count() * 400);
    }

    [[nodiscard]] Kind draw_kind() {
        constexpr std::array kinds{Kind::crash_lose, Kind::crash_lose, Kind::crash_undo, Kind::evict,
                                   Kind::roll_back};
        if (plan_.depth == Depth::streams && random_.chance(40)) return Kind::renamed;
        return kinds[random_.below(kinds.size())];
    }

    Random random_;
    Plan plan_;
};

}  // namespace redlock::sim
