// SPDX-License-Identifier: Apache-2.0
// A cluster whose servers accept only TLS.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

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
    options.restart_quarantine = 1s;
    Redlock locks{cluster.uri("t", ":secret"), options};
    auto lock = locks.lock("{t}a", {.ttl = 60s, .wait = 30s});
    ASSERT_TRUE(lock) << lock.error().message();
    cluster.move_slot("t");
    EXPECT_TRUE(eventually(patience, [&] { return lock->extend(60s).has_value(); }));

    // The master's certificate must match the name that it announces. Servers before 7.0 announce none.
    if (cluster.master_of("t").query({"CONFIG", "SET", "cluster-announce-hostname", "localhost"}).is_error())
        return;
    EXPECT_TRUE(eventually(patience, [&] {
        Redlock other{cluster.uri("t", ":secret"), options};
        return to_string(other.check().value()).find("localhost:") != std::string::npos;
    }));
}

}  // namespace
}  // namespace redlock::test
