// SPDX-License-Identifier: Apache-2.0
// Plans an outage in which a majority of the nodes confirms each renewal, but only after its patience.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>

#include "sim/plan.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

class SlowDiskPlanner {
   public:
    SlowDiskPlanner(Plan& plan, Random& random) : plan_{plan}, random_{random}, ttl_{plan.ttl} {}

    /// Adds the faults, and returns when the last slow reply has left.
    [[nodiscard]] Instant draw(Instant at) {
        const Instant lasts = random_.between(ttl_, ttl_ * (random_.chance(75) ? 3 : 6) / 2);
        const auto beside = static_cast<Beside>(random_.below(4));
        const Instant fsync = draw_fsync(beside);
        const std::int64_t fewest = plan_.node_count - minority();
        const std::int64_t count = random_.between(fewest, std::int64_t{plan_.node_count});
        const auto first = static_cast<std::uint32_t>(random_.below(plan_.node_count));
        for (std::uint32_t i = 0; i < count; ++i) {
            plan_.faults.push_back({.kind = Kind::slow_disk,
                                    .at = at,
                                    .lasts = lasts,
                                    .node = (first + i) % plan_.node_count,
                                    .amount = std::chrono::ceil<std::chrono::microseconds>(fsync).count()});
        }
        if (beside == Beside::minority_down) take_minority_down(at, lasts);
        if (beside == Beside::refusals) refuse_beside_hang(at, lasts);
        return at + lasts + 2 * fsync;
    }

   private:
    using Kind = Fault::Kind;
    /// What else happens meanwhile. The other two values that are drawn mean nothing.
    enum class Beside : std::uint8_t { minority_down, refusals };

    [[nodiscard]] std::uint32_t minority() const noexcept { return (plan_.node_count - 1) / 2; }

    /// A renewal is due when two thirds of the validity are left. Four fsyncs fit into that: two for a node
    /// that lacks the script, and two for the renewal. A refusal needs time for a pause too.
    [[nodiscard]] Instant draw_fsync(Beside beside) {
        const Instant patience = std::min<Instant>(std::chrono::seconds{1}, ttl_ / 10);
        return random_.between(patience, beside == Beside::refusals ? ttl_ / 8 : ttl_ * 4 / 25);
    }

    void take_minority_down(Instant at, Instant lasts) {
        constexpr std::array kinds{Kind::crash_keep, Kind::crash_lose, Kind::hang};
        const auto first = static_cast<std::uint32_t>(random_.below(plan_.node_count));
        for (std::uint32_t i = 0; i < minority(); ++i) {
            Fault fault{.at = at, .node = (first + i) % plan_.node_count};
            fault.kind = kinds[random_.below(kinds.size())];
            fault.lasts = random_.between(lasts / 2, lasts);
            plan_.faults.push_back(fault);
        }
    }

    /// A minority hangs, and one more node refuses for a moment in each ttl. A renewal must ask it again.
    void refuse_beside_hang(Instant at, Instant lasts) {
        const auto refuser = static_cast<std::uint32_t>(random_.below(plan_.node_count));
        for (std::uint32_t i = 1; i <= minority(); ++i) {
            plan_.faults.push_back(
                {.kind = Kind::hang, .at = at, .lasts = lasts, .node = (refuser + i) % plan_.node_count});
        }
        const Instant longest = ttl_ / 12;
        for (Instant from = at + random_.between(Instant{0}, ttl_ / 2); from + longest < at + lasts;
             from += ttl_) {
            Fault fault{.kind = Kind::refuse, .at = from, .node = refuser};
            fault.lasts = random_.between(longest / 4, longest);
            fault.amount = random_.between(0, 3);
            plan_.faults.push_back(fault);
        }
    }

    Plan& plan_;
    Random& random_;
    Instant ttl_;
};

}  // namespace redlock::sim
