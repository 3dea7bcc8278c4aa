// SPDX-License-Identifier: Apache-2.0
// Runs coroutines side by side on the calling thread.
#pragma once

#include <cstddef>
#include <exception>
#include <functional>
#include <redlock/async.hpp>
#include <redlock/redlock.hpp>
#include <stop_token>

namespace redlock::bench {

// Runs work(0) to work(count - 1), and returns when all have ended. If any throws, so does this function.
inline void run_together(Redlock& locks, std::size_t count, const std::function<Task<>(std::size_t)>& work) {
    std::stop_source done;
    std::exception_ptr error;
    std::size_t running = count;
    const auto one = [&](std::size_t i) -> Task<> {
        try {
            co_await work(i);
        } catch (const std::exception&) {
            error = std::current_exception();
        }
        if (--running == 0) done.request_stop();
    };
    for (std::size_t i = 0; i < count; ++i) spawn(one(i));
    if (count > 0) locks.run(done.get_token());
    if (error) std::rethrow_exception(error);
}

}  // namespace redlock::bench
