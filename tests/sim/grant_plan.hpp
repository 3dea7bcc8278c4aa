// SPDX-License-Identifier: Apache-2.0
// Plans a schedule in which free locks must be granted: default options, nodes at any distance, and calls
// that arrive whether or not the earlier ones have been served.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <utility>

#include "sim/plan.hpp"
#include "sim/race.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

class GrantPlanner {
   public:
    explicit GrantPlanner(const Schedule& schedule) : random_{schedule.entropy(), 7000} {
        plan_.family = schedule.family;
        plan_.seed = schedule.entropy();
        plan_.depth = schedule.depth;
        plan_.ends_with_race = true;
    }

    [[nodiscard]] Plan draw() {
        draw_world();
        const Instant end = draw_calls();
        if (!is_cold_ && random_.chance(40)) random_.chance(50) ? hang_minority(end) : add_outage(end);
        return std::move(plan_);
    }

   private:
    enum class Kind : std::uint8_t { lock, readers, readers_and_writers, permits, permits_that_differ };

    static constexpr Instant after_warm_up = std::chrono::seconds{3};

    void draw_world() {
        constexpr std::array<std::uint32_t, 4> node_counts{3, 3, 3, 5};
        plan_.node_count = node_counts[random_.below(node_counts.size())];
        kind_ = static_cast<Kind>(random_.below(5));
        const bool is_alone = kind_ != Kind::permits_that_differ && random_.chance(60);
        plan_.client_count = is_alone ? 1 : static_cast<std::uint32_t>(random_.between(2, 3));
        plan_.wiring.nodes.resize(plan_.node_count);
        plan_.wiring.rests_when_idle = random_.chance(50);
        plan_.loads_scripts = true;
        plan_.ttl = plan_.ttl_max = std::chrono::minutes{1};
        plan_.options.fencing = random_.chance(90);
        if (random_.chance(30)) plan_.options.pass_limit = milliseconds{0};
        if (random_.chance(70)) plan_.options.poll_share = 0;
        plan_.restore_defaults();
        plan_.delay = draw_distances(plan_, random_, milliseconds{60}) / 16;
        is_cold_ = random_.one_in(5);
    }

    /// Offers from a tenth to ten times what can be served, or a burst. Returns when the last call ends.
    [[nodiscard]] Instant draw_calls() {
        const Instant trip = plan_.longest_round_trip();
        const auto permits = static_cast<std::uint32_t>(random_.spread(1, 24));
        const Instant hold = random_.spread(trip / 8, 32 * trip);
        const Instant service = (hold + trip) / (kind_ >= Kind::permits ? permits : 1);
        const Instant apart = random_.one_in(4) ? Instant{0} : random_.spread(service / 10, 10 * service);
        const Instant wait = random_.spread(is_cold_ ? 32 * trip : trip / 4, 256 * trip);
        const unsigned try_percent = random_.one_in(4) ? 25 : 0;
        Instant at = is_cold_ ? Instant{0} : after_warm_up;
        for (std::int64_t left = random_.spread(2, 64); left > 0; --left) {
            Plan::Call call{.client = static_cast<std::uint32_t>(random_.below(plan_.client_count)),
                            .at = at};
            if (!random_.chance(try_percent)) call.wait = std::chrono::ceil<milliseconds>(wait);
            call.hold = random_.between(hold / 2, hold * 3 / 2);
            call.reads = kind_ == Kind::readers || (kind_ == Kind::readers_and_writers && random_.chance(60));
            if (kind_ >= Kind::permits) call.permits = permits;
            if (kind_ == Kind::permits_that_differ)
                call.permits = 1 + permits % 3 + (call.client == 0 ? 2 : 0);
            plan_.calls.push_back(call);
            at += random_.between(Instant{0}, 2 * apart);
        }
        return at + wait + 2 * hold;
    }

    /// The warm-up shows the clients that the nodes hang.
    void hang_minority(Instant end) {
        const auto count = static_cast<std::uint32_t>(random_.between(1, plan_.node_count / 2));
        for (std::uint32_t node = 0; node < count; ++node) {
            plan_.faults.push_back({.kind = Fault::Kind::hang,
                                    .at = Plan::warm_up_at - milliseconds{1},
                                    .lasts = end,
                                    .node = node});
        }
    }

    /// All nodes stall or refuse for a moment.
    void add_outage(Instant end) {
        const Fault::Kind kind = random_.chance(50) ? Fault::Kind::hang : Fault::Kind::refuse;
        const Instant at = random_.between(after_warm_up, end);
        const Instant lasts = random_.spread(Instant{milliseconds{1}}, Instant{milliseconds{900}});
        for (std::uint32_t node = 0; node < plan_.node_count; ++node)
            plan_.faults.push_back({.kind = kind, .at = at, .lasts = lasts, .node = node});
        plan_.outages.push_back({at, at + lasts});
    }

    Random random_;
    Plan plan_;
    Kind kind_ = Kind::lock;
    bool is_cold_ = false;  ///< the calls begin without connections
};

}  // namespace redlock::sim
