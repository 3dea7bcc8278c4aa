// SPDX-License-Identifier: Apache-2.0
// The numbers that tune waiting, each with its reason. Mutual exclusion depends on none of them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail { namespace tuning {

/// A timer may fire this late, so no shorter pause can be planned.
inline constexpr std::chrono::nanoseconds timer_lateness = std::chrono::milliseconds{1};

// ---- the local queue ---------------------------------------------------------------------------------

/// Up to this many waiters are served in strict order, although each switch between readers and writers costs
/// round trips.
inline constexpr std::size_t strict_order_max = 8;
/// If more calls wait, a thread does not spin: it would only take the processor from those ahead of it.
inline constexpr std::size_t spinning_max = 16;
/// Each use of a fencing token takes at least 1 µs, so the counters outrun the clocks by less than 0.1 s.
inline constexpr std::int64_t reserved_tokens_max = 1 << 16U;
/// attempt_estimate falls by at most 1/estimate_decay per attempt, so that it still covers the slow ones.
inline constexpr int estimate_decay = 8;

// ---- fairness ----------------------------------------------------------------------------------------

/// Letting other processes in costs about a round trip, so a process does it only after this many grants.
/// After a process has seen a rival, it also expects one for this many releases.
inline constexpr std::size_t streak_max = 16;
/// If a lease was held for this many round trips, waiting for the reply to its release adds only 3%.
inline constexpr int long_lease = 32;
/// A change of holder takes up to this many rounds: the notice, an attempt that comes too early, an enlist
/// and another attempt.
inline constexpr int rounds_per_change = 4;
/// A notified thread may wait this long for a processor.
inline constexpr std::chrono::nanoseconds wake_time = std::chrono::milliseconds{5};
/// A notified waiter may come too late this many times by chance, and doubles its head start each time. After
/// that it suspects a pattern: it pauses at random, and a reader asks to be notified alone.
inline constexpr unsigned misses_max = 2;
/// The longest gap. The calls of the busy process wait during a gap, so this bounds their delay.
inline constexpr std::chrono::nanoseconds gap_max = std::chrono::milliseconds{50};

// ---- the queues on the nodes -------------------------------------------------------------------------

/// A waiter checks the nodes after this long without a notice, and then at doubling intervals.
inline constexpr std::chrono::nanoseconds first_interval = std::chrono::milliseconds{250};
/// The intervals grow at least to this length. It also bounds a head start, and each sleep of up to 1,000
/// threads, because a sleep does not count the time in which the machine is suspended.
inline constexpr std::chrono::milliseconds long_interval = std::chrono::seconds{1};
/// A waiter that expects a notice checks this many times less often than one that polls.
inline constexpr int polls_per_check = 4;
/// Subscriptions, and what waiters have learned, are kept for this many intervals, because contention recurs.
inline constexpr int intervals_kept = 10;
/// A node may report a free resource but not grant it, so only this many attempts in a row skip the delay.
inline constexpr unsigned quick_attempts_max = 8;

}  // namespace tuning
}}}  // namespace redlock::detail
