// SPDX-License-Identifier: Apache-2.0
// Uses a Redlock that another file has constructed.
#include <redlock/redlock.hpp>

#include <chrono>

bool work(redlock::Redlock& locks) {
    using namespace std::chrono_literals;
    auto lock = locks.lock("orders/42", {.ttl = 10s, .wait = 1s});
    return lock && lock->extend(10s) && lock->unlock();
}
