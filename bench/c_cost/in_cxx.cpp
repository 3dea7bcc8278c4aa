// SPDX-License-Identifier: Apache-2.0
// in_cxx NODES WAIT RENEW UNLOCK ALSO CYCLES: takes and releases a lock, as in_c.c does.
#include <valgrind/callgrind.h>

#include <chrono>
#include <optional>
#include <redlock/production.hpp>
#include <stop_token>
#include <string>
#include <vector>

int main(int argc, char** argv) {
    const std::vector<std::string> arguments(argv, argv + argc);
    if (arguments.size() != 7) return 2;
    redlock::LockOptions how{.ttl = std::chrono::seconds{60},
                             .wait = std::chrono::milliseconds{std::stoi(arguments[2])},
                             .renew = arguments[3] == "1"};
    const bool unlocks = arguments[4] == "1";
    const char letter = arguments[5][0];
    const int cycles = std::stoi(arguments[6]);
    if (letter == 'o') how.wait_unreachable = how.renew_limit = std::chrono::minutes{10};
    redlock::Redlock locks{redlock::Settings::from({{"nodes", arguments[1]}, {"environment", "no"}})};

    for (int cycle = -200; cycle < cycles; ++cycle) {
        if (cycle == 0) CALLGRIND_START_INSTRUMENTATION;
        auto lock = locks.lock("orders/42", how);
        if (letter == 'i' && !locks.inspect("orders/42")) return 1;
        if (letter == 'h') lock = locks.adopt(redlock::Handoff::parse(lock.value().detach().str()), how);
        std::optional<std::stop_callback<void (*)()>> on_lost;
        if (letter == 'l') on_lost.emplace(lock.value().lost(), +[] {});
        if (!lock || (unlocks && !lock->unlock())) return 1;
    }
    CALLGRIND_STOP_INSTRUMENTATION;
}
