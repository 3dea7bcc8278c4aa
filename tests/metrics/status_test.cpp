// SPDX-License-Identifier: Apache-2.0
// The gauges of PrometheusObserver on real nodes: they stay correct without events and after missed events.
#include <gtest/gtest.h>

#include <atomic>
#include <cmath>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "integration/fixture.hpp"
#include "integration/shifted_clocks.hpp"
#include "redlock/prometheus.hpp"
#include "support/places.hpp"

namespace redlock::test {
namespace {

using Steady = std::chrono::steady_clock;

double seconds_since(Steady::time_point then) {
    return std::chrono::duration<double>{Steady::now() - then}.count();
}

class Gauges : public testing::Test {
   protected:
    Gauges() { options_.observer = std::make_shared<PrometheusObserver>(registry_); }

    /// The value of the metric's only series, or NaN if it has none.
    [[nodiscard]] double gauge(const std::string& name) const {
        for (const auto& family : registry_->Collect()) {
            if (family.name == "redlock_" + name && family.metric.size() == 1)
                return family.metric[0].gauge.value;
        }
        return std::nan("");
    }
    [[nodiscard]] bool becomes(const std::string& name, double value, double tolerance = 0) const {
        return eventually(patience, [&] { return std::abs(gauge(name) - value) <= tolerance; });
    }
    [[nodiscard]] double age() const { return gauge("oldest_lock_age_seconds"); }

    std::shared_ptr<prometheus::Registry> registry_ = std::make_shared<prometheus::Registry>();
    Options options_ = patient();
};

TEST_F(Gauges, the_age_follows_the_oldest_lock_without_events) {
    Cluster cluster{1};
    Redlock locks = connect_to(cluster, options_);
    const auto began = Steady::now();
    auto first = locks.try_lock("first", 60s).value();
    ASSERT_TRUE(eventually(patience, [&] { return age() > 1.5; }));
    EXPECT_LE(age(), seconds_since(began));

    const auto second_began = Steady::now();
    auto second = locks.try_lock("second", 60s).value();
    const double before = age();
    ASSERT_TRUE(eventually(patience, [&] { return age() != before; }));
    EXPECT_GT(age(), before);

    ASSERT_TRUE(first.unlock());
    EXPECT_TRUE(eventually(patience, [&] { return age() > 0 && age() <= seconds_since(second_began); }));
    ASSERT_TRUE(second.unlock());
    EXPECT_TRUE(becomes("oldest_lock_age_seconds", 0));
}

TEST_F(Gauges, an_expired_lock_has_no_age) {
    Cluster cluster{1};
    Redlock locks = connect_to(cluster, options_);
    auto lock = locks.try_lock("name", 60s).value();
    ASSERT_TRUE(eventually(patience, [&] { return age() > 0; }));
    static_cast<void>(lock.extend(100ms));
    EXPECT_TRUE(becomes("oldest_lock_age_seconds", 0));
}

TEST_F(Gauges, a_quarantine_ends_without_events) {
    Cluster cluster{1, {.is_new = true}};
    options_.restart_quarantine = 3s;
    Redlock locks = connect_to(cluster, options_);
    EXPECT_FALSE(got(locks.lock("name", {.ttl = 1s, .wait_unreachable = 0s})));
    ASSERT_TRUE(becomes("node_quarantined", 1));
    EXPECT_TRUE(becomes("node_quarantined", 0));
    EXPECT_EQ(gauge("node_up"), 1);
    EXPECT_EQ(locks.nodes().at(0).state, NodeStatus::State::up);
}

TEST_F(Gauges, the_clock_offset_follows_the_node_until_it_is_down) {
    if (std::getenv("LD_PRELOAD") != nullptr) GTEST_SKIP() << "LD_PRELOAD is in use for something else";
    const Preload preload{clock_shim()};
    Cluster cluster{1};
    shift_clock(cluster[0], 90s);
    if (wall_us(cluster[0]) < LeaseClock::wall_us() + 45'000'000) {
        GTEST_SKIP() << "this server does not take its time from the C library";
    }
    Redlock locks = connect_to(cluster, options_);
    const auto offset_after_use = [&] {
        static_cast<void>(locks.try_lock("name", 1s));
        return gauge("node_clock_offset_seconds");
    };
    EXPECT_TRUE(eventually(patience, [&] { return std::abs(offset_after_use() - 90) < 0.1; }));
    shift_clock(cluster[0], -30s);
    EXPECT_TRUE(eventually(patience, [&] { return std::abs(offset_after_use() + 30) < 0.1; }));
    cluster[0].kill();
    EXPECT_TRUE(eventually(patience, [&] { return std::isnan(offset_after_use()); }));
}

TEST_F(Gauges, a_late_reply_is_not_a_clock_offset) {
    Cluster cluster{1};
    Redlock locks = connect_to(cluster, options_);
    const auto lock = locks.try_lock("held", 60s).value();
    ASSERT_TRUE(eventually(patience, [&] { return age() > 1; }));  // TIME is due again
    cluster[0].query({"CLIENT", "PAUSE", "600"});
    const auto slow = locks.try_lock("slow", 60s).value();
    const double before = age();
    // a full status update has followed
    ASSERT_TRUE(eventually(patience, [&] { return age() > before + 1.5; }));
    EXPECT_NEAR(gauge("node_clock_offset_seconds"), 0, 0.1);
}

TEST_F(Gauges, are_correct_after_missed_events) {
    struct Stalled : Observer {
        void on_attempt(const AttemptEvent& /*event*/) override {
            has_stalled = true;
            const std::lock_guard lock{gate};
        }
        void on_node_quarantined(const QuarantinedEvent& /*event*/) override { has_seen_quarantine = true; }
        [[nodiscard]] bool wants_status() const noexcept override { return true; }
        void on_status(const StatusEvent& event) override { metrics->on_status(event); }

        std::mutex gate;
        std::atomic<bool> has_stalled{false};
        std::atomic<bool> has_seen_quarantine{false};
        std::shared_ptr<Observer> metrics;
    };
    const auto stalled = std::make_shared<Stalled>();
    stalled->metrics = std::exchange(options_.observer, stalled);
    options_.restart_quarantine = 1h;
    Cluster cluster{1};
    cluster[0].kill();
    Redlock locks = connect_to(cluster, options_);
    {
        const std::lock_guard lock{stalled->gate};
        ASSERT_FALSE(got(locks.try_lock("name", 1s)));
        ASSERT_TRUE(eventually(patience, [&] { return stalled->has_stalled.load(); }));
        for (int i = 0; i < 5'000; ++i) ASSERT_FALSE(got(locks.try_lock("name", 1s)));  // two events each
        cluster[0].restart();
        ASSERT_TRUE(eventually(patience,
                               [&] { return locks.nodes().at(0).state == NodeStatus::State::quarantined; }));
        static_cast<void>(locks.nodes());  // the event follows the mark's second write
    }
    EXPECT_TRUE(becomes("node_quarantined", 1));
    EXPECT_EQ(gauge("node_up"), 0);
    EXPECT_FALSE(stalled->has_seen_quarantine);
}

}  // namespace
}  // namespace redlock::test
