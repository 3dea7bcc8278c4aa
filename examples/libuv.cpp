// SPDX-License-Identifier: Apache-2.0
// Uses locks in libuv, the event loop of Node.js:  libuv URI,URI,... NAME
//
// A job arrives every 5 ms. It runs while its name is locked, so only one instance does it.

#include <uv.h>

#include <chrono>
#include <exception>
#include <iostream>
#include <string>

#include <redlock/async.hpp>
#include <redlock/production.hpp>

namespace {

using namespace std::chrono_literals;

/// State that is passed to the libuv callbacks.
struct Jobs {
    redlock::Redlock locks;
    std::string name;
    uv_poll_t handle{};
    uv_timer_t arrival{};
    int arrived = 0;
    int ended = 0;
    int done = 0;
};

constexpr int job_count = 100;

redlock::Task<> do_job(Jobs& jobs, int number) {
    auto lock = co_await jobs.locks.async_try_lock(jobs.name + "/" + std::to_string(number), 10s);
    if (lock && lock->owns_lock()) ++jobs.done;  // the work
    if (!lock && lock.error() != redlock::errc::contended) std::cerr << lock.error().message() << '\n';
    if (++jobs.ended == job_count) uv_close(reinterpret_cast<uv_handle_t*>(&jobs.handle), nullptr);
}

void on_arrival(uv_timer_t* timer) {
    Jobs& jobs = *static_cast<Jobs*>(timer->data);
    redlock::spawn(do_job(jobs, ++jobs.arrived));
    if (jobs.arrived == job_count) uv_close(reinterpret_cast<uv_handle_t*>(timer), nullptr);
}

void on_readable(uv_poll_t* handle, int /*status*/, int /*events*/) {
    static_cast<Jobs*>(handle->data)->locks.poll();
}

void run(const std::string& nodes, const std::string& name) {
    Jobs jobs{redlock::Redlock{redlock::Settings::from({{"nodes", nodes}})}, name};
    uv_loop_t* const loop = uv_default_loop();
    uv_poll_init(loop, &jobs.handle, jobs.locks.native_handle());
    uv_timer_init(loop, &jobs.arrival);
    jobs.handle.data = jobs.arrival.data = &jobs;
    uv_poll_start(&jobs.handle, UV_READABLE, on_readable);
    uv_timer_start(&jobs.arrival, on_arrival, 0, 5);
    uv_run(loop, UV_RUN_DEFAULT);  // returns when both are closed
    std::cout << "did " << jobs.done << " of " << job_count << " jobs\n";
}

}  // namespace

int main(int argc, char** argv) {
    if (argc != 3) {
        std::cerr << "usage: libuv URI,URI,... NAME\n";
        return 2;
    }
    try {
        run(argv[1], argv[2]);
        return 0;
    } catch (const std::exception& error) {
        std::cerr << error.what() << '\n';
        return 1;
    }
}
