// SPDX-License-Identifier: Apache-2.0
// Plans a world in which an extension that shortens a lock reaches the nodes after a later, longer one.
// Random faults hardly ever do that.
#pragma once

#include <chrono>
#include <cstdint>

#include "sim/plan.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

class ShorteningPlanner {
   public:
    /// Returns true if such a world follows the schedule and its race.
    [[nodiscard]] static bool follows(const Plan& before) noexcept {
        const bool is_of_family = before.family == Family::plain || before.family == Family::readers;
        return is_of_family && before.ends_with_race && before.seed % 32 == 3;
    }

    explicit ShorteningPlanner(const Plan& before) : random_{before.seed, 4100} {
        plan_.family = before.family;
        plan_.seed = before.seed;
        plan_.depth = before.depth;
    }

    [[nodiscard]] Plan draw() {
        draw_world();
        Plan::Shortening shortening{.at = Plan::warm_up_at + milliseconds{200}};
        shortening.ttl = random_.between(plan_.ttl / 8, plan_.ttl / 4);
        if (plan_.options.fencing && plan_.node_count > 1 && random_.one_in(3))
            leave_raise_pending(shortening);
        plan_.depth == Depth::messages && !shortening.raises_at && random_.one_in(3) ? repeat(shortening)
                                                                                     : hold_up(shortening);
        plan_.shortening = shortening;
        return plan_;
    }

   private:
    using Kind = Fault::Kind;
    static constexpr Instant one_way = milliseconds{1};

    void draw_world() {
        plan_.node_count = random_.one_in(8) ? 1 : random_.chance(75) ? 3 : 5;
        plan_.client_count = 2;
        plan_.wiring.nodes.resize(plan_.node_count);
        plan_.delay = one_way / 16;  // the jitter
        for (std::uint32_t node = 0; node < plan_.node_count; ++node) plan_.set_distance(node, one_way);
        plan_.options.node_timeout = milliseconds{40};
        plan_.options.fencing = random_.chance(90);
        plan_.ttl = plan_.ttl_max = random_.between(milliseconds{3000}, milliseconds{8000});
        plan_.loads_scripts = true;
    }

    /// Node 0 loses the key, and a rival's attempt takes its counter above the ceiling. The holder finds that
    /// out after an extension. The other nodes confirm the extension, and then hang, so that the raise is
    /// still unanswered when the holder shortens.
    void leave_raise_pending(Plan::Shortening& shortening) {
        const Instant extends_at = shortening.at;
        shortening.raises_at = extends_at;
        plan_.options.restart_quarantine = milliseconds{0};
        shortening.at += plan_.ttl / 8;  // after the raise's patience
        plan_.faults.push_back(
            {.kind = Kind::crash_lose, .at = extends_at - 2 * Plan::Shortening::rivals_lead});
        plan_.faults.back().flush_in_place();
        const Instant hangs_at = extends_at + 2 * one_way;
        for (std::uint32_t node = 1; node < plan_.node_count; ++node) {
            plan_.faults.push_back({.kind = Kind::hang,
                                    .at = hangs_at,
                                    .lasts = shortening.at + one_way - hangs_at,
                                    .node = node});
        }
    }

    /// The holder's connections end while the shortening is on its way, and it cannot kill them.
    void hold_up(const Plan::Shortening& shortening) {
        plan_.hides_run_ids = true;
        for (std::uint32_t node = 0; node < plan_.node_count; ++node) {
            if (random_.one_in(8)) continue;
            Fault fault{.kind = Kind::half_reset, .at = shortening.at + one_way / 2, .node = node};
            fault.lasts = random_.between(Instant{shortening.ttl} / 8, Instant{plan_.ttl} / 3);
            plan_.faults.push_back(fault);
        }
    }

    /// A proxy delivers the shortening twice.
    void repeat(const Plan::Shortening& shortening) {
        for (std::uint32_t node = 0; node < plan_.node_count; ++node)
            plan_.faults.push_back(
                {.kind = Kind::duplicate, .at = shortening.at + one_way / 2, .node = node});
    }

    Random random_;
    Plan plan_;
};

}  // namespace redlock::sim
