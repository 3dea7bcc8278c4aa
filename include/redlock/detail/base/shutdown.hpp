// SPDX-License-Identifier: Apache-2.0
// Lets a signal handler request a stop, for redlock_shutdown().
#pragma once

#ifdef __APPLE__
#include <mach/mach.h>
#else
#include <semaphore.h>
#endif

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <memory>
#include <mutex>
#include <new>
#include <stop_token>
#include <thread>

#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/base/threads.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A signal handler may call post(). Unlike a pipe, a forked child does not share it with its parent.
class Semaphore {
   public:
    Semaphore(const Semaphore&) = delete;
    Semaphore& operator=(const Semaphore&) = delete;
#ifdef __APPLE__  // it has no sem_init()
    Semaphore() {
        if (::semaphore_create(mach_task_self(), &own_, SYNC_POLICY_FIFO, 0) != KERN_SUCCESS)
            throw std::bad_alloc{};
    }
    ~Semaphore() { ::semaphore_destroy(mach_task_self(), own_); }
    void post() noexcept { ::semaphore_signal(own_); }
    [[nodiscard]] bool wait() noexcept { return ::semaphore_wait(own_) == KERN_SUCCESS; }

   private:
    semaphore_t own_{};
#else
    Semaphore() {
        if (::sem_init(&own_, 0, 0) != 0) throw_system_error(errno, "cannot create a semaphore");
    }
    ~Semaphore() { ::sem_destroy(&own_); }
    void post() noexcept { ::sem_post(&own_); }
    [[nodiscard]] bool wait() noexcept { return ::sem_wait(&own_) == 0; }

   private:
    sem_t own_{};
#endif
};

/// A stop that a signal handler may request. request_stop() is not safe there, so a thread calls it. That
/// thread starts with the first call that may wait.
class Shutdown {
   public:
    Shutdown() = default;
    Shutdown(const Shutdown&) = delete;
    Shutdown& operator=(const Shutdown&) = delete;
    ~Shutdown() {
        if (fork_mark_.is_forked()) {
            [[maybe_unused]] const Relay* const of_parent = relay_.release();
            return;
        }
        request();
        // The request that has led to this may still be under way, in a handler that nobody can join.
        while (request_ != Request::made) std::this_thread::yield();
        if (is_relayed_) relay_->thread.join();
    }

    void request() noexcept {
        Request none = Request::none;
        if (fork_mark_.is_forked() || !request_.compare_exchange_strong(none, Request::under_way)) return;
        const int saved = errno;
        relay_->requested.post();
        errno = saved;
        request_ = Request::made;
    }

    [[nodiscard]] bool is_requested() const noexcept { return request_ != Request::none; }

    /// Throws std::system_error if the thread cannot be started.
    [[nodiscard]] std::stop_token token() {
        if (!is_relayed_ && !fork_mark_.is_forked()) start_relay();
        return stop_.get_token();
    }

   private:
    enum class Request : std::uint8_t { none, under_way, made };

    /// A forked child must destroy none of these.
    struct Relay {
        Semaphore requested;
        std::mutex starting;
        std::thread thread;
    };

    void start_relay() {
        const std::lock_guard lock{relay_->starting};
        if (is_relayed_) return;
        relay_->thread = start_thread([this] {
            while (!relay_->requested.wait()) {  // a debugger may interrupt it
            }
            stop_.request_stop();
        });
        is_relayed_ = true;
    }

    const ForkMark fork_mark_{};
    std::unique_ptr<Relay> relay_ = std::make_unique<Relay>();
    std::atomic<bool> is_relayed_{false};
    std::atomic<Request> request_{Request::none};
    std::stop_source stop_;
};

}}}  // namespace redlock::detail
