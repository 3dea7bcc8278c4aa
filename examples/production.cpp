// SPDX-License-Identifier: Apache-2.0
// The service of docs/guide/production.md. Of all its copies, one works and the others stand by:
//
//   REDLOCK_NODES=URI,URI,... production

// [production]
#include <iostream>
#include <redlock/leader.hpp>
#include <redlock/production.hpp>
#include <redlock/signals.hpp>
#include <thread>
using namespace std::chrono_literals;

void lead(const redlock::Lock& lock, const std::stop_token& end) {
    std::cout << "holds the lock" << std::endl;
    while (!end.stop_requested() && lock.remaining() > 2s)
        std::this_thread::sleep_for(100ms);  // your work: at most 2 s, with lock.fencing_token()
}

int main() try {
    redlock::Redlock locks{redlock::Settings::from_environment()};
    redlock::LeaderElection{locks, "orders/42", lead}.run(redlock::stop_on_signals());
} catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
}
// [production end]
