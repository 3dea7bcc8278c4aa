// SPDX-License-Identifier: Apache-2.0
// Checks that busy processes serve a visitor in its turn, and leave the resource idle no longer than that
// takes.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "redlock/detail/base/times.hpp"
#include "sim/history.hpp"
#include "sim/plan.hpp"

namespace redlock::sim {

class Visit {
   public:
    Visit(const Plan& plan, const Instant& now, History& history)
        : plan_{plan},
          now_{now},
          history_{history},
          resources_(std::max<std::size_t>(call().permits, 1)),
          served_by_{call().at + longest_wait()} {}

    // ---- the visitor -------------------------------------------------------------------------------

    [[nodiscard]] const Plan::Call& call() const { return plan_.calls.front(); }
    [[nodiscard]] bool is_waiting() const noexcept { return is_waiting_; }
    [[nodiscard]] bool is_over() const {
        return now_ >= over_at_ || (now_ > served_by_ && depends_on_chance());
    }

    /// By then the visitor has subscribed and enlisted.
    [[nodiscard]] Instant freezes_at() const { return call().at + trips(24) + 4 * plan_.options.retry.base; }

    /// Returns until when a busy caller must hold on, so that the visitor freezes without the lock.
    [[nodiscard]] Instant held_until() const {
        const bool is_due = plan_.visitor == Plan::Visitor::freezes && now_ >= call().at && is_waiting_;
        return is_due ? freezes_at() + trips(1) : now_;
    }

    /// The counters show the visit, unless some nodes have denied it or it may have joined a reading.
    void on_served(std::size_t permit, bool was_denied_somewhere) {
        if (plan_.options.fencing && !was_denied_somewhere && !(call().reads && has_readers()))
            shown_ = &resources_[permit];
        check_wait();
        is_waiting_ = false;
    }

    /// The visitor has begun to unlock, has failed or is frozen. Where no counter shows that, it may still
    /// get one head start.
    void on_gone() {
        if (is_waiting_ && plan_.visitor == Plan::Visitor::waits)
            history_.report(Property::no_starvation, "the visitor has failed");
        for (Resource& resource : resources_) resource.owes_head_start = &resource != shown_;
        is_waiting_ = false;
        over_at_ = now_ + trips(1);
    }

    // ---- the resource ------------------------------------------------------------------------------

    [[nodiscard]] bool has_busy_callers() const noexcept {
        return ended_loops_ < plan_.loops.size() || !waiting_since_.empty();
    }

    void on_loop_ended() noexcept { ++ended_loops_; }
    void on_busy_call() { waiting_since_.insert(now_); }

    void on_busy_call_ended(Instant began, std::optional<std::size_t> permit) {
        check_wait();
        for (const Resource& resource : resources_) check_idle_time(resource);
        if (permit) on_granted(*permit);
        waiting_since_.erase(waiting_since_.find(began));
    }

    void on_granted(std::size_t permit) {
        Resource& resource = resources_[permit];
        check_idle_time(resource);
        if (is_left_to_nobody(resource)) resource.owes_head_start = false;
        ++resource.holders;
    }

    void on_released(std::size_t permit) {
        --resources_[permit].holders;
        resources_[permit].released = now_;
    }

   private:
    /// The lock, or one permit.
    struct Resource {
        std::size_t holders = 0;
        Instant released{0};
        bool owes_head_start = false;
    };

    [[nodiscard]] Instant trips(int count) const { return count * plan_.longest_round_trip(); }
    [[nodiscard]] Instant gap() const { return milliseconds{plan_.options.poll_share > 0 ? 50 : 0}; }

    [[nodiscard]] bool has_readers() const {
        return std::any_of(plan_.loops.begin(), plan_.loops.end(),
                           [](const auto& loop) { return loop.call.reads; });
    }

    /// The visitor subscribes and enlists, which it must repeat if it finds the resource free and then loses
    /// it. Then each older call has a turn, or runs out under overload. Each process may also finish one
    /// turn and overtake once. A turn is a head start, a gap, an attempt, passing on and the last hold.
    [[nodiscard]] Instant longest_wait() const {
        Instant hold{0};
        Instant backlog{0};
        for (const Plan::Loop& loop : plan_.loops) {
            hold = std::max(hold, loop.call.hold);
            if (loop.is_open()) backlog = loop.call.wait;
        }
        const Instant to_enlist = trips(48) + 4 * plan_.options.retry.base;
        const Instant turn = trips(4) + milliseconds{2} + gap() + trips(3) + plan_.options.pass_limit + hold;
        const auto turns =
            static_cast<int>(plan_.loops.size()) + 2 * static_cast<int>(plan_.client_count - 1);
        return to_enlist + backlog + turns * turn;
    }

    /// One busy process does not know that the other yields. So it overtakes by chance if its calls keep
    /// arriving afresh, as under overload and with permits, or if the lock changes hands while the visitor is
    /// in only some of the queues. Then the busy processes stop at the bound.
    [[nodiscard]] bool depends_on_chance() const {
        const auto [least, most] =
            std::minmax_element(plan_.distances.begin(), plan_.distances.begin() + plan_.node_count);
        const auto overtakes = [skew = *most - *least](const Plan::Loop& loop) {
            return loop.is_open() || loop.call.permits > 0 || loop.call.hold / 2 < skew;
        };
        return plan_.client_count > 2 && std::any_of(plan_.loops.begin(), plan_.loops.end(), overtakes);
    }

    void check_wait() const {
        if (!is_waiting_ || now_ <= served_by_) return;
        history_.report_unless(given(depends_on_chance(), Excuse::second_busy_process),
                               Property::no_starvation,
                               "the visitor has waited for more than " + in_ms(served_by_ - call().at));
    }

    /// Returns for how long the resource has been free while a busy caller has waited, counting from `start`.
    [[nodiscard]] Instant idle_time(const Resource& resource, Instant start) const {
        if (resource.holders > 0 || waiting_since_.empty()) return {};
        return now_ - std::max({start, resource.released, *waiting_since_.begin()});
    }

    /// After the visit, only the round trips of the busy processes count.
    [[nodiscard]] bool is_left_to_nobody(const Resource& resource) const {
        if (!is_over()) return false;
        const Instant retry = plan_.client_count > 2 ? 2 * plan_.options.retry.base : milliseconds{2};
        return idle_time(resource, over_at_) >
               24 * plan_.longest_round_trip(/*first_client=*/1) + retry + gap();
    }

    /// A frozen writer keeps readers out while it is called (R47). A caller that has enlisted behind a frozen
    /// visitor learns of the release only at its backstop, unless the release comes from its own local queue.
    [[nodiscard]] Instant backstop(const Resource& resource) const {
        if (plan_.visitor != Plan::Visitor::freezes || !resource.owes_head_start) return {};
        return has_readers() || plan_.client_count > 2 ? 4 * plan_.options.retry.cap : milliseconds{0};
    }

    void check_idle_time(const Resource& resource) const {
        const Instant idle = idle_time(resource, Instant{0});
        if (idle > trips(24) + 2 * plan_.options.retry.base + gap() + backstop(resource)) {
            history_.report(Property::granted, "a call waited " + in_ms(idle) + " for a free resource");
        } else if (!resource.owes_head_start && is_left_to_nobody(resource)) {
            history_.report(Property::granted,
                            "a call waited " + in_ms(idle) + " for a visitor that had gone");
        }
    }

    [[nodiscard]] static std::string in_ms(Instant time) {
        return detail::in_ms(std::chrono::duration_cast<std::chrono::microseconds>(time));
    }

    const Plan& plan_;
    const Instant& now_;
    History& history_;
    std::vector<Resource> resources_;
    std::multiset<Instant> waiting_since_;  ///< of the busy callers
    std::size_t ended_loops_ = 0;
    Instant served_by_;
    Instant over_at_ = never;          ///< by then the visitor's last request has arrived
    const Resource* shown_ = nullptr;  ///< the one whose counters show the visit
    bool is_waiting_ = true;
};

}  // namespace redlock::sim
