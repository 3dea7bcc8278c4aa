// SPDX-License-Identifier: Apache-2.0
// The settings, states and steps of the model of readers' fencing tokens. readers.hpp has its rules.
#pragma once

#include <array>
#include <compare>
#include <string>
#include <vector>

#include "common.hpp"

namespace model::readers {

constexpr int clients_max = 4;
constexpr int resources_max = 2;
constexpr int the_readers = clients_max;  // the owner of a resource that is read

using Numbers = std::array<int, resources_max>;  // one per resource; 0 if the lock does not have it

enum class Start {
    acquire,  // with a token of its own
    adopt,    // with the token of the client `from`
    share,    // the client `from` calls share(); this is the same lock from then on
};

// One acquisition. Each resource has a mode of its own.
struct Client {
    int writes = 0;  // a set of resources
    int reads = 0;
    Start start = Start::acquire;
    int from = 0;

    bool operator==(const Client&) const = default;
};

// Says what a wrong variant does differently.
enum class Flaw {
    none,
    no_second_round,
    first_reader_keeps_counter,
    read_ignores_floor,
    commit_without_reading,
    commit_at_floor,
    extend_ignores_floor,
    extend_compares_counter,
    extend_counts_plain_token,
    put_back_ignores_counter,
    share_ignores_counter,
    share_keeps_number,
    share_ignores_floor,
    agrees_on_first_resource,
    extends_by_first_resource,
};

struct Model {
    std::vector<Client> clients;
    int nodes = 3;
    int quorum = nodes / 2 + 1;
    int proposal_max = 1;  // if 1, the counters alone determine the tokens
    int deliveries = 1;    // how often one acquire, adoption or share may arrive at one node
    bool put_back = true;
    bool checks_refusals = false;  // checks claim `reader_extends`, which needs more state
    // If true, one node may lose the counter of a resource that is read, once per run. That reading then
    // lasts until the counter is back at the floor.
    bool loses_counter = false;
    bool protects_readers = true;  // if false, the claims compare a token with the writers' tokens only
    Flaw flaw = Flaw::none;

    [[nodiscard]] int size() const { return static_cast<int>(clients.size()); }
    [[nodiscard]] int resources() const {
        int all = 0;
        for (const Client& client : clients) all |= client.writes | client.reads;
        return all > 1 ? 2 : 1;
    }
};

// What one node stores for one resource.
struct Resource {
    int counter = 0;
    int owner = nobody;  // a writer's token or the_readers; the key may have vanished since
    int floor = 0;       // while it is read: the counter when this reading began
    int inside = 0;      // while it is read: the set of the readers' tokens

    auto operator<=>(const Resource&) const = default;
};

// The history between one client and one node.
struct Link {
    int grants = 0;     // how often the first request was delivered and granted
    Numbers vote{};     // while acquiring: the granted values that the client may use
    int committed = 0;  // while committing: the node granted M, or said ok to the commit
    int yes = 0;        // the node said yes to an extend that began too late
    int intact = 0;     // the client completed on this node's word, and has been inside ever since

    auto operator<=>(const Link&) const = default;
};

struct Node {
    std::array<Resource, resources_max> resources{};
    std::array<Link, clients_max> links{};

    auto operator<=>(const Node&) const = default;
};

enum Phase : int { idle, acquiring, committing, completed };

struct Acquisition {
    int phase = idle;
    Numbers tokens{};   // M while committing, the fencing tokens once completed
    Numbers earlier{};  // the largest rival tokens that completed before this acquisition began
    int too_late = 0;   // an extend began after a larger rival token had completed
};

struct State {
    std::array<Node, nodes_max> nodes{};
    std::array<Acquisition, clients_max> acquisitions{};
    int has_lost_counter = 0;
};

enum class Kind {
    begin,
    grant,
    enter,  // a grant in which the client enters a reading that exists
    adopt,
    share,
    agree,
    choose,
    commit,
    complete,
    begin_late_extend,
    extend,
    put_back,
    put_back_into_reading,
    lose_counter,
};

struct Step {
    Kind kind{};
    int who = nobody;
    int node = nobody;
    Numbers values{};
    int vanished = 0;  // the set of resources whose keys this step finds missing
    Client client{};   // for Kind::begin
    Broken broken = Broken::nothing;
};

[[nodiscard]] inline std::string in_words(const Numbers& numbers) {
    std::string words;
    for (int r = 0; r < resources_max; ++r) {
        if (numbers[index(r)] == 0) continue;
        words += (words.empty() ? "" : ", ") + names_of_resources(only(r));
        words += " = " + std::to_string(numbers[index(r)]);
    }
    return words;
}

[[nodiscard]] inline std::string in_words(const Client& client) {
    std::string modes = modes_in_words(client.writes, client.reads);
    switch (client.start) {
        case Start::acquire: break;
        case Start::adopt: return "adopt by " + name_of(client.from) + "'s token: " + modes;
        case Start::share: return modes + ": it is " + name_of(client.from) + ", which calls share()";
    }
    return modes;
}

[[nodiscard]] inline std::string in_words(const Step& step) {
    const std::string who = name_of(step.who);
    const std::string values = in_words(step.values);
    const std::string node = step.vanished == 0 ? name_of_node(step.node)
                                                : name_of_node(step.node) + " loses the key of " +
                                                      names_of_resources(step.vanished) + ", and";
    switch (step.kind) {
        case Kind::begin: return who + " begins to " + in_words(step.client);
        case Kind::grant: return node + " grants " + who + " " + values;
        case Kind::enter: return node + " lets " + who + " into the reading with " + values;
        case Kind::adopt: return node + " grants " + who + ", who adopts, " + values;
        case Kind::share: return node + " runs the share and grants " + who + " " + values;
        case Kind::agree: return who + " has what it needs and completes with " + values;
        case Kind::choose: return who + " has no value from a quorum, and commits " + values;
        case Kind::commit: return node + " accepts " + who + "'s commit";
        case Kind::complete: return who + " completes with " + values;
        case Kind::begin_late_extend: return who + " (" + values + ") begins to extend";
        case Kind::extend: return node + " says yes to " + who + "'s extend";
        case Kind::put_back: return node + " gets " + who + "'s key put back with " + values;
        case Kind::put_back_into_reading: return node + " puts " + who + " back into the reading";
        case Kind::lose_counter: return node + " loses the counter " + values;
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
            use(link.intact, model.checks_refusals ? 1 : 0, 0);
        }
    }
    for (int who = 0; who < model.size(); ++who) {
        Acquisition& a = state.acquisitions[index(who)];
        use(a.phase, 2, 0);
        use_numbers(a.tokens);
        use_numbers(a.earlier);
        use(a.too_late, 1, 0);
    }
    use(state.has_lost_counter, model.loses_counter ? 1 : 0, 0);
}

}  // namespace model::readers
