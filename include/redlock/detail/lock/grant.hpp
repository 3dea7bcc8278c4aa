// SPDX-License-Identifier: Apache-2.0
// The state of one token. All leases that use the token share it.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/lock/renewal_state.hpp"
#include "redlock/detail/lock/will_entry.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

using FailurePtr = Ref<const CountedValue<Failure>>;

/// The largest fencing counter at which a node still accepts the token's extensions and restores (R52). It
/// starts at the last fencing token that the acquire reserved. If a rival's failed attempt takes a node's
/// counter higher, the holder *raises* the ceiling: it proposes a larger number, which every extension
/// carries until a quorum has confirmed it. Nobody gets that number as a fencing token.
///
/// Any thread may read it. A change of a lease proposes, and the driver confirms.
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

    /// Does nothing if a raise is pending, because some nodes may have the pending number already.
    void propose(std::int64_t number) noexcept {
        if (pending() == 0 && number > confirmed_) proposed_ = number;
    }

    void confirm(std::int64_t number) noexcept {
        REDLOCK_ASSERT(number <= proposed_);
        if (number > confirmed_) confirmed_ = number;
    }

   private:
    std::atomic<std::int64_t> proposed_{0};
    std::atomic<std::int64_t> confirmed_{0};
};

/// Counts the readers of this process that use one token. The last to leave releases it (R48). Thread-safe.
class ReaderCount {
   public:
    /// Returns false if the last reader has left.
    [[nodiscard]] bool join() noexcept { return add_if_above(0, +1); }
    /// Returns true for the last reader.
    [[nodiscard]] bool leave() noexcept {
        REDLOCK_ASSERT(count_ > 0);
        return count_.fetch_sub(1) == 1;
    }

    /// The next two functions return true if the reader has left.
    [[nodiscard]] bool leave_unless_alone() noexcept { return add_if_above(1, -1); }
    [[nodiscard]] bool leave_if_alone() noexcept {
        int one = 1;
        return count_.compare_exchange_strong(one, 0);
    }

   private:
    [[nodiscard]] bool add_if_above(int floor, int step) noexcept {
        int count = count_.load(std::memory_order_relaxed);
        while (count > floor && !count_.compare_exchange_weak(count, count + step)) {
        }
        return count > floor;
    }

    std::atomic<int> count_{1};
};

/// What the nodes have granted to a token. A Lease is one holder's use of it: a grant has several leases if
/// it is passed on (R38), or if readers join it (R48). An attempt or an adoption creates the grant before it
/// sends anything, so that each Node can record its answers in the base class.
class Grant final : public KeyRecords {
   public:
    Grant(Token proof, std::size_t node_count) : KeyRecords{node_count}, token{std::move(proof)} {}

    /// Call it when a quorum has said yes to `round`, before the first lease exists.
    void on_granted(Round& round, Numbers fencing_tokens, std::chrono::nanoseconds duration) noexcept {
        round.forget_values();
        fences = std::move(fencing_tokens);
        summary = round.summary;
        granted_at = round.started;
        granted_until = extended_until = granted_at + (summary->ttl - summary->drift);
        took = duration;
    }

    // ---- constant once a lease exists --------------------------------------------------------------

    const Token token;
    /// The last fencing token that was reserved for each resource. It is empty without fencing.
    Numbers fences;
    Ref<const RoundSummary> summary;  ///< the granting round; only the driver may read its votes
    TimePoint granted_at{};           ///< when that round started, before its first byte was sent
    TimePoint granted_until{};        ///< the end of the validity that it gave
    std::chrono::nanoseconds took{0};
    bool is_joinable = false;  ///< other readers of this process may join

    /// Counts from the arrival of the grant, so that latency does not use up Options::pass_limit.
    [[nodiscard]] std::chrono::nanoseconds age(TimePoint now) const { return now - granted_at - took; }

    // ---- any thread --------------------------------------------------------------------------------

    ReaderCount readers;  ///< counts the leases if the grant is joinable
    WillEntry will;
    Ceiling ceiling;
    /// Set while a release waits for its verdict. LeaseEvents::on_release_answered() follows.
    std::atomic<bool> is_release_unanswered{false};

    // ---- any thread reads, and only the driver writes ----------------------------------------------

    /// Returns true if the token is lost. Each of its leases is then lost too.
    [[nodiscard]] bool is_revoked() const noexcept { return is_revoked_; }
    /// Returns the reason, or null if memory ran out. Requires is_revoked().
    [[nodiscard]] const FailurePtr& revocation() const noexcept { return revocation_; }

    void revoke(FailurePtr reason) noexcept {
        if (is_revoked_) return;
        revocation_ = std::move(reason);
        is_revoked_ = true;
    }

    // ---- driver only -------------------------------------------------------------------------------

    RepairState repair;
    Round* late_renewal = nullptr;  ///< the open renewal, once it has used up its patience
    TimePoint last_extended_at{};   ///< when KeyRecords::last_extension was sent
    TimePoint extended_until{};     ///< the latest validity that any of its leases has had

    // ---- under the renewer's mutex -----------------------------------------------------------------

    RenewalGroup renewal;

   private:
    // Only revoke() writes these members. Setting the flag publishes the reason to other threads.
    FailurePtr revocation_;
    std::atomic<bool> is_revoked_{false};
};

using GrantPtr = Ref<Grant>;

}}}  // namespace redlock::detail
