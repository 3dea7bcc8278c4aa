// SPDX-License-Identifier: Apache-2.0
// Uses a Redlock with <redlock/interface.hpp> alone.
#include <redlock/interface.hpp>

#include "users.hpp"

bool use_in_face(redlock::Redlock& locks) {
    using namespace std::chrono_literals;
    auto lock = locks.lock("face", {.ttl = 1min, .wait = 10s, .renew = true});
    if (!lock || !lock->extend(1min) || lock->lost().stop_requested()) return false;
    const auto refused = locks.try_lock("face", 1min);
    if (refused || refused.error().message().empty()) return false;
    auto adopted = locks.adopt(redlock::Handoff::parse(lock->detach().str()), 1min);
    const auto seen = locks.inspect("face");
    return adopted && seen && seen->state == redlock::Inspection::State::held && locks.nodes().size() == 1 &&
           adopted->share() && adopted->unlock();
}
