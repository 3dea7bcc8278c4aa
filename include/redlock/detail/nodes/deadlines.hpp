// SPDX-License-Identifier: Apache-2.0
// Knows how far away the nodes are, and gives each round the deadline that deadline_of() computes (R54).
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
#include "redlock/detail/nodes/round_deadline.hpp"
#include "redlock/detail/protocol/quorum.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class Deadlines {
   public:
    Deadlines(const Context& context, const std::vector<Node>& nodes, NodesEvents& events)
        : context_{context}, nodes_{nodes}, events_{events} {}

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
        return patience.for_quorum(options());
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

    void on_timeout(Round& round) const noexcept {
        if (round.patience) round.limited_by = limited_by(round);
    }

    /// Call it when a node's round trip or connection has changed.
    void on_distance_changed() {
        const Trips trips = round_trips();
        if (trips.empty()) return;
        to_quorum_.store(trips[std::min(quorum(), trips.size()) - 1], std::memory_order_relaxed);
        to_farthest_.store(trips[trips.size() - 1], std::memory_order_relaxed);
    }

    /// Sets the round's deadline. Call it when the request is written, a node fails, a quorum has answered,
    /// or the deadline has passed. `now` is the time up to which the replies are read.
    void update(Round& round, TimePoint now, bool may_start_over) {
        if (round.decided || !round.continuation) return;
        RoundProgress progress{now, {}, round_trip(), longest_round_trip(), may_start_over};
        for (std::size_t i = 0; round.patience && i < nodes_.size(); ++i) {
            const Node& node = nodes_[i];
            const Ballot& ballot = round.ballots[i];
            progress.nodes.push_back({ballot.vote, node.is_up, ballot.delivery.lost_connection,
                                      node.in_flight.longest_wait(round.started)});
        }
        events_.on_new_deadline(round, deadline_of(round, progress, options()));
    }

    /// Returns advice for the user if connected nodes were too slow for the round, or else an empty string.
    [[nodiscard]] std::string advice_on(const Round& round) const {
        const std::size_t answered = round.tally.answered();
        if (round.verdict() != Verdict::timed_out || !round.patience || answered >= quorum()) return {};
        if (round.allowance == Allowance::connections) return {};
        Trips silences;  // before the round
        for (std::size_t i = 0; i < context_.size(); ++i) {
            if (round.ballots[i].vote == Vote::timeout && nodes_[i].is_up)
                silences.push_back(std::max(nodes_[i].in_flight.longest_wait(round.started), {}));
        }
        if (answered + silences.size() < quorum()) return {};
        sort_few(silences);
        const std::chrono::nanoseconds silence = silences[quorum() - answered - 1];
        const std::chrono::nanoseconds waited = round.deadline - round.timed_from();
        if (is_in_outage(round.limited_by, silence, waited)) {
            return joined({"no answer for ", in_seconds(silence + waited), ", so attempts fail early: ",
                           if_late, round.limited_by == LimitedBy::wait ? remedy_for(LimitedBy::wait) : ""});
        }
        return joined({"no decision within ", std::chrono::round<std::chrono::milliseconds>(waited).count(),
                       " ms, and the best recent round trip is ",
                       in_ms(std::chrono::ceil<std::chrono::microseconds>(round_trip())), ": ", if_late,
                       remedy_for(round.limited_by)});
    }

   private:
    using Trips = PerNode<std::chrono::nanoseconds>;

    [[nodiscard]] const Options& options() const noexcept { return context_.options(); }
    [[nodiscard]] std::size_t quorum() const noexcept { return quorum_of(context_.size()); }

    /// If the round used up neither its patience nor its limit, time_for_quorum() assumed an outage.
    [[nodiscard]] LimitedBy limited_by(const Round& round) const noexcept {
        const Patience& patience = *round.patience;
        const auto waited = std::chrono::ceil<std::chrono::milliseconds>(round.deadline - round.timed_from());
        if (waited >= patience.for_quorum(options())) return patience.limited_by(waited, options());
        if (!has_passed(round.limit + round.held_up, round.deadline)) return LimitedBy::outage;
        return patience.has_wait ? LimitedBy::wait : LimitedBy::call;
    }

    /// Returns true if the `silence` before a round says more than the short time that it has `waited`.
    [[nodiscard]] bool is_in_outage(LimitedBy cause, std::chrono::nanoseconds silence,
                                    std::chrono::nanoseconds waited) const noexcept {
        if (cause == LimitedBy::outage || (cause == LimitedBy::wait && silence >= waited)) return true;
        const auto longest = limit({});
        return silence >= longest && waited < longest;
    }

    [[nodiscard]] std::string remedy_for(LimitedBy cause) const {
        std::string longer = or_raise(context_.names().quorum_timeout);
        switch (cause) {
            case LimitedBy::call:
            case LimitedBy::outage: break;
            case LimitedBy::wait: return or_raise(context_.names().wait_unreachable);
            case LimitedBy::quorum_timeout: return longer;
            case LimitedBy::ttl: return ", or raise the ttl, of which a round gets a tenth";
            case LimitedBy::quorum_timeout_and_ttl:
                return longer.empty() ? "" : longer + ", and the ttl to ten times that";
        }
        return "";
    }

    /// Returns the round trips of the connected nodes, the shortest first.
    [[nodiscard]] Trips round_trips() const {
        Trips trips;
        for (const Node& node : nodes_) {
            if (node.is_up) trips.push_back(node.round_trip.best());
        }
        sort_few(trips);
        return trips;
    }

    const Context& context_;
    const std::vector<Node>& nodes_;
    NodesEvents& events_;
    std::atomic<std::chrono::nanoseconds> to_quorum_{};
    std::atomic<std::chrono::nanoseconds> to_farthest_{};
};

}}}  // namespace redlock::detail
