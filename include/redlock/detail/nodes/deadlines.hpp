// SPDX-License-Identifier: Apache-2.0
// Fits the deadline of a round to the distance and the health of the nodes (R54).
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/base/times.hpp"
#include "redlock/detail/nodes/context.hpp"
#include "redlock/detail/nodes/node.hpp"
#include "redlock/detail/nodes/nodes_events.hpp"
#include "redlock/detail/nodes/patience.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/nodes/slow_quorum.hpp"
#include "redlock/detail/protocol/quorum.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// A call gives its round a limit that allows for the farthest node. The round then waits only as long as the
/// nearest quorum may need, unless prolong() gives it more time. Once a quorum has answered, the round waits
/// for the other nodes only as long as healthy nodes need.
class Deadlines {
   public:
    Deadlines(const Context& context, const std::vector<Node>& nodes, NodesEvents& events)
        : slow_quorum{context, nodes}, context_{context}, nodes_{nodes}, events_{events} {}

    SlowQuorumEstimate slow_quorum;

    // ---- for any thread ----------------------------------------------------------------------------

    /// Returns the best recent round trip to a quorum, or 0 if it is unknown.
    [[nodiscard]] std::chrono::nanoseconds round_trip() const noexcept {
        return to_quorum_.load(std::memory_order_relaxed);
    }

    [[nodiscard]] std::chrono::nanoseconds longest_round_trip() const noexcept {
        return to_farthest_.load(std::memory_order_relaxed);
    }

    /// Returns the longest time that a round may wait.
    [[nodiscard]] std::chrono::nanoseconds limit(Patience patience) const noexcept {
        return patience.for_quorum(std::max(longest_round_trip(), slow_quorum.round_trip()), options());
    }

    /// Returns the time that a round may need on healthy nodes.
    [[nodiscard]] std::chrono::nanoseconds round_time(Patience patience = {}) const noexcept {
        return patience.round_time(to_farthest_.load(std::memory_order_relaxed), options());
    }

    /// Returns the time that an attempt of this many rounds needs. That allows for an arbiter and a commit
    /// or, if the attempt is for a permit, for meeting contenders twice.
    [[nodiscard]] std::chrono::nanoseconds attempt_time(int rounds, Patience patience) const noexcept {
        return std::clamp<std::chrono::nanoseconds>(
            (2 * rounds + 1) * to_farthest_.load(std::memory_order_relaxed), rounds * options().node_timeout,
            rounds * round_time(patience));
    }

    // ---- for the driver ----------------------------------------------------------------------------

    /// Returns true if the round that has just ended spent much of its time in a queue. The baseline is the
    /// round trip of the node that decided the round, so it is right for any quorum (R53).
    [[nodiscard]] bool has_queued() const noexcept { return has_queued_; }
    void on_answer(std::size_t i, std::chrono::nanoseconds took) noexcept {
        has_queued_ =
            took > nodes_[i].round_trip.best() * 3 / 2 + std::chrono::nanoseconds{options().node_timeout} / 8;
    }
    void on_timeout(Round& round) noexcept {
        has_queued_ = true;
        if (round.patience) round.limited_by = limited_by(round);
    }

    /// Call it when a node's round trip or connection has changed.
    void on_distance_changed() {
        const Trips trips = round_trips_of([](std::size_t /*i*/) { return true; });
        if (trips.empty()) return;
        to_quorum_.store(trips[std::min(quorum(), trips.size()) - 1], std::memory_order_relaxed);
        to_farthest_.store(trips[trips.size() - 1], std::memory_order_relaxed);
    }

    /// Call this when the transport has tried to write the round's request. It postpones the deadline by the
    /// time that this process took until then (R67).
    ///
    /// If this process was paused before it created the round, we know only how far the pause overran the
    /// round's limit. The round then gets that much time to wait, up to one round time.
    void on_written(Round& round, TimePoint now) {
        if (round.decided) return;
        auto own = std::max(time_until(now, round.asked_at), std::chrono::nanoseconds{0});
        round.held_up += own;
        if (const auto beyond = time_until(round.asked_at, round.limit); beyond.count() > 0 && round.patience)
            own += beyond + std::min(beyond, round_time(*round.patience));
        round.limit = round.limit + own;
        round.deadline = round.deadline + own;  // the timer is rescheduled only when it fires
    }

    /// Sets how long the round waits for a quorum. Call this after sending the round, and when a node fails.
    /// If no quorum is likely to answer, the round waits just long enough to notice a recovery, so only the
    /// first calls of an outage wait long. Round trips below `least_trip` count as `least_trip`.
    void wait_for_quorum(Round& round, std::chrono::nanoseconds least_trip = {}) {
        const bool follows_quorum = round.command.kind() == Command::Kind::commit;
        if (!may_be_shortened(round) || follows_quorum || round.tally.answered() >= quorum()) return;
        slow_quorum.forget_if_due(round.started);
        const auto patience_at = [&](std::chrono::nanoseconds trip) {
            return round.patience->for_quorum(std::max(trip, least_trip), options());
        };
        const Trips trips = round_trips_of([&](std::size_t i) {
            const Node& node = nodes_[i];
            if (round.ballots[i].vote != Vote::pending) return is_answer(round.ballots[i].vote);
            return !node.in_flight.has_waited(patience_at(node.round_trip.best()), round.started);
        });
        auto patience = std::max<std::chrono::nanoseconds>(options().node_timeout, 2 * round_trip());
        if (trips.size() >= quorum()) patience = patience_at(trips[quorum() - 1]);
        events_.on_new_deadline(round, first_of(round.limit, round.timed_from() + patience));
    }

    /// Shortens the deadline to one round time, for an early review. wait_for_quorum() undoes that.
    void review_early(Round& round) {
        if (!may_be_shortened(round)) return;
        events_.on_new_deadline(round,
                                first_of(round.deadline, round.timed_from() + round_time(*round.patience)));
    }

    /// Call this at the round's deadline. If no quorum has answered, the round gets the time to repeat its
    /// request on a new connection, or else the longer timeout that slow_quorum has learned.
    void prolong(Round& round, TimePoint now) {
        if (!round.patience || round.arbiter || round.tally.answered() >= quorum()) return;
        const auto is_repeated = [](const Ballot& ballot) {
            return ballot.lost_connection && ballot.vote == Vote::pending;
        };
        if (round.repeat_until && any_of(round.ballots, is_repeated)) {
            round.limit = *round.repeat_until + round.held_up;
            return events_.on_new_deadline(round, round.limit);
        }
        slow_quorum.on_late(round, round_trip(), now);
        if (slow_quorum.round_trip().count() > 0) wait_for_quorum(round, slow_quorum.round_trip());
    }

    /// Limits the wait for the other nodes once a quorum has answered, which may not decide the round.
    void wait_for_others(Round& round, TimePoint now) {
        if (!may_be_shortened(round)) return;
        const auto enough = std::max<std::chrono::nanoseconds>(
            round_time(*round.patience), round_trips_per_round * (now - round.timed_from()));
        events_.on_new_deadline(round, first_of(round.limit, round.timed_from() + enough));
    }

    /// Returns advice for the user if connected nodes were too slow for the round, or else an empty string.
    [[nodiscard]] std::string advice_on(const Round& round) const {
        std::size_t answered = round.tally.answered();
        if (round.verdict != Verdict::timed_out || !round.patience || answered >= quorum()) return {};
        for (std::size_t i = 0; i < context_.size(); ++i) {
            if (round.ballots[i].vote == Vote::timeout && nodes_[i].is_up) ++answered;
        }
        if (answered < quorum()) return {};
        const std::chrono::nanoseconds waited = round.deadline - round.timed_from();
        return joined({"no quorum answered within ",
                       std::chrono::round<std::chrono::milliseconds>(waited).count(),
                       " ms, and the best recent round trip is ",
                       in_ms(std::chrono::ceil<std::chrono::microseconds>(round_trip())), ": check the nodes",
                       remedy_for(round.limited_by)});
    }

   private:
    using Trips = PerNode<std::chrono::nanoseconds>;

    [[nodiscard]] const Options& options() const noexcept { return context_.options(); }
    [[nodiscard]] std::size_t quorum() const noexcept { return quorum_of(context_.size()); }

    [[nodiscard]] bool may_be_shortened(const Round& round) const {
        return round.patience && !round.decided && round.limit - round.timed_from() > options().node_timeout;
    }

    /// If the round used up neither its patience nor its limit, wait_for_quorum() assumed an outage.
    [[nodiscard]] LimitedBy limited_by(const Round& round) const noexcept {
        const Patience& patience = *round.patience;
        const auto waited = std::chrono::ceil<std::chrono::milliseconds>(round.deadline - round.timed_from());
        const auto trip = std::max(round_trip(), slow_quorum.round_trip());
        if (waited >= patience.for_quorum(trip, options()))
            return patience.limited_by(waited, trip, options());
        if (!has_passed(round.limit, round.deadline)) return LimitedBy::outage;
        const bool is_waiter = patience.uses_long_timeout && round.command.kind() != Command::Kind::extend;
        return is_waiter ? LimitedBy::wait : LimitedBy::call;
    }

    [[nodiscard]] static std::string_view remedy_for(LimitedBy cause) noexcept {
        switch (cause) {
            case LimitedBy::call: break;
            case LimitedBy::wait: return ", or raise LockOptions::wait or wait_unreachable";
            case LimitedBy::outage: return ", which were silent before this call";
            case LimitedBy::node_timeout: return ", or raise Options::node_timeout";
            case LimitedBy::quorum_timeout: return ", or raise Options::quorum_timeout";
            case LimitedBy::ttl: return ", or raise the ttl, of which a round gets a tenth";
            case LimitedBy::quorum_timeout_and_ttl:
                return ", or raise Options::quorum_timeout, and the ttl to ten times that";
        }
        return "";
    }

    /// Returns the round trips of the connected nodes that `counts` accepts, the shortest first.
    template <class Predicate>
    [[nodiscard]] Trips round_trips_of(const Predicate& counts) const {
        Trips trips;
        for (std::size_t i = 0; i < context_.size(); ++i) {
            const Node& node = nodes_[i];
            if (node.is_up && counts(i)) trips.push_back(node.round_trip.best());
        }
        sort_few(trips);
        return trips;
    }

    const Context& context_;
    const std::vector<Node>& nodes_;
    NodesEvents& events_;
    std::atomic<std::chrono::nanoseconds> to_quorum_{};
    std::atomic<std::chrono::nanoseconds> to_farthest_{};
    bool has_queued_ = false;
};

}}}  // namespace redlock::detail
