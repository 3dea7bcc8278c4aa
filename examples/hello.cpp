// SPDX-License-Identifier: Apache-2.0
// The README's program. It needs a Redis server on this machine.

// [hello]
#include <iostream>
#include <redlock/redlock.hpp>

int main() {
    using namespace std::chrono_literals;
    redlock::Redlock locks{"redis://127.0.0.1:6379"};

    // This fails if another client has the lock. You hold it until the scope ends, for at most 10 s.
    auto lock = locks.try_lock("orders/42", 10s);
    if (!lock) {
        std::cerr << lock.error().message() << '\n';
        return 1;
    }
    // A paused process may run on after its lock has expired. So each holder gets a larger number, its
    // fencing token. Send it with each write to your database, and have the database refuse lower ones.
    std::cout << "locked, fencing token " << lock->fencing_token() << '\n';
}
// [hello end]
