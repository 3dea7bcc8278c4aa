// SPDX-License-Identifier: Apache-2.0
// Chooses the node that a waiting call's next attempt asks first. A call that tries once uses TieBreak.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/nodes/nodes.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// After a split vote all clients ask the same node first, so that only one of them gets further.
class ArbiterChoice {
   public:
    [[nodiscard]] std::optional<std::size_t> node() const noexcept { return node_; }

    void on_failure(const std::vector<NodeReport>& votes, std::string_view resource, Nodes& nodes) {
        const auto has = [&](Vote vote) {
            return any_of(votes, [&](const NodeReport& each) { return each.vote == vote; });
        };
        silent_.resize(votes.size());
        const std::optional<std::size_t> last = std::exchange(node_, std::nullopt);
        if (last && votes[*last].vote == Vote::timeout) silent_[*last] = true;
        if ((has(Vote::granted) && has(Vote::denied)) || (last && silent_[*last]))
            node_ = nodes.pick_arbiter(resource, silent_);
    }

   private:
    std::optional<std::size_t> node_;
    std::vector<bool> silent_;  ///< the nodes that did not answer as arbiters
};

}}}  // namespace redlock::detail
