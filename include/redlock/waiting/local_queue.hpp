// SPDX-License-Identifier: Apache-2.0
// The calls of this process that wait for the same resources, and what they know about them.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/clock.hpp"
#include "redlock/core/lease.hpp"
#include "redlock/options.hpp"
#include "redlock/support/list.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/waiting/waiter.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Identifies a queue. Readers, writers and waiters for permits have queues of their own.
struct QueueName {
    std::vector<std::string> resources;
    std::string modes;
    std::size_t permits = 0;
};

/// Orders names of queues, and anything with the same fields.
struct ByQueueName {
    using is_transparent = void;  // NOLINT(readability-identifier-naming)

    template <class A, class B>
    bool operator()(const A& a, const B& b) const noexcept {
        if (a.permits != b.permits) return a.permits < b.permits;
        return a.modes != b.modes ? a.modes < b.modes : a.resources < b.resources;
    }
};

/// Names the queue of the writers that want a reader's resources.
struct WritersOf {
    const std::vector<std::string>& resources;
    std::string_view modes{};
    std::size_t permits = 0;
};

/// The mutex of LocalQueues guards it. A *rival* is a waiter in another process.
template <class TimePoint>
struct LocalQueue {
    const QueueName* name = nullptr;
    List<Waiter<TimePoint>> waiters{};
    std::int64_t count = 0;    ///< the length of `waiters`
    std::size_t deciding = 0;  ///< counts the waiters that have stepped out to run RetryPolicy::decide
    Ref<Lease<TimePoint>>
        held{};  ///< the lease that a waiter got, until it is released; never a reader's or a permit
    Ref<Lease<TimePoint>> joinable{};  ///< a lease of the latest reading, until that is released
    /// When the nodes stopped answering. It is empty while a quorum answers.
    std::optional<TimePoint> silent_since{};

    // Fairness towards other processes.
    std::int64_t passes = 0;                 ///< how often the held lease was passed on
    std::int64_t tokens_to_reserve = 1;      ///< how many fencing tokens the next attempt reserves
    bool has_rivals = false;                 ///< as far as the last attempt or release showed
    std::chrono::nanoseconds round_trip{0};  ///< how long the nodes took to answer then; 0 without rivals
    bool must_yield = false;                 ///< rivals go before the next attempt
    unsigned releases = 0;                   ///< counts the releases that a local waiter followed
    std::chrono::nanoseconds busy{0};  ///< how long this process has held the resources since the last gap

    // These two keep the queue alive without waiters; see LocalQueues::remember().
    std::optional<TimePoint> yield_until{};   ///< a rival was notified, and goes first until then
    std::optional<TimePoint> polled_until{};  ///< a holder notified nobody, so waiters poll until then
    bool is_remembered = false;
    LocalQueue* previous = nullptr;
    LocalQueue* next = nullptr;

    [[nodiscard]] bool is_unused() const noexcept {
        return waiters.empty() && deciding == 0 && !held && !joinable && !is_remembered;
    }

    [[nodiscard]] bool is_held(TimePoint now) const { return held && held->remaining(now).count() > 0; }

    void insert_after(Waiter<TimePoint>* before, Waiter<TimePoint>& waiter) noexcept {
        waiters.insert_after(before, waiter);
        ++count;
    }

    void remove(Waiter<TimePoint>& waiter) noexcept {
        waiters.remove(waiter);
        --count;
    }

    /// Ends the wait of a queued waiter whose `lease` is set. The waiter may be gone when this returns.
    [[nodiscard]] Wakeup<TimePoint> dismiss(Waiter<TimePoint>& waiter) noexcept {
        remove(waiter);
        waiter.queue = nullptr;
        Wakeup<TimePoint> wakeup = waiter.wakeup;
        waiter.state.store(WaiterState::passed, std::memory_order_release);
        return wakeup;
    }

    /// Returns a new lease in the latest reading, or null (R48).
    template <class Engine>
    [[nodiscard]] Ref<Lease<TimePoint>> join_reading(const Ref<const Claim>& claim,
                                                     std::chrono::milliseconds ttl, Engine& engine) const {
        if (!joinable || !claim->is_joinable()) return nullptr;
        auto lease = joinable->join(claim, ttl, engine.now(), engine.options());
        if (lease && engine.reporter()) engine.reporter()->count_as_held(*lease);
        return lease;
    }

    /// Lets later calls join the lease's reading, and lets the queued ones join it now.
    template <class Engine>
    void open_reading(const Ref<Lease<TimePoint>>& lease, Engine& engine) noexcept try {
        joinable = lease;
        for (Waiter<TimePoint>* each = next_at(engine.now()); each != nullptr;) {
            Waiter<TimePoint>& waiter = *std::exchange(each, each->next);
            if (waiter.state != WaiterState::queued || waiter.is_cancelled) continue;
            waiter.lease = join_reading(waiter.claim, waiter.how.ttl, engine);
            if (waiter.lease) dismiss(waiter).notify(engine);
        }
    } catch (const std::bad_alloc&) {  // the others ask the nodes
    }

    /// Returns the first waiter that still wants the lock, or null.
    [[nodiscard]] Waiter<TimePoint>* next_at(TimePoint now) const noexcept {
        Waiter<TimePoint>* waiter = waiters.first();
        while (waiter != nullptr && (waiter->is_cancelled || has_passed(waiter->end(), now))) {
            waiter = waiter->next;
        }
        return waiter;
    }

    /// Returns the earliest last_start() of `waiter` and the waiters near the front.
    [[nodiscard]] TimePoint earliest_last_start(const Waiter<TimePoint>& waiter) const {
        TimePoint end = waiter.last_start();
        const Waiter<TimePoint>* other = waiters.first();
        for (int near = 256; near > 0 && other != nullptr; --near, other = other->next) {
            end = first_of(end, other->last_start());
        }
        return end;
    }

    /// Returns when the nodes will have been silent for longer than the waiter accepts, if ever.
    [[nodiscard]] std::optional<TimePoint> unreachable_deadline(const Waiter<TimePoint>& waiter) const {
        if (!silent_since || waiter.how.wait_unreachable == forever) return std::nullopt;
        return last_of(*silent_since, waiter.budget.began) +
               std::min(waiter.how.wait_unreachable, max_duration);
    }

    /// Returns true if the lease may stay in this process. If there are rivals, each local waiter gets only a
    /// few turns.
    [[nodiscard]] bool may_pass_on(std::chrono::nanoseconds since_grant,
                                   const Options& options) const noexcept {
        constexpr std::int64_t passes_per_waiter = 16;
        return since_grant < options.pass_limit && (!has_rivals || passes < passes_per_waiter * count);
    }

    /// Returns how long to leave the resources free now, for clients that poll (R40).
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

    /// The held lease has ended. The next attempt reserves twice as many fencing tokens as this lease used.
    /// Each use takes at least a microsecond, so the counters do not outrun the clocks for long.
    void forget_held() noexcept {
        constexpr std::int64_t most = 1 << 16U;
        held.reset();
        tokens_to_reserve = std::min(2 * (std::exchange(passes, 0) + 1), most);
    }

    /// Takes the round time from the lease's acquisition. Replies to a release may be read late, so their
    /// latency is unreliable.
    void note_round_trip(const Lease<TimePoint>& lease, const Options& options) noexcept {
        const std::chrono::nanoseconds longest = options.node_timeout;
        round_trip = has_rivals && lease.summary ? std::min(lease.summary->took, longest)
                                                 : std::chrono::nanoseconds{0};
    }
};

}}}  // namespace redlock::detail
