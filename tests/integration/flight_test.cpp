// SPDX-License-Identifier: Apache-2.0
// Many rounds in flight at once from one thread, as an asynchronous caller would have them.
#include <malloc.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "integration/fixture.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "redlock/detail/lock/algorithm.hpp"
#include "redlock/detail/lock/round_factory.hpp"
#include "redlock/detail/transport/transport.hpp"

namespace redlock::test {
namespace {

namespace core = redlock::detail;

using Engine = core::Engine;
using Algorithm = core::Algorithm<>;
using LeasePtr = core::LeasePtr;

// Starts any number of tasks, and drives until all have ended.
template <class T>
class Flock final : private core::TaskDone {
   public:
    explicit Flock(Engine& engine) : engine_{engine} {}

    void add(Task<T> task) { tasks_.push_back(std::move(task)); }

    // `in_the_air` is called when all tasks have started and none has been answered.
    template <class Look>
    std::vector<T> run(Look in_the_air) {
        left_ = tasks_.size();
        for (auto& task : tasks_) task.start(*this);
        engine_.take_turn();
        in_the_air();
        engine_.drive_or_park(call_);
        std::vector<T> results;
        for (auto& task : tasks_) results.push_back(task.take());
        return results;
    }

   private:
    void on_task_done() noexcept override {
        if (--left_ == 0) engine_.finish(call_);
    }

    Engine& engine_;
    core::Call call_;
    std::vector<Task<T>> tasks_;
    std::size_t left_ = 0;
};

std::size_t heap_in_use() { return ::mallinfo2().uordblks; }

class Flight : public testing::Test {
   protected:
    static Options generous() {
        Options options;
        options.node_timeout = 30s;
        options.backlog = 20'000;
        return options;
    }

    // Acquires `count` resources at once. Sets `bytes_each` to the heap memory that each used meanwhile.
    std::vector<LeasePtr> acquire(std::size_t count, std::size_t& bytes_each) {
        Flock<Result<LeasePtr>> flock{engine};
        core::AttemptTiming timing{engine.now() + 60s, engine.now()};
        core::RoundPtr failed;
        const auto before = heap_in_use();
        for (std::size_t i = 0; i < count; ++i) {
            auto spec = core::make_ref<core::LockSpec>();
            spec->resources.push_back("flight/" + std::to_string(i));
            spec->fence_suffix = "redlock-fence";
            flock.add(algorithm.acquire(std::move(spec), {60s}, timing, nullptr, failed));
        }
        auto results = flock.run([&] {
            const auto now = heap_in_use();
            bytes_each = now > before ? (now - before) / count : 0;
        });
        std::vector<LeasePtr> leases;
        for (auto& result : results) {
            if (result) leases.push_back(*std::move(result));
        }
        return leases;
    }

    std::size_t release(const std::vector<LeasePtr>& leases) {
        Flock<Result<void>> flock{engine};
        for (const auto& lease : leases)
            flock.add(algorithm.release(lease, core::Releaser::background, nullptr));
        const auto results = flock.run([] {});
        return static_cast<std::size_t>(
            std::count_if(results.begin(), results.end(), [](const auto& result) { return bool{result}; }));
    }

    Cluster cluster{5};
    core::EngineEvents events;
    const core::Context context{
        std::make_unique<hiredis::Transport>(Endpoints{cluster.uris()}.list(), generous()),
        core::clock_of(LeaseClock{}), generous()};
    Engine engine{context, events};
    core::LeaseEvents lease_events;
    core::RoundFactory rounds{context, engine.deadlines(), lease_events};
    Algorithm algorithm{engine, rounds, lease_events, nullptr};
};

TEST_F(Flight, ten_thousand_rounds_at_once_are_all_granted_and_all_released) {
    constexpr std::size_t many = 10'000;
    std::size_t bytes_each = 0;
    const auto leases = acquire(many, bytes_each);
    ASSERT_EQ(leases.size(), many);
    EXPECT_EQ(release(leases), many);
    engine.drain(engine.now() + patience);
    EXPECT_TRUE(is_clean(cluster));
}

// A request is in memory once for all nodes, and once more for each node until it is written.
TEST_F(Flight, a_round_in_flight_takes_as_much_memory_among_ten_thousand_as_among_a_thousand) {
    std::size_t warm_up = 0;
    std::size_t few = 0;
    std::size_t many = 0;
    release(acquire(10, warm_up));
    release(acquire(1'000, few));
    release(acquire(10'000, many));
    RecordProperty("bytes_each", std::to_string(many));
    EXPECT_LE(many, few + few / 2 + 256);
    EXPECT_LT(many, 8'192U);
}

// A hung node does not answer its requests; the rounds end without it.
TEST_F(Flight, rounds_that_a_hung_node_has_not_answered_do_not_delay_others) {
    std::size_t bytes_each = 0;
    ASSERT_EQ(release(acquire(10, bytes_each)), 10U) << "the warm-up must connect to the nodes";
    cluster[0].pause();
    const auto leases = acquire(2'000, bytes_each);
    EXPECT_EQ(leases.size(), 2'000U);
    EXPECT_EQ(release(leases), 2'000U);
    cluster[0].resume();
    engine.drain(engine.now() + patience);
    EXPECT_TRUE(is_clean(cluster));
}

// An attempt, and then what a waiter does after a split vote: it chooses the arbiter, and connects.
Task<Result<LeasePtr>> attempt_and_look(Engine& engine, Algorithm& algorithm,
                                        core::Ref<const core::LockSpec> spec) {
    core::AttemptTiming timing{engine.now() + 60s, engine.now()};
    core::RoundPtr failed;
    auto result = co_await algorithm.acquire(spec, {60s}, timing, nullptr, failed);
    static_cast<void>(engine.nodes().pick_arbiter(spec->resources.front(), std::vector<bool>(engine.size())));
    co_return result;
}

// Fails under AddressSanitizer when the text about a lost connection is read after the next one has begun.
TEST_F(Flight, a_listener_may_reconnect_from_its_node_down_callback) {
    constexpr std::size_t many = 50;
    std::size_t bytes_each = 0;
    ASSERT_EQ(release(acquire(10, bytes_each)), 10U) << "the warm-up must connect to the nodes";
    for (std::size_t i = 0; i < 3; ++i) cluster[i].pause();
    Flock<Result<LeasePtr>> flock{engine};
    for (std::size_t i = 0; i < many; ++i) {
        auto spec = core::make_ref<core::LockSpec>();
        spec->resources.push_back("flight/" + std::to_string(i));
        flock.add(attempt_and_look(engine, algorithm, std::move(spec)));
    }
    const auto results = flock.run([&] {
        for (std::size_t i = 0; i < 3; ++i) cluster[i].kill();
    });
    for (const auto& result : results) {
        ASSERT_FALSE(result);
        EXPECT_EQ(result.error().code(), errc::unreachable);
        for (std::size_t i = 0; i < 2; ++i) {
            EXPECT_EQ(result.error().nodes()[i].vote, Vote::unreachable);
            EXPECT_EQ(result.error().nodes()[i].detail, results.front().error().nodes()[i].detail);
        }
    }
}

}  // namespace
}  // namespace redlock::test
