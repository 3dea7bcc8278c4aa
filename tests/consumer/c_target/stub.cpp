// SPDX-License-Identifier: Apache-2.0
// Stands in for src/redlock_c.cpp, which takes long to compile. It needs the same: C++23, exceptions, threads
// and hiredis.
#include <hiredis/hiredis.h>
#include <redlock/c.h>

#include <redlock/detail/base/sanitizer_warning.hpp>
#include <redlock/version.hpp>

#include <exception>
#include <stdexcept>
#include <thread>

#ifdef REDLOCK_C_EXPORT
[[gnu::visibility("default")]]
#endif
int redlock_version() {
    std::thread{[] { redisReaderFree(redisReaderCreate()); }}.join();
    try {
        throw std::runtime_error{"!"};
    } catch (const std::exception& error) {
        return *error.what() == '!' ? REDLOCK_C_VERSION : 0;
    }
}
