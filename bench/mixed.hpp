// SPDX-License-Identifier: Apache-2.0
// Threads of one Redlock that read and write one name.
#pragma once

#include <atomic>
#include <chrono>
#include <random>
#include <redlock/redlock.hpp>
#include <string>
#include <thread>

#include "race.hpp"

namespace redlock::bench {

// Each call of 32 threads reads or writes at random. The wait is so long that none comes near its end.
inline RaceOutcome read_and_write(Redlock& locks, const std::string& name, unsigned reads_percent) {
    using namespace std::chrono_literals;
    const Resources to_write = name;
    const Resources to_read = shared(name);
    std::atomic<unsigned> seed{0};
    const auto take = [&] {
        thread_local std::mt19937 random{seed++};
        return locks.lock(random() % 100 < reads_percent ? to_read : to_write, {.wait = 30s}).value();
    };
    return race(32, take, [](Lock&) { std::this_thread::sleep_for(200us); });  // the destructor releases it
}

}  // namespace redlock::bench
