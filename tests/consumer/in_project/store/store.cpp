// SPDX-License-Identifier: Apache-2.0
#include "store.hpp"

#include <redlock/redlock.hpp>

#include <atomic>
#include <chrono>
#include <thread>

bool take_turns(const char* node) {
    using namespace std::chrono_literals;
    constexpr int rounds = 20;
    redlock::Redlock locks{node, {.node_timeout = 5s}};
    std::atomic<int> turns{0};
    const auto work = [&] {
        for (int round = 0; round < rounds; ++round) {
            auto lock = locks.lock("store", {.ttl = 1min, .wait = 1min, .renew = true});
            if (lock && lock->unlock()) ++turns;
        }
    };
    std::thread other{work};
    work();
    other.join();
    return turns == 2 * rounds;
}
