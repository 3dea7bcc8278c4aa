// SPDX-License-Identifier: Apache-2.0
// The variants of joining.hpp to explore, and what each must show.
#pragma once

#include <string>
#include <vector>

#include "common.hpp"
#include "joining.hpp"

namespace model::joining {

using Variants = std::vector<Variant<Model>>;

inline Variants right_variants() {
    constexpr auto holds = Expect::holds;
    constexpr bool takes_long = true;
    return {
        {"joining", holds, {.threads = 3}, takes_long},
        {"joining, ttls up to 3", holds, {.ttl_max = 3}, takes_long},
        {"joining", holds, {.nodes = 5}},
        {"joining, hand-over", holds, {.hand_over = true}},
        {"share(), joining", holds, {.share = true}},
        {"share(), joining, hand-over", holds, {.hand_over = true, .share = true}, takes_long},
        {"share(), joining, ttls up to 3", holds, {.ttl_max = 3, .share = true}, takes_long},
    };
}

inline Variants wrong_variants() {
    constexpr auto unprotected = Expect::unprotected;
    return {
        {"the first to leave releases", unprotected, {.flaw = Flaw::first_to_leave_releases}},
        {"a thread joins after the release was sent", unprotected, {.flaw = Flaw::joins_after_release}},
        {"a thread joins with the full ttl as its validity",
         unprotected,
         {.flaw = Flaw::joins_with_full_ttl}},
        {"an extend may lower the end", unprotected, {.flaw = Flaw::extend_lowers_end}},
        {"the shared token is handed over, and its adopter releases it",
         unprotected,
         {.hand_over = true, .flaw = Flaw::hands_over_shared_token}},
        {"after share(), an extend counts the plain token",
         unprotected,
         {.share = true, .flaw = Flaw::extend_counts_plain_token}},
    };
}

inline std::vector<Variants> variants() { return {right_variants(), wrong_variants()}; }

inline std::vector<Due<Kind>> steps_due(const Model& m) {
    std::vector<Due<Kind>> due = {{Kind::tick, "tick"},           {Kind::begin_acquire, "acquire"},
                                  {Kind::begin_extend, "extend"}, {Kind::confirm, "confirm"},
                                  {Kind::complete, "complete"},   {Kind::join, "join"},
                                  {Kind::leave, "leave"},         {Kind::leave_last, "leave last"},
                                  {Kind::late_read, "late read"}, {Kind::release, "release"}};
    if (m.hand_over) {
        due.insert(due.end(),
                   {{Kind::begin_hand_over, "begin to hand over"}, {Kind::hand_over, "hand over"}});
    }
    if (m.share) {
        due.insert(due.end(), {{Kind::begin_share, "share"},
                               {Kind::late_write, "late write"},
                               {Kind::late_share, "late share"}});
    }
    return due;
}

inline std::string shape(const Model& m) {
    return "N=" + std::to_string(m.nodes) + " K=" + std::to_string(m.holders());
}

}  // namespace model::joining
