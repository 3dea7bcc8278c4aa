// SPDX-License-Identifier: Apache-2.0
// A service with a will: if it is killed, its lock is free at once, not after a minute.
//
//   REDLOCK_NODES=URI,URI,... will DIRECTORY
//
// Start it, kill it with `kill -9`, and start it again. examples/will/ runs it under systemd and in a
// container.

#include <exception>
#include <iostream>
#include <stop_token>
#include <string>

#include <redlock/production.hpp>
#include <redlock/signals.hpp>
#include <redlock/will.hpp>

#include "support/pause.hpp"

using namespace std::chrono_literals;

namespace {

// Returns false if it has lost the lock.
bool serve(const std::string& directory, const std::stop_token& stop) {
    // [will]
    auto settings = redlock::Settings::from_environment();
    settings.options.will = redlock::will_in(directory);
    redlock::Redlock locks{settings};
    const auto freed = redlock::execute_wills(locks, directory);  // the locks of earlier runs
    if (!freed) std::cerr << freed.error().message() << '\n';     // go on: at worst they expire
    // [will end]
    if (freed) std::cout << "freed " << *freed << std::endl;

    const auto lock =
        locks.lock("example/will", {.ttl = 60s, .wait = redlock::forever, .renew = true, .stop = stop});
    if (stop.stop_requested()) return true;
    if (!lock) throw redlock::Error{lock.error()};
    std::cout << "holds the lock, fencing token " << lock->fencing_token() << std::endl;
    while (!stop.stop_requested() && lock->remaining() > 2s)
        example::pause(1s, stop);  // your work: at most 2 s, with the fencing token
    return stop.stop_requested();
}

}  // namespace

int main(int argc, char** argv) try {
    if (argc != 2) return std::cerr << "usage: REDLOCK_NODES=URI,URI,... will DIRECTORY\n", 2;
    // A failure makes the supervisor start the service again.
    if (!serve(argv[1], redlock::stop_on_signals())) return std::cerr << "has lost the lock\n", 1;
} catch (const std::exception& error) {
    return std::cerr << error.what() << '\n', 1;
}
