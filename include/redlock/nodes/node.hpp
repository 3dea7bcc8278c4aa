// SPDX-License-Identifier: Apache-2.0
// Sends the requests of rounds to the nodes, one by one, and reads what comes back.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/core/command.hpp"
#include "redlock/core/reply.hpp"
#include "redlock/core/round.hpp"
#include "redlock/nodes/nodes.hpp"
#include "redlock/nodes/transport.hpp"
#include "redlock/observe/event_queue.hpp"
#include "redlock/observe/node_reporter.hpp"
#include "redlock/options.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/text/info.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// What the requests report.
template <class TimePoint>
struct RequestEvents {
    using RoundPtr = Ref<Round<TimePoint>>;

    /// A node answered.
    virtual void on_answer(std::size_t node, const RoundPtr& round, const Answer& answer) = 0;
    /// A node was not sent the request, or the answer is lost.
    virtual void on_no_answer(std::size_t node, const RoundPtr& round, const Fault& fault) = 0;
    /// A connection came up, or ended.
    virtual void on_connection_changed() = 0;

   protected:
    ~RequestEvents() = default;
};

/// The requests at each node: bounded, in order, repeated where that does no harm. Only the driver uses it.
template <class Transport, class Clock>
class Requests {
   public:
    using TimePoint = typename Clock::time_point;
    using RoundPtr = Ref<Round<TimePoint>>;

    Requests(Transport& transport, const Clock& clock, const Options& options,
             RequestEvents<TimePoint>& events, EventQueue* event_queue)
        : transport_{transport},
          clock_{clock},
          options_{options},
          events_{events},
          nodes_{transport},
          node_events_{transport, clock, event_queue} {}

    Requests(const Requests&) = delete;
    Requests& operator=(const Requests&) = delete;

    [[nodiscard]] Nodes<Transport, TimePoint>& nodes() noexcept { return nodes_; }

    /// Whether no node has an urgent release, or a request whose reply may need more.
    [[nodiscard]] bool are_settled() const {
        for (const auto& node : nodes_) {
            if (node.pending_releases.are_urgent() || node.in_flight_unsure != 0) return false;
        }
        return true;
    }

    /// Whether a reply is still to come.
    [[nodiscard]] bool has_unanswered() const {
        for (const auto& node : nodes_) {
            if (!node.in_flight.empty()) return true;
        }
        return false;
    }

    /// Reports hung nodes to the observer.
    void note_silence(TimePoint now) {
        for (std::size_t i = 0; i < nodes_.size(); ++i) {
            node_events_.note_silence(i, nodes_[i], now, options_.node_timeout);
        }
    }

    /// Sends a round to one node, or reports why not.
    void offer(std::size_t i, const RoundPtr& round) {
        auto& node = nodes_[i];
        round->ballots[i].clock_jumped = node.clock.jumped();
        const Sent state = nodes_.connect(i);
        const bool must_wait = state != Sent::accepted && !round->traits().is_release;
        if (must_wait && state != Sent::connecting) {
            node_events_.tell_down(i, transport_.fault(i).text);
            return fail(i, round, transport_.fault(i));
        }
        if (!has_room_for(i, *round)) return fail(i, round, {Vote::timeout, backlog_full});
        must_wait ? node.waiting.push(round) : hand_over(i, round);
    }

    // ---- pending releases --------------------------------------------------------------------------

    /// When to call repeat_releases() and expire_releases().
    [[nodiscard]] std::optional<TimePoint> next_due() const {
        std::optional<TimePoint> next;
        for (const auto& node : nodes_) {
            const std::optional<TimePoint> due = node.pending_releases.next_due();
            if (due) next = next ? first_of(*next, *due) : *due;
        }
        return next;
    }

    /// Sends them to nodes that refused one, when the pause has ended.
    void repeat_releases() {
        for (std::size_t i = 0; i < nodes_.size(); ++i) {
            auto& releases = nodes_[i].pending_releases;
            if (!releases.are_paused() || !releases.end_pause(clock_.now())) continue;
            if (nodes_.connect(i) == Sent::accepted) send_pending(i);
        }
    }

    void expire_releases() {
        for (std::size_t i = 0; i < nodes_.size(); ++i) {
            auto& node = nodes_[i];
            if (!node.pending_releases.are_urgent()) continue;
            node.pending_releases.expire(i, node.link, clock_.now());
            keep_trying(i);
        }
    }

    // ---- what the transport reports ----------------------------------------------------------------

    /// A connection survives REPLICAOF and REPLICAOF NO ONE. So a vote waits for the reply to the
    /// role_request behind it, which shows any promotion before the vote (R25).
    void on_reply(std::size_t i, const Reply& reply) {
        auto& node = nodes_[i];
        if (auto held = std::exchange(node.held, std::nullopt)) return on_role(i, reply, *held);
        Answer answer = read_reply(node.in_flight.front().command, reply);
        if (!node.checks_role(node.in_flight.front())) return finish(i, reply, answer);
        node.held = HeldReply{reply.kind, std::string{reply.text}, std::move(answer)};
    }

    void on_up(std::size_t i, const NodeInfo& info) {
        auto& node = nodes_[i];
        if (!info.is_master) return drop(i, not_a_master);
        if (info.scripts == Scripts::never) {
            const std::string text = joined({no_release, info.scripts_refusal});
            return drop(i, {Vote::refused, text});
        }
        // Of two nodes that lead to one server the later in the list is dropped; its role and address are
        // looked up anew with the next connection. But the earlier one, where its connection is old: it may
        // be the one that leads to another's server since then.
        if (const auto other = nodes_.other_at(server_of(info.run_id), i)) {
            constexpr auto old = std::chrono::seconds{10};
            const bool is_new = clock_.now() - nodes_[*other].link.since < old;
            (*other < i && is_new ? node : nodes_[*other]).same_server_as = *other < i && is_new ? *other : i;
            if (*other < i && is_new) return drop(i, same_server);
            nodes_[*other].is_duplicate = true;  // what that one was asked, this one must not be
            drop_duplicate(*other);
        }
        node.is_up = true;
        if (node.in_flight.empty()) begin_link(i, info);
        node_events_.tell_up(i, node.eligibility);
        send_pending(i);
        auto waiting = node.waiting.take();
        while (!waiting.empty()) hand_over(i, waiting.pop());
        events_.on_connection_changed();
    }

    void on_down(std::size_t i, const Fault& fault) {
        auto& node = nodes_[i];
        node.is_up = node.is_duplicate = false;
        node.pending_releases.on_connection_changed();
        node.clock.on_connection_changed();
        node.in_flight_unsure = 0;
        node.held.reset();
        const std::string text{fault.text};  // a round that ends here may change what `fault` refers to
        node.last_fault = text;
        node_events_.tell_down(i, text);
        auto in_flight = node.in_flight.take();
        auto waiting = node.waiting.take();
        while (!in_flight.empty()) fail(i, in_flight.pop(), {fault.vote, text});
        while (!waiting.empty()) fail(i, waiting.pop(), {fault.vote, text});
        events_.on_connection_changed();
    }

   private:
    static constexpr std::size_t bytes_max = std::size_t{16} << 20U;  // unanswered, per node

    /// What is in flight on the one before ran before this one came up, or never will.
    void begin_link(std::size_t i, const NodeInfo& info) {
        auto& node = nodes_[i];
        node.pending_releases.expire(i, node.link,
                                     clock_.now());  // before the link of their acquires changes
        node.link = {node.link.number + 1, clock_.now()};
        node.certificate = info.certificate;
        node.scripts = info.scripts;
        node.loads_scripts = info.loads_scripts;
        node.sent_by_text = 0;
        node.pending_releases.on_connection_changed();
        node.pending_releases.on_link(i, node.link, clock_.now());
        node.clock.on_connection_changed();
        if (node.eligibility.is_replaced_by(info)) node.clock.on_other_server();
        node.eligibility.on_up(info, quarantine_of(options_), clock_.now());
    }

    // ---- sending -----------------------------------------------------------------------------------

    /// Whether so much may be unanswered.
    [[nodiscard]] bool is_allowed(const Load& load) const noexcept {
        return load.count < options_.backlog && load.bytes < bytes_max;
    }

    /// Releases have a room of their own, or extensions would have to wait for thousands of them. Where it is
    /// full they stay pending, however many they are; so no more keys are made where many are. Nor do new
    /// keys take the last eighth of the room: those that there are have to be extended.
    [[nodiscard]] bool has_room_for(std::size_t i, const Round<TimePoint>& round) {
        const auto& node = nodes_[i];
        const Load others = node.in_flight.others() + node.waiting.others();
        const Load kept_free{options_.backlog / 8, bytes_max / 8};
        if (round.traits().makes_keys) return is_allowed(others + node.pending_releases.load() + kept_free);
        if (!round.traits().is_release) return is_allowed(others);
        const Load releases = node.in_flight.releases() + node.waiting.releases();
        if (is_allowed(releases + others)) return true;
        const bool may_have_keys = !round.keys || round.keys->until(i, node.link, clock_.now()).has_value();
        return may_have_keys && is_allowed(releases);
    }

    /// The node did not get the request, or the answer is lost.
    void fail(std::size_t i, const RoundPtr& round, const Fault& fault) {
        if (round->traits().is_release) keep_pending(i, round);
        events_.on_no_answer(i, round, fault);
    }

    /// Whether the node's server may be sent this. A release does no harm at one that is not the master any
    /// more, and is not kept waiting; anything else may have to wait.
    [[nodiscard]] Sent confirmed(std::size_t i, const CommandTraits& traits) {
        if (traits.is_release || !nodes_[i].eligibility.is_replaceable()) return Sent::accepted;
        return nodes_.connect(i);
    }

    /// Sends a round to a node that is connected, or holds it back until it is.
    void hand_over(std::size_t i, const RoundPtr& round) {
        auto& node = nodes_[i];
        const CommandTraits& traits = round->traits();
        if (round->is_unwanted()) {
            return events_.on_no_answer(i, round, {Vote::unreachable, "it was never sent"});
        }
        if (node.is_duplicate) return fail(i, round, same_server);
        if (traits.obeys_quarantine) {
            const auto quarantine = node.eligibility.quarantine(clock_);
            if (quarantine) {
                const std::string text = quarantine->text();
                return events_.on_no_answer(i, round, {Vote::quarantined, text});
            }
        }
        if (!traits.is_release && nodes_.has_asked_server(*round, i)) {
            return events_.on_no_answer(i, round, same_server);
        }
        Sent sent = confirmed(i, traits);
        if (sent == Sent::connecting) return node.waiting.push(round);
        if (sent != Sent::accepted) return fail(i, round, transport_.fault(i));
        if (options_.ask_nodes && node.clock.is_due(round->started)) ask_time(i);
        const bool by_text = round->command.script() != nullptr && needs_text(node, *round->command.script());
        sent = by_text ? transport_.send(i, round->command.with_script_text())
                       : transport_.send(i, round->command.bytes());
        if (sent == Sent::connecting) return node.waiting.push(round);
        if (sent != Sent::accepted) return fail(i, round, transport_.fault(i));
        round->ballots[i].server = node.eligibility.server();
        if (by_text) round->ballots[i].knows_script = false;
        expect_reply(i, round);
    }

    /// A script that cannot be loaded at login is sent by its text the first time, and known from then on:
    /// were it healed, what is sent meanwhile would run before it.
    [[nodiscard]] static bool needs_text(Node<TimePoint>& node, const Script& script) noexcept {
        if (node.scripts == Scripts::by_text) return true;
        const std::uint32_t bit = 1U << script.index;
        return !node.loads_scripts && (std::exchange(node.sent_by_text, node.sent_by_text | bit) & bit) == 0;
    }

    void expect_reply(std::size_t i, const RoundPtr& round) {
        auto& node = nodes_[i];
        if (round->keys && round->lasts.count() > 0) round->keys->on_sent(i, node.link, round->lasts);
        if (round->may_need_more()) ++node.in_flight_unsure;
        node.in_flight.push(round);
        if (node.checks_role(*round)) transport_.send(i, role_request);
    }

    // ---- pending releases --------------------------------------------------------------------------

    /// Where the node may have keys to release: it is sent with the next connection, or after a pause.
    void keep_pending(std::size_t i, const RoundPtr& round) {
        auto& node = nodes_[i];
        if (!round->keys) return;
        const auto until = round->keys->until(i, node.link, clock_.now());
        if (!until) return;
        round->ballots[i].knows_script = true;
        node.pending_releases.add(round, *until);
        keep_trying(i);
    }

    /// In portions: what is sent meanwhile has to wait for them. But one may always take the place of a
    /// release that was answered, since others may be on their way all the time.
    void send_pending(std::size_t i, bool takes_a_place = false) {
        constexpr std::size_t portions = 8;
        auto& node = nodes_[i];
        std::size_t share = takes_a_place ? 1 : portions;
        for (std::size_t left = node.pending_releases.sendable(); left > 0; --left) {
            const Load& load = node.in_flight.releases();
            if (!is_allowed({share * load.count, share * load.bytes})) break;
            hand_over(i, node.pending_releases.take());
            share = portions;
        }
        keep_trying(i);
    }

    /// The reason may pass while there are keys: read-only, no replicas, no memory, no rights.
    void on_release_refused(std::size_t i, const RoundPtr& round) {
        keep_pending(i, round);
        nodes_[i].pending_releases.on_refused(clock_, options_.reconnect_max);
    }

    /// Urgent releases are worth a connection.
    void keep_trying(std::size_t i) { transport_.keep_trying(i, nodes_[i].pending_releases.are_urgent()); }

    // ---- replies -----------------------------------------------------------------------------------

    void on_role(std::size_t i, const Reply& role, HeldReply& held) {
        const bool is_info = role.kind == Reply::Kind::text;
        if (is_info && is_master(role.text)) {
            nodes_[i].eligibility.on_promotion(promotion_of(role.text), quarantine_of(options_),
                                               clock_.now());
            node_events_.tell_quarantine(i, nodes_[i].eligibility);
        } else if (held.answer.vote == Vote::granted) {
            return drop(i, is_info ? not_a_master : role_unconfirmed);
        }
        finish(i, {held.kind, 0, held.text, {}}, held.answer);
    }

    /// Completes the oldest request in flight.
    void finish(std::size_t i, const Reply& reply, Answer& answer) {
        auto& node = nodes_[i];
        const RoundPtr round = node.in_flight.pop();
        if (round->may_need_more()) --node.in_flight_unsure;
        if (round->command.kind() == Command::Kind::time) note_time(i, *round, answer, reply);
        note_keys(i, *round, answer, reply.kind == Reply::Kind::error);
        // What follows may end the connection, and the reply with it.
        const bool is_contradicted = is_contradiction(reply) && !round->traits().may_be_refused;
        const bool must_heal = is_unknown_script(reply) || is_evalsha_refused(reply);
        // The login had not asked for it, or the right to it is gone.
        if (is_evalsha_refused(reply)) node.scripts = Scripts::by_text;
        if (must_heal && heal(i, round)) return;
        if (!is_contradicted) node_events_.note_answer(i, node, *round, answer);
        node.doubt(*round, answer, clock_);
        node.doubt_clock(i, *round, answer);
        events_.on_answer(i, round, answer);
        if (round->traits().is_release && answer.vote == Vote::refused) on_release_refused(i, round);
        if (is_contradicted) return drop(i, {answer.vote, answer.text});
        if (node.is_duplicate) return drop_duplicate(i);
        if (!node.pending_releases.empty()) send_pending(i, round->traits().is_release);
    }

    /// An error means that nothing was done; a reply that cannot be read may hide that something was.
    void note_keys(std::size_t i, const Round<TimePoint>& round, const Answer& answer, bool is_error) {
        if (!round.keys) return;
        if (round.traits().is_release && answer.vote != Vote::refused) {
            round.keys->on_released(i, nodes_[i].link);
            nodes_[i].pending_releases.on_confirmed();
        }
        if (round.lasts.count() == 0) return;
        const bool may_have_run = answer.vote == Vote::granted || (answer.vote == Vote::refused && !is_error);
        std::optional<TimePoint> until;
        if (may_have_run) until = clock_.now() + round.lasting(answer, options_);
        round.keys->on_answered(i, until);
    }

    /// A script that the node does not know, or does not run by its name, has not run: it is sent again, with
    /// its text. Not where it could then run after a request that was sent since: where it makes keys whose
    /// release is on the way, or is an extension that was decided without this node.
    bool heal(std::size_t i, const RoundPtr& round) {
        Ballot& ballot = round->ballots[i];
        if (!std::exchange(ballot.knows_script, false) || round->command.script() == nullptr) return false;
        const CommandTraits& traits = round->traits();
        const bool is_too_late =
            traits.makes_keys ? round->is_unwanted() : !traits.may_run_late && round->decided;
        if (is_too_late) {
            if (nodes_[i].scripts == Scripts::by_name) teach(i, *round->command.script());
            return false;
        }
        if (confirmed(i, traits) != Sent::accepted) return false;
        if (transport_.send(i, round->command.with_script_text()) != Sent::accepted) return false;
        expect_reply(i, round);
        return true;
    }

    /// So that the next use of the script is not too late as well.
    void teach(std::size_t i, const Script& script) {
        if (!nodes_[i].loads_scripts) {
            nodes_[i].sent_by_text = 0;
            return;
        }
        const TimePoint now = clock_.now();
        const auto round = make_ref<Round<TimePoint>>(load_command(script), nodes_.size(), now, now);
        if (transport_.send(i, round->command.bytes()) == Sent::accepted) expect_reply(i, round);
    }

    // ---- clocks ------------------------------------------------------------------------------------

    /// Ahead of a request, in the same write: no round trip more, and the answer is there before the vote.
    void ask_time(std::size_t i) {
        const TimePoint now = clock_.now();
        const auto round = make_ref<Round<TimePoint>>(time_command(), nodes_.size(), now, now);
        if (transport_.send(i, round->command.bytes()) != Sent::accepted) return;
        nodes_[i].clock.on_asked(now);
        expect_reply(i, round);
    }

    void note_time(std::size_t i, const Round<TimePoint>& round, const Answer& answer, const Reply& reply) {
        auto& watch = nodes_[i].clock;
        if (answer.vote == Vote::granted) {
            const auto jump = watch.on_time(answer.values.front(), round.started, clock_.now(), options_);
            node_events_.note_time(i, answer.values.front(), round.started);
            if (jump) node_events_.tell_jump(i, *jump);
        } else {
            watch.on_refused(reply.kind != Reply::Kind::error || forbids(reply, {"time", "TIME"}));
        }
    }

    // ---- connections -------------------------------------------------------------------------------

    /// Ends a connection on which the node cannot vote, or is not what it said at login (R29).
    void drop(std::size_t i, const Fault& fault) {
        transport_.drop(i, fault);
        on_down(i, fault);
    }

    void drop_duplicate(std::size_t i) {
        if (nodes_[i].in_flight.empty()) drop(i, same_server);
    }

    Transport& transport_;
    const Clock& clock_;
    const Options& options_;
    RequestEvents<TimePoint>& events_;
    Nodes<Transport, TimePoint> nodes_;
    NodeEvents<Transport, Clock> node_events_;
};

}}}  // namespace redlock::detail
