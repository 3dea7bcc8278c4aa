// SPDX-License-Identifier: Apache-2.0
// Gets a held lock's keys back onto the nodes that lack them (R12, R52).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <new>
#include <optional>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/scope_exit.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/engine/slot.hpp"
#include "redlock/detail/lock/algorithm.hpp"
#include "redlock/detail/lock/lease.hpp"
#include "redlock/detail/lock/round_factory.hpp"
#include "redlock/detail/lock/tie_break.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/task.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// What kept a put-back from succeeding.
struct Obstacles {
    explicit Obstacles(const Ballots& ballots = {}) noexcept {
        for (const Ballot& ballot : ballots) {
            if (ballot.values.empty()) continue;
            const std::int64_t number = ballot.values[ballot.values.size() - 1];
            if (ballot.vote == Vote::absent) counter = std::max(counter, number);
            if (ballot.vote == Vote::denied) rival_ms = std::max(rival_ms.value_or(-1), number);
        }
    }

    /// Returns true if another attempt than `before` has the key, whose ttl would have run down otherwise.
    [[nodiscard]] bool has_new_rival(const Obstacles& before) const noexcept {
        return !before.rival_ms || (rival_ms >= before.rival_ms && rival_ms >= 0);
    }

    std::int64_t counter = 0;              ///< the largest counter above the ceiling, or 0
    std::optional<std::int64_t> rival_ms;  ///< the PTTL of a key that a rival has
};

/// A node lacks the keys if it has restarted, hung for a ttl, or voted for a rival. Without them there, the
/// lock would end with the next node that fails. Driver only, unless noted.
template <class = Lazy>
class Refiller {
   public:
    Refiller(Scheduler& scheduler, RoundFactory& rounds, Algorithm<>& algorithm)
        : scheduler_{scheduler}, rounds_{rounds}, algorithm_{algorithm} {}

    /// Call it when a quorum has confirmed the lease. It does nothing if all nodes that answer have the keys.
    void start(const LeasePtr& lease) noexcept {
        REDLOCK_ASSERT(scheduler_.is_driver());
        if (lease->keys->is_refilling || !is_lacking_anywhere(*lease)) return;
        try {
            start_detached(refill(lease), [](const Task<>& /*ended*/) {});
        } catch (const std::bad_alloc&) {  // the next extension tries again
        }
    }

    /// Like start(), but from any thread, and after the answers that have arrived are read.
    Task<> start_after_io(LeasePtr lease) {
        co_await scheduler_.after_io();
        start(lease);
    }

   private:
    static constexpr std::chrono::nanoseconds shortest_pause = std::chrono::milliseconds{1};

    /// Puts the keys back until no node has an obstacle that may pass. A raise overcomes a counter. A rival's
    /// attempt ends within a round time; a key that stays longer is left to the next extension.
    Task<> refill(LeasePtr lease) {
        REDLOCK_ASSERT(!lease->keys->is_refilling);
        lease->keys->is_refilling = true;
        ++scheduler_.chores;
        const ScopeExit on_end{[&] {
            lease->keys->is_refilling = false;
            REDLOCK_ASSERT(scheduler_.chores > 0);
            --scheduler_.chores;
        }};
        const TimePoint began = scheduler_.now();
        TimePoint rival_since = began;
        for (Obstacles before;;) {
            const Obstacles found = co_await overcome(lease, before, scheduler_.now() - began);
            const bool has_new_rival = found.has_new_rival(std::exchange(before, found));
            if (found.counter != 0) continue;
            if (!found.rival_ms) co_return;
            if (has_new_rival) rival_since = scheduler_.now();
            const std::chrono::nanoseconds waited = scheduler_.now() - rival_since;
            if (waited > scheduler_.deadlines().round_time()) co_return;
            co_await scheduler_.sleep_until(scheduler_.now() + pause_after(waited), nullptr);
        }
    }

    /// Raises the ceiling if `known` calls for it, and puts the keys back. Returns no obstacle if it is of no
    /// use to go on. It takes a slot, because a node that has restarted lacks the keys of all locks at once.
    Task<Obstacles> overcome(LeasePtr lease, Obstacles known, std::chrono::nanoseconds elapsed) {
        Slot slot = Slot::for_holder(scheduler_, scheduler_.detached_call(), lease->valid_until());
        const Verdict admitted = co_await slot;
        if (admitted != Verdict::success) co_return Obstacles{};
        if (known.counter != 0) {
            const std::int64_t number = raise_above(*lease, known.counter, elapsed);
            if (number == 0) co_return Obstacles{};
            const bool is_raised = co_await algorithm_.raise(lease, number);
            if (!is_raised) co_return Obstacles{};
        }
        if (!lease->may_put_back(scheduler_.now())) co_return Obstacles{};
        const auto round = rounds_.put_back(*lease);
        for (std::size_t i = 0; i < scheduler_.size(); ++i) {
            if (!is_lacking(*lease, i)) round->skip(i);
        }
        co_await scheduler_.verdict_of(round, nullptr);
        co_return Obstacles{round->ballots};
    }

    /// Returns the number to raise the ceiling to, or 0 if the counters have no room. A rival's next attempt
    /// proposes its wall clock in microseconds, so the margin must last until the put-back. It grows with
    /// each try, and stays small because the counters are then that far ahead of the clocks.
    [[nodiscard]] std::int64_t raise_above(const Lease& lease, std::int64_t counter,
                                           std::chrono::nanoseconds elapsed) const {
        const Ceiling& ceiling = lease.keys->ceiling;
        if (ceiling.pending() != 0) return ceiling.pending();
        const std::int64_t largest =
            std::max({counter, lease.ceiling_range().second, lease.keys->presence.prepare_raise()});
        const auto margin = std::chrono::ceil<std::chrono::microseconds>(
            shortest_pause + 2 * std::min(elapsed, scheduler_.deadlines().round_time()));
        constexpr auto room = static_cast<std::int64_t>(fencing_token_max - (std::uint64_t{1} << 32U));
        return largest < room - margin.count() ? largest + margin.count() : 0;
    }

    /// The pause is random, so that it falls out of step with a rival that polls.
    [[nodiscard]] std::chrono::nanoseconds pause_after(std::chrono::nanoseconds waited) const {
        const double jitter = 1 + scheduler_.context().random_fraction();
        return std::chrono::duration_cast<std::chrono::nanoseconds>(jitter *
                                                                    std::max(shortest_pause, waited));
    }

    /// A node that is down or hung gets nothing. An extension finds out when it is back. But a new lease
    /// gives a connect its chance, because its own acquire may have ended the last connection.
    [[nodiscard]] bool is_lacking(const Lease& lease, std::size_t i) const {
        auto& node = scheduler_.nodes()[i];
        const bool is_connecting = !node.is_up && node.ensure_connected() == Sent::connecting;
        REDLOCK_MARK("ahead_for_one_resource",
                     lease.keys->presence.may_lack(i, node.link.number, lease.ceiling_range().first) !=
                         lease.keys->presence.may_lack(i, node.link.number, lease.ceiling_range().second));
        const bool is_first_connect = node.link.number == 0;  // the acquire is still to be sent
        if ((node.is_up || is_first_connect) &&
            !lease.keys->presence.may_lack(i, node.link.number, lease.ceiling_range().first))
            return false;
        const TimePoint now = scheduler_.now();
        if (!is_connecting || lease.keys->last_extension) return !node.was_hung_at(now);
        REDLOCK_MARK("new_lease_awaits_reconnect", node.was_hung_at(now) && node.unsent.empty());
        return !node.unsent.has_waited(node.round_time(), now);
    }

    [[nodiscard]] bool is_lacking_anywhere(const Lease& lease) const {
        for (std::size_t i = 0; i < scheduler_.size(); ++i) {
            if (is_lacking(lease, i)) return true;
        }
        return false;
    }

    Scheduler& scheduler_;
    RoundFactory& rounds_;
    Algorithm<>& algorithm_;
};

}}}  // namespace redlock::detail
