// SPDX-License-Identifier: Apache-2.0
// The thread of Options::io_thread.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>

#include "redlock/async/async_calls.hpp"
#include "redlock/engine/callbacks.hpp"
#include "redlock/support/threads.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Drives always, and resumes coroutines, until the Redlock is destroyed. Renewals have a thread of their
/// own, which no coroutine keeps from them.
template <class Transport, class Clock>
class IoThread final : private CallbackEvents {
   public:
    explicit IoThread(AsyncCalls<Transport, Clock>& calls) noexcept : calls_{calls} {}
    IoThread(const IoThread&) = delete;
    IoThread& operator=(const IoThread&) = delete;
    ~IoThread() { join(); }

    /// Once. Throws std::system_error where the system gives no thread.
    void start() {
        const std::lock_guard lock{mutex_};
        thread_ = start_thread([this] {
            calls_.run({}, std::nullopt, true, this);
            const std::lock_guard ending{mutex_};
            is_running_ = false;
            changed_.notify_all();
        });
        is_running_ = true;
    }

    /// After the end of the Redlock. False: it is in a user's coroutine, which may wait for the thread that
    /// calls this, or be on it.
    [[nodiscard]] bool stop() {
        calls_.close();
        std::unique_lock lock{mutex_};
        if (std::this_thread::get_id() == thread_.get_id()) return false;
        while (is_running_ && !is_in_callback_) changed_.wait(lock);
        return !is_running_;
    }

    /// Not on this thread.
    void join() {
        if (thread_.joinable()) thread_.join();
    }

   private:
    void on_callback(Callback& callback) noexcept override {
        set_in_callback(true);
        callback.run();
        set_in_callback(false);
    }

    void set_in_callback(bool is_running) {
        const std::lock_guard lock{mutex_};
        is_in_callback_ = is_running;
        changed_.notify_all();
    }

    AsyncCalls<Transport, Clock>& calls_;
    std::mutex mutex_;
    std::condition_variable changed_;
    bool is_running_ = false;
    bool is_in_callback_ = false;
    std::thread thread_;
};

}}}  // namespace redlock::detail
