// SPDX-License-Identifier: Apache-2.0
// With no setting, a server that has lost locks grants them to nobody else (R25).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "integration/quarantine_parts.hpp"

namespace redlock::test {
namespace {

// The holder sends nothing after the loss, so the rival must notice it.
class Forgetting : public testing::TestWithParam<Loss> {
   public:
    void SetUp() override {
        for (const HeldKind& held : all)
            ASSERT_EQ(running.try_lock(held.rival, 20s).error(), errc::contended);
        node.lose();
        for (const HeldKind& held : all) ASSERT_FALSE(has_token(node.server(), held.lock)) << held.key;
    }

    ForgetfulNode node{GetParam().kind};
    Redlock holder{node.uri(), patient()};
    Redlock running{node.uri(), patient()};
    std::vector<HeldKind> all = hold_every_kind(holder, {.ttl = 30s});
};

TEST_P(Forgetting, R25_a_running_rival_is_refused) {
    // The mark has come back unchanged, and INFO is read only once a second.
    if (GetParam().kind == Loss::Kind::failover_and_back) running.run_for(1100ms);
    for (const HeldKind& held : all) {
        EXPECT_TRUE(meets_pause(running.try_lock(held.rival, 20s))) << held.key;
        EXPECT_TRUE(held.lock.owns_lock()) << held.key;
    }
}

TEST_P(Forgetting, R25_a_new_rival_is_refused) {
    for (const HeldKind& held : all) {
        const auto lock = Redlock{node.uri(), patient()}.lock(held.rival, one_attempt);
        ASSERT_TRUE(meets_pause(lock)) << held.key;
        EXPECT_EQ(lock.error(), errc::unreachable);
        EXPECT_GT(lock.error().quarantine_remaining(), 15s);
        EXPECT_THAT(lock.error().message(),
                    testing::ContainsRegex("may have forgotten locks.* lasts .* more"));
    }
}

INSTANTIATE_TEST_SUITE_P(After, Forgetting, testing::ValuesIn(every_loss), testing::PrintToStringParamName());

TEST(Forgotten, R25_of_three_nodes_one_may_forget_without_a_pause_for_the_calls_and_two_may_not) {
    Cluster cluster{3};
    Redlock holder = connect_to(cluster);
    const auto all = hold_every_kind(holder, {.ttl = 30s});
    ASSERT_TRUE(come_to_be_on(3, cluster, all));
    Redlock rival = connect_to(cluster);
    cluster[0].restart();
    EXPECT_TRUE(got(rival.lock("free", one_attempt)));
    for (const HeldKind& held : all) EXPECT_EQ(rival.try_lock(held.rival, 20s).error(), errc::contended);
    cluster[1].query({"FLUSHALL"});
    EXPECT_FALSE(got(rival.try_lock("other", 20s)));
    for (const HeldKind& held : all) EXPECT_FALSE(got(rival.try_lock(held.rival, 20s))) << held.key;
    EXPECT_TRUE(eventually(patience, [&] { return bool{meets_pause(rival.try_lock("other", 20s))}; }));
}

TEST(Forgotten, R43_a_running_client_does_not_trust_the_old_mark_of_a_spare_or_of_another_database) {
    RedisServer server;
    const RedisServer spare;
    Redlock moved{server.uri(), patient()};
    warm_up(moved);
    const std::string mark = server.get("redlock-since").value();
    server.query({"SET", "redlock-since", "1" + mark});
    server.write_old_mark("redlock-since", 1);
    Redlock swapped{server.uri(), patient()};
    warm_up(swapped);
    server.query({"SWAPDB", "0", "1"});
    EXPECT_TRUE(meets_pause(swapped.try_lock("name", 20s)));

    server.kill();
    std::filesystem::remove(server.socket_path());
    std::filesystem::create_symlink(spare.socket_path(), server.socket_path());
    EXPECT_TRUE(meets_pause(moved.try_lock("name", 20s)));
}

TEST(Forgotten, R25_a_hand_over_that_a_snapshot_has_brought_back_is_not_adopted) {
    RedisServer server;
    Redlock locks{server.uri(), patient()};
    const Handoff late = locks.try_lock("job", 30s).value().detach();
    server.query({"SAVE"});
    server.query({"DEL", "job"});  // as if a shorter ttl had ended
    const Lock other = locks.try_lock("job", 30s).value();
    server.restart();
    EXPECT_TRUE(meets_pause(Redlock{server.uri(), patient()}.adopt(late, one_attempt)));
    EXPECT_TRUE(other.owns_lock());
}

TEST(Forgotten, a_reader_that_joins_a_key_from_a_snapshot_gets_no_old_token) {
    RedisServer server;
    const auto token_of_new_client = [&](const Resources& what, const char* command = "PING") {
        Redlock locks{server.uri(), quarantined_for(1s)};
        Lock lock = locks.lock(what, {.ttl = 5min, .wait = patience}).value();
        server.query({command});
        static_cast<void>(lock.unlock());
        return lock.fencing_token();
    };
    const std::uint64_t reader = token_of_new_client(shared("name"), "SAVE");
    const std::uint64_t writer = token_of_new_client("name");
    ASSERT_GT(writer, reader);
    server.restart();
    ASSERT_TRUE(server.get("name"));
    EXPECT_GT(token_of_new_client(shared("name")), writer);
}

}  // namespace
}  // namespace redlock::test
