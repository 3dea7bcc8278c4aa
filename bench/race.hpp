// SPDX-License-Identifier: Apache-2.0
// Threads that race for one lock.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <thread>
#include <vector>

#include "latency.hpp"
#include "length.hpp"

namespace redlock::bench {

struct RaceOutcome {
    double per_s = 0;
    double p50_us = 0;  // median wait
    double p99_us = 0;
};

// Runs threads that lock and unlock as often as they can. `lock` blocks until the thread has the lock.
template <class Lock, class Unlock>
RaceOutcome race(std::size_t threads, Lock lock, Unlock unlock) {
    std::atomic<int> phase{0};  // 1: measuring, 2: over
    std::atomic<bool> has_counted{false};
    std::vector<Latencies> waits(threads);
    std::vector<std::thread> running;
    for (std::size_t i = 0; i < threads; ++i) {
        running.emplace_back([&, i] {
            while (phase < 2) {
                const auto wanted = SteadyClock::now();
                auto held = lock();
                if (phase == 1) {
                    waits[i].add(SteadyClock::now() - wanted);
                    if (waits[i].count() == 1) has_counted = true;
                }
                unlock(held);
            }
        });
    }
    std::this_thread::sleep_for(window() * 2 / 3);  // warms up
    const auto start = SteadyClock::now();
    phase = 1;
    pass_window([&] { return has_counted.load(); });
    phase = 2;
    const std::chrono::duration<double> elapsed = SteadyClock::now() - start;
    for (auto& thread : running) thread.join();
    std::size_t count = 0;
    for (const Latencies& each : waits) count += each.count();
    const auto sorted = Latencies::sorted(waits);
    return {static_cast<double>(count) / elapsed.count(), quantile(sorted, 0.5), quantile(sorted, 0.99)};
}

}  // namespace redlock::bench
