// SPDX-License-Identifier: Apache-2.0
// Covers the code that is inlined into a caller that sets up TLS.
#include <memory>

#include "redlock/redlock.hpp"
#include "redlock/tls.hpp"

int make_with_tls();

int make_with_tls() {
    const std::shared_ptr<const redlock::Tls> tls = redlock::openssl_tls(
        {.ca_file = "ca.pem", .cert_file = "cert.pem", .key_file = "key.pem", .server_name = "redis"});
    const redlock::Redlock locks{{"rediss://a", "redis://b"}, {.tls = tls}};
    const redlock::Redlock others{{"rediss://a"}, {.tls = redlock::openssl_tls()}};
    return tls ? 0 : 1;
}
