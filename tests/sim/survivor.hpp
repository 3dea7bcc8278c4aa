// SPDX-License-Identifier: Apache-2.0
// Makes the calls of a NetworkPlanner's schedule, and checks that they succeed.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "redlock/task.hpp"
#include "sim/history.hpp"
#include "sim/lock_specs.hpp"
#include "sim/plan.hpp"

namespace redlock::sim {

template <class Client>
class Survivor {
   public:
    explicit Survivor(Client& client) : client_{client}, plan_{client.plan_} {}

    void start() {
        for (const Plan::Call& call : plan_.calls) client_.start(make(call));
    }

    /// Does what the destructors do. They block, so `pass_time` runs the network meanwhile; see Machine.
    void exit(std::function<void(Instant)> pass_time) {
        if (!kept_) return;
        const Options& options = plan_.options;
        const SimTime began = client_.engine_.now();
        client_.transport().block_with(std::move(pass_time));
        client_.locker_.release_in_background(kept_);
        client_.engine_.drain(began + options.node_timeout);
        client_.transport().block_with(nullptr);
        client_.check_bound("the exit", began, *options.close_timeout);

        std::uint32_t free = 0;
        for (SimNode& node : client_.network_.nodes()) {
            if (node.is_up() && node.redis().store().find(kept_->spec->resources.front()) == nullptr) ++free;
        }
        expect(free >= detail::quorum_of(plan_.node_count), "the release at the exit");
    }

   private:
    [[nodiscard]] auto sleep_until(Instant time) const {
        return client_.engine_.sleep_until(client_.time_.at(time), nullptr);
    }

    void expect(bool has_succeeded, const std::string& what) {
        if (!has_succeeded && !client_.is_over_)
            client_.history_.report(Property::survives, what + " has failed");
    }

    Task<bool> make(const Plan::Call& call) {
        const LockSpecs::Ptr spec =
            client_.specs_.of({"at " + std::to_string(call.at.count())}, call.reads ? "1" : "");
        spec->permits = call.permits;
        const LockOptions how{.ttl = plan_.ttl};
        co_await sleep_until(call.at);
        if (client_.is_over_) co_return false;
        SimLeasePtr lease = co_await client_.acquire(spec, how, {});
        expect(lease != nullptr, "a try");
        if (!lease) co_return false;
        if (plan_.renews) {
            lease->renewal = {plan_.ttl, lease->acquired_at + std::chrono::hours{1}};
            client_.keep(lease);
        } else {
            co_await sleep_until(call.at + call.hold / 2);
            const bool is_extended = co_await client_.extend(lease, plan_.ttl);
            expect(is_extended, "an extension");
        }
        co_await sleep_until(call.at + call.hold);
        expect(lease->owned_for(client_.engine_.now()).count() > 0, "keeping the lock");
        if (plan_.exits) {
            kept_ = std::move(lease);
        } else {
            const bool is_released = co_await client_.release(std::move(lease));
            expect(is_released, "a release");
        }
        co_return true;
    }

    Client& client_;
    const Plan& plan_;
    SimLeasePtr kept_;
};

}  // namespace redlock::sim
