// SPDX-License-Identifier: Apache-2.0
// Compares the lists of nodes that clients announce (R44).
#include "redlock/detail/nodes/node_lists.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace redlock::test {
namespace {

using namespace std::chrono_literals;
using Listed = std::vector<detail::ListedNode>;

// Each digit is a running server, and `spelling` changes the URIs.
Listed running(const std::string& servers, std::uint64_t spelling = 0) {
    Listed nodes;
    for (const char digit : servers) {
        const auto server = static_cast<std::uint64_t>(digit - '0');
        nodes.push_back({server + spelling, server, 1h});
    }
    return nodes;
}

// Their announcement is a minute old.
std::string judged(std::size_t our_size, const Listed& ours, std::size_t their_size, const Listed& theirs) {
    const auto other = detail::other_list_in(
        "7 60000 1000 " + detail::describe_list(their_size, theirs, "them"), our_size, ours);
    return !other ? "same" : other->allows_two_holders ? "dangerous" : "harmless";
}

TEST(NodeLists, R44_are_dangerous_if_enough_servers_run_for_two_quorums) {
    EXPECT_EQ(judged(5, running("12346"), 5, running("12345")), "dangerous");
    EXPECT_EQ(judged(5, running("12345"), 3, running("123")), "dangerous");
    EXPECT_EQ(judged(5, running("1234"), 3, running("123")), "harmless");
    EXPECT_EQ(judged(4, running("1234"), 3, running("123")), "harmless");
    EXPECT_EQ(judged(5, running("12"), 3, running("345")), "harmless");
}

TEST(NodeLists, R44_are_the_same_unless_they_certainly_differ) {
    EXPECT_EQ(judged(3, running("123"), 3, running("321", 100)), "same");
    EXPECT_EQ(judged(3, running("12"), 3, running("23", 100)), "same");
    EXPECT_EQ(judged(5, running("12346"), 5, running("1234")), "same");
    Listed restarted = running("123");
    restarted[2].server = 9;
    EXPECT_EQ(judged(3, restarted, 3, running("123")), "same");
    EXPECT_EQ(judged(3, restarted, 3, running("123", 100)), "dangerous") << "it has been ours for an hour";
    restarted[2].present_for = 59s;
    EXPECT_EQ(judged(3, restarted, 3, running("123", 100)), "same");
}

TEST(NodeLists, R44_ignore_a_malformed_line_and_later_additions) {
    for (const char* line :
         {"", "7 1 1", "7 1 1 x  them", "7 1 99999999999999999 3  them", "7 1 1 3 1/x, them"}) {
        EXPECT_FALSE(detail::other_list_in(line, 5, running("12345"))) << line;
    }
    EXPECT_EQ(detail::other_list_in("7 1 1 3 1/1, th\x1b"
                                    "em new-field",
                                    5, running("12345"))
                  .value()
                  .client,
              "th\\x1bem");
}

}  // namespace
}  // namespace redlock::test
