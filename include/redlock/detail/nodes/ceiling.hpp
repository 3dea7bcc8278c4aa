// SPDX-License-Identifier: Apache-2.0
// The largest fencing counter at which a node still accepts a token's extensions and put-backs (R52).
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/protocol/reply.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// A ceiling starts at the last fencing token that the acquire reserved. If a rival's failed attempt takes a
/// node's counter above it, the holder *raises* it: it proposes a larger number, and every extension carries
/// that number until a quorum has confirmed one. Nobody gets that number as a fencing token.
///
/// Any thread may read it. Only the driver changes it.
class Ceiling {
   public:
    /// Returns the ceiling of each resource.
    [[nodiscard]] Numbers over(Numbers fences) const noexcept {
        for (std::int64_t& fence : fences) fence = std::max(fence, confirmed_.load());
        return fences;
    }

    /// Returns the last raise that a quorum has confirmed, or 0.
    [[nodiscard]] std::int64_t confirmed() const noexcept { return confirmed_; }

    /// Returns the proposed number that no quorum has confirmed yet, or 0.
    [[nodiscard]] std::int64_t pending() const noexcept {
        const std::int64_t proposed = proposed_;
        return proposed > confirmed_ ? proposed : 0;
    }

    /// Returns true if a node may have a raised number in its counter.
    [[nodiscard]] bool was_raised() const noexcept { return proposed_ != 0; }

    /// A pending number stays, because some nodes may have it already.
    void propose(std::int64_t number) noexcept {
        REDLOCK_ASSERT(number >= confirmed_);
        if (pending() == 0) proposed_ = number;
    }

    void confirm(std::int64_t number) noexcept {
        REDLOCK_ASSERT(number <= proposed_);
        if (number > confirmed_) confirmed_ = number;
    }

   private:
    std::atomic<std::int64_t> proposed_{0};
    std::atomic<std::int64_t> confirmed_{0};
};

}}}  // namespace redlock::detail
