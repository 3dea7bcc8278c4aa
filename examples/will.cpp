// SPDX-License-Identifier: Apache-2.0
// A service with a will: if it is killed, its lock is free at once, not after a minute.
//
//   will URI,URI,... DIRECTORY
//
// Start it, kill it with `kill -9`, and start it again. examples/will/ runs it under systemd and in a
// container.

#include <exception>
#include <iostream>
#include <stop_token>
#include <string>

#include <redlock/will.hpp>

#include "support/pause.hpp"
#include "support/stop_on_signals.hpp"

using namespace std::chrono_literals;

namespace {

// Returns false if it has lost the lock.
bool serve(const std::string& nodes, const std::string& directory, const std::stop_token& stop) {
    // [will]
    redlock::Redlock locks{nodes, {.will = redlock::will_in(directory)}};
    const auto freed = redlock::execute_wills(locks, directory);  // the locks of earlier runs
    if (!freed) std::cerr << freed.error().message() << '\n';     // go on: at worst they expire
    // [will end]
    if (freed) std::cout << "freed " << *freed << std::endl;

    const auto lock = locks.lock(
        "example/will",
        {.ttl = 60s, .wait = redlock::forever, .renew = true, .renew_limit = redlock::forever, .stop = stop});
    if (stop.stop_requested()) return true;
    if (!lock) throw redlock::Error{lock.error()};
    std::cout << "holds the lock, fencing token " << lock->fencing_token() << std::endl;
    const std::stop_token expiring = lock->expiring(2s);  // leaves time to finish a piece of work
    while (!expiring.stop_requested() && !stop.stop_requested()) example::pause(1s, stop);  // work here
    return stop.stop_requested();
}

}  // namespace

int main(int argc, char** argv) try {
    if (argc != 3) return std::cerr << "usage: will URI,URI,... DIRECTORY\n", 2;
    const example::StopOnSignals signals;
    // A failure makes the supervisor start the service again.
    if (!serve(argv[1], argv[2], signals.token())) return std::cerr << "has lost the lock\n", 1;
} catch (const std::exception& error) {
    return std::cerr << error.what() << '\n', 1;
}
