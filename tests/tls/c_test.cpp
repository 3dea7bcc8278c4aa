// SPDX-License-Identifier: Apache-2.0
// The C interface with TLS.
#include <pthread.h>

#include <algorithm>
#include <climits>
#include <cstddef>
#include <string>

#include "c/fixture.hpp"
#include "support/sanitizers.hpp"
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

// Sanitizers make the frames larger.
TEST_F(TlsInC, a_call_fits_into_the_stack_that_the_header_names) {
    const RedisServer server{with_tls()};
    cxx11::Client locks{{"nodes", server.tls_uri()}, {"ca", path("ca")}};
    const auto run = [](void* client) -> void* {
        cxx11::Lock lock = static_cast<cxx11::Client*>(client)->acquire("a", 60s, patience, REDLOCK_RENEW);
        return lock.extend(60s) && lock.unlock() ? client : nullptr;
    };
    pthread_attr_t attributes{};
    ::pthread_attr_init(&attributes);
    ::pthread_attr_setstacksize(&attributes,
                                std::max<std::size_t>(REDLOCK_TEST_IS_SANITIZED ? 1U << 20U : 64U << 10U,
                                                      static_cast<std::size_t>(PTHREAD_STACK_MIN)));
    pthread_t thread{};
    void* result = nullptr;
    ASSERT_EQ(::pthread_create(&thread, &attributes, run, &locks), 0);
    ::pthread_join(thread, &result);
    ::pthread_attr_destroy(&attributes);
    EXPECT_EQ(result, &locks);
}

}  // namespace
}  // namespace redlock::test
