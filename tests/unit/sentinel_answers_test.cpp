// SPDX-License-Identifier: Apache-2.0
// Tests which of three sentinels is trusted if they disagree.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "redlock/detail/transport/discovery/answers.hpp"

namespace redlock::test {
namespace {

using detail::Master;

class SentinelAnswersOfThree : public ::testing::Test {
   protected:
    void says(const std::string& sentinel, const std::string& host, std::int64_t epoch,
              std::chrono::seconds since = {}) {
        Master answer;
        answer.server = {host, 6379};
        answer.epoch = epoch;
        answer.since = since;
        answer.seed = sentinel;
        answers.add(answer);
    }
    // Returns the chosen master, or "" if there is none.
    [[nodiscard]] std::string believed() {
        const std::optional<Master> master = answers.decide();
        answers.begin();
        return master ? master->server.host : "";
    }

    detail::SeedAnswers answers{3};
};

TEST_F(SentinelAnswersOfThree, R25_two_are_enough_and_the_newer_is_believed) {
    says("a", "old", 1);
    EXPECT_FALSE(answers.is_settled());
    says("b", "new", 2);
    EXPECT_TRUE(answers.is_settled());
    EXPECT_EQ(believed(), "new");
}

TEST_F(SentinelAnswersOfThree, R25_one_alone_is_believed_unless_it_is_behind) {
    says("a", "new", 2);
    EXPECT_EQ(believed(), "new");
    says("b", "old", 1);
    EXPECT_EQ(believed(), "");
    says("b", "newer", 3);
    EXPECT_EQ(believed(), "newer");
}

TEST_F(SentinelAnswersOfThree, R25_an_outdated_majority_is_trusted_if_no_sentinel_repeats_the_newer_answer) {
    says("a", "new", 9);
    EXPECT_EQ(believed(), "new");
    says("b", "other", 1);
    says("c", "other", 1);
    EXPECT_FALSE(answers.is_settled()) << "the sentinel with the newer epoch may still answer";
    says("a", "new", 9);
    EXPECT_EQ(believed(), "new");
    says("b", "other", 1);
    says("c", "other", 1);
    EXPECT_EQ(believed(), "other");
}

// For example, "localhost" answers on both IPv4 and IPv6.
TEST_F(SentinelAnswersOfThree, R25_a_sentinel_with_two_addresses_counts_once) {
    says("a", "new", 9);
    EXPECT_EQ(believed(), "new");
    says("b", "old", 8);
    says("b", "old", 8);
    EXPECT_EQ(believed(), "");
}

// This happens if the sentinels' user may run SENTINEL MASTER on only one of them.
TEST_F(SentinelAnswersOfThree, R25_if_not_all_report_the_epoch_a_majority_for_one_master_decides) {
    says("cut off", "old", 1);
    says("b", "new", -1);
    EXPECT_FALSE(answers.is_settled());
    says("c", "new", -1);
    EXPECT_TRUE(answers.is_settled());
    EXPECT_EQ(believed(), "new");
    says("a", "new", 2);
    says("b", "new", -1);
    EXPECT_TRUE(answers.is_settled());
    EXPECT_EQ(answers.decide()->epoch, 2);
}

TEST_F(SentinelAnswersOfThree, R25_the_next_best_answer_is_used_if_a_master_is_unusable) {
    says("a", "old", 1);
    says("b", "new", 2);
    answers.forget({"new", 6379});
    EXPECT_EQ(believed(), "old") << "the old master must be tried next; the login checks its role";
}

TEST_F(SentinelAnswersOfThree, R25_the_longest_reported_age_of_the_master_counts) {
    using std::chrono::seconds;
    says("restarted", "new", 2, seconds{1});
    says("b", "new", 2, seconds{60});
    says("c", "old", 1, seconds{90});
    EXPECT_EQ(answers.decide()->since, seconds{60});
}

}  // namespace
}  // namespace redlock::test
