// SPDX-License-Identifier: Apache-2.0
// Tracks which nodes have a token's keys, from their latest answers.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// Every answer to an acquire, an extension or a put-back counts, however late it is. Driver only, except for
/// is_granted_by_all().
class Presence {
   public:
    explicit Presence(std::size_t node_count) : nodes_(node_count) {}

    /// Records the request for the lease. A node that is only slow is expected to grant it.
    void on_asked(std::size_t node, std::uint32_t link) noexcept { nodes_[node].granted_on = link; }

    /// Records an answer that came on connection number `link`. `drawn` has the fencing values in the grant
    /// of an acquire.
    void on_answer(std::size_t node, std::uint32_t link, bool is_granted,
                   std::span<const std::int64_t> drawn = {}) noexcept {
        Record& record = nodes_[node];
        record.granted_on = is_granted ? link : 0;
        record.has_said_no = !is_granted;
        if (!is_granted) return;
        record.drawn = drawn.empty() ? 0 : *std::max_element(drawn.begin(), drawn.end());
        if (std::exchange(record.has_granted, true)) return;
        for (const std::int64_t value : drawn)
            record.digest = record.digest * 31 + static_cast<std::uint64_t>(value);
        const auto agrees = [&](const Record& other) {
            return other.has_granted && other.digest == record.digest;
        };
        if (all_of(nodes_, agrees)) is_granted_by_all_.store(true, std::memory_order_relaxed);
    }

    /// Returns true once all nodes have granted the lease with the same fencing values.
    [[nodiscard]] bool is_granted_by_all() const noexcept {
        return is_granted_by_all_.load(std::memory_order_relaxed);
    }

    [[nodiscard]] bool has_said_no(std::size_t node) const noexcept { return nodes_[node].has_said_no; }

    /// Returns false if the node's last answer was a yes within the lowest ceiling, on the connection that it
    /// still has. A restart ends the connection.
    [[nodiscard]] bool may_lack(std::size_t node, std::uint32_t link,
                                std::int64_t lowest_ceiling) const noexcept {
        return nodes_[node].granted_on != link || nodes_[node].drawn > lowest_ceiling;
    }

    /// Call it to pick the number of a raise, which must be above the result: our own acquire may have left
    /// that in a counter. It also fixes which nodes count in the raise (R52).
    [[nodiscard]] std::int64_t prepare_raise() noexcept {
        std::int64_t largest = 0;
        for (Record& record : nodes_) {
            record.counts_in_raise = record.has_granted;
            largest = std::max(largest, record.drawn);
        }
        return largest;
    }

    /// A node that had granted nothing may run our acquire late, and draw the very number of the raise.
    [[nodiscard]] bool counts_in_raise(std::size_t node) const noexcept {
        return nodes_[node].counts_in_raise;
    }

   private:
    struct Record {
        std::int64_t drawn = 0;    ///< the acquire's largest value, until the node has accepted the ceiling
        std::uint64_t digest = 0;  ///< of all those values
        std::uint32_t granted_on = 0;  ///< the connection of the last answer, if that was or should be a yes
        bool has_said_no = false;      ///< in its last answer
        bool has_granted = false;      ///< at any time
        bool counts_in_raise = false;
    };

    PerNode<Record> nodes_;
    std::atomic<bool> is_granted_by_all_{false};
};

}}}  // namespace redlock::detail
