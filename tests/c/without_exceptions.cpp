// SPDX-License-Identifier: Apache-2.0
// C++11 without exceptions and RTTI, in a program whose other files have both.
#include <chrono>
#include <mutex>

#include "redlock/cxx11.hpp"

void lock_without_exceptions(redlock::cxx11::Client& locks) {
    redlock::cxx11::Mutex mutex{locks, "a", std::chrono::seconds{1}};
    const std::lock_guard<redlock::cxx11::Mutex> guard{mutex};
}
