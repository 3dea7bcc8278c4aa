// SPDX-License-Identifier: Apache-2.0
// Two writers on nodes that forget, with the quarantine, doubt and the reclaim, as a transition system with
// time. It checks the claims `exclusion` and `gets_back`. A client holds the lock while it is told so.
//
//  - A node may lose its data at any time and any number of times, which begins its pause. With snapshots, it
//    then has any key, for any time. The mark is not modelled: each yes shows the true time since the loss.
//  - A request reaches any of the nodes, and its client may read the replies any time later. An extension may
//    run late too. An acquire or an adoption runs at most `patience` ticks late.
//  - An attempt in a pause leaves its key and raises the counter, although its yes does not count.
//  - A client may end at any time. Its keys then have an *old token*, which may be released or adopted.
//  - A valid lease may be restored on any node without a key. That stands for reclaims and repairs.
//  - A counter is only above a client's ceiling or not. It may block a restore, but never an extension.
#pragma once

#include <algorithm>
#include <array>
#include <compare>
#include <string>

#include "common.hpp"

namespace model::forgetting {

constexpr int clients = 2;
constexpr int old_token = clients;  // the other tokens are the clients' numbers
constexpr int quarantine = 2;       // in ticks
constexpr int ttl_max = 3;

// Says what a wrong variant does differently.
enum class Flaw {
    none,
    no_pause,
    pause_is_own_ttl,
    no_doubt,
    doubt_ends,
    trust_counts_from_reply,
    adoption_ignores_pause,
    counts_yes_after_pause,
    counter_decides,
    newcomer_always_counts,
};

struct Model {
    int nodes = 1;
    std::array<int, clients> ttls{ttl_max, ttl_max};
    int extenders = clients;  // so many clients extend and restore
    bool has_snapshots = true;
    bool has_adoptions = true;
    bool has_counters = true;
    int patience = 0;
    Flaw flaw = Flaw::none;

    [[nodiscard]] int quorum() const { return nodes / 2 + 1; }
};

// Every time is a number of ticks from now.
struct Node {
    int end = 0;  // when the key expires; 0 if there is none
    int token = 0;
    int pause = 0;
    int above = 0;  // the set of clients whose ceiling is below the counter
    int kept = 0;   // the set of clients whose last quorum it was part of
    // For each client's round: 0 without a yes, 1 if the yes counts, and more if it will count in time.
    std::array<int, clients> yes{};

    [[nodiscard]] bool has_key(int wanted) const { return end != 0 && token == wanted; }
    auto operator<=>(const Node&) const = default;
};

// A holder is told that it owns the lock while both times last.
struct Lease {
    int validity = 0;
    int trust = 0;  // the time until doubt
};

enum Request : int { no_request, acquire, adopt, extend };

struct Round {
    int request = no_request;
    int is_open = 0;  // its requests may still run
    Lease gives;
};

struct Client {
    Lease lease;
    Round round;

    [[nodiscard]] bool owns() const { return lease.validity != 0 && lease.trust != 0; }
    [[nodiscard]] bool is_idle() const { return lease.validity == 0 && round.request == no_request; }
};

struct State {
    std::array<Node, nodes_max> nodes{};
    std::array<Client, forgetting::clients> clients{};
};

enum class Kind {
    tick,
    forget,
    load_snapshot,
    begin,
    yes,
    yes_in_pause,
    acquired,
    adopted,
    extended,
    extended_in_doubt,
    restore,
    lift,
    give_up,
    end,
    release,
};

struct Step {
    Kind kind{};
    int client = nobody;  // or a token
    int node = nobody;
    int ticks = 0;
    int request = no_request;
    Broken broken = Broken::nothing;
};

[[nodiscard]] inline std::string in_words(const Step& step) {
    constexpr std::array requests{"", "an acquire", "an adoption", "an extension"};
    const std::string client = name_of(step.client);
    const std::string node = name_of_node(step.node);
    const std::string ttl = " with ttl " + std::to_string(step.ticks);
    const std::string key = step.client == old_token ? "an old token's key" : client + "'s key";
    switch (step.kind) {
        case Kind::tick: return "a tick passes";
        case Kind::forget: return node + " loses its data";
        case Kind::load_snapshot: return node + " loads a snapshot that has " + key + ttl;
        case Kind::begin: return client + " sends " + requests[index(step.request)] + ttl;
        case Kind::yes: return node + " says yes to " + client;
        case Kind::yes_in_pause: return node + " says yes to " + client + " in its pause";
        case Kind::acquired:
        case Kind::adopted:
        case Kind::extended: return client + " has a quorum";
        case Kind::extended_in_doubt: return client + " has a quorum after its doubt has begun";
        case Kind::restore: return client + " restores its key on " + node;
        case Kind::lift: return client + " lifts its ceiling, and restores its key on " + node;
        case Kind::give_up: return client + " reclaims on all nodes, and no quorum says yes";
        case Kind::end: return client + " ends";
        case Kind::release: return node + " runs an old token's release";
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
        for (int c = 0; c < clients; ++c) {
            begin_rounds(c);
            complete(c);
            give_up(c);
            if (!client(c).is_idle()) end(c);
        }
        for (int n = 0; n < m_.nodes; ++n) {
            forget(n);
            release(n);
            for (int c = 0; c < clients; ++c) {
                answer(n, c);
                restore(n, c);
            }
        }
    }

   private:
    [[nodiscard]] const Client& client(int c) const { return s_.clients[index(c)]; }
    [[nodiscard]] bool may_extend(int c) const { return c < m_.extenders && client(c).lease.validity != 0; }

    // ---- what the nodes do ---------------------------------------------------------------------

    void forget(int n) const {
        State next = s_;
        Node& node = next.nodes[index(n)];
        node = {.pause = quarantine, .kept = node.kept, .yes = node.yes};
        emit({Kind::forget, nobody, n}, next);
        for (node.token = 0; node.token <= old_token && m_.has_snapshots; ++node.token) {
            for (node.end = 1; node.end <= ttl_max; ++node.end)
                emit({Kind::load_snapshot, node.token, n, node.end}, next);
        }
    }

    void release(int n) const {
        if (!s_.nodes[index(n)].has_key(old_token)) return;
        State next = s_;
        next.nodes[index(n)].end = 0;
        emit({Kind::release, nobody, n}, next);
    }

    void answer(int n, int c) const {
        const Round& round = client(c).round;
        State next = s_;
        Node& node = next.nodes[index(n)];
        const bool fits =
            round.request == acquire ? node.end == 0 : node.has_key(round.request == adopt ? old_token : c);
        if (round.is_open == 0 || !fits) return;
        node.token = c;
        node.end = std::max(node.end, round.gives.validity);
        if (round.request != extend && m_.has_counters) node.above = only(1 - c);
        const int wait = round.request == extend ? 0 : pause_for(node, c);
        const bool counts = round.request == extend ? !may_owe_rival(node, c)
                                                    : wait == 0 || m_.flaw == Flaw::counts_yes_after_pause;
        if (counts) node.yes[index(c)] = 1 + wait;
        emit({node.pause != 0 && round.request != extend ? Kind::yes_in_pause : Kind::yes, c, n}, next);
    }

    // The rule: returns how much longer the node must have forgotten nothing, for its yes to count.
    [[nodiscard]] int pause_for(const Node& node, int c) const {
        if (m_.flaw == Flaw::no_pause) return 0;
        if (m_.flaw == Flaw::adoption_ignores_pause && client(c).round.request == adopt) return 0;
        if (m_.flaw == Flaw::pause_is_own_ttl)
            return std::max(node.pause - quarantine + m_.ttls[index(c)], 0);
        return node.pause;
    }

    // Returns true if the node may have forgotten its yes to an attempt that can outlast the lease.
    [[nodiscard]] bool may_owe_rival(const Node& node, int c) const {
        if (m_.flaw == Flaw::newcomer_always_counts || m_.nodes == 1 || has(node.kept, c)) return false;
        return node.pause != 0 && quarantine - node.pause + client(c).lease.validity <= m_.patience;
    }

    // A restore never overwrites a key. In a pause, a counter that is in the way lifts the ceiling.
    [[nodiscard]] bool accepts_restore(const Node& node, int c) const {
        const bool lifts = node.pause != 0 && m_.flaw != Flaw::counter_decides;
        return node.end == 0 && (!has(node.above, c) || lifts);
    }

    void restore(int n, int c) const {
        State next = s_;
        Node& node = next.nodes[index(n)];
        if (!may_extend(c) || !accepts_restore(node, c)) return;
        const Kind kind = has(node.above, c) ? Kind::lift : Kind::restore;
        node.token = c;
        node.end = client(c).lease.validity;
        node.above &= ~only(c);
        emit({kind, c, n}, next);
    }

    // ---- what the clients do -------------------------------------------------------------------

    // An extension for the remaining validity is a look. A holder may abandon a round for a new one.
    void begin_rounds(int c) const {
        const int ttl = m_.ttls[index(c)];
        if (client(c).is_idle()) begin(c, acquire, ttl);
        if (client(c).is_idle() && m_.has_adoptions) begin(c, adopt, ttl);
        if (!may_extend(c)) return;
        begin(c, extend, ttl);
        begin(c, extend, client(c).lease.validity);
    }

    void begin(int c, Request request, int ttl) const {
        State next = s_;
        end_round(next, c);
        next.clients[index(c)].round = {request, 1, {ttl, quarantine}};
        emit({Kind::begin, c, nobody, ttl, request}, next);
    }

    void complete(int c) const {
        const auto counts = [&](const Node& node) { return node.yes[index(c)] == 1; };
        if (std::ranges::count_if(s_.nodes, counts) < m_.quorum()) return;
        const Round& round = client(c).round;
        const bool is_in_doubt = round.request == extend && !client(c).owns();
        State next = s_;
        Lease& lease = next.clients[index(c)].lease;
        lease = round.gives;
        if (m_.flaw == Flaw::trust_counts_from_reply) lease.trust = quarantine;
        if (is_in_doubt && m_.flaw != Flaw::doubt_ends) lease.trust = 0;
        for (Node& node : next.nodes) {
            node.kept &= ~only(c);
            if (counts(node) && m_.nodes > 1 && m_.patience > 0 && c < m_.extenders) node.kept |= only(c);
        }
        end_round(next, c);
        constexpr std::array kinds{Kind::tick, Kind::acquired, Kind::adopted, Kind::extended};
        emit({is_in_doubt ? Kind::extended_in_doubt : kinds[index(round.request)], c}, next);
    }

    // Checks `gets_back`: a whole reclaim, with nothing in between, must find a quorum if one is left.
    void give_up(int c) const {
        const auto is_left = [&](const Node& node) {
            return node.has_key(c) || (node.end == 0 && node.pause != 0);
        };
        const auto says_yes = [&](const Node& node) {
            return node.has_key(c) || (node.pause != 0 && accepts_restore(node, c));
        };
        if (client(c).owns() && std::ranges::count_if(s_.nodes, is_left) >= m_.quorum() &&
            std::ranges::count_if(s_.nodes, says_yes) < m_.quorum())
            emit({.kind = Kind::give_up, .client = c, .broken = Broken::robbed}, s_);
    }

    // An unlock, an undo or a hand-over.
    void end(int c) const {
        State next = s_;
        next.clients[index(c)].lease = {};
        end_round(next, c);
        emit({Kind::end, c}, next);
    }

    static void end_round(State& next, int c) {
        next.clients[index(c)].round = {};
        for (Node& node : next.nodes) node.yes[index(c)] = 0;
    }

    // ---- time, and the claim -------------------------------------------------------------------

    static void count_down(int& ticks, int least = 0) { ticks -= ticks > least ? 1 : 0; }

    void count_down(Lease& lease) const {
        count_down(lease.validity);
        if (m_.flaw != Flaw::no_doubt) count_down(lease.trust);
        if (lease.validity == 0) lease = {};
    }

    void tick() const {
        State next = s_;
        for (Node& node : next.nodes) {
            count_down(node.end);
            count_down(node.pause);
            for (int& yes : node.yes) count_down(yes, 1);
        }
        for (int c = 0; c < clients; ++c) {
            auto& [lease, round] = next.clients[index(c)];
            count_down(lease);
            count_down(round.gives);
            const bool is_late = m_.ttls[index(c)] - round.gives.validity > m_.patience;
            if (round.request != extend && is_late) round.is_open = 0;
            if ((round.request == extend ? lease : round.gives).validity == 0) end_round(next, c);
        }
        emit({Kind::tick}, next);
    }

    void emit(Step step, State next) const {
        for (Node& node : next.nodes) {
            for (int c = 0; c < clients; ++c) {
                if (!next.clients[index(c)].is_idle()) continue;
                if (node.token == c) node.token = old_token;
                node.above &= ~only(c);  // its next ceiling is a new one
                node.kept &= ~only(c);
            }
            if (node.end == 0) node.token = 0;  // so that there are fewer states
        }
        if (std::ranges::all_of(next.clients, &Client::owns)) step.broken = Broken::not_exclusive;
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
    for (int n = 0; n < model.nodes; ++n) {
        Node& node = state.nodes[index(n)];
        for (int* field : {&node.end, &node.token, &node.pause, &node.above, &node.kept}) use(*field, 2, 0);
        for (int& yes : node.yes) use(yes, 2, 0);
    }
    for (auto& [lease, round] : state.clients) {
        for (int* time : {&lease.validity, &lease.trust, &round.gives.validity, &round.gives.trust})
            use(*time, 2, 0);
        use(round.request, 2, 0);
        use(round.is_open, 1, 0);
    }
}

}  // namespace model::forgetting
