// SPDX-License-Identifier: Apache-2.0
// The main calls in twenty lines:  quickstart URI,URI,...
#include <iostream>
#include <redlock/mutex.hpp>

int main(int argc, char** argv) try {
    using namespace std::chrono_literals;
    redlock::Redlock locks{argc == 2 ? argv[1] : "redis://127.0.0.1"};

    if (auto lock = locks.try_lock("example/order", 10s))  // tries once, and unlocks at the end of the scope
        std::cout << "locked, fencing token " << lock->fencing_token() << '\n';
    if (auto lock = locks.lock("example/order", {.ttl = 10s, .wait = 2s, .renew = true}))  // waits and renews
        for (int page = 1; page <= 3 && lock->owns_lock(); ++page) std::cout << "page " << page << '\n';
    if (auto both = locks.try_lock({"example/from", "example/to"}, 5s)) std::cout << "locked both\n";

    redlock::Mutex mutex{locks, "example/order", {.ttl = 10s}};
    const std::scoped_lock guard{mutex};  // waits, and throws if no quorum answers
} catch (const std::exception& error) {
    return std::cerr << error.what() << '\n', 1;
}
