// SPDX-License-Identifier: Apache-2.0
// The C interface with TLS.
#include <string>

#include "c/fixture.hpp"
#include "tls/nodes_parts.hpp"

namespace redlock::test {
namespace {

using TlsInC = TlsTest;

TEST_F(TlsInC, the_settings_name_the_files) {
    const RedisServer server{with_tls(/*asks_for_certificate=*/true)};
    const std::string port = std::to_string(server.tls_port());
    cxx11::Client locks{{"host", "127.0.0.1"}, {"port", port},           {"tls", "yes"},
                        {"ca", path("ca")},    {"cert", path("client")}, {"key", path("client.key")}};
    EXPECT_THAT(locks.acquire("a", 10s, patience), is_ok());

    Lines lines;
    cxx11::Client distrusting{{{"nodes", server.tls_uri()}}, Lines::add, &lines};
    EXPECT_THAT(distrusting.acquire("a", 10s), Is(REDLOCK_UNREACHABLE, ""));
    EXPECT_THAT(lines.first_with("fix: "), HasSubstr("the setting ca"));

    cxx11::Client plain{{{"host", "127.0.0.1"}, {"port", port}}, Lines::add, &lines};
    EXPECT_THAT(plain.acquire("a", 10s), Is(REDLOCK_UNREACHABLE, ""));
    EXPECT_THAT(lines.first_with("the setting tls = yes"),
                HasSubstr("and the setting ca if its CA is private"));
}

}  // namespace
}  // namespace redlock::test
