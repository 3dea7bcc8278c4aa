// SPDX-License-Identifier: Apache-2.0
// Tests the thread that notifies an observer: what the observer may do, and what it cannot harm (R32).
#include "redlock/detail/nodes/event_queue.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <thread>
#include <utility>

#include "support/eventually.hpp"
#include "support/recorder.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

using detail::EventQueue;

void tell_waiting(EventQueue& queue) {
    static const std::vector<std::string> names{"a"};
    queue.post(&Observer::on_waiting, [](WaitingEvent& event) { event.resources = names; });
}

// Blocks in its first event until the test lets it continue.
class SlowObserver : public Recorder {
   public:
    void on_waiting(const WaitingEvent& event) override {
        std::unique_lock lock{mutex_};
        is_within_ = true;
        changed_.notify_all();
        changed_.wait(lock, [this] { return may_go_on_; });
        lock.unlock();
        Recorder::on_waiting(event);
    }
    void wait_until_within() {
        std::unique_lock lock{mutex_};
        changed_.wait(lock, [this] { return is_within_; });
    }
    void go_on() {
        const std::lock_guard lock{mutex_};
        may_go_on_ = true;
        changed_.notify_all();
    }

   private:
    std::mutex mutex_;
    std::condition_variable changed_;
    bool is_within_ = false;
    bool may_go_on_ = false;
};

TEST(EventQueue, a_slow_observer_misses_events_and_learns_how_many) {
    const auto slow = std::make_shared<SlowObserver>();
    const auto queue = detail::make_ref<EventQueue>(slow);
    tell_waiting(*queue);
    slow->wait_until_within();
    for (int i = 0; i < 10'007; ++i) tell_waiting(*queue);
    slow->go_on();
    queue->close(patience);
    EXPECT_EQ(slow->count("waiting"), 10'001U);
    EXPECT_EQ(slow->count("missed 7"), 1U) << slow->lines().back();
    EXPECT_EQ(slow->lines().back(), "closed 0 0");
}

// Event times come from a clock that cannot be set.
TEST(EventQueue, R27_an_event_says_when_it_happened_however_late_it_is_reported) {
    struct Dated : SlowObserver {
        void on_missed(const MissedEvent& event) override { at = event.at; }
        std::chrono::steady_clock::time_point at;
    };
    const auto slow = std::make_shared<Dated>();
    const auto queue = detail::make_ref<EventQueue>(slow);
    tell_waiting(*queue);
    slow->wait_until_within();
    const auto before = std::chrono::steady_clock::now();
    queue->post(&Observer::on_missed, [](MissedEvent& /*event*/) {});
    const auto after = std::chrono::steady_clock::now();
    slow->go_on();
    queue->close(patience);
    EXPECT_GE(slow->at, before);
    EXPECT_LE(slow->at, after);
}

TEST(EventQueue, closing_does_not_wait_forever_for_an_observer_that_hangs) {
    const auto slow = std::make_shared<SlowObserver>();
    const auto queue = detail::make_ref<EventQueue>(slow);
    tell_waiting(*queue);
    slow->wait_until_within();
    queue->close(1ms);
    EXPECT_EQ(slow->count("closed"), 0U);
    slow->go_on();
    EXPECT_TRUE(slow->hears("closed"));
}

class ThrowingRecorder : public Recorder {
   public:
    void on_waiting(const WaitingEvent& event) override {
        Recorder::on_waiting(event);
        if (count("waiting") == 1) throw std::runtime_error{"the log is full"};
        throw 42;
    }
};

TEST(EventQueue, exceptions_from_an_observer_are_ignored) {
    const auto throwing = std::make_shared<ThrowingRecorder>();
    const auto queue = detail::make_ref<EventQueue>(throwing);
    for (int i = 0; i < 3; ++i) tell_waiting(*queue);
    queue->close(patience);
    EXPECT_EQ(throwing->count("waiting"), 3U);
}

// Calls the Redlock that it observes.
class CallingObserver : public Recorder {
   public:
    void on_released(const ReleasedEvent& event) override {
        if (event.resources.front() == "a") {
            const auto lock = locks->try_lock("b", 10s);
            add(lock ? "got b" : lock.error().message());
            add(std::to_string(locks->nodes().size()) + " nodes");
        }
        Recorder::on_released(event);
    }
    ScriptedRedlock* locks = nullptr;
};

TEST(Observing, R32_an_observer_may_call_the_same_redlock) {
    World world{3};
    world.all_move_time = true;
    const auto calling = std::make_shared<CallingObserver>();
    Options options = plain_options();
    options.observer = calling;
    auto locks = connect_to(world, options);
    calling->locks = &locks;
    ASSERT_TRUE(got(locks.try_lock("a", 10s)));
    EXPECT_TRUE(calling->hears("3 nodes")) << calling->text();
    EXPECT_TRUE(calling->hears("released unlocked ok b")) << calling->text();
    EXPECT_EQ(calling->count("got b"), 1U) << calling->text();
}

// Owns a Redlock's last lock and drops it.
class OwningObserver : public Recorder {
   public:
    void on_acquired(const AcquiredEvent& event) override {
        Recorder::on_acquired(event);
        while (!is_mine) std::this_thread::yield();
        lock.reset();
    }
    std::atomic<bool> is_mine{false};
    std::optional<ScriptedLock> lock;
};

TEST(Observing, an_observer_may_destroy_the_last_owner_of_a_redlock) {
    World world{3};
    world.all_move_time = true;
    const auto owning = std::make_shared<OwningObserver>();
    {
        Options options = plain_options();
        options.observer = owning;
        auto locks = connect_to(world, options);
        auto lock = locks.try_lock("a", 10s);
        ASSERT_TRUE(lock);
        owning->lock.emplace(*std::move(lock));
    }
    owning->is_mine = true;
    EXPECT_TRUE(owning->hears("closed 0 0")) << owning->text();
    EXPECT_TRUE(eventually(patience, [&] { return world.transports == 0; }));
}

}  // namespace
}  // namespace redlock::test
