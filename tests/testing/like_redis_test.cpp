// SPDX-License-Identifier: Apache-2.0
// Runs each scenario on test nodes and on real servers. A user's test must not pass on the one and fail on
// the other.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <future>
#include <string>
#include <vector>

#include "integration/fixture.hpp"
#include "redlock/inspect.hpp"
#include "redlock/testing.hpp"
#include "support/recorder.hpp"

namespace redlock::test {
namespace {

struct InMemory {
    [[nodiscard]] auto uris() const { return nodes.uris(); }
    [[nodiscard]] bool has(std::size_t i, const std::string& key) { return nodes[i].is_locked(key); }
    void hang(std::size_t i) { nodes[i].hang(); }
    void resume(std::size_t i) { nodes[i].heal(); }
    void kill(std::size_t i) { nodes[i].stop(); }
    void restart_empty(std::size_t i) {
        nodes[i].stop();
        nodes[i].forget();
        nodes[i].heal();
    }
    testing::Nodes nodes{3};
};

struct Real {
    [[nodiscard]] auto uris() const { return nodes.uris(); }
    [[nodiscard]] bool has(std::size_t i, const std::string& key) {
        return nodes[i].query({"EXISTS", key}).number() == 1;
    }
    void hang(std::size_t i) { nodes[i].pause(); }
    void resume(std::size_t i) { nodes[i].resume(); }
    void kill(std::size_t i) { nodes[i].kill(); }
    void restart_empty(std::size_t i) { nodes[i].restart(Data::discard); }
    Cluster nodes{3};
};

template <class Nodes>
class LikeRedis : public ::testing::Test {
   protected:
    [[nodiscard]] Redlock client(const Options& options = patient()) const {
        return Redlock{nodes_.uris(), options};
    }

    [[nodiscard]] bool reaches_all(const std::string& key) {
        return eventually(patience,
                          [&] { return nodes_.has(0, key) && nodes_.has(1, key) && nodes_.has(2, key); });
    }

    Nodes nodes_;
};

using Kinds = ::testing::Types<InMemory, Real>;
TYPED_TEST_SUITE(LikeRedis, Kinds, );

TYPED_TEST(LikeRedis, a_lock_excludes_others_and_fencing_tokens_grow) {
    auto ours = this->client();
    auto theirs = this->client();
    auto first = ours.try_lock({"a", "b"}, 60s).value();
    const auto refused = theirs.try_lock("a", 60s);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error(), errc::contended);
    EXPECT_TRUE(first.extend(90s));
    const auto token = first.fencing_token();
    EXPECT_TRUE(first.unlock());
    EXPECT_GT(theirs.lock("a", {.ttl = 60s, .wait = patience}).value().fencing_token(), token);
}

TYPED_TEST(LikeRedis, readers_hold_together_until_one_writer_follows) {
    auto ours = this->client();
    auto theirs = this->client();
    auto first = ours.try_lock("a", 60s).value();
    EXPECT_EQ(theirs.try_lock(shared("a"), 60s).error(), errc::contended);
    ASSERT_TRUE(first.share());
    auto second = theirs.lock(shared("a"), {.ttl = 60s, .wait = patience}).value();
    EXPECT_TRUE(eventually(patience, [&] { return ours.inspect("a").value().readers == 2; }));
    EXPECT_TRUE(first.unlock());
    EXPECT_TRUE(second.extend(90s));
    EXPECT_EQ(ours.try_lock("a", 60s).error(), errc::contended);
    const auto token = second.fencing_token();
    EXPECT_TRUE(second.unlock());
    EXPECT_GT(ours.lock("a", {.ttl = 60s, .wait = patience}).value().fencing_token(), token);
}

TYPED_TEST(LikeRedis, permits_run_out_and_come_back) {
    auto locks = this->client();
    auto first = locks.try_lock(one_of("gpu", 2), 60s).value();
    const auto second = locks.try_lock(one_of("gpu", 2), 60s).value();
    const auto freed = first.permit();
    EXPECT_NE(freed, second.permit());
    auto theirs = this->client();
    EXPECT_EQ(theirs.try_lock(one_of("gpu", 2), 60s).error(), errc::contended);
    EXPECT_TRUE(first.unlock());
    EXPECT_EQ(theirs.lock(one_of("gpu", 2), {.ttl = 60s, .wait = patience}).value().permit(), freed);
}

// A test node may refuse what Redis accepts. If it does not, both must give the same reply.
TEST(LikeRedisReplies, are_those_of_redis_or_errors) {
    RedisServer real;
    const testing::Nodes nodes{1};
    RedisClient model{Address::unix_path(nodes[0].uri().substr(std::string{"unix://"}.size()))};
    const auto is_served = [&](const std::vector<std::string>& request) {
        const Reply ours = model.query(request);
        if (ours.is_error()) return false;
        const Reply theirs = real.query(request);
        EXPECT_TRUE(ours.kind == theirs.kind && ours.text == theirs.text && ours.integer == theirs.integer)
            << ::testing::PrintToString(request) << ": " << ours.text << " instead of " << theirs.text;
        return true;
    };
    const std::vector<std::vector<std::string>> served{{"PING"},
                                                       {"ping", "hello"},
                                                       {"SET", "a", "OK"},
                                                       {"GET", "a"},
                                                       {"PTTL", "a"},
                                                       {"SET", "a", "x", "nx"},
                                                       {"PEXPIRE", "a", "-1"},
                                                       {"EXISTS", "a"},
                                                       {"GET", "a"},
                                                       {"DEL", "a"},
                                                       {"CLIENT", "SETNAME", "a"}};
    for (const auto& request : served) EXPECT_TRUE(is_served(request)) << request[0];
    for (const char* time : {"60000.5", "060000", "+60000", " 60000", "6e4", "", "0", "-1", "-0",
                             "9223372036854775807", "99999999999999999999"}) {
        is_served({"SET", "b", "x", "PX", time});
        is_served({"PEXPIRE", "b", time});
        is_served({"CLIENT", "KILL", "ID", time});
    }
    const std::vector<std::vector<std::string>> wrong{{"PING", "a", "b"},
                                                      {"AUTH"},
                                                      {"CLIENT", "ID", "a"},
                                                      {"CLIENT", "SETNAME"},
                                                      {"CLIENT", "SETNAME", "a b"},
                                                      {"CONFIG", "SET", "appendfsync"},
                                                      {"EVAL", "return 1"},
                                                      {"EVAL", "return 1", "2", "a"},
                                                      {"GET"},
                                                      {"TIME", "a"}};
    for (const auto& request : wrong) EXPECT_FALSE(is_served(request)) << request[0];
}

TYPED_TEST(LikeRedis, an_abandoned_lock_expires) {
    Options plain = patient();
    plain.fencing = false;
    auto locks = this->client(plain);
    const auto began = std::chrono::steady_clock::now();
    static_cast<void>(locks.lock("a", {.ttl = 300ms, .wait = patience}).value().detach());
    EXPECT_TRUE(got(locks.lock("a", {.ttl = 60s, .wait = patience})));
    EXPECT_GE(std::chrono::steady_clock::now() - began, 300ms);
}

TYPED_TEST(LikeRedis, a_release_notifies_a_waiter) {
    auto ours = this->client();
    const auto seen = std::make_shared<Recorder>();
    Options options = patient();
    options.observer = seen;
    auto theirs = this->client(options);
    // A waiter polls until it has subscribed, so not every round ends with a notice.
    ASSERT_TRUE(eventually(patience, [&] {
        auto held = ours.lock("a", {.ttl = 60s, .wait = patience}).value();
        auto waiter = std::async([&] { return got(theirs.lock("a", {.ttl = 60s, .wait = patience})); });
        EXPECT_EQ(waiter.wait_for(100ms), std::future_status::timeout);
        EXPECT_TRUE(held.unlock());
        EXPECT_TRUE(waiter.get());
        return seen->count("notified") > 0;
    }));
}

TYPED_TEST(LikeRedis, a_lock_is_handed_over_and_inspected) {
    Options named = patient();
    named.owner = "billing-7";
    auto ours = this->client(named);
    auto theirs = this->client();
    EXPECT_EQ(ours.inspect("a").value().state, Inspection::State::available);
    auto lock = theirs.adopt(ours.try_lock("a", 60s).value().detach(), 60s).value();
    const Inspection seen = ours.inspect("a").value();
    EXPECT_EQ(seen.state, Inspection::State::held);
    EXPECT_EQ(seen.owner, "billing-7");
    EXPECT_EQ(seen.holder, std::string(redlock::detail::sha1_hex(lock.token().str()).data(), 8));
    EXPECT_GT(seen.remaining, 30s);
}

TYPED_TEST(LikeRedis, a_hung_majority_times_out_and_leaves_nothing_behind) {
    auto locks = this->client(brisk());
    const auto warm = locks.lock("warm-up", {.ttl = 60s, .wait = patience}).value();
    ASSERT_TRUE(this->reaches_all("warm-up"));
    this->nodes_.hang(0);
    this->nodes_.hang(1);
    const auto failed = locks.try_lock("a", 60s);
    ASSERT_FALSE(failed);
    EXPECT_EQ(failed.error(), errc::unreachable);
    EXPECT_EQ(failed.error().nodes()[0].vote, Vote::timeout);
    this->nodes_.resume(0);
    this->nodes_.resume(1);
    EXPECT_TRUE(got(this->client().lock("a", {.ttl = 60s, .wait = patience})));
}

TYPED_TEST(LikeRedis, a_killed_node_is_unreachable_at_once) {
    auto locks = this->client();
    this->nodes_.kill(0);
    EXPECT_TRUE(got(locks.try_lock("a", 60s)));
    this->nodes_.kill(1);
    const auto failed = locks.try_lock("a", 60s);
    ASSERT_FALSE(failed);
    EXPECT_EQ(failed.error(), errc::unreachable);
    EXPECT_EQ(failed.error().nodes()[1].vote, Vote::unreachable);
}

TYPED_TEST(LikeRedis, a_majority_that_forgets_grants_a_held_lock_again_only_without_the_quarantine) {
    auto ours = this->client();
    const auto held = ours.try_lock("a", 20s).value();
    ASSERT_TRUE(this->reaches_all("a"));
    this->nodes_.restart_empty(0);
    this->nodes_.restart_empty(1);
    const auto refused = this->client().lock("a", {.ttl = 20s, .wait_unreachable = 0s});
    ASSERT_FALSE(refused);
    EXPECT_NE(refused.error().message().find("quarantined"), std::string::npos) << refused.error().message();
    Options careless = patient();
    careless.restart_quarantine = 0s;
    EXPECT_TRUE(got(this->client(careless).lock("a", {.ttl = 20s, .wait = patience})));
}

TYPED_TEST(LikeRedis, a_holder_reclaims_its_lock_from_nodes_that_forget) {
    auto locks = this->client();
    auto held = locks.try_lock("a", 20s).value();
    for (std::size_t i = 0; i < 3; ++i) this->nodes_.restart_empty(i);
    EXPECT_TRUE(eventually(patience, [&] { return held.extend(20s).has_value(); }));
    EXPECT_TRUE(held.unlock());
}

}  // namespace
}  // namespace redlock::test
