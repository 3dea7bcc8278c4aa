// SPDX-License-Identifier: Apache-2.0
// The variants of exclusion.hpp to explore, and what each must show.
#pragma once

#include <string>
#include <vector>

#include "common.hpp"
#include "exclusion.hpp"

namespace model::exclusion {

using Variants = std::vector<Variant<Model>>;

constexpr auto holds = Expect::holds;
constexpr bool takes_long = true;

inline Variants lock_variants() {
    constexpr auto not_exclusive = Expect::not_exclusive;
    return {
        {"readers and writers", holds, {.clients = 4}},
        {"readers and writers, share()", holds, {.share = true}},
        {"readers and writers, share()", holds, {.clients = 4, .share = true}, takes_long},
        {"readers and writers, share()", holds, {.nodes = 5, .share = true}, takes_long},
        {"two resources, share()", holds, {.clients = 2, .resources = 2, .share = true}},
        {"two resources", holds, {.resources = 2}, takes_long},
        {"any reader that leaves deletes the key", not_exclusive, {.flaw = Flaw::any_reader_deletes_key}},
        {"a writer goes on after an unconfirmed share()",
         not_exclusive,
         {.share = true, .flaw = Flaw::writes_after_unconfirmed_share}},
        {"two resources: a node grants those that are free",
         not_exclusive,
         {.clients = 2, .resources = 2, .flaw = Flaw::grants_what_is_free}},
        {"N=4 with a quorum of 2", not_exclusive, {.nodes = 4, .quorum = 2}},
    };
}

inline Variants permit_variants() {
    constexpr auto too_many = Expect::too_many_permits;
    return {
        {"permits, k = 2", holds, {.clients = 4, .k_max = 2}},
        {"permits, k = 2", holds, {.nodes = 5, .k_max = 2}},
        {"permits, each client has k = 1 or 2", holds, {.k_max = 2, .k_min = 1}},
        {"permits, each client has k = 1, 2 or 3", holds, {.clients = 4, .k_max = 3, .k_min = 1}, takes_long},
        {"permits, the smallest k is taken for the limit",
         too_many,
         {.k_max = 2, .k_min = 1, .flaw = Flaw::smallest_k_is_limit}},
        {"permits, k = 2, each node counts its tokens",
         too_many,
         {.k_max = 2, .flaw = Flaw::counts_per_node}},
        {"permits, k = 2, each node counts its tokens",
         too_many,
         {.nodes = 5, .k_max = 2, .flaw = Flaw::counts_per_node}},
    };
}

inline std::vector<Variants> variants() { return {lock_variants(), permit_variants()}; }

inline std::vector<Due<Kind>> steps_due(const Model& m) {
    std::vector<Due<Kind>> due = {{Kind::begin, "begin"},
                                  {Kind::grant, "grant"},
                                  {Kind::complete, "complete"},
                                  {Kind::end, "end"},
                                  {Kind::remove, "remove"}};
    if (m.share) {
        due.insert(due.end(), {{Kind::begin_share, "begin to share"},
                               {Kind::share, "share"},
                               {Kind::confirm_share, "confirm a share"},
                               {Kind::put_back, "a reader's put-back"}});
    }
    return due;
}

inline std::string shape(const Model& m) {
    return "N=" + std::to_string(m.nodes) + " K=" + std::to_string(m.clients);
}

}  // namespace model::exclusion
