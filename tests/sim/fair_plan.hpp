// SPDX-License-Identifier: Apache-2.0
// Plans a schedule in which nobody may starve: one or two processes keep a resource busy, and a visitor at
// another distance asks for it once.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "sim/plan.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

class FairPlanner {
   public:
    explicit FairPlanner(const Schedule& schedule) : random_{schedule.entropy(), 9000} {
        plan_.family = schedule.family;
        plan_.seed = schedule.entropy();
        plan_.depth = schedule.depth;
    }

    [[nodiscard]] Plan draw() {
        draw_world();
        draw_distances();
        for (std::uint32_t client = 1; client < plan_.client_count; ++client) draw_loops(client);
        draw_visit();
        if (random_.chance(60)) vary_calls();
        return std::move(plan_);
    }

   private:
    enum class Kind : std::uint8_t { lock, readers, readers_and_writers, permits };

    static constexpr Instant after_warm_up = std::chrono::seconds{3};
    static constexpr milliseconds long_wait = std::chrono::minutes{5};

    void draw_world() {
        plan_.node_count = random_.one_in(4) ? 5 : 3;
        plan_.client_count = random_.one_in(3) ? 3 : 2;
        plan_.wiring.nodes.resize(plan_.node_count);
        plan_.wiring.rests_when_idle = random_.chance(50);
        plan_.loads_scripts = true;
        plan_.ttl = plan_.ttl_max = std::chrono::minutes{1};
        plan_.options.fencing = random_.chance(70);
        if (random_.chance(50)) plan_.options.pass_limit = milliseconds{0};
        if (random_.chance(50)) plan_.options.poll_share = 0;
        plan_.restore_defaults();
        kind_ = static_cast<Kind>(random_.below(4));
        if (kind_ == Kind::permits) permits_ = static_cast<std::uint32_t>(random_.between(1, 3));
        is_overloaded_ = random_.one_in(8);
    }

    /// In most schedules the visitor is the farthest.
    void draw_distances() {
        constexpr Instant nearest = std::chrono::microseconds{100};
        constexpr Instant farthest = milliseconds{60};
        const bool is_far = random_.chance(70);
        const Instant of_visitor = random_.spread(is_far ? 10 * nearest : nearest, farthest);
        const bool are_nodes_alike = random_.chance(50);
        for (std::uint32_t c = 0; c < plan_.client_count; ++c) {
            const Instant most =
                c == 0 ? of_visitor : random_.spread(nearest, is_far ? of_visitor : farthest);
            const Instant least = are_nodes_alike ? most : std::max(nearest, most / 2);
            for (std::uint32_t n = 0; n < plan_.node_count; ++n)
                plan_.distances[c * Plan::nodes_max + n] = random_.between(least, most);
        }
        plan_.delay = nearest / 4;  // the jitter
    }

    /// Holds scale with the longest round trip, so that a schedule has at most hundreds of grants.
    void draw_loops(std::uint32_t client) {
        const Instant trip = plan_.longest_round_trip();
        const auto supply = std::max<std::int64_t>(permits_, 1);
        std::int64_t count = random_.between(supply, supply + 3);
        Plan::Loop loop{.call = {.client = client, .wait = long_wait, .permits = permits_}};
        loop.call.hold = random_.spread(is_overloaded_ ? 2 * trip : trip / 16, 8 * trip);
        loop.awaits_unlock = random_.chance(50);
        loop.has_other_name = !is_overloaded_ && random_.one_in(5);
        if (is_overloaded_) {
            loop.call.wait = std::chrono::ceil<milliseconds>(24 * trip) + milliseconds{4};
            loop.period = loop.call.hold * count / (2 * supply);
        } else if (random_.one_in(5)) {  // the local queue is empty for longer than a head start
            count = supply + 1;
            loop.call.hold = 24 * trip;
            loop.rest = 6 * trip;
        }
        for (std::int64_t i = 0; i < count; ++i) {
            loop.call.at = after_warm_up + random_.between(Instant{0}, loop.call.hold);
            loop.call.reads = kind_ == Kind::readers || (kind_ == Kind::readers_and_writers && i % 2 == 1);
            plan_.loops.push_back(loop);
        }
    }

    void draw_visit() {
        const Instant trip = plan_.longest_round_trip();
        const Plan::Call& busy = plan_.loops.front().call;
        const Instant lead = is_overloaded_ ? Instant{busy.wait} : 4 * busy.hold;
        Plan::Call call{.wait = long_wait, .permits = permits_};
        call.at = after_warm_up + random_.between(lead / 2, 2 * lead);
        if (random_.chance(50)) call.hold = random_.spread(trip / 16, 4 * trip);
        call.reads = (kind_ == Kind::lock || kind_ == Kind::readers_and_writers) && random_.chance(40);
        if (random_.one_in(8)) {
            plan_.visitor = Plan::Visitor::gives_up;
            call.wait = std::chrono::ceil<milliseconds>(random_.between(4 * trip, 16 * trip));
        } else if (!is_overloaded_ && random_.one_in(6)) {
            plan_.visitor = Plan::Visitor::freezes;
        }
        plan_.calls.push_back(call);
    }

    /// A head start must not depend on the busy calls' other resources, their retries or the pools' sizes.
    void vary_calls() {
        // Such a visitor outlasts the call of a writer (R47), and the retry delays of a second busy process.
        if (plan_.client_count > 2 && plan_.longest_round_trip() > milliseconds{100}) return;
        if (random_.chance(50)) {
            plan_.options.retry.decide = [base = plan_.options.retry.base](std::uint32_t attempts,
                                                                           const Failure&) {
                return base * std::min(attempts * attempts, 50U);
            };
        }
        if (kind_ != Kind::permits) {
            // A frozen writer that is called keeps readers out (R47), also after each writer of another list.
            if (kind_ != Kind::lock && plan_.visitor == Plan::Visitor::freezes) return;
            const auto lists = static_cast<Plan::Lists>(random_.below(3));
            for (Plan::Loop& loop : plan_.loops) loop.lists = lists;
        } else if (plan_.visitor != Plan::Visitor::freezes) {
            plan_.small_pool_calls = random_.chance(50) ? 1 : 2;
            plan_.ttl = plan_.ttl_max = long_wait;
            for (Plan::Loop& loop : plan_.loops) ++loop.call.permits;
            ++plan_.calls.front().permits;
        }
    }

    Random random_;
    Plan plan_;
    Kind kind_ = Kind::lock;
    std::uint32_t permits_ = 0;
    bool is_overloaded_ = false;  ///< each busy process asks for twice what can be served
};

}  // namespace redlock::sim
