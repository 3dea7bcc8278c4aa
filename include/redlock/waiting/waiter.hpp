// SPDX-License-Identifier: Apache-2.0
// A call that waits for resources.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/core/claim.hpp"
#include "redlock/core/lease.hpp"
#include "redlock/core/suspended.hpp"
#include "redlock/engine/call.hpp"
#include "redlock/engine/parking_lot.hpp"
#include "redlock/events.hpp"
#include "redlock/observe/event_queue.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/waiting/queue_report.hpp"
#include "redlock/waiting/retry.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// How long a waiter that nobody notifies waits before it first looks again.
inline constexpr std::chrono::nanoseconds first_interval = std::chrono::milliseconds{250};

/// How long a waiter of another process, which a release has notified, comes before those of this process.
[[nodiscard]] constexpr std::chrono::nanoseconds head_start(std::chrono::nanoseconds round) noexcept {
    return 4 * round + std::chrono::milliseconds{1};
}

template <class TimePoint>
struct LocalQueue;

/// A call that waits, from its first attempt to its last. It belongs to its call until it contends, and to
/// the driver from then on.
template <class TimePoint>
struct Waiter {
    Waiter(Ref<const Claim> what, const LockOptions& options, const TimeBudget<TimePoint>& time, Call* caller)
        : claim{std::move(what)}, how{options}, budget{time}, call{caller} {}
    Waiter(const Waiter&) = delete;
    Waiter& operator=(const Waiter&) = delete;
    ~Waiter() {
        if (observed_by) observed_by->add_waiting(-1);
    }

    const Ref<const Claim> claim;
    const LockOptions& how;
    const TimeBudget<TimePoint> budget;
    Call* const call;
    Ref<Lease<TimePoint>> lease{};        ///< when it has the lock
    std::atomic<bool> was_passed{false};  ///< that, by another call: nobody else uses this object any more

    // Its place in this process: the queues' mutex guards it.
    LocalQueue<TimePoint>* queue = nullptr;  ///< null: it has left
    Waiter* previous = nullptr;
    Waiter* next = nullptr;
    bool awaits_turn = false;               ///< it waits for nothing else, and may be passed a lease
    bool was_called = false;                ///< by a release of this process, while it did not wait
    bool is_stopped = false;                ///< its thread is not to park any longer
    bool had_to_wait = false;               ///< for its turn, since its last attempt
    TimePoint looks_at{};                   ///< when it looks again, whatever happens
    ParkingSpot* spot = nullptr;            ///< of its thread, until its turn
    Ref<Suspended<TimePoint>> suspended{};  ///< what its coroutine was last suspended on, but for rounds

    // Its attempts.
    std::uint32_t attempts = 0;            ///< that failed
    std::optional<Failure> failure{};      ///< why it does not have the lock yet
    std::chrono::nanoseconds round{0};     ///< how long a quorum took to answer last
    TimePoint next_attempt{};              ///< when it begins at the latest
    std::optional<std::size_t> arbiter{};  ///< the node that the next attempt asks first
    std::vector<bool> silent_arbiters{};   ///< the nodes that did not answer when they were asked first

    // In the queues of the nodes.
    std::int64_t since_us = 0;            ///< its place is by this time
    std::uint64_t number = 0;             ///< its name is by this number; 0: it is not in the queues
    std::vector<bool> notified_by{};      ///< the nodes whose notices have come
    std::size_t notices = 0;              ///< how many nodes that are
    std::optional<QueueReport> report{};  ///< when it entered last
    bool was_notified = false;            ///< since then
    std::vector<std::string> refusals{};  ///< why it could not enter, by node
    unsigned attempts_at_once = 0;        ///< since it last entered
    std::chrono::nanoseconds interval = first_interval;  ///< to the next look without a notice

    Ref<EventQueue> observed_by{};  ///< null: it has not had to wait yet, or there is no observer

    /// It does not get the lock at once.
    void begin_wait(const Ref<EventQueue>& events) noexcept {
        if (!events || observed_by) return;
        observed_by = events;
        events->add_waiting(1);
        tell(&Observer::on_waiting);
    }
    /// An event that says nothing but the resources.
    template <class E>
    void tell(void (Observer::*function)(const E&)) const noexcept {
        const auto event = [&] {
            E plain;
            plain.resources = claim->resources;
            return plain;
        };
        if (observed_by) observed_by->tell(function, event, claim);
    }

    /// Where replies were read later than a quorum may take, that says nothing about the nodes.
    void note_round(std::chrono::nanoseconds took) { round = std::min(took, budget.node_timeout); }
    /// When its last attempt begins.
    [[nodiscard]] TimePoint last_start() const { return budget.last_start(round); }
    /// Until then it may be passed a lease.
    [[nodiscard]] TimePoint end() const { return budget.began + budget.wait; }
};

}}}  // namespace redlock::detail
