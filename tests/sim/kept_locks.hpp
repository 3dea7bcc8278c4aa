// SPDX-License-Identifier: Apache-2.0
// Checks that renewed locks are kept, and that their keys return to the nodes.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <set>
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

    /// A node in quarantine cannot vote on a share(). So holders do not share during the next fault.
    [[nodiscard]] bool has_quorum_for_share() const {
        return std::ranges::none_of(plan_.outages, [&](const Plan::Outage& outage) {
            const auto is_earlier_quarantine = [&](const Fault& fault) {
                return fault.at < outage.start && is_in_quarantine_after(fault);
            };
            return now_ >= outage.start && now_ <= outage.end &&
                   std::ranges::any_of(plan_.faults, is_earlier_quarantine);
        });
    }

    /// Returns true if a call that begins or ends now may meet slow disks, which outlast its patience.
    [[nodiscard]] bool are_calls_too_slow() const {
        return std::ranges::any_of(plan_.outages, [&](const Plan::Outage& outage) {
            return outage.kind == Plan::Outage::Kind::slow_disks &&
                   now_ > outage.start - plan_.time_to_spread() && now_ <= outage.end;
        });
    }

    void add(SimLeasePtr lease) {
        granted_at_.push_back(now_);
        leases_.push_back({std::move(lease), now_, given(!has_time_to_spread(), Excuse::new_lock)});
    }

    void on_release(const SimLease& lease) { released_.push_back(lease.grant->token.str()); }

    /// Call it before the holder gives the lease up.
    void check_kept(const SimLease& lease, SimTime now) {
        const auto kept =
            std::ranges::find(leases_, &lease, [](const Kept& each) { return each.lease.get(); });
        if (kept == leases_.end()) return;
        if (!kept->excuse) ++count_;
        const bool is_lost =
            lease.state() != detail::LeaseState::held || detail::has_passed(lease.owned_until(now), now);
        if (is_lost && plan_.has(Fault::Kind::low_rate)) {
            ++losses_;
        } else if (is_lost) {
            history_.report_unless(kept->excuse, Property::kept,
                                   "the renewed lock " + lease.grant->token.str().substr(0, 6) + " was lost");
        }
        leases_.erase(kept);
    }

    /// Call it when all leases are given up. The renewals of one round trip are under way before the client
    /// can know that the rate has fallen. They gain little and take the nodes' time, so they count as further
    /// locks.
    void check_losses() {
        if (losses_ == 0) return;
        const std::size_t load = plan_.lock_count + most_granted_within(plan_.longest_round_trip());
        const std::size_t allowed = std::max<std::size_t>(
            plan_.lock_count / 200, load - std::min<std::size_t>(load, plan_.locks_served));
        if (losses_ <= allowed) return;
        history_.report(Property::kept, std::to_string(losses_) + " of " + std::to_string(plan_.lock_count) +
                                            " renewed locks were lost, but the capacity allows only " +
                                            std::to_string(allowed) + " losses");
    }

    /// Checks the leases that were held at the end of the outage. A lock that every node has is no longer
    /// new.
    void check_repaired(const Plan::Outage& outage, std::vector<SimNode>& nodes) {
        for (auto& [lease, since, excuse] : leases_) {
            if (lease->state() != detail::LeaseState::held) continue;
            const std::string& token = lease->grant->token.str();
            bool is_everywhere = since + plan_.time_to_spread() < now_;
            for (std::size_t n = 0; n < nodes.size(); ++n) {
                is_everywhere = is_everywhere && excuse && nodes[n].has(token);
                if (since > outage.end || !lacks(nodes[n], *lease)) continue;
                history_.report_unless(
                    excuse, Property::repaired,
                    "node " + std::to_string(n) + " still lacks the key of " + token.substr(0, 6));
            }
            if (is_everywhere) excuse.reset();
        }
    }

    /// Returns the leases that have had the time to get their keys onto all nodes.
    [[nodiscard]] std::vector<SimLeasePtr> settled() const {
        std::vector<SimLeasePtr> all;
        for (const Kept& kept : leases_) {
            if (kept.since + plan_.time_to_spread() < now_) all.push_back(kept.lease);
        }
        return all;
    }

    /// Returns how many locks had to be kept.
    [[nodiscard]] std::size_t count() const noexcept { return count_; }

   private:
    [[nodiscard]] std::size_t most_granted_within(Instant time) const {
        std::ptrdiff_t most = 0;
        for (auto first = granted_at_.begin(); first != granted_at_.end(); ++first)
            most = std::max(most, std::lower_bound(first, granted_at_.end(), *first + time) - first);
        return static_cast<std::size_t>(most);
    }

    struct Kept {
        SimLeasePtr lease;
        Instant since;
        std::optional<Excuse> excuse;
    };

    /// A client may learn of a promotion only from its next renewal, and counts the quarantine from then on.
    [[nodiscard]] bool is_in_quarantine_after(const Fault& fault) const {
        return fault.may_begin_pause() && plan_.has_quarantine() && fault.at <= now_ &&
               now_ <= fault.at + fault.lasts + plan_.ttl / 2 + plan_.quarantine();
    }

    /// A node does not lack the keys if a rival's attempt has one of them. The key of an earlier holder is no
    /// such excuse.
    [[nodiscard]] bool lacks(SimNode& node, const SimLease& lease) const {
        static_cast<void>(node.redis().entries_at(node.wall_us()));
        ModelStore& store = node.redis().store();
        const detail::LockSpec& spec = lease.current_spec();
        const std::string& token = lease.grant->token.str();
        bool is_lacking = false;
        for (std::size_t i = 0; i < spec.resources.size(); ++i) {
            const std::string& resource = spec.resources[i];
            const auto reading = store.reading_at(resource);
            if (reading && spec.has_readers() && spec.modes[i] == '1') {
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
    std::vector<Instant> granted_at_;
    std::size_t count_ = 0;
    std::size_t losses_ = 0;  ///< if the nodes' rate is low
};

}  // namespace redlock::sim
