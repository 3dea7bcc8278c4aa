// SPDX-License-Identifier: Apache-2.0
// The mark, which tells a plain server that started empty from one that has our data (R43).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <map>
#include <memory>
#include <string>

#include "integration/growth_parts.hpp"
#include "integration/kinds.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;

class Mark : public testing::Test {
   public:
    void SetUp() override { ASSERT_TRUE(has_run_for(servers[3], 4s)); }
    [[nodiscard]] Redlock connect(Options options = quarantined_for(2s)) {
        options.observer = recorder;
        return Redlock{{servers[0].uri(), servers[1].uri(), servers[2].uri()}, options};
    }

    Cluster servers{4};
    std::shared_ptr<Recorder> recorder = std::make_shared<Recorder>();
};

TEST_F(Mark, R43_the_first_clients_after_an_upgrade_lock_at_once) {
    for (const char* name : {"first", "second"}) {
        Redlock locks = connect();
        const auto lock = locks.try_lock(name, 1s);
        EXPECT_TRUE(lock) << lock.error().message();
        EXPECT_TRUE(all_vote(locks));
    }
    EXPECT_THAT(servers[2].get("redlock-since").value_or(""), testing::MatchesRegex("since [0-9]+ in any"));
    EXPECT_TRUE(recorder->hears("closed", 2));
    EXPECT_EQ(recorder->count("quarantined"), 0U) << recorder->text();
}

TEST_F(Mark, R43_an_old_empty_server_that_takes_a_nodes_address_sits_out_the_quarantine) {
    for (const std::size_t node : {0U, 1U, 2U})
        servers[node].query({"SET", "redlock-since", "since 1700000000 in any"});
    Redlock holder = connect();
    std::map<std::string, Lock> held;
    for (const LockKind& kind : every_kind()) {
        servers[0].query({"SET", kind.key, "a failed attempt"});
        held[kind.key] = holder.try_lock(kind.rival, 2s).value();
        servers[0].query({"DEL", kind.key});
    }
    servers[2].kill();
    std::filesystem::remove(servers[2].socket_path());
    std::filesystem::create_symlink(servers[3].socket_path(), servers[2].socket_path());

    Redlock newcomer = connect();
    EXPECT_THAT(finding_of(newcomer, Finding::Code::quarantined).value_or(Finding{}).what,
                HasSubstr("it was empty"));
    EXPECT_TRUE(recorder->hears("quarantined 2"));
    for_every_kind_at_once([&](const LockKind& kind) {
        const auto second = newcomer.lock(kind.resources, {.ttl = 2s, .wait = 30s});
        EXPECT_TRUE(second);
        EXPECT_FALSE(held.at(kind.key).owns_lock());
    });
    EXPECT_TRUE(all_vote(newcomer));
}

TEST_F(Mark, R43_a_node_that_restarted_does_not_excuse_one_that_was_emptied) {
    servers[2].query({"SET", "redlock-since", "since 1700000000 in any"});
    servers[1].restart(Data::discard);
    ASSERT_TRUE(has_run_for(servers[0], 5s));
    Redlock locks = connect(quarantined_for(4s));
    EXPECT_FALSE(got(locks.try_lock("a", 1s)));
    EXPECT_EQ(locks.nodes()[0].state, NodeStatus::State::quarantined);
}

TEST_F(Mark, R43_foreign_data_stays_and_a_mark_from_the_future_starts_again) {
    servers[0].query({"SET", "redlock-since", "not ours"});
    servers[1].query({"HSET", "redlock-since", "not", "ours"});
    servers[2].query({"SET", "redlock-since", "since 99999999999 in any"});
    Redlock locks = connect();
    EXPECT_TRUE(all_vote(locks));
    EXPECT_EQ(servers[0].get("redlock-since"), "not ours");
    EXPECT_EQ(servers[1].query({"TYPE", "redlock-since"}).text, "hash");
    EXPECT_NE(servers[2].get("redlock-since"), "since 99999999999 in any");
}

}  // namespace
}  // namespace redlock::test
