// SPDX-License-Identifier: Apache-2.0
// The properties that the simulators check; docs/internals/correctness.md has their assumptions.
#pragma once

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace redlock::sim {

enum class Property : std::uint8_t {
    exclusion,   ///< no writer's lease is valid beside another lease of its resource
    no_orphans,  ///< no key outlives its ttl, and none is left after a release or a failure
    bounded,     ///< every call returns within its bound
    /// Once the faults stop, someone gets the lock; without faults, a release notifies a waiter.
    progress,
    loss_reported,    ///< a quorum's no loses the lock for all holders; lost() comes by the validity's end
    fencing,          ///< tokens are unique, and increase from one acquisition to the next
    counter_lasts,    ///< a counter outlives its leases, and no request lowers its value or its expiry
    service,          ///< a node votes again within a bounded time after its fault ends
    few_connects,     ///< the number of connects to a node per second is bounded
    no_secrets,       ///< no message reveals a password
    only_ours,        ///< data that is not ours is never changed
    in_bounds,        ///< the unanswered requests to a node are bounded
    reason_reported,  ///< if a node says why it closes a connection, that reason is reported
    nothing_owed,     ///< no work is left for keys that can no longer exist
    one_wins,         ///< of simultaneous attempts for a free resource, exactly one succeeds
    writer_served,    ///< without faults, busy readers do not starve a writer
    few_permits,      ///< no more permits are held than exist
    kept,             ///< a renewed lock outlasts the faults of one minority after another
    repaired,         ///< before the next such fault, every node has its key
    quiet_repairs,    ///< a node that takes no keys costs the others at most one more request per lock
    granted,          ///< what is free stays idle for only a few round trips while a call waits for it
    true_reason,      ///< no call blames healthy nodes
    whole_wait,       ///< a call gives up only near the end of its wait
    never_worse,      ///< a call succeeds if there is enough for all, however short its wait
    order,            ///< the readers and writers of a process are served in order, or in phases
    no_starvation,    ///< busy processes let a waiter of another process have its turn, however far away
    survives,         ///< with a healthy majority, calls get through the ordinary troubles of a network
    covered,          ///< a quorum keeps a valid lease's keys until its end
    pauses,           ///< a pause keeps new locks out for its time, and calls fail or wait as R81 says
    running,          ///< the simulation terminates
};

[[nodiscard]] constexpr std::string_view to_string(Property property) noexcept {
    switch (property) {
        case Property::exclusion: return "exclusion";
        case Property::no_orphans: return "no_orphans";
        case Property::bounded: return "bounded";
        case Property::progress: return "progress";
        case Property::loss_reported: return "loss_reported";
        case Property::fencing: return "fencing";
        case Property::counter_lasts: return "counter_lasts";
        case Property::service: return "service";
        case Property::few_connects: return "few_connects";
        case Property::no_secrets: return "no_secrets";
        case Property::only_ours: return "only_ours";
        case Property::in_bounds: return "in_bounds";
        case Property::reason_reported: return "reason_reported";
        case Property::nothing_owed: return "nothing_owed";
        case Property::one_wins: return "one_wins";
        case Property::writer_served: return "writer_served";
        case Property::few_permits: return "few_permits";
        case Property::kept: return "kept";
        case Property::repaired: return "repaired";
        case Property::quiet_repairs: return "quiet_repairs";
        case Property::granted: return "granted";
        case Property::true_reason: return "true_reason";
        case Property::whole_wait: return "whole_wait";
        case Property::never_worse: return "never_worse";
        case Property::order: return "order";
        case Property::no_starvation: return "no_starvation";
        case Property::survives: return "survives";
        case Property::covered: return "covered";
        case Property::pauses: return "pauses";
        case Property::running: return "running";
    }
    return {};
}

/// These must hold whatever the code outside the library's core does.
[[nodiscard]] constexpr bool is_of_safety(Property property) noexcept {
    return property == Property::exclusion || property == Property::few_permits ||
           property == Property::fencing || property == Property::counter_lasts ||
           property == Property::covered;
}

/// Random pauses and random choices of a permit decide these, so an unlucky schedule may *miss* them. All
/// other properties hold in every schedule.
[[nodiscard]] constexpr bool depends_on_chance(Property property) noexcept {
    return property == Property::one_wins || property == Property::granted ||
           property == Property::never_worse || property == Property::no_starvation;
}

/// The stated rate of each such property.
inline constexpr int misses_per_million = 10;

/// Returns false if, at the stated rate, less than one run in a thousand would have so many misses.
[[nodiscard]] inline bool is_within_rate(std::size_t misses, std::size_t schedules) noexcept {
    const double expected = static_cast<double>(schedules) * misses_per_million / 1e6;
    double chance_of_fewer = 0;  // by Poisson's distribution
    for (std::size_t i = 0; i < misses; ++i) {
        const auto count = static_cast<double>(i);
        chance_of_fewer += std::exp(count * std::log(expected) - expected - std::lgamma(count + 1));
    }
    return 1 - chance_of_fewer >= 0.001;
}

}  // namespace redlock::sim
