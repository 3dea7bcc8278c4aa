// SPDX-License-Identifier: Apache-2.0
// What a Node does with a reply: waits for its witness, updates the records, and votes. node.hpp includes
// this.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/nodes/node.hpp"
#include "redlock/detail/protocol/info.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

inline void Node::on_reply(const Reply& reply) {
    REDLOCK_ASSERT(held_.size() < in_flight.size());
    if (!reply.came_with_previous) arrived_by_.reset();
    const std::size_t members = bundles_.take_members(in_flight[held_.size()]);
    if (members == 0) return take_reply(reply);
    forms_.on_bundle_answered(reply, members);
    REDLOCK_MARK("bundle_refused", is_bundle_refused(reply, members));
    REDLOCK_MARK("bundle_unknown", is_unknown_script(reply));
    // A disconnect frees the reply.
    for (std::size_t i = 0; i < members && is_up; ++i) take_reply(reply_to_member(reply, i, members));
}

inline void Node::take_reply(const Reply& reply) {
    const Round& round = in_flight[held_.size()];
    if (round.command.kind() == Command::Kind::witness) return on_witness(round, reply);
    Ballot answer = read_reply(round.command, reply);
    if (!must_hold(round, answer)) return complete(reply, answer);
    owner_.on_answer_held(index_);
    held_.push_back(
        {reply.kind, std::string{reply.kind == Reply::Kind::error ? reply.text : ""}, std::move(answer)});
}

/// The no to an extension waits too, because the witness says whether a reclaim may help. So does a peek.
inline bool Node::must_hold(const Round& round, const Ballot& answer) const {
    if (!held_.empty()) return true;
    const bool is_peek = round.command.kind() == Command::Kind::peek;
    return is_witnessed(round) && (answer.vote != Vote::granted || is_peek || awaits_witness(round));
}

/// Once the witness is whole, completes the replies that have waited for it.
inline void Node::on_witness(const Round& round, const Reply& reply) {
    const bool is_get = &round == witnesses_[0].get();
    if (is_get) {
        witness_.mark = reply.kind == Reply::Kind::text ? reply.text : "";
        witness_.error.clear();
        witness_.evictions.clear();
    }
    if (!is_get) witness_.evictions = info_field(reply.text, "evicted_keys");
    if (reply.kind == Reply::Kind::error) witness_.error = read_reply(round.command, reply).text;
    held_.push_back({});
    if (is_get && held_.size() < in_flight.size() && &in_flight[held_.size()] == witnesses_[1].get()) return;

    while (!held_.empty()) {  // a disconnect empties it
        HeldReply held = held_.pop_front();
        if (in_flight[0].traits().is_witnessed || held_.empty()) note_witness(witness_);
        if (in_flight[0].command.kind() == Command::Kind::witness) {
            static_cast<void>(in_flight.pop());
            if (overtakers_ > 0) --overtakers_;
        } else {
            complete({held.kind, 0, held.error, {}}, held.answer);
        }
    }
    forget_witness();
    update_mark();
    if (is_duplicate) disconnect_duplicate();
}

/// Takes an answer to ask_for_mark(). Returns false if the node is a replica now.
inline bool Node::note_mark(Command::Kind kind, const Ballot& answer) {
    mark_pace_.on_answer();
    if (kind == Command::Kind::mark) eligibility_.on_script(answer, context_.now());
    if (kind == Command::Kind::info) eligibility_.on_info(answer, context_.now());
    if (answer.vote == Vote::granted && !is_master(answer.text)) return false;
    update_mark();
    return true;
}

/// The pause begins only when the script has rewritten the mark.
inline void Node::update_mark() {
    if (!mark_pace_.is_answered() || !is_up) return;
    if (eligibility().is_outdated()) return send_for_mark(eligibility_.script());
    if (reporter) reporter->health.check_quarantine();
}

/// Completes the oldest request in flight.
inline void Node::complete(const Reply& reply, Ballot& answer) {
    const RoundPtr round = in_flight.pop();
    if (round->may_need_resend()) --resendable_in_flight;
    const bool has_overtaken = overtakers_ > 0;
    if (has_overtaken) --overtakers_;
    REDLOCK_ASSERT(resendable_in_flight <= in_flight.releases().count + in_flight.others().count);
    if (round->command.kind() == Command::Kind::time) on_time(*round, answer, reply);
    if (const auto kind = round->command.kind(); kind == Command::Kind::mark || kind == Command::Kind::info) {
        if (!note_mark(kind, answer)) return disconnect(not_a_master);
    }
    note_keys(*round, answer, reply.kind == Reply::Kind::error);

    // Read the reply now: what follows may end the connection, which frees the reply.
    const bool is_contradicted = is_contradiction(reply) && !round->traits().may_be_refused;
    // The key that denies an attempt may be one that we had released before it (R23).
    const bool is_premature =
        has_overtaken && answer.vote == Vote::denied && round->traits().obeys_quarantine;
    if ((forms_.asks_for_text(reply) || is_premature) && resend_with_text(round)) return;
    if (round->command.kind() == Command::Kind::load && reply.kind == Reply::Kind::error)
        forms_.on_load_refused(answer.text);
    note_ack(*round, answer);

    if (round->traits().is_release) forms_.native_release.on_answer(round->command, answer.vote);
    if (reporter && !is_contradicted) reporter->health.on_answer(round->command, answer);
    const bool is_refused = answer.vote == Vote::refused;
    const std::string contradiction = is_contradicted ? answer.text : std::string{};
    vote(round, std::move(answer));
    if (round->traits().is_release && is_refused) on_release_refused(round);
    if (is_contradicted) return disconnect({Vote::refused, contradiction});
    if (is_duplicate) return disconnect_duplicate();
    if (!pending_releases.empty()) send_pending(round->traits().is_release);
}

inline void Node::vote(const RoundPtr& round, Ballot&& answer) {
    discount(*round, answer);
    // The reply to TIME has come just before.
    if (own_clock_.is_wrong() && round->stamp.wall_us && answer.vote == Vote::granted)
        answer = {Vote::refused, own_clock_.reason()};
    if (round->decided) answer.values.clear();  // nobody reads late values
    const Vote before = round->ballots[index_].vote;
    round->delivery(index_).suspicions = data_epoch.suspicions();
    round->delivery(index_).clock_jumped = clock_watch.jumped();
    if (const std::optional<Objection> objection = cast(*round, std::move(answer))) {
        round->explain(index_, describe(*objection));
    } else if (clock_watch.last_jump() && round->stamp.proof != Proof::nothing) {
        withdraw_if_stale(*round);
    }
    owner_.on_answer(index_, round, before);
}

inline bool Node::withdraw_if_stale(Round& round) const {
    if (round.ballots[index_].vote != Vote::granted) return false;
    const bool is_suspected = round.delivery(index_).suspicions != data_epoch.suspicions();
    if (!is_suspected && !has_jumped_since_keys(round)) return false;
    withdraw(round);
    round.explain(index_, is_suspected ? describe(Objection{Objection::Kind::data_lost})
                                       : clock_watch.last_jump()->text());
    return true;
}

/// Returns true if the request builds on a lease's keys, and the node's clock has jumped by more than the
/// drift since they were set or last extended (R35). The only node is exempt: no other could confirm the
/// lease, and its yes shows that the keys have outlasted the jump.
inline bool Node::has_jumped_since_keys(const Round& round) const noexcept {
    const Command::Kind kind = round.command.kind();
    const bool builds_on_keys = kind == Command::Kind::extend || kind == Command::Kind::share;
    if (!clock_watch.last_jump() || !builds_on_keys || !round.stamp.grant->has_lease()) return false;
    if (round.ballots.size() == 1) return false;
    const RoundSummary& last = round.stamp.grant->last_confirmed();
    return clock_watch.jumped() - last.ballots[index_].delivery.clock_jumped > last.drift;
}

/// Some answers would mislead the user, although no lease depends on them. In quarantine, "there is no such
/// key" says nothing (R25), and the key that denies an attempt may be another attempt. Nor does a no to a
/// repeated release say anything, whose first copy may have run (R9).
inline void Node::discount(const Round& round, Ballot& answer) const {
    const bool is_yes = answer.vote == Vote::granted;
    const bool has_no_key = is_yes && round.command.kind() == Command::Kind::peek && answer.text.empty();
    const bool is_denial = answer.vote == Vote::denied && round.stamp.proof == Proof::acquire;
    auto reason = has_no_key || is_denial ? quarantine() : std::nullopt;
    if (has_no_key && !reason) reason = eligibility().coming_pause();
    if (reason && (has_no_key || reason->is_pause())) {
        answer.vote = Vote::quarantined;
        answer.text = describe(*reason);
    }
    const bool is_repeat = round.traits().is_release && round.ballots[index_].delivery.lost_connection;
    if (is_repeat && !is_yes && is_answer(answer.vote)) {
        answer.vote = Vote::unreachable;
        answer.text = "the connection ended before the answer; the key is gone now";
    }
}

/// Updates the key records (R34). After an error the command did nothing; after an unreadable reply it
/// may have run.
inline void Node::note_keys(const Round& round, const Ballot& answer, bool is_error) {
    if (!round.keys()) return;
    if (round.traits().is_release && answer.vote != Vote::refused) {
        round.keys()->on_released(index_, connection);
        pending_releases.on_confirmed();
    }
    if (round.key_lifetime().count() == 0) return;
    const bool may_be_partial = round.command.kind() == Command::Kind::restore;
    const bool may_have_run =
        answer.vote == Vote::granted || (!is_error && (answer.vote == Vote::refused || may_be_partial));
    std::optional<TimePoint> until;
    if (may_have_run && !arrived_by_) arrived_by_ = context_.now();
    if (may_have_run) until = *arrived_by_ + round.key_lifetime_after(answer, options());
    round.keys()->on_answered(index_, until);
}

inline void Node::note_ack(const Round& round, const Ballot& answer) {
    if (!round.keys() || round.key_lifetime().count() == 0) return;
    if (answer.vote == Vote::absent && round.command.kind() == Command::Kind::restore &&
        !answer.values.empty())
        round.keys()->acks.on_counter(index_, answer.values.front());
    if (answer.vote != Vote::granted) return round.keys()->acks.on_no(index_, round.started);
    std::span<const std::int64_t> drawn;
    if (round.command.kind() == Command::Kind::acquire) drawn = answer.values;
    round.keys()->acks.on_yes(index_, round.started, data_epoch, drawn);
}

inline void Node::on_time(const Round& round, const Ballot& answer, const Reply& reply) {
    if (answer.vote != Vote::granted) {
        return time_pace_.on_refused(reply.kind != Reply::Kind::error || forbids(reply, {"time", "TIME"}));
    }
    time_pace_.on_time();
    const auto jump = clock_watch.on_time(answer.values.front(), round.started, context_.now(), options());
    own_clock_.on_time(index_, answer.values.front(), round.started);
    if (!reporter) return;
    reporter->on_time(answer.values.front(), round.started);
    if (jump) reporter->on_clock_jumped(*jump);
}

}}}  // namespace redlock::detail
