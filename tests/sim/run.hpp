// SPDX-License-Identifier: Apache-2.0
// Runs one or many schedules, and shrinks a failing one.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/outcome.hpp"
#include "sim/plan.hpp"

namespace redlock::sim {

[[nodiscard]] Plan plan_of(std::uint64_t seed, Broken broken, Depth depth = Depth::messages);

[[nodiscard]] Outcome run(const Plan& plan, bool with_timeline = false);
/// Runs a schedule at Depth::streams.
[[nodiscard]] Outcome run_on_streams(const Plan& plan, bool with_timeline);

struct Seeds {
    std::uint64_t first = 1;
    std::uint64_t count = 1;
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
    std::vector<std::uint64_t> overlapping;  ///< seeds that violated exclusion under a broken assumption
    /// Seeds that violated fencing with lost counters and wrong clocks.
    std::vector<std::uint64_t> tokens_disordered;
    std::optional<std::uint64_t> failing;  ///< the first seed with a violation; the run stopped there
    std::optional<Violation> violation;
};

/// Runs until the first violation.
[[nodiscard]] Totals run_many(Seeds seeds, Broken broken, Depth depth = Depth::messages);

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
