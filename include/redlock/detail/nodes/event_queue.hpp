// SPDX-License-Identifier: Apache-2.0
// Delivers a Redlock's events to its observer.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <exception>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/detached.hpp"
#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/ignore_exceptions.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/threads.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"
#include "redlock/events.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

[[nodiscard]] inline std::chrono::microseconds in_us(std::chrono::nanoseconds time) noexcept {
    return std::chrono::duration_cast<std::chrono::microseconds>(time);
}

/// Names and servers' errors may have any bytes. Nodes::reports() escapes the texts of its reports.
template <class E>
void escape_texts(E& event) {
    if constexpr (requires { event.detail; }) event.detail = printable(event.detail);
    if constexpr (requires { event.remedy; }) event.remedy = printable(event.remedy);
    if constexpr (requires { event.node.detail; }) event.node.detail = printable(event.node.detail);
}

/// Queues events for a separate thread, which calls the observer. Events arise inside the engine, where user
/// code must not call the library, and an observer may be slow. Thread-safe.
class EventQueue final : public Counted {
   public:
    using Instant = std::chrono::steady_clock::time_point;

    explicit EventQueue(std::shared_ptr<Observer> observer) : observer_{std::move(observer)} {}

    /// See Observer::wants_routine(). A call's own observer gets all its events.
    [[nodiscard]] bool wants_routine() const noexcept { return wants_routine_; }
    [[nodiscard]] bool wants_routine(const LockSpec& spec) const noexcept {
        return wants_routine_ || spec.observer;
    }

    // ---- the state that events report --------------------------------------------------------------

    void add_waiting(int change) noexcept { waiting_.fetch_add(static_cast<std::size_t>(change)); }

    /// While a HeldMark exists, one more lock counts as held.
    class HeldMark final : public Counted {
       public:
        explicit HeldMark(Ref<EventQueue> queue) : queue_{std::move(queue)} {
            if (queue_->wants_status_) {
                const std::lock_guard lock{queue_->mutex_};
                since_ =
                    queue_->held_since_.insert(queue_->held_since_.end(), std::chrono::steady_clock::now());
            }
            ++queue_->held_;
        }
        HeldMark(const HeldMark&) = delete;
        HeldMark& operator=(const HeldMark&) = delete;
        ~HeldMark() override {
            --queue_->held_;
            // A forked child destroys its locks too, and may have inherited a locked mutex.
            if (!queue_->wants_status_ || queue_->fork_mark_.is_forked()) return;
            const std::lock_guard lock{queue_->mutex_};
            queue_->held_since_.erase(since_);
        }

       private:
        const Ref<EventQueue> queue_;
        std::list<Instant>::iterator since_;
    };

    /// Changes what the status says about node `i`. Call it before post(), so that a status is never older
    /// than the events delivered before it.
    template <class Change>
    void update_node(std::size_t i, const Change& change) noexcept {
        if (!wants_status_) return;
        try {
            const std::lock_guard lock{mutex_};
            if (nodes_.size() <= i) nodes_.resize(i + 1);
            change(nodes_[i]);
        } catch (const std::exception&) {  // out of memory: the status omits the node
        }
    }

    // ---- delivery -----------------------------------------------------------------------------------

    /// Queues a call of `function` with a new event, which `fill` completes. `spec` keeps the names in a
    /// ResourceEvent alive, and its observer gets the event too. If the queue is full or memory runs out, the
    /// event counts as missed.
    template <class E, class Fill>
    void post(void (Observer::*function)(const E&), const Fill& fill, LockSpecPtr spec = nullptr) noexcept {
        try {
            auto* const typed = new Typed<E>{function, fill, std::move(spec)};
            Delivery delivery{typed};
            escape_texts(typed->value);
            enqueue(std::move(delivery));
        } catch (const std::exception&) {
            const std::lock_guard lock{mutex_};
            ++missed_;
        }
    }

    template <class Describe>
    void post_misuse(MisuseEvent::Kind kind, const Describe& describe) noexcept {
        post(&Observer::on_misuse, [&](MisuseEvent& event) {
            event.kind = kind;
            event.detail = describe();
        });
    }

    /// Waits until all events are delivered, but no longer than `longest`.
    void close(std::chrono::nanoseconds longest) noexcept {
        std::unique_lock lock{mutex_};
        is_closed_ = true;
        changed_.notify_all();
        if (!thread_.joinable()) return;
        const bool is_done = thread_.get_id() != std::this_thread::get_id() &&
                             changed_.wait_for(lock, longest, [this] { return is_done_; });
        lock.unlock();
        if (!is_done) return detach_thread(std::move(thread_));
        thread_.join();
    }

   private:
    struct Queued {
        explicit Queued(LockSpecPtr of) noexcept : spec{std::move(of)} {}
        Queued(const Queued&) = delete;
        Queued& operator=(const Queued&) = delete;
        virtual ~Queued() = default;

        [[nodiscard]] virtual Event& event() noexcept = 0;
        virtual void deliver_to(Observer& observer) const = 0;

        const LockSpecPtr spec;  ///< may be null
    };
    using Delivery = std::unique_ptr<Queued>;

    template <class E>
    struct Typed final : Queued {
        using Function = void (Observer::*)(const E&);

        template <class Fill>
        Typed(Function which, const Fill& fill, LockSpecPtr of) : Queued{std::move(of)}, function{which} {
            fill(value);
        }

        [[nodiscard]] Event& event() noexcept override { return value; }
        void deliver_to(Observer& observer) const override { (observer.*function)(value); }

        const Function function;
        E value;
    };

    static constexpr std::size_t most = 10'000;
    /// The thread waits this long before it goes idle, so that the later events of a burst need not wake it.
    static constexpr std::chrono::milliseconds burst{5};
    static constexpr std::chrono::seconds status_interval{1};

    void enqueue(Delivery delivery) {
        std::unique_lock lock{mutex_};
        if (queue_.size() >= most) {
            ++missed_;
            return;
        }
        stamp(delivery->event());  // under the mutex, so that stamps follow the order of delivery
        queue_.push_back(std::move(delivery));
        wake(lock);
    }

    void stamp(Event& event) const noexcept {
        event.at = std::chrono::steady_clock::now();
        event.redlock = this;
        event.waiting = waiting_;
        event.held = held_;
    }

    /// Starts or wakes the thread, and unlocks the mutex.
    void wake(std::unique_lock<std::mutex>& lock) noexcept {
        if (!is_closed_ && !thread_.joinable()) start();
        const bool was_idle = std::exchange(is_idle_, false);
        lock.unlock();
        if (was_idle) changed_.notify_all();
    }

    void start() noexcept {
        try {
            thread_ = start_thread([self = Ref<EventQueue>{this}] { self->run(); });
        } catch (const std::exception&) {  // no thread or no memory: the next event tries again
        }
    }

    void run() noexcept {
        std::vector<Delivery> batch;
        std::unique_lock lock{mutex_};
        while (wait(lock)) {
            batch.swap(queue_);
            MissedEvent missed;
            missed.count = std::exchange(missed_, 0);
            stamp(missed);
            const auto status = missed.count > 0 || is_status_due() ? take_status() : std::nullopt;
            lock.unlock();
            for (const Delivery& delivery : batch) {
                const LockSpec* const spec = delivery->spec.get();
                deliver([&](Observer& observer) { delivery->deliver_to(observer); });
                if (spec && spec->observer) ignore_exceptions([&] { delivery->deliver_to(*spec->observer); });
            }
            batch.clear();
            if (missed.count > 0) deliver([&](Observer& observer) { observer.on_missed(missed); });
            if (status) deliver([&](Observer& observer) { observer.on_status(*status); });
            lock.lock();
        }
        lock.unlock();
        Event last;
        stamp(last);
        deliver([&](Observer& observer) { observer.on_closed(last); });
        lock.lock();
        is_done_ = true;
        changed_.notify_all();
    }

    /// Waits until there is something to deliver. Returns false if the queue is closed and empty.
    [[nodiscard]] bool wait(std::unique_lock<std::mutex>& lock) {
        const auto has_work = [this] { return !queue_.empty() || missed_ > 0 || is_status_due(); };
        if (!has_work()) changed_.wait_for(lock, burst, [this] { return is_closed_; });
        while (!has_work() && !is_closed_) {
            is_idle_ = true;
            if (wants_status_) {
                changed_.wait_until(lock, next_status_);
            } else {
                changed_.wait(lock);
            }
        }
        is_idle_ = false;
        return has_work();
    }

    [[nodiscard]] bool is_status_due() const noexcept {
        REDLOCK_ASSERT(is_locked(mutex_));
        return wants_status_ && !is_closed_ && std::chrono::steady_clock::now() >= next_status_;
    }

    [[nodiscard]] std::optional<StatusEvent> take_status() noexcept {
        REDLOCK_ASSERT(is_locked(mutex_));
        if (!wants_status_) return std::nullopt;
        StatusEvent status;
        stamp(status);
        next_status_ = status.at + status_interval;
        if (!held_since_.empty()) status.oldest_lock_age = in_us(status.at - held_since_.front());
        try {
            for (const StatusEvent::Node& node : nodes_) {
                if (!node.endpoint.empty()) status.nodes.push_back(node);
            }
        } catch (const std::exception&) {  // out of memory: the next status makes up for it
            return std::nullopt;
        }
        return status;
    }

    template <class Function>
    void deliver(const Function& function) noexcept {
        ignore_exceptions([&] { function(*observer_); });
    }

    const std::shared_ptr<Observer> observer_;
    const bool wants_status_ = observer_->wants_status();
    const bool wants_routine_ = observer_->wants_routine();
    ForkMark fork_mark_;
    std::atomic<std::size_t> held_{0};
    std::atomic<std::size_t> waiting_{0};

    mutable std::mutex mutex_;
    std::condition_variable changed_;
    std::vector<Delivery> queue_;
    std::size_t missed_ = 0;
    std::list<Instant> held_since_;  ///< when each held lock began, oldest first
    std::vector<StatusEvent::Node> nodes_;
    Instant next_status_{};
    bool is_idle_ = false;  ///< the thread waits until it is notified
    bool is_closed_ = false;
    bool is_done_ = false;
    std::thread thread_;  ///< starts with the first event
};

}}}  // namespace redlock::detail
