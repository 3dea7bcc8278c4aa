// SPDX-License-Identifier: Apache-2.0
// The variants of readers.hpp to explore, and what each must show.
#pragma once

#include <string>
#include <vector>

#include "common.hpp"
#include "readers.hpp"

namespace model::readers {

using Variants = std::vector<Variant<Model>>;

constexpr int x = only(0);
constexpr int y = only(1);
constexpr Client writer{.writes = x};
constexpr Client reader{.reads = x};
constexpr Client mixed{.writes = x, .reads = y};
constexpr Client a_shares{.reads = x, .start = Start::share};
constexpr Client a_shares_both{.reads = x | y, .start = Start::share};
constexpr Client adopts_from_a{.reads = x, .start = Start::adopt};

constexpr auto holds = Expect::holds;
constexpr bool takes_long = true;

inline Variants reading_variants() {
    return {
        {"a writer, two readers", holds, {.clients = {writer, reader, reader}, .checks_refusals = true}},
        {"two writers, a reader", holds, {.clients = {writer, writer, reader}}},
        {"a writer, a reader, client proposals", holds, {.clients = {writer, reader}, .proposal_max = 4}},
        {"a writer, a reader, duplicate delivery", holds, {.clients = {writer, reader}, .deliveries = 2}},
        {"a writer, a reader", holds, {.clients = {writer, reader}, .nodes = 5}},
        {"a writer, a reader, duplicate delivery, client proposals",
         holds,
         {.clients = {writer, reader}, .proposal_max = 3, .deliveries = 2},
         takes_long},
        {"a writer, two readers, client proposals",
         holds,
         {.clients = {writer, reader, reader}, .proposal_max = 3},
         takes_long},
        {"two writers, a reader, client proposals",
         holds,
         {.clients = {writer, writer, reader}, .proposal_max = 3},
         takes_long},
        {"a reader, its adopter, a writer", holds, {.clients = {reader, adopts_from_a, writer}}},
        {"a reader, its adopter, a writer, client proposals",
         holds,
         {.clients = {reader, adopts_from_a, writer}, .proposal_max = 3},
         takes_long},
        {"a reader, two adopters, a writer, no put-back",
         holds,
         {.clients = {reader, adopts_from_a, adopts_from_a, writer}, .put_back = false},
         takes_long},
    };
}

inline Variants wrong_reading_variants() {
    constexpr auto tokens_wrong = Expect::tokens_wrong;
    const std::vector<Client> two_writers{writer, writer, reader};
    const std::vector<Client> two_readers{writer, reader, reader};
    return {
        {"no second round", tokens_wrong, {.clients = {writer, reader}, .flaw = Flaw::no_second_round}},
        {"the first reader does not count up",
         tokens_wrong,
         {.clients = {writer, reader}, .flaw = Flaw::first_reader_keeps_counter}},
        {"a reader's commit counts a node that is not read",
         tokens_wrong,
         {.clients = two_writers, .flaw = Flaw::commit_without_reading}},
        {"a reader's commit with floor <= M",
         tokens_wrong,
         {.clients = two_readers, .flaw = Flaw::commit_at_floor}},
        {"a reader's extend without floor <= T",
         Expect::extended_too_late,
         {.clients = two_writers, .flaw = Flaw::extend_ignores_floor}},
        {"a reader's extend with counter <= T",
         Expect::reader_refused,
         {.clients = two_readers, .checks_refusals = true, .flaw = Flaw::extend_compares_counter}},
        {"a reader's put-back without counter <= T",
         tokens_wrong,
         {.clients = two_writers, .flaw = Flaw::put_back_ignores_counter}},
        {"N=4 with a quorum of 2", tokens_wrong, {.clients = {writer, reader}, .nodes = 4, .quorum = 2}},
    };
}

inline Variants lost_counter_variants() {
    return {
        {"a counter is lost while read; compared with writers' tokens only",
         holds,
         {.clients = {writer, reader, reader},
          .put_back = false,
          .loses_counter = true,
          .protects_readers = false},
         takes_long},
        {"a counter is lost while read; compared with writers' tokens only, client proposals",
         holds,
         {.clients = {writer, reader}, .proposal_max = 3, .loses_counter = true, .protects_readers = false}},
        {"a counter is lost while read; compared with writers' tokens only; no floor + 1",
         Expect::tokens_wrong,
         {.clients = {writer, reader, reader},
          .loses_counter = true,
          .protects_readers = false,
          .flaw = Flaw::read_ignores_floor}},
        {"a counter is lost while read",
         Expect::tokens_wrong,
         {.clients = {writer, reader}, .loses_counter = true}},
    };
}

inline Variants share_variants() {
    constexpr Client adopts_from_b{.reads = x, .start = Start::adopt, .from = 1};
    const std::vector<Client> and_writer{writer, a_shares, writer};
    return {
        {"share(), a writer", holds, {.clients = and_writer}},
        {"share(), a reader", holds, {.clients = {writer, a_shares, reader}, .checks_refusals = true}},
        {"share(), a writer, client proposals", holds, {.clients = and_writer, .proposal_max = 3}},
        {"share(), duplicate delivery, client proposals",
         holds,
         {.clients = {writer, a_shares}, .proposal_max = 3, .deliveries = 2}},
        {"share(), a writer", holds, {.clients = and_writer, .nodes = 5}, takes_long},
        {"share(), a writer, a reader, no put-back",
         holds,
         {.clients = {writer, a_shares, writer, reader}, .put_back = false},
         takes_long},
        {"share(), its adopter, a writer",
         holds,
         {.clients = {writer, a_shares, adopts_from_b, writer}},
         takes_long},
        {"share() without counter <= T",
         Expect::writer_between,
         {.clients = and_writer, .flaw = Flaw::share_ignores_counter}},
        {"share() keeps the writer's number",
         Expect::tokens_wrong,
         {.clients = and_writer, .flaw = Flaw::share_keeps_number}},
        {"after share(), an extend counts the plain token",
         Expect::extended_too_late,
         {.clients = and_writer, .flaw = Flaw::extend_counts_plain_token}},
    };
}

inline Variants several_resources_variants() {
    constexpr Client crossed{.writes = y, .reads = x};
    constexpr Client writes_y{.writes = y};
    constexpr Client adopts_mixed{.writes = x, .reads = y, .start = Start::adopt};
    return {
        {"two resources: each writes what the other reads, client proposals",
         holds,
         {.clients = {mixed, crossed}, .proposal_max = 3}},
        {"two resources: a mixed lock, a reader of x, a writer of y",
         holds,
         {.clients = {mixed, reader, writes_y}}},
        {"two resources: a mixed lock, share(), a writer of y",
         holds,
         {.clients = {mixed, a_shares_both, writes_y}}},
        {"two resources: a mixed lock, share(), the opposite lock",
         holds,
         {.clients = {mixed, a_shares_both, crossed}},
         takes_long},
        {"two resources: a mixed lock, its adopter, the opposite lock",
         holds,
         {.clients = {mixed, adopts_mixed, crossed}},
         takes_long},
        {"two resources: agreement on the first is enough",
         Expect::tokens_wrong,
         {.clients = {mixed, writes_y}, .flaw = Flaw::agrees_on_first_resource}},
        {"two resources: an extend checks the first only",
         Expect::extended_too_late,
         {.clients = {mixed, writes_y}, .flaw = Flaw::extends_by_first_resource}},
        {"two resources: share() without floor <= T on the one that is read",
         Expect::extended_too_late,
         {.clients = {mixed, a_shares_both, writes_y}, .flaw = Flaw::share_ignores_floor}},
    };
}

inline std::vector<Variants> variants() {
    return {reading_variants(), wrong_reading_variants(), lost_counter_variants(), share_variants(),
            several_resources_variants()};
}

inline std::vector<Due<Kind>> steps_due(const Model& m) {
    std::vector<Due<Kind>> due = {{Kind::begin, "begin"},
                                  {Kind::grant, "grant"},
                                  {Kind::agree, "agree"},
                                  {Kind::choose, "choose"},
                                  {Kind::commit, "commit"},
                                  {Kind::complete, "complete"},
                                  {Kind::begin_late_extend, "late extend"},
                                  {Kind::extend, "extend"}};
    int read = 0;
    int read_twice = 0;  // the resources that two tokens read
    for (const Client& client : m.clients) {
        if (client.start == Start::adopt) {
            due.push_back({Kind::adopt, "adopt"});
        } else if (client.start == Start::share) {
            due.push_back({Kind::share, "share"});
        } else {
            read_twice |= read & client.reads;
        }
        read |= client.reads;
    }
    if (read_twice != 0) due.push_back({Kind::enter, "enter a reading"});
    if (m.put_back) due.push_back({Kind::put_back, "put-back"});
    if (m.put_back && read_twice != 0)
        due.push_back({Kind::put_back_into_reading, "put-back into a reading"});
    if (m.loses_counter) due.push_back({Kind::lose_counter, "lose a counter"});
    return due;
}

inline std::string shape(const Model& m) {
    return "N=" + std::to_string(m.nodes) + " K=" + std::to_string(m.size());
}

}  // namespace model::readers
