// SPDX-License-Identifier: Apache-2.0
// One reader's lease that several threads hold, as a transition system with time. It checks claim
// `on_quorum`: while a holder's validity lasts, a quorum of nodes has its token. No writer can have a quorum
// then.
//
//  - Time passes in ticks, at the same rate everywhere. A validity counts from the beginning of its round,
//  and
//    a ttl from the arrival of its request.
//  - Every request may also arrive late, any number of times and in any order. A late read, extend or
//  put-back
//    of a reader does the same to the token's end, or less, so one step stands for all three.
//  - A holder may extend or hand over even after its validity is over, and may abandon a round for a new one.
//  - Other clients can only make a node refuse, which is the same as a request that never arrives.
//  - Joining and handing over keep the fencing token, so this model has no counters.
#pragma once

#include <algorithm>
#include <utility>

#include "common.hpp"
#include "joining_state.hpp"

namespace model::joining {

// Calls visit(step, next state) for every step that can be taken from a state.
template <class Visit>
class Steps {
   public:
    Steps(const Model& model, const State& state, Visit& visit) : m_{model}, s_{state}, visit_{visit} {}

    void all() const {
        tick();
        for (int who = 0; who < m_.holders(); ++who) {
            if (at(who).phase == idle && who != 0) join(who);
            if (is_member(at(who))) leave(who);
            begin_rounds(who);
            if (at(who).round == 0) continue;
            complete(who);
            for (int node = 0; node < m_.nodes; ++node) confirm(who, node);
        }
        for (int node = 0; node < m_.nodes; ++node) {
            late_requests_of_the_writer(node);
            late_requests(shared_token, node);
            late_requests(fresh_token, node);
        }
    }

   private:
    // ---- what the nodes do: the scripts return false if the node refuses -----------------------

    // A writer's acquire, extend or put-back. The writer always uses the same ttl.
    bool write(Node& node) const {
        if (node.plain == 0 && (node.end[shared_token] != 0 || node.end[fresh_token] != 0)) return false;
        node.plain = 1;
        node.end[shared_token] = m_.ttl_max;
        return true;
    }

    // The plain token becomes a reading with the remaining ttl.
    static bool share(Node& node) { return std::exchange(node.plain, 0) != 0; }

    // A reader's acquire or put-back. The token's end is only ever raised.
    bool read(Node& node, int token, int ttl) const {
        if (node.plain != 0) return false;
        int& end = node.end[index(token)];
        end = m_.flaw == Flaw::extend_lowers_end ? ttl : std::max(end, ttl);
        return true;
    }

    bool extend(Node& node, int token, int ttl) const {
        if (node.plain != 0 && m_.flaw == Flaw::extend_counts_plain_token) return true;
        return node.end[index(token)] != 0 && read(node, token, ttl);
    }

    // Removes the token in either form.
    static void remove(Node& node, int token) {
        node.end[index(token)] = 0;
        if (token == shared_token) node.plain = 0;
    }

    // A request of the holder's current round arrives, and the holder counts the answer.
    void confirm(int who, int node) const {
        const Holder& holder = at(who);
        const int token = holder.phase == handing_over ? fresh_token : token_of(who);
        State next = s_;
        Node& changed = next.nodes[index(node)];
        const bool yes = holder.phase == sharing                 ? share(changed)
                         : holder.phase == reading               ? extend(changed, token, holder.ttl)
                         : holder.phase == acquiring && m_.share ? write(changed)
                                                                 : read(changed, token, holder.ttl);
        changed.yes |= only(who);
        if (yes) emit({Kind::confirm, who, node, changed.end[index(token)], token}, next);
    }

    void late_requests_of_the_writer(int node) const {
        if (!m_.share || at(0).phase == idle) return;
        State next = s_;
        if (write(next.nodes[index(node)])) emit({Kind::late_write, nobody, node}, next);
        next = s_;
        if (s_.share_sent != 0 && share(next.nodes[index(node)]))
            emit({Kind::late_share, nobody, node}, next);
    }

    void late_requests(int token, int node) const {
        for (int ttl = 1; ttl <= m_.ttl_max; ++ttl) {
            State next = s_;
            if (has(s_.ttls_sent[index(token)], ttl) && read(next.nodes[index(node)], token, ttl)) {
                emit({Kind::late_read, nobody, node, ttl, token}, next);
            }
        }
        if (has(s_.released, token)) {
            State next = s_;
            remove(next.nodes[index(node)], token);
            emit({Kind::release, nobody, node, 0, token}, next);
        }
    }

    // ---- what the holders do -------------------------------------------------------------------

    void begin_rounds(int who) const {
        const Holder& holder = at(who);
        const bool may_hand_over = m_.hand_over && holder.phase == reading && at(adopter()).phase == idle &&
                                   s_.ttls_sent[fresh_token] == 0;
        if (may_hand_over && m_.flaw == Flaw::hands_over_shared_token) {
            hand_over(who, holder.validity);
        }
        if (holder.phase == writing && holder.validity != 0) {
            begin_round({Kind::begin_share, who, nobody, holder.validity}, sharing);
        }
        for (int ttl = 1; ttl <= m_.ttl_max; ++ttl) {
            if (who == 0 && holder.phase == idle && (!m_.share || ttl == m_.ttl_max)) {
                begin_round({Kind::begin_acquire, who, nobody, ttl}, acquiring);
            }
            if (holder.phase == reading) {
                begin_round({Kind::begin_extend, who, nobody, ttl, token_of(who)}, reading);
            }
            if (may_hand_over && m_.flaw != Flaw::hands_over_shared_token) {
                begin_round({Kind::begin_hand_over, who, nobody, ttl, fresh_token}, handing_over);
            }
        }
    }

    void begin_round(const Step& step, Phase phase) const {
        State next = s_;
        end_round(next, step.who);
        Holder& holder = next.holders[index(step.who)];
        holder = {phase, holder.validity, step.ticks, step.ticks};
        if (phase == sharing) {
            next.share_sent = 1;
        } else if (phase != acquiring || !m_.share) {
            next.ttls_sent[index(step.token)] |= only(step.ticks);
        }
        if (m_.flaw == Flaw::extend_lowers_end) {
            holder.validity = std::min(holder.validity, step.ticks);  // enough for a lease with one holder
        }
        emit(step, next);
    }

    void complete(int who) const {
        const Holder& before = at(who);
        if (count_nodes(s_, [&](const Node& node) { return has(node.yes, who); }) < m_.quorum()) return;
        if (before.phase == handing_over) {
            hand_over(who, before.round);
            return;
        }
        State next = s_;
        end_round(next, who);
        Holder& holder = next.holders[index(who)];
        holder.phase = before.phase == acquiring && m_.share ? writing : reading;
        holder.validity = std::max(before.validity, before.round);
        if (before.phase != reading && holder.phase == reading) next.joinable = holder.validity;
        emit({Kind::complete, who, nobody, holder.validity}, next);
    }

    // Joining sends no message. A shorter validity would only claim less, so the thread takes the longest.
    void join(int who) const {
        if (who == adopter() || at(who - 1).phase == idle || s_.joinable == 0) return;
        State next = s_;
        const int validity = m_.flaw == Flaw::joins_with_full_ttl ? m_.ttl_max : s_.joinable;
        next.holders[index(who)] = {reading, validity};
        emit({Kind::join, who, nobody, validity}, next);
    }

    // The adopter gets the validity of the put-back, and the thread leaves the shared token. An adoption by
    // the token alone is the adopter's first extend.
    void hand_over(int who, int validity) const {
        State next = s_;
        next.holders[index(adopter())] = {reading, validity};
        depart(next, who);
        emit({Kind::hand_over, who, nobody, validity, token_of(adopter())}, next);
    }

    // A holder may leave at any moment: it is done, its acquire failed, or its share() was not confirmed.
    void leave(int who) const {
        State next = s_;
        const bool releases = depart(next, who);
        emit({releases ? Kind::leave_last : Kind::leave, who, nobody, 0, token_of(who)}, next);
    }

    // The last thread to leave sends the release, and nobody joins after that. The adopter releases its token
    // on its own. Returns true if this holder sends a release.
    bool depart(State& next, int who) const {
        end_round(next, who);
        next.holders[index(who)] = {gone};
        if (who != adopter()) {
            const auto first = next.holders.begin();
            const bool others_stay = std::any_of(first, first + m_.threads, is_member);
            const bool given_away =
                m_.flaw == Flaw::hands_over_shared_token && next.holders[index(adopter())].phase != idle;
            if (given_away || (others_stay && m_.flaw != Flaw::first_to_leave_releases)) return false;
            if (m_.flaw != Flaw::joins_after_release) next.joinable = 0;
        }
        next.released |= only(token_of(who));
        return true;
    }

    // ---- time ----------------------------------------------------------------------------------

    void tick() const {
        State next = s_;
        const auto count_down = [](int& ticks) { ticks = std::max(ticks - 1, 0); };
        for (Node& node : next.nodes) {
            for (int& end : node.end) count_down(end);
            if (node.end[shared_token] == 0) node.plain = 0;
        }
        for (int who = 0; who < m_.holders(); ++who) {
            Holder& holder = next.holders[index(who)];
            count_down(holder.validity);
            count_down(holder.round);
            if (holder.round != 0) continue;
            end_round(next, who);
            if (holder.phase == handing_over) holder.phase = reading;  // it failed, and the thread holds on
        }
        count_down(next.joinable);
        emit({Kind::tick}, next);
    }

    // ---- small helpers -------------------------------------------------------------------------

    [[nodiscard]] const Holder& at(int who) const { return s_.holders[index(who)]; }
    [[nodiscard]] int adopter() const { return m_.threads; }
    static bool is_member(const Holder& holder) { return holder.phase != idle && holder.phase != gone; }

    [[nodiscard]] int token_of(int who) const {
        return who == adopter() && m_.flaw != Flaw::hands_over_shared_token ? fresh_token : shared_token;
    }

    template <class Test>
    static int count_nodes(const State& state, Test&& test) {
        return static_cast<int>(std::count_if(state.nodes.begin(), state.nodes.end(), test));
    }

    static void end_round(State& next, int who) {
        next.holders[index(who)].ttl = 0;
        next.holders[index(who)].round = 0;
        for (Node& node : next.nodes) node.yes &= ~only(who);
    }

    // Checks claim `on_quorum` after every step that changes something.
    void emit(Step step, const State& next) const {
        if (next == s_) return;
        for (int who = 0; who < m_.holders(); ++who) {
            const auto has_token = [&](const Node& node) { return node.end[index(token_of(who))] != 0; };
            if (next.holders[index(who)].validity != 0 && count_nodes(next, has_token) < m_.quorum()) {
                step.broken = Broken::unprotected;
            }
        }
        visit_(step, next);
    }

    const Model& m_;
    const State& s_;
    Visit& visit_;
};

template <class Visit>
void for_each_step(const Model& model, const State& state, Visit&& visit) {
    Steps<Visit>{model, state, visit}.all();
}

}  // namespace model::joining
