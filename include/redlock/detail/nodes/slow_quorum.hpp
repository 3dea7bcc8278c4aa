// SPDX-License-Identifier: Apache-2.0
// Learns how long a quorum may take, from a round whose quorum answered too late for its call (R68).
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <vector>

#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/nodes/context.hpp"
#include "redlock/detail/nodes/event_queue.hpp"
#include "redlock/detail/nodes/node.hpp"
#include "redlock/detail/nodes/patience.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/events.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Tracks one late round at a time, until a quorum has answered that round or no longer can. Driver only,
/// except for round_trip().
class SlowQuorumEstimate {
   public:
    SlowQuorumEstimate(const Context& context, const std::vector<Node>& nodes)
        : context_{context}, nodes_{nodes} {}

    /// Returns the learned time, which timeouts use as the round trip, or 0 if no quorum has been late.
    [[nodiscard]] std::chrono::nanoseconds round_trip() const noexcept {
        return learned_.load(std::memory_order_relaxed);
    }

    /// Returns true while a late round is tracked. A driver must keep reading then, to time the replies.
    [[nodiscard]] bool awaits_answers() const noexcept { return round_ != nullptr; }

    /// The round is undecided at its deadline. `best` is the best recent round trip to a quorum.
    void on_late(Round& round, std::chrono::nanoseconds best, TimePoint now) {
        if (round_ || !is_of_call(round) || round.tally.answered() >= round.tally.quorum()) return;
        if (round.age(now) < context_.options().node_timeout / 2) return;  // the call allowed too little time
        usual_ = patience_at(best);
        if (patience_at(usual_) == usual_) return;  // the timeout is fixed, or at its maximum
        round_ = RoundPtr{&round};
        on_vote(round, now);
    }

    void on_vote(const Round& round, TimePoint now) {
        if (&round == round_.get()) count_answers(now);
    }

    /// Stops tracking if a later round succeeds, because the slow nodes are then only a minority.
    void on_success(const Round& round) {
        if (round_ && !has_passed(round.asked_at, round_->asked_at)) round_.reset();
    }

    void forget_if_due(TimePoint now) noexcept {
        if (has_passed(needed_at_ + std::chrono::hours{1}, now))
            learned_.store({}, std::memory_order_relaxed);
    }

   private:
    [[nodiscard]] static bool is_of_call(const Round& round) noexcept {
        if (!round.patience || round.arbiter || round.allowance == Allowance::connections) return false;
        return round.settings.measures_distance &&
               (!round.patience->uses_long_timeout || round.command.kind() != Command::Kind::extend);
    }

    [[nodiscard]] std::chrono::nanoseconds patience_at(std::chrono::nanoseconds trip) const noexcept {
        return Patience{}.for_quorum(trip, context_.options());
    }

    /// An answer on a new connection does not count, because its time includes the login.
    void count_answers(TimePoint now) {
        std::size_t answered = 0;
        std::size_t awaited = 0;
        for (std::size_t i = 0; i < nodes_.size(); ++i) {
            if (round_->ballots[i].delivery.lost_connection) continue;
            if (is_answer(round_->ballots[i].vote)) ++answered;
            if (nodes_[i].in_flight.has(*round_)) ++awaited;
        }
        const std::size_t quorum = round_->tally.quorum();
        if (answered >= quorum) learn(round_->age(now), now);
        if (answered >= quorum || answered + awaited < quorum) round_.reset();
    }

    void learn(std::chrono::nanoseconds took, TimePoint now) {
        if (took <= usual_) return;
        needed_at_ = now;
        const bool has_failed = round_->decided && round_->verdict() == Verdict::timed_out;
        if (!has_failed || took <= round_trip()) return;
        const bool is_news = learned_.exchange(took, std::memory_order_relaxed).count() == 0;
        if (!is_news || context_.events() == nullptr) return;
        context_.events()->post(&Observer::on_patience_grown, [&](PatienceGrownEvent& event) {
            event.answered_after = std::chrono::round<std::chrono::milliseconds>(took);
            event.patience = std::chrono::round<std::chrono::milliseconds>(patience_at(took));
        });
    }

    const Context& context_;
    const std::vector<Node>& nodes_;
    RoundPtr round_;
    std::chrono::nanoseconds usual_{0};  ///< the patience without what was learned
    std::atomic<std::chrono::nanoseconds> learned_{};
    TimePoint needed_at_{};  ///< when a quorum last took longer than usual_
};

}}}  // namespace redlock::detail
