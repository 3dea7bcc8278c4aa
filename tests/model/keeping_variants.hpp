// SPDX-License-Identifier: Apache-2.0
// The variants of keeping.hpp to explore, and what each must show.
#pragma once

#include <string>
#include <vector>

#include "common.hpp"
#include "keeping.hpp"

namespace model::keeping {

using Variants = std::vector<Variant<Model>>;

inline Variants right_variants() {
    constexpr bool takes_long = true;
    return {
        {"late shortenings and an open renewal", Expect::holds, {}},
        {"late shortenings and an open renewal", Expect::holds, {.nodes = 5}, takes_long},
        {"a shortening with the ceiling does not wait for a pending raise",
         Expect::holds,
         {.completes_raise_first = false}},
        {"an open renewal without fencing", Expect::holds, {.fencing = false, .shortens = false}},
    };
}

// The library has this gap; README.md explains it.
inline Variants gaps() {
    return {{"gap: late shortenings without fencing", Expect::unprotected, {.fencing = false}}};
}

inline Variants wrong_variants() {
    constexpr auto unprotected = Expect::unprotected;
    return {
        {"no raise after a shortening", unprotected, {.flaw = Flaw::never_raises}},
        {"only the first extension carries a raise", unprotected, {.flaw = Flaw::sends_raise_once}},
        {"a shortening carries the pending raise", unprotected, {.flaw = Flaw::shortening_carries_raise}},
        {"a hand-over after a shortening carries the ceiling",
         unprotected,
         {.flaw = Flaw::hands_over_ceiling}},
        {"a shortening does not close the open renewal",
         unprotected,
         {.flaw = Flaw::shortening_leaves_renewal_open}},
        {"the votes of two rounds are added up", unprotected, {.flaw = Flaw::adds_up_rounds}},
        {"a renewal's validity counts from its last yes", unprotected, {.flaw = Flaw::counts_from_last_yes}},
    };
}

inline std::vector<Variants> variants() { return {right_variants(), gaps(), wrong_variants()}; }

inline std::vector<Due<Kind>> steps_due(const Model& m) {
    std::vector<Due<Kind>> due = {{Kind::tick, "tick"},
                                  {Kind::complete, "complete"},
                                  {Kind::complete_beside_extension, "complete a renewal during an extension"},
                                  {Kind::stray_extend, "stray extension"}};
    if (m.fencing) due.push_back({Kind::complete_raise, "complete a raise"});
    if (m.shortens) {
        due.push_back({Kind::stray_shorten, "stray shortening"});
        due.push_back({Kind::refuse_shorten, "refuse a shortening that would cut the lease"});
    }
    return due;
}

inline std::string shape(const Model& m) { return "N=" + std::to_string(m.nodes) + " K=1"; }

}  // namespace model::keeping
