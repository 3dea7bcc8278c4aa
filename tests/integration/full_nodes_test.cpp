// SPDX-License-Identifier: Apache-2.0
// Tests that failed calls and check() name the remedy for a node whose memory is full.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <vector>

#include "redlock/redlock.hpp"
#include "support/cluster.hpp"

namespace redlock::test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

class FullMemory : public ::testing::Test {
   protected:
    FullMemory() { options_.node_timeout = options_.connect_timeout = 5s; }

    static void fill(RedisServer& node) { node.query({"CONFIG", "SET", "maxmemory", "1"}); }

    static constexpr const char* remedy = "lower Options::fence_ttl";
    Cluster cluster_{3};
    Options options_;
};

TEST_F(FullMemory, a_call_that_fails_for_it_names_the_remedy) {
    fill(cluster_[0]);
    fill(cluster_[1]);
    Redlock locks{cluster_.uris(), options_};
    for (const Resources& wanted : {Resources{"a"}, Resources{shared("b")}, one_of("c", 2)}) {
        for (const auto wait : {0ms, 50ms}) {
            const auto lock = locks.lock(wanted, {.ttl = 60s, .wait = wait});
            ASSERT_FALSE(lock);
            EXPECT_THAT(lock.error().message(), HasSubstr(remedy));
        }
    }
}

TEST_F(FullMemory, a_call_that_meets_a_holder_does_not) {
    for (RedisServer& node : cluster_) node.query({"SET", "held", "by another client"});
    cluster_[0].query({"DEL", "held"});
    fill(cluster_[0]);
    Redlock locks{cluster_.uris(), options_};
    const auto lock = locks.try_lock("held", 60s);
    ASSERT_FALSE(lock);
    EXPECT_THAT(lock.error().message(), testing::Not(HasSubstr("fence_ttl")));
}

TEST_F(FullMemory, check_names_the_remedy_in_both_findings) {
    fill(cluster_[0]);
    const CheckReport report = Redlock{cluster_.uris(), options_}.check().value();
    std::vector<Finding::Code> codes;
    for (const Finding& finding : report.findings) {
        if (finding.remedy.find(remedy) != std::string::npos) codes.push_back(finding.code);
    }
    EXPECT_THAT(codes, testing::ElementsAre(Finding::Code::writes_refused, Finding::Code::memory_nearly_full))
        << report;
}

}  // namespace
}  // namespace redlock::test
