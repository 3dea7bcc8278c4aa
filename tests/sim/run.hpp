// SPDX-License-Identifier: Apache-2.0
// Runs one or many schedules, and shrinks a failing one.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/outcome.hpp"
#include "sim/plan.hpp"
#include "sim/schedule.hpp"

namespace redlock::sim {

[[nodiscard]] Plan plan_of(const Schedule& schedule);

using Adapt = std::function<void(Plan&)>;

/// Further worlds may follow the plan's own, such as a race. `adapt_further` may change their plans.
[[nodiscard]] Outcome run(const Plan& plan, bool with_timeline = false, const Adapt& adapt_further = {});
/// Runs a schedule at Depth::streams.
[[nodiscard]] Outcome run_on_streams(const Plan& plan, bool with_timeline);

/// Marks exist only with REDLOCK_ASSERTIONS.
#ifdef REDLOCK_ASSERTIONS
inline constexpr bool has_assertions = true;
#else
inline constexpr bool has_assertions = false;
#endif

/// A schedule that has violated a property.
struct Culprit {
    Schedule schedule;
    Violation violation;

    /// Returns one line with the schedule's arguments, the property and the violation.
    [[nodiscard]] std::string text() const;
};

/// The results of many schedules.
struct Totals {
    std::size_t schedules = 0;
    std::size_t events = 0;
    std::size_t acquired = 0;
    std::size_t kept = 0;
    std::size_t native_deletes = 0;
    std::size_t native_refusals = 0;
    Redirections redirections;
    ReaderCounts readers;
    std::array<std::size_t, Fault::kind_count> faults{};
    std::uint64_t digest = 0;                ///< differs if any schedule has run differently
    std::vector<std::uint64_t> overlapping;  ///< seeds that violated exclusion under a broken assumption
    std::map<Excuse, std::vector<std::uint64_t>> excused;  ///< the seeds that have used each excuse
    std::set<std::string_view> marks;                      ///< those that any schedule has reached
    std::vector<Culprit> misses;                           ///< of the properties that depend on chance
    /// The violation of any other property, or the miss that has exceeded the stated rate.
    std::optional<Culprit> failure;

    void add(const Schedule& schedule, const Outcome& outcome);

    /// A schedule counts once, because one fault may hit a hundred keys.
    [[nodiscard]] std::size_t uses_of(Excuse excuse) const {
        return excused.contains(excuse) ? excused.at(excuse).size() : 0;
    }

    /// Returns true if races are undecided no more often than a property may be missed.
    [[nodiscard]] bool are_races_decided() const {
        return is_within_rate(uses_of(Excuse::far_contender), schedules);
    }
};

/// Like run(), but if an assertion fails, it prints the schedule's arguments.
[[nodiscard]] Outcome run(const Schedule& schedule);

/// Runs schedules with consecutive seeds, until the first failure.
[[nodiscard]] Totals run_many(Schedule first, std::uint64_t count);

/// Removes faults, clients and operations from a plan as long as `still_fails` returns true.
class Shrinker {
   public:
    using StillFails = std::function<bool(const Outcome&)>;

    Shrinker(Plan plan, StillFails still_fails)
        : plan_{std::move(plan)}, still_fails_{std::move(still_fails)} {}

    [[nodiscard]] Plan shrink();

   private:
    /// Tries dropping half of the faults, then a quarter, and so on down to single faults.
    bool drop_faults();

    [[nodiscard]] bool has_drift() const;

    bool try_with(const std::function<void(Plan&)>& change);

    Plan plan_;
    StillFails still_fails_;
};

/// Returns the smallest plan it can find that violates the same property.
[[nodiscard]] Plan shrink(Plan plan, Property property);

}  // namespace redlock::sim
