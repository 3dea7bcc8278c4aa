// SPDX-License-Identifier: Apache-2.0
// Finds out whether a node keeps others away from a lease's resource for as long as the lease claims it.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>

#include "redlock/detail/protocol/lock_spec.hpp"
#include "sim/node.hpp"
#include "sim/plan.hpp"

namespace redlock::sim {

/// What a valid lease promises about one resource, in true time.
struct Claim {
    const std::string& resource;
    const std::string& token;
    bool reads;
    Instant since;
    Instant until;
};

/// A writer's key serves a reader too, as during a share().
[[nodiscard]] inline bool has_key_for(const Claim& claim, SimNode& node) {
    ModelStore& store = node.redis().store();
    const auto lasts = [&](std::int64_t end_ms) { return end_ms >= node.wall_us(claim.until) / 1000; };
    const ModelStore::Entry* const key = store.find(claim.resource);
    if (key == nullptr || !lasts(key->expires_ms)) return false;
    const auto reading = ModelStore::reading_in(key);
    if (!reading) return key->value == claim.token;
    if (!claim.reads) return false;
    if (!reading->sole.empty()) return reading->sole == claim.token;
    return std::ranges::any_of(
        store.members_of(detail::fence_key(claim.resource, detail::readers_suffix)),
        [&](const ModelStore::Member& reader) { return reader.name == claim.token && lasts(reader.score); });
}

/// Returns true if the node may have lost keys since the claim began. Only `exclusion` judges what follows.
[[nodiscard]] inline bool may_have_forgotten(const Claim& claim, std::uint32_t node, const Plan& plan,
                                             Instant now) {
    // A replaced master takes keys for that long, and they end with it.
    const std::chrono::seconds afterlife{plan.wiring.has_zombies ? 4 : 0};
    return std::ranges::any_of(plan.faults, [&](const Fault& fault) {
        const bool drops_keys = fault.loses_data() || fault.kind == Fault::Kind::clock_forward;
        return fault.node == node && drops_keys && fault.at <= now &&
               claim.since <= fault.at + fault.lasts + afterlife;
    });
}

}  // namespace redlock::sim
