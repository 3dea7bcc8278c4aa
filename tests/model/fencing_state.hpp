// SPDX-License-Identifier: Apache-2.0
// The settings, states and steps of the model of exclusive locks' fencing tokens. fencing.hpp has its rules.
#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <string>

#include "common.hpp"

namespace model::fencing {

constexpr int acquisitions_max = 4;

// Says when the client accepts M, the largest value in a quorum of grants, as its token.
enum class Agreement {
    second_round,  // when a quorum of nodes has it: the algorithm
    one_node,      // a second round is sent, but one node that has M is enough
    none,          // at once: the maximum of the counters, without a second round
};

// Says which numbers belong to an acquisition that takes b numbers and was granted the value v.
enum class Blocks {
    end_with_value,      // (v - b, v], and v is at least counter + b: the algorithm
    begin_with_value,    // [v, v + b)
    by_counter_plus_one  // (v - b, v], but v is only above the counter
};

// Says what happens to a node that loses its data. Any one node may do so, once per run, at any moment.
enum class Forgetting {
    never,
    votes_at_once,
    restarts_above_all,     // its counter restarts above every number that exists
    reseeded_at_once,       // its counter is read from the other nodes; it votes at once
    sits_out,               // silent until earlier attempts have ended; counter missing
    sits_out_and_reseeded,  // like sits_out, then its counter is read from the other nodes
    clock,                  // counter missing; acquires propose a perfect clock's time
    clock_and_sits_out,
};

enum class PutBack { never, any_time, after_quorum };

// The model to explore. The defaults are the algorithm as implemented. A wrong variant changes one line.
struct Model {
    int nodes = 3;
    int acquisitions = 3;
    int quorum = nodes / 2 + 1;
    int proposal_max = 0;  // if 0, the counters alone determine the tokens
    int deliveries = 1;    // how often one acquire may arrive at one node
    int adopters = 0;      // how many acquisitions, from B on, adopt with A's token alone
    int block_max = 1;     // the most numbers that one acquisition may take
    Blocks blocks = Blocks::end_with_value;
    bool adopters_take_blocks = false;  // if false, each takes one number
    // If true, an extend writes the holder's own number, the first of its block. If false, it writes the last
    // one, which is also the one that it compares.
    bool extend_writes_number = false;
    bool extend = false;
    PutBack put_back = PutBack::never;
    Agreement agreement = Agreement::second_round;
    bool commit_checks_owner = true;
    bool commit_checks_counter = true;
    bool adopt_commits_above = true;  // if false, commits the largest grant, as an acquire does
    bool extend_checks_counter = true;
    bool put_back_checks_counter = true;
    bool put_back_needs_counter = false;  // if false, a missing counter is 0, as elsewhere
    Forgetting forgetting = Forgetting::never;
    bool away_from_acquires_only = false;  // a node that sits out still accepts extends and put-backs

    [[nodiscard]] bool sits_out() const {
        return forgetting == Forgetting::clock_and_sits_out || forgetting == Forgetting::sits_out ||
               forgetting == Forgetting::sits_out_and_reseeded;
    }
    [[nodiscard]] bool perfect_clock() const {
        return forgetting == Forgetting::clock || forgetting == Forgetting::clock_and_sits_out;
    }
};

// The history between one acquisition and one node.
struct Link {
    int acquires = 0;     // how often the acquire was delivered and granted
    int vote = 0;         // while acquiring: the granted value that the client may use, or 0
    int commit_sent = 0;  // the node granted less than M, so a commit may arrive
    int committed = 0;    // while committing: the node granted M, or said ok to the commit
    int yes = 0;          // the node said yes to an extend that began too late
    int put_back_sent = 0;
    int from_before = 0;  // the attempt was in progress when this node lost its data

    auto operator<=>(const Link&) const = default;
};

enum Presence : int { present, away, away_and_reseeded };

struct Node {
    int counter = 0;     // 0 means missing
    int owner = nobody;  // whose token the resource's key holds, or held until it vanished
    int presence = present;
    std::array<Link, acquisitions_max> links{};

    auto operator<=>(const Node&) const = default;
};

enum Phase : int { idle, acquiring, committing, failed, completed };

struct Acquisition {
    int phase = idle;
    int token = 0;     // M while committing, the fencing token once completed
    int floor = 0;     // the largest token that completed before this acquisition began
    int proposal = 0;  // with a perfect clock only
    int too_late = 0;  // an extend began after a larger token had completed
    int block = 1;     // how many numbers it takes
};

struct State {
    std::array<Node, nodes_max> nodes{};
    std::array<Acquisition, acquisitions_max> acquisitions{};
    int has_forgotten = 0;
};

enum class Kind {
    begin,
    grant,
    adopt,
    agree,
    choose,
    commit,
    complete,
    give_up,
    begin_late_extend,
    extend,
    send_put_back,
    put_back,
    forget,
    reseed,
    come_back,
};

struct Step {
    Kind kind{};
    int who = nobody;
    int node = nobody;
    int value = 0;
    int evicted = nobody;  // the owner whose key is found missing in this step
    Broken broken = Broken::nothing;
};

[[nodiscard]] inline std::string in_words(const Step& step) {
    const std::string who = name_of(step.who);
    const std::string node = name_of_node(step.node);
    const std::string value = std::to_string(step.value);
    const std::string gone =
        step.evicted == nobody ? "" : name_of(step.evicted) + "'s key vanishes from " + node + "; ";
    switch (step.kind) {
        case Kind::begin: return who + " begins" + (step.value > 1 ? ", for " + value + " numbers" : "");
        case Kind::grant: return gone + node + " grants " + who + " the value " + value;
        case Kind::adopt: return node + " grants " + who + ", who adopts, the value " + value;
        case Kind::agree: return who + " has what it needs and completes with token " + value;
        case Kind::choose: return who + " has no value from a quorum, and commits M = " + value;
        case Kind::commit: return node + " runs " + who + "'s commit, counter is now " + value;
        case Kind::complete: return who + " completes with token " + value;
        case Kind::give_up: return who + " gives up";
        case Kind::begin_late_extend: return who + " (token " + value + ") begins to extend";
        case Kind::extend: return node + " says yes to " + who + "'s extend, counter " + value;
        case Kind::send_put_back:
            return gone + who + " is extended by a quorum, finds its key absent on " + node +
                   " and sends a put-back";
        case Kind::put_back: return gone + node + " gets " + who + "'s key put back, counter is now " + value;
        case Kind::forget: return node + " forgets everything, counter is now " + value;
        case Kind::reseed: return node + " gets its counter from the others: " + value;
        case Kind::come_back: return node + " votes again";
    }
    return "?";
}

inline State initial_state(const Model&) { return {}; }

// Calls use(field, bits, least) for every number in a state. `bits` is 0 if this model never changes the
// field.
template <class Use>
void for_each_field(const Model& model, State& state, Use&& use) {
    const int number = model.block_max > 1 ? 5 : 4;
    const int commits = model.agreement != Agreement::none ? 1 : 0;
    const int extends = model.extend ? 1 : 0;
    const int forgets = model.forgetting != Forgetting::never ? 1 : 0;
    for (int n = 0; n < model.nodes; ++n) {
        Node& node = state.nodes[static_cast<std::size_t>(n)];
        use(node.counter, number, 0);
        use(node.owner, 3, nobody);
        use(node.presence, model.sits_out() ? 2 : 0, 0);
        for (int who = 0; who < model.acquisitions; ++who) {
            Link& link = node.links[static_cast<std::size_t>(who)];
            use(link.acquires, model.deliveries, 0);
            use(link.vote, number, 0);
            use(link.commit_sent, commits, 0);
            use(link.committed, commits, 0);
            use(link.yes, extends, 0);
            use(link.put_back_sent, model.put_back == PutBack::after_quorum ? 1 : 0, 0);
            use(link.from_before, model.sits_out() ? 1 : 0, 0);
        }
    }
    for (int who = 0; who < model.acquisitions; ++who) {
        Acquisition& a = state.acquisitions[static_cast<std::size_t>(who)];
        use(a.phase, 3, 0);
        use(a.token, number, 0);
        use(a.floor, number, 0);
        use(a.proposal, model.perfect_clock() ? number : 0, 0);
        use(a.too_late, extends, 0);
        use(a.block, model.block_max > 1 ? 2 : 0, 1);
    }
    use(state.has_forgotten, forgets, 0);
}

}  // namespace model::fencing
