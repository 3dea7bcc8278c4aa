// SPDX-License-Identifier: Apache-2.0
// The threads that run users' callbacks in place of the background thread.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <exception>
#include <functional>
#include <list>
#include <mutex>
#include <thread>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/detached.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/threads.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A thread pool that grows up to `threads_max`, so that no callback waits for others longer than
/// `serial_time`. Idle threads exit. Each thread shares ownership of the pool, so a callback may outlive its
/// Redlock. Thread-safe.
class CallbackThreads final : public Counted {
   public:
    /// If this many callbacks block, the others wait for them. Lock::lost() documents the number.
    static constexpr std::size_t threads_max = 128;

    CallbackThreads() = default;
    CallbackThreads(const CallbackThreads&) = delete;
    CallbackThreads& operator=(const CallbackThreads&) = delete;
    ~CallbackThreads() override {
        if (ended_.joinable()) ended_.detach();
    }

    /// Queues a callback. Throws, and queues nothing, if there is no thread or no memory for it.
    void post(std::function<void()> callback) {
        const std::lock_guard lock{mutex_};
        keep_one_free();
        if (is_idle()) serial_until_ = std::chrono::steady_clock::now() + serial_time;
        queue_.push_back(std::move(callback));
        changed_.notify_one();
    }

    /// Call this after the last post(). Joins the threads. If a callback remains, a detached thread joins
    /// them instead, because the callback may be waiting for the caller.
    void close() noexcept {
        std::unique_lock lock{mutex_};
        is_closed_ = true;
        changed_.notify_all();
        const bool may_wait = is_idle();
        lock.unlock();
        if (may_wait) return join();
        run_detached([self = Ref<CallbackThreads>{this}] { self->join(); });
    }

   private:
    /// Locks are often lost together. For this long their callbacks run one by one, to save threads.
    static constexpr std::chrono::milliseconds serial_time{10};
    static constexpr std::chrono::milliseconds idle_time{100};

    [[nodiscard]] bool is_idle() const noexcept { return queue_.empty() && running_ == 0; }

    void join() noexcept {
        std::unique_lock lock{mutex_};
        while (!threads_.empty()) changed_.wait(lock);
        if (ended_.joinable()) ended_.join();
    }

    void keep_one_free() {
        REDLOCK_ASSERT(is_locked(mutex_) && running_ <= threads_.size());
        if (threads_.size() > running_ || threads_.size() >= threads_max) return;
        std::list<std::thread> added(1);
        added.front() =
            start_thread([self = Ref<CallbackThreads>{this}, place = added.begin()] { self->run(place); });
        threads_.splice(threads_.end(), added);
    }

    void run(std::list<std::thread>::iterator place) noexcept {
        std::unique_lock lock{mutex_};
        while (wait_for_callback(lock)) {
            std::function<void()> callback = std::move(queue_.front());
            queue_.pop_front();
            ++running_;
            try {
                if (!queue_.empty()) keep_one_free();
            } catch (const std::exception&) {  // the other callbacks wait until a thread is free
            }
            if (!queue_.empty()) changed_.notify_one();
            lock.unlock();
            std::exchange(callback, {})();  // also destroys its captures, which may own the Client
            --running_;
            lock.lock();
        }
        std::thread previous = std::exchange(ended_, std::move(*place));
        threads_.erase(place);
        if (threads_.empty()) changed_.notify_all();
        lock.unlock();
        if (previous.joinable()) previous.join();
    }

    /// Returns false if this thread is no longer needed.
    [[nodiscard]] bool wait_for_callback(std::unique_lock<std::mutex>& lock) {
        for (;;) {
            changed_.wait_for(lock, idle_time, [this] { return !queue_.empty() || is_closed_; });
            if (queue_.empty()) return false;
            const auto until = serial_until_;
            if (running_ == 0 || std::chrono::steady_clock::now() >= until) return true;
            changed_.wait_until(lock, until);
        }
    }

    std::mutex mutex_;
    std::condition_variable changed_;
    std::list<std::function<void()>> queue_;
    std::list<std::thread> threads_;
    std::thread ended_;  ///< the last thread that exited; the next to exit joins it
    /// Counts the threads in a callback. It is decremented without the mutex, because a thread that only
    /// waits for the mutex is already free.
    std::atomic<std::size_t> running_{0};
    std::chrono::steady_clock::time_point serial_until_;
    bool is_closed_ = false;
};

}}}  // namespace redlock::detail
