// SPDX-License-Identifier: Apache-2.0
// Shared by the C++ clients that compare.py measures: it reads their orders and times each lock.
//
//   WORKER defaults|tuned CALLERS URI,URI,...
//
// The worker prints "ready VERSION", and then obeys lines of the form "MODE MILLISECONDS RESOURCE":
//
//   alone    locks and unlocks for that long. For each lock it prints "lock" and four times: the start and
//            end of the lock, and the start and end of the unlock
//   contend  does the same, and holds each lock for 1 ms
//   new      lets CALLERS callers lock and unlock new names that begin with RESOURCE
//   hold     locks once, and keeps the lock
//
// After each order it prints "done LOCKS FAILURES TIME". Times are nanoseconds of CLOCK_MONOTONIC.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <exception>
#include <iostream>
#include <string>
#include <thread>
#include <vector>

namespace redlock::bench {

[[nodiscard]] inline std::int64_t now_ns() {
    return std::chrono::steady_clock::now().time_since_epoch().count();
}

struct Order {
    std::string mode{};
    std::string resource{};
    std::int64_t end_ns = 0;
    std::atomic<long> begun{0};
    std::atomic<long> failed{0};

    [[nodiscard]] bool goes_on() const { return now_ns() < end_ns; }

    /// Counts a lock, and returns its name.
    [[nodiscard]] std::string begin_lock() {
        const long number = ++begun;
        return mode == "new" ? resource + '/' + std::to_string(number) : resource;
    }
};

/// Runs one blocking caller. The client's `lock` and `unlock` throw if they fail.
template <class Client>
void cycle(Client& client, Order& order) {
    while (order.goes_on()) {
        try {
            const std::int64_t asked = now_ns();
            auto held = client.lock(order.begin_lock());
            const std::int64_t got = now_ns();
            if (order.mode == "contend") std::this_thread::sleep_for(std::chrono::milliseconds{1});
            const std::int64_t given = now_ns();
            client.unlock(held);
            const std::int64_t freed = now_ns();
            if (order.mode != "new")
                std::cout << "lock " << asked << ' ' << got << ' ' << given << ' ' << freed << std::endl;
        } catch (const std::exception&) {
            ++order.failed;
        }
    }
}

/// Runs a blocking caller on each of `callers` threads.
template <class Client>
void cycle_on_threads(Client& client, int callers, Order& order) {
    std::vector<std::jthread> threads;
    for (int i = 0; i < callers; ++i) threads.emplace_back([&] { cycle(client, order); });
}

/// A client whose `unlock` does not wait for the server needs a `finish` that does.
template <class Client>
void run_worker(Client& client, const std::string& version, int callers) {
    std::vector<decltype(client.lock(""))> kept;
    std::cout << "ready " << version << std::endl;
    for (;;) {
        Order order;
        std::int64_t length_ms = 0;
        if (!(std::cin >> order.mode >> length_ms >> order.resource)) return;
        order.end_ns = now_ns() + length_ms * 1'000'000;
        if (order.mode == "hold")
            kept.push_back(client.lock(order.begin_lock()));
        else if (callers == 1)
            cycle(client, order);
        else
            client.cycle_together(callers, order);
        if constexpr (requires { client.finish(order); }) client.finish(order);
        std::cout << "done " << order.begun - order.failed << ' ' << order.failed << ' ' << now_ns()
                  << std::endl;
    }
}

}  // namespace redlock::bench
