// SPDX-License-Identifier: Apache-2.0
// The core without the algorithm: the test builds each request, and the nodes of a World vote on it.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "redlock/detail/core/lease.hpp"
#include "redlock/detail/core/requests.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {

// Has three nodes, which answer at once. Only the test moves the time.
class BareCore final {
   public:
    explicit BareCore(const Options& options = plain_options())
        : context_{std::make_unique<ScriptedTransport>(world), detail::clock_of(world.clock), options} {
        for (std::size_t i = 0; i < world.size(); ++i) world[i]->round_trip = 0ns;
    }

    [[nodiscard]] const detail::Requests& requests() const noexcept { return requests_; }
    [[nodiscard]] const Options& options() const noexcept { return context_.options(); }
    [[nodiscard]] detail::TimePoint now() const { return context_.now(); }

    // Returns a grant without a lease, with a new token.
    [[nodiscard]] detail::GrantPtr new_grant() {
        const Token token = Token::parse("token" + std::to_string(++grants_));
        return detail::make_ref<detail::Grant>(token, world.size());
    }

    // Returns a round that is not sent yet.
    [[nodiscard]] detail::RoundPtr round_of(
        detail::Request&& request, const detail::RoundSettings& settings = detail::round_kinds::ask_all) {
        return context_.make_round(std::move(request), {settings, now(), now() + 1s});
    }

    // Sends the round, and returns it with the votes that have arrived.
    detail::RoundPtr send(const detail::RoundPtr& round) {
        engine_.submit(round);
        settle();
        return round;
    }

    detail::RoundPtr ask(detail::Request&& request) { return send(round_of(std::move(request))); }

    // Handles all that is due. Connecting, sending and reading may each take a turn.
    void settle() {
        for (int turn = 0; turn < 8; ++turn) engine_.take_turn();
    }

    // Returns null if the nodes do not grant the lock.
    [[nodiscard]] detail::LeasePtr acquire(const detail::LockSpecPtr& spec, std::chrono::milliseconds ttl) {
        return detail::Lease::first(spec, *ask(requests_.acquire(*spec, new_grant(), ttl)), now());
    }

    World world{3};

   private:
    detail::EngineEvents events_;
    const detail::Context context_;
    detail::Engine engine_{context_, events_};
    detail::HighestFence highest_fence_{context_.options().fence_ttl};
    detail::Requests requests_{context_.clock(), context_.options(), highest_fence_};
    int grants_ = 0;
};

}  // namespace redlock::test
