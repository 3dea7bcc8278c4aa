// SPDX-License-Identifier: Apache-2.0
// Settings::from_environment() with TLS.
#include "redlock/production.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <exception>
#include <map>
#include <stdexcept>
#include <string>

#include "support/standard_error.hpp"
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

TEST_F(TlsProduction, remedies_name_the_variables_or_the_settings) {
    const RedisServer server{with_tls(/*asks_for_certificate=*/true)};
    const auto complaint_about = [](const Settings::Entries& entries) {
        const StandardError log;
        Redlock locks{Settings::from(entries, openssl_tls)};
        std::string failure;
        EXPECT_TRUE(eventually(patience, [&] {
            const auto lock = locks.try_lock("name", 10s);
            if (!lock) failure = lock.error().message();
            return lock || !log.lines(" refuses: ").empty() || !log.lines(" is down: ").empty();
        }));
        return failure.empty() ? failure : failure + log.lines("fix: ").at(0);
    };
    const auto names = [](const char* words) {
        return ::testing::AllOf(::testing::HasSubstr(words),
                                ::testing::Not(::testing::ContainsRegex("Options::|URI")));
    };
    const Variables variables{{{"REDLOCK_NODES", server.tls_uri()}}};
    EXPECT_THAT(complaint_about({}), names("fix: REDLOCK_CA"));
    EXPECT_THAT(complaint_about({{"ca", path("ca")}}), names("REDLOCK_CERT and REDLOCK_KEY"));
    const std::string port = std::to_string(server.tls_port());
    EXPECT_THAT(complaint_about({{"host", "127.0.0.1"}, {"port", port}}), names("the setting tls = yes"));
    EXPECT_THAT(complaint_about({{"host", "127.0.0.1"}, {"port", port}, {"tls", "yes"}}),
                names("fix: the setting ca"));
    EXPECT_EQ(complaint_about({{"host", "127.0.0.1"},
                               {"port", port},
                               {"tls", "yes"},
                               {"ca", path("ca")},
                               {"cert", path("client")},
                               {"key", path("client.key")}}),
              "");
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

TEST_F(TlsProduction, accepts_any_certificate_only_if_a_setting_says_so_and_check_warns) {
    write("bad", CertificateAuthority{}.issue({.from = -48h, .until = -24h}));
    const RedisServer server{{.tls = server_files("bad")}};
    const std::string uri = "tls://localhost:" + std::to_string(server.tls_port());
    const auto report_with = [](const Settings::Entries& entries) {
        Settings settings = Settings::from(entries, openssl_tls);
        settings.options.connect_timeout = 10s;
        settings.options.observer = nullptr;
        Redlock locks{settings};
        const std::string report = to_string(locks.check().value());
        const auto lock = locks.lock("name", {.wait = patience, .wait_unreachable = 500ms});
        return (lock ? "locked " : "") + report;
    };
    using ::testing::AllOf;
    using ::testing::HasSubstr;
    const auto warns = AllOf(HasSubstr("locked "), HasSubstr("warning tls_unverified"),
                             ::testing::Not(HasSubstr("certificate_expires")));
    const auto fails = AllOf(HasSubstr("error tls_failed"), ::testing::Not(HasSubstr("locked ")));
    EXPECT_THAT(report_with({{"nodes", uri}}), AllOf(fails, HasSubstr("tls_verify to no")));
    EXPECT_THAT(report_with({{"nodes", uri}, {"tls_verify", "no"}}), warns);
    const Variables variables{{{"REDLOCK_NODES", uri}, {"REDLOCK_TLS_VERIFY", "False"}}};
    EXPECT_THAT(report_with({}), warns);
    EXPECT_THAT(report_with({{"nodes", uri}}), fails) << "the variable is for another server";
    EXPECT_THROW(report_with({{"nodes", uri}, {"tls_verify", "none"}}), std::invalid_argument);
    EXPECT_THROW(report_with({{"nodes", "redis://localhost"}, {"tls_verify", "no"}}), std::invalid_argument);
}

}  // namespace
}  // namespace redlock::test
