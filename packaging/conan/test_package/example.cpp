// SPDX-License-Identifier: Apache-2.0
// Tries to lock on a closed port and prints the error.
#include <chrono>
#include <iostream>

#include <redlock/redlock.hpp>

int main() {
    redlock::Redlock locks{"redis://127.0.0.1:1"};
    const auto lock = locks.try_lock("example", std::chrono::seconds{1});
    if (lock) return 1;
    std::cout << "redlock " REDLOCK_VERSION ": " << lock.error().message() << '\n';
}
