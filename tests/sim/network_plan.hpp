// SPDX-License-Identifier: Apache-2.0
// Plans a schedule in which one client with default options must get through an ordinary trouble of the
// network. A majority of the nodes is healthy.
#pragma once

#include <chrono>
#include <cstdint>
#include <utility>

#include "sim/plan.hpp"
#include "sim/race.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

class NetworkPlanner {
   public:
    explicit NetworkPlanner(const Schedule& schedule) : random_{schedule.entropy(), 8000} {
        plan_.family = schedule.family;
        plan_.seed = schedule.entropy();
        plan_.depth = Depth::streams;
    }

    /// Consecutive seeds take the troubles in turn.
    [[nodiscard]] Plan draw() {
        draw_world();
        switch (plan_.seed % 8) {
            case 0: delay_calls(Kind::partition); break;
            case 1: delay_calls(Kind::hang); break;
            case 2: throttle(); break;
            case 3: reset_idle_connections(); break;
            case 4: exit_without_connections(); break;
            case 5: restart_in_turn(); return std::move(plan_);
            case 6: silence_holder(); break;
            default: lose_first_syns();
        }
        const std::uint64_t down = random_.below(plan_.node_count / 2 + 1);
        for (std::uint32_t node = 0; node < down; ++node)
            plan_.faults.push_back({.kind = Kind::crash_keep, .at = down_at_, .lasts = end(), .node = node});
        return std::move(plan_);
    }

   private:
    using Kind = Fault::Kind;

    static constexpr Instant apart = std::chrono::seconds{8};
    static constexpr std::uint64_t all_links = (1U << Plan::nodes_max) - 1;

    void draw_world() {
        plan_.node_count = random_.chance(70) ? 3 : 5;
        plan_.client_count = 1;
        plan_.wiring.nodes.resize(plan_.node_count);
        plan_.wiring.rests_when_idle = true;
        plan_.ttl = plan_.ttl_max = std::chrono::seconds{10};
        plan_.options.fencing = random_.chance(90);
        plan_.delay = draw_distances(plan_, random_, milliseconds{20}) / 16;
        for (std::uint32_t i = 0; i <= plan_.node_count; ++i) {
            Plan::Call call{.at = milliseconds{1} + i * apart, .hold = std::chrono::seconds{4}};
            const std::uint64_t kind = random_.below(4);
            call.reads = kind == 0;
            call.permits = kind == 1 ? 2 : 0;
            plan_.calls.push_back(call);
        }
    }

    [[nodiscard]] Instant end() const { return plan_.calls.back().at + 2 * apart; }

    [[nodiscard]] std::uint64_t draw_links() {
        return random_.chance(50) ? all_links : random_.below(all_links);
    }

    /// Returns a time just before the call's acquire, extension or release.
    [[nodiscard]] Instant draw_step(const Plan::Call& call) {
        return call.at + call.hold / 2 * random_.between(0, 2) - Instant{1};
    }

    void forget(Instant at, bool resets) {
        plan_.faults.push_back(
            {.kind = Kind::forget, .at = at, .links = draw_links(), .amount = resets ? 1 : 0});
    }

    /// A partition this short costs one resend.
    void delay_calls(Kind kind) {
        for (const Plan::Call& call : plan_.calls) {
            const Instant at = draw_step(call);
            const Instant lasts =
                random_.between(milliseconds{25}, milliseconds{kind == Kind::hang ? 400 : 190});
            for (std::uint32_t node = 0; node < plan_.node_count; ++node)
                plan_.faults.push_back(
                    {.kind = kind, .at = at, .lasts = lasts, .node = node, .links = 1U << node});
        }
    }

    void throttle() {
        const std::int64_t pause_us = random_.between(20'000, 300'000);
        plan_.faults.push_back({.kind = Kind::throttle, .at = apart / 8, .lasts = end(), .amount = pause_us});
    }

    void reset_idle_connections() {
        for (const Plan::Call& call : plan_.calls) forget(draw_step(call), true);
    }

    /// Only near nodes leave time for a login within node_timeout.
    void exit_without_connections() {
        plan_.calls.resize(1);
        plan_.exits = true;
        const bool resets = random_.chance(50);
        forget(plan_.calls.front().hold * 3 / 4, resets);
    }

    /// Each call meets another node's downtime, in which that node refuses connections or answers nothing.
    void restart_in_turn() {
        plan_.options.restart_quarantine = milliseconds{0};
        const bool is_silent = random_.chance(50);
        for (std::uint32_t node = 0; node < plan_.node_count; ++node) {
            Plan::Call& call = plan_.calls[node + 1];
            call.hold = milliseconds{1};
            const Instant at = call.at - apart / 8;
            plan_.faults.push_back({.kind = Kind::crash_keep, .at = at, .lasts = apart / 3, .node = node});
            if (is_silent)
                plan_.faults.push_back(
                    {.kind = Kind::partition, .at = call.at, .lasts = apart / 4, .links = 1U << node});
        }
    }

    void silence_holder() {
        plan_.renews = true;
        const auto least =
            std::chrono::ceil<milliseconds>(40 * plan_.longest_round_trip()) + milliseconds{400};
        plan_.ttl = random_.spread(least, plan_.ttl_max);
        plan_.calls.resize(1);
        plan_.calls.front().hold = 3 * plan_.ttl + apart / 8;
        const Instant at = apart / 8 + random_.between(Instant{0}, Instant{plan_.ttl});
        forget(at, false);
        if (random_.chance(50)) down_at_ = at + plan_.ttl;  // a silent minority must still have its keys then
    }

    void lose_first_syns() {
        plan_.calls.resize(1);
        const Instant lasts = random_.between(milliseconds{25}, milliseconds{200});
        plan_.faults.push_back({.kind = Kind::partition, .lasts = lasts, .links = draw_links()});
    }

    Random random_;
    Plan plan_;
    Instant down_at_{0};  ///< when a minority may go down
};

}  // namespace redlock::sim
