// SPDX-License-Identifier: Apache-2.0
// A thread that waits for a task, and drives the Redlocks meanwhile whose calls the task awaits.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <utility>
#include <vector>

#include "redlock/impl/inline.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// What such a thread drives: the state of a Redlock, whose type it does not know.
struct Drivable {
    std::shared_ptr<void> client;
    /// Until a stop is requested, or the time is over. False: the Redlock is gone.
    bool (*drive)(void* client, const std::stop_token& stop, std::chrono::nanoseconds limit);
    std::size_t calls = 0;  ///< of the task, that have not ended
};

/// What others have for the thread to do, and what it drives. They may come when it has gone on.
class WorkQueue final : public Counted {
   public:
    /// Of the sync_wait() whose task runs on this thread, which may be an executor's. Null: there is none.
    [[nodiscard]] static WorkQueue*& current() noexcept {
        thread_local WorkQueue* queue = nullptr;
        return queue;
    }

    void on_call_begun(Drivable engine) {
        const std::lock_guard lock{mutex_};
        if (is_closed_) return;
        Drivable* known = find(engine.client.get());
        if (known == nullptr) known = &engines_.emplace_back(std::move(engine));
        if (known->calls++ == 0) change_.request_stop();
    }
    void on_call_ended(const void* client) noexcept {
        const std::lock_guard lock{mutex_};
        if (Drivable* known = find(client)) --known->calls;
    }
    /// Those that the task has calls with; forgets the others.
    [[nodiscard]] std::vector<Drivable> busy_engines() {
        std::vector<Drivable> all;  // outlives the lock: it may be the last owner of a client
        const std::lock_guard lock{mutex_};
        all = engines_;
        std::erase_if(engines_, [](const Drivable& engine) { return engine.calls == 0; });
        return engines_;
    }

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
        std::vector<Drivable> forgotten;  // as above
        std::unique_lock lock{mutex_};
        while (!work_.empty()) run(work_.begin(), lock);
        is_closed_ = has_ended_;
        if (is_closed_) forgotten.swap(engines_);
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

    [[nodiscard]] Drivable* find(const void* client) noexcept {
        for (Drivable& engine : engines_) {
            if (engine.client.get() == client) return &engine;
        }
        return nullptr;
    }

    void run(const std::deque<Item>::iterator& item, std::unique_lock<std::mutex>& lock) {
        std::function<void()> next = std::move(item->work);
        work_.erase(item);
        lock.unlock();
        std::exchange(next, {})();  // what it owns ends here, and may add more
        lock.lock();
    }

    std::mutex mutex_;
    std::deque<Item> work_;
    std::vector<Drivable> engines_;
    std::stop_source change_;
    bool has_ended_ = false;
    bool is_closed_ = false;
};

/// Drives for the calls of a task, and resumes it after those that have no executor.
class TaskWaiter final : private TaskDone {
   public:
    TaskWaiter()
        : outer_{std::exchange(current(), this)},
          outer_queue_{std::exchange(WorkQueue::current(), queue_.get())} {}
    TaskWaiter(const TaskWaiter&) = delete;
    TaskWaiter& operator=(const TaskWaiter&) = delete;
    ~TaskWaiter() {
        current() = outer_;
        WorkQueue::current() = outer_queue_;
    }

    /// Of this thread; null: it waits for none.
    [[nodiscard]] static TaskWaiter*& current() noexcept {
        thread_local TaskWaiter* waiter = nullptr;
        return waiter;
    }

    /// Where this thread waits for a task: one piece of what there is to do for that owner.
    static void run_one_of(const void* owner) {
        if (current() != nullptr) current()->queue_->run_one_of(owner);
    }

    [[nodiscard]] static bool waits_here(const WorkQueue& queue) noexcept {
        return current() != nullptr && current()->queue_.get() == &queue;
    }

    /// Until the task has ended.
    void wait_for(TaskBase& task) {
        task.start(*this);
        std::vector<Drivable> engines;
        while (!queue_->run()) {
            const std::stop_token changed = queue_->change();
            if (std::vector<Drivable> busy = queue_->busy_engines(); !busy.empty()) {
                engines = std::move(busy);
            } else if (engines.size() > 1) {
                engines.pop_back();  // between calls it drives only one, which needs no polling
            }
            if (engines.empty()) sleep(changed);
            const auto limit = engines.size() == 1 ? long_time : short_time;
            std::erase_if(engines, [&](const Drivable& engine) {
                return !engine.drive(engine.client.get(), changed, limit);
            });
        }
    }

   private:
    static constexpr std::chrono::nanoseconds long_time = std::chrono::hours{24};
    static constexpr std::chrono::nanoseconds short_time =
        std::chrono::milliseconds{1};  ///< of several in turn

    void on_task_done() noexcept override {
        const Ref<WorkQueue> queue = queue_;  // this may be gone as soon as its thread sees it
        queue->end();
    }

    /// Other threads resume the task.
    static void sleep(const std::stop_token& changed) {
        std::mutex mutex;
        std::unique_lock lock{mutex};
        std::condition_variable_any{}.wait(lock, changed, [] { return false; });
    }

    const Ref<WorkQueue> queue_ = make_ref<WorkQueue>();
    TaskWaiter* const outer_;
    WorkQueue* const outer_queue_;
};

REDLOCK_INLINE void wait_for(TaskBase& task) { TaskWaiter{}.wait_for(task); }

}}}  // namespace redlock::detail
