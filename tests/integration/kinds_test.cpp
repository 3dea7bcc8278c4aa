// SPDX-License-Identifier: Apache-2.0
// Faults that ask more of a reader than of a writer, or that every kind of holder must wait out.
#include "integration/kinds.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <future>
#include <stop_token>
#include <string>
#include <vector>

#include "support/delay_proxy.hpp"

namespace redlock::test {
namespace {

// With a limit of one byte, the node refuses whatever may need memory. 0 lifts the limit.
void limit_memory(RedisServer& node, const std::string& bytes) {
    ASSERT_EQ(node.query({"CONFIG", "SET", "maxmemory", bytes}).text, "OK");
}

// Returns once the nodes have answered all earlier requests, and those that their answers caused.
void await_restores(Redlock& locks) {
    for (int i = 0; i < 2; ++i) static_cast<void>(locks.nodes());
}

TEST(FullNodes, serve_their_holders_but_refuse_new_locks_and_restores) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    auto all = hold_every_kind(locks);
    ASSERT_TRUE(come_to_be_on(3, cluster, all));
    for (const HeldKind& held : all)
        cluster[2].query({"DEL", held.key, "{" + held.key + "}:redlock-readers"});
    for (RedisServer& node : cluster) limit_memory(node, "1");

    EXPECT_TRUE(extend_all(all, 1h));
    for (const HeldKind& held : all) EXPECT_GT(cluster[0].pttl(held.key), 30min) << held.key;
    EXPECT_TRUE(extend_all(all, 1min)) << "an extension that adds no time must work too";
    await_restores(locks);
    EXPECT_TRUE(come_to_be_on(2, cluster, all));

    std::vector<LockKind> newcomers = every_kind("new ");
    newcomers.push_back(static_cast<const LockKind&>(all.back()));  // it would enter a reading
    auto other = connect_to(cluster);
    for (const LockKind& kind : newcomers) {
        const auto lock = other.try_lock(kind.resources, 60s);
        ASSERT_FALSE(lock) << kind.key;
        EXPECT_EQ(lock.error(), errc::unreachable) << lock.error().message();
        EXPECT_THAT(lock.error().message(), testing::HasSubstr("refused (OOM"));
    }

    const auto done = all.front().lock.share();
    EXPECT_TRUE(done) << done.error().message();
    EXPECT_TRUE(extend_all(all, 2h));
    EXPECT_TRUE(unlock_all(all));
    EXPECT_TRUE(is_clean(cluster));
}

// Expects that share() fails, and that the lock is still the same writer's on the last node.
void expect_refused_share(Lock& writer, Cluster& cluster) {
    const std::uint64_t fencing_token = writer.fencing_token();
    const auto done = writer.share();
    ASSERT_FALSE(done);
    EXPECT_EQ(done.error(), errc::unreachable) << done.error().message();
    ASSERT_TRUE(writer.owns_lock());
    EXPECT_FALSE(writer.is_shared());
    EXPECT_FALSE(writer.lost().stop_requested());
    EXPECT_EQ(writer.fencing_token(), fencing_token);
    EXPECT_TRUE(has_token(cluster[2], writer));
}

TEST(Share, fails_and_leaves_the_writer_its_lock_if_a_majority_is_down) {
    Cluster cluster{3, {.append_only = true}};
    auto locks = connect_to(cluster, without_quarantine());
    auto writer = locks.try_lock("name", 60s).value();
    ASSERT_TRUE(eventually(patience, [&] { return nodes_with(cluster, writer) == 3; }));
    cluster.kill_first(2);
    ASSERT_NO_FATAL_FAILURE(expect_refused_share(writer, cluster));

    cluster.heal();
    ASSERT_TRUE(eventually(patience, [&] { return writer.extend(60s).has_value(); }));
    auto reader = connect_to(cluster, without_quarantine());
    EXPECT_EQ(reader.try_lock(shared("name"), 60s).error(), errc::contended);
    EXPECT_TRUE(writer.share());
    EXPECT_TRUE(got(reader.lock(shared("name"), {.ttl = 60s, .wait = patience})));
}

// A destructor's release leaves a reply on each connection. The engine reads such replies by itself only
// after 5 ms, so this kills the connections, which is quicker than killing the servers.
TEST(Share, R57_unread_replies_do_not_hide_that_a_majority_is_gone) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    auto writer = locks.try_lock("name", 60s).value();
    ASSERT_TRUE(eventually(patience, [&] { return nodes_with(cluster, writer) == 3; }));
    for (const std::size_t node : {0U, 1U}) cluster[node].query({"CONFIG", "SET", "maxclients", "1"});
    ASSERT_TRUE(got(locks.try_lock("other", 60s)));
    for (const std::size_t node : {0U, 1U}) {
        ASSERT_TRUE(eventually(patience, [&] { return !cluster[node].get("other"); }));
        ASSERT_EQ(cluster[node].query({"CLIENT", "KILL", "TYPE", "normal"}).number(), 1);
    }
    expect_refused_share(writer, cluster);
}

// The nodes lose only their marks.
TEST(Share, fails_and_leaves_the_writer_its_lock_if_a_majority_is_in_quarantine) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    auto writer = locks.try_lock("name", 60s).value();
    ASSERT_TRUE(eventually(patience, [&] { return nodes_with(cluster, writer) == 3; }));
    for (RedisServer& node : cluster) node.query({"DEL", "redlock-since"});
    ASSERT_FALSE(got(locks.try_lock("other", 60s)));
    ASSERT_NO_FATAL_FAILURE(expect_refused_share(writer, cluster));

    EXPECT_TRUE(writer.extend(60s));
    EXPECT_EQ(nodes_with(cluster, writer), 3U);
    EXPECT_EQ(connect_to(cluster, without_quarantine()).try_lock(shared("name"), 60s).error(),
              errc::contended);
    EXPECT_TRUE(writer.unlock());
}

// An expired reader stays in the set until another reader's request removes it.
TEST(ExpiredReader, cannot_be_adopted_while_others_keep_the_reading_alive) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    auto adopter = connect_to(cluster);
    for (const bool has_fencing_tokens : {true, false}) {
        const std::string name = has_fencing_tokens ? "with fencing tokens" : "without fencing tokens";
        SCOPED_TRACE(name);
        auto other = locks.try_lock(shared(name), 1h).value();
        auto reader = locks.try_lock(shared(name), 1min).value();  // too short to join
        ASSERT_TRUE(eventually(patience, [&] { return nodes_with(cluster, reader) == 3; }));
        Handoff handoff = reader.detach();
        ASSERT_EQ(handoff.fencing_tokens.size(), 1U);
        if (!has_fencing_tokens) handoff.fencing_tokens.clear();
        for (RedisServer& node : cluster) {  // as if the minute were over
            node.query(
                {"ZINCRBY", "{" + name + "}:redlock-readers", "-61000", std::string{handoff.token.str()}});
        }

        const auto adopted = adopter.adopt(handoff, 1min);
        EXPECT_TRUE(!adopted && adopted.error() == errc::lost)
            << (adopted ? "it was adopted" : adopted.error().message());
        EXPECT_TRUE(other.extend(1h));
        EXPECT_TRUE(other.unlock());
    }
    EXPECT_TRUE(is_clean(cluster));
}

TEST(RenewedKinds, are_renewed_on_full_nodes) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    const auto all = hold_every_kind(locks, {.ttl = 3s, .renew = true});
    ASSERT_TRUE(come_to_be_on(3, cluster, all));
    for (RedisServer& node : cluster) limit_memory(node, "1");
    const auto full_since = LeaseClock::now();
    for (const HeldKind& held : all) {
        const auto is_renewed = [&] { return held.lock.expires_at() - full_since > 3s; };
        EXPECT_TRUE(eventually(patience, [&] { return is_renewed() || !held.lock.owns_lock(); }));
        EXPECT_TRUE(is_renewed()) << held.key;
    }
}

// The nodes see the same if the holder dies.
TEST(RenewedKinds, are_lost_before_a_rival_gets_them_if_the_holder_is_cut_off) {
    Cluster cluster{3};
    DelayProxy proxy{cluster.uris(), 0ms};
    Redlock locks{proxy.uris(), brisk()};
    auto rival = connect_to(cluster);
    const auto all = hold_every_kind(locks, {.ttl = 1500ms, .wait = patience, .renew = true});
    for (std::size_t node = 0; node < cluster.size(); ++node) proxy.hang(node);
    const auto take_over = [&](const HeldKind& held) {
        const std::stop_token lost = held.lock.lost();
        const auto lock = rival.lock(held.rival, {.ttl = 60s, .wait = patience});
        ASSERT_TRUE(lock) << lock.error().message();
        EXPECT_FALSE(held.lock.owns_lock()) << held.key;
        EXPECT_GT(lock->fencing_token(), held.lock.fencing_token()) << held.key;
        EXPECT_TRUE(eventually(patience, [&] { return lost.stop_requested(); })) << held.key;
    };
    std::vector<std::future<void>> rivals;
    rivals.reserve(all.size());
    for (const HeldKind& held : all)
        rivals.push_back(std::async(std::launch::async, take_over, std::cref(held)));
    for (auto& one : rivals) one.get();
    for (std::size_t node = 0; node < cluster.size(); ++node) proxy.resume(node);
}

}  // namespace
}  // namespace redlock::test
