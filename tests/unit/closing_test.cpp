// SPDX-License-Identifier: Apache-2.0
// Tests how long destructors take and what they wait for (R17, R18), on in-memory nodes.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <latch>
#include <memory>
#include <optional>
#include <stop_token>
#include <thread>
#include <vector>

#include "redlock/detail/engine/engine.hpp"
#include "support/eventually.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

constexpr auto one_timeout = 100ms;

// A client whose nodes stop answering.
struct Closing {
    explicit Closing(std::uint32_t backlog = Options{}.backlog) {
        Options options = plain_options();
        options.backlog = backlog;
        options.close_timeout = options.node_timeout = one_timeout;
        locks.emplace(connected_to(world, options));
    }
    void hang() {
        for (std::size_t i = 0; i < 3; ++i) world.hang(i);
    }
    template <class Work>
    Nanoseconds time_of(Work work) {
        const auto before = world.clock.now();
        work();
        return world.clock.now() - before;
    }

    World world{3};
    std::optional<ScriptedRedlock> locks;
};

// The release and the draining must share one node_timeout, not take one each.
TEST(Closing, R18_the_last_owner_takes_at_most_one_node_timeout_in_total) {
    Closing it;
    auto held = std::make_optional(it.locks->try_lock("name", 10s));
    ASSERT_TRUE(*held);
    it.hang();
    EXPECT_EQ(it.time_of([&] { it.locks.reset(); }), 0ms);
    EXPECT_LE(it.time_of([&] { held.reset(); }), one_timeout + 1ms);
}

TEST(Closing, R18_closing_takes_one_node_timeout_even_if_the_backlog_is_full) {
    Closing it{16};
    std::vector<Result<ScriptedLock>> held;
    for (const char* name : {"a", "b", "c", "d", "e"}) held.push_back(it.locks->try_lock(name, 10s));
    it.hang();
    it.locks.reset();
    while (held.size() > 1) held.pop_back();
    EXPECT_LE(it.time_of([&] { held.clear(); }), one_timeout + 1ms);
}

TEST(Closing, R18_each_of_several_owners_takes_at_most_one_node_timeout) {
    Closing it;
    auto first = std::make_optional(it.locks->try_lock("first", 10s));
    auto second = std::make_optional(it.locks->try_lock("second", 10s));
    it.hang();
    EXPECT_LE(it.time_of([&] { first.reset(); }), one_timeout + 1ms);
    EXPECT_LE(it.time_of([&] { second.reset(); }), one_timeout + 1ms);
    EXPECT_LE(it.time_of([&] { it.locks.reset(); }), one_timeout + 1ms);
}

// The renewer's thread advances the clock when it waits, possibly just before destruction starts. The test
// therefore takes the shortest of several runs.
TEST(Closing, R18_a_renewal_in_progress_does_not_delay_closing) {
    constexpr Nanoseconds most = one_timeout + 10ms;
    Nanoseconds shortest = 1h;
    for (int i = 0; i < 10 && shortest > most; ++i) {
        Closing it;
        it.world.all_move_time = true;  // including the renewer's thread
        auto held =
            std::make_optional(it.locks->lock("name", {.ttl = 1h, .renew = true, .renew_limit = 24h}));
        ASSERT_TRUE(*held);
        it.hang();
        it.world.forget_handed();
        it.world.clock.advance(40min);
        EXPECT_TRUE(eventually(30s, [&] { return !it.world.handed("extend").empty(); }));
        const auto of_the_lock = it.time_of([&] { held.reset(); });
        shortest = std::min(shortest, std::max(of_the_lock, it.time_of([&] { it.locks.reset(); })));
    }
    EXPECT_LE(shortest, most);
}

// A renewal that waits for connections could take ten times as long.
TEST(Closing, R18_a_renewal_that_waits_for_connections_does_not_delay_closing) {
    Closing it;
    auto held = it.locks->lock("name", {.ttl = 1h, .renew = true, .renew_limit = 24h});
    ASSERT_TRUE(held);
    it.hang();
    for (std::size_t i = 0; i < 3; ++i) it.world.cut(i);
    EXPECT_EQ(held->nodes().size(), 3U);  // now the client knows about the cuts
    it.world.clock.advance(40min);
    ASSERT_TRUE(eventually(30s, [&] { return it.world.is_connecting(); }));
    held->detach();
    held = Failure{errc::lost};
    // Advance the clock slowly enough to tolerate half a second's delay before the test thread continues.
    const std::jthread time{[&](const std::stop_token& is_over) {
        for (; !is_over.stop_requested(); std::this_thread::sleep_for(1ms)) it.world.clock.advance(100us);
    }};
    EXPECT_LE(it.time_of([&] { it.locks.reset(); }), one_timeout * 3 / 2);
}

// A callback of lost() may wait for the thread that destroys the Redlock.
TEST(Closing, R32_a_callback_may_wait_for_the_thread_that_destroys_its_redlock) {
    Closing it;
    std::latch is_called{1};
    std::latch is_destroyed{1};
    std::latch is_over{1};
    auto held = it.locks->try_lock("name", 200ms);
    ASSERT_TRUE(held);
    const std::stop_token lost = held->lost();
    const std::stop_callback callback{lost, [&] {
                                          is_called.count_down();
                                          is_destroyed.wait();
                                          is_over.count_down();
                                      }};
    it.world.clock.advance(1s);
    is_called.wait();
    held->detach();
    held = Failure{errc::lost};
    it.locks.reset();
    EXPECT_EQ(it.world.transports, 0) << "the callback does not delay the closing";
    is_destroyed.count_down();
    is_over.wait();
}

Task<detail::Verdict> long_nap(detail::Engine& engine, detail::Call* call) {
    co_return co_await engine.sleep_until(engine.now() + 1h, call);
}

// Another thread may have taken over as driver, so the call's own thread sees at once that the call has
// finished.
TEST(Closing, a_call_that_is_cancelled_from_two_sides_is_not_touched_after_its_end) {
    struct Caller final : detail::Call, detail::TaskDone {
        explicit Caller(detail::Engine& its_engine) : engine{its_engine} {}
        void on_task_done() noexcept override {
            engine.cancel(*this);  // the second cancellation, at the last moment
            engine.finish(*this);
            cancelled = false;
        }
        detail::Engine& engine;
    };
    World world{3};
    detail::EngineEvents events;
    const detail::Context context{std::make_unique<ScriptedTransport>(world), detail::clock_of(world.clock),
                                  plain_options()};
    detail::Engine engine{context, events};
    Caller caller{engine};
    auto task = long_nap(engine, &caller);
    task.start(caller);
    engine.take_turn();
    engine.cancel(caller);
    engine.take_turn();
    ASSERT_TRUE(caller.is_finished);
    engine.take_turn();
    EXPECT_EQ(task.take(), detail::Verdict::cancelled);
    EXPECT_FALSE(caller.cancelled);
}

}  // namespace
}  // namespace redlock::test
