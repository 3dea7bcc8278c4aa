// SPDX-License-Identifier: Apache-2.0
// The variants of repeating.hpp to explore, and what each must show.
#pragma once

#include <string>
#include <vector>

#include "common.hpp"
#include "repeating.hpp"

namespace model::repeating {

using Variants = std::vector<Variant<Model>>;

inline Variants right_variants() {
    return {
        {"asking again", Expect::holds, {.nodes = 5}},
        {"asking again, shortening", Expect::holds, {.shortens = true}},
    };
}

// The library has this gap without fencing; README.md explains it.
inline Variants gaps() {
    return {
        {"gap: a shortening extension is sent once, and runs after a later request",
         Expect::unprotected,
         {.shortens = true, .shortens_late = true}},
    };
}

inline Variants wrong_variants() {
    constexpr auto unprotected = Expect::unprotected;
    return {
        {"a shortening extension is sent again",
         unprotected,
         {.shortens = true, .flaw = Flaw::repeats_shortening}},
        {"every extension sets the ttl exactly", unprotected, {.flaw = Flaw::extend_lowers_end}},
        {"an extension's validity counts from the second send",
         unprotected,
         {.flaw = Flaw::counts_from_second_send}},
        {"an acquire starts over and accepts its own old key", unprotected, {.flaw = Flaw::accepts_own_key}},
        {"the attempt after an undo has the old token", unprotected, {.flaw = Flaw::reuses_token}},
    };
}

inline std::vector<Variants> variants() { return {right_variants(), gaps(), wrong_variants()}; }

inline std::vector<Due<Kind>> steps_due(const Model& m) {
    std::vector<Due<Kind>> due = {{Kind::complete, "complete"},
                                  {Kind::complete_second_attempt, "complete with a new token"},
                                  {Kind::stray_acquire, "stray acquire"},
                                  {Kind::stray_extend, "stray extension"},
                                  {Kind::release, "release"}};
    if (m.shortens) due.push_back({Kind::stray_shorten, "stray shortening extension"});
    return due;
}

inline std::string shape(const Model& m) { return "N=" + std::to_string(m.nodes) + " K=1"; }

}  // namespace model::repeating
