// SPDX-License-Identifier: Apache-2.0
// Calls the library and each of its dependencies, without opening a connection.
#include <iostream>

#include <redlock/redlock.hpp>
#ifdef WITH_TLS
#include <redlock/tls.hpp>
#endif

int main() {
    redlock::Options options;
#ifdef WITH_TLS
    options.tls = redlock::openssl_tls();
#endif
    options.validate();
    redisReaderFree(redisReaderCreate());
    std::cout << "redlock " REDLOCK_VERSION << (options.tls ? " with TLS" : " without TLS") << '\n';
}
