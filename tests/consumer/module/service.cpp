// SPDX-License-Identifier: Apache-2.0
// Imports the library, and uses what production.hpp and signals.hpp declare. Usage: service NODE
#include <chrono>
#include <csignal>
#include <stop_token>

import redlock;

int main(int argc, char** argv) {
    using namespace std::chrono_literals;
    if (argc != 2) return 2;
    const auto settings = redlock::Settings::from({{"nodes", argv[1]}});
    redlock::Redlock locks{settings.nodes, redlock::production_options()};

    const std::stop_token stop = redlock::stop_on_signals();
    if (std::raise(SIGTERM) != 0) return 3;
    const auto first = locks.lock("service", {.ttl = 1min, .wait = 10s});
    const auto second = locks.lock("service", {.ttl = 1min, .wait = 1min, .stop = stop});
    return first && !second && second.error() == redlock::errc::cancelled ? 0 : 1;
}
