// SPDX-License-Identifier: Apache-2.0
// Lets a call wait out the pause that its Redlock has found on arrival (R81); see Pauses.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <stop_token>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/scope_exit.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "redlock/detail/engine/slot.hpp"
#include "redlock/detail/lock/failures.hpp"
#include "redlock/detail/lock/lease_events.hpp"
#include "redlock/detail/lock/reporter.hpp"
#include "redlock/detail/lock/round_factory.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

template <class = Lazy>
class Arrival {
   public:
    /// What a call does about that pause.
    struct Terms {
        bool waits = false;
        bool probes = false;             ///< it fails if it sees a holder; an adopter expects one
        bool counts_as_waiting = false;  ///< Waiting has not reported it
    };

    [[nodiscard]] static Terms terms_of(const LockOptions& how, bool is_adoption) noexcept {
        return {how.wait_unreachable == endless && !how.inner.keeps_deadline, !is_adoption,
                is_adoption || how.wait.count() == 0};
    }

    Arrival(Engine& engine, RoundFactory& rounds, LeaseEvents& events, const Reporter* reporter)
        : engine_{engine}, rounds_{rounds}, events_{events}, reporter_{reporter} {}

    /// Runs the task that `begin()` returns. If it fails for that pause, runs another one afterwards. The
    /// Redlock may arrive again meanwhile, but a call waits for only one arrival.
    template <class Begin>
    Task<Result<LeasePtr>> run(LockSpecPtr spec, Terms terms, Call* call, Begin begin) {
        for (std::uint64_t arrival = 0;;) {
            Task<Result<LeasePtr>> task = begin(spec);
            Result<LeasePtr> result = co_await task;
            if (result || (result.error() != errc::unreachable && result.error() != errc::unknown))
                co_return result;
            if (!engine_.is_driver()) co_await engine_.next_turn(nullptr);
            note_pause(engine_, result.error());
            if (result.error().quarantine_remaining()) events_.on_pause();
            Pauses& pauses = engine_.nodes().pauses();
            if (!terms.waits || engine_.is_ending() || !pauses.awaited()) co_return result;
            if (arrival == 0) arrival = pauses.arrivals();
            REDLOCK_MARK("arrived_again", arrival != pauses.arrivals());
            if (arrival != pauses.arrivals()) co_return result;
            std::optional<Failure> failure = co_await sit_out(spec, terms, call);
            if (failure) co_return *std::move(failure);
        }
    }

   private:
    /// Returns nothing once the pause is over, or is not the awaited one any more. A call that only waited
    /// could repeat a job whose holder has meanwhile come and gone. But a key that only one probe shows may
    /// be an attempt that does not count.
    Task<std::optional<Failure>> sit_out(LockSpecPtr spec, Terms terms, Call* call) {
        using namespace std::chrono_literals;
        const bool reports = reporter_ != nullptr && terms.counts_as_waiting;
        if (reports) reporter_->on_waiting(spec);
        const ScopeExit on_end{[&] {
            if (reports) reporter_->on_wait_ended();
        }};
        std::optional<std::int64_t> seen;
        while (const auto left = engine_.is_ending() ? std::nullopt : engine_.nodes().pauses().awaited()) {
            TimePoint next = engine_.now() + std::min<std::chrono::nanoseconds>(*left, 1s);
            const RoundPtr held = terms.probes ? co_await find_holder(spec, next, call) : nullptr;
            const auto holder = held ? most_named_holder(held->ballots).holder : std::nullopt;
            if (held && holder == seen) co_return failed_attempt(engine_, errc::contended, *spec, *held);
            if (held) next = first_of(next, engine_.now() + 100ms);
            seen = holder;
            const bool goes_on = co_await sleep_until(next, call);
            if (!goes_on) co_return Failure{errc::cancelled, describe(*spec)};
        }
        co_return std::nullopt;
    }

    /// Returns the probe that names the holder, or null. For a pool, each permit must have one.
    Task<RoundPtr> find_holder(LockSpecPtr spec, TimePoint until, Call* call) {
        Slot slot = Slot::for_new_lock(engine_, call, until);
        const Verdict admitted = co_await slot;
        if (admitted != Verdict::success) co_return nullptr;
        RoundPtr round;
        for (std::size_t i = 0; i < std::max<std::size_t>(spec->permits, 1); ++i) {
            const LockSpecPtr asked = spec->permits != 0 ? permit_spec(spec, i) : spec;
            round = rounds_.probe(*asked, {}, rounds_.end_of(engine_.now(), {}));
            co_await engine_.verdict_of(round, call);
            if (!names_holder(round->ballots) ||
                most_named_holder(round->ballots).holder == writer_is_waiting)
                co_return nullptr;
        }
        co_return round;
    }

    /// Returns false if the call is cancelled, or the Redlock is destroyed. A call without a wait does not
    /// listen for the latter by itself.
    Task<bool> sleep_until(TimePoint until, Call* call) {
        const SuspendedPtr suspended = make_ref<Suspended>(until);
        const std::stop_token closing = events_.closing();
        const std::stop_callback on_closing{closing, [this, suspended] { engine_.resume_soon(suspended); }};
        const Verdict verdict = co_await engine_.suspend(suspended, call);
        co_return verdict != Verdict::cancelled && !closing.stop_requested();
    }

    Engine& engine_;
    RoundFactory& rounds_;
    LeaseEvents& events_;
    const Reporter* const reporter_;  ///< null without an observer
};

}}}  // namespace redlock::detail
