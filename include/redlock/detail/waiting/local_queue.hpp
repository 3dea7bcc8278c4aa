// SPDX-License-Identifier: Apache-2.0
// The calls of this process that wait for the same resources, and what they know about them.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <new>
#include <optional>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/list.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "redlock/detail/lock/lease.hpp"
#include "redlock/detail/lock/reporter.hpp"
#include "redlock/detail/waiting/waiter.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// Waiters that all count as having arrived with the first of them.
struct Batch {
    std::uint64_t first = 0;  ///< this and the next are tickets
    std::uint64_t last = 0;
    std::int64_t since_us = 0;  ///< of the first

    [[nodiscard]] std::uint64_t rank_of(std::uint64_t ticket) const noexcept {
        return ticket <= last ? std::min(ticket, first) : ticket;
    }
};

/// The mutex of LocalQueues guards it. A *rival* is a waiter in another process.
struct LocalQueue {
    const ClaimName* name = nullptr;
    /// Links the queue of the readers with that of the writers of the same resources.
    LocalQueue* twin = nullptr;
    Batch batch{};
    List<Waiter> waiters{};
    std::int64_t count = 0;    ///< the length of `waiters`
    std::size_t away = 0;      ///< counts the waiters with Waiter::is_away
    std::size_t called = 0;    ///< counts those with Waiter::is_called
    std::size_t deciding = 0;  ///< counts those that run RetryPolicy::decide
    bool is_open = true;  ///< no attempt has failed since the last grant, so others may ask beside the first
    LeasePtr held{};      ///< the lease that a waiter got, until it is released; never a reader's or a permit
    LeasePtr joinable{};  ///< a lease of the latest reading, until that is released
    /// When the nodes stopped answering. It is empty while a quorum answers.
    std::optional<TimePoint> silent_since{};
    std::chrono::milliseconds wait_unreachable = endless;  ///< the shortest since the list was last empty
    std::optional<TimePoint> taken_until{};                ///< the holder's end, by the last denial
    std::chrono::nanoseconds attempt_took{0};              ///< a cautious estimate, from the recent attempts
    bool is_overloaded = false;  ///< a wait has run out in the list since rivals last went first

    bool has_local_rivals = false;  ///< a call has had to queue since an unlock last waited for one in vain

    // Fairness towards other processes.
    std::int64_t passes = 0;                 ///< how often the held lease was passed on
    std::int64_t tokens_to_reserve = 1;      ///< how many fencing tokens the next attempt reserves
    bool has_rivals = false;                 ///< as far as the last attempt or release showed
    std::chrono::nanoseconds round_trip{0};  ///< how long the nodes took to answer then; 0 without rivals
    bool must_yield = false;                 ///< rivals go before the next attempt
    std::size_t releases = 0;                ///< counts the releases that a local waiter followed
    std::chrono::nanoseconds busy{0};  ///< how long this process has held the resources since the last gap

    // These two keep the queue alive without waiters; see QueueTable::remember().
    std::optional<TimePoint> yield_until{};   ///< a rival was notified, and goes first until then
    std::optional<TimePoint> polled_until{};  ///< a holder notified nobody, so waiters poll until then
    bool is_remembered = false;
    LocalQueue* previous = nullptr;
    LocalQueue* next = nullptr;

    [[nodiscard]] bool is_unused() const noexcept {
        return waiters.empty() && away == 0 && !held && !joinable && !is_remembered;
    }

    /// For assertions. It reads only the front of the list, which may have thousands of waiters.
    [[nodiscard]] bool has_true_counts() const noexcept {
        constexpr std::int64_t front = 64;
        std::int64_t listed = 0;
        for (const Waiter* each = waiters.first(); each != nullptr && listed < front; each = each->next) {
            if (each->queue != this || each->is_away || each->is_called) return false;
            ++listed;
        }
        return listed == std::min(count, front) && called + deciding <= away;
    }

    [[nodiscard]] bool is_held(TimePoint now) const { return held && held->remaining(now).count() > 0; }

    void insert_after(Waiter* before, Waiter& waiter) noexcept {
        waiters.insert_after(before, waiter);
        ++count;
    }

    void remove(Waiter& waiter) noexcept {
        waiters.remove(waiter);
        --count;
    }

    /// Takes the waiter out of the list, unless it is away already.
    void step_out(Waiter& waiter) noexcept {
        if (waiter.is_away.exchange(true)) return;
        remove(waiter);
        ++away;
    }

    /// Lets the waiter ask beside the first.
    void call(Waiter& waiter) noexcept {
        REDLOCK_ASSERT(!waiter.is_called);
        step_out(waiter);
        waiter.is_called = true;
        ++called;
    }

    void end_call(Waiter& waiter) noexcept {
        if (std::exchange(waiter.is_called, false)) --called;
    }

    /// Returns a waiter that is away to its old place, but not ahead of a first waiter that talks to the
    /// nodes.
    void rejoin(Waiter& waiter) noexcept {
        if (!waiter.is_away.exchange(false)) return;
        end_call(waiter);
        --away;
        Waiter* before = waiters.first();
        if (before != nullptr && before->state == WaiterState::queued && before->ticket > waiter.ticket)
            before = nullptr;
        while (before != nullptr && before->next != nullptr && before->next->ticket < waiter.ticket)
            before = before->next;
        insert_after(before, waiter);
    }

    /// Returns true if a waiter of the other kind, reader or writer, has waited longer than this ticket.
    [[nodiscard]] bool has_older_twin(std::uint64_t ticket) const noexcept {
        const Waiter* const first = twin != nullptr ? twin->waiters.first() : nullptr;
        return first != nullptr && twin->batch.rank_of(first->ticket) < batch.rank_of(ticket);
    }

    /// Each change between reading and writing takes about four round trips. If there are so many ahead that
    /// waits would run out, the grant to this waiter begins a batch: all that wait in this queue go next.
    void begin_batch_if_due(const Waiter& granted, std::chrono::nanoseconds trip) noexcept {
        if (twin == nullptr || waiters.empty() || granted.ticket <= batch.last) return;
        if (4 * std::min(count, twin->count) * trip > granted.budget.wait / 2)
            batch = {granted.ticket, waiters.last()->ticket, granted.since_us};
    }

    /// Returns true if the waiter must let a waiter of the other kind go first. The order is that of the
    /// queues on the nodes (R47), which see only the first waiter of each local queue.
    [[nodiscard]] bool is_behind_twin(const Waiter& waiter) const noexcept {
        if (twin == nullptr || !waiter.claim->has_queues() || name->resources.size() > 1) return false;
        return has_older_twin(waiter.ticket) || (!waiter.claim->has_readers() && twin->away > twin->deciding);
    }

    [[nodiscard]] bool is_queued_behind_twin(const Waiter& waiter) const noexcept {
        return waiter.queues_behind_twin && is_behind_twin(waiter);
    }

    /// Appends a new waiter. If it is the only one, it starts afresh.
    void append(Waiter& waiter) noexcept {
        REDLOCK_ASSERT(waiter.queue == nullptr);
        insert_after(waiters.last(), waiter);
        waiter.queue = this;
        wait_unreachable = std::min(wait_unreachable, waiter.how.wait_unreachable);
        if (waiters.first() != &waiter) return;
        wait_unreachable = waiter.how.wait_unreachable;
        is_open = true;
        if (!is_held(waiter.budget.began)) busy = {};
        if (yield_until) must_yield = !has_passed(*yield_until, waiter.budget.began);
        yield_until.reset();
    }

    /// Learns how long an attempt takes. One stall adds little, but a slowdown that lasts is soon known.
    void note_attempt(std::chrono::nanoseconds took, std::chrono::nanoseconds best) noexcept {
        const auto most = 2 * std::max(attempt_took, best) + std::chrono::milliseconds{1};
        attempt_took = std::max(std::min(took, most), attempt_took - attempt_took / 8);
    }

    /// Gives a queued waiter a lease in the latest reading, if it can have one.
    [[nodiscard]] bool lets_join(Waiter& waiter, const Engine& engine,
                                 const Reporter* reporter) const noexcept try {
        if (!joinable || waiter.state != WaiterState::queued || waiter.is_cancelled) return false;
        if (has_passed(waiter.end(), engine.now())) return false;
        waiter.lease = join_group(waiter.claim, waiter.how.ttl, waiter.ticket, engine, reporter);
        return static_cast<bool>(waiter.lease);
    } catch (const std::bad_alloc&) {  // it asks the nodes
        return false;
    }

    /// Ends the wait of a queued waiter whose `lease` is set. The waiter may be gone when this returns.
    [[nodiscard]] Wakeup dismiss(Waiter& waiter) noexcept {
        REDLOCK_ASSERT(waiter.queue == this && waiter.state == WaiterState::queued && waiter.lease);
        remove(waiter);
        waiter.queue = nullptr;
        Wakeup wakeup = waiter.wakeup;
        waiter.state.store(WaiterState::passed, std::memory_order_release);
        return wakeup;
    }

    /// Returns a new lease in the latest reading, or null. No reader joins ahead of a local writer (R48).
    [[nodiscard]] LeasePtr join_group(const ClaimPtr& claim, std::chrono::milliseconds ttl,
                                      std::uint64_t ticket, const Engine& engine,
                                      const Reporter* reporter) const {
        if (!joinable || !claim->is_joinable() || has_older_twin(ticket)) return nullptr;
        auto lease = joinable->join(claim, ttl, engine.now(), engine.options());
        if (lease && reporter) reporter->count_as_held(*lease);
        return lease;
    }

    /// Driver only, because the mutex is held.
    void wake_all(Engine& engine) const {
        REDLOCK_ASSERT(engine.is_driver());
        for (const Waiter* each = waiters.first(); each != nullptr; each = each->next)
            each->wakeup.notify(engine);
    }

    /// Returns how to wake the first waiter if it is queued, unless it will wake in time by itself.
    [[nodiscard]] Wakeup wakeup_of_first(const Engine& engine) const noexcept {
        const Waiter* const first = waiters.first();
        if (first == nullptr || first->state != WaiterState::queued) return {};
        if (is_queued_behind_twin(*first)) return {};
        if (is_held(engine.now()) && is_no_later(first->wakes_at, held->valid_until())) return {};
        return first->wakeup;
    }

    /// Returns the first waiter that would ask the nodes if it were let, or null.
    [[nodiscard]] Waiter* first_idle() const noexcept {
        Waiter* waiter = waiters.first();
        while (waiter != nullptr && !waiter->is_idle()) waiter = waiter->next;
        return waiter;
    }

    /// Returns the first waiter that still wants the lock, or null.
    [[nodiscard]] Waiter* next_at(TimePoint now) const noexcept {
        Waiter* waiter = waiters.first();
        while (waiter != nullptr && (waiter->is_cancelled || has_passed(waiter->end(), now))) {
            waiter = waiter->next;
        }
        return waiter;
    }

    /// Returns the earliest last_start() of `waiter` and the waiters near the front.
    [[nodiscard]] TimePoint earliest_last_start(const Waiter& waiter) const {
        TimePoint end = waiter.last_start();
        const Waiter* other = waiters.first();
        for (int near = 256; near > 0 && other != nullptr; --near, other = other->next) {
            end = first_of(end, other->last_start());
        }
        return end;
    }

    /// A reader behind a writer asks no node, so it relies on what the twin knows.
    [[nodiscard]] const std::optional<TimePoint>& silence() const noexcept {
        return silent_since || twin == nullptr ? silent_since : twin->silent_since;
    }

    void end_silence() noexcept {
        silent_since.reset();
        if (twin != nullptr) twin->silent_since.reset();
    }

    /// Returns the end of the holder's lease, as far as this queue or its twin knows it.
    [[nodiscard]] std::optional<TimePoint> end_of_holder() const {
        for (const LocalQueue* queue : {this, static_cast<const LocalQueue*>(twin)}) {
            if (queue != nullptr && queue->held) return queue->held->valid_until();
            if (queue != nullptr && queue->taken_until) return queue->taken_until;
        }
        return std::nullopt;
    }

    /// Returns when the nodes will have been silent for longer than the waiter accepts, if ever.
    [[nodiscard]] std::optional<TimePoint> unreachable_deadline(const Waiter& waiter) const {
        if (!silence() || waiter.how.wait_unreachable == endless) return std::nullopt;
        return last_of(*silence(), waiter.budget.began) + std::min(waiter.how.wait_unreachable, max_duration);
    }

    /// Returns true if the lease may stay in this process. If there are rivals, each local waiter gets only a
    /// few turns.
    [[nodiscard]] bool may_pass_on(std::chrono::nanoseconds since_grant,
                                   const Options& options) const noexcept {
        constexpr std::int64_t passes_per_waiter = 16;
        return since_grant < options.pass_limit && (!has_rivals || passes < passes_per_waiter * count);
    }

    /// Counts a release that a local waiter may follow. Returns true if rivals go first this time: after the
    /// lease was passed on, and otherwise after 16 releases, or one for each permit.
    [[nodiscard]] bool note_release(const Lease& lease, TimePoint now) noexcept {
        constexpr std::size_t releases_per_yield = 16;
        busy += (now - lease.granted_at) / static_cast<std::int64_t>(std::max<std::size_t>(name->permits, 1));
        const bool yields =
            lease.origin != Origin::granted || ++releases % std::max(releases_per_yield, name->permits) == 0;
        must_yield = must_yield || yields;
        return yields;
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

    /// Takes the round trip from the lease's acquisition. Replies to a release may be read late, so their
    /// latency is unreliable.
    void note_round_trip(const Lease& lease, std::chrono::nanoseconds longest) noexcept {
        round_trip = has_rivals && lease.summary ? std::min(lease.summary->took, longest)
                                                 : std::chrono::nanoseconds{0};
    }
};

}}}  // namespace redlock::detail
