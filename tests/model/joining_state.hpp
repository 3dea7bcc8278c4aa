// SPDX-License-Identifier: Apache-2.0
// The settings, states and steps of the model of a joined lease. joining.hpp has its rules.
#pragma once

#include <array>
#include <compare>
#include <string>

#include "common.hpp"

namespace model::joining {

constexpr int holders_max = 4;

enum Token : int { shared_token, fresh_token };
constexpr int tokens = 2;

// Says what a wrong variant does differently.
enum class Flaw {
    none,
    first_to_leave_releases,
    joins_after_release,
    joins_with_full_ttl,
    extend_lowers_end,
    hands_over_shared_token,
    extend_counts_plain_token,
};

struct Model {
    int nodes = 3;
    int threads = 2;         // the first acquires, and the others may join
    int ttl_max = 2;         // in ticks, 3 at most; each request has any ttl from 1 to this
    bool hand_over = false;  // if true, one thread may hand the lease to a holder in another process
    bool share = false;      // if true, the first thread acquires as a writer and calls share()
    Flaw flaw = Flaw::none;

    [[nodiscard]] int quorum() const { return nodes / 2 + 1; }
    [[nodiscard]] int holders() const { return threads + (hand_over ? 1 : 0); }
};

// Every time is a number of ticks from now, so that the model needs no last tick.
struct Node {
    std::array<int, tokens> end{};  // when each token expires; 0 if the node does not have it
    int plain = 0;                  // the key is still the writer's plain token, and not a reading
    int yes = 0;                    // the set of holders whose current round this node has confirmed

    auto operator<=>(const Node&) const = default;
};

enum Phase : int { idle, acquiring, writing, sharing, reading, handing_over, gone };

struct Holder {
    int phase = idle;
    int validity = 0;
    int ttl = 0;    // the ttl in the requests of its current round
    int round = 0;  // the validity that this round gives if it succeeds; 0 if there is no round

    bool operator==(const Holder&) const = default;
};

struct State {
    std::array<Node, nodes_max> nodes{};
    std::array<Holder, holders_max> holders{};
    int joinable = 0;                     // the validity of the acquire; 0 once the release was sent
    std::array<int, tokens> ttls_sent{};  // the set of ttls in a reader's requests so far
    int share_sent = 0;
    int released = 0;  // the set of tokens whose release was sent

    bool operator==(const State&) const = default;
};

enum class Kind {
    tick,
    begin_acquire,
    begin_share,
    begin_extend,
    begin_hand_over,
    confirm,
    complete,
    hand_over,
    join,
    leave,
    leave_last,
    late_read,
    late_write,
    late_share,
    release,
};

struct Step {
    Kind kind{};
    int who = nobody;
    int node = nobody;
    int ticks = 0;
    int token = shared_token;
    Broken broken = Broken::nothing;
};

[[nodiscard]] inline std::string in_words(const Step& step) {
    const std::string who = name_of(step.who);
    const std::string node = name_of_node(step.node);
    const std::string ticks = std::to_string(step.ticks);
    const std::string token = step.token == shared_token ? "the shared token" : "the fresh token";
    switch (step.kind) {
        case Kind::tick: return "a tick passes";
        case Kind::begin_acquire: return who + " begins to acquire with ttl " + ticks;
        case Kind::begin_share: return who + " calls share()";
        case Kind::begin_extend: return who + " begins to extend with ttl " + ticks;
        case Kind::begin_hand_over: return who + " begins to put back a fresh token with ttl " + ticks;
        case Kind::confirm:
            return node + " says yes to " + who + "; " + token + " has ttl " + ticks + " there";
        case Kind::complete: return who + " has a quorum, and validity " + ticks;
        case Kind::hand_over: return who + " hands " + token + " to another process, with validity " + ticks;
        case Kind::join: return who + " joins with validity " + ticks;
        case Kind::leave: return who + " leaves";
        case Kind::leave_last: return who + " leaves and sends the release of " + token;
        case Kind::late_read: return node + " runs a late request for " + token + " with ttl " + ticks;
        case Kind::late_write: return node + " runs a late request of the writer";
        case Kind::late_share: return node + " runs a late share";
        case Kind::release: return node + " runs the release of " + token;
    }
    return "?";
}

inline State initial_state(const Model&) { return {}; }

// Calls use(field, bits, least) for every number in a state.
template <class Use>
void for_each_field(const Model& model, State& state, Use&& use) {
    constexpr int ticks = 2;
    for (int n = 0; n < model.nodes; ++n) {
        Node& node = state.nodes[index(n)];
        for (int& end : node.end) use(end, ticks, 0);
        use(node.plain, 1, 0);
        use(node.yes, model.holders(), 0);
    }
    for (int who = 0; who < model.holders(); ++who) {
        Holder& holder = state.holders[index(who)];
        use(holder.phase, 3, 0);
        use(holder.validity, ticks, 0);
        use(holder.ttl, ticks, 0);
        use(holder.round, ticks, 0);
    }
    use(state.joinable, ticks, 0);
    for (int& ttls : state.ttls_sent) use(ttls, model.ttl_max + 1, 0);
    use(state.share_sent, 1, 0);
    use(state.released, tokens, 0);
}

}  // namespace model::joining
