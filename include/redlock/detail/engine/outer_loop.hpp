// SPDX-License-Identifier: Apache-2.0
// Lets the application's event loop drive the engine: Redlock::poll() and native_handle().
#pragma once

#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <utility>

#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/engine/call.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The part of the engine that only an event loop calls. Thread-safe.
template <class = Lazy>
class OuterLoop {
   public:
    explicit OuterLoop(Engine& engine) noexcept : engine_{engine} {}

    /// Returns the transport's descriptor, or -1. From now on the engine expects calls of poll().
    [[nodiscard]] int native_handle() {
        Lock lock{engine_.mutex_};
        const bool was_active = std::exchange(engine_.loop_.is_active, true);
        lock.unlock();
        const int opened = handle_;
        if (was_active && opened >= 0) return opened;  // some loops ask in every iteration
        try {
            const int handle = engine_.run(open_handle());
            handle_ = handle;
            return handle;
        } catch (...) {
            end_polling();
            throw;
        }
    }

    /// Does all work that needs no waiting, including callbacks, or leaves it to the current driver.
    void poll() noexcept {
        Lock lock{engine_.mutex_};
        engine_.loop_.on_poll();
        ++engine_.election_.runners;
        const bool is_done = take_turns(lock);
        --engine_.election_.runners;
        // A coroutine may have called end_polling().
        if (!engine_.loop_.is_active) return engine_.leave_to_others(lock);
        if (!is_done || engine_.election_.has_callback_for_runners()) engine_.loop_.signal();
    }

    /// The loop stops calling poll(), so other threads take over the remaining work.
    void end_polling() noexcept {
        Lock lock{engine_.mutex_};
        if (std::exchange(engine_.loop_.is_active, false)) engine_.leave_to_others(lock);
    }

    /// Returns the latest time for the next poll(), as of the previous one.
    [[nodiscard]] std::optional<std::chrono::steady_clock::time_point> next_deadline() const {
        const Lock lock{engine_.mutex_};
        if (!engine_.election_.has_driver() && engine_.has_queued_work())
            return std::chrono::steady_clock::now();
        return engine_.loop_.next_turn();
    }

   private:
    using Lock = std::unique_lock<std::mutex>;

    Task<int> open_handle() {
        co_await engine_.next_turn(nullptr);
        co_return engine_.transport().native_handle();
    }

    /// Works until only waiting is left. Returns false if it stops early, to let the loop do its other work.
    [[nodiscard]] bool take_turns(Lock& lock) {
        constexpr int turns_max = 16;
        int callbacks = 1000;
        Call call{Role::runner};
        for (int turns = 0; turns < turns_max; ++turns) {
            while (callbacks > 0 && engine_.run_next_callback(call, lock)) --callbacks;
            if (callbacks == 0) return false;
            if (engine_.election_.has_driver()) {  // the loop can sleep until that driver leaves
                engine_.loop_.disarm();
                return true;
            }
            if (turns > 0 && engine_.inbox_.empty()) return true;
            engine_.turn_once(lock);
        }
        return false;
    }

    Engine& engine_;
    std::atomic<int> handle_{-1};  ///< negative until somebody asks for it
};

}}}  // namespace redlock::detail
