// SPDX-License-Identifier: Apache-2.0
// A thread that waits for a task, and drives the Redlocks meanwhile whose calls the task awaits.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <utility>
#include <vector>

#include "redlock/impl/inline.hpp"
#include "redlock/task.hpp"

namespace redlock::inline v0_3::detail {

/// What such a thread drives: the state of a Redlock, whose type it does not know.
struct Drivable {
    std::shared_ptr<void> client;
    /// Until a stop is requested, or the time is over. False: the Redlock is gone.
    bool (*drive)(void* client, const std::stop_token& stop, std::chrono::nanoseconds limit);
};

/// What others have for the thread to do. They may come when it has gone on.
class WorkQueue {
   public:
    /// `owner`: on whose behalf. False: the thread does not wait any more.
    [[nodiscard]] bool add(const void* owner, std::function<void()> work) {
        const std::lock_guard lock{mutex_};
        if (is_closed_) return false;
        work_.push_back({owner, std::move(work)});
        change_.request_stop();
        return true;
    }
    /// The task has ended.
    void end() noexcept {
        const std::lock_guard lock{mutex_};
        has_ended_ = true;
        change_.request_stop();
    }
    /// Does all; whether the task has ended, and nothing is taken any more.
    [[nodiscard]] bool run() {
        std::unique_lock lock{mutex_};
        while (!work_.empty()) run(work_.begin(), lock);
        is_closed_ = has_ended_;
        return has_ended_;
    }

    /// Does one piece for that owner, if there is any.
    void run_one_of(const void* owner) {
        std::unique_lock lock{mutex_};
        const auto is_its = [owner](const Item& item) { return item.owner == owner; };
        const auto found = std::find_if(work_.begin(), work_.end(), is_its);
        if (found != work_.end()) run(found, lock);
    }

    /// Stops when there is something to do.
    [[nodiscard]] std::stop_token change() {
        const std::lock_guard lock{mutex_};
        if (change_.stop_requested()) change_ = std::stop_source{};
        if (!work_.empty() || has_ended_) change_.request_stop();
        return change_.get_token();
    }

   private:
    struct Item {
        const void* owner;
        std::function<void()> work;
    };

    void run(const std::deque<Item>::iterator& item, std::unique_lock<std::mutex>& lock) {
        std::function<void()> next = std::move(item->work);
        work_.erase(item);
        lock.unlock();
        std::exchange(next, {})();  // what it owns ends here, and may add more
        lock.lock();
    }

    std::mutex mutex_;
    std::deque<Item> work_;
    std::stop_source change_;
    bool has_ended_ = false;
    bool is_closed_ = false;
};

/// The calls that the task begins on this thread go on here, and tell what to drive for them.
class TaskWaiter final : private TaskDone {
   public:
    TaskWaiter() noexcept : outer_{std::exchange(current(), this)} {}
    TaskWaiter(const TaskWaiter&) = delete;
    TaskWaiter& operator=(const TaskWaiter&) = delete;
    ~TaskWaiter() { current() = outer_; }

    /// Of this thread; null: it waits for none.
    [[nodiscard]] static TaskWaiter*& current() noexcept {
        thread_local TaskWaiter* waiter = nullptr;
        return waiter;
    }

    /// Where this thread waits for a task: one piece of what there is to do for that owner.
    static void run_one_of(const void* owner) {
        if (current() != nullptr) current()->queue_->run_one_of(owner);
    }

    /// For a call that begins on this thread: where it goes on.
    [[nodiscard]] const std::shared_ptr<WorkQueue>& add(Drivable engine) {
        const auto is_known = [&](const Drivable& known) { return known.client == engine.client; };
        if (std::none_of(engines_.begin(), engines_.end(), is_known)) engines_.push_back(std::move(engine));
        return queue_;
    }

    /// Until the task has ended.
    void wait_for(TaskBase& task) {
        task.start(*this);
        while (!queue_->run()) {
            const std::stop_token changed = queue_->change();
            const std::vector<Drivable> engines = engines_;  // an executor may run more on this thread
            for (const Drivable& engine : engines) {
                const auto limit = engines.size() == 1 ? long_time : short_time;
                if (engine.drive(engine.client.get(), changed, limit)) continue;
                std::erase_if(engines_, [&](const Drivable& known) { return known.client == engine.client; });
            }
            if (engines_.empty()) sleep(changed);
        }
    }

   private:
    static constexpr std::chrono::nanoseconds long_time = std::chrono::hours{24};
    static constexpr std::chrono::nanoseconds short_time =
        std::chrono::milliseconds{1};  ///< of several in turn

    void on_task_done() noexcept override {
        const std::shared_ptr<WorkQueue> queue = queue_;  // this may be gone as soon as its thread sees it
        queue->end();
    }

    /// Other threads resume the task.
    static void sleep(const std::stop_token& changed) {
        std::mutex mutex;
        std::unique_lock lock{mutex};
        std::condition_variable_any{}.wait(lock, changed, [] { return false; });
    }

    TaskWaiter* const outer_;
    std::vector<Drivable> engines_;
    const std::shared_ptr<WorkQueue> queue_ = std::make_shared<WorkQueue>();
};

REDLOCK_INLINE void wait_for(TaskBase& task) { TaskWaiter{}.wait_for(task); }

}  // namespace redlock::inline v0_3::detail
