// SPDX-License-Identifier: Apache-2.0
// Redlock: acquire, extend and release, as one reads them in the specification.
//
// The numbers in brackets are those of the specification's own sentences, in the order of
// https://redis.io/docs/latest/develop/clients/patterns/distributed-locks/. Everything here awaits rounds
// and points in time, and knows nothing of sockets, threads or real clocks.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "redlock/core/failures.hpp"
#include "redlock/core/fences.hpp"
#include "redlock/core/lease.hpp"
#include "redlock/core/lease_events.hpp"
#include "redlock/core/quorum.hpp"
#include "redlock/core/round_factory.hpp"
#include "redlock/core/tie_break.hpp"
#include "redlock/engine/detached.hpp"
#include "redlock/engine/engine.hpp"
#include "redlock/observe/reporter.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/task.hpp"
#include "redlock/text/printable.hpp"
#include "redlock/token.hpp"
#include "redlock/waiting/retry.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

template <class Transport, class Clock>
class Algorithm {
   public:
    using EngineType = Engine<Transport, Clock>;
    using TimePoint = typename Clock::time_point;
    using RoundPtr = typename EngineType::RoundPtr;
    using LeaseType = Lease<TimePoint>;
    using LeasePtr = Ref<LeaseType>;
    using ClaimPtr = Ref<const Claim>;
    using Timing = AttemptTiming<TimePoint>;

    Algorithm(EngineType& engine, RoundFactory<Transport, Clock>& rounds, LeaseEvents<TimePoint>& events)
        : engine_{engine}, rounds_{rounds}, events_{events} {}

    /// One attempt that begins now, for resources that nobody waits for.
    Task<Result<LeasePtr>> try_acquire(ClaimPtr claim, std::chrono::milliseconds ttl, Call* call) {
        const auto room = co_await engine_.enter(call, std::nullopt);
        if (!room.is_in()) co_return not_admitted(*claim, room.verdict());
        const TimePoint now = engine_.now();
        Timing timing{now + engine_.options().node_timeout, now + engine_.options().connect_timeout};
        const Attempt attempt{.ttl = ttl, .is_last = true};
        co_return co_await acquire(std::move(claim), attempt, timing, call);
    }

    /// One attempt. [8]–[14] A tie-break passes `denied`, which receives the round if it fails.
    Task<Result<LeasePtr>> acquire(ClaimPtr claim, Attempt attempt, Timing& timing, Call* call,
                                   RoundPtr* denied = nullptr) {
        const Options& options = engine_.options();
        const Token token = rounds_.fresh_token();
        RoundPtr round = rounds_.acquire(*claim, token, attempt, timing);
        Verdict verdict = co_await engine_.verdict_of(round, call);  // [9] [10]
        if (verdict == Verdict::deferred) {
            verdict = co_await engine_.connections_until(timing.connect_by, call);
            if (verdict == Verdict::cancelled) co_return failed_attempt(errc::cancelled, *claim, *round);
            timing.latest = timing.latest + (engine_.now() - round->started);
            timing.connect_by = engine_.now();
            attempt.arbiter.reset();
            round = rounds_.acquire(*claim, token, attempt, timing);
            verdict = co_await engine_.verdict_of(round, call);
        }
        const TimePoint started = round->started;
        RoundPtr last = round;
        Fences fences;
        if (verdict == Verdict::success && claim->is_fenced()) {
            fences = agreed_fences(round->ballots, claim->counters.size());
            if (fences.empty()) {
                fences = largest_fences(round->ballots, claim->counters.size());
                last = rounds_.commit(*claim, token, *round, fences);
                verdict = co_await engine_.verdict_of(last, call);
            }
        }
        timing.took = engine_.now() - started;
        const auto validity = validity_of(attempt.ttl, timing.took, options);  // [12]
        if (engine_.events()) tell_attempt(claim, *last, verdict, validity, timing.took);
        if (verdict == Verdict::success && validity.count() > 0) {  // [11]
            rounds_.note_fences(fences);
            round->forget_values();
            round->votes->took = timing.took;
            const std::int64_t passes_left = claim->is_fenced() ? attempt.numbers - 1 : LeaseType::any_number;
            co_return make_ref<LeaseType>(std::move(claim), token, std::move(fences), round, started,
                                          started + (attempt.ttl - drift_of(attempt.ttl, options)),
                                          passes_left, engine_.events());
        }
        // [14] [18] at once, on all nodes, those included that failed or did not answer
        engine_.post(rounds_.release(*claim, token, round->keys, engine_.now()));
        const errc reason = reason_of(*last, verdict);
        if (denied != nullptr) {
            *denied = last;
        } else if (attempt.is_last && last == round && reason == errc::contended &&
                   !names_holder(last->ballots)) {
            co_return co_await break_tie(std::move(claim), attempt, std::move(last), call);
        }
        co_return failed_attempt(reason, *claim, *last);
    }

    /// Adds time to a lease, if and only if a quorum still holds it for us [25] [26], and after the
    /// extensions that were asked for before (R33). Without a ttl it is a renewal.
    Task<Result<void>> extend(LeasePtr lease, std::optional<std::chrono::milliseconds> ttl,
                              Call* call = nullptr) {
        const Options& options = engine_.options();
        const auto room = co_await engine_.enter_as_holder(call, lease->valid_until());
        if (room.verdict() == Verdict::cancelled) co_return Failure{errc::cancelled, describe(*lease->claim)};
        const TimePoint asked = engine_.now();
        Extension<TimePoint> extension{ttl, asked, rounds_.end_of(asked)};
        ExtensionStart start = lease->begin_extension(extension, asked, options);
        if (start == ExtensionStart::busy) {
            co_await engine_.next_turn(nullptr);  // by then the one under way may have ended
            start = lease->begin_extension(extension, engine_.now(), options);
        }
        if (start == ExtensionStart::busy) {
            co_await engine_.suspend(enqueue(*lease, extension), nullptr);
            start = lease->begin_extension(extension, engine_.now(), options);
        }
        if (start != ExtensionStart::begun) {
            Result<void> unsent =
                unsent_extension(start, *lease->claim, lease->state(), lease->was_revoked());
            tell_if_lost(*lease);
            co_return unsent;
        }
        TurnGuard turn{engine_, *lease};
        if (extension.is_sooner) events_.on_lease_shortened(*lease);
        const TimePoint connect_by = asked + options.connect_timeout;
        RoundPtr round = rounds_.extend(*lease, extension);
        if (extension.started < connect_by) round->if_unconnected = IfUnconnected::defer;
        Verdict verdict = co_await engine_.verdict_of(round, call);
        if (verdict == Verdict::deferred) {
            co_await engine_.connections_until(first_of(connect_by, extension.until), call);
            const TimePoint latest = extension.latest + (engine_.now() - round->started);
            extension.latest = first_of(latest, rounds_.end_of(connect_by));
            if (lease->remaining(engine_.now()).count() > 0) {
                round = rounds_.extend(*lease, extension);
                verdict = co_await engine_.verdict_of(round, call);
            }
        }
        turn.was_used = true;
        Result<void> result = end_extension(lease, extension, round, verdict);
        if (!extension.wanted) lease->has_failed_renewal = !result;
        tell_extension(*lease, extension, engine_.now(), result);
        tell_if_lost(*lease);
        co_return result;
    }

    /// Deletes our keys on all nodes, wherever they may be [7] [14] [19], of a lease whose release has begun.
    /// `before`: what it was until then. Sets `has_notified` where a node has notified a waiter. Calls `then`
    /// when it is on the way: what that sends comes behind.
    template <class Then>
    Task<Result<void>> release(LeasePtr lease, LeaseState before, bool* has_notified,
                               IfUnconnected unconnected, Call* call, Then then) {
        if (before == LeaseState::released) co_return unlocked_before(*lease->claim);
        const RoundPtr round = rounds_.release(*lease->claim, lease->token, lease->keys, engine_.now());
        round->if_unconnected = unconnected;
        round->wants_no = true;
        if (before == LeaseState::lost) {
            engine_.post(round);
            then();
            co_return lost_before(*lease->claim, lease->was_revoked());
        }
        const Verdict verdict = co_await engine_.verdict_of(round, call, then);
        if (verdict == Verdict::cancelled) {  // before it was sent, perhaps
            Detached<Verdict>::start([&](Call* later) { return release_keys(lease, later); });
            co_return Failure{errc::cancelled, describe(*lease->claim)};
        }
        for (const Ballot& ballot : round->ballots) {
            if (ballot.vote == Vote::granted && !ballot.values.empty()) *has_notified = true;
        }
        if (verdict == Verdict::success) co_return Result<void>{};
        co_return unconfirmed(*lease->claim, round->tally, rounds_.reports(round->ballots));
    }

    /// As a release of what was lost, for which nobody waits. In the driver's turn only.
    void clean_up(const LeaseType& lease) {
        engine_.post(rounds_.release(*lease.claim, lease.token, lease.keys, engine_.now()));
    }

    /// A random number from 0 to 1.
    [[nodiscard]] double draw_fraction() const {
        std::array<unsigned char, 4> bytes{};
        engine_.transport().random(bytes);
        double fraction = 0;
        for (const unsigned char byte : bytes) fraction = (fraction + byte) / 256;
        return fraction;
    }

   private:
    /// Goes on after a round that was denied and named no holder: until we have the lock, a quorum names one
    /// holder, or the round's deadline has passed (R39).
    Task<Result<LeasePtr>> break_tie(ClaimPtr claim, Attempt attempt, RoundPtr round, Call* call) {
        using Step = TieBreak::Step;
        const TimePoint began = round->started;
        Timing timing{round->deadline, began};
        Failure failure = failed_attempt(errc::contended, *claim, *round);
        if (round->tally.granted() > 0) failure.set_split(true);  // the plain SET has named no holder
        TieBreak tie{engine_.size()};
        attempt.by_script = true;
        while (!names_holder(round->ballots)) {
            tie.note(round->ballots);
            // The same lead for all resources, since lists of resources may overlap.
            const auto lead = engine_.arbiter_for({}, tie.blocked());
            const bool was_probe = round->command.kind() == Command::Kind::probe;
            const Step step = lead ? tie.next(round->ballots[*lead].vote, was_probe) : Step::back_off;
            if (step == Step::back_off) {
                const auto pause = tie_break_pause(engine_.now() - began, draw_fraction());
                const TimePoint until = first_of(engine_.now() + pause, timing.latest);
                const Verdict verdict = co_await engine_.sleep_until(until, call);
                if (verdict == Verdict::cancelled) co_return failed_attempt(errc::cancelled, *claim, *round);
            }
            if ((engine_.now() - timing.latest).count() >= 0) break;
            if (step == Step::probe || step == Step::back_off) {
                round = rounds_.probe(*claim, timing.latest);
                co_await engine_.verdict_of(round, call);
            } else {
                attempt.arbiter = step == Step::ask_arbiter ? lead : std::nullopt;
                Result<LeasePtr> result = co_await acquire(claim, attempt, timing, call, &round);
                if (result) co_return result;
            }
            const errc reason = reason_of(*round, round->verdict);
            if (reason == errc::cancelled) co_return failed_attempt(reason, *claim, *round);
            // A round that was cut short says less than the one before.
            if (reason == errc::unreachable || (engine_.now() - timing.latest).count() >= 0) break;
            if (round->verdict == Verdict::success) {  // a quorum is free
                failure.set_split(true);
            } else if (round->tally.pending() == 0 || names_holder(round->ballots)) {
                failure = failed_attempt(reason, *claim, *round);
            }
        }
        if (tie.suggests_holder()) failure.set_split(false);
        co_return failure;
    }

    /// Why an attempt failed.
    [[nodiscard]] static errc reason_of(const Round<TimePoint>& round, Verdict verdict) noexcept {
        if (verdict == Verdict::success) return errc::too_slow;
        return verdict == Verdict::cancelled ? errc::cancelled : round.tally.reason();
    }

    void tell_attempt(const ClaimPtr& claim, const Round<TimePoint>& round, Verdict verdict,
                      std::chrono::nanoseconds validity, std::chrono::nanoseconds took) const noexcept {
        engine_.events()->tell(
            &Observer::on_attempt,
            [&] {
                auto event = event_of<AttemptEvent>(*claim);
                const bool is_granted = validity.count() > 0 && verdict == Verdict::success;
                if (!is_granted) event.failure = reason_of(round, verdict);
                event.nodes = rounds_.reports(round.ballots);
                event.took = in_us(took);
                return event;
            },
            claim);
    }

    void tell_if_lost(LeaseType& lease) const {
        const TimePoint now = engine_.now();
        if (lease.lose(now)) tell_loss(lease, now, engine_.options());
    }

    /// Nobody waits for it. The nodes are not sent more of these at once than they can answer: what they do
    /// not take is forgotten.
    Task<Verdict> release_keys(LeasePtr lease, Call* call) {
        const auto room = co_await engine_.enter_as_holder(call, std::nullopt);
        RoundPtr round = rounds_.release(*lease->claim, lease->token, lease->keys, engine_.now());
        co_return co_await engine_.verdict_of(std::move(round), nullptr);
    }

    /// The turn of an extension that has begun. At its end the next extension has it; one that is resumed may
    /// end without its turn, or may have ended before, and then the one behind it is resumed. Where memory
    /// runs out before the extension is sent, it must not keep the turn.
    struct TurnGuard {
        EngineType& engine;
        LeaseType& lease;
        bool was_used = false;
        ~TurnGuard() {
            if (!was_used) {
                lease.abandon_extension();
                return;
            }
            while (const auto next = lease.next_extension()) engine.resume(*next);
        }
    };

    /// Until its turn, or until its time is over. The one under way ends within the validity, and so does
    /// this.
    [[nodiscard]] auto enqueue(LeaseType& lease, Extension<TimePoint>& extension) {
        if (engine_.lacks_connections()) {  // nor can the one under way go on without them
            extension.latest = extension.latest + engine_.options().connect_timeout;
        }
        extension.in_queue = make_ref<Suspended<TimePoint>>(extension.latest);
        lease.enqueue(extension.in_queue);
        return extension.in_queue;
    }

    /// After its round.
    [[nodiscard]] Result<void> end_extension(const LeasePtr& lease, const Extension<TimePoint>& extension,
                                             const RoundPtr& round, Verdict verdict) {
        if (lease->end_extension(extension, verdict == Verdict::success, engine_.now())) {
            round->forget_values();
            put_back(*lease, *round, extension.ttl);
            return {};
        }
        if (round->tally.denied() >= round->tally.quorum()) {
            lease->revoke();
            events_.on_lease_shortened(*lease);
            return failure_of(errc::lost, *lease, *round);
        }
        if (lease->state() == LeaseState::released) {
            return failure_of(errc::lost, *lease, *round, " was given up meanwhile");
        }
        return failure_of(verdict == Verdict::cancelled ? errc::cancelled : errc::unknown, *lease, *round);
    }

    void put_back(LeaseType& lease, const Round<TimePoint>& extension, std::chrono::milliseconds ttl) {
        const auto before = lease.exchange_last_extension(extension.votes);
        RoundPtr round = rounds_.put_back(lease, extension, before.get(), ttl);
        if (!round) return;
        if (const auto held = lease.lock_if_held()) engine_.post(std::move(round));
    }

    [[nodiscard]] Failure failed_attempt(errc reason, const Claim& claim,
                                         const Round<TimePoint>& round) const {
        return attempt_failure(reason, claim, round.ballots, rounds_.reports(round.ballots));
    }

    [[nodiscard]] Failure failure_of(errc reason, const LeaseType& lease, const Round<TimePoint>& round,
                                     const char* what = "") const {
        return Failure{reason, joined({describe(*lease.claim), what}), rounds_.reports(round.ballots)};
    }

    EngineType& engine_;
    RoundFactory<Transport, Clock>& rounds_;
    LeaseEvents<TimePoint>& events_;
};

}}}  // namespace redlock::detail
