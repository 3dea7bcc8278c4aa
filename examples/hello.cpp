// SPDX-License-Identifier: Apache-2.0
// The README's program:
//
//   REDLOCK_NODES=redis://127.0.0.1:6379 hello

// [hello]
#include <iostream>
#include <redlock/production.hpp>
using namespace std::chrono_literals;

int main() try {
    redlock::Redlock locks{redlock::Settings::from_environment()};

    // The lock lasts until the end of the scope, or for 10 s after this process dies.
    const auto lock = locks.lock("orders/42", {.ttl = 10s, .wait = 2s, .renew = true}).value();
    std::cout << "locked, fencing token " << lock.fencing_token() << '\n';
} catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
}
// [hello end]
