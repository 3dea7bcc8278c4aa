// SPDX-License-Identifier: Apache-2.0
// Records the results that clients saw, in true time, and checks them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/detail/lock/lease.hpp"
#include "sim/clock.hpp"
#include "sim/outcome.hpp"
#include "sim/plan.hpp"
#include "sim/timeline.hpp"

namespace redlock::sim {

using SimLease = detail::Lease;
using SimLeasePtr = detail::Ref<SimLease>;

class History {
   public:
    History(const Plan& plan, const Instant& now, Timeline& timeline)
        : plan_{plan}, now_{now}, timeline_{timeline} {}

    // ---- recording ---------------------------------------------------------------------------------

    void acquired(std::uint32_t client, const SimLeasePtr& lease, const ClientTime& time) {
        Tenure tenure{client, lease, &time, lease->valid_until(),
                      plan_.forgets_right_after(time.when(lease->granted_at))};
        check_exclusion(tenure);
        tenures_.push_back(std::move(tenure));
        ++acquired_count_;
        const bool has_joined = lease->origin == detail::Origin::joined;
        readers_.joined += has_joined ? 1 : 0;
        if (lease->claim->pool) check_permits(*lease->claim->pool);
        check_fences(*lease, time.when(has_joined ? lease->granted_at : lease->acquired_at));
    }

    /// Records a share() that started at `began`. It counts as the writer's last extension, and as the
    /// acquisition of what it wrote.
    void shared(const SimLease& lease, Instant began) {
        ++readers_.shares;
        check_extension(*lease.claim, lease, lease.fences, began);
        check_fences(lease, began, /*is_share=*/true);
    }

    /// Records an adoption. If it keeps the previous holder's fencing tokens, it is checked like an
    /// extension.
    void adopted(std::uint32_t client, const SimLeasePtr& lease, const ClientTime& time, Instant began,
                 bool is_same_fence) {
        adopted_.push_back(lease->token.str());
        Tenure tenure{client, lease, &time, lease->valid_until()};
        check_exclusion(tenure);
        tenures_.push_back(std::move(tenure));
        is_same_fence ? extended(*lease, began) : check_fences(*lease, began);
    }

    /// Call after every step of a client, because extensions move the end of a tenure.
    void look_at(std::uint32_t client) {
        for (Tenure& tenure : tenures_) {
            if (tenure.client != client || tenure.lease->state() != detail::LeaseState::held) continue;
            const auto until = tenure.lease->valid_until();
            if (until == tenure.known_until) continue;
            const bool is_longer = (until - tenure.known_until).count() > 0;
            tenure.known_until = until;
            if (is_longer) check_exclusion(tenure);
        }
        std::erase_if(tenures_, [](const Tenure& t) {
            return t.lease->state() != detail::LeaseState::held && !t.is_kept();
        });
    }

    /// Records that an extension that started at `began` was confirmed.
    void extended(const SimLease& lease, Instant began) {
        check_extension(lease.current_claim(), lease, lease.current_fences(), began);
    }

    void report(Property property, std::string what) {
        timeline_.note(now_, "!!! violation of ", to_string(property), ": ", what);
        // A miss must not hide the violation of a property that allows none.
        if (!violation_ || (depends_on_chance(violation_->property) && !depends_on_chance(property)))
            violation_ = Violation{property, now_, std::move(what)};
    }

    /// A request may end a lease early if it is delivered twice, or late on a connection that cannot be
    /// killed.
    void set_shortened_late() noexcept { is_shortened_late_ = true; }

    /// Once a fencing counter is lost, the order of fencing tokens depends on the wall clocks.
    void set_counters_lost() noexcept { are_counters_lost_ = true; }

    // ---- results -----------------------------------------------------------------------------------

    [[nodiscard]] const std::optional<Violation>& violation() const noexcept { return violation_; }
    [[nodiscard]] std::size_t acquired_count() const noexcept { return acquired_count_; }
    [[nodiscard]] const ReaderCounts& readers() const noexcept { return readers_; }
    [[nodiscard]] std::size_t overlap_count() const noexcept { return overlap_count_; }
    [[nodiscard]] std::size_t fence_failure_count() const noexcept { return fence_failure_count_; }

   private:
    struct Tenure {
        std::uint32_t client;
        SimLeasePtr lease;
        const ClientTime* time;  ///< the holder's clocks
        SimTime known_until;
        bool is_exempt = false;  ///< see Plan::forgets_right_after()

        [[nodiscard]] bool is_valid() const {
            return lease->state() == detail::LeaseState::held &&
                   lease->remaining(SimClock{*time}.now()).count() > 0;
        }

        /// Returns true if the lease was released, but its minimum time of holding still keeps others out.
        [[nodiscard]] bool is_kept() const {
            if (!lease->keep_until || lease->state() != detail::LeaseState::released || lease->was_revoked())
                return false;
            return !detail::has_passed(detail::first_of(*lease->keep_until, lease->valid_until()),
                                       SimClock{*time}.now());
        }
    };

    [[nodiscard]] static bool reads(const detail::Claim& claim, std::string_view resource) {
        const auto at =
            std::find(claim.resources.begin(), claim.resources.end(), resource) - claim.resources.begin();
        return claim.has_readers() && claim.modes[static_cast<std::size_t>(at)] == '1';
    }
    struct Completion {
        Instant at;
        std::string resource;
        std::int64_t fence;
        bool is_read;
    };

    void check_extension(const detail::Claim& claim, const SimLease& lease, const detail::Numbers& fences,
                         Instant began) {
        for (const Completion& other : completions_) {
            if (other.at > began) continue;
            for (std::size_t i = 0; i < fences.size(); ++i) {
                if (other.resource != claim.resources[i] || other.fence <= fences[i]) continue;
                if (other.is_read && reads(claim, other.resource)) continue;
                // If clients share a lock's token, only the fencing counter prevents this.
                const bool rests_on_counter = is_adopted_twice(lease);
                fencing_violated("an extension of token " + std::to_string(fences[i]) +
                                     " was confirmed after token " + std::to_string(other.fence) +
                                     " was issued",
                                 rests_on_counter);
            }
        }
    }

    void check_permits(const detail::Claim& pool) {
        ++readers_.permits;
        const auto held = std::count_if(tenures_.begin(), tenures_.end(), [](const Tenure& tenure) {
            return tenure.lease->claim->pool && tenure.is_valid() && !tenure.is_exempt;
        });
        std::size_t most = pool.permits;  // while clients disagree, the largest number is the limit
        for (const Plan::Call& call : plan_.calls) most = std::max<std::size_t>(most, call.permits);
        if (static_cast<std::size_t>(held) <= most || !plan_.is_sound() || is_shortened_late_) return;
        report(Property::few_permits,
               std::to_string(held) + " of " + std::to_string(most) + " permits are held");
    }

    void check_exclusion(const Tenure& tenure) {
        if (!tenure.is_valid()) {
            if (tenure.lease->state() == detail::LeaseState::held) {
                report(Property::exclusion, "a lease had already expired when it was granted");
            }
            return;
        }
        for (const Tenure& other : tenures_) {
            if (other.lease == tenure.lease || !(other.is_valid() || other.is_kept())) continue;
            if (is_adopted_twice(*tenure.lease) || is_adopted_twice(*other.lease)) continue;
            for (const std::string& resource : tenure.lease->claim->resources) {
                const auto& theirs = other.lease->claim->resources;
                if (std::find(theirs.begin(), theirs.end(), resource) == theirs.end()) continue;
                if (reads(tenure.lease->current_claim(), resource) &&
                    reads(other.lease->current_claim(), resource)) {
                    readers_.side_by_side += tenure.client != other.client ? 1 : 0;
                    continue;
                }
                overlap_count_ += 1;
                std::string what = "client " + std::to_string(tenure.client) + " (token " +
                                   tenure.lease->token.str().substr(0, 6) + ") and client " +
                                   std::to_string(other.client) + " (token " +
                                   other.lease->token.str().substr(0, 6) + ") hold " + resource;
                REDLOCK_MARK("bare_quorum_forgets_new_lock", tenure.is_exempt || other.is_exempt);
                if (plan_.is_sound() && !is_shortened_late_ && !tenure.is_exempt && !other.is_exempt) {
                    report(Property::exclusion, std::move(what));
                } else {
                    timeline_.note(now_, "    an assumption is broken: ", what);
                }
            }
        }
    }

    /// Two clients that adopt the same token both hold the lock until one unlocks. Only fencing separates
    /// them.
    [[nodiscard]] bool is_adopted_twice(const SimLease& lease) const {
        return std::count(adopted_.begin(), adopted_.end(), lease.token.str()) > 1;
    }

    void check_fences(const SimLease& lease, Instant began, bool is_share = false) {
        for (std::size_t i = 0; i < lease.fences.size(); ++i) {
            const std::string& resource = lease.claim->resources[i];
            if (is_share && reads(*lease.claim, resource)) continue;
            const bool is_read = reads(lease.current_claim(), resource);
            const auto fence = static_cast<std::int64_t>(lease.fencing_token(i));
            for (const Completion& other : completions_) {
                if (other.resource != resource || (is_read && other.is_read)) continue;
                const bool is_before = other.at < began;
                if (other.fence != fence && (!is_before || other.fence < fence)) continue;
                fencing_violated("token " + std::to_string(fence) + " of " + resource +
                                 " was issued after token " + std::to_string(other.fence));
            }
            completions_.push_back({now_, resource, fence, is_read});
        }
    }

    void fencing_violated(std::string what, bool rests_on_counter = false) {
        ++fence_failure_count_;
        if (are_counters_lost_ && (rests_on_counter || !plan_.has_true_clocks())) {
            timeline_.note(now_, "    an assumption is broken: ", what);
        } else {
            report(Property::fencing, std::move(what));
        }
    }

    const Plan& plan_;
    const Instant& now_;
    Timeline& timeline_;
    std::vector<Tenure> tenures_;
    std::vector<Completion> completions_;
    std::vector<std::string> adopted_;  ///< the token of each adoption
    std::optional<Violation> violation_;
    ReaderCounts readers_;
    std::size_t acquired_count_ = 0;
    std::size_t overlap_count_ = 0;
    std::size_t fence_failure_count_ = 0;
    bool are_counters_lost_ = false;
    bool is_shortened_late_ = false;
};

}  // namespace redlock::sim
