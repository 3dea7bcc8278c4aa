// SPDX-License-Identifier: Apache-2.0
// Counts votes, and computes how long a lease is valid.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/small_vector.hpp"
#include "redlock/detail/protocol/votes.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Holds one T for each node. The usual five need no allocation.
template <class T>
using PerNode = SmallVector<T, 5>;

/// The limit for any ttl: one year.
inline constexpr std::chrono::milliseconds longest_ttl = std::chrono::hours{8'760};

/// Returns the quarantine that is in force, or 0.
[[nodiscard]] inline std::chrono::milliseconds quarantine_of(const Options& options) noexcept {
    const std::chrono::milliseconds wanted = options.restart_quarantine.value_or(default_quarantine);
    if (!options.ask_nodes || wanted.count() == 0) return {};
    return std::max<std::chrono::milliseconds>(wanted, std::chrono::seconds{1});
}

[[nodiscard]] inline bool has_quarantine(const Options& options) noexcept {
    return quarantine_of(options).count() > 0;
}

/// Returns how much to subtract from a ttl, because the nodes' clocks and ours may run at different speeds.
[[nodiscard]] inline std::chrono::nanoseconds drift_of(std::chrono::milliseconds ttl,
                                                       const Options& options) noexcept {
    const std::chrono::nanoseconds exact = ttl;
    const double part = static_cast<double>(exact.count()) * options.drift_factor;
    return std::chrono::nanoseconds{static_cast<std::int64_t>(part) + 1} + options.drift_floor;
}

/// Returns ttl − drift. That validity counts from before the first byte was sent.
[[nodiscard]] inline std::chrono::nanoseconds validity_of(std::chrono::milliseconds ttl,
                                                          const Options& options) noexcept {
    return ttl - drift_of(ttl, options);
}

/// Counts the votes of one round as they arrive.
class Tally {
   public:
    explicit constexpr Tally(std::size_t node_count) noexcept
        : pending_{node_count}, quorum_{quorum_of(node_count)} {}

    constexpr void count(Vote vote) noexcept {
        REDLOCK_ASSERT(pending_ > 0 && vote != Vote::pending);
        --pending_;
        if (vote == Vote::granted) ++granted_;
        if (vote == Vote::denied || vote == Vote::absent) ++denied_;
    }

    /// Turns a yes into a failure.
    constexpr void withdraw_yes() noexcept {
        REDLOCK_ASSERT(granted_ > 0);
        --granted_;
    }

    [[nodiscard]] constexpr bool has_quorum() const noexcept { return granted_ >= quorum_; }
    [[nodiscard]] constexpr bool is_denied() const noexcept { return denied_ >= quorum_; }
    [[nodiscard]] constexpr bool may_reach_quorum() const noexcept { return granted_ + pending_ >= quorum_; }

    [[nodiscard]] constexpr bool may_be_denied() const noexcept {
        return denied_ < quorum_ && denied_ + pending_ >= quorum_;
    }

    [[nodiscard]] constexpr std::size_t granted() const noexcept { return granted_; }
    [[nodiscard]] constexpr std::size_t denied() const noexcept { return denied_; }
    [[nodiscard]] constexpr std::size_t answered() const noexcept { return granted_ + denied_; }
    [[nodiscard]] constexpr std::size_t pending() const noexcept { return pending_; }
    [[nodiscard]] constexpr std::size_t quorum() const noexcept { return quorum_; }

    /// Returns why the round failed: `contended` if a node denied it and a quorum is working, else
    /// `unreachable`.
    [[nodiscard]] constexpr errc reason() const noexcept {
        return denied_ > 0 && granted_ + denied_ + pending_ >= quorum_ ? errc::contended : errc::unreachable;
    }

   private:
    std::size_t pending_;
    std::size_t granted_ = 0;
    std::size_t denied_ = 0;
    std::size_t quorum_;
};

/// Returns the longest margin that a healthy renewed lock never reaches. Its renewal is sent when two thirds
/// of the validity are left, and needs time for the answers.
[[nodiscard]] inline std::chrono::milliseconds longest_margin(std::chrono::milliseconds ttl,
                                                              const Options& options) noexcept {
    const auto left = std::chrono::floor<std::chrono::milliseconds>(2 * (validity_of(ttl, options) / 3));
    return std::max(left - options.node_timeout, std::chrono::milliseconds{0});
}

/// Caps a default stop time, so that the holder still rides out a short outage.
[[nodiscard]] inline std::chrono::milliseconds default_margin(std::chrono::milliseconds wanted,
                                                              std::chrono::milliseconds ttl,
                                                              const Options& options) noexcept {
    const auto span = has_quarantine(options) ? std::min(ttl, quarantine_of(options)) : ttl;
    return std::min({wanted, span / 3, longest_margin(ttl, options)});
}

}}}  // namespace redlock::detail
