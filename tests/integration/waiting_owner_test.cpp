// SPDX-License-Identifier: Apache-2.0
// A wait that runs out says who has the lock, and shows no token or foreign value.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <stop_token>
#include <string>
#include <vector>

#include "integration/waiting_parts.hpp"
#include "support/delay_proxy.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;
using testing::Not;

class HolderInMessage : public testing::Test {
   public:
    Lock held_by(const std::string& owner, const Resources& resources) const {
        Options options = patient();
        options.owner = owner;
        Lock lock = connect_to(cluster, options).lock(resources, for_long).value();
        EXPECT_TRUE(
            eventually(patience, [&] { return votes_of(lock.nodes()) == std::vector(3, Vote::granted); }));
        return lock;
    }

    std::string message_for(const Resources& resources) {
        return waiter.lock(resources, {.wait = 100ms}).error().message();
    }

    // On a busy machine, a short wait may end before the call has joined the queue.
    testing::AssertionResult names(const Resources& resources, const std::string& owners) {
        std::string message;
        const bool is_named = eventually(patience, [&] {
            message = message_for(resources) + " ";
            return message.find("; last seen held by " + owners + " ") != std::string::npos;
        });
        return testing::AssertionResult{is_named} << message;
    }

    Cluster cluster{3};
    Redlock waiter = connect_to(cluster);
};

TEST_F(HolderInMessage, is_named_for_each_kind_of_lock) {
    const Lock writer = held_by("writer:1", {"a", "b"});
    const Lock reader = held_by("reader:2", shared("c"));
    const Lock first = held_by("first:3", "pool/0");
    const Lock second = held_by("second:4", "pool/1");
    EXPECT_TRUE(names("a", "writer:1"));
    EXPECT_TRUE(names(shared("a"), "writer:1"));
    EXPECT_TRUE(names("c", "reader:2"));
    EXPECT_TRUE(names({"free", "a", "b", "c"}, "writer:1, reader:2"));
    EXPECT_TRUE(names(one_of("pool", 2), "first:3, second:4"));
    const Lock rest = held_by("rest:5", {"pool/2", "pool/3"});
    EXPECT_TRUE(names(one_of("pool", 4), "first:3, second:4, rest:5 (permits 0 to 2)"));
}

TEST_F(HolderInMessage, is_named_to_a_call_that_never_reaches_the_front) {
    const Lock held = held_by("writer:1", "name");
    std::stop_source stop;
    const auto front = wait_in_thread(waiter, "name", {.wait = 60s, .stop = stop.get_token()});
    EXPECT_TRUE(are_queued(cluster, "name", 1));
    EXPECT_TRUE(names("name", "writer:1"));
    stop.request_stop();
}

TEST_F(HolderInMessage, is_named_if_the_node_that_completes_its_quorum_answers_last) {
    const Lock held = held_by("writer:1", "name");
    cluster[0].query({"SET", "name", "a leftover"});
    const DelayProxy far{{cluster[2].uri()}, 5ms};
    waiter = Redlock{{cluster[0].uri(), cluster[1].uri(), far.uris()[0]}, patient()};
    EXPECT_TRUE(names("name", "writer:1"));
}

TEST_F(HolderInMessage, stays_text_and_is_neither_a_foreign_value_nor_a_minority) {
    for (RedisServer& node : cluster) node.query({"SET", "name", "a\x1b[2J:" + std::string(40, 'f')});
    EXPECT_TRUE(names("name", "a\\x1b[2J"));
    for (const std::size_t i : {1U, 2U}) cluster[i].query({"SET", "name", "secret:" + std::string(39, 'f')});
    EXPECT_THAT(message_for("name"), Not(HasSubstr("held by")));
}

}  // namespace
}  // namespace redlock::test
