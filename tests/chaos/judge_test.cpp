// SPDX-License-Identifier: Apache-2.0
// Tests the judge on made-up holds. check.sh tests it on clients with deliberate defects.
#include "chaos/judge.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

namespace redlock::chaos {
namespace {

struct Period {
    Nanoseconds from;
    Nanoseconds until;
};

HoldRecord writer(Period period, std::uint64_t token, std::uint32_t resource = 0) {
    return {.resource = resource, .from = period.from, .until = period.until, .token = token};
}

HoldRecord reader(Period period, std::uint64_t token) {
    HoldRecord hold = writer(period, token);
    hold.access = Access::read;
    return hold;
}

// The verdict must not depend on the order in which the holds are reported, or on repeated reports.
void expect_verdict(std::vector<HoldRecord> holds, const std::set<std::string>& expected) {
    std::uint64_t id = 0;
    for (HoldRecord& hold : holds) hold.id = ++id;
    const auto by_id = [](const HoldRecord& a, const HoldRecord& b) { return a.id < b.id; };
    do {
        Judge judge;
        for (const HoldRecord& hold : holds) judge.add(hold);
        judge.add(holds.front());
        std::set<std::string> found;
        for (const std::string& text : judge.violations()) found.insert(text.substr(0, text.find(',')));
        ASSERT_EQ(found, expected);
        ASSERT_EQ(judge.violation_count(), judge.violations().size());
    } while (std::next_permutation(holds.begin(), holds.end(), by_id));
}

TEST(Judge, readers_may_overlap_with_tokens_in_any_order) {
    expect_verdict({writer({0, 10}, 1), reader({10, 30}, 3), reader({10, 20}, 3), reader({15, 25}, 2),
                    writer({30, 40}, 4)},
                   {});
}

TEST(Judge, a_writer_may_hand_its_token_over) {
    expect_verdict({writer({0, 10}, 1), writer({10, 20}, 1)}, {});
}

TEST(Judge, finds_two_writers) {
    expect_verdict({writer({0, 10}, 1), writer({9, 20}, 2)}, {"two holders at once"});
}

TEST(Judge, finds_a_reader_beside_a_writer_behind_other_readers) {
    expect_verdict({reader({0, 50}, 1), reader({10, 20}, 1), writer({40, 60}, 2)},
                   {"a reader beside a writer"});
    expect_verdict({writer({0, 50}, 1), reader({49, 60}, 2), reader({55, 70}, 2)},
                   {"a reader beside a writer"});
}

TEST(Judge, finds_tokens_out_of_order_behind_other_readers) {
    const std::set<std::string> expected{"fencing tokens out of order"};
    expect_verdict({writer({0, 10}, 2), writer({10, 20}, 1)}, expected);
    expect_verdict({reader({0, 10}, 5), reader({10, 20}, 1), writer({20, 30}, 3)}, expected);
    expect_verdict({writer({0, 10}, 3), reader({10, 20}, 5), reader({20, 30}, 1)}, expected);
}

TEST(Judge, finds_a_token_of_both_a_reader_and_a_writer) {
    expect_verdict({writer({0, 10}, 1), reader({10, 20}, 1)}, {"a reader has a writer's fencing token"});
    expect_verdict({reader({0, 10}, 1), writer({10, 20}, 1)}, {"a reader has a writer's fencing token"});
}

TEST(Judge, finds_a_permit_held_twice_or_too_many) {
    std::vector<HoldRecord> all;
    for (std::uint32_t i = ordinary_count; i < surplus_permit; ++i) all.push_back(writer({0, 10}, 1, i));
    expect_verdict(all, {});
    all.push_back(writer({5, 15}, 2, ordinary_count));
    expect_verdict(all, {"a permit held twice"});
    all.back().resource = surplus_permit;
    expect_verdict(all, {"a permit too many"});
}

TEST(Judge, finds_a_holder_before_the_end_of_at_least) {
    HoldRecord kept = reader({0, 10}, 1);
    kept.kept_until = 30;
    expect_verdict({kept, reader({15, 20}, 1), writer({30, 40}, 2)}, {});
    expect_verdict({kept, reader({15, 20}, 1), writer({29, 40}, 2)}, {"a holder before the end of at_least"});
}

}  // namespace
}  // namespace redlock::chaos
