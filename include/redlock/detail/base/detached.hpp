// SPDX-License-Identifier: Apache-2.0
// Detaches the threads that may outlive their Redlock, and keeps their code loaded (R71).
#pragma once

#include <atomic>
#include <exception>
#include <list>
#include <mutex>
#include <thread>
#include <utility>

#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/module_pin.hpp"
#include "redlock/detail/base/threads.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The detached threads of one shared library. Each has a *joiner*, a thread that joins it and then the
/// joiner that ended before. So the last joiner knows that no other thread is in our code. Thread-safe.
class DetachedThreads {
   public:
    /// Takes ownership of the thread. If add() throws, the caller keeps it.
    void add(std::thread& thread) {
        const std::lock_guard lock{mutex_};
        std::list<Running> added(1);
        added.front().joiner = start_thread([this, place = added.begin()] { join(place); });
        added.front().thread = std::move(thread);
        running_.splice(running_.end(), added);
    }

    void prepare_for_unloading() noexcept {
        ModulePin pin = is_any_running() ? ModulePin::take() : ModulePin{};
        const std::lock_guard lock{mutex_};
        if (!running_.empty()) {
            if (!pin_) pin_ = std::move(pin);
        } else if (ended_.joinable()) {
            ended_.join();
        }
    }

    const ForkMark fork_mark{};

   private:
    struct Running {
        std::thread thread;
        std::thread joiner;
    };

    [[nodiscard]] bool is_any_running() noexcept {
        const std::lock_guard lock{mutex_};
        return !running_.empty();
    }

    void join(std::list<Running>::iterator place) noexcept {
        std::unique_lock lock{mutex_};  // waits until add() has stored the thread
        lock.unlock();
        place->thread.join();
        lock.lock();
        std::thread previous = std::exchange(ended_, std::move(place->joiner));
        running_.erase(place);
        if (running_.empty() && pin_) {
            ended_.detach();
            pin_.drop_at_thread_exit();
        }
        lock.unlock();
        if (previous.joinable()) previous.join();
    }

    std::mutex mutex_;
    std::list<Running> running_;
    std::thread ended_;
    ModulePin pin_;
};

/// Each shared library has its own.
[[gnu::visibility("hidden")]] inline std::atomic<DetachedThreads*> detached_threads{nullptr};

/// Use it in place of std::thread::detach().
inline void detach_thread(std::thread thread) noexcept {
    try {
        if (this_module.name != nullptr) return of_this_process(detached_threads).add(thread);
    } catch (const std::exception&) {  // no thread or no memory
    }
    thread.detach();
}

/// Does nothing if no thread can be started.
template <class Work>
void run_detached(const Work& work) noexcept {
    try {
        detach_thread(start_thread(work));
    } catch (const std::exception&) {
    }
}

/// Call it at the end of a Redlock. dlclose() then takes effect only when the detached threads have ended.
inline void prepare_for_unloading() noexcept {
    DetachedThreads* const threads = detached_threads.load();
    if (threads != nullptr && !threads->fork_mark.is_forked()) threads->prepare_for_unloading();
}

}}}  // namespace redlock::detail
