// SPDX-License-Identifier: Apache-2.0
// A writer that shortens its lease and keeps a renewal open, as a transition system with time. It checks
// claim `on_quorum`. The lease is held at first; repeating.hpp covers its acquire and its release.
//
//  - Once sent, a shortening may run at any time and any number of times. It needs no round, because the
//    writer lowers its validity before it sends, and learns nothing from the replies.
//  - Other extensions and put-backs may run at any time, with any ttl and any number that was sent so far.
//  - A node may vote at any time while a round is open, and the writer may count the votes at any later time.
//    So asking again needs no step. A vote sets only the time that its round has left; a stray adds the rest.
//  - A repair may propose a raise at any time. A confirmation is an extension that gains no time.
//  - Counters are relative to the confirmed ceiling, so there is no limit on the number of raises.
//  - There are no rivals and no leading zero. Both only make a node refuse more, and any node may be silent.
#pragma once

#include <algorithm>
#include <array>
#include <compare>
#include <string>

#include "common.hpp"

namespace model::keeping {

constexpr int ttl_max = 3;  // in ticks
constexpr int no_ttl = ttl_max + 1;

// Says what a wrong variant does differently.
enum class Flaw {
    none,
    never_raises,
    sends_raise_once,
    shortening_carries_raise,
    hands_over_ceiling,
    shortening_leaves_renewal_open,
    adds_up_rounds,
    counts_from_last_yes,
};

struct Model {
    int nodes = 3;
    bool fencing = true;
    bool shortens = true;
    bool completes_raise_first = true;  // a shortening waits until no raise is pending
    Flaw flaw = Flaw::none;

    [[nodiscard]] int quorum() const { return nodes / 2 + 1; }
};

// A counter, or the number in a request. `older` stands for all numbers below the confirmed ceiling.
enum Number : int { older, ceiling, raised };

// The rounds that may be open at the same time. If both are, the renewal is the earlier one.
enum Slot : int { renewal, extension };

// Every time is a number of ticks from now.
struct Node {
    int end = 0;  // when the key expires; 0 if there is none
    int counter = ceiling;
    int yes = 0;  // the set of the open rounds that it has confirmed

    auto operator<=>(const Node&) const = default;
};

struct Round {
    int end = 0;  // the validity that the round gives if it succeeds; 0 if it is closed
    int number = older;
};

struct State {
    std::array<Node, nodes_max> nodes{};
    std::array<Round, 2> rounds{};
    std::array<int, 3> shortest{no_ttl, no_ttl, no_ttl};  // the least ttl of the shortenings with each number
    int validity = 1;
    int is_raising = 0;  // a raise is pending
    int owes_raise = 0;  // no extension that gains time has begun since the last shortening
};

enum class Kind {
    tick,
    begin,
    shorten,
    propose,
    hand_over,
    vote,
    complete,
    complete_raise,
    complete_beside_extension,
    stray_extend,
    stray_shorten,
    refuse_shorten,
};

struct Step {
    Kind kind{};
    int node = nobody;
    int ticks = 0;
    int number = ceiling;
    Slot slot = renewal;
    Broken broken = Broken::nothing;
};

[[nodiscard]] inline std::string in_words(const Step& step) {
    constexpr std::array numbers{"an earlier ceiling", "the ceiling", "the raise"};
    const std::string node = name_of_node(step.node);
    const std::string ticks = std::to_string(step.ticks);
    const std::string round = step.slot == renewal ? "renewal" : "extension";
    const std::string arguments = " with ttl " + ticks + " and " + numbers[index(step.number)];
    switch (step.kind) {
        case Kind::tick: return "a tick passes";
        case Kind::begin: return "A begins a new " + round + arguments;
        case Kind::shorten: return "A sends a shortening" + arguments;
        case Kind::propose: return "A proposes a raise for a repair";
        case Kind::hand_over: return "A hands the lease over; the adopter is A from now on";
        case Kind::vote: return node + " says yes to the " + round + "; the key has ttl " + ticks + " there";
        case Kind::complete:
        case Kind::complete_beside_extension:
            return "A has a quorum for the " + round + ", and validity " + ticks;
        case Kind::complete_raise:
            return "A has a quorum for the " + round + ", a new ceiling, and validity " + ticks;
        case Kind::stray_extend: return node + " runs an extension or a put-back" + arguments;
        case Kind::stray_shorten: return node + " runs a shortening" + arguments;
        case Kind::refuse_shorten: return node + " refuses a shortening" + arguments;
    }
    return "?";
}

// Calls visit(step, next state) for every step that can be taken from a state.
template <class Visit>
class Steps {
   public:
    Steps(const Model& model, const State& state, Visit& visit) : m_{model}, s_{state}, visit_{visit} {}

    void all() const {
        if (s_.validity > 1) tick();  // the claim says nothing about a lease that has ended
        for (int ttl = 1; ttl <= ttl_max; ++ttl) {
            if (ttl > s_.validity && s_.rounds[renewal].end == 0) begin(renewal, ttl);
            if (ttl >= s_.validity) begin(extension, ttl);
            if (ttl <= s_.validity && m_.shortens) shorten(ttl);
        }
        if (m_.fencing) propose();
        hand_over();
        for (const Slot slot : {renewal, extension}) {
            if (s_.rounds[slot].end == 0) continue;
            for (int node = 0; node < m_.nodes; ++node) vote(node, slot);
            complete(slot);
        }
        for (int node = 0; node < m_.nodes; ++node) {
            for (int number = older; number <= raised; ++number) strays(node, number);
        }
    }

   private:
    // ---- what the nodes do ---------------------------------------------------------------------

    // The fencing part of the scripts. Returns false if the node refuses.
    static bool admit(Node& node, int number) {
        if (node.counter > number) return false;
        node.counter = number;
        return true;
    }

    void vote(int n, Slot slot) const {
        State next = s_;
        Node& node = next.nodes[index(n)];
        const Round& round = s_.rounds[slot];
        if (has(node.yes, slot) || node.end == 0 || !admit(node, round.number)) return;
        node.end = std::max(node.end, round.end);
        node.yes |= only(slot);
        emit({Kind::vote, n, node.end, round.number, slot}, next);
    }

    void strays(int n, int number) const {
        const int end = s_.nodes[index(n)].end;
        const int shortest = s_.shortest[index(number)];
        State next = s_;
        Node& node = next.nodes[index(n)];
        if (!admit(node, number)) {
            if (shortest < s_.validity) emit({Kind::refuse_shorten, n, shortest, number}, s_);
            return;
        }
        // A shortening that does not lower the end is like any other extension.
        for (node.end = shortest; node.end < end; ++node.end)
            emit({Kind::stray_shorten, n, node.end, number}, next);
        if (number == raised && s_.is_raising == 0) return;
        for (node.end = std::max(end, 1); node.end <= ttl_max; ++node.end)
            emit({Kind::stray_extend, n, node.end, number}, next);
    }

    // ---- what the writer does ------------------------------------------------------------------

    void begin(Slot slot, int ttl) const {
        State next = s_;
        make_way(next, ttl);
        if (ttl > s_.validity) settle_raise(next);
        const bool omits_raise = m_.flaw == Flaw::sends_raise_once && s_.is_raising != 0;
        const int number = next.is_raising != 0 && !omits_raise ? raised : ceiling;
        next.rounds[slot] = {ttl, number};
        emit({Kind::begin, nobody, ttl, number, slot}, next);
    }

    // If a raise is pending, begin() and complete() must confirm it first.
    void shorten(int ttl) const {
        const int number = s_.is_raising != 0 && m_.flaw == Flaw::shortening_carries_raise ? raised : ceiling;
        if (s_.is_raising != 0 && number == ceiling && m_.completes_raise_first) return;
        State next = s_;
        if (m_.flaw != Flaw::shortening_leaves_renewal_open) make_way(next, ttl);
        close(next, extension);
        next.validity = ttl;
        next.shortest[index(number)] = std::min(s_.shortest[index(number)], ttl);
        next.owes_raise = m_.fencing && m_.flaw != Flaw::never_raises ? 1 : 0;
        emit({Kind::shorten, nobody, ttl, number}, next);
    }

    void propose() const {
        State next = s_;
        next.is_raising = 1;
        emit({Kind::propose}, next);
    }

    // The adopter knows of no shortening. So if a raise is owed or pending, the hand-over has no numbers. The
    // adopter then takes a larger one on a quorum, which does to the counters what a raise does.
    void hand_over() const {
        State next = s_;
        for (const Slot slot : {renewal, extension}) close(next, slot);
        if (m_.flaw == Flaw::hands_over_ceiling) next.owes_raise = 0;
        settle_raise(next);
        emit({Kind::hand_over}, next);
    }

    void complete(Slot slot) const {
        const int counted = m_.flaw == Flaw::adds_up_rounds ? only(renewal) | only(extension) : only(slot);
        const auto has_voted = [&](const Node& node) { return (node.yes & counted) != 0; };
        if (std::ranges::count_if(s_.nodes, has_voted) < m_.quorum()) return;
        State next = s_;
        next.validity = s_.rounds[slot].end;
        close(next, slot);
        close(next, renewal);
        Kind kind = next.rounds[extension].end != 0 ? Kind::complete_beside_extension : Kind::complete;
        if (s_.rounds[slot].number == raised) {
            confirm_raise(next);
            kind = Kind::complete_raise;
        }
        emit({kind, nobody, next.validity, ceiling, slot}, next);
    }

    // A new request that ends at `end` abandons the extension, and closes a renewal that ends later.
    static void make_way(State& next, int end) {
        close(next, extension);
        if (end < next.rounds[renewal].end) close(next, renewal);
    }

    static void close(State& next, Slot slot) {
        next.rounds[slot] = {};
        for (Node& node : next.nodes) node.yes &= ~only(slot);
    }

    static void settle_raise(State& next) {
        next.is_raising |= next.owes_raise;
        next.owes_raise = 0;
    }

    // The raised number becomes the ceiling, so every number moves down by one.
    static void confirm_raise(State& next) {
        const auto move_down = [](int& number) { number = std::max<int>(number - 1, older); };
        for (Node& node : next.nodes) move_down(node.counter);
        for (Round& round : next.rounds) move_down(round.number);
        next.shortest = {std::min(next.shortest[older], next.shortest[ceiling]), next.shortest[raised],
                         no_ttl};
        next.is_raising = 0;
    }

    // ---- time, and the claim -------------------------------------------------------------------

    void tick() const {
        State next = s_;
        const auto count_down = [](int& ticks) { ticks = std::max(ticks - 1, 0); };
        for (Node& node : next.nodes) count_down(node.end);
        count_down(next.validity);
        if (m_.flaw != Flaw::counts_from_last_yes) count_down(next.rounds[renewal].end);
        count_down(next.rounds[extension].end);
        emit({Kind::tick}, next);
    }

    void emit(Step step, const State& next) const {
        const auto has_key = [](const Node& node) { return node.end != 0; };
        if (std::ranges::count_if(next.nodes, has_key) < m_.quorum()) step.broken = Broken::unprotected;
        visit_(step, next);
    }

    const Model& m_;
    const State& s_;
    Visit& visit_;
};

// A bare quorum has granted the lease. The other nodes have missed the acquire.
inline State initial_state(const Model& model) {
    State state;
    for (int n = 0; n < model.nodes; ++n)
        state.nodes[index(n)] = n < model.quorum() ? Node{.end = state.validity} : Node{.counter = older};
    return state;
}

template <class Visit>
void for_each_step(const Model& model, const State& state, Visit&& visit) {
    Steps<Visit>{model, state, visit}.all();
}

// Calls use(field, bits, least) for every number in a state.
template <class Use>
void for_each_field(const Model& model, State& state, Use&& use) {
    for (int n = 0; n < model.nodes; ++n) {
        Node& node = state.nodes[index(n)];
        for (int* field : {&node.end, &node.counter, &node.yes}) use(*field, 2, 0);
    }
    for (Round& round : state.rounds) {
        for (int* field : {&round.end, &round.number}) use(*field, 2, 0);
    }
    for (int& ttl : state.shortest) use(ttl, 2, 1);
    use(state.validity, 2, 0);
    for (int* flag : {&state.is_raising, &state.owes_raise}) use(*flag, 1, 0);
}

}  // namespace model::keeping
