// SPDX-License-Identifier: Apache-2.0
// A cluster whose servers accept only TLS.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <string>

#include "support/redis_cluster.hpp"
#include "tls/nodes_parts.hpp"

namespace redlock::test {
namespace {

using TlsCluster = TlsTest;

TEST_F(TlsCluster, a_slot_is_followed_under_the_name_that_its_master_announces) {
    RedisCluster cluster{
        {.masters = 2, .has_replicas = false, .server = {.password = "secret", .tls = server_files()}}};
    Options options = patient();
    options.tls = tls();
    options.connect_timeout = 10s;
    cluster.write_old_mark("t");
    Redlock locks{cluster.uri("t", ":secret"), options};
    auto lock = locks.lock("{t}a", {.ttl = 60s, .wait = 30s});
    ASSERT_TRUE(lock) << lock.error().message();
    cluster.move_slot("t");
    EXPECT_TRUE(eventually(patience, [&] { return lock->extend(60s).has_value(); }));

    // Servers before 7.0 announce no name.
    if (cluster.master_of("t").query({"CONFIG", "SET", "cluster-announce-hostname", "localhost"}).is_error())
        return;
    for (std::size_t i = 0; i < cluster.size(); ++i)
        cluster[i].query({"CONFIG", "SET", "cluster-preferred-endpoint-type", "hostname"});
    EXPECT_TRUE(eventually(patience, [&] {
        Redlock other{cluster.uri("t", ":secret"), options};
        return to_string(other.check().value()).find("localhost:") != std::string::npos;
    }));
}

TEST_F(TlsCluster, R59_a_master_needs_a_certificate_for_its_own_name_or_for_that_of_its_seed) {
    write("seed", ca_.issue({.names = "DNS:localhost"}));
    write("other", ca_.issue({.names = "DNS:other.test"}));
    RedisCluster cluster{{.masters = 2, .has_replicas = false, .server = {.tls = server_files("seed")}}};
    RedisServer& master = cluster.master_of("t");
    if (master.major_version() < 7) GTEST_SKIP() << "Redis 7 has brought host names";
    const std::string uri =
        "rediss+cluster://localhost:" + std::to_string(cluster.other_master("t").tls_port()) + "/t";
    Options options = patient();
    options.tls = tls();
    options.restart_quarantine = 0s;
    EXPECT_EQ(reason(uri, options, "{t}a"), "");

    ASSERT_EQ(
        master.query({"CONFIG", "SET", "tls-cert-file", path("other"), "tls-key-file", path("other.key")})
            .text,
        "OK");
    options.tls = tls();  // without a session to resume
    EXPECT_THAT(reason(uri, options, "{t}b"), testing::HasSubstr("its certificate is not for"));

    // The cluster prefers IP addresses, so this name is only for the certificate, and is never looked up.
    master.query({"CONFIG", "SET", "cluster-announce-hostname", "other.test"});
    EXPECT_TRUE(eventually(patience, [&] { return reason(uri, options, "{t}c").empty(); }));
}

}  // namespace
}  // namespace redlock::test
