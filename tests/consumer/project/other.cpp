// SPDX-License-Identifier: Apache-2.0
// This second translation unit shows that the definitions in the headers link twice. With a shared library,
// it also shows that sync_wait() runs the I/O although this program hides its symbols.
#include <redlock/async.hpp>
#include <redlock/redlock.hpp>

#include <chrono>
#include <string>

std::string try_it(redlock::Redlock& locks, std::chrono::milliseconds ttl);

std::string try_it(redlock::Redlock& locks, std::chrono::milliseconds ttl) {
    auto lock = redlock::sync_wait(locks.async_try_lock("orders/43", ttl));
    return lock ? std::string{"locked"} : lock.error().message();
}
