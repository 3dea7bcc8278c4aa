// SPDX-License-Identifier: Apache-2.0
// Which shard a name belongs to. Nothing here connects.
#include "redlock/shards.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "redlock/production.hpp"

namespace redlock::test {
namespace {

using namespace std::chrono_literals;

Shards tags(std::size_t count) {
    return Shards::over_tags("redis+cluster://a/locks", count, {.restart_quarantine = 1s});
}

TEST(ShardPlaces, may_come_from_settings) {
    Shards shards = Shards::over_tags(
        Settings::from({{"nodes", "redis+cluster://a/locks"}, {"quarantine", "7s"}, {"environment", "no"}}),
        2);
    EXPECT_EQ(shards.name(1), "locks-1");
    EXPECT_EQ(shards[1].options().restart_quarantine, 7s);
}

// Clients of all releases must agree, so these never change.
TEST(ShardPlaces, are_frozen) {
    Shards shards = tags(16);
    std::string places;
    for (const char* name : {"a", "orders/42", "order 7", "{order 7}/bill", "{}x", "\xff"})
        places += shards.place(name)->resources.names().at(0) + " ";
    EXPECT_EQ(places,
              "{locks-4}a {locks-7}orders/42 {locks-8}order 7 {locks-8}{order 7}/bill {locks-8}{}x "
              "{locks-12}\xff ");
}

TEST(ShardPlaces, are_even_and_a_new_shard_takes_only_its_share) {
    Shards before = tags(8);
    Shards after = tags(9);
    std::vector<int> counts(9);
    for (int i = 0; i < 9000; ++i) {
        const std::string name = "orders/" + std::to_string(i);
        const std::size_t index = after.place(name)->index;
        ++counts[index];
        EXPECT_TRUE(index == 8 || index == before.place(name)->index);
    }
    EXPECT_THAT(counts, testing::Each(testing::AllOf(testing::Gt(880), testing::Lt(1120))));
}

TEST(ShardPlaces, depend_on_the_names_alone) {
    Shards one{{{"east", "redis://a"}, {"west", "redis://b"}}};
    Shards other{{{"west", {"redis://c", "redis://d", "redis://e"}}, {"east", "redis://f"}}};
    for (const char* name : {"a", "b", "c", "d", "e", "f"}) {
        EXPECT_EQ(one.name(one.place(name)->index), other.name(other.place(name)->index));
        EXPECT_EQ(one.place(name)->resources.names().at(0), name);
    }
}

TEST(ShardPlaces, are_refused_for_bad_names_and_sets) {
    Shards shards = tags(1);
    EXPECT_THAT(shards.place({"a", "b"}).error().message(), testing::HasSubstr("need a common hash tag"));
    for (const char* name : {"{locks}a", "{locks-0}a"})
        EXPECT_THAT(shards.place(name).error().message(), testing::HasSubstr("a second tag"));
    EXPECT_EQ(shards.try_lock("", 1s).error().code(), errc::invalid_argument);
    for (const char* key : {"a", "{locks-5}a"}) {
        const Handoff foreign{{key}, Token::parse("token"), {}};
        EXPECT_THAT(shards.adopt(foreign, {}).error().message(),
                    testing::HasSubstr("not locked through this set"));
    }
    const Shards taken = std::move(shards);
    // NOLINTNEXTLINE(bugprone-use-after-move, clang-analyzer-cplusplus.Move): that is the test
    EXPECT_EQ(shards.lock("a").error().code(), errc::invalid_argument);

    const auto make = [](const std::vector<Shard>& set) {
        return Shards{set, {.restart_quarantine = 1s}}.size();
    };
    EXPECT_THROW(make({}), std::invalid_argument);
    EXPECT_THROW(make({{"", "redis://a"}}), std::invalid_argument);
    EXPECT_THROW(make({{"x", "redis://a"}, {"x", "redis://b"}}), std::invalid_argument);
    EXPECT_THROW(make({{"x", "redis://a"}, {"y", "redis+cluster://b/t"}}), std::invalid_argument);
    EXPECT_THROW(tags(4097), std::invalid_argument);
    EXPECT_THROW(static_cast<void>(Shards::over_tags("redis://a", 2)), std::invalid_argument);
}

}  // namespace
}  // namespace redlock::test
