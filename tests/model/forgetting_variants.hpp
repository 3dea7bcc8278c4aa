// SPDX-License-Identifier: Apache-2.0
// The variants of forgetting.hpp to explore, and what each must show. The quarantine is two ticks.
#pragma once

#include <string>
#include <vector>

#include "common.hpp"
#include "forgetting.hpp"

namespace model::forgetting {

using Variants = std::vector<Variant<Model>>;

// Only A extends, and a node that forgets is empty.
inline Model three_nodes(int first_ttl, int second_ttl) {
    return {.nodes = 3,
            .ttls = {first_ttl, second_ttl},
            .extenders = 1,
            .has_snapshots = false,
            .has_adoptions = false,
            .has_counters = false};
}

inline Model slow_acquires(Flaw flaw) {
    Model model = three_nodes(2, 2);
    model.patience = 1;
    model.flaw = flaw;
    return model;
}

inline Variants right_variants() {
    return {
        {"ttls above the quarantine", Expect::holds, {.patience = ttl_max}},
        {"ttls above and at the quarantine", Expect::holds, {.ttls = {3, 2}, .patience = ttl_max}},
        {"ttls above and below the quarantine", Expect::holds, {.ttls = {3, 1}, .patience = ttl_max}},
        {"no doubt, but ttls within the quarantine", Expect::holds, {.ttls = {2, 1}, .flaw = Flaw::no_doubt}},
        {"ttls above and below the quarantine", Expect::holds, three_nodes(3, 1)},
        {"ttls at the quarantine", Expect::holds, three_nodes(2, 2)},
        {"ttls above the quarantine", Expect::holds, three_nodes(3, 3)},
        {"slow acquires", Expect::holds, slow_acquires(Flaw::none)},
        {"both extend; snapshots, adoptions and counters", Expect::holds, {.nodes = 3, .ttls = {2, 1}}, true},
    };
}

inline Variants wrong_variants() {
    constexpr auto two = Expect::not_exclusive;
    const auto without_snapshots = [](Flaw flaw, int first_ttl, int second_ttl) {
        return Model{.ttls = {first_ttl, second_ttl}, .has_snapshots = false, .flaw = flaw};
    };
    return {
        {"no pause", two, without_snapshots(Flaw::no_pause, 2, 2)},
        {"the pause is the caller's own ttl", two, without_snapshots(Flaw::pause_is_own_ttl, 2, 1)},
        {"no doubt, and a ttl above the quarantine", two, without_snapshots(Flaw::no_doubt, 3, 1)},
        {"a later yes ends the doubt", two, without_snapshots(Flaw::doubt_ends, 3, 3)},
        {"the time until doubt counts from the reply", two,
         without_snapshots(Flaw::trust_counts_from_reply, 3, 3)},
        {"an adoption ignores the pause", two, {.flaw = Flaw::adoption_ignores_pause}},
        {"a yes from a pause counts once that pause is over", two,
         without_snapshots(Flaw::counts_yes_after_pause, 2, 2)},
        {"a newcomer's yes to an extension always counts", two, slow_acquires(Flaw::newcomer_always_counts)},
        {"the counter decides a reclaim", Expect::robbed, without_snapshots(Flaw::counter_decides, 2, 2)},
    };
}

inline std::vector<Variants> variants() { return {right_variants(), wrong_variants()}; }

inline std::vector<Due<Kind>> steps_due(const Model& m) {
    std::vector<Due<Kind>> due = {{Kind::forget, "loss"},          {Kind::yes_in_pause, "attempt in a pause"},
                                  {Kind::acquired, "acquisition"}, {Kind::extended, "extension"},
                                  {Kind::restore, "restore"},      {Kind::release, "release"}};
    if (m.ttls[0] > quarantine) due.push_back({Kind::extended_in_doubt, "extension in doubt"});
    if (m.has_snapshots) due.push_back({Kind::load_snapshot, "snapshot"});
    if (m.has_adoptions) due.push_back({Kind::adopted, "adoption"});
    if (m.has_counters) due.push_back({Kind::lift, "lift"});
    return due;
}

inline std::string shape(const Model& m) { return "N=" + std::to_string(m.nodes) + " K=2"; }

}  // namespace model::forgetting
