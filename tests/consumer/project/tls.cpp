// SPDX-License-Identifier: Apache-2.0
// Tries to lock over TLS on a closed port.
#include <redlock/redlock.hpp>
#include <redlock/tls.hpp>

#include <chrono>
#include <iostream>

int main() {
    using namespace std::chrono_literals;

    redlock::Redlock locks{{"rediss://127.0.0.1:1"}, {.tls = redlock::openssl_tls()}};
    const auto lock = locks.try_lock("orders/42", 10s);
    if (lock) return 1;
    std::cout << lock.error().message() << '\n';
    return lock.error().code() == redlock::errc::unreachable ? 0 : 1;
}
