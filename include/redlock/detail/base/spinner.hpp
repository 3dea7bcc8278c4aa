// SPDX-License-Identifier: Apache-2.0
// How a thread waits for another that will be done in a moment.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <thread>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Spins for an event that usually comes sooner than a thread could sleep and wake. On a busy machine one
/// yield costs a whole time slice, so after a slow yield nobody spins for a while. Thread-safe.
class Spinner {
   public:
    /// Returns true if `is_done` becomes true within a few yields.
    template <class Predicate>
    [[nodiscard]] bool spin_until(Predicate is_done) noexcept {
        auto before = Clock::now();
        if (before.time_since_epoch() < busy_until_.load(std::memory_order_relaxed)) return false;
        for (int i = 0; i < yields; ++i) {
            if (is_done()) return true;
            std::this_thread::yield();
            const auto now = Clock::now();
            if (now - before > time_slice) {
                busy_until_.store((now + pause).time_since_epoch(), std::memory_order_relaxed);
                return false;
            }
            before = now;
        }
        return false;
    }

   private:
    using Clock = std::chrono::steady_clock;

    static constexpr int yields = 16;
    static constexpr Clock::duration time_slice = std::chrono::microseconds{500};
    static constexpr Clock::duration pause = std::chrono::milliseconds{50};

    std::atomic<Clock::duration> busy_until_{Clock::duration{0}};
};

/// Lets a thread wait briefly for the next occurrence of an event. The owner's mutex guards it.
class NextEvent {
   public:
    void signal() noexcept {
        count_.store(count_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
        if (sleepers_ > 0) signalled_.notify_all();
    }

    /// Spins, and then sleeps for at most `longest`. Unlocks meanwhile.
    void wait(std::unique_lock<std::mutex>& lock, Spinner& spinner, std::chrono::nanoseconds longest) {
        const auto has_come = [this, before = count_.load()] { return count_.load() != before; };
        lock.unlock();
        const bool is_done = spinner.spin_until(has_come) || longest.count() == 0;
        lock.lock();
        if (is_done) return;
        ++sleepers_;
        signalled_.wait_for(lock, longest, has_come);
        --sleepers_;
    }

   private:
    std::atomic<std::uint64_t> count_{0};
    std::condition_variable signalled_;
    int sleepers_ = 0;
};

}}}  // namespace redlock::detail
