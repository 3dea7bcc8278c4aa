// SPDX-License-Identifier: Apache-2.0
// A leader with standbys, and a client that follows the leader's address.
//
//   leader URI,URI,... ADDRESS     a candidate that serves at ADDRESS, such as app1:8080
//   leader URI,URI,... --follow    a client, which never leads

#include <exception>
#include <format>
#include <iostream>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>

#include <redlock/inspect.hpp>
#include <redlock/leader.hpp>
#include <redlock/production.hpp>
#include <redlock/signals.hpp>

#include "support/pause.hpp"

using namespace std::chrono_literals;

namespace {

void stand_by(const std::string& nodes, const std::string& address, const std::stop_token& stop) {
    // Every client can read the holder's owner.
    redlock::Redlock locks{redlock::Settings::from({{"nodes", nodes}, {"owner", address}})};
    const auto lead = [&](const redlock::Lock& lock, const std::stop_token& end) {
        std::cout << address << " leads, fencing token " << lock.fencing_token() << std::endl;
        while (!end.stop_requested() && lock.remaining() > 400ms)
            example::pause(100ms, end);  // serve a request here, in at most 400 ms
        std::cout << address << " steps down" << std::endl;
    };
    // A leader that is cut off has a fifth of the ttl to step down before its lock expires.
    redlock::LeaderElection{locks, "example/leader", lead, {.ttl = 2s}}.run(stop);
}

// [follow]
// Updates the address, which is empty if there is none to talk to, and returns what it has found.
std::string_view find_leader(redlock::Redlock& locks, std::string& address) {
    using enum redlock::Inspection::State;
    const redlock::Inspection seen = locks.inspect("example/leader").value();
    if (seen.state == undecided) return "Redis cannot tell";  // keep the last address
    address = seen.owner;
    if (seen.state == available) return "nobody leads";
    return address.empty() ? "the leader names no address" : "the leader has an address";
}
// [follow end]

void follow(const std::string& nodes, const std::stop_token& stop) {
    redlock::Redlock locks{redlock::Settings::from({{"nodes", nodes}})};
    for (std::string address, said; !stop.stop_requested(); example::pause(250ms, stop)) {
        const std::string_view finding = find_leader(locks, address);
        const std::string news =
            std::format("{}: the client talks to {}", finding, address.empty() ? "nobody" : address);
        if (std::exchange(said, news) != news) std::cout << news << std::endl;
    }
}

}  // namespace

int main(int argc, char** argv) try {
    const std::string role = argc == 3 ? argv[2] : "";
    if (role.empty() || (role.starts_with('-') && role != "--follow"))
        return std::cerr << "usage: leader URI,URI,... ADDRESS|--follow\n", 2;
    const std::stop_token stop = redlock::stop_on_signals();
    role == "--follow" ? follow(argv[1], stop) : stand_by(argv[1], role, stop);
} catch (const std::exception& error) {
    return std::cerr << error.what() << '\n', 1;
}
