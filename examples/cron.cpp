// SPDX-License-Identifier: Apache-2.0
// A periodic job that one of many instances runs:  cron URI,URI,... NAME [COMMAND]
//
// Start it on any number of machines. One instance is elected and runs the job every second: it runs COMMAND
// or prints a line. The others wait. If that instance exits, another takes over at once; if it crashes,
// another takes over after the ttl. The first Ctrl-C or SIGTERM lets the running job finish. A second
// Ctrl-C, more than a second after the first, exits at once.

#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <iostream>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <string_view>

#include <redlock/leader.hpp>
#include <redlock/production.hpp>
#include <redlock/signals.hpp>

#include "cron/command.hpp"
#include "support/pause.hpp"

using namespace std::chrono_literals;

namespace {

/// If renewals fail, a job is asked to stop this long before the lock expires.
constexpr auto stop_time = 500ms;

void say(std::string_view name, const std::string& what) {
    std::cout << std::string{name} + ": " + what + "\n" << std::flush;
}

/// A long job should check `expiring` now and then, and send the fencing token with every write.
using Job = std::function<void(std::uint64_t fencing_token, const std::stop_token& expiring)>;

Job job_of(const std::string& name, const std::string& command) {
    if (!command.empty()) {
        return [command](auto token, const auto& expiring) { cron::run_command(command, token, expiring); };
    }
    return [name](auto token, const auto& /*expiring*/) {
        say(name, "runs the job, fencing token " + std::to_string(token));
    };
}

/// Runs the job once. A failed job does not end the program; it runs again on schedule.
void run(std::string_view name, const Job& job, const redlock::Lock& lock) {
    try {
        job(lock.fencing_token(), lock.expiring(stop_time));
    } catch (const std::exception& error) {
        say(name, std::string{"the job failed: "} + error.what());
    }
}

void serve(redlock::Redlock& locks, std::string_view name, const Job& job, const std::stop_token& stop) {
    const auto lead = [&](const redlock::Lock& lock, const std::stop_token& end) {
        say(name, "has the lock");
        // After a pause of the process, `end` fires late, but remaining() is exact.
        while (!end.stop_requested() && lock.remaining() > stop_time) {
            run(name, job, lock);
            example::pause(1s, end);
        }
        say(name, lock.owns_lock() ? "gives the lock back" : "has lost the lock");
    };
    redlock::LeaderElection{locks, "example/report", lead, {.ttl = 2s}}.run(stop);
}

}  // namespace

int main(int argc, char** argv) {
    if (argc != 3 && argc != 4) return std::cerr << "usage: cron URI,URI,... NAME [COMMAND]\n", 2;
    try {
        const std::string name = argv[2];
        redlock::Redlock locks{redlock::Settings::from({{"nodes", argv[1]}})};
        serve(locks, name, job_of(name, argc == 4 ? argv[3] : ""), redlock::stop_on_signals());
        return 0;
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return dynamic_cast<const std::invalid_argument*>(&error) != nullptr ? 2 : 1;
    }
}
