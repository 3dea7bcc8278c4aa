// SPDX-License-Identifier: Apache-2.0
// The settings, states and steps of the model of a holder that raises its ceiling. raising.hpp has its rules.
#pragma once

#include <array>
#include <compare>
#include <string>
#include <vector>

#include "common.hpp"
#include "readers_state.hpp"

namespace model::raising {

using readers::Numbers;
using readers::Resource;
using readers::resources_max;
using readers::the_readers;

constexpr int clients_max = 3;
constexpr int raises_max = 2;

// Every start but the first uses the token of client A.
enum class Start {
    acquire,
    hand_over,  // A stops. This client gets A's numbers, or adopts if A has begun a raise.
    adopt,      // A goes on.
    share,      // A calls share(); this is the same lock from then on.
};

struct Client {
    int writes = 0;  // a set of resources
    int reads = 0;
    int raises = 0;  // how often it may raise; 0 for a client that does not know of ceilings
    Start start = Start::acquire;
    int block = 1;  // how many numbers its acquire takes; it may pass the lock on until they are used
    bool is_joined = false;  // several readers hold this lease, and their extensions are concurrent
};

// Says what a wrong variant does differently.
enum class Flaw {
    none,
    ignores_counter,
    raises_like_commit,
    no_leading_zero,
    reader_keeps_counter,
    any_extension_confirms,
    raises_first_resource,
    hands_over_old_number,
    shares_with_target,
};

struct Model {
    std::vector<Client> clients;
    int nodes = 3;
    int quorum = nodes / 2 + 1;
    int proposal_max = 1;  // if 1, the counters alone determine the tokens
    int margin_max = 3;    // how far K' may be above the least number that it must exceed
    int failures_max = 0;  // failed attempts of further writers may raise any counter up to this number
    int deliveries = 1;    // how often A's acquire may arrive at one node
    // If false, a holder may raise without cause. That covers more, but its traces are no runs of a client.
    bool needs_report = false;
    bool checks_extensions = true;  // checks claim `not_overtaken`
    Flaw flaw = Flaw::none;

    [[nodiscard]] int size() const { return static_cast<int>(clients.size()); }
    [[nodiscard]] int resources() const {
        int all = 0;
        for (const Client& client : clients) all |= client.writes | client.reads;
        return all > 1 ? 2 : 1;
    }
};

// The history between one client and one node.
struct Link {
    int grants = 0;     // how many deliveries of the first request are used up
    Numbers vote{};     // while acquiring: the granted values that the client may use
    int committed = 0;  // while committing: the node granted M, or said ok to the commit
    int confirms = 0;   // while a raise is pending: the node said yes to it
    int yes = 0;        // the node said yes to an extension that began too late

    auto operator<=>(const Link&) const = default;
};

struct Node {
    std::array<Resource, resources_max> resources{};
    std::array<Link, clients_max> links{};
    int zeros = 0;  // the set of resources whose counters have a leading zero

    auto operator<=>(const Node&) const = default;
};

enum Phase : int { idle, acquiring, committing, holding, stopped };

struct Lease {
    int phase = idle;
    Numbers tops{};     // M while committing, and then the top of the reserved numbers
    Numbers earlier{};  // the largest rival tokens that completed before this acquisition began
    int passes = 0;     // how often the lock was passed on
    int too_late = 0;   // an extension began after a larger rival token had completed
    std::array<int, raises_max> targets{};  // K' of each raise
    int begun = 0;                          // how many raises were begun
    int confirmed = 0;                      // how many of those a quorum confirmed

    [[nodiscard]] bool is_pending() const { return begun > confirmed; }
};

struct State {
    std::array<Node, nodes_max> nodes{};
    std::array<Lease, clients_max> leases{};
};

enum class Kind {
    begin,
    grant,
    adopt,
    share,
    agree,
    choose,
    commit,
    complete,
    fail,  // the failed attempt of a further writer
    pick,
    raise,
    confirm,
    begin_late_extend,
    extend,
    earlier_round,  // an extension or a raise whose reply no longer counts
    put_back,
    refill,  // a put-back that only a raised ceiling allows
    pass_on,
    hand_over,
};

struct Step {
    Kind kind{};
    int who = nobody;
    int node = nobody;
    Numbers values{};
    int vanished = 0;  // the set of resources whose keys this step finds missing
    int target = 0;    // K'
    Client client{};   // for Kind::begin
    Broken broken = Broken::nothing;
};

[[nodiscard]] inline std::string in_words(const Client& client) {
    std::string modes = modes_in_words(client.writes, client.reads);
    switch (client.start) {
        case Start::acquire: break;
        case Start::hand_over: return "adopt after A has handed over and stopped: " + modes;
        case Start::adopt: return "adopt by A's token, while A goes on: " + modes;
        case Start::share: return modes + ": it is A, which calls share()";
    }
    return modes;
}

[[nodiscard]] inline std::string in_words(const Step& step) {
    const std::string who = name_of(step.who);
    const std::string values = readers::in_words(step.values);
    const std::string target = "K' = " + std::to_string(step.target);
    const std::string request =
        step.target == 0 ? "'s extension with " + values : "'s raise from " + values + " to " + target;
    const std::string node = step.vanished == 0 ? name_of_node(step.node)
                                                : name_of_node(step.node) + " loses the key of " +
                                                      names_of_resources(step.vanished) + ", and";
    switch (step.kind) {
        case Kind::begin: return who + " begins to " + in_words(step.client);
        case Kind::grant: return node + " grants " + who + " " + values;
        case Kind::adopt: return node + " grants " + who + ", who adopts, " + values;
        case Kind::share: return node + " runs the share and grants " + who + " " + values;
        case Kind::agree: return who + " has what it needs and completes with " + values;
        case Kind::choose: return who + " has no value from a quorum, and commits " + values;
        case Kind::commit: return node + " accepts " + who + "'s commit";
        case Kind::complete: return who + " completes with " + values;
        case Kind::fail: return node + " grants " + values + " to an attempt that fails";
        case Kind::pick:
            return (step.node == nobody ? "" : node + " reports " + values + "; ") + who + " picks " + target;
        case Kind::raise:
        case Kind::extend: return node + " says yes to " + who + request;
        case Kind::confirm: return who + " has a quorum for " + target + ", which is its ceiling now";
        case Kind::begin_late_extend: return who + " (" + values + ") begins to extend";
        case Kind::earlier_round: return node + " runs " + who + request + ", of an earlier round";
        case Kind::put_back:
        case Kind::refill: return node + " gets " + who + "'s key put back with " + values;
        case Kind::pass_on: return who + " passes the lock on within its process";
        case Kind::hand_over: return "A stops, and hands over to " + who + " with " + values;
    }
    return "?";
}

inline State initial_state(const Model&) { return {}; }

// Calls use(field, bits, least) for every number in a state. `bits` is 0 if this model never changes the
// field.
template <class Use>
void for_each_field(const Model& model, State& state, Use&& use) {
    constexpr int number = 4;
    const int resources = model.resources();
    const auto use_numbers = [&](Numbers& numbers) {
        for (int r = 0; r < resources; ++r) use(numbers[index(r)], number, 0);
    };
    for (int n = 0; n < model.nodes; ++n) {
        Node& node = state.nodes[index(n)];
        use(node.zeros, resources, 0);
        for (int r = 0; r < resources; ++r) {
            Resource& resource = node.resources[index(r)];
            use(resource.counter, number, 0);
            use(resource.owner, 3, nobody);
            use(resource.floor, number, 0);
            use(resource.inside, model.size(), 0);
        }
        for (int who = 0; who < model.size(); ++who) {
            Link& link = node.links[index(who)];
            use(link.grants, model.deliveries, 0);
            use_numbers(link.vote);
            use(link.committed, 1, 0);
            use(link.yes, 1, 0);
            if (model.clients[index(who)].raises > 0) use(link.confirms, 1, 0);
        }
    }
    for (int who = 0; who < model.size(); ++who) {
        const Client& client = model.clients[index(who)];
        Lease& lease = state.leases[index(who)];
        use(lease.phase, 3, 0);
        use_numbers(lease.tops);
        use_numbers(lease.earlier);
        use(lease.passes, client.block - 1, 0);
        use(lease.too_late, 1, 0);
        for (int i = 0; i < client.raises; ++i) use(lease.targets[index(i)], number, 0);
        use(lease.begun, client.raises, 0);
        use(lease.confirmed, client.raises, 0);
    }
}

}  // namespace model::raising
