// SPDX-License-Identifier: Apache-2.0
// A writer that asks again after a connection has died, as a transition system with time. It checks claim
// `on_quorum`. Time and other clients are as in joining.hpp, which covers readers.
//
//  - Once sent, an acquire, a release and an extension that does not shorten may run at any time and any
//    number of times, without a reply. So sending again needs no step: the copy whose reply counts is
//    `confirm`, and the other one is a stray.
//  - A failed attempt is undone, and the next one has a new token. The undo may run late, or never.
//  - A put-back does the same as a stray acquire or a stray extension.
//  - A shortening extension cannot run after its node has confirmed it or a later request. That needs the
//    order of one connection, and that a new connection kills the old one. This model has no counters;
//    keeping.hpp shows that a lease with fencing needs neither.
#pragma once

#include <algorithm>
#include <array>
#include <compare>
#include <string>

#include "common.hpp"

namespace model::repeating {

constexpr int tokens = 2;
constexpr int ttl_max = 3;  // in ticks

// Says what a wrong variant does differently.
enum class Flaw {
    none,
    repeats_shortening,
    extend_lowers_end,
    counts_from_second_send,
    accepts_own_key,
    reuses_token,
};

struct Model {
    int nodes = 3;
    bool shortens = false;
    bool shortens_late = false;  // an unanswered shortening extension may run after later requests
    Flaw flaw = Flaw::none;

    [[nodiscard]] int quorum() const { return nodes / 2 + 1; }
};

// Every time is a number of ticks from now.
struct Node {
    int end = 0;  // when the key expires; 0 if there is none
    int token = 0;
    int yes = 0;           // it has confirmed the current round
    int unanswered = 0;    // the set of ttls of the shortening extensions that are on their way
    int first_copies = 0;  // the same for those that were sent again

    [[nodiscard]] bool has_key(int wanted) const { return end != 0 && token == wanted; }
    auto operator<=>(const Node&) const = default;
};

enum Request : int { no_request, acquire, extend, shorten };

struct Round {
    int request = no_request;
    int ttl = 0;
    int validity = 0;  // what the round gives if it succeeds
};

struct State {
    std::array<Node, nodes_max> nodes{};
    Round round;
    int token = 0;
    int validity = 0;
    std::array<int, tokens> ttls_sent{};  // the set of ttls in each token's requests so far
    int extended = 0;                     // the set of tokens for which an extension was sent
    int released = 0;                     // the set of tokens whose release or undo was sent
};

enum class Kind {
    tick,
    begin,
    restart,
    confirm,
    complete,
    complete_second_attempt,
    end,
    stray_acquire,
    stray_extend,
    stray_shorten,
    release,
};

struct Step {
    Kind kind{};
    int node = nobody;
    int ticks = 0;
    int request = no_request;
    Broken broken = Broken::nothing;
};

[[nodiscard]] inline std::string in_words(const Step& step) {
    constexpr std::array requests{"", "an acquire", "an extension", "a shortening extension"};
    const std::string node = name_of_node(step.node);
    const std::string ticks = std::to_string(step.ticks);
    const std::string request = requests[index(step.request)] + (" with ttl " + ticks);
    switch (step.kind) {
        case Kind::tick: return "a tick passes";
        case Kind::begin: return "A sends " + request;
        case Kind::restart: return "A sends its request again, and counts the validity from now";
        case Kind::confirm: return node + " says yes; the key has ttl " + ticks + " there";
        case Kind::complete:
        case Kind::complete_second_attempt: return "A has a quorum, and validity " + ticks;
        case Kind::end: return "A ends its attempt and sends the release";
        case Kind::stray_acquire:
        case Kind::stray_extend:
        case Kind::stray_shorten: return node + " runs " + request + " from a dead connection";
        case Kind::release: return node + " runs the release";
    }
    return "?";
}

// Calls visit(step, next state) for every step that can be taken from a state.
template <class Visit>
class Steps {
   public:
    Steps(const Model& model, const State& state, Visit& visit) : m_{model}, s_{state}, visit_{visit} {}

    void all() const {
        tick();
        for (int ttl = 1; ttl <= ttl_max; ++ttl) begin_rounds(ttl);
        if (has_begun()) end();
        restart();
        complete();
        for (int node = 0; node < m_.nodes; ++node) {
            if (s_.round.request != no_request) confirm(node);
            for (int token = 0; token < tokens; ++token) strays(node, token);
        }
    }

   private:
    // ---- what the nodes do ---------------------------------------------------------------------

    // The scripts. Returns false if the node refuses.
    bool run(Node& node, int request, int token, int ttl) const {
        if (request == acquire && node.end != 0)
            return m_.flaw == Flaw::accepts_own_key && node.has_key(token);
        if (request != acquire && !node.has_key(token)) return false;
        node.token = token;
        node.end = request == shorten || m_.flaw == Flaw::extend_lowers_end ? ttl : std::max(node.end, ttl);
        return true;
    }

    void confirm(int n) const {
        State next = s_;
        Node& node = next.nodes[index(n)];
        if (node.yes != 0 || !run(node, s_.round.request, s_.token, s_.round.ttl)) return;
        node.yes = 1;
        const int answered = s_.round.request == shorten ? only(s_.round.ttl) : 0;
        node.unanswered = m_.shortens_late ? node.unanswered & ~answered : 0;
        if (m_.flaw == Flaw::repeats_shortening) node.first_copies |= answered;
        emit({Kind::confirm, n, node.end}, next);
    }

    void strays(int n, int token) const {
        const auto stray = [&](Kind kind, Request request, int ttls) {
            for (int ttl = 1; ttl <= ttl_max; ++ttl) {
                State next = s_;
                if (has(ttls, ttl) && run(next.nodes[index(n)], request, token, ttl))
                    emit({kind, n, ttl, request}, next);
            }
        };
        const Node& node = s_.nodes[index(n)];
        stray(Kind::stray_acquire, acquire, s_.ttls_sent[index(token)]);
        if (has(s_.extended, token)) stray(Kind::stray_extend, extend, s_.ttls_sent[index(token)]);
        if (token == s_.token) stray(Kind::stray_shorten, shorten, node.unanswered | node.first_copies);
        if (has(s_.released, token) && node.has_key(token)) {
            State next = s_;
            next.nodes[index(n)].end = 0;
            emit({Kind::release, n}, next);
        }
    }

    // ---- what the writer does ------------------------------------------------------------------

    [[nodiscard]] bool has_begun() const { return s_.token < tokens && s_.ttls_sent[index(s_.token)] != 0; }

    // The writer may abandon an extension for a new one.
    void begin_rounds(int ttl) const {
        if (s_.token < tokens && !has_begun()) begin(acquire, ttl);
        if (s_.validity != 0 && ttl >= s_.validity) begin(extend, ttl);
        if (m_.shortens && ttl <= s_.validity) begin(shorten, ttl);
    }

    void begin(Request request, int ttl) const {
        State next = s_;
        end_round(next);
        next.round = {request, ttl, ttl};
        next.validity = std::min(s_.validity, ttl);
        next.ttls_sent[index(s_.token)] |= only(ttl);
        if (request == extend) next.extended |= only(s_.token);
        for (int n = 0; n < m_.nodes && request == shorten; ++n) next.nodes[index(n)].unanswered |= only(ttl);
        emit({Kind::begin, nobody, ttl, request}, next);
    }

    // Only wrong variants take this step. The acquire asks all nodes again; the extension keeps its votes.
    void restart() const {
        State next = s_;
        if (m_.flaw == Flaw::accepts_own_key && s_.round.request == acquire) {
            for (Node& node : next.nodes) node.yes = 0;
        } else if (m_.flaw != Flaw::counts_from_second_send || s_.round.request != extend) {
            return;
        }
        next.round.validity = s_.round.ttl;
        emit({Kind::restart}, next);
    }

    void complete() const {
        if (std::ranges::count(s_.nodes, 1, &Node::yes) < m_.quorum()) return;
        State next = s_;
        next.validity = s_.round.validity;
        end_round(next);
        emit({s_.token == 0 ? Kind::complete : Kind::complete_second_attempt, nobody, next.validity}, next);
    }

    // An unlock or an undo. From here on, the release stands for the token's shortening extensions.
    void end() const {
        State next = s_;
        end_round(next);
        next.validity = 0;
        next.released |= only(s_.token);
        for (Node& node : next.nodes) node.unanswered = node.first_copies = 0;
        if (m_.flaw == Flaw::reuses_token) {
            next.ttls_sent = {};
        } else {
            ++next.token;
        }
        emit({Kind::end}, next);
    }

    static void end_round(State& next) {
        next.round = {};
        for (Node& node : next.nodes) node.yes = 0;
    }

    // ---- time, and the claim -------------------------------------------------------------------

    void tick() const {
        State next = s_;
        const auto count_down = [](int& ticks) { ticks = std::max(ticks - 1, 0); };
        for (Node& node : next.nodes) count_down(node.end);
        count_down(next.validity);
        count_down(next.round.validity);
        if (next.round.validity == 0) end_round(next);
        emit({Kind::tick}, next);
    }

    void emit(Step step, State next) const {
        int keys = 0;
        for (Node& node : next.nodes) {
            if (node.end == 0) node.token = 0;  // so that there are fewer states
            keys += node.has_key(next.token) ? 1 : 0;
        }
        if (next.validity != 0 && keys < m_.quorum()) step.broken = Broken::unprotected;
        visit_(step, next);
    }

    const Model& m_;
    const State& s_;
    Visit& visit_;
};

inline State initial_state(const Model&) { return {}; }

template <class Visit>
void for_each_step(const Model& model, const State& state, Visit&& visit) {
    Steps<Visit>{model, state, visit}.all();
}

// Calls use(field, bits, least) for every number in a state.
template <class Use>
void for_each_field(const Model& model, State& state, Use&& use) {
    constexpr int ticks = 2;
    for (int n = 0; n < model.nodes; ++n) {
        Node& node = state.nodes[index(n)];
        use(node.end, ticks, 0);
        for (int* flag : {&node.token, &node.yes}) use(*flag, 1, 0);
        for (int* ttls : {&node.unanswered, &node.first_copies}) use(*ttls, ttl_max + 1, 0);
    }
    for (int* field : {&state.round.request, &state.token}) use(*field, 2, 0);
    for (int* time : {&state.round.ttl, &state.round.validity, &state.validity}) use(*time, ticks, 0);
    for (int& ttls : state.ttls_sent) use(ttls, ttl_max + 1, 0);
    for (int* set : {&state.extended, &state.released}) use(*set, tokens, 0);
}

}  // namespace model::repeating
