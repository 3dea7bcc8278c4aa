// SPDX-License-Identifier: Apache-2.0
// Uses locks in an existing single-threaded event loop:  epoll URI,URI,... NAME [TASKS]
//
// The loop waits in epoll(7) for its own timer and for the locks, which add one descriptor. Each task locks
// the resource, works for a moment and unlocks it. No task blocks the loop.

#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <coroutine>
#include <cstdint>
#include <cstdlib>
#include <exception>
#include <iostream>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <redlock/async.hpp>
#include <redlock/production.hpp>

namespace {

using namespace std::chrono_literals;

/// State that the tasks and the loop share.
struct State {
    int left = 0;
    int locked = 0;
    int ticks = 0;
    std::vector<std::coroutine_handle<>> working{};  ///< suspended until the next tick
};

/// Stands in for whatever the work awaits. The loop keeps running meanwhile.
struct NextTick {
    State& state;
    [[nodiscard]] bool await_ready() const noexcept { return false; }
    void await_suspend(std::coroutine_handle<> task) const { state.working.push_back(task); }
    void await_resume() const noexcept {}
};

redlock::Task<> work(redlock::Redlock& locks, std::string name, State& state) {
    auto lock = co_await locks.async_lock(name, {.ttl = 10s, .wait = 5s});
    if (lock) {
        co_await NextTick{state};
        // The task may resume late, so test the lock after each co_await.
        if (lock->owns_lock()) ++state.locked;  // the work
        const auto unlocked = co_await lock->async_unlock();
        if (!unlocked) std::cerr << unlocked.error().message() << '\n';
    } else {
        std::cerr << lock.error().message() << '\n';
    }
    --state.left;
}

void watch(int loop, int descriptor) {
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.fd = descriptor;
    if (::epoll_ctl(loop, EPOLL_CTL_ADD, descriptor, &event) != 0) throw std::runtime_error{"epoll_ctl"};
}

/// Starts a 10 ms timer, which stands in for the loop's other work.
int start_ticking() {
    const int timer = ::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    itimerspec every{};
    every.it_value.tv_nsec = every.it_interval.tv_nsec = 10'000'000;
    ::timerfd_settime(timer, 0, &every, nullptr);
    return timer;
}

void on_tick(State& state) {
    ++state.ticks;
    for (const auto task : std::exchange(state.working, {})) task.resume();
}

void run(const std::string& nodes, const std::string& name, int tasks) {
    redlock::Redlock locks{redlock::Settings::from({{"nodes", nodes}})};
    const int loop = ::epoll_create1(EPOLL_CLOEXEC);
    const int timer = start_ticking();
    watch(loop, timer);
    watch(loop, locks.native_handle());

    State state{.left = tasks};
    for (int i = 0; i < tasks; ++i) redlock::spawn(work(locks, name + std::to_string(i % 10), state));
    while (state.left > 0) {
        std::array<epoll_event, 2> events{};
        const int ready = ::epoll_wait(loop, events.data(), static_cast<int>(events.size()), -1);
        for (int i = 0; i < ready; ++i) {
            std::uint64_t expirations = 0;
            if (events[static_cast<std::size_t>(i)].data.fd != timer) {
                locks.poll();
            } else if (::read(timer, &expirations, sizeof expirations) > 0) {
                on_tick(state);
            }
        }
    }
    ::close(timer);
    ::close(loop);
    std::cout << state.locked << " of " << tasks << " tasks had the lock; the loop's own timer fired "
              << state.ticks << " times meanwhile\n";
}

}  // namespace

int main(int argc, char** argv) {
    if (argc != 3 && argc != 4) {
        std::cerr << "usage: epoll URI,URI,... NAME [TASKS]\n";
        return 2;
    }
    try {
        run(argv[1], argv[2], argc == 4 ? std::stoi(argv[3]) : 1000);
        return 0;
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
