// SPDX-License-Identifier: Apache-2.0
// The result of a schedule.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "sim/clock.hpp"
#include "sim/excuse.hpp"
#include "sim/plan.hpp"
#include "sim/property.hpp"

namespace redlock::sim {

struct Violation {
    Property property;
    Instant at;
    std::string what;
};

/// Counts the requests that clusters did not serve from their slot's data.
struct Redirections {
    std::size_t moved = 0;
    std::size_t asked = 0;
    std::size_t try_again = 0;
    std::size_t zombie_replies = 0;  ///< by a master that does not know yet that it was replaced
    std::size_t strangers = 0;       ///< connections to an unrelated server at an old address

    void add(const Redirections& other) noexcept {
        moved += other.moved;
        asked += other.asked;
        try_again += other.try_again;
        zombie_replies += other.zombie_replies;
        strangers += other.strangers;
    }
};

/// Counts what only schedules with readers do.
struct ReaderCounts {
    std::size_t side_by_side = 0;  ///< readers beside another client's
    std::size_t joined = 0;
    std::size_t followed = 0;  ///< leases that another reader's renewal has prolonged
    std::size_t shares = 0;
    std::size_t permits = 0;

    void add(const ReaderCounts& other) noexcept {
        side_by_side += other.side_by_side;
        joined += other.joined;
        followed += other.followed;
        shares += other.shares;
        permits += other.permits;
    }
};

/// The result of a schedule.
struct Outcome {
    std::optional<Violation> violation;
    std::size_t events = 0;
    std::size_t acquired = 0;
    std::size_t kept = 0;            ///< renewed locks that had to be kept
    std::size_t overlaps = 0;        ///< overlapping leases, if an assumption is broken
    std::set<Excuse> excuses;        ///< those that have suppressed a violation
    std::size_t native_deletes = 0;  ///< keys that DELEX or DELIFEQ removed
    std::size_t native_refusals = 0;
    ReaderCounts readers;
    Redirections redirections;
    std::array<std::size_t, Fault::kind_count> faults{};
    Instant lasted{0};
    std::set<std::string_view> marks;  ///< those that it has reached; see REDLOCK_MARK
    std::string timeline;
};

}  // namespace redlock::sim
