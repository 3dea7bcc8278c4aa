// SPDX-License-Identifier: Apache-2.0
// Mutual exclusion of readers, writers and permits as a transition system, with the claims `exclusion` and
// `few_permits`.
//
// Exclusion needs keys that stay. So here, unlike in the models of the fencing tokens, a key goes only after
// its client has ended: it released, gave up, or its validity is over. joining.hpp and repeating.hpp check
// that assumption.
//  - Each client is one attempt with a token of its own. It picks any lock: for each resource it writes,
//  reads
//    or does neither. For a permit it picks any k in a range, and any one of the k slots.
//  - A request arrives at any later time, in any order, any number of times, or never. A put-back sets the
//    same keys as a late acquire, and an extend changes no key, so neither needs a step of its own.
//  - A client stops writing when it calls share(). Its requests as a writer may still arrive after that.
#pragma once

#include <algorithm>
#include <array>
#include <compare>
#include <string>

#include "common.hpp"

namespace model::exclusion {

constexpr int clients_max = 5;

// Says what a wrong variant does differently.
enum class Flaw {
    none,
    any_reader_deletes_key,
    writes_after_unconfirmed_share,
    grants_what_is_free,
    counts_per_node,
    smallest_k_is_limit,
};

struct Model {
    int nodes = 3;
    int clients = 3;
    int quorum = nodes / 2 + 1;
    int resources = 1;
    bool share = false;
    int k_max = 0;  // if not 0, every client asks for a permit, and the resources are the slots
    int k_min = k_max;
    Flaw flaw = Flaw::none;
};

// Two sets of resources: those with a client's plain token, and those whose reading has the token inside.
struct Keys {
    int writes = 0;
    int reads = 0;

    [[nodiscard]] int all() const { return writes | reads; }
    [[nodiscard]] Keys as_reader() const { return {0, all()}; }
    [[nodiscard]] int conflicts_with(const Keys& other) const {
        return (writes & other.all()) | (reads & other.writes);
    }
    auto operator<=>(const Keys&) const = default;
};

struct Link {
    Keys keys;
    int vote = 0;  // the node granted the acquire or the share that the client waits for

    auto operator<=>(const Link&) const = default;
};

struct Node {
    std::array<Link, clients_max> links{};

    auto operator<=>(const Node&) const = default;
};

enum Phase : int { idle, acquiring, holding, sharing, reading, ended };

struct Client {
    int phase = idle;
    Keys lock;
    int k = 0;
    int share_sent = 0;
    int share_confirmed = 0;  // from then on, it sends a reader's put-backs
};

struct State {
    std::array<Node, nodes_max> nodes{};
    std::array<Client, clients_max> clients{};
};

enum class Kind {
    begin,
    grant,
    complete,
    end,
    remove,
    begin_share,
    share,
    confirm_share,
    write_on,
    put_back
};

struct Step {
    Kind kind{};
    int who = nobody;
    int node = nobody;
    Keys keys{};
    int k = 0;
    Broken broken = Broken::nothing;
};

[[nodiscard]] inline std::string in_words(const Step& step) {
    const std::string who = name_of(step.who);
    const std::string node = name_of_node(step.node);
    const std::string modes = modes_in_words(step.keys.writes, step.keys.reads);
    switch (step.kind) {
        case Kind::begin:
            return who + " asks " +
                   (step.k == 0 ? "to " + modes
                                : "for one of " + std::to_string(step.k) + " permits, slot " +
                                      names_of_resources(step.keys.writes));
        case Kind::grant: return node + " grants " + who + "'s request";
        case Kind::complete: return who + " has a quorum and holds its lock";
        case Kind::end: return who + " ends";
        case Kind::remove:
            return node + " removes " + who + "'s token from " + names_of_resources(step.keys.all());
        case Kind::begin_share: return who + " calls share()";
        case Kind::share: return node + " runs " + who + "'s share";
        case Kind::confirm_share: return who + " has a quorum for share() and reads";
        case Kind::write_on: return who + " has no quorum for share() and goes on writing";
        case Kind::put_back: return node + " puts " + who + " back as a reader";
    }
    return "?";
}

// Calls visit(step, next state) for every step that can be taken from a state.
template <class Visit>
class Steps {
   public:
    Steps(const Model& model, const State& state, Visit& visit) : m_{model}, s_{state}, visit_{visit} {}

    void all() const {
        for (int who = 0; who < m_.clients; ++who) {
            if (at(who).phase == idle) {
                m_.k_max == 0 ? begin_lock(who) : begin_permit(who);
                return;  // clients are interchangeable, so they begin in name order
            }
            decide(who);
            for (int node = 0; node < m_.nodes; ++node) {
                grant({Kind::grant, who, node, at(who).lock});
                if (at(who).share_sent != 0) share(who, node);
                if (at(who).share_confirmed != 0)
                    grant({Kind::put_back, who, node, at(who).lock.as_reader()});
                if (at(who).phase == ended) remove(who, node);
            }
        }
    }

   private:
    // ---- what the nodes do ---------------------------------------------------------------------

    // A resource to write must be absent, and a resource to read must have no writer. The node grants all or
    // none.
    void grant(const Step& step) const {
        int busy = 0;
        int tokens = 0;
        for (const Link& other : s_.nodes[index(step.node)].links) {
            busy |= step.keys.conflicts_with(other.keys);
            tokens += other.keys.all() != 0 ? 1 : 0;
        }
        if (m_.flaw == Flaw::counts_per_node) busy = tokens < at(step.who).k ? 0 : step.keys.all();
        if (m_.flaw == Flaw::grants_what_is_free ? busy == step.keys.all() : busy != 0) return;
        State next = s_;
        Link& link = next.nodes[index(step.node)].links[index(step.who)];
        link.keys.writes |= step.keys.writes & ~busy;
        link.keys.reads |= step.keys.reads & ~busy;
        link.vote |= at(step.who).phase == acquiring ? 1 : 0;
        emit(step, next);
    }

    // Each written resource must have the token, and each other one must have it inside. All are then read.
    void share(int who, int node) const {
        State next = s_;
        Link& link = next.nodes[index(node)].links[index(who)];
        if (link.keys == at(who).lock) {
            link = {link.keys.as_reader(), at(who).phase == sharing ? 1 : 0};
            emit({Kind::share, who, node}, next);
        }
    }

    // A release or an expiry removes the token in either form. It does so for one resource at a time, which
    // covers both.
    void remove(int who, int node) const {
        const Keys& keys = s_.nodes[index(node)].links[index(who)].keys;
        for (int r = 0; (keys.all() >> r) != 0; ++r) {
            if (!has(keys.all(), r)) continue;
            State next = s_;
            for (int other = 0; other < m_.clients; ++other) {
                Keys& changed = next.nodes[index(node)].links[index(other)].keys;
                if (other == who) changed.writes &= ~only(r);
                if (other == who || m_.flaw == Flaw::any_reader_deletes_key) changed.reads &= ~only(r);
            }
            emit({Kind::remove, who, node, {only(r)}}, next);
        }
    }

    // ---- what the clients do -------------------------------------------------------------------

    void begin_lock(int who) const {
        for (int writes = 0; writes < only(m_.resources); ++writes) {
            for (int reads = 0; reads < only(m_.resources); ++reads) {
                if ((writes & reads) == 0 && (writes | reads) != 0) begin(who, {writes, reads}, 0);
            }
        }
    }

    void begin_permit(int who) const {
        for (int k = m_.k_min; k <= m_.k_max; ++k) {
            const int slots = m_.flaw == Flaw::counts_per_node ? 1 : k;
            for (int slot = 0; slot < slots; ++slot) begin(who, {only(slot)}, k);
        }
    }

    void begin(int who, Keys lock, int k) const {
        State next = s_;
        next.clients[index(who)] = {acquiring, lock, k};
        emit({Kind::begin, who, nobody, lock, k}, next);
    }

    // A client may end at any moment. That includes a share() without a quorum, which counts as lost.
    void decide(int who) const {
        const Client& client = at(who);
        int votes = 0;
        for (const Node& node : s_.nodes) votes += node.links[index(who)].vote;
        if (client.phase == acquiring && votes >= m_.quorum) move_on(Kind::complete, who, holding);
        if (client.phase == holding && m_.share && client.lock.writes != 0)
            move_on(Kind::begin_share, who, sharing);
        if (client.phase == sharing && votes >= m_.quorum) move_on(Kind::confirm_share, who, reading);
        if (client.phase == sharing && votes < m_.quorum && m_.flaw == Flaw::writes_after_unconfirmed_share) {
            move_on(Kind::write_on, who, holding);
        }
        if (client.phase != ended) move_on(Kind::end, who, ended);
    }

    void move_on(Kind kind, int who, Phase phase) const {
        State next = s_;
        Client& client = next.clients[index(who)];
        client.phase = phase;
        client.share_sent |= phase == sharing ? 1 : 0;
        client.share_confirmed |= phase == reading ? 1 : 0;
        if (phase == ended && m_.flaw != Flaw::counts_per_node)
            client.k = 0;  // so that there are fewer states
        for (Node& node : next.nodes) node.links[index(who)].vote = 0;
        emit({kind, who}, next);
    }

    // ---- the claims ----------------------------------------------------------------------------

    // Returns what a client believes that it may do.
    static Keys rights_of(const Client& client) {
        if (client.phase == holding) return client.lock;
        return client.phase == sharing || client.phase == reading ? client.lock.as_reader() : Keys{};
    }

    [[nodiscard]] Broken judge(const State& state) const {
        Keys earlier;
        bool conflict = false;
        int holders = 0;
        int largest_k = 0;
        int smallest_k = m_.k_max;
        for (const Client& client : state.clients) {
            const Keys rights = rights_of(client);
            if (rights.all() == 0) continue;
            conflict = conflict || rights.conflicts_with(earlier) != 0;
            earlier = {earlier.writes | rights.writes, earlier.reads | rights.reads};
            ++holders;
            largest_k = std::max(largest_k, client.k);
            smallest_k = std::min(smallest_k, client.k);
        }
        const int limit = m_.flaw == Flaw::smallest_k_is_limit ? smallest_k : largest_k;
        if (m_.k_max != 0 && holders > limit) return Broken::too_many_permits;
        return conflict && m_.flaw != Flaw::counts_per_node ? Broken::not_exclusive : Broken::nothing;
    }

    [[nodiscard]] const Client& at(int who) const { return s_.clients[index(who)]; }

    void emit(Step step, const State& next) const {
        step.broken = judge(next);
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

// Calls use(field, bits, least) for every number in a state. `bits` is 0 if this model never changes the
// field.
template <class Use>
void for_each_field(const Model& model, State& state, Use&& use) {
    const auto use_keys = [&](Keys& keys) {
        use(keys.writes, std::max(model.resources, model.k_max), 0);
        use(keys.reads, model.k_max == 0 ? model.resources : 0, 0);
    };
    for (int who = 0; who < model.clients; ++who) {
        Client& client = state.clients[index(who)];
        use(client.phase, 3, 0);
        use_keys(client.lock);
        use(client.k, model.k_max == 0 ? 0 : 2, 0);
        use(client.share_sent, model.share ? 1 : 0, 0);
        use(client.share_confirmed, model.share ? 1 : 0, 0);
        for (int n = 0; n < model.nodes; ++n) {
            Link& link = state.nodes[index(n)].links[index(who)];
            use_keys(link.keys);
            use(link.vote, 1, 0);
        }
    }
}

}  // namespace model::exclusion
