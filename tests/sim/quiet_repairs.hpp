// SPDX-License-Identifier: Apache-2.0
// Checks that a node that takes no keys does not cost the healthy nodes more requests.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "sim/history.hpp"
#include "sim/mishaps.hpp"
#include "sim/node.hpp"
#include "sim/plan.hpp"

namespace redlock::sim {

/// Counts the requests that name a holder's token, apart from its renewals and the watch. A renewal asks for
/// the whole ttl, and does not come right after another. Only those locks count that every node has when the
/// trouble starts, and that are held unchanged until it ends, because the others may need repairs elsewhere.
class QuietRepairs {
   public:
    QuietRepairs(const Plan& plan, const Instant& now, History& history, std::vector<SimNode>& nodes)
        : plan_{plan}, now_{now}, history_{history}, nodes_{nodes}, ttl_{std::to_string(plan.ttl.count())} {}

    /// Call it just before the node becomes full or blocked.
    void begin(std::uint32_t closed_node, const std::vector<SimLeasePtr>& leases) {
        locks_.clear();
        for (const SimLeasePtr& lease : leases) locks_.push_back({lease, &lease->current_spec()});
        for (SimNode& node : nodes_) {
            const Lifetimes there = lifetimes_in(node.redis().store(), {}, 0);
            std::erase_if(locks_, [&](const Lock& lock) { return !there.contains(lock.token()); });
        }
        counts_.assign(nodes_.size(), {});
        for (std::size_t n = 0; n < nodes_.size(); ++n) {
            if (n != closed_node)
                nodes_[n].on_answered = [this, n](ModelRedis::Words words) { count(n, words); };
        }
    }

    /// Call it just before the node takes keys again.
    void end() {
        std::erase_if(locks_, [](const Lock& lock) {
            return lock.lease->state() != detail::LeaseState::held ||
                   &lock.lease->current_spec() != lock.spec;
        });
        for (std::size_t n = 0; n < nodes_.size(); ++n) {
            nodes_[n].on_answered = nullptr;
            std::size_t extra = 0;
            for (const Lock& lock : locks_) {  // joined readers share a token
                if (const auto taken = counts_[n].extract(lock.token())) extra += taken.mapped().extra;
            }
            // A healthy node that lacks the script may miss a renewal, and then needs a repair of its own.
            if (extra <= locks_.size() || !plan_.loads_scripts) continue;
            history_.report(Property::quiet_repairs,
                            "node " + std::to_string(n) + " got " + std::to_string(extra) +
                                " requests beside the renewals of " + std::to_string(locks_.size()) +
                                " locks, while another node took no keys");
        }
    }

   private:
    struct Lock {
        SimLeasePtr lease;
        const detail::LockSpec* spec;  ///< a share() replaces it

        [[nodiscard]] std::string token() const { return lease->grant->token.str(); }
    };
    struct Count {
        Instant next_renewal{0};  ///< the earliest
        std::size_t extra = 0;
    };

    void count(std::size_t node, ModelRedis::Words words) {
        const std::string_view token = token_of(words);
        if (token.empty() || name_of(words) == "watch") return;
        Count& count = counts_[node][std::string{token}];
        if (now_ >= count.next_renewal && std::ranges::find(words, ttl_) != words.end()) {
            count.next_renewal = now_ + Instant{plan_.ttl} / 12;  // a quarter of the usual period
        } else {
            ++count.extra;
        }
    }

    const Plan& plan_;
    const Instant& now_;
    History& history_;
    std::vector<SimNode>& nodes_;
    std::string ttl_;
    std::vector<Lock> locks_;
    std::vector<std::map<std::string, Count>> counts_;  ///< by node and token
};

}  // namespace redlock::sim
