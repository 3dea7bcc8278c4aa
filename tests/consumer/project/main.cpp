// SPDX-License-Identifier: Apache-2.0
// Tries to lock on a closed port and expects errc::unreachable.
#include <redlock/redlock.hpp>

#include <chrono>
#include <iostream>
#include <string>
#include <system_error>

std::string try_it(redlock::Redlock& locks, std::chrono::milliseconds ttl);

int main() {
    using namespace std::chrono_literals;

    redlock::Redlock locks{{"redis://127.0.0.1:1"}};
    auto lock = locks.try_lock("orders/42", 10s);
    if (lock) {
        std::cerr << "got a lock from a closed port\n";
        return 1;
    }
    std::cout << lock.error().message() << '\n' << try_it(locks, 5s) << '\n';
    try {
        static_cast<void>(lock.value());
    } catch (const std::system_error& error) {
        if (error.code() == redlock::errc::unreachable) return 0;
        std::cerr << "wrong error code: " << error.code() << '\n';
    }
    return 1;
}
