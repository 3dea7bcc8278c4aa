// SPDX-License-Identifier: Apache-2.0
// Begins what coroutines are suspended on, and resumes them when it has happened. Only the driver uses it.
#pragma once

#include <algorithm>
#include <chrono>
#include <coroutine>
#include <cstddef>
#include <cstdint>
#include <new>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/clock.hpp"
#include "redlock/core/numbers.hpp"
#include "redlock/core/quorum.hpp"
#include "redlock/core/round.hpp"
#include "redlock/core/suspended.hpp"
#include "redlock/engine/admission.hpp"
#include "redlock/engine/call.hpp"
#include "redlock/engine/upcalls.hpp"
#include "redlock/events.hpp"
#include "redlock/nodes/node.hpp"
#include "redlock/nodes/transport.hpp"
#include "redlock/observe/event_queue.hpp"
#include "redlock/options.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/support/timers.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Told when the driver begins to wait in the transport, and when it is back, before anything is reported.
struct DriverEvents {
    virtual void on_waiting() noexcept = 0;
    /// False: another thread drives by now.
    [[nodiscard]] virtual bool on_awake() = 0;

   protected:
    ~DriverEvents() = default;
};

/// Offers rounds to the nodes, counts their votes, and decides each round as soon as it can be.
template <class Transport, class Clock>
class Dispatcher final : private TransportEvents, private RequestEvents<typename Clock::time_point> {
   public:
    using TimePoint = typename Clock::time_point;
    using RoundPtr = Ref<Round<TimePoint>>;
    using SuspendedPtr = Ref<Suspended<TimePoint>>;

    Dispatcher(Transport& transport, const Clock& clock, const Options& options, DriverEvents& driver_events,
               EventQueue* event_queue)
        : transport_{transport},
          clock_{clock},
          options_{options},
          driver_events_{driver_events},
          event_queue_{event_queue},
          admission_{options},
          requests_{transport, clock, options, *this, event_queue} {}

    Dispatcher(const Dispatcher&) = delete;
    Dispatcher& operator=(const Dispatcher&) = delete;

    void set_upcalls(Upcalls<TimePoint>* upcalls) noexcept { upcalls_ = upcalls; }

    /// Writes, waits until something happens or until a point in time, and deals with all that has happened.
    /// False: another thread has taken over meanwhile, and this one must touch nothing here.
    [[nodiscard]] bool poll(bool may_wait, const std::optional<TimePoint>& until) {
        requests_.repeat_releases();
        if (upcalls_ != nullptr) upcalls_->on_turn();
        if (!transport_.poll(*this, may_wait ? time_left(until) : std::chrono::nanoseconds{0})) return false;
        if (event_queue_ != nullptr) requests_.note_silence(turn_began_);
        fire_timers();
        admit_waiting();
        return true;
    }

    /// Where others have left room for them.
    void admit_waiting() {
        while (const SuspendedPtr admitted = admission_.next()) decide(*admitted, Verdict::success);
    }

    [[nodiscard]] Admission<TimePoint>& admission() noexcept { return admission_; }

    /// Whether nothing is left to be done for a node: nothing to write, no urgent release, no reply to come
    /// that may need more.
    [[nodiscard]] bool settled() const {
        return !transport_.unfinished() && !admission_.has_waiting() && requests_.are_settled();
    }

    /// How many rounds a quorum has said yes to.
    [[nodiscard]] std::uint64_t rounds_carried() const noexcept { return rounds_carried_; }

    /// Whether a reply is still to come.
    [[nodiscard]] bool has_unanswered() const { return requests_.has_unanswered(); }

    [[nodiscard]] std::optional<TimePoint> next_timer() const {
        const std::optional<TimePoint> due = requests_.next_due();
        if (timers_.empty()) return due;
        return due ? first_of(timers_.next_due(), *due) : timers_.next_due();
    }

    /// Until the next timer, and at most until that time; nothing: there is neither.
    [[nodiscard]] std::optional<std::chrono::nanoseconds> time_left(std::optional<TimePoint> until) const {
        const std::optional<TimePoint> timer = next_timer();
        if (timer) until = until ? first_of(*until, *timer) : *timer;
        if (!until) return std::nullopt;
        return std::max(std::chrono::nanoseconds{0}, -(clock_.now() - *until));
    }

    /// Begins what a coroutine is suspended on; sends it, where it is a round.
    void begin(SuspendedPtr suspended) {
        if (suspended->decided) return;
        if (is_ending_) return decide(*suspended, Verdict::timed_out);
        if (suspended->call != nullptr) {
            suspended->call->current = suspended.get();
            if (suspended->call->cancelled) return decide(*suspended, Verdict::cancelled);
        }
        const bool is_due = suspended->kind == SuspendedBase::Kind::turn || suspended->was_resumed;
        if (is_due) return decide(*suspended, Verdict::success);
        if (suspended->continuation && suspended->is_timed) timers_.add(suspended);
        if (suspended->kind == SuspendedBase::Kind::admission ||
            suspended->kind == SuspendedBase::Kind::admission_of_holder) {
            return admission_.wait(std::move(suspended));
        }
        if (suspended->kind == SuspendedBase::Kind::connections) {
            return await_connections(std::move(suspended));
        }
        if (suspended->kind == SuspendedBase::Kind::round) {
            start(RoundPtr{static_cast<Round<TimePoint>*>(suspended.get())});
        }
    }

    /// Resumes all coroutines, and from now on each that is suspended.
    void end_waits() {
        is_ending_ = true;
        while (const SuspendedPtr waiting = admission_.take()) decide(*waiting, Verdict::timed_out);
        while (!timers_.empty()) decide(*timers_.earliest(), Verdict::timed_out);
    }

    /// Brings a deadline forward.
    void resume_by(Suspended<TimePoint>& suspended, TimePoint deadline) {
        if (!(deadline < suspended.deadline)) return;
        suspended.deadline = deadline;
        timers_.update(suspended);
    }

    /// Resumes the coroutine that is suspended on it; does nothing the second time.
    void decide(SuspendedBase& base, Verdict verdict) {
        auto& suspended = static_cast<Suspended<TimePoint>&>(base);
        if (suspended.decided) return;
        timers_.remove(suspended);
        if (suspended.kind == SuspendedBase::Kind::round && verdict == Verdict::success) ++rounds_carried_;
        suspended.decided = true;
        suspended.verdict = verdict;
        if (suspended.call != nullptr) suspended.call->current = nullptr;
        if (suspended.kind == SuspendedBase::Kind::round && verdict == Verdict::timed_out) {
            auto& round = static_cast<Round<TimePoint>&>(suspended);
            for (std::size_t i = 0; i < round.ballots.size(); ++i) {
                if (round.ballots[i].vote != Vote::pending) continue;
                round.settle(i, Vote::timeout);
                explain_timeout(i, round.ballots[i]);
            }
        }
        if (suspended.continuation) std::exchange(suspended.continuation, {}).resume();
    }

    /// See Nodes.
    [[nodiscard]] std::optional<std::size_t> arbiter_for(std::string_view resource,
                                                         const std::vector<bool>& avoid) {
        return requests_.nodes().arbiter_for(resource, avoid, clock_);
    }
    [[nodiscard]] bool lacks_connections() { return requests_.nodes().lacks_connections(); }
    [[nodiscard]] const Node<TimePoint>& node(std::size_t i) { return requests_.nodes()[i]; }
    /// Why a node does not vote in acquires; nothing: it does.
    [[nodiscard]] std::optional<Quarantine> quarantine_at(std::size_t i) {
        return node(i).eligibility.quarantine(clock_);
    }

   private:
    // ---- time --------------------------------------------------------------------------------------

    void fire_timers() {
        if (!timers_.empty()) {
            const TimePoint time = clock_.now();
            while (const SuspendedPtr due = timers_.due(time)) decide(*due, Verdict::timed_out);
        }
        requests_.expire_releases();
    }

    // ---- connections -------------------------------------------------------------------------------

    void await_connections(SuspendedPtr suspended) {
        if (!lacks_connections()) return decide(*suspended, Verdict::success);
        awaiting_connections_.push_back(std::move(suspended));
    }

    void on_connection_changed() override {
        if (awaiting_connections_.empty() || lacks_connections()) return;
        std::vector<SuspendedPtr> ready;
        ready.swap(awaiting_connections_);
        for (const SuspendedPtr& suspended : ready) decide(*suspended, Verdict::success);
    }

    // ---- rounds ------------------------------------------------------------------------------------

    void start(const RoundPtr& round) {
        if (round->traits().is_release && round->keys) round->keys->is_unwanted = true;
        if (round->if_unconnected != IfUnconnected::send && lacks_connections()) {
            if (round->if_unconnected == IfUnconnected::defer) return decide(*round, Verdict::deferred);
            round->deadline = round->deadline + options_.connect_timeout;
            timers_.update(*round);
        }
        if (round->arbiter) return requests_.offer(*round->arbiter, round);
        offer_to_all(round);
    }

    void offer_to_all(const RoundPtr& round) {
        for (std::size_t node = 0; node < round->ballots.size(); ++node) {
            if (round->ballots[node].vote == Vote::pending) requests_.offer(node, round);
        }
        conclude(*round);
    }

    /// The node that was asked first has voted. The others are asked next, unless it said no.
    void follow_arbiter(const RoundPtr& round, Vote vote) {
        round->arbiter.reset();
        if (vote == Vote::denied) return decide(*round, Verdict::no_quorum);
        offer_to_all(round);
    }

    void on_answer(std::size_t i, const RoundPtr& round, const Answer& answer) override {
        Ballot& ballot = round->ballots[i];
        const std::chrono::nanoseconds latency =
            std::max(std::chrono::nanoseconds{0}, turn_began_ - round->started);
        ballot.latency = std::chrono::duration_cast<std::chrono::microseconds>(latency);
        ballot.values = round->decided ? Numbers{} : answer.values;  // nobody reads late ones
        record(i, round, answer.vote, answer.text);
    }

    void on_no_answer(std::size_t i, const RoundPtr& round, const Fault& fault) override {
        Ballot& ballot = round->ballots[i];
        ballot.latency = {};
        ballot.values = {};
        record(i, round, fault.vote, fault.text);
    }

    void record(std::size_t i, const RoundPtr& round, Vote vote, std::string_view text) {
        Ballot& ballot = round->ballots[i];
        const Vote before = std::exchange(ballot.vote, vote);
        const bool is_first = before == Vote::pending;  // a release may be sent again
        ballot.text = text;
        if (event_queue_ != nullptr && round->decided) tell_late_vote(i, *round, before);
        if (round->decided || !is_first) return;
        round->tally.count(vote);
        if (round->arbiter) return follow_arbiter(round, vote);
        conclude(*round);
    }

    void tell_late_vote(std::size_t i, const Round<TimePoint>& round, Vote before) const noexcept {
        const bool is_late = before == Vote::pending || before == Vote::timeout;
        if (!is_late || round.command.kind() != Command::Kind::acquire) return;
        event_queue_->tell(&Observer::on_late_vote, [&] {
            const Ballot& ballot = round.ballots[i];
            LateVoteEvent event;
            event.node = {std::string{transport_.endpoint(i)}, ballot.vote, ballot.text, ballot.latency};
            event.had_timed_out = before == Vote::timeout;
            return event;
        });
    }

    /// Where the connect hangs, and the one before had failed, that is the reason.
    void explain_timeout(std::size_t i, Ballot& ballot) noexcept {
        if (node(i).is_up || transport_.is_promising(i)) return;
        try {
            ballot.text = transport_.fault(i).text;
        } catch (const std::bad_alloc&) {  // there is none then
        }
    }

    /// Decides a round as soon as it can be.
    void conclude(Round<TimePoint>& round) {
        if (round.wants_all && round.tally.pending() > 0) return;
        if (round.wants_holder && round.tally.pending() > 0 && may_be_split(round)) {
            if (awaits_only_hung_nodes(round)) decide(round, Verdict::timed_out);
            return;
        }
        switch (round.tally.decision()) {
            case Tally::Decision::success: return decide(round, Verdict::success);
            case Tally::Decision::no_quorum:
                if (round.wants_no && round.tally.may_be_denied()) return;
                return decide(round, Verdict::no_quorum);
            case Tally::Decision::open: return;
        }
    }

    [[nodiscard]] static bool may_be_split(const Round<TimePoint>& round) noexcept {
        if (round.tally.decision() == Tally::Decision::success) return false;
        return round.tally.reason() == errc::contended &&
               denials_for_one(round.ballots) < round.tally.quorum();
    }

    /// Whether a quorum has voted, and the other nodes were hung before the round began. Waiting for them
    /// would leave no time for a tie-break.
    [[nodiscard]] bool awaits_only_hung_nodes(const Round<TimePoint>& round) {
        if (round.tally.granted() + round.tally.denied() < round.tally.quorum()) return false;
        for (std::size_t i = 0; i < round.ballots.size(); ++i) {
            if (round.ballots[i].vote != Vote::pending) continue;
            const auto& requests = node(i).is_up ? node(i).in_flight : node(i).waiting;
            const Round<TimePoint>* oldest = requests.oldest_for_lease();
            const bool is_overdue =
                oldest != nullptr && round.started - oldest->started >= options_.node_timeout;
            if (!is_overdue && (node(i).is_up || transport_.is_promising(i))) return false;
        }
        return true;
    }

    // ---- what the transport reports ----------------------------------------------------------------

    void on_waiting() override { driver_events_.on_waiting(); }

    bool on_awake() override {
        if (!driver_events_.on_awake()) return false;
        turn_began_ = clock_.now();
        return true;
    }

    void on_reply(std::size_t i, const Reply& reply) override { requests_.on_reply(i, reply); }
    void on_up(std::size_t i, const NodeInfo& info) override { requests_.on_up(i, info); }
    void on_down(std::size_t i, const Fault& fault) override { requests_.on_down(i, fault); }
    void on_message(std::size_t i, std::string_view payload) override {
        if (upcalls_ != nullptr) upcalls_->on_notice(i, payload);
    }

    Transport& transport_;
    const Clock& clock_;
    const Options& options_;
    DriverEvents& driver_events_;
    EventQueue* const event_queue_;  ///< null: there is no observer
    Upcalls<TimePoint>* upcalls_ = nullptr;
    Admission<TimePoint> admission_;
    Requests<Transport, Clock> requests_;
    std::uint64_t rounds_carried_ = 0;
    bool is_ending_ = false;
    Timers<Suspended<TimePoint>> timers_;
    std::vector<SuspendedPtr> awaiting_connections_;
    TimePoint turn_began_{};  ///< read once for the latencies of a turn; decisions read the clock themselves
};

}}}  // namespace redlock::detail
