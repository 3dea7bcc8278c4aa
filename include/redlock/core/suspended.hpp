// SPDX-License-Identifier: Apache-2.0
// What a coroutine is suspended on.
#pragma once

#include <coroutine>
#include <cstdint>

#include "redlock/support/ref.hpp"
#include "redlock/support/timers.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

struct Call;

/// What a coroutine is resumed with.
enum class Verdict : std::uint8_t {
    success,    ///< a quorum said yes; of anything but a round: what it was suspended on has happened
    no_quorum,  ///< a quorum cannot say yes any more
    timed_out,  ///< the deadline came first
    cancelled,  ///< a stop was requested
    deferred,   ///< it was not sent: connections are being made that are worth waiting for
};

struct SuspendedBase {
    enum class Kind : std::uint8_t {
        time,                 ///< until its deadline, or until it is resumed by another coroutine
        turn,                 ///< until a driver takes it
        round,                ///< until a verdict
        connections,          ///< until a quorum is connected, or no more connections can be hoped for
        admission,            ///< until there is room at the nodes for one more: see Admission
        admission_of_holder,  ///< the same, for a call that has a lock
    };

    explicit SuspendedBase(Kind what) : kind{what} {}
    SuspendedBase(const SuspendedBase&) = delete;
    SuspendedBase& operator=(const SuspendedBase&) = delete;

    const Kind kind;
    bool is_timed = true;      ///< constant; false: its deadline means nothing, something else resumes it
    bool was_resumed = false;  ///< by another thread, before it was handed in
    // The engine's mutex guards the next two.
    bool is_handed_in = false;
    bool is_resuming = false;
    bool decided = false;
    Verdict verdict = Verdict::timed_out;
    Call* call = nullptr;                  ///< on whose behalf; none: nobody can cancel it
    std::coroutine_handle<> continuation;  ///< none: nobody waits, and the deadline means nothing

   protected:
    ~SuspendedBase() = default;
};

/// It is resumed by its deadline at the latest.
template <class TimePoint>
struct Suspended : SuspendedBase, TimerEntry<TimePoint> {
    explicit Suspended(TimePoint until, Kind what = Kind::time)
        : SuspendedBase{what}, TimerEntry<TimePoint>{until} {}

    Ref<Suspended> next_resumed{};  ///< in the Inbox
};

}}}  // namespace redlock::detail
