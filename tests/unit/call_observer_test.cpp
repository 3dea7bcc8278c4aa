// SPDX-License-Identifier: Apache-2.0
// Tests the observers of single calls, and combined observers, on in-memory nodes.
#include <gtest/gtest.h>

#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "redlock/observer.hpp"
#include "support/recorder.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

using EventLines = std::vector<std::string>;

// Gives each call a Recorder of its own.
struct RecorderPerCall : Recorder {
    std::shared_ptr<Observer> observer_for_call() override {
        threads.push_back(std::this_thread::get_id());
        return calls.emplace_back(std::make_shared<Recorder>());
    }
    std::vector<std::shared_ptr<Recorder>> calls;
    std::vector<std::thread::id> threads;
};

struct ThrowingObserver : Observer {
    std::shared_ptr<Observer> observer_for_call() override { throw std::runtime_error{"no"}; }
    void on_acquired(const AcquiredEvent& /*event*/) override { throw std::runtime_error{"no"}; }
};

void lock_a_and_b(std::shared_ptr<Observer> observer) {
    World world{3};
    Options options = plain_options();
    options.observer = std::move(observer);
    auto locks = connect_to(world, options);
    auto a = locks.try_lock("a", 10s);
    auto b = locks.try_lock("b", 10s);
    ASSERT_TRUE(a && b);
    EXPECT_TRUE(a->extend(10s));
    EXPECT_TRUE(b->unlock());
    EXPECT_TRUE(a->unlock());
}

void expect_each_call_apart(const RecorderPerCall& seen) {
    ASSERT_TRUE(seen.hears("closed"));
    ASSERT_EQ(seen.calls.size(), 2U);
    EXPECT_EQ(seen.calls[0]->lines(), (EventLines{"attempt ok 2 a 0/0", "acquired granted a 1/0",
                                                  "extended ok a 2/0", "released unlocked ok a 0/0"}));
    EXPECT_EQ(seen.calls[1]->lines(),
              (EventLines{"attempt ok 2 b 1/0", "acquired granted b 2/0", "released unlocked ok b 1/0"}));
    EXPECT_EQ(seen.count("acquired"), 2U) << "the main observer still gets everything";
    EXPECT_EQ(seen.threads, std::vector(2, std::this_thread::get_id()));
}

TEST(CallObserver, gets_the_events_of_its_call_and_its_lock_only) {
    const auto seen = std::make_shared<RecorderPerCall>();
    lock_a_and_b(seen);
    expect_each_call_apart(*seen);
}

TEST(CallObserver, an_exception_does_not_fail_the_call) {
    lock_a_and_b(std::make_shared<ThrowingObserver>());
}

TEST(CombinedObserver, serves_each_observer_even_if_another_throws) {
    const auto first = std::make_shared<RecorderPerCall>();
    const auto second = std::make_shared<RecorderPerCall>();
    lock_a_and_b(combine_observers({std::make_shared<ThrowingObserver>(), first, nullptr, second}));
    expect_each_call_apart(*first);
    expect_each_call_apart(*second);
    EXPECT_EQ(first->lines(), second->lines());
}

TEST(CombinedObserver, gives_the_status_only_to_those_that_want_it) {
    struct StatusCounter : Observer {
        explicit StatusCounter(bool wanted) : is_wanted{wanted} {}
        [[nodiscard]] bool wants_status() const noexcept override { return is_wanted; }
        void on_status(const StatusEvent& /*event*/) override { ++count; }
        bool is_wanted;
        int count = 0;
    };
    const auto wants = std::make_shared<StatusCounter>(true);
    const auto does_not = std::make_shared<StatusCounter>(false);
    EXPECT_FALSE(combine_observers({does_not})->wants_status());
    const auto both = combine_observers({does_not, wants});
    EXPECT_TRUE(both->wants_status());
    both->on_status({});
    EXPECT_EQ(wants->count, 1);
    EXPECT_EQ(does_not->count, 0);
}

}  // namespace
}  // namespace redlock::test
