// SPDX-License-Identifier: Apache-2.0
// Tests redis+sentinel:// URIs: what they mean, which are malformed, lists of them, and what is never shown.
#include <gtest/gtest.h>

#include <chrono>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "redlock/endpoint.hpp"
#include "redlock/redlock.hpp"

namespace redlock {
namespace {

using namespace std::chrono_literals;

template <class List>
std::string why_refused(const List& nodes) {
    try {
        const Endpoints endpoints(nodes);
    } catch (const std::invalid_argument& error) {
        return error.what();
    }
    return {};
}

TEST(SentinelEndpoint, with_everything_left_out) {
    const Endpoint node{"redis+sentinel://s1/main"};
    EXPECT_EQ(node.scheme(), Endpoint::Scheme::sentinel);
    EXPECT_EQ(node.sentinels(), (std::vector<Endpoint::Sentinel>{{"s1", 26379}}));
    EXPECT_EQ(node.master_name(), "main");
    EXPECT_EQ(node.db(), 0U);
    for (const std::string& empty : {node.host(), node.path(), node.user(), node.password(),
                                     node.sentinel_user(), node.sentinel_password()}) {
        EXPECT_EQ(empty, "");
    }
    EXPECT_EQ(node.display(), "redis+sentinel://s1:26379/main");
}

TEST(SentinelEndpoint, with_everything_there) {
    const Endpoint node{
        "redis+sentinel://alice:s%40cr%2Ft@S1.example:1,s2,[2001:db8::1]:3,[::2]/my-master_1.x/15"
        "?sentinel_user=bob&sentinel_password=p%26w%3D%2C"};
    EXPECT_EQ(node.user(), "alice");
    EXPECT_EQ(node.password(), "s@cr/t");
    EXPECT_EQ(node.sentinels(), (std::vector<Endpoint::Sentinel>{
                                    {"s1.example", 1}, {"s2", 26379}, {"2001:db8::1", 3}, {"::2", 26379}}));
    EXPECT_EQ(node.master_name(), "my-master_1.x");
    EXPECT_EQ(node.db(), 15U);
    EXPECT_EQ(node.sentinel_user(), "bob");
    EXPECT_EQ(node.sentinel_password(), "p&w=,");
    EXPECT_EQ(node.display(),
              "redis+sentinel://s1.example:1,s2:26379,[2001:db8::1]:3,[::2]:26379/my-master_1.x/15");
}

TEST(SentinelEndpoint, over_tls) {
    const Endpoint node{"rediss+sentinel://alice:pw@s1,s2:7/main/2?sentinel_password=x"};
    EXPECT_EQ(node.scheme(), Endpoint::Scheme::sentinel);
    EXPECT_TRUE(node.uses_tls());
    EXPECT_EQ(node.sentinels().size(), 2U);
    EXPECT_EQ(node.display(), "rediss+sentinel://s1:26379,s2:7/main/2");
    const Endpoint plain{"redis+sentinel://s1/main"};
    EXPECT_FALSE(plain.uses_tls());
    EXPECT_TRUE(plain.same_server(node));
    EXPECT_EQ(Endpoints("rediss+sentinel://s1,s2/m,redis://b").list().size(), 2U);
    EXPECT_THROW((Redlock{"rediss+sentinel://s1/m", {.restart_quarantine = 1s}}), std::invalid_argument)
        << "Options::tls is not set";
}

TEST(SentinelEndpoint, the_parts_may_be_left_out_one_by_one) {
    EXPECT_EQ(Endpoint{"redis+sentinel://:pw@s1/m"}.password(), "pw");
    EXPECT_EQ(Endpoint{"redis+sentinel://s1/m?sentinel_password=x/y"}.sentinel_password(), "x/y");
    EXPECT_EQ(Endpoint{"redis+sentinel://s1/m?sentinel_password=x@y=z?"}.sentinel_password(), "x@y=z?");
    EXPECT_EQ(Endpoint{"redis+sentinel://s1/m?sentinel_password=x"}.sentinel_user(), "");
    EXPECT_EQ(Endpoint{"redis+sentinel://s1/m/"}.db(), 0U);
    EXPECT_EQ(Endpoint{"redis+sentinel://s1/a%2Fb%3Ac"}.master_name(), "a/b:c");
}

TEST(SentinelEndpoint, every_malformed_uri_is_explained) {
    const std::vector<std::pair<std::string, std::string>> bad = {
        {"redis+sentinel://", "name of the master is missing"},
        {"redis+sentinel://s1", "name of the master is missing"},
        {"redis+sentinel://s1,s2", "name of the master is missing"},
        {"redis+sentinel://s1/", "name of the master is missing"},
        {"redis+sentinel://s1//3", "name of the master is missing"},
        {"redis+sentinel://s1?sentinel_password=x/m", "name of the master is missing"},
        {"redis+sentinel:///m", "host is missing"},
        {"redis+sentinel://s1,/m", "host is missing"},
        {"redis+sentinel://,s1/m", "host is missing"},
        {"redis+sentinel://u:p@/m", "host is missing"},
        {"redis+sentinel://s1:0/m", "port"},
        {"redis+sentinel://s1:x,s2/m", "port"},
        {"redis+sentinel://s1,s2:65536/m", "port"},
        {"redis+sentinel://::1/m", "[]"},
        {"redis+sentinel://[::1/m", "]"},
        {"redis+sentinel://s1;s2/m", "a host name may contain"},
        {"redis+sentinel://s1, s2/m", "a space"},
        {"redis+sentinel://s1,S1:26379/m", "twice"},
        {"redis+sentinel://s1/m/x", "db"},
        {"redis+sentinel://s1/m/1/2", "db"},
        {"redis+sentinel://s1/m#1", "'#'"},
        {"redis+sentinel://s1/m?", "may follow the '?'"},
        {"redis+sentinel://s1/m?db=1", "may follow the '?'"},
        {"redis+sentinel://s1/m?sentinel_password", "may follow the '?'"},
        {"redis+sentinel://s1/m?sentinel_password=", "may follow the '?'"},
        {"redis+sentinel://s1/m?sentinel_password=x&sentinel_password=y", "once each"},
        {"redis+sentinel://s1/m?sentinel_user=x", "needs a sentinel_password"},
        {"redis+sentinel://s1/m?sentinel_password=%4", "hex"},
        {"redis+sentinel://u@s1/m", "password"},
        {"redis+sentinel://u:a/b@s1/m", "as %XX"},
        {"redis+sentinel://u:a,b@s1/m", "%2C"},
        {"redis+sentinel://s1,u:p@s2/m", "%2C"},
        {"redis+sentinel://s1/a:b", "as %XX"},
        {"redis+sentinel://s1/m&sentinel_password=x", "after a '?'"},
        {"redis+sentinel://s1/m,redis://b", "'://'"},
        {"sentinel://s1/m", "begin with"},
        {"rediss+sentinel://s1", "name of the master is missing"},
    };
    for (const auto& [uri, reason] : bad) {
        const std::string complaint = why_refused(std::vector{uri});
        EXPECT_NE(complaint.find("bad URI '"), std::string::npos) << uri << ": " << complaint;
        EXPECT_NE(complaint.find(reason), std::string::npos) << uri << ": " << complaint;
    }
}

// The commas in a list are never ambiguous.
TEST(SentinelEndpoint, commas_before_the_masters_name_are_between_sentinels_and_others_between_nodes) {
    const auto shown = [](const std::string& list) {
        std::string all;
        const Endpoints endpoints(list);
        for (const Endpoint& node : endpoints.list()) all += node.display() + " ";
        return all;
    };
    const std::string three = "redis+sentinel://s1:26379,s2:26379,s3:26379/m ";
    EXPECT_EQ(shown("redis+sentinel://s1,s2,s3/m"), three);
    EXPECT_EQ(shown("redis+sentinel://s1,s2,s3/m,redis://b"), three + "redis://b:6379 ");
    EXPECT_EQ(shown("redis://a , redis+sentinel://s1,s2,s3/m , unix:///x"),
              "redis://a:6379 " + three + "unix:///x ");
    EXPECT_EQ(shown("redis+sentinel://s1,s2,s3/m?sentinel_password=x/y,redis://b/3"),
              three + "redis://b:6379/3 ");
    EXPECT_EQ(shown("redis+sentinel://s1,s2,s3/m,redis+sentinel://s1,s2,s3/n/2"),
              three + "redis+sentinel://s1:26379,s2:26379,s3:26379/n/2 ");
    EXPECT_EQ(Endpoints(std::vector{"redis+sentinel://s1,s2,s3/m", "redis://b"}).list().size(), 2U);
    EXPECT_EQ((Endpoints{"redis+sentinel://s1,s2,s3/m", "redis://b"}.list().size()), 2U);
}

TEST(SentinelEndpoint, a_list_without_the_masters_name_says_so) {
    for (const std::string list :
         {"redis+sentinel://s1,s2,redis://b", "redis+sentinel://s1,redis+sentinel://s2/m",
          "redis://a,redis+sentinel://s1,s2,unix:///x", "redis://a,redis+sentinel://s1,s2"}) {
        const std::string complaint = why_refused(list);
        EXPECT_NE(complaint.find("'redis+sentinel://s1'"), std::string::npos) << list << ": " << complaint;
        EXPECT_NE(complaint.find("name of the master is missing"), std::string::npos) << complaint;
    }
    EXPECT_NE(why_refused(std::string{"redis+sentinel://s1;redis://b"}), "");
    EXPECT_NE(why_refused(std::string{"redis+sentinel://redis://b,redis://c"}), "");
}

// R31
TEST(SentinelEndpoint, no_secret_is_in_a_message_or_in_what_is_displayed) {
    for (const std::string uri : {"redis+sentinel://alice:hunter2@",
                                  "redis+sentinel://alice:hunter2@s1",
                                  "redis+sentinel://alice:hunter2",
                                  "redis+sentinel://alice:hun/hunter2@s1/m",
                                  "redis+sentinel://alice:hun,hunter2@s1/m",
                                  "redis+sentinel://alice:hunter2,hun@s1/m",
                                  "redis+sentinel://s1,alice:hunter2@s2/m",
                                  "redis+sentinel://s1/hunter2@x",
                                  "redis+sentinel://s1/m/hunter2",
                                  "redis+sentinel://s1/m?hunter2",
                                  "redis+sentinel://s1/m&sentinel_password=hunter2",
                                  "redis+sentinel://s1/m?sentinel_passwd=hunter2",
                                  "redis+sentinel://s1/m?sentinel_user=hunter2",
                                  "redis+sentinel://s1/m?sentinel_password=%hunter2",
                                  "redis+sentinel://s1?sentinel_password=hunter2",
                                  "redis+sentinel://s1,s2/m?sentinel_password=x,hunter2",
                                  "redis+sentinel://s1/m?sentinel_password=x@hunter2&a",
                                  "redis+sentinel://alice:hunter2@s1:x/m",
                                  "rediss+sentinel://alice:hunter2@s1",
                                  "redis+sentinel://:hunter2",
                                  "redis+sentinel://:hunter2,s1/m",
                                  "sentinel://alice:hunter2@s1/m",
                                  "redis+sentinel://alice:hunter2@s1,s2,redis://b",
                                  "redis+sentinel://s1,hunter2"}) {
        for (const std::string& complaint : {why_refused(uri), why_refused(std::vector{uri, uri})}) {
            EXPECT_NE(complaint, "") << uri;
            EXPECT_EQ(complaint.find("hunter2"), std::string::npos) << complaint;
        }
    }
    const Endpoint node{
        "redis+sentinel://alice:hunter2@s1/m?sentinel_user=hunter3&sentinel_password=hunter4"};
    EXPECT_EQ(node.display(), "redis+sentinel://s1:26379/m");
}

TEST(SentinelEndpoint, two_uris_are_the_same_node_if_they_share_the_master_name_and_a_sentinel) {
    const Endpoint node{"redis+sentinel://s1,s2:7/m"};
    EXPECT_TRUE(node.same_server(Endpoint{"redis+sentinel://u:p@s3,S2:7/m/3?sentinel_password=x"}));
    EXPECT_TRUE(node.same_server(Endpoint{"redis+sentinel://s2.:7/m"}));
    EXPECT_FALSE(node.same_server(Endpoint{"redis+sentinel://s1,s2:7/n"}));
    EXPECT_FALSE(node.same_server(Endpoint{"redis+sentinel://s2/m"}));
    EXPECT_FALSE(node.same_server(Endpoint{"redis://s1"}));
    EXPECT_NE(
        why_refused(std::string{"redis+sentinel://s1,s2/m,redis+sentinel://s2,s3/m"}).find("listed twice"),
        std::string::npos);
}

TEST(SentinelEndpoint, R25_a_sentinel_node_needs_no_setting) {
    const std::string nodes = "redis://a,redis+sentinel://u:hunter2@s1,s2/m,redis://b";
    EXPECT_EQ(detail::quarantine_of(Redlock{nodes}.options()), 30s);
    EXPECT_NO_THROW((Redlock{nodes, {.restart_quarantine = 0ms}}));
    EXPECT_THROW((Redlock{nodes, {.restart_quarantine = -1ms}}), std::invalid_argument);
}

}  // namespace
}  // namespace redlock
