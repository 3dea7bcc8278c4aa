// SPDX-License-Identifier: Apache-2.0
// The README's program for production. It holds a lock until its input ends:
//
//   REDLOCK_NODES=URI,URI,... production

// [production]
#include <cstdlib>
#include <iostream>
#include <redlock/observer.hpp>
#include <redlock/redlock.hpp>

int main() try {
    using namespace std::chrono_literals;
    const auto log = [](redlock::Level, std::string_view text) { std::clog << text << '\n'; };
    redlock::Options options;
    options.quorum_timeout = 1s;       // calls ride out a lost packet or a slow disk
    options.close_timeout = 1s;        // so do the releases at exit
    options.fence_ttl = 10min;         // how long an unused name takes memory on the nodes
    options.restart_quarantine = 10s;  // at least your longest ttl
    options.observer = redlock::log_to(log, redlock::Level::warning);
    redlock::Redlock locks{std::getenv("REDLOCK_NODES"), options};  // share it among threads

    const redlock::LockOptions how{.ttl = 10s, .wait = 30s, .renew = true, .renew_limit = redlock::forever};
    const auto lock = locks.lock("orders/42", how).value();
    for (std::string job; std::getline(std::cin, job);) {
        if (!lock.owns_lock()) return 1;  // the log says why
        std::cout << job << ", fencing token " << lock.fencing_token() << '\n';
    }
} catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
}
// [production end]
