// SPDX-License-Identifier: Apache-2.0
// How long the nodes' pauses keep a quorum from granting, and whether calls wait for that (R81).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/nodes/context.hpp"
#include "redlock/detail/nodes/node.hpp"
#include "redlock/detail/protocol/quorum.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A Redlock *arrives* with its first attempt, and with the first after a quarantine without any. It waits
/// out the pause that it then finds, as part of connecting. Driver only.
class Pauses {
   public:
    Pauses(const Context& context, std::vector<Node>& nodes) : context_{context}, nodes_{nodes} {}

    void on_attempt(TimePoint now) {
        if (!last_attempt_) allow_marks();
        const bool was_idle = !last_attempt_ || now - *last_attempt_ >= quarantine_;
        if (was_idle && (!awaited_until_ || has_passed(*awaited_until_, now))) is_arriving_ = true;
        last_attempt_ = now;
    }

    /// A quorum has voted on an attempt, so any later pause is a new one.
    void on_decision() noexcept {
        is_arriving_ = false;
        awaited_until_.reset();
    }

    void allow_marks() noexcept {
        for (Node& node : nodes_) node.allow_mark();
    }

    /// Returns the time until a quorum votes, if it only has to sit out pauses.
    [[nodiscard]] std::optional<std::chrono::nanoseconds> left() const {
        PerNode<std::chrono::nanoseconds> times;
        for (const Node& node : nodes_) {
            const std::optional<Quarantine> quarantine = node.quarantine();
            if (!node.is_up || (quarantine && !quarantine->is_pause())) continue;
            times.push_back(quarantine ? quarantine->left : std::chrono::nanoseconds{0});
        }
        const std::size_t quorum = quorum_of(nodes_.size());
        if (times.size() < quorum) return std::nullopt;
        sort_few(times);
        return times[quorum - 1].count() > 0 ? std::optional{times[quorum - 1]} : std::nullopt;
    }

    /// Like left(), but only for the pause that this Redlock has found on arrival.
    [[nodiscard]] std::optional<std::chrono::nanoseconds> awaited() {
        const auto time = left();
        if (!time) return std::nullopt;
        const TimePoint now = context_.now();
        if (std::exchange(is_arriving_, false) && *time <= longest_wait) {
            std::chrono::milliseconds whole{0};
            for (const Node& node : nodes_) whole = std::max(whole, node.eligibility().pause());
            awaited_until_ = now + (whole + time_to_mark);
            ++arrivals_;
        }
        return awaited_until_ && !has_passed(*awaited_until_, now + *time) ? time : std::nullopt;
    }

    /// Counts the arrivals that have found a pause.
    [[nodiscard]] std::uint64_t arrivals() const noexcept { return arrivals_; }

   private:
    static constexpr std::chrono::seconds longest_wait{90};
    /// A pause that begins within this time counts as found: other nodes log in, and marks get their parts.
    static constexpr std::chrono::seconds time_to_mark{2};

    const Context& context_;
    std::vector<Node>& nodes_;
    const std::chrono::milliseconds quarantine_ = quarantine_of(context_.options());
    std::optional<TimePoint> last_attempt_;
    std::optional<TimePoint> awaited_until_;  ///< a pause that ends later has begun since
    std::uint64_t arrivals_ = 0;
    bool is_arriving_ = false;
};

}}}  // namespace redlock::detail
