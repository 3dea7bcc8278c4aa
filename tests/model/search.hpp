// SPDX-License-Identifier: Apache-2.0
// Explores every state of a model. The search is breadth first, so that the first violation found has the
// fewest steps.
//
// The search knows nothing about locks. A model provides these functions in its own namespace:
//   initial_state(model)                  returns the first state, which has an array `nodes`
//   for_each_step(model, state, visit)    calls visit(step, next state); a step has `kind` and `broken`
//   for_each_field(model, state, use)     calls use(field, bits, least) for every number in the state
//   in_words(step)                        describes a step for a trace
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common.hpp"
#include "visited.hpp"

namespace model {

struct Outcome {
    Broken broken = Broken::nothing;
    std::uint32_t states = 0;
    int depth = 0;  // the depth of the violation, or of the deepest state
    double seconds = 0;
    std::size_t bytes = 0;
    std::vector<std::string> trace;
    int taken = 0;  // the set of the kinds of step that were taken
};

inline double now_s() {
    return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

// Nodes are interchangeable, so states that differ only in the nodes' names are explored once. Insertion sort
// is enough, since there are never more than five nodes.
template <class Model, class State>
void sort_nodes(const Model& m, State& state) {
    const auto first = state.nodes.begin();
    for (auto at = first + 1; at < first + m.nodes; ++at) {
        for (auto down = at; down != first && *down < *(down - 1); --down) {
            std::swap(*down, *(down - 1));
        }
    }
}

// The states on the path are known only up to a renaming of the nodes. Replay the path with fixed names.
template <class Model>
std::vector<std::string> trace_to(const Model& m, const Visited& visited, std::uint32_t last) {
    std::vector<std::uint32_t> path;
    for (std::uint32_t i = last; i != 0; i = visited.parent(i)) {
        path.insert(path.begin(), i);
    }
    std::vector<std::string> trace;
    auto current = initial_state(m);
    using State = decltype(current);
    const auto take = [&](auto&& wanted) {
        std::optional<State> found;
        for_each_step(m, current, [&](const auto& step, const State& next) {
            if (!found && wanted(step, next)) {
                found = next;
                trace.push_back(in_words(step));
            }
        });
        current = found.value();
    };
    const std::size_t words = words_needed(m);
    for (const std::uint32_t i : path) {
        take([&](const auto& step, State next) {
            sort_nodes(m, next);
            const Packed packed = pack(m, next);
            return step.broken == Broken::nothing &&
                   std::equal(packed.data(), packed.data() + words, visited.state(i));
        });
    }
    take([](const auto& step, const State&) { return step.broken != Broken::nothing; });
    return trace;
}

template <class Model>
Outcome explore(const Model& m) {
    const double began_s = now_s();
    double told_s = began_s;
    Outcome outcome;
    Visited visited{words_needed(m)};
    auto initial = initial_state(m);
    using State = decltype(initial);
    visited.insert(pack(m, initial), 0);

    std::uint32_t end_of_level = 1;
    for (std::uint32_t i = 0; i < visited.size() && outcome.broken == Broken::nothing; ++i) {
        if (i == end_of_level) {
            ++outcome.depth;
            end_of_level = visited.size();
            if (now_s() - told_s > 5) {
                told_s = now_s();
                std::fprintf(stderr, "    depth %d, %u states, %.0f s\n", outcome.depth, visited.size(),
                             told_s - began_s);
            }
        }
        const State state = unpack(m, visited.state(i));
        for_each_step(m, state, [&](const auto& step, State next) {
            if (outcome.broken != Broken::nothing) {
                return;
            }
            outcome.taken |= only(static_cast<int>(step.kind));
            if (step.broken != Broken::nothing) {
                outcome.broken = step.broken;
                outcome.trace = trace_to(m, visited, i);
                return;
            }
            sort_nodes(m, next);
            visited.insert(pack(m, next), i);
        });
    }
    outcome.states = visited.size();
    outcome.bytes = visited.bytes();
    outcome.seconds = now_s() - began_s;
    if (!outcome.trace.empty()) {
        outcome.depth = static_cast<int>(outcome.trace.size());
    }
    return outcome;
}

}  // namespace model
