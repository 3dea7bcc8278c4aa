// SPDX-License-Identifier: Apache-2.0
// Plans a schedule in which one client must keep very many or very wide locks, with the default timeouts, on
// nodes that are far apart and take time for their work.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <utility>

#include "sim/capacity_plan.hpp"
#include "sim/plan.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

class LargePlanner {
   public:
    explicit LargePlanner(const Schedule& schedule) : random_{schedule.entropy(), 8000} {
        plan_.family = schedule.family;
        plan_.seed = schedule.entropy();
    }

    [[nodiscard]] Plan draw() {
        draw_nodes();
        if (plan_.seed % 4 == 2) {  // uses the seed directly, so that any four schedules have one
            draw_capacity(plan_);
            return std::move(plan_);
        }
        draw_load();
        Instant at =
            Plan::warm_up_at + plan_.time_to_confirm() + random_.between(Instant{0}, Instant{plan_.ttl} / 2);
        if (has_closed_node()) {
            static_cast<void>(draw_outage(close_node(at, 0), 1));
        } else {
            for (std::uint32_t node = 0; node < 3; ++node) at = draw_outage(at, node);
        }
        return std::move(plan_);
    }

   private:
    using Kind = Fault::Kind;

    /// Each lock may ask such a node again and again, so these schedules have fewer locks and shorter ttls.
    [[nodiscard]] bool has_closed_node() const noexcept { return plan_.seed % 4 == 0; }

    void draw_nodes() {
        plan_.node_count = random_.one_in(4) ? 5 : 3;
        plan_.client_count = 2;
        plan_.loads_scripts = true;
        plan_.delay = std::chrono::microseconds{100};
        plan_.service_time = random_.spread(Instant{3'000}, Instant{30'000});
        for (std::uint32_t node = 0; node < plan_.node_count; ++node) {
            if (random_.chance(50))
                plan_.set_distance(node, random_.between(milliseconds{1}, milliseconds{75}));
        }
    }

    /// The renewals take at most half of the nodes' time, and half of the backlog.
    void draw_load() {
        plan_.kept = random_.one_in(4) ? Plan::Kept::readers : Plan::Kept::writers;
        if (random_.one_in(3)) plan_.lock_width = static_cast<std::uint32_t>(random_.spread(2, 200));
        const std::int64_t resources = random_.between(1000, has_closed_node() ? 4000 : 8000);
        plan_.lock_count = static_cast<std::uint32_t>(resources) / plan_.lock_width;
        const Instant one_pass =
            std::max<Instant>(plan_.lock_count * plan_.lock_width * plan_.service_time,
                              plan_.longest_round_trip() * plan_.lock_count / plan_.options.backlog);
        const auto shortest = std::max(milliseconds{3000}, std::chrono::ceil<milliseconds>(6 * one_pass));
        const milliseconds longest = std::chrono::minutes{has_closed_node() ? 1 : 60};
        plan_.ttl = plan_.ttl_max = random_.one_in(3) ? shortest : random_.spread(shortest, longest);
        // Looks at thousands of long locks would use up the events.
        if (random_.chance(50) || plan_.ttl > 2 * detail::default_quarantine)
            plan_.options.restart_quarantine = plan_.seed % 3 == 0 ? milliseconds{0} : plan_.ttl;
    }

    /// The node is full or blocked for three renewal periods. Returns when the next outage may begin.
    [[nodiscard]] Instant close_node(Instant at, std::uint32_t node) {
        if (Random{plan_.seed, 8300}.chance(50)) {
            plan_.fill_node(node, at, plan_.ttl, /*is_emptied=*/true);
        } else {
            plan_.faults.push_back({.kind = Kind::stale_keys, .at = at, .lasts = plan_.ttl, .node = node});
        }
        const Instant end = at + plan_.ttl;
        const Instant next = end + plan_.ttl + plan_.time_to_confirm();
        plan_.outages.push_back({at, end, next, Plan::Outage::Kind::closed_node});
        return next + Instant{1};
    }

    /// Returns when the next outage may begin.
    [[nodiscard]] Instant draw_outage(Instant at, std::uint32_t node) {
        constexpr std::array kinds{Kind::crash_lose, Kind::crash_lose, Kind::crash_lose,
                                   Kind::crash_keep, Kind::hang,       Kind::refuse};
        Fault fault{.kind = kinds[random_.below(kinds.size())], .at = at, .node = node};
        fault.lasts = random_.one_in(3)
                          ? Instant{plan_.ttl} * 5 / 4
                          : random_.spread(Instant{milliseconds{1}}, Instant{milliseconds{3000}});
        if (fault.kind == Kind::crash_lose && random_.one_in(4)) fault.flush_in_place();
        plan_.faults.push_back(fault);
        if (fault.kind == Kind::hang && fault.lasts < plan_.ttl / 5) {  // so short a stall may hit all nodes
            for (fault.node = 0; fault.node < plan_.node_count; ++fault.node) plan_.faults.push_back(fault);
        }
        const Instant end = at + fault.lasts;
        const Instant next =
            end + (fault.is_restart() ? Plan::restart_pause : plan_.ttl) + plan_.time_to_confirm();
        plan_.outages.push_back({at, end, next});
        plan_.holds_until = next + std::chrono::seconds{1};
        return next + Instant{1};
    }

    Random random_;
    Plan plan_;
};

}  // namespace redlock::sim
