// SPDX-License-Identifier: Apache-2.0
// check() distinguishes TLS problems from login problems, and says what to set.
#include "redlock/check.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "support/fake_node.hpp"
#include "tls/nodes_parts.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

class CheckedTls : public TlsTest {
   protected:
    // Returns the code of the first node's finding, and its remedy.
    static std::string advice(const std::string& uri, std::shared_ptr<const Tls> tls,
                              std::chrono::milliseconds connect_timeout = 10s) {
        Options options = patient();
        options.tls = std::move(tls);
        options.connect_timeout = connect_timeout;
        Redlock locks{{uri}, options};
        const CheckReport report = locks.check().value();
        for (const Finding& finding : report.findings) {
            if (finding.node) return std::string{to_string(finding.code)} + ": " + finding.remedy;
        }
        return "nothing found";
    }
    static std::string report_on(const RedisServer& server, std::shared_ptr<const Tls> tls) {
        Options options = patient();
        options.tls = std::move(tls);
        options.connect_timeout = 10s;
        Redlock locks{{server.tls_uri()}, options};
        return to_string(locks.check().value());
    }
    std::string advice_on(const Certificate& certificate) const {
        write("bad", certificate);
        RedisServer server{{.tls = server_files("bad")}};
        return advice(server.tls_uri(), tls());
    }
    static std::string with_tls_scheme(const std::string& uri) {
        return "rediss" + uri.substr(uri.find("://"));
    }
};

TEST_F(CheckedTls, The_servers_certificate) {
    EXPECT_THAT(advice_on(ca_.issue({.names = "DNS:redis.example"})),
                AllOf(StartsWith("tls_failed: "), HasSubstr("TlsOptions::server_name")));
    EXPECT_THAT(advice_on(CertificateAuthority{}.issue()),
                StartsWith("tls_failed: TlsOptions::ca_file: the file of the CA"));
    EXPECT_THAT(advice_on(ca_.issue({.until = -1min})), StartsWith("tls_failed: a new certificate"));
    EXPECT_THAT(advice_on(ca_.issue({.from = 1h})), StartsWith("tls_failed: correct the wall clock"));
}

TEST_F(CheckedTls, A_check_during_the_backoff_names_the_same_cause) {
    write("bad", CertificateAuthority{}.issue());
    RedisServer server{{.tls = server_files("bad")}};
    Options options = patient();
    options.tls = tls();
    options.connect_timeout = 10s;
    options.reconnect_min = options.reconnect_max = 1h;
    Redlock locks{{server.tls_uri()}, options};
    for (const char* when : {"at the first connect", "during the backoff"})
        EXPECT_THAT(to_string(locks.check().value()), HasSubstr("tls_failed")) << when;
}

TEST_F(CheckedTls, Our_certificate) {
    RedisServer server{with_tls(true)};
    EXPECT_THAT(advice(server.tls_uri(), tls()),
                StartsWith("tls_failed: TlsOptions::cert_file and TlsOptions::key_file; or"));
    write("client", CertificateAuthority::self_signed());
    EXPECT_THAT(
        advice(server.tls_uri(), openssl_tls(mutual())),
        StartsWith("tls_failed: TlsOptions::cert_file and TlsOptions::key_file: a valid certificate"));
}

TEST_F(CheckedTls, A_server_without_tls) {
    RedisServer server{{.tcp = true}};
    EXPECT_THAT(advice(with_tls_scheme(server.tcp_uri()), tls(), 300ms),
                StartsWith("tls_failed: redis:// in the URI"));
    const FakeNode silent = silent_node(Family::tcp);
    EXPECT_THAT(advice(with_tls_scheme(silent.uri()), tls(), 300ms),
                StartsWith("tls_failed: redis:// in the URI"));
}

TEST_F(CheckedTls, A_refused_login_is_not_a_tls_failure) {
    ServerOptions guarded = with_tls();
    guarded.password = "secret";
    RedisServer server{guarded};
    EXPECT_THAT(advice(server.tls_uri(), tls()), StartsWith("login_refused: give the password"));
}

TEST_F(CheckedTls, A_certificate_that_expires_soon) {
    constexpr auto day = 24h;
    RedisServer daily{with_tls()};
    EXPECT_THAT(report_on(daily, tls()), HasSubstr("note certificate_expires"));

    write("server", ca_.issue({.until = 15 * day}));
    RedisServer lasting{with_tls()};
    EXPECT_THAT(report_on(lasting, tls()), Not(HasSubstr("certificate_expires")));
    write("client", ca_.issue({.from = -day, .until = 150min}));
    EXPECT_THAT(report_on(lasting, openssl_tls(mutual())),
                HasSubstr("warning certificate_expires: our certificate chain expires in 2 hours"));

    write("server", ca_.issue({.until = 7 * day}));
    RedisServer ending{with_tls()};
    const auto shared = tls();
    for (const char* handshake : {"full", "resumed"}) {
        EXPECT_THAT(report_on(ending, shared), HasSubstr("warning certificate_expires: " + ending.tls_uri() +
                                                         ": its certificate chain expires in 7 days"))
            << handshake;
    }
}

TEST_F(CheckedTls, Files_that_cannot_be_reloaded) {
    RedisServer server{with_tls()};
    const auto shared = tls();
    write_file(path("ca"), "");
    EXPECT_THAT(report_on(server, shared), HasSubstr("warning tls_files_unusable: TlsOptions::ca_file is"));
    write_file(path("ca"), ca_.certificate());
    EXPECT_THAT(report_on(server, shared), Not(HasSubstr("tls_files_unusable")));
}

TEST_F(CheckedTls, A_server_with_too_many_clients) {
    RedisServer server{with_tls()};
    ASSERT_EQ(server.query({"CONFIG", "SET", "maxclients", "1"}).text, "OK");
    EXPECT_THAT(advice(server.tls_uri(), tls()), HasSubstr("maxclients"));
}

}  // namespace
}  // namespace redlock::test
