// SPDX-License-Identifier: Apache-2.0
// When a connection doubts that its host name still leads to its server (R82), with a scripted resolver.
#include "redlock/detail/transport/name_watch.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/detail/transport/resolver.hpp"

namespace redlock::test {
namespace {

using namespace std::chrono_literals;

struct ScriptedResolver {
    struct WakeUp {};
    struct Lookup {
        [[nodiscard]] const detail::LookupOutcome* outcome() const { return found ? &*found : nullptr; }
        static void wake_when_done(const std::shared_ptr<WakeUp>& /*wake_up*/) {}
        std::optional<detail::LookupOutcome> found;
    };
    using LookupPtr = std::shared_ptr<Lookup>;

    LookupPtr look_up(const std::string& /*host*/) {
        return lookups.emplace_back(std::make_shared<Lookup>());
    }

    std::vector<LookupPtr> lookups;
};

struct WatchedName : testing::Test {
    WatchedName() { watch.on_connected("old", now); }

    void use_for(std::chrono::milliseconds time) {
        for (const auto end = now + time; now < end;) watch.on_use(now += 100ms);
    }
    void use_after_idling() { watch.on_use(now += 1min); }

    void answer(std::vector<std::string> addresses) {
        resolver.lookups.back()->found = {std::move(addresses)};
        watch.take_answer();
    }

    // Returns true if the name seems to have moved after the next lookup of a busy connection.
    [[nodiscard]] bool moves_by(std::vector<std::string> addresses) {
        use_for(2s);
        answer(std::move(addresses));
        return watch.seems_moved();
    }

    ScriptedResolver resolver;
    detail::SteadyTime now{1h};
    detail::NameWatch<ScriptedResolver> watch{resolver, "redis", 30s, nullptr};
};

TEST_F(WatchedName, R82_is_looked_up_every_two_seconds_and_once_at_a_time) {
    use_for(1900ms);
    EXPECT_TRUE(resolver.lookups.empty());
    use_for(10s);
    EXPECT_EQ(resolver.lookups.size(), 1U);
    answer({"old"});
    use_for(100ms);
    EXPECT_EQ(resolver.lookups.size(), 2U);
}

TEST_F(WatchedName, R82_is_looked_up_more_often_for_a_short_quarantine) {
    detail::NameWatch<ScriptedResolver> brisk{resolver, "redis", 1s, nullptr};
    brisk.on_connected("old", now);
    brisk.on_use(now + 200ms);
    EXPECT_EQ(resolver.lookups.size(), 1U);
}

TEST_F(WatchedName, R82_seems_moved_only_if_an_answer_lacks_the_address) {
    EXPECT_FALSE(moves_by({"new", "old"}));
    EXPECT_FALSE(moves_by({})) << "a failed lookup changes nothing";
    EXPECT_TRUE(moves_by({"new"}));
    EXPECT_FALSE(watch.holds_requests(now)) << "a busy connection goes on during the visit";
    watch.on_connected("new", now);
    EXPECT_FALSE(watch.seems_moved());
    EXPECT_TRUE(moves_by({"old"}));
}

TEST_F(WatchedName, R82_remembers_the_other_addresses_of_its_server) {
    ASSERT_TRUE(moves_by({"other"}));
    watch.on_same_server("other");
    EXPECT_FALSE(watch.seems_moved());
    EXPECT_FALSE(moves_by({"old"}));
    EXPECT_FALSE(moves_by({"other"}));
}

TEST_F(WatchedName, R82_holds_requests_after_an_idle_time_for_up_to_100_ms) {
    use_after_idling();
    EXPECT_TRUE(watch.holds_requests(now + 99ms));
    EXPECT_FALSE(watch.holds_requests(now + 100ms));
    EXPECT_EQ(watch.hold_ends(), now + 100ms);
    answer({"old"});
    EXPECT_FALSE(watch.holds_requests(now));
}

TEST_F(WatchedName, R82_holds_requests_until_the_visit_ends_if_it_has_moved_in_an_idle_time) {
    use_after_idling();
    answer({"new"});
    EXPECT_TRUE(watch.holds_requests(now + 1s));
    EXPECT_TRUE(watch.on_no_server());
}

TEST_F(WatchedName, R82_a_busy_connection_ends_after_two_failed_visits_in_a_row) {
    ASSERT_TRUE(moves_by({"down"}));
    EXPECT_FALSE(watch.on_no_server());
    ASSERT_FALSE(moves_by({"old"}));
    ASSERT_TRUE(moves_by({"down"}));
    EXPECT_FALSE(watch.on_no_server());
    ASSERT_FALSE(moves_by({}));
    ASSERT_TRUE(moves_by({"down"}));
    EXPECT_TRUE(watch.on_no_server());
}

}  // namespace
}  // namespace redlock::test
