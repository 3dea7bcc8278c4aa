// SPDX-License-Identifier: Apache-2.0
// Tests the events that an observer gets on real nodes: dead and hung nodes, late renewals, and waiters in
// other processes. No event may contain a secret (R31, R32).
#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "integration/fixture.hpp"
#include "redlock/observer.hpp"
#include "support/recorder.hpp"

namespace redlock::test {
namespace {

Options observed_by(const std::shared_ptr<Observer>& observer, Options options = patient()) {
    options.observer = observer;
    return options;
}

TEST(ObserverOnNodes, is_notified_of_a_node_that_dies_and_comes_back) {
    Cluster cluster{3};
    const auto seen = std::make_shared<Recorder>();
    Redlock locks = connect_to(cluster, observed_by(seen));
    warm_up(locks);
    cluster[1].kill();
    const auto use = [&] { return got(locks.lock("name", {.ttl = 10s, .wait = 10s})); };
    EXPECT_TRUE(eventually(patience, [&] { return use() && seen->count("down 1") > 0; })) << seen->text();
    EXPECT_EQ(seen->count("down 0") + seen->count("down 2"), 0U) << seen->text();
    cluster[1].restart();
    EXPECT_TRUE(eventually(patience, [&] { return use() && seen->count("up 1") == 2; })) << seen->text();
}

// The quorum decides without the hung node, so no round ever times out.
TEST(ObserverOnNodes, a_hung_node_is_down_even_if_the_client_only_renews) {
    Cluster cluster{3};
    const auto seen = std::make_shared<Recorder>();
    Redlock locks = connect_to(cluster, observed_by(seen, brisk()));
    warm_up(locks);
    const auto lock = locks.lock("name", {.ttl = 2s, .wait = 20s, .renew = true});
    ASSERT_TRUE(got(lock));
    cluster.pause_first(1);
    ASSERT_TRUE(seen->hears("down 0")) << seen->text();
    cluster.resume_all();
    EXPECT_TRUE(eventually(patience, [&] { return seen->count("up 0") >= 2; })) << seen->text();
}

TEST(ObserverOnNodes, one_attempt_that_times_out_reports_the_nodes_down) {
    Cluster cluster{3};
    const auto seen = std::make_shared<Recorder>();
    Redlock locks = connect_to(cluster, observed_by(seen, brisk()));
    warm_up(locks);
    cluster.pause_first(3);
    EXPECT_FALSE(got(locks.try_lock("name", 10s)));
    for (const char* line : {"down 0", "down 1", "down 2"}) ASSERT_TRUE(seen->hears(line)) << seen->text();
    cluster.resume_all();
}

TEST(ObserverOnNodes, a_node_that_refuses_is_down_unless_one_bad_key_is_the_cause) {
    Cluster cluster{1};
    const auto seen = std::make_shared<Recorder>();
    Redlock locks = connect_to(cluster, observed_by(seen));
    cluster[0].query({"SET", "{bad}:redlock-fence", "no number"});
    EXPECT_FALSE(got(locks.try_lock("bad", 10s)));
    cluster[0].query({"CONFIG", "SET", "maxmemory", "1"});
    for (int i = 0; i < 3; ++i) EXPECT_FALSE(got(locks.try_lock("name", 10s)));
    cluster[0].query({"CONFIG", "SET", "maxmemory", "0"});
    EXPECT_TRUE(got(locks.try_lock("name", 10s)));
    ASSERT_TRUE(seen->hears("acquired")) << seen->text();
    EXPECT_EQ(seen->count("down 0"), 1U) << seen->text();
    EXPECT_EQ(seen->count("up 0"), 2U) << seen->text();
}

// The nodes hang, so the renewals fail. The observer hears of that before the lock is lost.
TEST(ObserverOnNodes, is_notified_of_late_renewals_before_the_loss) {
    Cluster cluster{3};
    const auto seen = std::make_shared<Recorder>();
    Options options = observed_by(seen);
    options.node_timeout = 50ms;
    Redlock locks = connect_to(cluster, options);
    warm_up(locks);
    auto lock = locks.lock("name", {.ttl = 2s, .wait = 20s, .renew = true});
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_TRUE(seen->hears("renewed ok name")) << seen->text();
    cluster.pause_first(3);
    EXPECT_TRUE(seen->hears("lost expired name 0/0")) << seen->text();
    EXPECT_EQ(seen->count("renewal_late name"), 1U) << seen->text();
    EXPECT_GE(seen->count("renewed unknown name"), 1U) << seen->text();
    cluster.resume_all();
}

// The lock ends as intended, and no renewal has failed.
TEST(ObserverOnNodes, a_lock_that_is_renewed_up_to_its_limit_is_reported_as_such) {
    Cluster cluster{3};
    for (const auto limit : {1500ms, 2500ms}) {
        const auto seen = std::make_shared<Recorder>();
        Redlock locks = connect_to(cluster, observed_by(seen));
        warm_up(locks);
        auto lock = locks.lock("name", {.ttl = 1s, .wait = 20s, .renew = true, .renew_limit = limit});
        ASSERT_TRUE(lock) << lock.error().message();
        EXPECT_TRUE(seen->hears("lost renew_limit name 0/0")) << seen->text();
        EXPECT_TRUE(seen->count("renewal_late") == 0 || seen->count("renewed unknown") > 0) << seen->text();
    }
}

TEST(ObserverOnNodes, is_notified_of_waiting_and_of_the_notice) {
    Cluster cluster{3};
    const auto seen = std::make_shared<Recorder>();
    Redlock holder = connect_to(cluster);
    Redlock locks = connect_to(cluster, observed_by(seen));
    auto held = holder.lock("name", {.ttl = 60s, .wait = 30s});
    ASSERT_TRUE(held) << held.error().message();
    std::thread waiter{[&] { EXPECT_TRUE(got(locks.lock("name", {.ttl = 60s, .wait = 60s}))); }};
    EXPECT_TRUE(seen->hears("waiting name 0/1")) << seen->text();
    EXPECT_TRUE(eventually(patience, [&] { return cluster.keys_left().size() > 3; }))
        << "the waiter never joined a queue";
    EXPECT_TRUE(held->unlock());
    waiter.join();
    EXPECT_TRUE(seen->hears("acquired granted name 1/0")) << seen->text();
    EXPECT_EQ(seen->count("notified name"), 1U) << seen->text();
}

TEST(ObserverOnNodes, learns_who_passes_a_lock_on) {
    Cluster cluster{3};
    const auto seen = std::make_shared<Recorder>();
    Options options = observed_by(seen);
    options.pass_limit = 1min;
    Redlock locks = connect_to(cluster, options);
    auto held = locks.lock("name", {.ttl = 60s, .wait = 30s});
    ASSERT_TRUE(held) << held.error().message();
    std::thread waiter{[&] {
        const auto lock = locks.lock("name", {.ttl = 60s, .wait = 60s});
        EXPECT_TRUE(lock);
    }};
    EXPECT_TRUE(seen->hears("waiting name 1/1")) << seen->text();
    EXPECT_TRUE(held->unlock());
    waiter.join();
    // The first lease has only one fencing number, because nobody was waiting when it was acquired.
    EXPECT_TRUE(seen->hears("acquired", 2)) << seen->text();
    EXPECT_EQ(seen->count("acquired passed_on"), seen->count("released passed_on")) << seen->text();
}

TEST(ObserverOnNodes, R31_no_event_contains_a_secret) {
    const std::string password = "Xq7-vaulted-Lm3-Zk9w";
    Cluster cluster{3, {.tcp = true, .password = password}};
    std::mutex mutex;
    std::string log;
    std::vector<std::string> tokens;
    {
        const auto observer = log_to([&](Level, std::string_view text) {
            const std::lock_guard lock{mutex};
            log.append(text).append("\n");
        });
        Redlock locks{cluster.tcp_uris(":" + password), observed_by(observer)};
        auto lock = locks.lock("name", {.ttl = 10s, .wait = 10s});
        ASSERT_TRUE(lock) << lock.error().message();
        tokens.push_back(lock->token().str());
        static_cast<void>(locks.try_lock("name", 10s));
        cluster[0].kill();
        EXPECT_TRUE(lock->extend(10s));
        Redlock wrong{cluster.tcp_uris(":" + password + "-not"), observed_by(observer)};
        EXPECT_FALSE(got(wrong.try_lock("name", 10s)));
    }
    EXPECT_NE(log.find("acquired 'name'"), std::string::npos) << log;
    EXPECT_NE(log.find("is down"), std::string::npos) << log;
    EXPECT_EQ(log.find("vaulted"), std::string::npos) << log;
    for (const std::string& token : tokens) EXPECT_EQ(log.find(token.substr(0, 8)), std::string::npos) << log;
}

TEST(CallObserver, a_lock_that_is_passed_on_reports_to_the_call_of_its_new_holder) {
    struct PerCall : Recorder {
        std::shared_ptr<Observer> observer_for_call() override { return calls.at(count_of_calls++); }
        const std::vector<std::shared_ptr<Recorder>> calls{std::make_shared<Recorder>(),
                                                           std::make_shared<Recorder>()};
        std::atomic<std::size_t> count_of_calls{0};
    };
    const auto seen = std::make_shared<PerCall>();
    Cluster cluster{3};
    Options options = patient();
    options.observer = seen;
    options.fencing = false;  // or the first holder would have to reserve a fencing token for the second
    options.pass_limit = 1min;
    auto locks = connect_to(cluster, options);
    const LockOptions how{.ttl = 600s, .wait = patience};
    auto lock = locks.lock("name", how).value();
    const std::jthread waiter{[&] { EXPECT_TRUE(locks.lock("name", how).value().unlock()); }};
    ASSERT_TRUE(seen->hears("waiting"));
    EXPECT_TRUE(lock.unlock());
    ASSERT_TRUE(seen->hears("released unlocked"));
    EXPECT_EQ(seen->calls[0]->count("acquired"), 1U) << seen->calls[0]->text();
    ASSERT_EQ(seen->calls[1]->count("acquired passed_on"), 1U) << seen->calls[1]->text();
    EXPECT_TRUE(seen->calls[1]->hears("released unlocked"));
}

}  // namespace
}  // namespace redlock::test
