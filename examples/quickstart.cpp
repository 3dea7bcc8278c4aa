// SPDX-License-Identifier: Apache-2.0
// The main calls:  quickstart URI,URI,...
#include <iostream>
#include <mutex>
#include <redlock/mutex.hpp>

int main(int argc, char** argv) try {
    using namespace std::chrono_literals;
    redlock::Redlock locks{argc == 2 ? argv[1] : "redis://127.0.0.1"};

    // Try once. The lock lasts until the scope ends, but for at most 10 s.
    if (auto lock = locks.try_lock("example/order", 10s)) {
        std::cout << "locked, fencing token " << lock->fencing_token() << '\n';
    }

    // Wait for up to 2 s, and then renew the lock in the background. Stop the work if the lock is lost.
    if (auto lock = locks.lock("example/order", {.ttl = 10s, .wait = 2s, .renew = true})) {
        for (int page = 1; page <= 3 && lock->owns_lock(); ++page) {
            std::cout << "page " << page << '\n';
        }
    }

    // Lock two resources: you get both or neither.
    if (auto both = locks.try_lock({"example/from", "example/to"}, 5s)) {
        std::cout << "locked both\n";
    }

    // A Mutex works with the standard library's guards. It waits, renews, and throws in an outage.
    redlock::Mutex mutex{locks, "example/order"};
    const std::scoped_lock guard{mutex};
} catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
}
