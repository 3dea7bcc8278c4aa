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

struct WithoutRoutine : RecorderPerCall {
    [[nodiscard]] bool wants_routine() const noexcept override { return false; }
    std::shared_ptr<Observer> observer_for_call() override {
        return follows_calls ? RecorderPerCall::observer_for_call() : nullptr;
    }
    bool follows_calls = false;
};

TEST(Routine, an_observer_that_declines_it_hears_only_of_trouble) {
    const auto seen = std::make_shared<WithoutRoutine>();
    {
        World world{3};
        Options options = plain_options();
        options.observer = seen;
        auto locks = connect_to(world, options);
        auto lock = locks.try_lock("a", 10s);
        EXPECT_EQ(locks.try_lock("a", 10s).error(), errc::contended);
        EXPECT_TRUE(lock->extend(10s));
        EXPECT_TRUE(lock->unlock());
        lock = locks.try_lock("a", 10s);
        for (std::size_t i = 0; i < world.size(); ++i) world.erase(i, "a");
        EXPECT_EQ(lock->extend(10s).error(), errc::lost);
    }
    ASSERT_TRUE(seen->hears("closed"));
    for (const char* routine : {"attempt", "acquired", "not_acquired", "extended ok", "released"})
        EXPECT_EQ(seen->count(routine), 0U) << routine;
    EXPECT_EQ(seen->count("extended"), 1U);
    EXPECT_EQ(seen->count("lost"), 1U);
}

TEST(Routine, the_observer_of_a_call_gets_it_anyway) {
    const auto seen = std::make_shared<WithoutRoutine>();
    seen->follows_calls = true;
    lock_a_and_b(seen);
    ASSERT_TRUE(seen->hears("closed"));
    EXPECT_EQ(seen->calls.at(0)->lines().size(), 4U);
}

TEST(Routine, is_wanted_by_a_debug_log_and_by_a_combination_with_one) {
    const auto log = [](Level least) { return log_to([](Level, std::string_view) {}, least); };
    EXPECT_FALSE(Options{}.observer->wants_routine());
    EXPECT_FALSE(combine_observers({log(Level::info), log(Level::error)})->wants_routine());
    EXPECT_TRUE(combine_observers({log(Level::info), log(Level::debug)})->wants_routine());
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
