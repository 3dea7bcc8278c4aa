// SPDX-License-Identifier: Apache-2.0
#include "errors.hpp"

#include <redlock/redlock.hpp>

#include <chrono>

void throw_in_plugin(redlock::Redlock& locks) {
    using namespace std::chrono_literals;
    const auto first = locks.try_lock("twice", 1min).value();
    const auto second = locks.try_lock("twice", 1min).value();
}
