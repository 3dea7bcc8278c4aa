// SPDX-License-Identifier: Apache-2.0
// The fencing algorithm as a transition system: every state it can be in, every step it can take.
//
// This is the file to review. If it allows everything that the scripts and the client do, the results hold
// for them. The search is in search.hpp and knows nothing about tokens.
//
// The model allows more than a real system does, so whatever holds here also holds there:
//  - A message arrives at any later time or never, and in any order, even on one connection. Nothing marks
//    a message as lost: never delivering it is simply one of the paths.
//  - Commits, extends and put-backs may always arrive any number of times. An acquire arrives once, or up
//    to twice under "duplicate delivery". The client may use either of the two replies.
//  - A key may vanish at any moment. This covers expiry, eviction, deletion by a hostile client, and our own
//    release, which therefore needs no step. A vanished key matters only once a script finds it gone, so
//    the two are one step: a script that needs the key to be absent always finds it absent.
//  - The client decides at any moment, on any subset of the replies that exist by then.
//  - A proposal is any number in a range, chosen again for every delivery. Clocks are arbitrary, and a node
//    may cap a proposal by its own clock, which is arbitrary too.
//  - A holder extends as often as it likes, and the answers from many rounds count together. A key may be
//    put back at any time after the acquisition, not only after a quorum of yes votes. This is narrowed
//    (PutBack::after_quorum) only if a violation is expected, so that the trace is a realistic one.
//  - An acquire may take a block of up to block_max numbers for the waiters in its process to which the
//    lease is passed on. Passing on is not a step: all that matters is that no other acquisition gets a
//    number from the block.
//  - An adopter begins at any moment after the holder of its token has completed. Any number of adopters
//    may use one token. The holder continues as if it had handed nothing over.
//  - No step depends on mutual exclusion or on validity: stale holders complete and extend.
// A refusal changes nothing on the node, and leaves the client in the same state as a request that never
// arrived. Refusals therefore need no steps either.
#pragma once

#include <algorithm>

#include "common.hpp"
#include "fencing_state.hpp"

namespace model::fencing {

// Calls visit(step, next state) for every step that can be taken from a state.
template <class Visit>
class Steps {
   public:
    Steps(const Model& model, const State& state, Visit& visit) : m_{model}, s_{state}, visit_{visit} {}

    void all() const {
        for (int who = 0; who < m_.acquisitions; ++who) {
            if (at(who).phase == idle) {
                if (may_begin(who)) begin(who);
                continue;
            }
            decide(who);
            complete(who);
            give_up(who);
            begin_late_extend(who);
            for (int node = 0; node < m_.nodes; ++node) {
                const bool here = at_node(node).presence == present;
                if (here) {
                    adopts(who) ? adopt(who, node) : acquire(who, node);
                    commit(who, node);
                }
                if (here || m_.away_from_acquires_only) {
                    extend(who, node);
                    send_put_back(who, node);
                    put_back(who, node);
                }
            }
        }
        for (int node = 0; node < m_.nodes; ++node) {
            forget(node);
            return_to_voting(node);
        }
    }

   private:
    // ---- what the nodes do: the scripts, each atomic -------------------------------------------

    // if EXISTS resource: denied
    // f = max(counter + b, proposal); SET counter f; SET resource token; granted f
    void acquire(int who, int node) const {
        const Node& before = at_node(node);
        if (before.links[index(who)].acquires == m_.deliveries) {
            return;
        }
        grant({Kind::grant, who, node, 0, before.owner});
    }

    // if GET resource != token: denied
    // f = max(counter + 1, proposal); SET counter f; granted f
    void adopt(int who, int node) const {
        const Node& before = at_node(node);
        if (before.links[index(who)].acquires < m_.deliveries && before.owner == token_of(who)) {
            grant({Kind::adopt, who, node});
        }
    }

    void grant(Step step) const {
        const int who = step.who;
        const int taken = m_.blocks == Blocks::end_with_value ? at(who).block : 1;
        const int least = std::max(at_node(step.node).counter + taken, at(who).proposal);
        for (int f = least; f <= std::max(least, m_.proposal_max); ++f) {
            step.value = f;
            State next = s_;
            Node& changed = next.nodes[index(step.node)];
            Link& link = changed.links[index(who)];
            changed.counter = f;
            changed.owner = token_of(who);
            ++link.acquires;
            if (at(who).phase == acquiring) {
                if (link.vote != 0) {
                    emit(step, next);  // the client uses the first reply
                }
                link.vote = f;
            } else if (at(who).phase == committing) {
                count_vote(link, f, at(who).token);
            }
            emit(step, next);
        }
    }

    // if GET resource = token and counter <= M (for an adopter: < M): SET counter M, ok
    void commit(int who, int node) const {
        const Node& before = at_node(node);
        const int value = at(who).token;
        const int most = commits_above(who) ? value - 1 : value;
        if (before.links[index(who)].commit_sent == 0 ||
            (m_.commit_checks_owner && before.owner != token_of(who)) ||
            (m_.commit_checks_counter && before.counter > most)) {
            return;
        }
        State next = s_;
        next.nodes[index(node)].counter = value;
        if (at(who).phase == committing) {
            next.nodes[index(node)].links[index(who)].committed = 1;
        }
        emit({Kind::commit, who, node, value}, next);
    }

    // if GET resource = token and counter <= T: PEXPIRE resource; SET counter T, ok
    // Only an extend that began too late is required to fail, so only its answers are recorded.
    void extend(int who, int node) const {
        const Node& before = at_node(node);
        const int fence = at(who).token;
        if (!m_.extend || !holds(who) || before.owner != token_of(who) ||
            (m_.extend_checks_counter && before.counter > fence)) {
            return;
        }
        State next = s_;
        Node& changed = next.nodes[index(node)];
        changed.counter =
            m_.extend_writes_number ? fence - at(who).block + 1 : std::max(before.counter, fence);
        changed.links[index(who)].yes = at(who).too_late;
        Step step{Kind::extend, who, node, changed.counter};
        if (count_yes(next, who) >= m_.quorum) {
            step.broken = Broken::extended_too_late;
        }
        emit(step, next);
    }

    // Runs a whole extend round in one step, because the order of its messages does not matter here.
    void send_put_back(int who, int node) const {
        int extended = 0;
        for (int other = 0; other < m_.nodes; ++other) {
            const bool is_ours = at_node(other).owner == token_of(who);
            extended += is_ours && at_node(other).counter <= at(who).token ? 1 : 0;
        }
        if (m_.put_back == PutBack::after_quorum && holds(who) && at_node(node).owner != token_of(who) &&
            extended >= m_.quorum) {
            State next = s_;
            next.nodes[index(node)].owner = nobody;
            next.nodes[index(node)].links[index(who)].put_back_sent = 1;
            emit({Kind::send_put_back, who, node, 0, at_node(node).owner}, next);
        }
    }

    // if not EXISTS resource and counter <= T: SET counter T; SET resource token NX
    void put_back(int who, int node) const {
        const Node& before = at_node(node);
        const int fence = at(who).token;
        const bool sent =
            m_.put_back == PutBack::any_time ? holds(who) : before.links[index(who)].put_back_sent != 0;
        if (!sent || (m_.put_back_checks_counter && before.counter > fence) ||
            (m_.put_back_needs_counter && before.counter == 0)) {
            return;
        }
        State next = s_;
        next.nodes[index(node)].counter = fence;
        next.nodes[index(node)].owner = token_of(who);
        emit({Kind::put_back, who, node, fence, before.owner}, next);
    }

    // ---- what the clients do -------------------------------------------------------------------

    // Acquisitions are interchangeable, and so are adopters, so each kind begins in name order.
    [[nodiscard]] bool may_begin(int who) const {
        for (int earlier = 0; earlier < who; ++earlier) {
            if (at(earlier).phase == idle && adopts(earlier) == adopts(who)) return false;
        }
        return !adopts(who) || holds(token_of(who));
    }

    void begin(int who) const {
        State next = s_;
        Acquisition& a = next.acquisitions[index(who)];
        a.phase = acquiring;
        a.floor = largest_completed();
        a.proposal = m_.perfect_clock() ? largest_number() + 1 : 0;
        const int most = adopts(who) && !m_.adopters_take_blocks ? 1 : m_.block_max;
        for (a.block = 1; a.block <= most; ++a.block) emit({Kind::begin, who, nobody, a.block}, next);
    }

    // Decides on any quorum of grants. If a quorum granted the same value, that is the token. Otherwise the
    // client commits the largest value, or one above it. A quorum whose largest value is M exists if at least
    // a quorum of nodes granted M or less.
    void decide(int who) const {
        for (int node = 0; node < m_.nodes && at(who).phase == acquiring; ++node) {
            const int value = at_node(node).links[index(who)].vote;
            int same = 0;
            int not_above = 0;
            for (const Node& other : s_.nodes) {
                const int vote = other.links[index(who)].vote;
                same += vote == value ? 1 : 0;
                not_above += vote != 0 && vote <= value ? 1 : 0;
            }
            if (value == 0 || not_above < m_.quorum) {
                continue;
            }
            State next = s_;
            next.acquisitions[index(who)].token = value;
            if (same >= m_.quorum || m_.agreement == Agreement::none) {
                emit_completed({Kind::agree, who, nobody, value}, next);
                continue;
            }
            const int chosen = commits_above(who) ? value + 1 : value;
            next.acquisitions[index(who)].phase = committing;
            next.acquisitions[index(who)].token = chosen;
            for (Node& other : next.nodes) {
                Link& link = other.links[index(who)];
                count_vote(link, link.vote, chosen);
                link.vote = 0;
            }
            emit({Kind::choose, who, nobody, chosen}, next);
        }
    }

    // Nodes that granted exactly M are already committed. Nodes that granted less get a commit, even if their
    // grant is late.
    static void count_vote(Link& link, int vote, int value) {
        link.committed |= vote == value ? 1 : 0;
        link.commit_sent |= vote != 0 && vote < value ? 1 : 0;
    }

    void complete(int who) const {
        int committed = 0;
        for (const Node& node : s_.nodes) {
            committed += node.links[index(who)].committed;
        }
        if (at(who).phase == committing &&
            committed >= (m_.agreement == Agreement::one_node ? 1 : m_.quorum)) {
            emit_completed({Kind::complete, who, nobody, at(who).token}, s_);
        }
    }

    // Only models in which nodes sit out need this step. In the others, an attempt that never continues
    // stands for one that failed.
    void give_up(int who) const {
        if (m_.sits_out() && (at(who).phase == acquiring || at(who).phase == committing)) {
            State next = s_;
            Acquisition& a = next.acquisitions[index(who)];
            a.phase = failed;
            a.token = 0;
            a.floor = 0;
            forget_replies(next, who);
            emit({Kind::give_up, who}, next);
        }
    }

    void begin_late_extend(int who) const {
        if (m_.extend && holds(who) && largest_completed() > at(who).token) {
            State next = s_;
            next.acquisitions[index(who)].too_late = 1;
            emit({Kind::begin_late_extend, who, nobody, at(who).token}, next);
        }
    }

    // ---- a node that lost its data -------------------------------------------------------------

    void forget(int node) const {
        if (m_.forgetting == Forgetting::never || s_.has_forgotten != 0) {
            return;
        }
        State next = s_;
        next.has_forgotten = 1;
        Node& changed = next.nodes[index(node)];
        changed.owner = nobody;
        changed.counter = 0;
        if (m_.forgetting == Forgetting::restarts_above_all) {
            changed.counter = largest_number();
        } else if (m_.forgetting == Forgetting::reseeded_at_once) {
            changed.counter = largest_counter_except(node);
        }
        if (m_.sits_out()) {
            changed.presence = away;
            for (int who = 0; who < m_.acquisitions && at(who).phase != idle; ++who) {
                // The connections are closed, so requests in flight to this node never arrive.
                Link& link = changed.links[index(who)];
                link.acquires = m_.deliveries;
                link.commit_sent = 0;
                link.put_back_sent = 0;
                link.from_before = under_way(who) ? 1 : 0;
            }
        }
        emit({Kind::forget, nobody, node, changed.counter}, next);
    }

    void return_to_voting(int node) const {
        const Node& before = at_node(node);
        for (int who = 0; who < m_.acquisitions; ++who) {
            if (before.links[index(who)].from_before != 0 && under_way(who)) {
                return;
            }
        }
        State next = s_;
        Node& changed = next.nodes[index(node)];
        for (Link& link : changed.links) {
            link.from_before = 0;
        }
        if (before.presence == away && m_.forgetting == Forgetting::sits_out_and_reseeded) {
            changed.presence = away_and_reseeded;  // other steps may happen before it votes again
            changed.counter = largest_counter_except(node);
            emit({Kind::reseed, nobody, node, changed.counter}, next);
        } else if (before.presence != present) {
            changed.presence = present;
            emit({Kind::come_back, nobody, node}, next);
        }
    }

    // ---- the claims; extend() checks `not_overtaken` --------------------------------------------------

    void emit_completed(Step step, State next) const {
        Acquisition& a = next.acquisitions[index(step.who)];
        for (int other = 0; other < m_.acquisitions; ++other) {
            if (holds(other) && first_of(at(other)) <= last_of(a) && first_of(a) <= last_of(at(other))) {
                step.broken = Broken::same_token;
            }
        }
        if (step.broken == Broken::nothing && first_of(a) <= a.floor) {
            step.broken = Broken::order;
        }
        a.phase = completed;
        a.floor = 0;
        forget_replies(next, step.who);
        emit(step, next);
    }

    // ---- small helpers -------------------------------------------------------------------------

    const Node& at_node(int node) const { return s_.nodes[index(node)]; }
    const Acquisition& at(int who) const { return s_.acquisitions[index(who)]; }
    [[nodiscard]] bool holds(int who) const { return at(who).phase == completed; }
    [[nodiscard]] bool adopts(int who) const { return who >= 1 && who <= m_.adopters; }
    [[nodiscard]] int token_of(int who) const { return adopts(who) ? 0 : who; }
    [[nodiscard]] bool commits_above(int who) const { return adopts(who) && m_.adopt_commits_above; }
    [[nodiscard]] bool under_way(int who) const {
        return at(who).phase == acquiring || at(who).phase == committing;
    }

    // The first and last number of an acquisition's block.
    [[nodiscard]] int first_of(const Acquisition& a) const {
        return m_.blocks == Blocks::begin_with_value ? a.token : a.token - a.block + 1;
    }
    [[nodiscard]] int last_of(const Acquisition& a) const { return first_of(a) + a.block - 1; }

    [[nodiscard]] int count_yes(const State& state, int who) const {
        int count = 0;
        for (const Node& node : state.nodes) {
            count += node.links[index(who)].yes;
        }
        return count;
    }

    [[nodiscard]] int largest_completed() const {
        int largest = 0;
        for (int who = 0; who < m_.acquisitions; ++who) {
            largest = std::max(largest, holds(who) ? last_of(at(who)) : 0);
        }
        return largest;
    }

    [[nodiscard]] int largest_counter_except(int node) const {
        int largest = 0;
        for (int other = 0; other < m_.nodes; ++other) {
            largest = std::max(largest, other == node ? 0 : at_node(other).counter);
        }
        return largest;
    }

    // Returns the largest number anywhere: among counters, granted values, tokens and proposals.
    [[nodiscard]] int largest_number() const {
        int largest = largest_counter_except(nobody);
        for (int who = 0; who < m_.acquisitions; ++who) {
            largest = std::max({largest, at(who).token, at(who).proposal});
            for (const Node& node : s_.nodes) {
                largest = std::max(largest, node.links[index(who)].vote);
            }
        }
        return largest;
    }

    static void forget_replies(State& next, int who) {
        for (Node& node : next.nodes) {
            node.links[index(who)].vote = 0;
            node.links[index(who)].committed = 0;
        }
    }

    // Drops commits that can no longer have an effect, so that there are fewer distinct states.
    void drop_dead_commits(State& next) const {
        for (Node& node : next.nodes) {
            for (int who = 0; who < m_.acquisitions; ++who) {
                Link& link = node.links[index(who)];
                const Acquisition& a = next.acquisitions[index(who)];
                const bool never_owner_again = m_.commit_checks_owner && m_.adopters == 0 &&
                                               node.owner != who && link.acquires == m_.deliveries &&
                                               m_.put_back == PutBack::never;
                const bool same_as_extend = m_.extend && m_.extend_checks_counter && a.phase == completed;
                if (never_owner_again || same_as_extend) {
                    link.commit_sent = 0;
                }
            }
        }
    }

    void emit(const Step& step, State next) const {
        drop_dead_commits(next);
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

}  // namespace model::fencing
