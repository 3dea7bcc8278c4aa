// SPDX-License-Identifier: Apache-2.0
// The workers of a LossPlanner's schedule, and what each must see.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "redlock/task.hpp"
#include "sim/history.hpp"
#include "sim/kept_locks.hpp"
#include "sim/lock_specs.hpp"
#include "sim/plan.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

/// Client 0 holds a lock through the loss, client 1 is a busy rival, and client 2 starts in the pause.
template <class Client>
class LossWorker {
   public:
    LossWorker(Client& client, KeptLocks& kept) : client_{client}, plan_{client.plan_}, kept_{kept} {}

    void start() { client_.start(client_.index_ == 0 ? hold() : client_.index_ == 1 ? poll() : arrive()); }

   private:
    [[nodiscard]] Instant now() const { return client_.network_.now(); }
    [[nodiscard]] auto sleep_until(Instant time) const {
        return client_.engine_.sleep_until(client_.time_.at(time), nullptr);
    }

    /// Returns when a busy client has reached the nodes again, after its reconnect delay or a lookup.
    [[nodiscard]] Instant noticed_by() const {
        const Instant lookups = plan_.has(Fault::Kind::renamed) ? plan_.quarantine() / 5 : milliseconds{0};
        return loss_.end + std::min<Instant>(2 * (loss_.end - loss_.start), plan_.options.reconnect_max) +
               lookups + 2 * plan_.poll_pause + 4 * plan_.patience();
    }

    /// The shrinker may have removed losses.
    [[nodiscard]] bool has_paused_quorum() const {
        return detail::count_if(plan_.faults, [](const Fault& fault) { return fault.loses_data(); }) >=
               detail::quorum_of(plan_.node_count);
    }

    void expect(bool holds, const std::string& what) {
        if (!holds && !client_.is_over_) client_.history_.report(Property::pauses, what);
    }

    [[nodiscard]] LockSpecs::Ptr held_spec() const {
        const LockSpecs& specs = client_.specs_;
        if (plan_.kept == Plan::Kept::permits) return specs.permit_of(1);
        if (plan_.kept == Plan::Kept::pairs) return specs.of({"red", "blue"});
        return plan_.kept == Plan::Kept::readers && client_.index_ == 0 ? specs.red_to_read() : specs.red();
    }
    [[nodiscard]] LockSpecs::Ptr free_spec() {
        return client_.specs_.of({detail::joined({"free ", client_.index_, " ", ++names_})});
    }

    /// Returns true if the call has got the lock.
    Task<bool> use(LockSpecs::Ptr spec, milliseconds wait = {}) {
        const LockOptions how{.ttl = plan_.ttl, .wait = wait};
        SimLeasePtr lease = co_await client_.acquire(std::move(spec), how, {});
        if (!lease || client_.is_over_) co_return false;
        co_await client_.release(std::move(lease));
        co_return true;
    }

    /// A lease that is not renewed outlasts the schedule, and has only its looks.
    Task<bool> hold() {
        const LockOptions how{.ttl = plan_.ttl};
        const LockSpecs::Ptr spec = held_spec();
        co_await sleep_until(Plan::warm_up_at);
        SimLeasePtr lease = co_await client_.acquire(spec, how, {});
        expect(lease != nullptr, "a node with an old mark has paused");
        if (!lease) co_return false;
        if (plan_.renews) lease->renewal = {plan_.ttl, lease->acquired_at + std::chrono::hours{1}};
        client_.keep(lease);
        kept_.add(lease);
        co_await sleep_until(plan_.holds_until);
        if (client_.is_over_) co_return false;
        kept_.check_kept(*lease, client_.engine_.now());
        const bool is_released = co_await client_.release(std::move(lease));
        expect(is_released, "the release of a lock that was kept has failed");
        co_return true;
    }

    /// Its tries never wait for the pause; see SimClient::with_arrival().
    Task<bool> poll() {
        co_await sleep_until(Plan::warm_up_at + plan_.patience() / 2);
        const Instant pause_ends_by = noticed_by() + plan_.longest_pause() * 3 / 2;
        while (!client_.is_over_ && now() < std::max(plan_.holds_until, noticed_by())) {
            const Instant began = now();
            const bool is_granted = co_await use(free_spec());
            if (began > loss_.start) check_try(began, is_granted);
            co_await use(held_spec());
            const Instant pause = random_.between(plan_.poll_pause / 2, plan_.poll_pause);
            co_await sleep_until(now() + pause);
        }
        const auto wait = std::chrono::ceil<milliseconds>(std::max(pause_ends_by - now(), Instant{0}));
        const bool is_granted = co_await use(free_spec(), wait + plan_.patience());
        expect(is_granted, "a call with a wait has not outlasted the pause");
        co_return true;
    }

    void check_try(Instant began, bool is_granted) {
        const bool may_reach_former = plan_.has(Fault::Kind::renamed) && began < noticed_by();
        if (is_granted) {
            return expect(now() > loss_.start + plan_.quarantine() * 99 / 100 || may_reach_former ||
                              !has_paused_quorum(),
                          "a lock was granted in the pause");
        }
        expect(client_.last_failure_ != errc::contended, "a pause was reported as a holder");
        if (began > noticed_by())
            expect(client_.last_pause_.has_value(), "a failure does not say how long the pause lasts");
        expect(now() - began < plan_.patience() * 3 + plan_.options.connect_timeout,
               "a busy client has waited for the pause");
    }

    Task<bool> arrive() {
        const Instant late = random_.between(Instant{milliseconds{1}}, 2 * plan_.poll_pause);
        const bool wants_held = random_.one_in(3);
        // A client that leaves a former server late begins the pause again, and nobody waits for that one.
        co_await sleep_until((plan_.has(Fault::Kind::renamed) ? noticed_by() : loss_.end) + late);
        const bool is_granted = co_await use(wants_held ? held_spec() : free_spec());
        expect(is_granted || (wants_held && client_.last_failure_ == errc::contended),
               "a new client has not waited for the pause");
        co_return true;
    }

    Client& client_;
    const Plan& plan_;
    KeptLocks& kept_;
    const Plan::Outage& loss_ = plan_.outages.front();
    Random random_{plan_.seed, 9100 + client_.index_};
    std::uint32_t names_ = 0;
};

}  // namespace redlock::sim
