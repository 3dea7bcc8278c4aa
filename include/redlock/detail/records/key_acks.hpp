// SPDX-License-Identifier: Apache-2.0
// Tracks which nodes have a token's keys, from their latest answers.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/protocol/quorum.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Numbers a node's confirmations of keys. If the node is *suspected* of having lost data, all its earlier
/// confirmations stop counting (R64).
class DataEpoch {
   public:
    [[nodiscard]] std::uint64_t next_number() noexcept { return ++last_; }
    [[nodiscard]] bool covers(std::uint64_t number) const noexcept { return number > suspected_up_to_; }
    [[nodiscard]] std::uint32_t suspicions() const noexcept { return suspicions_; }

    void suspect() noexcept {
        suspected_up_to_ = last_;
        ++suspicions_;
    }

   private:
    std::uint64_t last_ = 0;
    std::uint64_t suspected_up_to_ = 0;
    std::uint32_t suspicions_ = 0;
};

/// Every answer to an acquire, an extension or a restore counts, however late it is. Driver only.
class KeyAcks {
   public:
    explicit KeyAcks(std::size_t node_count) : nodes_(node_count) {}

    /// `drawn` has the fencing values if the yes is to an acquire. A yes does not override the failure of a
    /// later request, because that request may have asked for a longer ttl.
    void on_yes(std::size_t node, TimePoint asked, DataEpoch& data_epoch,
                std::span<const std::int64_t> drawn) noexcept {
        Record& record = nodes_[node];
        record.drawn = drawn.empty() ? 0 : *std::max_element(drawn.begin(), drawn.end());
        REDLOCK_MARK("yes_after_a_later_no", asked.reading(0) < record.failed_at);
        if (asked.reading(0) < record.failed_at) return;
        record.answer = Answer::yes;
        if (!data_epoch.covers(record.since)) record.since = data_epoch.next_number();
    }

    void on_no(std::size_t node, TimePoint asked) noexcept { nodes_[node].fail(Answer::no, asked); }

    /// A restore has met this counter, which is above the ceiling.
    void on_counter(std::size_t node, std::int64_t counter) noexcept { nodes_[node].drawn = counter; }

    /// The node did not get a request, or its answer is lost. If it has the keys, they may expire early.
    void on_missed(std::size_t node, TimePoint asked) noexcept {
        nodes_[node].fail(has_said_no(node) ? Answer::no : Answer::missed, asked);
    }

    /// Returns true until the request that sets the keys is answered or lost.
    [[nodiscard]] bool is_awaited(std::size_t node) const noexcept {
        return nodes_[node].answer == Answer::awaited;
    }
    [[nodiscard]] bool has_said_no(std::size_t node) const noexcept {
        return nodes_[node].answer == Answer::no;
    }

    /// Returns the DataEpoch number since which the node has had the keys without a gap, or 0.
    [[nodiscard]] std::uint64_t since(std::size_t node) const noexcept { return nodes_[node].since; }

    /// Returns the largest fencing value that the acquire drew or a restore met, or 0 once the node has
    /// accepted the ceiling.
    [[nodiscard]] std::int64_t drawn(std::size_t node) const noexcept { return nodes_[node].drawn; }

   private:
    enum class Answer : std::uint8_t { awaited, yes, no, missed };

    struct Record {
        std::int64_t drawn = 0;
        std::uint64_t since = 0;
        Answer answer = Answer::awaited;
        /// When the latest request without a yes was made.
        std::chrono::nanoseconds failed_at = std::chrono::nanoseconds::min();

        void fail(Answer how, TimePoint asked) noexcept {
            since = 0;
            answer = how;
            failed_at = std::max(failed_at, asked.reading(0));
        }
    };

    PerNode<Record> nodes_;
};

}}}  // namespace redlock::detail
