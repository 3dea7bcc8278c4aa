// SPDX-License-Identifier: Apache-2.0
// A reader that readers_test.py controls, as fleet_test.py controls client.cpp.
//
//   reader_client NODES [migrated] [never_polls]
#include <algorithm>
#include <chrono>
#include <exception>
#include <iostream>
#include <string>
#include <vector>

#include <redlock/redlock.hpp>

namespace {

using namespace std::chrono_literals;

redlock::Options options_of(const std::vector<std::string>& flags) {
    const auto has = [&](const char* flag) {
        return std::find(flags.begin(), flags.end(), flag) != flags.end();
    };
    redlock::Options options{.node_timeout = 20s, .connect_timeout = 20s};
    if (has("migrated")) {
        options.fence_suffix = "fence";
        options.queue_suffix = "queue";
    }
    if (has("never_polls")) {
        options.retry.cap = 1min;
        options.retry.decide = [](auto, const auto&) { return 1h; };
    }
    return options;
}

/// Returns the line that answers a command.
std::string run(redlock::Redlock& locks, redlock::Lock& lock, const std::string& command,
                const std::string& name) {
    if (command == "extend" || command == "unlock") {
        const auto done = command == "extend" ? lock.extend(10min) : lock.unlock();
        return done ? "" : done.error().message();
    }
    auto read = locks.lock(redlock::shared(name), {.ttl = 10min, .wait = command == "read" ? 5min : 0min});
    if (!read) return read.error().message();
    lock = *std::move(read);
    return std::to_string(lock.fencing_token());
}

}  // namespace

int main(int argc, char** argv) try {
    const std::vector<std::string> arguments{argv + 1, argv + argc};
    redlock::Redlock locks{arguments.at(0), options_of(arguments)};
    redlock::Lock lock;
    for (std::string command, name; std::cin >> command >> name;) {
        std::cout << run(locks, lock, command, name) << '\n' << std::flush;
    }
} catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
}
