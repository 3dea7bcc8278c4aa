// SPDX-License-Identifier: Apache-2.0
// Makes the calls of a schedule in which free locks must be granted, and records how each one ends.
#pragma once

#include <chrono>
#include <cstddef>
#include <utility>

#include "redlock/task.hpp"
#include "sim/grants.hpp"
#include "sim/lock_specs.hpp"
#include "sim/plan.hpp"

namespace redlock::sim {

template <class Client>
class Caller {
   public:
    Caller(Client& client, Grants& grants) : client_{client}, plan_{client.plan_}, grants_{grants} {}

    void start() {
        if (plan_.calls.front().at > Plan::warm_up_at) client_.start(client_.warm_up());
        for (const Plan::Call& call : plan_.calls) {
            if (call.client == client_.index_) client_.start(make(call));
        }
    }

   private:
    [[nodiscard]] auto sleep(Instant time) const {
        return client_.engine_.sleep_until(client_.engine_.now() + time, nullptr);
    }

    [[nodiscard]] Instant now() const { return client_.network_.now(); }

    Task<bool> make(const Plan::Call& call) {
        co_await sleep(call.at);
        if (client_.is_over_) co_return false;
        const LockSpecs::Ptr spec = client_.specs_.for_call(call);
        const LockOptions how{.ttl = plan_.ttl, .wait = call.wait};
        Grants::Record& record = grants_.begin(call, now());
        SimLeasePtr lease = co_await client_.acquire(spec, how, {});
        record.ended = record.released = now();
        if (!lease) record.failure = client_.last_failure_;
        if (!lease) co_return false;
        record.permit = lease->spec->permit;
        co_await sleep(call.hold);
        record.released = now();
        if (!client_.is_over_) co_await client_.release(std::move(lease));
        co_return true;
    }

    Client& client_;
    const Plan& plan_;
    Grants& grants_;
};

}  // namespace redlock::sim
