// SPDX-License-Identifier: Apache-2.0
// The variants of fencing.hpp to explore, and what each must show.
#pragma once

#include <string>
#include <vector>

#include "common.hpp"
#include "fencing.hpp"

namespace model::fencing {

using Variants = std::vector<Variant<Model>>;

inline Variants right_variants() {
    constexpr auto holds = Expect::holds;
    constexpr auto any_time = PutBack::any_time;
    constexpr bool takes_long = true;
    return {
        {"counters alone", holds, {}},
        {"client proposals", holds, {.proposal_max = 3}},
        {"extend", holds, {.extend = true}},
        {"extend, put-back", holds, {.extend = true, .put_back = any_time}},
        {"client proposals, extend, put-back",
         holds,
         {.proposal_max = 3, .extend = true, .put_back = any_time}},
        {"duplicate delivery, client proposals",
         holds,
         {.acquisitions = 2, .proposal_max = 3, .deliveries = 2},
         takes_long},
        {"duplicate delivery, extend, put-back",
         holds,
         {.acquisitions = 2, .deliveries = 2, .extend = true, .put_back = any_time}},
        {"duplicate delivery, client proposals, extend, put-back",
         holds,
         {.acquisitions = 2, .proposal_max = 3, .deliveries = 2, .extend = true, .put_back = any_time}},
        {"extend, put-back", holds, {.nodes = 4, .acquisitions = 2, .extend = true, .put_back = any_time}},
        {"extend, put-back", holds, {.nodes = 5, .acquisitions = 2, .extend = true, .put_back = any_time}},
        {"counters alone", holds, {.acquisitions = 4}, takes_long},
        {"counters alone", holds, {.nodes = 5}, takes_long},
        {"client proposals", holds, {.nodes = 5, .proposal_max = 2}, takes_long},
        {"extend, put-back", holds, {.nodes = 5, .extend = true, .put_back = any_time}, takes_long},
    };
}

// Variants in which clients adopt with A's token alone. Each adoption counts as an acquisition.
inline Variants adoption_variants() {
    constexpr auto holds = Expect::holds;
    constexpr auto any_time = PutBack::any_time;
    return {
        {"one adopts", holds, {.adopters = 1, .extend = true, .put_back = any_time}},
        {"one adopts, client proposals",
         holds,
         {.proposal_max = 3, .adopters = 1, .extend = true, .put_back = any_time}},
        {"two adopt by one token", holds, {.adopters = 2, .extend = true, .put_back = any_time}},
        {"two adopt by one token, client proposals",
         holds,
         {.proposal_max = 3, .adopters = 2, .extend = true, .put_back = any_time}},
        {"one adopts, duplicate delivery",
         holds,
         {.acquisitions = 2, .deliveries = 2, .adopters = 1, .extend = true, .put_back = any_time}},
        {"two adopt by one token", holds, {.nodes = 5, .adopters = 2, .extend = true}, true},
        {"two adopt by one token and one acquires",
         holds,
         {.acquisitions = 4, .adopters = 2, .extend = true},
         true},
        {"two adopt by one token and commit the largest value granted",
         Expect::tokens_wrong,
         {.adopters = 2, .adopt_commits_above = false}},
    };
}

// Variants in which an acquisition takes several numbers, so that the lease can be passed on within a
// process.
inline Variants block_variants() {
    constexpr auto holds = Expect::holds;
    constexpr auto tokens_wrong = Expect::tokens_wrong;
    constexpr auto any_time = PutBack::any_time;
    return {
        {"blocks", holds, {.block_max = 2}},
        {"blocks, extend, put-back",
         holds,
         {.acquisitions = 2, .block_max = 3, .extend = true, .put_back = any_time}},
        {"blocks, duplicate delivery", holds, {.acquisitions = 2, .deliveries = 2, .block_max = 2}},
        {"blocks, duplicate delivery, client proposals",
         holds,
         {.acquisitions = 2, .proposal_max = 3, .deliveries = 2, .block_max = 2},
         true},
        {"blocks, one adopts",
         holds,
         {.acquisitions = 2, .adopters = 1, .block_max = 2, .extend = true, .put_back = any_time}},
        {"blocks, extend", holds, {.block_max = 2, .extend = true}, true},
        {"blocks", holds, {.nodes = 5, .block_max = 2}, true},
        {"blocks, two adopt by one token", holds, {.adopters = 2, .block_max = 2, .extend = true}, true},
        {"blocks that begin with the value granted",
         tokens_wrong,
         {.block_max = 2, .blocks = Blocks::begin_with_value}},
        {"blocks, though the value granted is only above the counter",
         tokens_wrong,
         {.block_max = 2, .blocks = Blocks::by_counter_plus_one}},
        {"blocks, extend writes the holder's own number",
         tokens_wrong,
         {.block_max = 2, .extend_writes_number = true, .extend = true}},
        {"blocks, also for adopters",
         tokens_wrong,
         {.adopters = 2, .block_max = 2, .adopters_take_blocks = true}},
    };
}

inline Variants wrong_variants() {
    constexpr auto tokens_wrong = Expect::tokens_wrong;
    return {
        {"naive: maximum of the counters, no second round", tokens_wrong, {.agreement = Agreement::none}},
        {"second round, one node that has the maximum is enough",
         tokens_wrong,
         {.agreement = Agreement::one_node}},
        {"second round without the owner check", tokens_wrong, {.commit_checks_owner = false}},
        {"second round without counter <= M, duplicate delivery",
         tokens_wrong,
         {.acquisitions = 2, .deliveries = 2, .commit_checks_counter = false}},
        {"N=4 with a quorum of 2", tokens_wrong, {.nodes = 4, .quorum = 2}},
        {"extend with the owner check alone",
         Expect::extended_too_late,
         {.extend = true, .extend_checks_counter = false}},
        {"put-back without counter <= T",
         Expect::extended_too_late,
         {.extend = true, .put_back = PutBack::after_quorum, .put_back_checks_counter = false}},
    };
}

inline Variants forgetting_variants() {
    constexpr auto holds = Expect::holds;
    constexpr auto tokens_wrong = Expect::tokens_wrong;
    constexpr auto any_time = PutBack::any_time;
    return {
        {"forgets; its counter restarts above all others",
         holds,
         {.extend = true, .put_back = any_time, .forgetting = Forgetting::restarts_above_all}},
        {"forgets; sits out until attempts from before ended, is re-seeded",
         holds,
         {.extend = true, .put_back = any_time, .forgetting = Forgetting::sits_out_and_reseeded},
         true},
        {"forgets; votes at once", tokens_wrong, {.forgetting = Forgetting::votes_at_once}},
        {"forgets; re-seeded at once, an acquire is in flight",
         tokens_wrong,
         {.forgetting = Forgetting::reseeded_at_once}},
        {"forgets; sits out, not re-seeded", tokens_wrong, {.forgetting = Forgetting::sits_out}},
    };
}

// A node that sits out only acquires may still get a put-back while its counter is missing.
inline Variants forgetting_and_put_back_variants() {
    constexpr auto holds = Expect::holds;
    constexpr auto too_late = Expect::extended_too_late;
    constexpr auto any_time = PutBack::any_time;
    constexpr auto after_quorum = PutBack::after_quorum;
    constexpr auto reseeded = Forgetting::sits_out_and_reseeded;
    constexpr auto clock = Forgetting::clock_and_sits_out;
    return {
        {"forgets; sits out from acquires only, is re-seeded; put-back unchanged",
         too_late,
         {.acquisitions = 2,
          .extend = true,
          .put_back = after_quorum,
          .forgetting = reseeded,
          .away_from_acquires_only = true}},
        {"forgets; sits out from acquires only, is re-seeded; put-back needs a counter",
         holds,
         {.extend = true,
          .put_back = any_time,
          .put_back_needs_counter = true,
          .forgetting = reseeded,
          .away_from_acquires_only = true},
         true},
        {"forgets; sits out from acquires only, is re-seeded; put-back unchanged, no extend",
         holds,
         {.put_back = any_time, .forgetting = reseeded, .away_from_acquires_only = true},
         true},
        {"forgets; perfect clocks, sits out from acquires only; put-back unchanged, no extend",
         holds,
         {.put_back = any_time, .forgetting = clock, .away_from_acquires_only = true},
         true},
        {"forgets; perfect clocks as proposals, votes at once",
         Expect::tokens_wrong,
         {.forgetting = Forgetting::clock}},
        {"forgets; perfect clocks, sits out", holds, {.extend = true, .forgetting = clock}},
        {"forgets; perfect clocks, sits out from acquires only; put-back unchanged",
         too_late,
         {.acquisitions = 2,
          .extend = true,
          .put_back = after_quorum,
          .forgetting = clock,
          .away_from_acquires_only = true}},
        {"forgets; perfect clocks, sits out from acquires only; put-back needs a counter",
         holds,
         {.extend = true,
          .put_back = any_time,
          .put_back_needs_counter = true,
          .forgetting = clock,
          .away_from_acquires_only = true}},
    };
}

inline std::vector<Variants> variants() {
    return {right_variants(), adoption_variants(),   block_variants(),
            wrong_variants(), forgetting_variants(), forgetting_and_put_back_variants()};
}

inline std::vector<Due<Kind>> steps_due(const Model& m) {
    std::vector<Due<Kind>> due = {{Kind::begin, "begin"},   {Kind::grant, "grant"},
                                  {Kind::agree, "agree"},   {Kind::choose, "choose"},
                                  {Kind::commit, "commit"}, {Kind::complete, "complete"}};
    if (m.extend) {
        due.insert(due.end(), {{Kind::begin_late_extend, "late extend"}, {Kind::extend, "extend"}});
    }
    if (m.put_back != PutBack::never) {
        due.push_back({Kind::put_back, "put-back"});
    }
    if (m.adopters > 0) {
        due.push_back({Kind::adopt, "adopt"});
    }
    if (m.forgetting != Forgetting::never) {
        due.push_back({Kind::forget, "forget"});
    }
    if (m.sits_out()) {
        due.insert(due.end(), {{Kind::give_up, "give up"}, {Kind::come_back, "come back"}});
    }
    if (m.forgetting == Forgetting::sits_out_and_reseeded) {
        due.push_back({Kind::reseed, "re-seed"});
    }
    return due;
}

inline std::string shape(const Model& m) {
    return "N=" + std::to_string(m.nodes) + " K=" + std::to_string(m.acquisitions);
}

}  // namespace model::fencing
