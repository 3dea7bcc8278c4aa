// SPDX-License-Identifier: Apache-2.0
// Notices between two renewals that a node has forgotten, and starts the repairs (R64).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <new>
#include <optional>
#include <utility>
#include <vector>

#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/scope_exit.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/lock/lease.hpp"
#include "redlock/detail/protocol/reader_commands.hpp"
#include "redlock/detail/renewal/renewer.hpp"
#include "redlock/detail/renewal/repair_pace.hpp"
#include "redlock/detail/renewal/repairer.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// Asks each node, once per Options::watch_interval, whether it still has its *witness*: the renewed lease
/// whose keys it has had for the longest time. A younger key could hide that the node was flushed. Driver
/// only, unless noted.
template <class = Lazy>
class NodeWatch {
   public:
    NodeWatch(Scheduler& scheduler, Renewer<>& renewer, Repairer<>& repairer)
        : scheduler_{scheduler}, renewer_{renewer}, repairer_{repairer}, posts_(scheduler.size()) {}

    /// Asks the nodes that are due. Any thread may start it.
    Task<> look(TimePoint now) {
        co_await scheduler_.next_turn(nullptr);
        for (std::size_t i = 0; i < posts_.size(); ++i) scheduler_.transport().spare_seeds(i);
        if (scheduler_.nodes().have_unanswered()) co_await scheduler_.after_io();
        std::vector<LeasePtr> leases;
        for (std::size_t i = 0; i < posts_.size(); ++i) {
            Post& post = posts_[i];
            if (!post.witness || post.witness->state() != LeaseState::held || !is_trusted(i)) {
                if (leases.empty()) leases = renewer_.renewed();
                choose_witness(i, leases);
            }
            if (!post.witness || post.is_asking) continue;
            if (const auto due = served_until(i); due && !has_passed(*due, now)) {
                renewer_.watch_nodes_by(*due);
            } else {
                scheduler_.start_chore(ask(i, now));
            }
        }
    }

    /// Call it when a node is suspected or reachable again. Only the leases that it may lack send anything.
    void on_node_back(std::size_t i) noexcept try {
        if (!posts_[i].has_repair_planned && renewer_.renews_any()) scheduler_.start_chore(repair_all(i));
    } catch (const std::bad_alloc&) {
        posts_[i].has_answered = false;  // so that its next answer leads here again
    }

   private:
    struct Post {
        LeasePtr witness;
        std::uint64_t since = 0;  ///< see Presence::since()
        std::optional<TimePoint> asked_at;
        RoundPtr question;  ///< the last one
        bool is_asking = false;
        bool has_answered = true;  ///< the last question, in time
        bool has_repair_planned = false;
        std::uint64_t suspicions = 0;  ///< at the start of the last repairs
        RepairDelay delay;
        Returns returns;
    };

    [[nodiscard]] std::chrono::nanoseconds interval() const noexcept {
        return scheduler_.options().watch_interval;
    }

    /// Returns true if the node should have had its witness ever since that was chosen.
    [[nodiscard]] bool is_trusted(std::size_t i) const {
        const Post& post = posts_[i];
        return post.witness->grant->presence.since(i) == post.since &&
               scheduler_.nodes()[i].trust.covers(post.since);
    }

    /// If the node has no lease, any one serves to find out whether it answers.
    void choose_witness(std::size_t i, const std::vector<LeasePtr>& leases) {
        Post& post = posts_[i];
        const Trust& trust = scheduler_.nodes()[i].trust;
        post.witness = leases.empty() ? nullptr : leases.front();
        post.since = 0;
        for (const LeasePtr& lease : leases) {
            const std::uint64_t since = lease->grant->presence.since(i);
            if (!trust.covers(since) || (post.since != 0 && since > post.since)) continue;
            post.witness = lease;
            post.since = since;
        }
    }

    /// Returns until when the node needs no question. The witness's grant or extension serves as one. A node
    /// that does not answer is asked twice as often, because the time until the next restart counts from its
    /// return.
    [[nodiscard]] std::optional<TimePoint> served_until(std::size_t i) const {
        const Post& post = posts_[i];
        const bool is_well = post.has_answered && scheduler_.nodes()[i].is_up;
        const Grant& grant = *post.witness->grant;
        const RoundSummary& last = grant.last_extension ? *grant.last_extension : *grant.summary;
        std::optional<TimePoint> asked = post.asked_at;
        if (is_well && last.ballots[i].vote == Vote::granted) {
            const TimePoint sent = grant.last_extension ? grant.last_extended_at : grant.granted_at;
            asked = last_of(sent, asked.value_or(sent));
        }
        if (!asked) return std::nullopt;
        return *asked + (is_well ? interval() : interval() / 2);
    }

    Task<> ask(std::size_t i, TimePoint now) {
        Post& post = posts_[i];
        Node& node = scheduler_.nodes()[i];
        post.asked_at = now;
        post.is_asking = true;
        const ScopeExit on_end{[&] { post.is_asking = false; }};
        const LeasePtr witness = post.witness;
        const std::uint64_t since = post.since;
        const Claim& claim = witness->current_claim();
        const bool was_settled = witness->may_put_back(now);
        const bool was_connected = node.is_up;
        Vote vote = Vote::timeout;
        // The end of an idle connection shows only now, so the question may need a second try.
        for (bool was_up = true; was_up && !owes_answer(i);) {
            was_up = node.is_up;
            post.question = question_for(i, *witness);
            co_await scheduler_.verdict_of(post.question, nullptr);
            vote = post.question->ballots[i].vote;
            if (node.is_up) break;
        }
        // A server takes no keys until its sentinels have identified it, so they must be asked (R58).
        const bool had_answered =
            std::exchange(post.has_answered, is_answer(vote) && node.eligibility.is_identified());
        if (!post.has_answered) {
            if (node.is_up) node.ensure_connected();  // its seeds may know another master
            renewer_.watch_nodes_by(now + interval() / 2);
            co_return;
        }
        // A release or a share() beside the question explains a no.
        const bool is_unchanged =
            was_settled && &claim == &witness->current_claim() && witness->may_put_back(scheduler_.now());
        const bool has_forgotten = vote != Vote::granted && is_unchanged && node.trust.covers(since);
        if (has_forgotten) node.trust.suspect();
        const bool is_back = post.returns.on_answer(!had_answered && was_connected, now);
        // Behind a proxy, it may have restarted from a snapshot that has only the older keys.
        if (is_back && node.eligibility.server() == 0) node.trust.suspect();
        if (has_forgotten || is_back) on_node_back(i);
    }

    /// Questions must not pile up for a node that hangs.
    [[nodiscard]] bool owes_answer(std::size_t i) const {
        const Node& node = scheduler_.nodes()[i];
        const RoundPtr& last = posts_[i].question;
        return last && (node.in_flight.has(*last) || node.unsent.has(*last));
    }

    [[nodiscard]] RoundPtr question_for(std::size_t i, const Lease& witness) const {
        const TimePoint now = scheduler_.now();
        RoundPtr round =
            scheduler_.context().make_round(watch_command(witness.current_claim(), witness.grant->token), now,
                                            now + scheduler_.deadlines().limit({.waits_out_stalls = true}));
        round->wait_for = WaitFor::all;
        round->reconnect_within = std::chrono::ceil<std::chrono::milliseconds>(interval() / 4);
        for (std::size_t other = 0; other < posts_.size(); ++other) {
            if (other != i) round->skip(other);
        }
        return round;
    }

    Task<> repair_all(std::size_t i) {
        Post& post = posts_[i];
        {
            post.has_repair_planned = true;
            const ScopeExit on_end{[&] { post.has_repair_planned = false; }};
            const TimePoint due = scheduler_.now() + draw_delay(i);
            co_await scheduler_.sleep_until(due, nullptr);
        }
        post.suspicions = scheduler_.nodes()[i].trust.suspicions();
        scheduler_.window().start_slowly(Lane::repairs);
        const std::vector<LeasePtr> leases = renewer_.renewed();
        for (std::size_t n = 0; n < leases.size(); ++n) {
            if (n % Renewer<>::batch == 0) co_await scheduler_.after_io();
            repairer_.on_node_back(leases[n], i);
        }
    }

    [[nodiscard]] std::chrono::nanoseconds draw_delay(std::size_t i) {
        Post& post = posts_[i];
        const bool is_suspected = post.suspicions != scheduler_.nodes()[i].trust.suspicions();
        const std::chrono::nanoseconds longest = post.delay.next(is_suspected, scheduler_.now());
        return std::chrono::duration_cast<std::chrono::nanoseconds>(scheduler_.context().random_fraction() *
                                                                    longest);
    }

    Scheduler& scheduler_;
    Renewer<>& renewer_;
    Repairer<>& repairer_;
    std::vector<Post> posts_;
};

}}}  // namespace redlock::detail
