// SPDX-License-Identifier: Apache-2.0
// The calls of this process that wait for the same resources.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/core/lease.hpp"
#include "redlock/options.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/waiting/waiter.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// The waiters of this process for the same resources, and what is known of these resources.
template <class TimePoint>
struct LocalQueue {
    const std::vector<std::string>* resources = nullptr;
    Waiter<TimePoint>* first = nullptr;
    Waiter<TimePoint>* last = nullptr;
    std::int64_t count = 0;        ///< of them
    std::size_t aside = 0;         ///< more waiters, whose users decide whether they go on
    Ref<Lease<TimePoint>> held{};  ///< what one of them got, until it is released
    /// When the first of their latest attempts began that no quorum answered; none: one answered the last.
    std::optional<TimePoint> silent_since{};

    // How long they go on among themselves.
    std::int64_t passes = 0;            ///< of the lease that is held
    std::int64_t numbers = 1;           ///< fencing numbers that the next attempt takes, one for each of them
    bool has_rivals = false;            ///< others elsewhere waited when this was last seen
    std::chrono::nanoseconds round{0};  ///< how long the nodes took to answer then; 0: there were none
    bool must_yield = false;            ///< before its next attempt, to these
    unsigned handovers = 0;             ///< by a release, from one of them to the next
    std::chrono::nanoseconds busy{0};   ///< how long they have held the resources since the last gap

    // What outlives the waiters; see LocalQueues::remember.
    bool is_remembered = false;
    LocalQueue* next_remembered = nullptr;
    std::optional<TimePoint> yield_until{};   ///< a waiter elsewhere is notified: it comes first until then
    std::optional<TimePoint> polled_until{};  ///< some holder notified nobody: looking is by the retry policy

    [[nodiscard]] bool is_unused() const noexcept {
        return first == nullptr && aside == 0 && !held && !is_remembered;
    }

    void insert_behind(Waiter<TimePoint>* previous, Waiter<TimePoint>& waiter) noexcept {
        waiter.previous = previous;
        waiter.next = previous != nullptr ? previous->next : first;
        (waiter.previous != nullptr ? waiter.previous->next : first) = &waiter;
        (waiter.next != nullptr ? waiter.next->previous : last) = &waiter;
        ++count;
    }

    void remove(Waiter<TimePoint>& waiter) noexcept {
        (waiter.previous != nullptr ? waiter.previous->next : first) = waiter.next;
        (waiter.next != nullptr ? waiter.next->previous : last) = waiter.previous;
        --count;
    }

    /// The one that has waited longest, and still does.
    [[nodiscard]] Waiter<TimePoint>* next_at(TimePoint now) const noexcept {
        Waiter<TimePoint>* waiter = first;
        while (waiter != nullptr && (waiter->is_stopped || (now - waiter->end()).count() >= 0)) {
            waiter = waiter->next;
        }
        return waiter;
    }

    /// Whether its waiters may go on among themselves. While others elsewhere wait each of ours has a few
    /// turns.
    [[nodiscard]] bool may_pass_on(std::chrono::nanoseconds since_grant,
                                   const Options& options) const noexcept {
        constexpr std::int64_t turns = 16;
        return since_grant < options.pass_limit && (!has_rivals || passes < turns * count);
    }

    /// How long to leave the resources free now, for clients that poll (R40).
    [[nodiscard]] std::chrono::nanoseconds take_gap(const Options& options) noexcept {
        constexpr std::chrono::nanoseconds shortest = std::chrono::milliseconds{1};  // timers are no finer
        constexpr std::chrono::nanoseconds longest = std::chrono::milliseconds{50};
        const double ratio = options.poll_share / (1 - options.poll_share);
        const std::chrono::nanoseconds gap{
            static_cast<std::int64_t>(static_cast<double>(busy.count()) * ratio)};
        if (gap < shortest) return {};
        busy = {};
        return std::min(gap, longest);
    }

    /// Each of its next waiters takes a number. Twice as many as were of use, since it takes a microsecond at
    /// least to use one: so the counters, which follow the clocks, do not outrun them for long.
    void end_hold() noexcept {
        constexpr std::int64_t most = 1 << 16U;
        held.reset();
        numbers = std::min(2 * (std::exchange(passes, 0) + 1), most);
    }
};

}}}  // namespace redlock::detail
