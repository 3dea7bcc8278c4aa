// SPDX-License-Identifier: Apache-2.0
// The fencing tokens of readers and writers as a transition system, for locks of one or two resources.
// readers_scripts.hpp has the scripts. This file has the messages, the clients and the claims `unique`,
// `ordered`, `not_overtaken`, `reader_extends` and `atomic_share`.
//
// The model allows all that the first comment in fencing.hpp lists, except for blocks of numbers. Also:
//  - Each key vanishes on its own, in the step that finds it missing. A script that may enter a reading
//    therefore has two outcomes: it enters, or the reading has vanished and it begins a new one.
//  - A reader that leaves needs no step, because no script succeeds only if a token is not inside.
//  - A commit may go to any node. A commit that arrives after its client has completed does no more than an
//    extend, so it has no step of its own.
//  - share() is a second client with the writer's token. The writer continues as if it had not called it,
//    which covers its late acquires, extends and put-backs.
#pragma once

#include <algorithm>
#include <bit>

#include "common.hpp"
#include "readers_scripts.hpp"
#include "readers_state.hpp"

namespace model::readers {

// Calls visit(step, next state) for every step that can be taken from a state.
template <class Visit>
class Steps {
   public:
    Steps(const Model& model, const State& state, Visit& visit) : m_{model}, s_{state}, visit_{visit} {}

    void all() const {
        for (int who = 0; who < m_.size(); ++who) {
            const int phase = at(who).phase;
            if (phase == idle) {
                if (may_begin(who)) begin(who);
                continue;
            }
            if (phase == acquiring) decide(who);
            if (phase == committing) complete(who);
            if (phase == completed) begin_late_extend(who);
            for (int node = 0; node < m_.nodes; ++node) {
                if (link(who, node).grants < m_.deliveries) first_request(who, node);
                if (phase == committing) commit(who, node);
                if (phase == completed) extend(who, node);
                if (phase == completed && m_.put_back) put_back(who, node);
            }
        }
        for (int node = 0; node < m_.nodes && m_.loses_counter && s_.has_lost_counter == 0; ++node) {
            lose_counter(node);
        }
    }

   private:
    // ---- what the nodes do: each request is atomic over the resources of its lock --------------

    // Calls run(script, resource) for each resource of the lock. Returns true if all of them agree.
    template <class Run>
    bool run_all(int who, Node& node, Run&& run) const {
        for (int r = 0; r < resources_max; ++r) {
            Script script{node.resources[index(r)], token_of(who), writes(who, r), m_.flaw};
            if (has(resources_of(who), r) && !run(script, index(r))) return false;
        }
        return true;
    }

    // Calls use(node, vanished) for each set of the lock's keys that may have vanished from the node.
    template <class Use>
    void for_each_loss(int who, int node, Use&& use) const {
        for (int vanished = 0; vanished <= resources_of(who); ++vanished) {
            Node changed = at_node(node);
            bool possible = (vanished & ~resources_of(who)) == 0;
            for (int r = 0; r < resources_max && possible; ++r) {
                Resource& resource = changed.resources[index(r)];
                if (!has(vanished, r)) continue;
                possible =
                    resource.owner != nobody && !(m_.loses_counter && resource.counter < resource.floor);
                resource = {resource.counter};
                for (Link& other : changed.links) other.intact = 0;
            }
            if (possible) use(changed, vanished);
        }
    }

    [[nodiscard]] bool enters_a_reading(int who, const Node& node) const {
        for (int r = 0; r < resources_max; ++r) {
            if (has(client(who).reads, r) && node.resources[index(r)].owner == the_readers) return true;
        }
        return false;
    }

    void first_request(int who, int node) const {
        for (int proposal = 1; proposal <= m_.proposal_max; ++proposal) {
            if (client(who).start == Start::acquire) {
                for_each_loss(who, node, [&](const Node& before, int vanished) {
                    const Kind kind = enters_a_reading(who, before) ? Kind::enter : Kind::grant;
                    grant({kind, who, node, {}, vanished}, before, proposal);
                });
            } else {
                grant({adopts(who) ? Kind::adopt : Kind::share, who, node}, at_node(node), proposal);
            }
        }
    }

    void grant(Step step, Node changed, int proposal) const {
        const int who = step.who;
        const Numbers& before_share = at(client(who).from).tokens;
        const bool granted = run_all(who, changed, [&](Script& script, std::size_t r) {
            if (keeps_token(who, static_cast<int>(r))) {
                step.values[r] = before_share[r];
                return script.keep_reading(before_share[r]);
            }
            const bool ok = shares(who)   ? script.share(before_share[r], proposal)
                            : adopts(who) ? script.adopt(proposal)
                                          : script.acquire(proposal);
            step.values[r] = changed.resources[r].counter;
            return ok;
        });
        if (!granted) return;
        Link& reply = changed.links[index(who)];
        ++reply.grants;
        if (at(who).phase == acquiring) {
            if (reply.vote != Numbers{}) emit(step, changed);  // the client uses the first reply
            reply.vote = step.values;
        } else if (at(who).phase == committing && step.values == at(who).tokens) {
            reply.committed = 1;
        }
        emit(step, changed);
    }

    void commit(int who, int node) const {
        Node changed = at_node(node);
        const auto run = [&](Script& script, std::size_t r) {
            return script.commit(at(who).tokens[r], adopts(who));
        };
        if (run_all(who, changed, run)) {
            changed.links[index(who)].committed = 1;
            emit({Kind::commit, who, node}, changed);
        }
    }

    bool run_extend(int who, Node& node, const Numbers& tokens) const {
        return run_all(who, node, [&](Script& script, std::size_t r) {
            return script.extend(tokens[r]) || (m_.flaw == Flaw::extends_by_first_resource && r > 0);
        });
    }

    // Only an extend that began too late is required to fail, so only its answers are recorded.
    void extend(int who, int node) const {
        Node changed = at_node(node);
        if (!run_extend(who, changed, at(who).tokens)) return;
        changed.links[index(who)].yes = at(who).too_late;
        Step step{Kind::extend, who, node};
        if (count(who, &Link::yes) - link(who, node).yes + at(who).too_late >= m_.quorum) {
            step.broken = Broken::extended_too_late;
        }
        emit(step, changed);
    }

    void put_back(int who, int node) const {
        const Numbers& tokens = at(who).tokens;
        for_each_loss(who, node, [&](Node changed, int vanished) {
            const Kind kind = enters_a_reading(who, changed) ? Kind::put_back_into_reading : Kind::put_back;
            if (run_all(who, changed,
                        [&](Script& script, std::size_t r) { return script.put_back(tokens[r]); })) {
                emit({kind, who, node, tokens, vanished}, changed);
            }
        });
    }

    void lose_counter(int node) const {
        State next = s_;
        Resource& resource = next.nodes[index(node)].resources[0];
        if (resource.owner == the_readers) {
            const Step step{Kind::lose_counter, nobody, node, {resource.counter}};
            resource.counter = 0;
            next.has_lost_counter = 1;
            emit(step, next);
        }
    }

    // ---- what the clients do -------------------------------------------------------------------

    // Clients of the same kind are interchangeable, so they begin in name order, unless another client
    // depends on one of them.
    [[nodiscard]] bool may_begin(int who) const {
        for (int earlier = 0; earlier < who; ++earlier) {
            const auto depends = [&](const Client& c) {
                return c.start != Start::acquire && (c.from == earlier || c.from == who);
            };
            if (at(earlier).phase == idle && client(earlier) == client(who) &&
                std::none_of(m_.clients.begin(), m_.clients.end(), depends)) {
                return false;
            }
        }
        return client(who).start == Start::acquire || at(client(who).from).phase == completed;
    }

    void begin(int who) const {
        State next = s_;
        next.acquisitions[index(who)].phase = acquiring;
        next.acquisitions[index(who)].earlier = largest_rivals(who);
        emit({.kind = Kind::begin, .who = who, .client = client(who)}, next);
    }

    // Decides on any set of grants that is a quorum.
    void decide(int who) const {
        int granted = 0;
        for (int node = 0; node < m_.nodes; ++node) {
            granted |= link(who, node).vote != Numbers{} ? only(node) : 0;
        }
        for (int heard = granted; heard != 0; heard = (heard - 1) & granted) {
            if (std::popcount(static_cast<unsigned>(heard)) >= m_.quorum) decide_on(who, heard);
        }
    }

    // If a quorum granted the same value for each resource, these are the tokens. The quorums may differ.
    // Otherwise the client commits the largest values; an adopter adds one to each.
    void decide_on(int who, int heard) const {
        Numbers agreed{};
        Numbers largest{};
        bool agrees = true;
        for (int r = 0; r < resources_max; ++r) {
            if (!has(resources_of(who), r)) continue;
            for (int node = 0; node < m_.nodes; ++node) {
                const int value = has(heard, node) ? link(who, node).vote[index(r)] : 0;
                largest[index(r)] = std::max(largest[index(r)], value + (adopts(who) ? 1 : 0));
                if (count_votes(who, heard, r, value) >= m_.quorum) agreed[index(r)] = value;
            }
            if (m_.flaw == Flaw::no_second_round || (m_.flaw == Flaw::agrees_on_first_resource && r > 0)) {
                agreed[index(r)] = largest[index(r)];
            }
            agrees = agrees && agreed[index(r)] != 0;
        }
        State next = s_;
        Acquisition& a = next.acquisitions[index(who)];
        a.phase = committing;
        a.tokens = agrees ? agreed : largest;
        for (Node& node : next.nodes) {
            Link& reply = node.links[index(who)];
            reply.committed = reply.vote == a.tokens ? 1 : 0;
            reply.vote = {};
        }
        if (agrees) {
            emit_completed({Kind::agree, who, nobody, a.tokens}, next);
        } else {
            emit({Kind::choose, who, nobody, a.tokens}, next);
        }
    }

    void complete(int who) const {
        if (count(who, &Link::committed) >= m_.quorum) {
            emit_completed({Kind::complete, who, nobody, at(who).tokens}, s_);
        }
    }

    void begin_late_extend(int who) const {
        const Numbers rivals = largest_rivals(who);
        const Numbers& tokens = at(who).tokens;
        if (at(who).too_late == 0 && (rivals[0] > tokens[0] || rivals[1] > tokens[1])) {
            State next = s_;
            next.acquisitions[index(who)].too_late = 1;
            emit({Kind::begin_late_extend, who, nobody, tokens}, next);
        }
    }

    // ---- the claims; extend() checks `not_overtaken` too ----------------------------------------------

    // Two locks are rivals for a resource if both have it and at least one writes it.
    [[nodiscard]] bool is_rival(int who, int other, int r) const {
        return who != other && has(resources_of(who) & resources_of(other), r) &&
               (writes(other, r) || (writes(who, r) && m_.protects_readers));
    }

    [[nodiscard]] Numbers largest_rivals(int who) const {
        Numbers largest{};
        for (int other = 0; other < m_.size(); ++other) {
            for (int r = 0; r < resources_max && at(other).phase == completed; ++r) {
                if (!is_rival(who, other, r)) continue;
                largest[index(r)] = std::max(largest[index(r)], at(other).tokens[index(r)]);
            }
        }
        return largest;
    }

    void emit_completed(Step step, State next) const {
        Acquisition& a = next.acquisitions[index(step.who)];
        a.phase = completed;
        for (int r = 0; r < resources_max && step.broken == Broken::nothing; ++r) {
            if (has(resources_of(step.who), r)) step.broken = judge_token(next, step.who, r);
        }
        a.earlier = {};
        for (Node& node : next.nodes) {
            Link& reply = node.links[index(step.who)];
            const bool inside = has(node.resources[0].inside, token_of(step.who));
            reply.intact = m_.checks_refusals && inside ? reply.committed : 0;
            reply.committed = 0;
        }
        emit(step, next);
    }

    // Checks `unique`, `ordered` and `atomic_share` for a new token. For a token that share() keeps, it
    // checks `not_overtaken`.
    [[nodiscard]] Broken judge_token(const State& next, int who, int r) const {
        const int token = next.acquisitions[index(who)].tokens[index(r)];
        const int earlier = at(who).earlier[index(r)];
        if (keeps_token(who, r)) return token < earlier ? Broken::extended_too_late : Broken::nothing;
        for (int other = 0; other < m_.size(); ++other) {
            const bool are_rivals = is_rival(who, other, r) && is_rival(other, who, r);
            if (are_rivals && at(other).phase == completed && at(other).tokens[index(r)] == token) {
                return Broken::same_token;
            }
        }
        if (token <= earlier) return Broken::order;
        return has_writer_between(next, r) ? Broken::writer_between : Broken::nothing;
    }

    [[nodiscard]] bool has_writer_between(const State& next, int r) const {
        const auto token = [&](int who) {
            const Acquisition& a = next.acquisitions[index(who)];
            return a.phase == completed ? a.tokens[index(r)] : 0;
        };
        for (int who = 0; who < m_.size(); ++who) {
            for (int other = 0; other < m_.size() && shares(who); ++other) {
                if (writes(other, r) && token(client(who).from) < token(other) && token(other) < token(who)) {
                    return true;
                }
            }
        }
        return false;
    }

    // Claim `reader_extends`: each node on which a reader is intact would say yes to its extend.
    [[nodiscard]] bool refuses_a_reader(const State& next) const {
        for (int who = 0; who < m_.size(); ++who) {
            for (int node = 0; node < m_.nodes; ++node) {
                Node copy = next.nodes[index(node)];
                if (copy.links[index(who)].intact != 0 &&
                    !run_extend(who, copy, next.acquisitions[index(who)].tokens)) {
                    return true;
                }
            }
        }
        return false;
    }

    // ---- small helpers -------------------------------------------------------------------------

    [[nodiscard]] const Client& client(int who) const { return m_.clients[index(who)]; }
    [[nodiscard]] const Acquisition& at(int who) const { return s_.acquisitions[index(who)]; }
    [[nodiscard]] const Node& at_node(int node) const { return s_.nodes[index(node)]; }
    [[nodiscard]] const Link& link(int who, int node) const { return at_node(node).links[index(who)]; }
    [[nodiscard]] int resources_of(int who) const { return client(who).writes | client(who).reads; }
    [[nodiscard]] bool writes(int who, int r) const { return has(client(who).writes, r); }
    [[nodiscard]] bool adopts(int who) const { return client(who).start == Start::adopt; }
    [[nodiscard]] bool shares(int who) const { return client(who).start == Start::share; }
    [[nodiscard]] bool keeps_token(int who, int r) const {
        return shares(who) && !writes(client(who).from, r);
    }

    [[nodiscard]] int token_of(int who) const {
        while (client(who).start != Start::acquire) who = client(who).from;
        return who;
    }

    [[nodiscard]] int count(int who, int Link::* flag) const {
        int sum = 0;
        for (int node = 0; node < m_.nodes; ++node) sum += link(who, node).*flag;
        return sum;
    }

    [[nodiscard]] int count_votes(int who, int heard, int r, int value) const {
        int same = 0;
        for (int node = 0; node < m_.nodes; ++node) {
            same += has(heard, node) && link(who, node).vote[index(r)] == value ? 1 : 0;
        }
        return same;
    }

    // Emits a step that changes one node only. A step that changes nothing needs no visit, except for a
    // violation.
    void emit(const Step& step, const Node& changed) const {
        if (changed == at_node(step.node) && step.broken == Broken::nothing) return;
        State next = s_;
        next.nodes[index(step.node)] = changed;
        emit(step, next);
    }

    void emit(Step step, const State& next) const {
        if (m_.checks_refusals && step.broken == Broken::nothing && refuses_a_reader(next)) {
            step.broken = Broken::reader_refused;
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

}  // namespace model::readers
