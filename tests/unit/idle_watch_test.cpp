// SPDX-License-Identifier: Apache-2.0
// When IdleWatch looks at the nodes, in virtual time.
#include "redlock/detail/client/idle_watch.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <optional>

#include "redlock/detail/client/locker.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

struct IdleLooks : testing::Test {
    IdleLooks() {
        static_cast<void>(engine.run(detail::ask_for_time(engine)));
        world[0]->times_asked = 0;
    }
    ~IdleLooks() override { engine.end_waits(); }

    [[nodiscard]] static Options watching() { return {.restart_quarantine = 30s, .watch_idle = true}; }

    void pass(std::chrono::milliseconds time) {
        for (const auto end = world.clock.now() + time; world.clock.now() < end; world.clock.advance(5ms)) {
            static_cast<void>(watch.run_due());
            engine.take_turn();
        }
    }

    World world{1};
    detail::Locker<> locker{std::make_unique<ScriptedTransport>(world), detail::clock_of(world.clock),
                            watching()};
    detail::Engine& engine = locker.engine();
    detail::IdleWatch<> watch{engine};
};

TEST_F(IdleLooks, R79_come_eight_times_a_minute_for_a_quarantine_of_30_s) {
    pass(10s);
    EXPECT_EQ(world[0]->times_asked, 0U);
    EXPECT_TRUE(watch.start());
    EXPECT_FALSE(watch.start());
    pass(61s);
    EXPECT_EQ(world[0]->times_asked, 8U);
    EXPECT_TRUE(world.handed().empty());
}

TEST_F(IdleLooks, R79_keep_to_the_watch_interval) {
    Options options = watching();
    options.watch_interval = 20s;
    EXPECT_EQ(detail::idle_interval(options), 20s);
    options.watch_interval = 0s;
    EXPECT_EQ(detail::idle_interval(options), std::nullopt);
}

TEST_F(IdleLooks, R79_reconnect_at_once_if_only_the_request_shows_the_restart) {
    ASSERT_TRUE(watch.start());
    static_cast<void>(watch.run_due());
    world.clock.advance(7500ms);
    world.backoff = 0ms;
    world.restart_empty(0);
    pass(100ms);
    EXPECT_TRUE(world[0]->is_connected);
}

}  // namespace
}  // namespace redlock::test
