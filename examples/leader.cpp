// SPDX-License-Identifier: Apache-2.0
// A leader with standbys, and a client that follows the leader's address.
//
//   leader URI,URI,... ADDRESS     a candidate that serves at ADDRESS, such as app1:8080
//   leader URI,URI,... --follow    a client, which never leads

#include <exception>
#include <iostream>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>

#include <redlock/inspect.hpp>
#include <redlock/leader.hpp>
#include <redlock/observer.hpp>

#include "support/pause.hpp"
#include "support/stop_on_signals.hpp"

using namespace std::chrono_literals;

namespace {

std::shared_ptr<redlock::Observer> warnings() {
    // Not std::cerr, which flushes std::cout, even in the middle of another thread's line.
    const auto print = [](redlock::Level, std::string_view text) { std::clog << std::string{text} + '\n'; };
    return redlock::log_to(print, redlock::Level::warning);
}

// [lead]
void stand_by(const std::string& nodes, const std::string& address, const std::stop_token& stop) {
    // Every client can read the holder's owner.
    redlock::Redlock locks{nodes, {.owner = address, .observer = warnings()}};
    const auto lead = [&](const redlock::Lock& lock, const std::stop_token& lost) {
        std::cout << address << " leads, fencing token " << lock.fencing_token() << std::endl;
        while (!lost.stop_requested()) example::pause(1s, lost);  // serve requests here
        std::cout << address << " steps down" << std::endl;
    };
    // A leader that is cut off has 500 ms to step down before its lock expires.
    redlock::LeaderElection{locks, "example/leader", lead, {.ttl = 2s, .stop_time = 500ms}}.run(stop);
}
// [lead end]

// [follow]
void follow(const std::string& nodes, const std::stop_token& stop) {
    redlock::Redlock locks{nodes, {.observer = warnings()}};
    for (std::string address; !stop.stop_requested(); example::pause(250ms, stop)) {
        const redlock::Inspection seen = locks.inspect("example/leader").value();
        // If no quorum agrees, keep the last address.
        if (seen.state == redlock::Inspection::State::undecided || seen.owner == address) continue;
        address = seen.owner;
        std::cout << "the client talks to " << (address.empty() ? "nobody" : address) << std::endl;
    }
}
// [follow end]

}  // namespace

int main(int argc, char** argv) try {
    const std::string role = argc == 3 ? argv[2] : "";
    if (role.empty() || (role.starts_with('-') && role != "--follow"))
        return std::cerr << "usage: leader URI,URI,... ADDRESS|--follow\n", 2;
    const example::StopOnSignals signals;
    role == "--follow" ? follow(argv[1], signals.token()) : stand_by(argv[1], role, signals.token());
} catch (const std::exception& error) {
    return std::cerr << error.what() << '\n', 1;
}
