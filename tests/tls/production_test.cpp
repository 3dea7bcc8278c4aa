// SPDX-License-Identifier: Apache-2.0
// Settings::from_environment() with TLS.
#include "redlock/production.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <exception>
#include <map>
#include <string>

#include "support/variables.hpp"
#include "tls/nodes_parts.hpp"

namespace redlock::test {
namespace {

using TlsProduction = TlsTest;

TEST_F(TlsProduction, takes_the_files_from_the_variables) {
    ServerOptions options = with_tls(/*asks_for_certificate=*/true);
    options.password = "secret";
    const RedisServer server{options};
    const Variables variables{{{"REDLOCK_NODES", server.tls_uri()},
                               {"REDLOCK_PASSWORD", "secret\n"},  // its trial needs TLS too
                               {"REDLOCK_CA", path("ca")},
                               {"REDLOCK_CERT", path("client")},
                               {"REDLOCK_KEY", path("client.key")},
                               {"REDLOCK_SERVER_NAME", "127.0.0.1"}}};
    const Settings settings = Settings::from_environment(openssl_tls);
    Redlock locks{settings.nodes, settings.options};
    EXPECT_TRUE(got(locks.lock("name", {.wait = patience})));
}

TEST_F(TlsProduction, names_a_bad_variable_and_never_a_secret) {
    const std::multimap<std::string, std::string> bad{{"REDLOCK_CA", path("client.key")},
                                                      {"REDLOCK_CERT", path("client")},
                                                      {"REDLOCK_KEY", path("client.key")},
                                                      {"REDLOCK_KEY", "hunter2"},
                                                      {"REDLOCK_SERVER_NAME", "a hunter2"}};
    for (const auto& [name, value] : bad) {
        const Variables variables{{{"REDLOCK_NODES", "rediss://a"}, {name, value}}};
        try {
            static_cast<void>(Settings::from_environment(openssl_tls));
            ADD_FAILURE() << name << " is accepted";
        } catch (const std::exception& error) {
            EXPECT_THAT(error.what(), ::testing::StartsWith("redlock: " + name));
            EXPECT_THAT(error.what(), ::testing::Not(::testing::ContainsRegex("hunter2|Options::")));
        }
    }
}

}  // namespace
}  // namespace redlock::test
