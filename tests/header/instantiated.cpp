// SPDX-License-Identifier: Apache-2.0
// Instantiates every member of the public templates, so that warnings show even in code that nothing calls.
#include <chrono>
#include <functional>

#include "redlock/async.hpp"
#include "redlock/fencing.hpp"
#include "redlock/handoff.hpp"
#include "redlock/hiredis/fenced.hpp"
#include "redlock/inspect.hpp"
#include "redlock/mutex.hpp"
#include "redlock/production.hpp"
#include "redlock/redlock.hpp"

template class redlock::BasicRedlock<redlock::hiredis::Transport, redlock::LeaseClock>;
template class redlock::BasicLock<redlock::hiredis::Transport, redlock::LeaseClock>;
template class redlock::BasicMutex<redlock::hiredis::Transport, redlock::LeaseClock>;
template class redlock::BasicRecursiveMutex<redlock::hiredis::Transport, redlock::LeaseClock>;
template class redlock::Result<redlock::Inspection>;

// Options in a brace list are destroyed in the caller's code.
int make_with_options();

int make_with_options() {
    using namespace std::chrono_literals;
    redlock::Redlock locks{{"redis://a", "redis://b", "redis://c"}, {.node_timeout = 20ms}};
    auto lock = locks.try_lock("a", 5s);
    return lock ? 0 : 1;
}

redlock::Task<int> await_all(redlock::Redlock& locks);

redlock::Task<int> await_all(redlock::Redlock& locks) {
    using namespace std::chrono_literals;
    const redlock::AsyncOptions at_once{[](const std::function<void()>& work) { work(); }};
    auto lock = co_await locks.async_lock("a", {.ttl = 10s, .wait = 1s}, at_once);
    if (!lock || !co_await lock->async_extend(10s)) co_return 1;
    const auto handoff = lock->detach();
    auto adopted = co_await locks.async_adopt(handoff, {.ttl = 10s});
    if (!adopted) co_return 2;
    const auto unlocked = co_await adopted->async_unlock();
    co_return unlocked ? 0 : 3;
}

int wait_for_all(redlock::Redlock& locks);

int wait_for_all(redlock::Redlock& locks) { return redlock::sync_wait(await_all(locks)); }

// Covers the member templates and the code that is inlined into a caller.
int use_all(redlock::Redlock& locks);

int use_all(redlock::Redlock& locks) {
    using namespace std::chrono_literals;
    redlock::Mutex mutex{locks, "mutex", {.wait = 1s}};
    if (mutex.try_lock_for(1s)) mutex.unlock();
    if (mutex.try_lock_until(std::chrono::system_clock::now() + 1s)) mutex.unlock();
    auto lock = locks.try_lock({"a", "b"}, 10s);
    if (!lock) return lock.error().holder_remaining().has_value() ? 1 : 2;
    const auto handoff = redlock::Handoff::parse(lock->detach().str());
    auto adopted = locks.adopt(handoff, 10s);
    if (!adopted || !adopted->extend(10s)) return 3;
    const auto seen = locks.inspect("a");
    return seen && seen->state == redlock::Inspection::State::held ? 0 : 4;
}

redlock::Settings read_settings();

redlock::Settings read_settings() { return redlock::Settings::from_environment(); }
redlock::Redlock connect_to(const std::string& host) {
    return redlock::Redlock{redlock::Settings::from({{"host", host}, {"port", "1"}})};
}
