// SPDX-License-Identifier: Apache-2.0
// Calls that share a write share a script (R84). Servers before Redis 7 must give the same results without.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "../../bench/together.hpp"
#include "integration/documented_rule.hpp"
#include "integration/fixture.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"

namespace redlock::test::bundles {
namespace {

constexpr std::size_t callers = 12;

class Bundles : public ::testing::Test {
   protected:
    void connect(const std::string& missing_right = "") {
        auto rights = documented_rule("operate/access.md", "The recommended user");
        std::erase(rights, missing_right);
        if (!is_new_)
            std::erase_if(rights, [](const auto& word) { return word[0] == '&' || word == "resetchannels"; });
        ASSERT_EQ(node_.query(rights).text, "OK");
        locks_ = std::make_unique<Redlock>("unix://locks:secret@" + node_.socket_path(), patient());
        ASSERT_TRUE(locks_->try_lock("orders/first", 60s).value().unlock());
    }

    [[nodiscard]] static std::vector<std::string> names(const std::string& prefix = "orders/") {
        std::vector<std::string> all;
        while (all.size() < callers) all.push_back(prefix + std::to_string(all.size()));
        return all;
    }

    [[nodiscard]] std::vector<Result<Lock>> lock_together(const std::vector<std::string>& resources) {
        std::vector<Result<Lock>> results;
        while (results.size() < resources.size()) results.emplace_back(Failure{errc::unknown});
        node_.query({"CONFIG", "RESETSTAT"});
        bench::run_together(*locks_, resources.size(), [&](std::size_t i) -> Task<> {
            results[i] = co_await locks_->async_try_lock(resources[i], 60s);
        });
        return results;
    }

    void expect_all_granted(const std::vector<Result<Lock>>& results) {
        for (const Result<Lock>& lock : results) {
            ASSERT_TRUE(lock) << lock.error().message();
            EXPECT_EQ(node_.get(std::string{lock->resource()}), lock->token().str());
            EXPECT_EQ(node_.get(redlock::detail::fence_key(lock->resource())),
                      std::to_string(lock->fencing_token()));
        }
    }

    // Keep the locks until you have asked, because their releases would count too.
    [[nodiscard]] bool has_bundled() { return node_.command_stat("evalsha") < callers / 2; }

    Cluster cluster_{1};
    RedisServer& node_ = cluster_[0];
    const bool is_new_ = node_.major_version() >= 7;
    std::unique_ptr<Redlock> locks_;
};

TEST_F(Bundles, R84_give_each_caller_its_own_result_with_the_recommended_rights) {
    connect();
    node_.query({"SET", "orders/3", "rival", "PX", "60000"});
    std::vector<Result<Lock>> results = lock_together(names());
    EXPECT_EQ(has_bundled(), is_new_);
    ASSERT_EQ(results[3].error(), errc::contended);
    results.erase(results.begin() + 3);
    expect_all_granted(results);

    node_.query({"DEL", "orders/0"});
    node_.query({"CONFIG", "RESETSTAT"});
    bench::run_together(*locks_, results.size(), [&](std::size_t i) -> Task<> {
        const Result<void> unlocked = co_await results[i]->async_unlock();
        EXPECT_EQ(unlocked.has_value(), i != 0);
    });
    EXPECT_EQ(has_bundled(), is_new_);
    EXPECT_THAT(cluster_.keys_left(), testing::ElementsAre("node 0: orders/3"));
    EXPECT_THAT(node_.query({"ACL", "LOG"}).elements, testing::IsEmpty());
}

TEST_F(Bundles, R84_keep_a_release_ahead_of_the_next_acquire_of_its_name) {
    connect();
    constexpr std::size_t turns = 20;
    node_.query({"CONFIG", "RESETSTAT"});
    bench::run_together(*locks_, callers, [&](std::size_t i) -> Task<> {
        const std::string name = "orders/" + std::to_string(i);
        for (std::size_t turn = 0; turn < turns; ++turn) {
            const Result<Lock> lock = co_await locks_->async_try_lock(name, 60s);
            EXPECT_TRUE(lock) << lock.error().message();
        }
    });
    EXPECT_EQ(node_.command_stat("evalsha") < turns * callers, is_new_);
    EXPECT_TRUE(is_clean(cluster_));
}

TEST_F(Bundles, R23_a_release_does_not_wait_for_a_coroutine_that_keeps_the_runner_busy) {
    connect();
    bench::run_together(*locks_, 2, [&](std::size_t i) -> Task<> {
        const std::string name = "orders/" + std::to_string(i);
        static_cast<void>((co_await locks_->async_try_lock(name, 1h)).value());
        EXPECT_TRUE(eventually(patience, [&] { return !node_.get(name); }));
    });
}

TEST_F(Bundles, R84_take_the_longest_names) {
    connect();
    expect_all_granted(lock_together(names("orders/" + std::string(65'000, 'x'))));
    EXPECT_TRUE(is_clean(cluster_));
}

TEST_F(Bundles, R84_end_after_one_forbidden_name_which_fails_alone) {
    connect();
    std::vector<std::string> resources = names();
    resources.emplace_back("forbidden");
    std::vector<Result<Lock>> results = lock_together(resources);
    EXPECT_THAT(results.back().error().message(), testing::HasSubstr("NOPERM"));
    results.pop_back();
    expect_all_granted(results);
    const auto later = lock_together(names("orders/later/"));
    expect_all_granted(later);
    EXPECT_FALSE(has_bundled());
}

TEST_F(Bundles, R84_go_on_after_SCRIPT_FLUSH) {
    connect();
    const auto before = lock_together(names());
    node_.query({"SCRIPT", "FLUSH"});
    const auto during = lock_together(names("orders/during/"));
    expect_all_granted(during);
    const auto after = lock_together(names("orders/after/"));
    EXPECT_EQ(has_bundled(), is_new_);
    expect_all_granted(after);
}

// The two acquires wait for the destructor's write, and the last one is sent before any reply is read.
TEST_F(Bundles, R23_an_attempt_is_not_denied_by_a_key_whose_release_was_in_a_refused_bundle) {
    connect();
    std::optional<Lock> lock = locks_->try_lock("orders/ours", 60s).value();
    static_cast<void>(
        locks_->try_lock("orders/scoped", 60s).value());  // so the next destructor sends no text
    int ended = 0;
    const auto attempt = [&](std::string name) -> Task<> {
        const Result<Lock> result = co_await locks_->async_try_lock(name, 60s);
        EXPECT_EQ(result.has_value(), name != "forbidden");
        ++ended;
    };
    spawn(attempt("forbidden"));
    spawn(attempt("orders/other"));
    lock.reset();
    const Result<Lock> again = locks_->try_lock("orders/ours", 60s);
    EXPECT_TRUE(again) << again.error().message();
    EXPECT_TRUE(eventually(patience, [&] { return locks_->poll(), ended == 2; }));
}

TEST_F(Bundles, R84_end_if_their_script_may_not_be_loaded) {
    connect();
    node_.query({"ACL", "SETUSER", "locks", "-script"});
    expect_all_granted(lock_together(names()));
    expect_all_granted(lock_together(names("orders/later/")));
    EXPECT_EQ(node_.info("errorstats", "errorstat_NOSCRIPT"), "");
}

// A proxy with shards behind it would set all keys on the shard of the first.
TEST_F(Bundles, R84_are_not_sent_without_a_client_ID) {
    connect("+client|id");
    const auto held = lock_together(names());
    expect_all_granted(held);
    EXPECT_FALSE(has_bundled());
}

TEST_F(Bundles, R23_do_not_consist_of_releases_that_nobody_may_resend) {
    connect();
    std::vector<Result<Lock>> results = lock_together(names());
    node_.query({"CONFIG", "RESETSTAT"});
    bench::run_together(*locks_, 2, [&](std::size_t /*caller*/) -> Task<> {
        const Result<Lock> denied = co_await locks_->async_try_lock(shared("orders/0"), 60s);
        EXPECT_FALSE(denied);
        results.clear();  // the other coroutine is still to be resumed, so the releases share a write
    });
    ASSERT_TRUE(is_clean(cluster_));
    EXPECT_GE(node_.command_stat("evalsha") + node_.command_stat("eval"), callers);
}

}  // namespace
}  // namespace redlock::test::bundles
