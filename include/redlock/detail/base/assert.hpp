// SPDX-License-Identifier: Apache-2.0
// REDLOCK_ASSERT states an invariant of the library. REDLOCK_MARK names a rare situation, so that a test can
// assert that its schedule gets there. The project's tests, simulators and fuzzers define REDLOCK_ASSERTIONS.
// In every other build, neither macro even compiles its condition.
//
// A condition must have no side effects, and no data member may exist only for a condition. An invariant must
// hold whatever users and nodes do: their mistakes get an error, not a failed assertion.
#pragma once

#include "redlock/version.hpp"

#ifndef REDLOCK_ASSERTIONS

#define REDLOCK_ASSERT(condition) static_cast<void>(0)
#define REDLOCK_MARK(name, condition) static_cast<void>(0)

#else

#include <pthread.h>

#include <cstdio>
#include <cstdlib>
#include <mutex>

#define REDLOCK_ASSERT(condition) \
    ((condition) ? static_cast<void>(0) : ::redlock::detail::assertion_failed(#condition, __FILE__, __LINE__))
#define REDLOCK_MARK(name, condition)                                                        \
    (::redlock::detail::on_mark != nullptr && (condition) ? ::redlock::detail::on_mark(name) \
                                                          : static_cast<void>(0))

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Only the simulators set it, and they have one thread.
inline void (*on_mark)(const char* name) = nullptr;

[[noreturn, gnu::cold]] inline void assertion_failed(const char* condition, const char* file,
                                                     int line) noexcept {
    std::fprintf(stderr, "%s:%d: redlock: assertion failed: %s\n", file, line, condition);
    std::abort();
}

/// Returns true if any thread holds the mutex. POSIX allows its owner a trylock, but std::mutex does not.
[[nodiscard]] inline bool is_locked(std::mutex& mutex) noexcept {
    if (::pthread_mutex_trylock(mutex.native_handle()) != 0) return true;
    mutex.unlock();
    return false;
}

}}}  // namespace redlock::detail

#endif
