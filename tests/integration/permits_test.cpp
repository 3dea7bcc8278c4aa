// SPDX-License-Identifier: Apache-2.0
// Permits, and the minimum time of holding, on real nodes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <future>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "integration/reader_parts.hpp"
#include "redlock/shards.hpp"
#include "support/delay_proxy.hpp"
#include "support/got.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;

using OneOf = ThreeClients;
using AtLeast = ThreeClients;

TEST_F(OneOf, R51_gives_each_permit_once_as_an_ordinary_lock) {
    std::vector<Lock> held;
    std::set<std::string> names;
    for (int i = 0; i < 16; ++i) {
        held.push_back((i % 2 == 0 ? a : b).try_lock(one_of("gpu", 16), 60s).value());
        EXPECT_EQ(held.back().resource(), "gpu/" + std::to_string(held.back().permit().value_or(99)));
        EXPECT_GT(held.back().fencing_token(), 0U);
        names.emplace(held.back().resource());
    }
    EXPECT_EQ(names.size(), 16U);
    const auto denied = c.try_lock(one_of("gpu", 16), 60s);
    EXPECT_THAT(denied.error().message(), HasSubstr("contended: 'gpu' (16 permits)"));
    EXPECT_GT(denied.error().holder_remaining(), 1s);
    EXPECT_EQ(c.try_lock("gpu/3", 60s).error(), errc::contended);
    EXPECT_TRUE(held.front().extend(2min));
    EXPECT_EQ(held.front().share().error(), errc::invalid_argument);
    EXPECT_TRUE(c.adopt(held.back().detach(), 60s).value().unlock());
    held.clear();
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(OneOf, R51_asks_first_for_the_permit_that_it_had_last) {
    auto first = a.try_lock(one_of("gpu", 1024), 60s).value();
    ASSERT_TRUE(first.unlock());
    for (int i = 0; i < 3; ++i)
        EXPECT_EQ(a.try_lock(one_of("gpu", 1024), 60s).value().permit(), first.permit());
}

TEST_F(OneOf, R51_the_largest_number_in_use_is_the_limit) {
    const auto first = a.try_lock(one_of("gpu", 1), 60s).value();
    const auto second = b.try_lock(one_of("gpu", 2), 60s).value();
    EXPECT_EQ(second.permit(), 1U);
    EXPECT_FALSE(got(c.try_lock(one_of("gpu", 2), 60s)));
    EXPECT_EQ(c.try_lock(one_of("gpu", 3), 60s).value().permit(), 2U);
}

TEST_F(OneOf, R51_finds_a_permit_that_has_a_leftover_on_one_node) {
    occupy(cluster, "gpu/0", 60s);
    for (RedisServer& node : cluster) {
        node.query({"SET", "gpu/1", "leftover"});
        EXPECT_EQ(a.try_lock(one_of("gpu", 2), 60s).value().permit(), 1U);
        node.query({"DEL", "gpu/1"});
    }
}

TEST_F(OneOf, R51_each_of_its_round_trips_has_a_node_timeout) {
    for (int i = 1; i < 64; ++i) occupy(cluster, "gpu/" + std::to_string(i), 1h);
    DelayProxy proxy{cluster.uris(), 200ms};
    Options options = patient();
    options.node_timeout = 1s;
    options.connect_timeout = 20s;
    Redlock far{proxy.uris(), options};
    const auto permit = far.try_lock(one_of("gpu", 64), 60s);
    ASSERT_TRUE(permit) << permit.error().message();
    EXPECT_EQ(permit->permit(), 0U);
}

TEST_F(OneOf, R51_says_why_a_free_permit_is_refused) {
    occupy(cluster, "gpu/1", 1h);
    on_all({"SET", "{gpu/0}:redlock-fence", "theirs"});
    for (int i = 0; i < 20; ++i) {
        ASSERT_THAT(a.try_lock(one_of("gpu", 2), 60s).error().message(), HasSubstr("FOREIGN"));
    }
}

TEST_F(OneOf, R51_waiters_share_one_queue_and_any_release_notifies_the_first) {
    auto first = a.try_lock(one_of("gpu", 2), 1h).value();
    auto second = a.try_lock(one_of("gpu", 2), 1h).value();
    auto early = wait_in_thread(b, one_of("gpu", 2));
    ASSERT_TRUE(are_queued(cluster, "gpu", 1));
    auto late = wait_in_thread(c, one_of("gpu", 2));
    ASSERT_TRUE(are_queued(cluster, "gpu", 2));
    ASSERT_TRUE(second.unlock());
    ASSERT_TRUE(is_soon_over(early));
    const auto kept = early.get().value();
    EXPECT_EQ(kept.permit(), second.permit());
    ASSERT_TRUE(first.unlock());
    ASSERT_TRUE(is_soon_over(late));
    EXPECT_EQ(late.get().value().permit(), first.permit());
}

TEST_F(OneOf, R51_waiters_do_not_wake_each_other_over_a_permit_on_a_bare_quorum) {
    occupy(cluster, "gpu/0", 1h);
    occupy(cluster, "gpu/1", 1h);
    cluster[0].query({"DEL", "gpu/0", "gpu/1"});
    const auto published = cluster[0].command_stat("publish");
    const std::stop_source stop;
    const LockOptions how{.ttl = 1h, .wait = 60s, .stop = stop.get_token()};
    auto first = wait_in_thread(a, one_of("gpu", 2), how);
    ASSERT_TRUE(are_queued(cluster, "gpu", 1));
    EXPECT_FALSE(got(b.try_lock(one_of("gpu", 2), 60s)));
    static_cast<void>(b.inspect("gpu"));  // follows the releases of that attempt
    EXPECT_EQ(cluster[0].command_stat("publish"), published);
    std::stop_source{stop}.request_stop();
}

TEST_F(OneOf, R51_many_threads_never_have_a_permit_too_many) {
    std::array<Redlock, 2> clients{connect_to(cluster), connect_to(cluster)};
    std::array<std::atomic<int>, 3> inside{};
    std::vector<std::future<void>> threads(8);
    for (std::size_t i = 0; i < threads.size(); ++i) {
        threads[i] = std::async(std::launch::async, [&, i] {
            for (int turn = 0; turn < 40; ++turn) {
                const auto lock = clients[i % 2].lock(one_of("gpu", 3), for_long).value();
                std::atomic<int>& holders = inside.at(lock.permit().value_or(3));
                EXPECT_EQ(++holders, 1);
                std::this_thread::yield();
                --holders;
            }
        });
    }
    for (auto& thread : threads) thread.get();
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(OneOf, refuses_what_cannot_work) {
    EXPECT_THAT(a.try_lock(one_of("gpu", 0), 60s).error().message(), HasSubstr("from 1 to 1024"));
    EXPECT_THAT(a.try_lock(one_of("gpu", 1025), 60s).error().message(), HasSubstr("from 1 to 1024"));
    EXPECT_THAT(a.try_lock(one_of(std::string(2000, 'x'), 1000), 60s).error().message(),
                HasSubstr("bytes in total"));
    EXPECT_EQ(a.try_lock(one_of("", 2), 60s).error(), errc::invalid_argument);
    EXPECT_EQ(a.adopt(one_of("gpu", 2), Token::parse("x"), 60s).error(), errc::invalid_argument);
}

TEST_F(OneOf, shards_keep_the_modes_and_need_a_tag_for_permits) {
    Shards shards{{{"only", cluster.uris()}}, patient()};
    EXPECT_THAT(shards.try_lock(one_of("gpu", 2), 60s).error().message(), HasSubstr("write '{gpu}'"));
    EXPECT_EQ(shards.try_lock(one_of("{gpu}", 1), 60s).value().resource(), "{gpu}/0");
    auto reader = shards.try_lock(shared("name"), 60s).value();
    EXPECT_TRUE(shards.adopt(reader.detach(), {.ttl = 60s}).value().is_shared());
}

TEST_F(AtLeast, R49_an_early_release_shortens_the_keys_to_the_rest_of_it) {
    const LockOptions how{.ttl = 1h, .at_least = 10min};
    for (const Resources& what : {Resources{"written"}, Resources{shared("read")}, one_of("gpu", 1)}) {
        auto lock = a.lock(what, how).value();
        ASSERT_TRUE(lock.unlock());
        EXPECT_TRUE(lasts(std::string{lock.resource()}, 9min, 11min)) << lock.resource();
        EXPECT_EQ(b.try_lock(lock.resource(), 60s).error(), errc::contended);
    }
}

TEST_F(AtLeast, R49_a_release_never_lengthens_the_keys) {
    auto lock = a.lock("name", {.ttl = 1h, .at_least = 10min}).value();
    ASSERT_TRUE(lock.extend(60s));
    ASSERT_TRUE(lock.unlock());
    static_cast<void>(a.inspect("name"));  // follows the release
    EXPECT_TRUE(lasts("name", 1s, 60s));
}

TEST_F(AtLeast, R49_a_waiter_gets_the_lock_when_it_is_over) {
    const auto began = std::chrono::steady_clock::now();
    ASSERT_TRUE(got(a.lock("name", {.ttl = 1h, .at_least = 300ms})));
    static_cast<void>(a.inspect("name"));  // follows the release
    auto next = b.lock("name", {.ttl = 1h, .wait = 15s, .at_least = 1ms}).value();
    EXPECT_GE(std::chrono::steady_clock::now() - began, 300ms);
    ASSERT_TRUE(eventually(patience, [&] { return next.remaining() < 1h - 36s - 10ms; }));
    ASSERT_TRUE(next.unlock());
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(AtLeast, R49_such_a_lock_is_neither_passed_on_nor_joined) {
    Options options = counting_waits();
    options.fencing = false;  // so that the fencing tokens do not limit the passes
    auto locks = connect_to(cluster, options);
    const std::stop_source stop;
    auto lock = locks.lock("name", {.ttl = 1h, .wait = 1s, .at_least = 10min}).value();
    auto next = wait_in_thread(locks, "name", {.ttl = 1h, .wait = 60s, .stop = stop.get_token()});
    ASSERT_TRUE(have_waited(1));
    ASSERT_TRUE(lock.unlock());
    EXPECT_TRUE(are_queued(cluster, "name", 1));
    std::stop_source{stop}.request_stop();
    EXPECT_EQ(next.get().error(), errc::cancelled);

    const auto reader = a.try_lock(shared("read"), 1h).value();
    EXPECT_NE(a.lock(shared("read"), {.ttl = 1h, .at_least = 10min}).value().token(), reader.token());
}

TEST_F(AtLeast, must_be_from_0_to_the_ttl) {
    EXPECT_THAT(a.lock("name", {.ttl = 1s, .at_least = 2s}).error().message(),
                HasSubstr("at_least is 2000 ms"));
    EXPECT_EQ(a.lock("name", {.ttl = 1s, .at_least = -1ms}).error(), errc::invalid_argument);
}

}  // namespace
}  // namespace redlock::test
