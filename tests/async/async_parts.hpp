// SPDX-License-Identifier: Apache-2.0
// Helpers for the tests of asynchronous calls.
#pragma once

#include <chrono>

#include "integration/fixture.hpp"
#include "redlock/async.hpp"
#include "support/started.hpp"

namespace redlock::test {

// Runs the I/O on this thread until the condition holds.
template <class Predicate>
[[nodiscard]] bool driven_until(Redlock& locks, Predicate&& predicate) {
    const auto deadline = std::chrono::steady_clock::now() + patience;
    while (!predicate()) {
        if (std::chrono::steady_clock::now() >= deadline) return false;
        locks.run_for(1ms);
    }
    return true;
}

}  // namespace redlock::test
