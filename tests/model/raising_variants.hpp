// SPDX-License-Identifier: Apache-2.0
// The variants of raising.hpp to explore, and what each must show.
#pragma once

#include <string>
#include <vector>

#include "common.hpp"
#include "raising.hpp"

namespace model::raising {

using Variants = std::vector<Variant<Model>>;

constexpr int x = only(0);
constexpr int y = only(1);

// These never raise.
constexpr Client old_writer{.writes = x};
constexpr Client old_reader{.reads = x};
constexpr Client old_writer_of_y{.writes = y};
constexpr Client old_writer_of_both{.writes = x | y};
constexpr Client old_adopter{.writes = x, .start = Start::adopt};

constexpr Client writer{.writes = x, .raises = 1};
constexpr Client reader{.reads = x, .raises = 1};
constexpr Client writer_twice{.writes = x, .raises = 2};
constexpr Client joined{.reads = x, .raises = 2, .is_joined = true};
constexpr Client passing{.writes = x, .raises = 1, .block = 2};
constexpr Client writer_of_both{.writes = x | y, .raises = 1};
constexpr Client mixed{.writes = x, .reads = y, .raises = 1};
constexpr Client adopter{.writes = x, .raises = 1, .start = Start::adopt};
constexpr Client next_writer{.writes = x, .raises = 1, .start = Start::hand_over};
constexpr Client next_reader{.reads = x, .raises = 1, .start = Start::hand_over};
constexpr Client a_shares{.reads = x, .raises = 1, .start = Start::share};
constexpr Client a_shares_both{.reads = x | y, .start = Start::share};

constexpr auto holds = Expect::holds;
constexpr auto too_late = Expect::extended_too_late;
constexpr bool takes_long = true;

// Each name gives the holder first, and then its rivals.
inline Variants holder_variants() {
    return {
        {"a writer, a writer, failed attempts", holds, {.clients = {writer, old_writer}, .failures_max = 4}},
        {"a writer, a writer, client proposals", holds, {.clients = {writer, old_writer}, .proposal_max = 4}},
        {"a writer, a reader, failed attempts", holds, {.clients = {writer, old_reader}, .failures_max = 4}},
        {"a reader, a writer, failed attempts", holds, {.clients = {reader, old_writer}, .failures_max = 4}},
        {"a writer that raises twice, a writer", holds, {.clients = {writer_twice, old_writer}}},
        {"joined readers that raise twice, a writer", holds, {.clients = {joined, old_writer}}},
        {"two writers that both raise", holds, {.clients = {writer, writer}}},
        {"a writer and a reader that both raise", holds, {.clients = {writer, reader}}},
        {"passing on, a writer, failed attempts",
         holds,
         {.clients = {passing, old_writer}, .failures_max = 4}},
        {"a writer, a writer", holds, {.clients = {writer, old_writer}, .nodes = 5, .margin_max = 2}},
        {"write x and y, a writer of y, failed attempts",
         holds,
         {.clients = {writer_of_both, old_writer_of_y}, .margin_max = 2, .failures_max = 2}},
        {"write x and read y, a writer of both", holds, {.clients = {mixed, old_writer_of_both}}},
        {"share(), a writer", holds, {.clients = {writer, a_shares, old_writer}, .margin_max = 2}},
    };
}

inline Variants larger_holder_variants() {
    Variants all{
        {"a writer, two writers", holds, {.clients = {writer, old_writer, old_writer}}},
        {"a reader, a reader, a writer",
         holds,
         {.clients = {reader, old_reader, old_writer}, .margin_max = 2}},
        {"a writer that raises twice, a writer, failed attempts",
         holds,
         {.clients = {writer_twice, old_writer}, .failures_max = 5}},
        {"two writers that both raise, failed attempts",
         holds,
         {.clients = {writer, writer}, .failures_max = 4}},
        {"a writer, a writer, failed attempts",
         holds,
         {.clients = {writer, old_writer}, .nodes = 5, .margin_max = 2, .failures_max = 2}},
        {"a reader, a writer", holds, {.clients = {reader, old_writer}, .nodes = 5, .margin_max = 2}},
        {"write x and read y, share(), a writer of y",
         holds,
         {.clients = {mixed, a_shares_both, old_writer_of_y}, .margin_max = 2}},
    };
    for (Variant<Model>& variant : all) variant.takes_long = true;
    return all;
}

inline Variants hand_over_variants() {
    const std::vector<Client> writers{writer, next_writer, old_writer};
    const std::vector<Client> readers{reader, next_reader, old_writer};
    return {
        {"hand-over", holds, {.clients = writers, .margin_max = 2}},
        {"hand-over, failed attempts",
         holds,
         {.clients = writers, .margin_max = 2, .failures_max = 3},
         takes_long},
        {"hand-over of a reader", holds, {.clients = readers, .margin_max = 2}, takes_long},
        // The nodes that have K' refuse the receiver. That may cost it the lock, but breaks no claim.
        {"hand-over of the old number after a raise",
         holds,
         {.clients = writers, .margin_max = 2, .flaw = Flaw::hands_over_old_number}},
    };
}

// In each of these, another request with the holder's token may write exactly K'. README.md explains the gap.
inline Variants same_token_variants() {
    return {
        {"duplicate delivery", holds, {.clients = {writer, old_writer}, .deliveries = 2}},
        {"an adopter while the holder goes on",
         holds,
         {.clients = {writer, old_adopter}, .proposal_max = 3, .failures_max = 2}},
        {"gap: a holder and its adopter both raise",
         too_late,
         {.clients = {writer, adopter}, .proposal_max = 3, .failures_max = 4, .needs_report = true}},
        {"a holder and its adopter both raise; only unique and ordered",
         holds,
         {.clients = {writer, adopter}, .proposal_max = 3, .failures_max = 4, .checks_extensions = false}},
    };
}

inline Variants wrong_variants() {
    const std::vector<Client> writers{writer, old_writer};
    Variants all{
        {"put back and extend whatever the counter is",
         too_late,
         {.clients = writers, .flaw = Flaw::ignores_counter}},
        {"a raise with counter <= K'", too_late, {.clients = writers, .flaw = Flaw::raises_like_commit}},
        {"a raise without the leading zero", too_late, {.clients = writers, .flaw = Flaw::no_leading_zero}},
        {"a reader's raise does not raise the counter",
         too_late,
         {.clients = {reader, old_writer}, .flaw = Flaw::reader_keeps_counter}},
        {"a joined reader's earlier extension confirms the raise",
         too_late,
         {.clients = {joined, old_writer}, .flaw = Flaw::any_extension_confirms}},
        {"a raise of the first resource only",
         too_late,
         {.clients = {writer_of_both, old_writer_of_y}, .flaw = Flaw::raises_first_resource}},
        {"share() compares with a pending K'",
         Expect::writer_between,
         {.clients = {writer, a_shares, old_writer}, .flaw = Flaw::shares_with_target}},
    };
    for (Variant<Model>& variant : all) variant.model.needs_report = true;
    return all;
}

inline std::vector<Variants> variants() {
    return {holder_variants(), larger_holder_variants(), hand_over_variants(), same_token_variants(),
            wrong_variants()};
}

inline std::vector<Due<Kind>> steps_due(const Model& m) {
    std::vector<Due<Kind>> due{{Kind::agree, "complete in one round"},
                               {Kind::raise, "raise"},
                               {Kind::confirm, "confirm a raise"},
                               {Kind::put_back, "put-back"},
                               {Kind::refill, "refill"}};
    if (m.checks_extensions) due.push_back({Kind::begin_late_extend, "an extension that begins too late"});
    if (!m.clients[0].is_joined) due.push_back({Kind::earlier_round, "a request of an earlier round"});
    if (m.failures_max > 0) due.push_back({Kind::fail, "a failed attempt"});
    for (const Client& client : m.clients) {
        const bool hands_over = client.start == Start::hand_over;
        if (client.block > 1) due.push_back({Kind::pass_on, "pass on"});
        if (client.start == Start::share) due.push_back({Kind::share, "share"});
        if (hands_over) due.push_back({Kind::hand_over, "hand over the numbers"});
        if (client.start == Start::adopt || (hands_over && m.flaw != Flaw::hands_over_old_number)) {
            due.push_back({Kind::adopt, "adopt"});
        }
    }
    return due;
}

inline std::string shape(const Model& m) {
    return "N=" + std::to_string(m.nodes) + " K=" + std::to_string(m.size());
}

}  // namespace model::raising
