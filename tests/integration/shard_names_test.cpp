// SPDX-License-Identifier: Apache-2.0
// On clusters, Shards puts a tag before each name. A Lock still knows the name that the user has passed.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <mutex>
#include <shared_mutex>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "integration/growth_parts.hpp"
#include "redlock/leader.hpp"
#include "redlock/mutex.hpp"
#include "redlock/shards.hpp"
#include "support/redis_cluster.hpp"

namespace redlock::test {
namespace {

// Starting a cluster takes two seconds, so each test has several cases.
class ShardNames : public testing::Test {
   public:
    static constexpr const char* items = "{order 7}/items";
    static constexpr const char* bill = "{order 7}/bill";
    const LockOptions how{.ttl = 60s, .wait = patience};

    [[nodiscard]] Shards connect() const {
        return Shards::over_tags(cluster.uri("locks"), 16, quarantined_for(0s));
    }

    // Gives the resource a token that no other has.
    void set_counter(const std::string& name, std::uint64_t token) {
        cluster[0].query({"SET", name + "::redlock-fence", std::to_string(token - 1)});
    }

    static constexpr std::uint64_t far_ahead = 8'000'000'000'000'000;
    RedisCluster cluster{{.masters = 1, .has_replicas = false}};
    Shards shards = connect();
};

TEST_F(ShardNames, every_kind_of_lock_knows_the_names_without_the_shards_tag) {
    const auto expect_token = [](const char* kind, const Lock& lock, const std::string& name) {
        EXPECT_GT(lock.fencing_token(), 0U) << kind;
        EXPECT_EQ(lock.fencing_token(name), lock.fencing_token()) << kind;
    };
    set_counter(std::string{"{locks-8}"} + bill, far_ahead);
    Lock both = shards.lock({shared(items), bill}, how).value();
    expect_token("first of two", both, items);
    EXPECT_EQ(both.fencing_token(bill), far_ahead);
    EXPECT_EQ(both.fencing_token(both.resources()[1]), far_ahead);
    EXPECT_TRUE(both.is_shared(items));
    EXPECT_FALSE(both.is_shared(bill));

    // The Lock outlives its Shards.
    Lock adopted = connect().adopt(Handoff::parse(both.detach().str()), how).value();
    EXPECT_EQ(adopted.fencing_token(bill), far_ahead);
    ASSERT_TRUE(adopted.share());
    EXPECT_GT(adopted.fencing_token(bill), far_ahead);
    EXPECT_TRUE(adopted.is_shared(bill));

    const Lock reader = shards.lock(shared("read"), how).value();
    expect_token("joined reader", shards.try_lock(shared("read"), 60s).value(), "read");
    expect_token("permit", shards.lock(one_of("{gpu}", 1), how).value(), "{gpu}/0");
    expect_token("empty tag", shards.lock("{}x", how).value(), "{}x");

    Lock awaited = sync_wait(shards.async_lock("awaited", how)).value();
    expect_token("asynchronous", awaited, "awaited");
    expect_token("adopted later", sync_wait(shards.async_adopt(awaited.detach(), how)).value(), "awaited");

    const auto place = shards.place("placed").value();
    Mutex mutex{place.locks, place.resources};
    {
        const std::lock_guard guard{mutex};
        expect_token("Mutex", mutex.held(), "placed");
    }
    SharedMutex shared_mutex{place.locks, place.resources};
    {
        const std::shared_lock guard{shared_mutex};
        expect_token("SharedMutex", shared_mutex.held(), "placed");
    }
    std::stop_source stop;
    const auto lead = [&](const Lock& lock, const std::stop_token& /*lost*/) {
        expect_token("leader", lock, "placed");
        stop.request_stop();
    };
    LeaderElection election{place.locks, place.resources.names().front(), lead, {.ttl = 60s}};
    election.run(stop.get_token());
}

TEST_F(ShardNames, an_exact_name_wins_and_only_the_shards_own_tag_is_left_out) {
    const auto expect_unknown = [](const Lock& lock, const std::vector<std::string>& names) {
        for (const std::string& name : names) {
            EXPECT_EQ(lock.fencing_token(name), 0U) << name;
            EXPECT_FALSE(lock.is_shared(name)) << name;
        }
    };
    Lock reader = shards.lock(shared(bill), how).value();
    expect_unknown(reader, {"", "/bill", "{locks-8}", "{locks-8}/bill", "{order 7}", items,
                            "{locks-7}{order 7}/bill", "{locks}{order 7}/bill", "8}{order 7}/bill"});
    // The tokens of different permits are not ordered, so a pool has none.
    expect_unknown(shards.lock(one_of("{gpu}", 1), how).value(), {"{gpu}", "/0"});

    set_counter("{locks-8}a", far_ahead);
    const Lock twins = shards[8].lock({"{locks-8}{locks-8}a", "{locks-8}a"}, how).value();
    EXPECT_EQ(twins.fencing_token("{locks-8}a"), far_ahead);
    EXPECT_LT(twins.fencing_token("{locks-8}{locks-8}a"), far_ahead);

    // In these two cases the user has written the tag.
    Redlock plain{cluster.uri("locks-8"), quarantined_for(0s)};
    expect_unknown(plain.lock(shared("{locks-8}x"), how).value(), {"x"});
    const RedisServer server;
    Shards untagged{{{"one", server.uri()}}, patient()};
    expect_unknown(untagged.lock(shared("{one}x"), how).value(), {"x", ""});

    const Lock taken = std::move(reader);
    // NOLINTNEXTLINE(bugprone-use-after-move, clang-analyzer-cplusplus.Move): that is the test
    expect_unknown(reader, {bill});
    EXPECT_TRUE(taken.is_shared(bill));
}

}  // namespace
}  // namespace redlock::test
