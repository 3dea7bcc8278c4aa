// SPDX-License-Identifier: Apache-2.0
// Cluster URIs, the reply to CLUSTER NODES, and which seed to trust.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/protocol/cluster_nodes.hpp"
#include "redlock/detail/transport/discovery/answers.hpp"
#include "redlock/redlock.hpp"

namespace redlock::test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

std::string refusal_of_cluster(const std::string& uris) {
    try {
        const Redlock locks{uris, {.restart_quarantine = 1s}};
    } catch (const std::invalid_argument& error) {
        return error.what();
    }
    return "accepted";
}

TEST(ClusterEndpoint, has_seeds_a_tag_and_one_login) {
    const Endpoint node{"Valkeys+cluster://me:s%2C@A,b:7000,[::1]/order%2Fs"};
    EXPECT_EQ(node.scheme(), Endpoint::Scheme::cluster);
    EXPECT_TRUE(node.uses_tls() && node.sentinels().empty());
    EXPECT_EQ(node.seeds().size(), 3U);
    EXPECT_EQ(node.password(), "s,");
    EXPECT_EQ(node.display(), "rediss+cluster://a:6379,b:7000,[::1]:6379/order/s");
    EXPECT_EQ(node.with_tag("x").tag(), "x");
    for (const char* tag : {"t", "{t}", "t/", "t/0", "%74"})
        EXPECT_EQ(Endpoint{std::string{"redis+cluster://a/"} + tag}.tag(), "t") << tag;
    EXPECT_EQ(Endpoints("redis+cluster://a,b/t, redis://c,redis+cluster://d,e/t").list().size(), 3U);
}

TEST(ClusterEndpoint, R42_a_mistake_is_refused_with_its_cause_and_without_the_password) {
    for (const auto& [uris, cause] :
         {std::pair{"redis+cluster://:hunter2@a,b", "the tag is missing"},
          {"redis+cluster://a,b,redis+cluster://c/t", "the tag is missing"},
          {"redis+cluster://a/t/1", "no databases"},
          {"redis+cluster://a/x{t}", "braces"},
          {"redis+cluster://a/t\"", "left over"},
          {"redis+cluster://a/t;b:7000", "left over"},
          {"redis+cluster://a/t?password=hunter2", "takes no '?'"},
          {"redis+cluster://:hunter2/x@a/t", "%XX"},
          {"redis+cluster://a,a/t", "a host is listed twice"},
          {"redis-cluster://a/t", "redis+cluster://"},
          {"redis+cluster://a,b/t,redis+cluster://c,B./t", "they are one cluster"},
          {"redis+cluster://a/t,redis+cluster://b/u", "different tags"}}) {
        EXPECT_THAT(refusal_of_cluster(uris),
                    testing::AllOf(HasSubstr(cause), testing::Not(HasSubstr("hunter2"))))
            << uris;
    }
    EXPECT_NO_THROW(Redlock{"redis+cluster://a/t"});
}

TEST(ClusterEndpoint, R42_a_name_without_the_tag_is_refused_before_anything_is_sent) {
    Redlock locks{"redis+cluster://127.0.0.1:1/t", {.restart_quarantine = 1s}};
    for (const char* name : {"a", "t", "{u}a", "{u}{t}", "{}{t}", "{t"}) {
        EXPECT_EQ(locks.try_lock({"{t}fine", name}, 1s).error().code(), errc::invalid_argument) << name;
        EXPECT_EQ(locks.inspect(name).error().code(), errc::invalid_argument);
        EXPECT_EQ(locks.check(name).error().code(), errc::invalid_argument);
    }
    EXPECT_THAT(locks.lock("orders/42").error().message(), HasSubstr("write '{t}orders/42'"));
    EXPECT_THAT(locks.lock("{t-7}a").error().message(), HasSubstr("has the hash tag 't-7', but the URIs"));
}

TEST(ClusterNodes, R42_the_master_with_the_highest_epoch_has_the_slot) {
    static_assert(detail::slot_of("123456789") == 0x31C3);
    constexpr std::string_view nodes =
        "a 10.0.0.1:7000@17000 myself,master - 0 0 3 connected 0-99 200 [50->-b]\n"
        "b ::1:7001@17001,b.example,shard-id=1 master - 0 0 7 connected 90-95 [50-<-a]\r\n"
        "c 10.0.0.3:7002@17002 slave b 0 0 9 connected 0-99\n"
        "d 10.0.0.4:7003@17003 master,fail - 0 0 2 disconnected 92 300\n"
        "nonsense\n";
    const auto id_of = [&](std::uint16_t slot) {
        const auto master = detail::master_of(slot, nodes);
        return master ? master->id : "none";
    };
    for (const auto& [slot, id] : {std::pair<std::uint16_t, std::string_view>{0, "a"},
                                   {50, "a"},
                                   {92, "b"},
                                   {99, "a"},
                                   {100, "none"},
                                   {200, "a"},
                                   {300, "d"}}) {
        EXPECT_EQ(id_of(slot), id) << slot;
    }
    const auto b = detail::master_of(92, nodes).value();
    EXPECT_EQ(detail::joined({b.ip, " ", b.port, " ", b.hostname}), "::1 7001 b.example");
    EXPECT_TRUE(detail::master_of(50, nodes)->is_migrating(50));
    EXPECT_FALSE(detail::master_of(0, nodes)->is_migrating(0));
    EXPECT_EQ(detail::members_of(nodes).size(), 4U);
}

TEST(ClusterNodes, R58_show_whether_they_come_from_the_master) {
    const auto is_from_m = [](const std::string& own_line) {
        return detail::is_view_of_master(own_line + "m 10.0.0.1:1@2 master - 0 0 3 connected 0-99\n", "m", 5);
    };
    EXPECT_TRUE(detail::is_view_of_master("m :1@2 myself,master - 0 0 3 connected 0-99", "m", 5));
    EXPECT_FALSE(detail::is_view_of_master("x :1@2 myself,master - 0 0 3 connected 0-99", "m", 5));
    EXPECT_FALSE(detail::is_view_of_master("OK", "m", 5));
    EXPECT_FALSE(is_from_m("x 10.0.0.2:1@2 myself,master - 0 0 1 connected 100\n"));
    EXPECT_FALSE(is_from_m("x 10.0.0.1:1@2 myself,master - 0 0 4 connected 5\n"));
    EXPECT_TRUE(is_from_m("x 10.0.0.1:1@2 myself,master - 0 0 1 connected 100\n")) << "a proxy for both";
    EXPECT_TRUE(is_from_m(""));
}

class ClusterSeeds : public testing::Test {
   public:
    // The seed is in the cluster with that number, and names a master of the same name.
    void says(const std::string& seed, std::uint64_t cluster, std::int64_t epoch) {
        answers.add({{std::to_string(cluster), 6379}, epoch, {}, {}, seed, {cluster}});
    }
    [[nodiscard]] std::string believed() {
        const std::optional<detail::Master> master = answers.decide();
        answers.begin();
        return master ? master->server.host : "";
    }

    detail::SeedAnswers answers{3};
};

TEST_F(ClusterSeeds, R42_a_seed_of_another_cluster_is_not_trusted_whatever_its_epoch) {
    says("a", 1, 5);
    says("stray", 2, 99);
    EXPECT_FALSE(answers.is_settled());
    EXPECT_EQ(believed(), "");
    says("a", 1, 5);
    says("stray", 2, 99);
    says("b", 1, 5);
    EXPECT_EQ(believed(), "1");
    says("stray", 2, 99);
    EXPECT_EQ(believed(), "");
    says("stray", 2, 99);
    says("a", 1, 5);
    EXPECT_EQ(believed(), "1");
}

TEST_F(ClusterSeeds, R42_a_rebuilt_cluster_is_trusted_once_a_majority_is_in_it) {
    says("a", 1, 50);
    EXPECT_EQ(believed(), "1");
    says("a", 2, 1);
    says("b", 2, 1);
    EXPECT_TRUE(answers.is_settled());
    EXPECT_EQ(believed(), "2");
}

}  // namespace
}  // namespace redlock::test
