// SPDX-License-Identifier: Apache-2.0
// A call site in C++11 that was a RedMutex, polled until it is free. Four threads and two mutexes take turns
// on "registry".
#include <atomic>
#include <cstdio>
#include <mutex>
#include <redlock/cxx11.hpp>
#include <thread>

#include "arguments.hpp"

using redlock::cxx11::Mutex;

int main(int argc, char** argv) {
    redlock::cxx11::Client locks{settings_in(argc, argv)};
    Mutex one{locks, "registry", std::chrono::seconds{3}};
    Mutex other{locks, "registry", std::chrono::seconds{3}};
    if (!locks) one.lock();  // this ends the program, and says why

    std::atomic<int> inside{0};
    std::atomic<int> overlaps{0};
    std::atomic<int> turns{0};
    const auto choose_index = [&](Mutex* registry) {
        for (int i = 0; i < 50; ++i) {
            const std::lock_guard<Mutex> guard{*registry};
            if (++inside != 1 || !registry->held()) ++overlaps;
            std::this_thread::yield();
            --inside;
            ++turns;
        }
    };
    std::thread threads[] = {std::thread{choose_index, &one}, std::thread{choose_index, &one},
                             std::thread{choose_index, &other}, std::thread{choose_index, &other}};
    for (std::thread& thread : threads) thread.join();

    locks.shutdown();
    if (one.try_lock()) return 1;
    const std::lock_guard<Mutex> after_shutdown{one};
    std::printf("%d turns, %d overlaps\n", turns.load(), overlaps.load());
    return overlaps == 0 ? 0 : 1;
}
