// SPDX-License-Identifier: Apache-2.0
// The thread that Options::io_thread starts.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <thread>

#include "redlock/detail/base/threads.hpp"
#include "redlock/detail/client/async_calls.hpp"
#include "redlock/detail/engine/call.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// Drives and resumes coroutines until the Redlock is destroyed. Renewals have their own thread, so a slow
/// coroutine cannot delay them.
class IoThread final {
   public:
    explicit IoThread(AsyncCalls& calls) noexcept : calls_{calls} {}
    IoThread(const IoThread&) = delete;
    IoThread& operator=(const IoThread&) = delete;
    ~IoThread() { join(); }

    /// Starts the thread; call it once. Throws std::system_error if the system cannot create one.
    void start() {
        const std::lock_guard lock{mutex_};
        thread_ = start_thread([this] {
            calls_.run({}, std::nullopt, Role::runner, [this](Callback& callback) { on_callback(callback); });
            const std::lock_guard ending{mutex_};
            is_running_ = false;
            changed_.notify_all();
        });
        is_running_ = true;
    }

    /// Stops the thread after the Redlock is destroyed. Returns false if the thread is in a user's coroutine,
    /// because that coroutine may be the caller, or may be waiting for the caller.
    [[nodiscard]] bool stop() {
        calls_.close();
        std::unique_lock lock{mutex_};
        if (std::this_thread::get_id() == thread_.get_id()) return false;
        while (is_running_ && !is_in_callback_) changed_.wait(lock);
        return !is_running_;
    }

    /// Must not be called from the I/O thread.
    void join() {
        if (thread_.joinable()) thread_.join();
    }

   private:
    void on_callback(Callback& callback) noexcept {
        set_in_callback(true);
        callback.run();
        set_in_callback(false);
    }

    void set_in_callback(bool is_running) {
        const std::lock_guard lock{mutex_};
        is_in_callback_ = is_running;
        changed_.notify_all();
    }

    AsyncCalls& calls_;
    std::mutex mutex_;
    std::condition_variable changed_;
    bool is_running_ = false;
    bool is_in_callback_ = false;
    std::thread thread_;
};

}}}  // namespace redlock::detail
