// SPDX-License-Identifier: Apache-2.0
// A shared library that hides its symbols, and awaits the calls of a Redlock from the program.
#include <redlock/async.hpp>
#include <redlock/leader.hpp>
#include <redlock/mutex.hpp>
#include <redlock/redlock.hpp>
#include <redlock/shards.hpp>

#include <memory>
#include <mutex>
#include <utility>

#include "users.hpp"

namespace {

using namespace std::chrono_literals;

redlock::Task<> wait_in_vain(redlock::Redlock& locks, bool& has_ended) {
    const redlock::LockOptions how{.ttl = 1min, .wait = 1min};
    const auto lock = co_await locks.async_lock("awaited", how);
    has_ended = !lock;
}

redlock::Task<bool> destroy_under_a_waiter(std::unique_ptr<redlock::Redlock> locks, bool& has_ended) {
    const auto held = co_await locks->async_try_lock("awaited", 1min);
    redlock::spawn(wait_in_vain(*locks, has_ended));
    locks.reset();
    co_return held&& has_ended;
}

}  // namespace

bool destroy_in_plugin(redlock::Redlock&& locks) {
    bool has_ended = false;
    return redlock::sync_wait(
        destroy_under_a_waiter(std::make_unique<redlock::Redlock>(std::move(locks)), has_ended));
}

bool use_in_plugin(redlock::Redlock& locks) {
    redlock::Mutex mutex{locks, "mutex"};
    const std::lock_guard guard{mutex};
    auto lock = redlock::sync_wait(locks.async_try_lock("plugin", 1min));
    return lock && redlock::sync_wait(lock->async_unlock());
}
