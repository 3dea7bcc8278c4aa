// SPDX-License-Identifier: Apache-2.0
// Does the same as second_file.cpp with the smaller header. The single header lacks it.
#if __has_include(<redlock/interface.hpp>)
#include <redlock/interface.hpp>
#else
#include <redlock/redlock.hpp>
#endif

#include <chrono>

bool work(redlock::Redlock& locks) {
    using namespace std::chrono_literals;
    auto lock = locks.lock("orders/42", {.ttl = 10s, .wait = 1s});
    return lock && lock->extend(10s) && lock->unlock();
}
