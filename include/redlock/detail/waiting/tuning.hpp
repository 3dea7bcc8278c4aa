// SPDX-License-Identifier: Apache-2.0
// The numbers that tune waiting, each with its reason. Exclusion depends on none of them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "redlock/version.hpp"

namespace redlock { inline namespace v0_6 { namespace detail { namespace tuning {

/// A timer may fire this late, so no shorter pause can be planned.
inline constexpr std::chrono::nanoseconds timer_lateness = std::chrono::milliseconds{1};

// ---- the local queue ---------------------------------------------------------------------------------

/// Up to this many readers and writers are served in strict order, although each change takes rounds.
inline constexpr std::size_t strict_order_max = 8;
/// In a longer line, a thread that spins only takes the processor from those before it.
inline constexpr std::size_t spinning_max = 16;
/// Each use of a token takes at least a microsecond, so the counters outrun the clocks by less than 0.1 s.
inline constexpr std::int64_t reserved_tokens_max = 1 << 16U;
/// The estimate of an attempt's duration falls by this part per attempt, so that it covers the slow ones.
inline constexpr int estimate_decay = 8;

// ---- fairness ----------------------------------------------------------------------------------------

/// A break costs about a round trip, so a process takes one only after this many grants. So do 0.2 to 0.4.
/// It also expects a rival back for that many.
inline constexpr std::size_t streak_max = 16;
/// After a lease of this many round trips, it costs 3% to wait for the reply to its release.
inline constexpr int long_lease = 32;
/// A change of holder takes up to this many rounds: the notice, an attempt that comes too early, an enlist
/// and another attempt.
inline constexpr int rounds_per_change = 4;
/// A notified thread may wait this long for a processor.
inline constexpr std::chrono::nanoseconds wake_time = std::chrono::milliseconds{5};
/// A waiter may come too late this often by chance. Until then it doubles its head start. After that it
/// suspects a pattern: it pauses at random, and a reader asks to be notified alone.
inline constexpr unsigned misses_max = 2;
/// A rival of 0.2 to 0.4 does not say how far away it is. It gets this part of the time that it has waited,
/// which suffices sooner or later, and costs little if it has gone.
inline constexpr int part_of_age = 8;
/// The calls of the busy process wait through a gap, so this bounds their delay.
inline constexpr std::chrono::nanoseconds gap_max = std::chrono::milliseconds{50};

// ---- the queues on the nodes -------------------------------------------------------------------------

/// A waiter checks the nodes after this long without a notice, and then at doubling intervals.
inline constexpr std::chrono::nanoseconds first_interval = std::chrono::milliseconds{250};
/// The intervals grow at least to this. It also bounds a head start, and a thread's sleep, which does not
/// count the time in which the machine is suspended.
inline constexpr std::chrono::milliseconds long_interval = std::chrono::seconds{1};
/// A waiter that expects a notice checks this many times less often than one that polls.
inline constexpr int polls_per_check = 4;
/// What waiters have set up or learned outlasts them by this many intervals, because contention recurs.
inline constexpr int intervals_kept = 10;
/// A node may call a resource free and still not grant it, so only this many attempts in a row skip the
/// delay.
inline constexpr unsigned quick_attempts_max = 8;

}  // namespace tuning
}}}  // namespace redlock::detail
