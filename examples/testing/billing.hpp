// SPDX-License-Identifier: Apache-2.0
// The code that the examples in this folder test.
#pragma once

#include <redlock/redlock.hpp>

/// Returns false if another process is billing the order, or if too few nodes answer.
inline bool bill(redlock::Redlock& locks, const std::string& order) {
    const auto lock = locks.try_lock(order, std::chrono::seconds{10});
    return lock.has_value();
}
