// SPDX-License-Identifier: Apache-2.0
// The workers of a world with a late shortening; see ShorteningPlanner.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/task.hpp"
#include "sim/handovers.hpp"
#include "sim/history.hpp"
#include "sim/lock_specs.hpp"
#include "sim/plan.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

/// Client 0 shortens its lock and then makes it last again. The other client polls.
template <class Client>
class Shortener {
   public:
    Shortener(Client& client, const Plan::Shortening& shortening)
        : client_{client}, plan_{client.plan_}, shortening_{shortening} {}

    void start() { client_.start(client_.index_ == 0 ? hold() : poll()); }

   private:
    /// What the holder does after the shortening. Unless it renews or hands over, it then extends far.
    enum class Then : std::uint8_t { extends, renews, hands_over, shortens_again, shares };

    [[nodiscard]] auto sleep_until(Instant time) const {
        return client_.engine_.sleep_until(client_.engine_.now() + (time - client_.network_.now()), nullptr);
    }
    [[nodiscard]] Instant end() const noexcept { return shortening_.at + plan_.ttl; }

    [[nodiscard]] LockSpecs::Ptr draw_spec() {
        const LockSpecs& specs = client_.specs_;
        if (random_.chance(60)) return specs.red();
        // A Mishap knows only a token's last key. So a key that it reads would hide a cut that needs its
        // excuse.
        const bool may_read = plan_.has_readers() && plan_.options.fencing;
        return specs.of({"red", "blue"}, may_read ? "01" : "");
    }

    Task<bool> hold() {
        const LockOptions how{.ttl = plan_.ttl};
        const LockSpecs::Ptr spec = draw_spec();
        co_await sleep_until(Plan::warm_up_at);
        SimLeasePtr lease = co_await client_.acquire(spec, how, {});
        if (!lease) co_return false;
        if (const auto raises_at = shortening_.raises_at) {
            co_await sleep_until(*raises_at);
            co_await client_.extend(lease, plan_.ttl);
        }
        co_await sleep_until(shortening_.at);
        REDLOCK_MARK("shortening_while_raise_is_pending", lease->grant->ceiling.pending() != 0);
        co_await client_.extend(lease, shortening_.ttl);
        const Instant pause = random_.spread(Instant{1000}, Instant{shortening_.ttl} / 4);
        co_await sleep_until(client_.network_.now() + pause);
        lease = co_await make_last(std::move(lease));
        co_await sleep_until(end());
        if (lease && !client_.is_over_) co_await client_.release(std::move(lease));
        co_return true;
    }

    /// Returns the lease to release, if any.
    Task<SimLeasePtr> make_last(SimLeasePtr lease) {
        const auto then = random_.chance(40) ? Then::extends : static_cast<Then>(random_.below(5));
        if (then == Then::renews) {
            lease->renewal = {plan_.ttl, lease->acquired_at + std::chrono::hours{1}};
            client_.keep(lease);
            co_return lease;
        }
        if (then == Then::hands_over) {
            co_await client_.hand_over(lease, random_);
            std::optional<HandedOver> handed = client_.handovers_.take_once();
            if (!handed || client_.is_over_) co_return nullptr;
            co_return co_await client_.adopt(*std::move(handed), plan_.ttl);
        }
        if (then == Then::shortens_again) co_await client_.extend(lease, shortening_.ttl / 2);
        if (then == Then::shares && plan_.has_readers()) co_await client_.share(lease);
        for (int tries = 0; tries < 3 && !client_.is_over_; ++tries) {
            const bool is_extended = co_await client_.extend(lease, plan_.ttl);
            if (is_extended) break;
        }
        co_return lease;
    }

    Task<bool> poll() {
        if (const auto raises_at = shortening_.raises_at)
            co_await try_at(*raises_at - Plan::Shortening::rivals_lead);
        for (Instant at = shortening_.at + shortening_.ttl; at < end() && !client_.is_over_;
             at += plan_.ttl / 6)
            co_await try_at(at);
        co_return true;
    }

    Task<> try_at(Instant time) {
        const LockOptions how{.ttl = plan_.ttl};
        const LockSpecs::Ptr spec = client_.specs_.red();
        co_await sleep_until(time);
        SimLeasePtr lease = co_await client_.acquire(spec, how, {});
        if (lease && !client_.is_over_) co_await client_.release(std::move(lease));
    }

    Client& client_;
    const Plan& plan_;
    Plan::Shortening shortening_;
    Random random_{plan_.seed, 4101};
};

}  // namespace redlock::sim
