// SPDX-License-Identifier: Apache-2.0
// The default log sums up failed calls.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "integration/fixture.hpp"
#include "redlock/production.hpp"
#include "support/standard_error.hpp"

namespace redlock::test {
namespace {

struct RecommendedLog : testing::Test {
    void fail(int count, Vote vote, const std::string& detail, errc code = errc::unreachable) const {
        for (int i = 0; i < count; ++i) {
            NotAcquiredEvent event;
            event.at = now;
            const std::string number = std::to_string(i);
            event.failure = Failure{code, "'name" + number + "'", {{"redis://a", vote, detail + number}}};
            log->on_not_acquired(event);
        }
    }

    void pass(std::chrono::seconds time) {
        StatusEvent status;
        status.at = now += time;
        log->on_status(status);
    }

    StandardError written;
    std::shared_ptr<Observer> log = production_options().observer;
    std::chrono::steady_clock::time_point now = std::chrono::steady_clock::now();
};

TEST_F(RecommendedLog, writes_the_first_failure_at_once_and_the_others_as_one_line_per_period) {
    ASSERT_TRUE(log->wants_status());
    fail(1000, Vote::quarantined, "for ");
    pass(9s);
    EXPECT_THAT(written.lines(), testing::ElementsAre(testing::HasSubstr("'name0'")));
    pass(1s);
    fail(1, Vote::quarantined, "for ");
    pass(10s);
    EXPECT_THAT(written.lines(" more "),
                testing::ElementsAre("redlock: error: failed to lock 999 more times within 10.0 s: "
                                     "unreachable, most recently [redis://a quarantined (for 999)]",
                                     testing::HasSubstr("1 more time within 10.0 s")));
    pass(10s);
    fail(1, Vote::quarantined, "for ");
    EXPECT_THAT(written.lines("'name0'"), testing::SizeIs(2));
}

TEST_F(RecommendedLog, writes_each_new_cause_at_once) {
    fail(9, Vote::unreachable, "Connection refused");
    fail(9, Vote::refused, "OOM");
    fail(9, Vote::refused, "NOPERM no access to 'a");
    fail(9, Vote::refused, "NOPERM no access to 'b");
    fail(9, Vote::granted, "", errc::too_slow);
    fail(9, Vote::denied, "", errc::contended);
    EXPECT_THAT(written.lines(), testing::SizeIs(4));
    log->on_closed({});
    EXPECT_THAT(written.lines(" 8 more times"), testing::SizeIs(3));
    EXPECT_THAT(written.lines(" 17 more times"), testing::SizeIs(1));
}

TEST_F(RecommendedLog, stays_short_if_no_two_errors_are_alike) {
    for (std::size_t length = 1; length <= 300; ++length) fail(1, Vote::refused, std::string(length, 'x'));
    EXPECT_LT(written.lines().size(), 40U);
}

TEST_F(RecommendedLog, sums_up_extensions_releases_and_late_renewals_but_no_loss) {
    const std::vector<NodeReport> down{{"redis://a", Vote::unreachable, "Connection refused"}};
    ExtendedEvent extended;
    extended.nodes = down;
    ReleasedEvent released;
    released.nodes = down;
    released.failure = errc::unknown;
    for (int i = 0; i < 50; ++i) {
        for (const errc code : {errc::unknown, errc::lost}) {
            extended.failure = code;
            log->on_extended(extended);
        }
        log->on_released(released);
        log->on_renewal_late({});
        log->on_lost({});
    }
    log->on_closed({});
    EXPECT_THAT(written.lines("error: lost"), testing::SizeIs(50));
    EXPECT_THAT(written.lines("failed: lost"), testing::SizeIs(50));
    EXPECT_THAT(written.lines(" 49 more times"), testing::SizeIs(3));
    EXPECT_THAT(written.lines(), testing::SizeIs(106));
}

TEST_F(RecommendedLog, writes_the_sum_before_the_recovery_and_the_next_outage_at_once) {
    fail(3, Vote::unreachable, "Connection refused");
    NodeHealthEvent recovery;
    recovery.before = NodeHealthEvent::State::down;
    log->on_node_health(recovery);
    fail(1, Vote::unreachable, "Connection refused");
    EXPECT_THAT(written.lines(),
                testing::ElementsAre(testing::HasSubstr("'name0'"), testing::HasSubstr("2 more times"),
                                     testing::HasSubstr("is up again"), testing::HasSubstr("'name0'")));
}

TEST_F(RecommendedLog, of_a_forked_child_counts_only_its_own_failures) {
    fail(5, Vote::unreachable, "Connection refused");
    const pid_t child = ::fork();
    if (child == 0) {
        fail(2, Vote::unreachable, "Connection refused");
        log->on_closed({});
        ::_exit(0);
    }
    ASSERT_EQ(::waitpid(child, nullptr, 0), child);
    EXPECT_THAT(written.lines("'name0'"), testing::SizeIs(2));
    EXPECT_THAT(written.lines(" more "), testing::ElementsAre(testing::HasSubstr(" 1 more time ")));
}

TEST_F(RecommendedLog, counts_each_call_of_a_real_quarantine_while_log_to_writes_them_all) {
    const RedisServer server{{.is_new = true}};
    Settings settings = Settings::from({{"host", server.socket_path()}, {"quarantine", "10m"}});
    const auto errors = std::make_shared<int>(0);
    settings.options.node_timeout = settings.options.connect_timeout = patience;
    settings.options.observer = combine_observers(
        {settings.options.observer, log_to([errors](Level, std::string_view) { ++*errors; }, Level::error)});
    {
        Redlock locks{settings};
        for (int call = 0; call < 2000; ++call)
            ASSERT_FALSE(got(locks.try_lock("orders/" + std::to_string(call), 10s)));
    }
    EXPECT_EQ(*errors, 2000);
    int counted = 1;
    for (const std::string& line : written.lines(" more time"))
        counted += std::stoi(line.substr(line.find("lock ") + 5));
    EXPECT_EQ(counted, 2000);
    EXPECT_LT(written.lines().size(), 10U);
}

}  // namespace
}  // namespace redlock::test
