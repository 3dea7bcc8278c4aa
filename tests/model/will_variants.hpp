// SPDX-License-Identifier: Apache-2.0
// The variants of will.hpp to explore, and what each must show.
#pragma once

#include <string>
#include <vector>

#include "common.hpp"
#include "will.hpp"

namespace model::will {

using Variants = std::vector<Variant<Model>>;

inline Variants right_variants() {
    constexpr auto holds = Expect::holds;
    return {
        {"a will", holds, {}},
        {"a will", holds, {.nodes = 5}, /*takes_long=*/true},
        {"passing on, raising", holds, {.passes_on = true, .raises = true}},
        {"the holder had adopted a hand-over that arrives again", holds, {.was_adopted = true}},
        {"an adopter while the holder lives", holds, {.adopts_early = true}},
        {"an adopter while the holder lives, raising", holds, {.raises = true, .adopts_early = true}},
        {"an old copy replaces the file, raising", holds, {.raises = true, .restores_copy = true}},
        {"repeated extensions, passing on", holds, {.passes_on = true, .repeats = true}},
        {"repeated extensions, an adopter while the holder lives, raising",
         holds,
         {.raises = true, .adopts_early = true, .repeats = true}},
    };
}

// The library has this gap; README.md explains it.
inline Variants gaps() {
    return {
        {"gap: the holder dies during a raise", Expect::not_freed, {.raises = true, .frees_in_raise = true}},
    };
}

inline Variants wrong_variants() {
    constexpr auto two_holders = Expect::not_exclusive;
    constexpr auto too_early = Expect::freed_too_early;
    return {
        {"the death is inferred from a connection, a name, a pid or a copy",
         two_holders,
         {.flaw = Flaw::trusts_false_proof}},
        {"the will deletes by name", two_holders, {.flaw = Flaw::deletes_by_name}},
        {"the will runs the ordinary release script", two_holders, {.flaw = Flaw::ignores_counter}},
        {"the entry has the fencing token, not the top of the reserved numbers",
         Expect::not_freed,
         {.passes_on = true, .flaw = Flaw::writes_fencing_token}},
        {"the entry has K' before a quorum has confirmed it",
         two_holders,
         {.raises = true, .flaw = Flaw::writes_pending_raise}},
        {"the will also deletes a key whose counter has the value of a pending K'",
         two_holders,
         {.raises = true, .flaw = Flaw::also_frees_pending_raise}},
        {"a raise without the leading zero, and an adopter while the holder lives",
         two_holders,
         {.raises = true, .adopts_early = true, .flaw = Flaw::no_leading_zero}},
        {"the entry keeps its number after a raise",
         Expect::not_freed,
         {.raises = true, .flaw = Flaw::forgets_raise}},
        {"the entry is erased after detach()", too_early, {.flaw = Flaw::erases_after_detach}},
        {"the previous holder keeps its entry after passing on",
         too_early,
         {.passes_on = true, .flaw = Flaw::previous_holder_keeps_entry}},
        {"a hand-over has the fencing token, and an old copy replaces the file",
         two_holders,
         {.restores_copy = true, .flaw = Flaw::hands_over_fence}},
        {"the holder had kept the fencing token of a hand-over that arrives again",
         two_holders,
         {.was_adopted = true, .flaw = Flaw::takes_over_fence}},
        {"a lock with at_least has an entry", too_early, {.flaw = Flaw::covers_at_least}},
        {"the store ignores fencing tokens", Expect::late_write, {.flaw = Flaw::store_ignores_tokens}},
    };
}

inline std::vector<Variants> variants() { return {right_variants(), gaps(), wrong_variants()}; }

inline std::vector<Due<Kind>> steps_due(const Model& m) {
    std::vector<Due<Kind>> due = {{Kind::detach, "detach"},
                                  {Kind::late_acquire, "late acquire"},
                                  {Kind::late_put_back, "late put-back"},
                                  {Kind::take_over, "the contender holds"},
                                  {Kind::adopt_beside_will, "the adopter holds beside the will"}};
    if (m.repeats) due.push_back({Kind::late_extend, "late extension"});
    if (m.passes_on) due.push_back({Kind::pass_on, "pass on"});
    due.push_back(m.raises ? Due<Kind>{Kind::confirm, "raise"} : Due<Kind>{Kind::land_write, "late write"});
    return due;
}

inline std::string shape(const Model& m) { return "N=" + std::to_string(m.nodes) + " K=3"; }

}  // namespace model::will
