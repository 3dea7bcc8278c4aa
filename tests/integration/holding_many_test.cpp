// SPDX-License-Identifier: Apache-2.0
// Tests what many locks of one process cost together: renewals (R48), restores (R12) and callbacks (R15).
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "integration/holding_nodes.hpp"
#include "support/recorder.hpp"

namespace redlock::test {
namespace {

// Readers that have joined one lease, and renew it.
struct JoinedRenewal : testing::Test {
    static Options for_joining(std::shared_ptr<Observer> observer) {
        Options options = holding_options();
        options.pass_limit = 10s;
        options.observer = std::move(observer);
        return options;
    }

    void SetUp() override {
        for (int i = 0; i < 50; ++i) readers.push_back(locks.lock(shared("name"), renewing).value());
        const Token token = readers.back().token();  // a stall of the machine begins another lease
        std::erase_if(readers, [&](const Lock& reader) { return reader.token().str() != token.str(); });
    }

    [[nodiscard]] bool are_all_renewed() const {
        const auto since = LeaseClock::now();
        return std::ranges::all_of(readers, [&](const Lock& reader) { return is_renewed(reader, since); });
    }

    [[nodiscard]] int scripts_run() {
        const std::string calls = cluster[0].info("commandstats", "cmdstat_evalsha");
        return std::stoi(calls.substr(calls.find('=') + 1));
    }

    Cluster cluster{1};
    std::shared_ptr<Recorder> seen = std::make_shared<Recorder>();
    Redlock locks{cluster.uris(), for_joining(seen)};
    std::vector<Lock> readers;
};

TEST_F(JoinedRenewal, R48_one_renewal_serves_all_and_another_reader_takes_over) {
    const int before = scripts_run();
    ASSERT_TRUE(are_all_renewed());
    EXPECT_TRUE(seen->hears("renewed ok", readers.size())) << seen->text();
    readers.erase(readers.begin(), readers.begin() + std::ssize(readers) / 2);
    ASSERT_TRUE(are_all_renewed());
    EXPECT_LE(scripts_run() - before, 10) << "a renewal for each reader would be 75";
    EXPECT_LE(readers.front().remaining(), renewed_ttl);
}

TEST_F(JoinedRenewal, R48_all_learn_that_the_token_is_gone) {
    const std::stop_token lost = readers.back().lost();
    cluster[0].query({"DEL", "name"});
    EXPECT_TRUE(seen->hears("lost revoked", readers.size())) << seen->text();
    EXPECT_TRUE(eventually(patience, [&] { return lost.stop_requested(); }));
}

TEST(ManyResources, R12_return_to_a_node_one_by_one) {
    Nodes nodes{3};
    auto lock = nodes.locks.lock({"a", "b"}, {.ttl = 60s, .wait = 5s}).value();
    static_cast<void>(nodes.locks.nodes());
    nodes.cluster[2].query({"DEL", "a"});
    nodes.cluster[2].query({"SET", "b", "a rival's attempt", "PX", "60000"});
    EXPECT_TRUE(
        eventually(patience, [&] { return lock.extend(60s) && nodes.cluster.count_holding("a") == 3; }));
    EXPECT_EQ(nodes.cluster[2].get("b"), "a rival's attempt");
}

TEST(ManyLosses, R15_block_a_bounded_number_of_threads_and_owns_lock_is_never_late) {
    constexpr std::size_t threads_max = 128;
    const Cluster cluster{1};
    Redlock locks{cluster.uris(), holding_options()};
    std::atomic<std::size_t> running{0};
    std::atomic<bool> may_end{false};
    const std::function<void()> block = [&] {
        ++running;
        may_end.wait(false);
    };
    std::vector<Lock> held;
    std::deque<std::stop_callback<std::function<void()>>> callbacks;
    for (std::size_t i = 0; i < threads_max + 10; ++i) {
        held.push_back(locks.lock(std::to_string(i), {.ttl = 60s, .wait = 5s}).value());
        callbacks.emplace_back(held.back().lost(), block);
    }
    for (Lock& lock : held) static_cast<void>(lock.extend(20ms));
    EXPECT_TRUE(eventually(patience, [&] { return running >= threads_max && !held.back().owns_lock(); }));
    EXPECT_TRUE(never_within(50ms, [&] { return running > threads_max; }));
    may_end = true;
    may_end.notify_all();
    EXPECT_TRUE(eventually(patience, [&] { return running == held.size(); }));
}

}  // namespace
}  // namespace redlock::test
