// SPDX-License-Identifier: Apache-2.0
// A call that waits for resources.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/engine/call.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "redlock/detail/lock/lease.hpp"
#include "redlock/detail/lock/reporter.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/protocol/claim.hpp"
#include "redlock/detail/waiting/queue_report.hpp"
#include "redlock/detail/waiting/retry.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// How long a waiter first waits for a notice before it checks the nodes again.
inline constexpr std::chrono::nanoseconds first_interval = std::chrono::milliseconds{250};

/// Returns how long this process holds back after its release has notified a waiter of another process.
[[nodiscard]] constexpr std::chrono::nanoseconds head_start(std::chrono::nanoseconds round_trip) noexcept {
    return 4 * round_trip + std::chrono::milliseconds{1};
}

struct LocalQueue;

/// Where a waiter stands among the waiters of this process.
enum class WaiterState : std::uint8_t {
    contending,  ///< it asks the nodes, or has not checked yet
    woken,       ///< the same, and a local release came while it was awake, so it skips its next pause
    queued,      ///< it waits for another local call, which may pass it the lease
    passed,      ///< it was passed the lease, and no other thread uses the waiter any more
};

/// How to wake a waiter that sleeps. A copy stays usable after the waiter is gone.
struct Wakeup {
    std::condition_variable* spot = nullptr;  ///< set while its thread is parked
    SuspendedPtr suspended{};                 ///< set while its coroutine is queued or pauses

    [[nodiscard]] bool is_set() const noexcept { return spot != nullptr || suspended; }

    void notify(Engine& engine) const {
        if (spot != nullptr) spot->notify_one();
        if (suspended) engine.resume_soon(suspended);
    }
};

/// The state of one waiting call. It belongs to the caller's thread until it contends, and then to the
/// driver.
struct Waiter {
    Waiter(ClaimPtr what, const LockOptions& options, const TimeBudget& time, Call* caller)
        : claim{std::move(what)}, how{options}, budget{time}, call{caller} {}
    Waiter(const Waiter&) = delete;
    Waiter& operator=(const Waiter&) = delete;

    const ClaimPtr claim;
    const LockOptions& how;
    TimeBudget budget;
    Call* const call;
    LeasePtr lease{};          ///< set once it has the lock
    bool is_reported = false;  ///< the observer counts it as waiting

    // Its place in this process, under the mutex of LocalQueues.
    std::atomic<WaiterState> state{WaiterState::contending};  ///< atomic for a thread that spins on it
    Wakeup wakeup{};
    TimePoint wakes_at{};         ///< when it wakes by itself, if queued
    LocalQueue* queue = nullptr;  ///< null once it has left
    Waiter* previous = nullptr;
    Waiter* next = nullptr;
    bool is_cancelled = false;  ///< a stop was requested while its thread could park
    bool was_queued = false;    ///< since its last attempt
    std::uint64_t ticket = 0;   ///< orders the waiters of this process, in all queues
    /// It is queued while it is behind the twin queue. A writer first tries to enlist instead, which keeps
    /// newer readers of other processes out.
    bool queues_behind_twin = claim->has_readers();
    /// It is not in the list, because it asks beside the first waiter or runs RetryPolicy::decide.
    std::atomic<bool> is_away{false};
    bool is_called = false;                ///< it is away to ask, and has not begun
    bool is_between_attempts = false;      ///< it is first, and waits for its next attempt
    std::chrono::nanoseconds expected{0};  ///< how long an attempt takes, as its queue estimates

    // Its attempts.
    bool was_held_back = false;              ///< it has queued, or let rivals go first
    bool has_checked_silence = false;        ///< see GivingUp::gives_up_in_queue()
    std::uint32_t attempts = 0;              ///< counts the failed ones
    std::optional<Failure> failure{};        ///< why it does not have the lock yet
    std::chrono::nanoseconds round_trip{0};  ///< how long a quorum last took to answer
    TimePoint next_attempt{};                ///< the latest start of the next one
    std::optional<std::size_t> arbiter{};    ///< the node that the next one asks first
    std::optional<std::size_t> permit{};     ///< the permit that the next one asks for first
    std::vector<bool> silent_arbiters{};     ///< the nodes that did not answer as arbiters

    // Its place in the queues on the nodes.
    std::int64_t since_us = 0;            ///< the wall-clock time that ranks it
    std::uint64_t number = 0;             ///< names it in the queues; 0 if it is not enlisted
    std::vector<bool> notified_by{};      ///< the nodes whose notices have arrived
    std::size_t notices = 0;              ///< counts those nodes
    std::optional<QueueReport> report{};  ///< what the nodes said when it last enlisted
    bool was_notified = false;            ///< since that report
    std::vector<std::string> refusals{};  ///< why it could not enlist, per node
    unsigned attempts_at_once = 0;        ///< attempts without a pause since it last enlisted or met a holder
    unsigned doubts = 0;  ///< reports in a row that showed a permit as free on only some nodes
    std::chrono::nanoseconds interval = first_interval;  ///< until it checks again without a notice

    /// The call does not get the lock at once. `reporter` may be null.
    void begin_wait(const Reporter* reporter) noexcept {
        if (reporter != nullptr && !std::exchange(is_reported, true)) reporter->on_waiting(claim);
    }

    /// A round that seems longer than an attempt may take was read late, which says nothing about the nodes.
    void note_round_trip(std::chrono::nanoseconds took) { round_trip = std::min(took, budget.attempt_time); }

    /// Returns the latest start of its last attempt.
    [[nodiscard]] TimePoint last_start() const { return budget.last_start(std::max(round_trip, expected)); }

    /// Returns true if it would ask the nodes now if it were let. Requires the mutex of LocalQueues.
    [[nodiscard]] bool is_idle() const noexcept {
        return state == WaiterState::queued || is_between_attempts;
    }

    /// Returns true if this is its first attempt, and nothing has held it back. That gets what a try gets.
    [[nodiscard]] bool is_like_try() const noexcept { return attempts == 0 && !was_held_back; }

    /// Returns for how long the nodes may be silent before it gives up.
    [[nodiscard]] std::chrono::nanoseconds silence_limit() const noexcept {
        return std::max<std::chrono::nanoseconds>(std::min(how.wait_unreachable, max_duration),
                                                  budget.attempt_time);
    }

    /// Returns the end of its wait. It may be passed a lease until then.
    [[nodiscard]] TimePoint end() const { return budget.began + budget.wait; }
};

}}}  // namespace redlock::detail
