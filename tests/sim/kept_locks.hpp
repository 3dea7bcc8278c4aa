// SPDX-License-Identifier: Apache-2.0
// Checks that renewed locks are kept, and that their keys return to the nodes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "sim/history.hpp"
#include "sim/node.hpp"
#include "sim/plan.hpp"

namespace redlock::sim {

class KeptLocks {
   public:
    KeptLocks(const Plan& plan, const Instant& now, History& history)
        : plan_{plan}, now_{now}, history_{history} {}

    /// Returns false if an outage begins so close to now that a new lock may still be on a bare quorum. No
    /// algorithm can keep that lock.
    [[nodiscard]] bool has_time_to_spread() const {
        return std::none_of(plan_.outages.begin(), plan_.outages.end(), [&](const Plan::Outage& outage) {
            return now_ > outage.start - plan_.time_to_spread() &&
                   now_ < outage.start + plan_.time_to_spread();
        });
    }

    /// A node in quarantine cannot vote on a share(). Beside the next fault, that makes more than a minority.
    [[nodiscard]] bool has_quorum_for_share() const {
        for (std::size_t i = 1; plan_.options.restart_quarantine && i < plan_.outages.size(); ++i) {
            const Plan::Outage& outage = plan_.outages[i];
            const bool is_early = outage.start < plan_.outages[i - 1].end + plan_.ttl;
            if (is_early && now_ >= outage.start && now_ <= outage.end) return false;
        }
        return true;
    }

    void add(SimLeasePtr lease) { leases_.push_back({std::move(lease), now_}); }

    void on_release(const SimLease& lease) { released_.push_back(lease.token.str()); }

    /// Call it before the holder gives the lease up.
    void check_kept(const SimLease& lease, SimTime now) {
        if (std::erase_if(leases_, [&](const Kept& kept) { return kept.lease.get() == &lease; }) == 0) return;
        ++count_;
        if (lease.remaining(now).count() > 0) return;
        history_.report(Property::kept, "the renewed lock " + lease.token.str().substr(0, 6) + " was lost");
    }

    /// Checks the leases that were held at the end of the outage.
    void check_repaired(const Plan::Outage& outage, std::vector<SimNode>& nodes) {
        for (const auto& [lease, since] : leases_) {
            if (since > outage.end || lease->state() != detail::LeaseState::held) continue;
            for (std::size_t n = 0; n < nodes.size(); ++n) {
                if (!lacks(nodes[n], *lease)) continue;
                history_.report(Property::repaired, "node " + std::to_string(n) + " still lacks the key of " +
                                                        lease->token.str().substr(0, 6));
            }
        }
    }

    /// Returns how many locks had to be kept.
    [[nodiscard]] std::size_t count() const noexcept { return count_; }

   private:
    struct Kept {
        SimLeasePtr lease;
        Instant since;
    };

    /// A node does not lack the keys if a rival's attempt has one of them. The key of an earlier holder is no
    /// such excuse.
    [[nodiscard]] bool lacks(SimNode& node, const SimLease& lease) const {
        static_cast<void>(node.redis().entries_at(node.wall_us()));
        ModelStore& store = node.redis().store();
        const detail::Claim& claim = lease.current_claim();
        const std::string& token = lease.token.str();
        bool is_lacking = false;
        for (std::size_t i = 0; i < claim.resources.size(); ++i) {
            const std::string& resource = claim.resources[i];
            const auto reading = store.reading_at(resource);
            if (reading && claim.has_readers() && claim.modes[i] == '1') {
                const auto readers = store.members_of(detail::fence_key(resource, detail::readers_suffix));
                const auto is_ours = [&](const ModelStore::Member& reader) { return reader.name == token; };
                is_lacking |= reading->sole != token && std::none_of(readers.begin(), readers.end(), is_ours);
            } else if (!store.exists(resource)) {
                is_lacking = true;
            } else if (!store.has(resource, token)) {
                return std::any_of(released_.begin(), released_.end(),
                                   [&](const std::string& earlier) { return store.has(resource, earlier); });
            }
        }
        return is_lacking;
    }

    const Plan& plan_;
    const Instant& now_;
    History& history_;
    std::vector<Kept> leases_;
    std::vector<std::string> released_;
    std::size_t count_ = 0;
};

}  // namespace redlock::sim
