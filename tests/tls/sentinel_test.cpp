// SPDX-License-Identifier: Apache-2.0
// rediss+sentinel://: TLS to the sentinels, and to the master that they name.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "integration/sentinel_parts.hpp"
#include "redlock/check.hpp"
#include "support/delay_proxy.hpp"
#include "support/sentinel_setup.hpp"
#include "tls/nodes_parts.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;

class TlsSentinels : public TlsTest {
   protected:
    [[nodiscard]] static Options over(std::shared_ptr<const Tls> tls) {
        Options options = patient();
        options.tls = std::move(tls);
        options.connect_timeout = 10s;
        options.restart_quarantine = 0ms;
        return options;
    }

    // Returns the finding of check() for an unreachable node.
    static Finding finding(const std::string& uri, std::shared_ptr<const Tls> tls,
                           std::chrono::milliseconds connect_timeout = 10s) {
        Options options = over(std::move(tls));
        options.connect_timeout = connect_timeout;
        Redlock locks{{uri}, options};
        const CheckReport report = locks.check().value();
        for (const Finding& finding : report.findings) {
            if (finding.node) return finding;
        }
        return {};
    }
};

TEST_F(TlsSentinels, a_master_is_followed_through_a_failover_on_few_connections) {
    SentinelSetup setup{
        {.password = "of-servers", .sentinel_password = "of-sentinels", .tls = server_files()}};
    const auto counting = std::make_shared<CountingTls>(tls());
    Redlock locks{{setup.uri()}, over(counting)};
    auto lock = locks.lock("a", {.ttl = 60s, .wait = 30s});
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_TRUE(setup.master().get("a"));

    // Each sentinel is asked in turn, and more than once per connection.
    const int sentinels = static_cast<int>(setup.sentinel_count());
    EXPECT_TRUE(eventually(50s, [&] {
        static_cast<void>(locks.try_lock("b", 10s));
        return counting->questions > 2 * sentinels;
    }));
    EXPECT_EQ(counting->all, sentinels + 1);
    EXPECT_TRUE(lock->unlock());

    setup.fail_over();
    EXPECT_TRUE(eventually(60s, [&] {
        const auto next = locks.lock("c", {.ttl = 60s, .wait = 1s});
        return next && setup.master().get("c");
    }));
}

TEST_F(TlsSentinels, R59_the_master_may_have_a_certificate_for_the_name_of_its_sentinel) {
    write("named", ca_.issue({.names = "DNS:localhost"}));
    SentinelSetup setup{{.tls = server_files("named")}};
    const std::string place = setup.sentinel(0).place();
    EXPECT_EQ(reason("rediss+sentinel://localhost" + place.substr(place.find(':')) + "/main", over(tls())),
              "");
}

// A handshake and an answer take two round trips, which is more than the sentinel's share of the time.
TEST_F(TlsSentinels, a_distant_sentinel_is_asked_again_on_the_same_connection) {
    SentinelSetup setup{{.tls = server_files()}};
    DelayProxy proxy{{"redis://" + setup.sentinel(0).place()}, 60ms, Family::tcp};
    Options options = over(tls());
    options.connect_timeout = 400ms;  // the sentinel gets half of this
    const std::string place = proxy.uris().front().substr(std::string{"redis://"}.size());
    Redlock locks{{"rediss+sentinel://" + place + "/main"}, options};
    const auto lock = locks.lock("a", {.ttl = 60s, .wait = 50s});
    EXPECT_TRUE(lock) << lock.error().message();
}

TEST_F(TlsSentinels, a_tls_error_is_reported_as_the_reason) {
    // This node parses nothing, because the random bytes of a handshake may contain a line end.
    const FakeNode plain{FakeNode::Behaviour{}, Family::tcp};
    const Finding without =
        finding("rediss+sentinel://127.0.0.1:" + std::to_string(plain.port()) + "/main", tls(), 300ms);
    EXPECT_EQ(without.code, Finding::Code::tls_failed);
    EXPECT_THAT(without.what, HasSubstr("no sentinel"));
    EXPECT_THAT(without.what, HasSubstr("a plain server?"));

    RedisServer server{with_tls()};  // passes for a sentinel until it gets a command
    const std::string place = server.tls_uri().substr(9);
    // The server's alert may be lost, because it closes the connection with our question unread.
    EXPECT_THAT(finding("redis+sentinel://" + place + "/main", tls()).what,
                AnyOf(HasSubstr("it wants TLS: rediss://"), HasSubstr("does it want TLS, rediss://?")));

    write_file(path("other"), CertificateAuthority{}.certificate());
    const Finding distrusted =
        finding("rediss+sentinel://" + place + "/main", openssl_tls({.ca_file = path("other")}));
    EXPECT_EQ(distrusted.code, Finding::Code::tls_failed);
    EXPECT_THAT(distrusted.what, HasSubstr(place + ": TLS: its certificate is not signed by a trusted CA"));
    EXPECT_THAT(distrusted.remedy, HasSubstr("TlsOptions::ca_file"));
}

}  // namespace
}  // namespace redlock::test
