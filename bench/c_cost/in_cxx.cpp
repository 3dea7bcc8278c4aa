// SPDX-License-Identifier: Apache-2.0
// in_cxx NODES WAIT RENEW UNLOCK CYCLES: takes and releases a lock, as in_c.c does.
#include <valgrind/callgrind.h>

#include <chrono>
#include <redlock/production.hpp>
#include <string>
#include <vector>

int main(int argc, char** argv) {
    const std::vector<std::string> arguments(argv, argv + argc);
    if (arguments.size() != 6) return 2;
    const redlock::LockOptions how{.ttl = std::chrono::seconds{60},
                                   .wait = std::chrono::milliseconds{std::stoi(arguments[2])},
                                   .renew = arguments[3] == "1"};
    const bool unlocks = arguments[4] == "1";
    const int cycles = std::stoi(arguments[5]);
    redlock::Redlock locks{redlock::Settings::from({{"nodes", arguments[1]}, {"environment", "no"}})};

    for (int cycle = -200; cycle < cycles; ++cycle) {
        if (cycle == 0) CALLGRIND_START_INSTRUMENTATION;
        auto lock = locks.lock("orders/42", how);
        if (!lock || (unlocks && !lock->unlock())) return 1;
    }
    CALLGRIND_STOP_INSTRUMENTATION;
}
