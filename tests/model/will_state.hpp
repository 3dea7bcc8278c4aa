// SPDX-License-Identifier: Apache-2.0
// The settings, states and steps of the model of a will. will.hpp has its rules.
#pragma once

#include <array>
#include <compare>
#include <string>

#include "common.hpp"

namespace model::will {

enum Who : int { adopter, contender };
constexpr int clients = 2;

// The holder's acquire has reserved the numbers 1 and 2, so that it can pass the lock on once.
constexpr int reserved = 2;

// Says what a wrong variant does differently.
enum class Flaw {
    none,
    trusts_false_proof,  // closed connections, an equal name, a missing pid, or the lock on a copy
    deletes_by_name,
    ignores_counter,
    writes_fencing_token,
    writes_pending_raise,
    also_frees_pending_raise,
    forgets_raise,
    no_leading_zero,
    erases_after_detach,
    previous_holder_keeps_entry,
    hands_over_fence,
    takes_over_fence,
    covers_at_least,
    store_ignores_tokens,
};

struct Model {
    int nodes = 3;
    bool passes_on = false;
    bool raises = false;
    bool was_adopted = false;     // the holder got the lock from a hand-over, which may be delivered again
    bool restores_copy = false;   // after the death, the file may go back to any earlier content
    bool adopts_early = false;    // the adopter may begin while the holder lives
    bool frees_in_raise = false;  // claim `will_frees` is checked while a raise is pending too
    bool repeats = false;         // extensions without a raise may run again at any time
    Flaw flaw = Flaw::none;

    [[nodiscard]] int quorum() const { return nodes / 2 + 1; }
};

enum Owner : int { no_key, holders_token, contenders_token };

struct Node {
    int owner = no_key;
    int counter = 0;
    int has_zero = 0;                  // a raise wrote the counter last, with a leading zero
    int is_late = 0;                   // the holder's acquire or put-back may still arrive
    int has_raised = 0;                // it has said yes to the raise
    int has_executed = 0;              // it has run the will's script
    std::array<int, clients> votes{};  // 0 if the client's request has not run, 1 for a no, else value + 1

    auto operator<=>(const Node&) const = default;
};

enum Holder : int { first, second, detached };
enum Phase : int { idle, acquiring, committing, adopting, committing_above, extending, holding };

struct Client {
    int phase = idle;
    int fence = 0;
};

struct State {
    std::array<Node, nodes_max> nodes{};
    std::array<Client, clients> others{};
    int holder = first;
    int is_dead = 0;
    int ceiling = reserved;
    int target = 0;     // K', once the holder has picked it
    int entry = 0;      // the number in the file; 0 if there is no entry
    int left_over = 0;  // an entry that should be gone
    int written = 0;    // the set of numbers that the file has had
    int executing = 0;  // the number in the will's requests; 0 until they are sent
    int write = 0;      // the fencing token of a write that is on its way to the store
};

enum class Kind {
    die,
    write_entry,
    erase_entry,
    pass_on,
    detach,
    pick,
    raise,
    confirm,
    late_acquire,
    late_put_back,
    late_extend,
    fail,
    execute,
    run_will,
    begin,
    vote,
    proceed,
    take_over,
    adopt_beside_will,
    send_write,
    land_write,
};

struct Step {
    Kind kind{};
    int who = nobody;
    int node = nobody;
    int number = 0;
    int phase = idle;
    Broken broken = Broken::nothing;
};

[[nodiscard]] inline std::string in_words(const Step& step) {
    constexpr std::array rounds{"", "acquire", "commit", "adoption", "commit", "extension", ""};
    const std::string who = step.who == adopter ? "the adopter" : "the contender";
    const std::string round = rounds[index(step.phase)];
    const std::string node = name_of_node(step.node);
    const std::string number = std::to_string(step.number);
    switch (step.kind) {
        case Kind::die: return "the holder dies";
        case Kind::write_entry: return "the holder writes " + number + " into its will";
        case Kind::erase_entry: return "the holder erases the entry that was left";
        case Kind::pass_on: return "the holder passes the lock on within its process";
        case Kind::detach: return "the holder detaches";
        case Kind::pick: return "the holder picks K' = " + number;
        case Kind::raise: return node + " runs the raise to " + number;
        case Kind::confirm: return "the holder has a quorum for " + number + ", which is its ceiling now";
        case Kind::late_acquire: return node + " runs the holder's acquire, and draws " + number;
        case Kind::late_put_back: return node + " gets the holder's key put back with " + number;
        case Kind::late_extend: return node + " runs a copy of an extension with " + number;
        case Kind::fail: return node + " grants " + number + " to an attempt that fails";
        case Kind::execute: return "the will is executed with " + number;
        case Kind::run_will: return node + (step.number == 0 ? " keeps its key" : " deletes its key");
        case Kind::begin: return who + " begins its " + round + (step.number == 0 ? "" : " with " + number);
        case Kind::vote:
            return node + " answers the " + round + " of " + who + " with " +
                   (step.number == 0 ? "no" : number);
        case Kind::proceed: return who + " has a quorum, and goes on with " + number;
        case Kind::take_over:
        case Kind::adopt_beside_will: return who + " holds the lock, with " + number;
        case Kind::send_write: return "the holder sends a write";
        case Kind::land_write: return "the holder's write reaches the store";
    }
    return "?";
}

// A bare quorum has granted the lock. The other nodes may get the holder's requests late.
inline State initial_state(const Model& model) {
    State state;
    for (int n = 0; n < model.nodes; ++n) {
        state.nodes[index(n)] = n < model.quorum() ? Node{holders_token, reserved} : Node{.is_late = 1};
    }
    return state;
}

// Calls use(field, bits, least) for every number in a state.
template <class Use>
void for_each_field(const Model& model, State& state, Use&& use) {
    constexpr int number = 4;
    for (int n = 0; n < model.nodes; ++n) {
        Node& node = state.nodes[index(n)];
        use(node.owner, 2, 0);
        use(node.counter, number, 0);
        for (int* flag : {&node.has_zero, &node.is_late, &node.has_raised, &node.has_executed})
            use(*flag, 1, 0);
        for (int& vote : node.votes) use(vote, number, 0);
    }
    for (Client& client : state.others) {
        use(client.phase, 3, 0);
        use(client.fence, number, 0);
    }
    use(state.holder, 2, 0);
    use(state.is_dead, 1, 0);
    use(state.written, 1 << number, 0);
    for (int* field : {&state.ceiling, &state.target, &state.entry, &state.left_over, &state.executing}) {
        use(*field, number, 0);
    }
    use(state.write, 2, 0);
}

}  // namespace model::will
