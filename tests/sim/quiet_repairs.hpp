// SPDX-License-Identifier: Apache-2.0
// Checks that a node that takes no keys does not cost the healthy nodes more requests.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/history.hpp"
#include "sim/mishaps.hpp"
#include "sim/node.hpp"
#include "sim/plan.hpp"

namespace redlock::sim {

/// Counts the requests that name a holder's token, apart from its renewals, detach() and the watch. A renewal
/// asks for the whole ttl, and does not come right after another. Only those locks count that every node has
/// when the trouble starts, and that are held without a share() until it ends. The others cause requests of
/// their own.
class QuietRepairs {
   public:
    QuietRepairs(const Plan& plan, const Instant& now, History& history, std::vector<SimNode>& nodes)
        : plan_{plan}, now_{now}, history_{history}, nodes_{nodes}, ttl_{std::to_string(plan.ttl.count())} {}

    /// Call it just before the node becomes full or blocked.
    void begin(std::uint32_t closed_node, std::vector<SimLeasePtr> leases) {
        locks_ = std::move(leases);
        for (SimNode& node : nodes_) {
            const Lifetimes there = lifetimes_in(node.redis().store(), {}, 0);
            std::erase_if(locks_,
                          [&](const SimLeasePtr& lock) { return !there.contains(lock->grant->token.str()); });
        }
        counts_.assign(nodes_.size(), {});
        for (std::size_t n = 0; n < nodes_.size(); ++n) {
            if (n != closed_node)
                nodes_[n].on_answered = [this, n](ModelRedis::Words words) { count(n, words); };
        }
    }

    /// Call it before a share(), which sends requests even if it fails.
    void on_share(const SimLeasePtr& lease) { std::erase(locks_, lease); }

    /// Call it before a detach(). If other readers share the token, that call confirms it with one request.
    void on_detach(const SimLeasePtr& lease) {
        for (auto& counts : counts_) ++counts[std::string{lease->grant->token.str()}].detaches;
    }

    /// Call it just before the node takes keys again.
    void end() {
        std::erase_if(locks_,
                      [](const SimLeasePtr& lock) { return lock->state() != detail::LeaseState::held; });
        for (std::size_t n = 0; n < nodes_.size(); ++n) {
            nodes_[n].on_answered = nullptr;
            std::size_t extra = 0;
            for (const SimLeasePtr& lock : locks_) {  // joined readers share a token
                if (const auto taken = counts_[n].extract(lock->grant->token.str()))
                    extra += taken.mapped().extra;
            }
            // A healthy node that lacks the script may miss a renewal, and then needs a repair of its own.
            if (extra <= locks_.size() * (1 + most_looks()) || !plan_.loads_scripts) continue;
            history_.report(Property::quiet_repairs,
                            "node " + std::to_string(n) + " got " + std::to_string(extra) +
                                " requests beside the renewals of " + std::to_string(locks_.size()) +
                                " locks, while another node took no keys");
        }
    }

   private:
    struct Count {
        Instant next_renewal{0};   ///< the earliest
        std::size_t detaches = 0;  ///< whose request has not come yet
        std::size_t extra = 0;
    };

    /// The node takes no keys for a ttl. A lease that outlasts the quarantine has three looks in each.
    [[nodiscard]] std::size_t most_looks() const {
        if (!plan_.has_quarantine() || plan_.quarantine() >= plan_.ttl) return 0;
        return static_cast<std::size_t>(1 + 3 * plan_.ttl / plan_.quarantine());
    }

    void count(std::size_t node, ModelRedis::Words words) {
        const std::string_view token = token_of(words);
        if (token.empty() || name_of(words) == "watch") return;
        Count& count = counts_[node][std::string{token}];
        if (now_ >= count.next_renewal && std::ranges::find(words, ttl_) != words.end()) {
            count.next_renewal = now_ + Instant{plan_.ttl} / 12;  // a quarter of the usual period
        } else if (count.detaches > 0) {
            REDLOCK_MARK("detach_beside_closed_node", true);
            --count.detaches;
        } else {
            ++count.extra;
        }
    }

    const Plan& plan_;
    const Instant& now_;
    History& history_;
    std::vector<SimNode>& nodes_;
    std::string ttl_;
    std::vector<SimLeasePtr> locks_;
    std::vector<std::map<std::string, Count>> counts_;  ///< by node and token
};

}  // namespace redlock::sim
