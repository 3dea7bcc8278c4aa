// SPDX-License-Identifier: Apache-2.0
// A shared library that hides its symbols, and awaits the calls of a Redlock from the program.
#include <redlock/async.hpp>
#include <redlock/leader.hpp>
#include <redlock/mutex.hpp>
#include <redlock/redlock.hpp>
#include <redlock/shards.hpp>

#include "users.hpp"

bool use_in_plugin(redlock::Redlock& locks) {
    using namespace std::chrono_literals;
    redlock::Mutex mutex{locks, "mutex"};
    const std::lock_guard guard{mutex};
    auto lock = redlock::sync_wait(locks.async_try_lock("plugin", 1min));
    return lock && redlock::sync_wait(lock->async_unlock());
}
