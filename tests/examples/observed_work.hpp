// SPDX-License-Identifier: Apache-2.0
// Takes the place of the line "your work" in examples/production.cpp, for check_copies.py.
#pragma once

#include <signal.h>
#include <spawn.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <iostream>
#include <string>
#include <thread>

#include <redlock/lock.hpp>

namespace observed {

/// Returns the seconds of the clock that Python's time.monotonic() reads.
inline std::string now() {
    const auto time = std::chrono::steady_clock::now().time_since_epoch();
    return std::to_string(std::chrono::duration<double>{time}.count());
}

/// The test asks for something by creating a file in the program's directory.
inline bool is_asked_to(const char* file) { return ::unlink(file) == 0; }

inline void start_child() {
    std::string program = "sleep";
    std::string seconds = "60";
    const std::array<char*, 3> words{program.data(), seconds.data(), nullptr};
    pid_t child = 0;
    if (::posix_spawnp(&child, program.c_str(), nullptr, nullptr, words.data(), environ) == 0)
        std::cout << "child " << child << std::endl;
}

/// Does a piece of work, and prints when it begins and ends.
inline void work(const redlock::Lock& lock) {
    const std::chrono::duration<double> left = lock.remaining();
    std::cout << "begins " << now() << ' ' << lock.fencing_token() << ' ' << left.count() << std::endl;
    std::this_thread::sleep_for(std::chrono::milliseconds{100});
    std::cout << "ends " << now() << std::endl;
    if (is_asked_to("start_child")) start_child();
    // No test in a loop can help against a pause within a piece, so this one is between two pieces.
    if (is_asked_to("pause")) static_cast<void>(::raise(SIGSTOP));
}

}  // namespace observed
