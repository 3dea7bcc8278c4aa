// SPDX-License-Identifier: Apache-2.0
// Locks on the node that the argument names, and passes the lock to the program's other files.
#include "redlock.hpp"

#include <chrono>
#include <iostream>

bool is_held_by_single_header(const redlock::Lock& lock);
bool is_held_by_installed_headers(const redlock::Lock& lock);

int main(int argc, char** argv) {
    using namespace std::chrono_literals;
    if (argc != 2) return 2;

    redlock::Redlock locks{argv[1], {.node_timeout = 5s}};
    auto lock = locks.try_lock("orders/42", 60s);
    if (!lock) {
        std::cout << lock.error().message() << '\n';
        return 1;
    }
    const auto show = [&] {
        const auto rival = locks.try_lock("orders/42", 60s);
        std::cout << is_held_by_single_header(*lock) << is_held_by_installed_headers(*lock)
                  << (rival ? " granted\n" : " refused\n");
    };
    show();
    if (!lock->unlock()) return 1;
    show();
}
