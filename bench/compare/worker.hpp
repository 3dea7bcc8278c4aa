// SPDX-License-Identifier: Apache-2.0
// Shared by the C++ clients that compare.py measures: it parses the arguments, waits for the start and times
// each lock.
//
//   WORKER alone|contend|hold SECONDS RESOURCE URI,URI,...
//
// The worker prints "ready NAME", waits for a line, and then locks and unlocks for that long. At the end it
// prints four CLOCK_MONOTONIC times in ns for each lock: the start and end of the lock, and the start and end
// of the unlock. With "hold" it locks once, prints the time of the grant, and keeps the lock until it is
// killed.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <iostream>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

namespace redlock::bench {

[[nodiscard]] inline std::int64_t now_ns() {
    return std::chrono::steady_clock::now().time_since_epoch().count();
}

template <class Lock>
[[noreturn]] void hold(const Lock& lock, const std::string& resource) {
    for (bool has_lock = false; !has_lock;) {
        try {
            lock(resource);
            has_lock = true;
        } catch (const std::exception&) {  // its wait has ended
        }
    }
    std::cout << now_ns() << std::endl;
    std::cin.get();
    std::_Exit(0);
}

/// `lock` and `unlock` throw if they fail. Such a cycle does not count.
template <class Lock, class Unlock>
int run_worker(int argc, char** argv, const std::string& name, const Lock& lock, const Unlock& unlock) {
    if (argc != 5) return 2;
    const bool is_alone = std::string{argv[1]} == "alone";
    const std::string resource = argv[3];
    lock(resource + "/warm-up/" + std::to_string(now_ns()));
    unlock();
    std::cout << "ready " << name << std::endl;
    std::string go;
    std::getline(std::cin, go);
    if (std::string{argv[1]} == "hold") hold(lock, resource);
    const std::int64_t end = now_ns() + std::stol(argv[2]) * 1'000'000'000;
    std::ostringstream all;
    while (now_ns() < end) {
        try {
            const std::int64_t asked = now_ns();
            lock(resource);
            const std::int64_t got = now_ns();
            if (!is_alone) std::this_thread::sleep_for(std::chrono::milliseconds{1});
            const std::int64_t given = now_ns();
            unlock();
            all << asked << ' ' << got << ' ' << given << ' ' << now_ns() << '\n';
        } catch (const std::exception& error) {
            std::cerr << error.what() << '\n';
        }
    }
    std::cout << all.str() << std::flush;
    return 0;
}

[[nodiscard]] inline std::vector<std::string> uris_in(const std::string& text) {
    std::vector<std::string> all;
    std::istringstream list{text};
    for (std::string uri; std::getline(list, uri, ',');) all.push_back(uri);
    return all;
}

}  // namespace redlock::bench
