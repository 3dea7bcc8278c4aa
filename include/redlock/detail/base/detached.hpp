// SPDX-License-Identifier: Apache-2.0
// Runs the threads that may outlive their Redlock, and keeps their code loaded (R71).
#pragma once

#include <atomic>
#include <exception>
#include <functional>
#include <list>
#include <mutex>
#include <thread>
#include <utility>

#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/module_pin.hpp"
#include "redlock/detail/base/threads.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// The detached threads of one shared library. Each joins the one that ended before it, so the last to end
/// knows that no other is in our code. Thread-safe.
class DetachedThreads {
   public:
    void start(std::function<void()> work) {
        const std::lock_guard lock{mutex_};
        std::list<Running> added(1);
        added.front().thread = start_thread([this, place = added.begin()] { run(place); });
        added.front().work = std::move(work);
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
        std::function<void()> work;
    };

    [[nodiscard]] bool is_any_running() noexcept {
        const std::lock_guard lock{mutex_};
        return !running_.empty();
    }

    void run(std::list<Running>::iterator place) noexcept {
        std::unique_lock lock{mutex_};  // waits until start() has stored the work
        lock.unlock();
        std::exchange(place->work, {})();
        lock.lock();
        std::thread previous = std::exchange(ended_, std::move(place->thread));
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

/// Starts a thread for which nobody waits. Throws std::system_error if the system cannot create one.
inline void start_detached(std::function<void()> work) {
    if (this_module() == nullptr) return start_thread(std::move(work)).detach();
    of_this_process(detached_threads).start(std::move(work));
}

/// Returns false if no thread can be started.
template <class Work>
bool try_start_detached(const Work& work) noexcept try {
    start_detached(work);
    return true;
} catch (const std::exception&) {
    return false;
}

/// Call it at the end of a Redlock. dlclose() then takes effect only when the detached threads have ended.
inline void prepare_for_unloading() noexcept {
    DetachedThreads* const threads = detached_threads.load();
    if (threads != nullptr && !threads->fork_mark.is_forked()) threads->prepare_for_unloading();
}

}}}  // namespace redlock::detail
