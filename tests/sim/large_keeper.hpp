// SPDX-License-Identifier: Apache-2.0
// The workers of a large schedule. They bypass History, whose checks compare each lease with all others.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "redlock/task.hpp"
#include "sim/kept_locks.hpp"
#include "sim/lock_specs.hpp"
#include "sim/plan.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

/// Client 0 holds all locks, and the other client tries to get them.
template <class Client>
class LargeKeeper {
   public:
    LargeKeeper(Client& client, KeptLocks& kept) : client_{client}, plan_{client.plan_}, kept_{kept} {}

    void start() {
        if (client_.index_ != 0) return client_.start(poll());
        // To keep their pace, there must be a worker for each lock that is taken within a round trip.
        const std::uint32_t workers = std::max((is_paced() ? 2000 : 500) / plan_.lock_width, 1U);
        for (std::uint32_t first = 0; first < workers; ++first) client_.start(hold(first, workers));
    }

   private:
    [[nodiscard]] bool is_paced() const noexcept { return plan_.taken_over.count() > 0; }

    [[nodiscard]] auto sleep_until(Instant time) const {
        return client_.engine_.sleep_until(client_.engine_.now() + (time - client_.network_.now()), nullptr);
    }

    /// Readers share a few names, so most of them join.
    [[nodiscard]] LockSpecs::Ptr spec_of(std::uint64_t lock) const {
        const bool has_readers = plan_.kept == Plan::Kept::readers;
        std::vector<std::string> names;
        for (std::uint32_t i = 0; i < plan_.lock_width; ++i)
            names.push_back(detail::joined({has_readers ? lock % 4 : lock, "/", i}));
        return client_.specs_.of(std::move(names),
                                 std::string(has_readers && client_.index_ == 0 ? plan_.lock_width : 0, '1'));
    }

    Task<bool> hold(std::uint32_t first, std::uint32_t step) {
        std::vector<SimLeasePtr> held;
        const LockOptions how{.ttl = plan_.ttl, .wait = std::chrono::seconds{10}};
        for (std::uint32_t lock = first; lock < plan_.lock_count; lock += step) {
            if (is_paced())
                co_await sleep_until(Plan::warm_up_at + plan_.taken_over * lock / plan_.lock_count);
            const LockSpecs::Ptr spec = spec_of(lock);
            Result<SimLeasePtr> result = co_await client_.locker_.join_or_acquire(spec, how, nullptr);
            if (client_.is_over_) co_return false;
            if (!result) {
                client_.history_.report(Property::progress, result.error().message());
                co_return false;
            }
            const SimLeasePtr& lease = held.emplace_back(*std::move(result));
            lease->renewal = {plan_.ttl, lease->acquired_at + std::chrono::hours{24}};
            client_.keep(lease);
            kept_.add(lease);
        }
        co_await sleep_until(plan_.holds_until);
        for (const SimLeasePtr& lease : held) {
            if (client_.is_over_) break;
            kept_.check_kept(*lease, client_.engine_.now());
            co_await client_.release(lease);
        }
        co_return true;
    }

    /// Its attempts take the counters of a node that has just come back above the ceilings. Repairs yield
    /// to calls, so it leaves them half of the nodes' time in the pause.
    Task<bool> poll() {
        Random random{plan_.seed, 8100};
        const Instant work_of_one = 2 * plan_.lock_width * plan_.service_time;
        const auto attempts = std::min<std::int64_t>(200, Plan::restart_pause / 2 / work_of_one);
        for (const Plan::Outage& outage : plan_.outages) {
            if (outage.kind == Plan::Outage::Kind::low_rate) continue;  // it might rightly get a lost lock
            co_await sleep_until(outage.end);
            for (int i = 0; i < attempts && !client_.is_over_ &&
                            client_.network_.now() < outage.end + Plan::restart_pause;
                 ++i) {
                const LockSpecs::Ptr spec = spec_of(random.below(plan_.lock_count));
                const Result<SimLeasePtr> result =
                    co_await client_.locker_.acquire(spec, {.ttl = plan_.ttl}, nullptr);
                if (result) client_.history_.report(Property::exclusion, "a rival got " + spec->resources[0]);
            }
        }
        co_return true;
    }

    Client& client_;
    const Plan& plan_;
    KeptLocks& kept_;
};

}  // namespace redlock::sim
