// SPDX-License-Identifier: Apache-2.0
// Tables for what a process leaves to others: head starts, spared permits (R74) and gaps (R40).
#include "redlock/detail/waiting/fairness.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/lock/pools.hpp"

namespace redlock::detail::fairness_test {
namespace {

using namespace std::chrono_literals;
using Ms = std::chrono::milliseconds;

TimePoint at(Ms time) { return TimePoint{} + time; }

HeadStart reply(std::optional<Rivals> rivals, std::size_t permit = 0, Ms time = 0ms) {
    return {permit, {}, at(time), at(time), rivals};
}

// Each letter is an event:
//   r, l, u     a release: plain, of a long lease, with no reply due
//   0, N        its reply, which names nobody, or a rival
//   B           its reply, which names both a rival and a local waiter
//   s, n        the nodes show that the rival was served, or send a notice
//   .           two seconds pass
struct Played {
    explicit Played(std::string_view events) {
        for (const char event : events) play(event);
    }
    void play(char event) {
        switch (event) {
            case '0': return answer(std::nullopt);
            case 'N': return answer(Rivals{100ms, 1, false});
            case 'B': return answer(Rivals{100ms, 1, false, true});
            case 's':
            case 'n': return fairness.on_rival_served(0, event == 'n' ? this : nullptr);
            case '.': now += 2s; return;
            default: break;
        }
        const HeadStart until_reply{0, {}, at(now), at(event == 'u' ? now : now + 50ms)};
        held_back += fairness.on_release(until_reply, event == 'l') ? '+' : '-';
    }
    void answer(std::optional<Rivals> rivals) {
        EXPECT_EQ(fairness.on_reply(reply(rivals, 0, now)), held_back.ends_with('+'));
    }

    Fairness fairness;
    Ms now{0};
    std::string held_back;  // for each release
};

TEST(Fairness, R74_events_open_and_end_head_starts) {
    const struct {
        const char* events;
        const char* held_back;
        std::size_t open;
        const char* why;
    } rows[] = {
        {"r0r0r0", "---", 0, "no rivals, no delay"},
        {"l", "+", 1, "a long lease awaits the reply"},
        {"l0r", "+-", 0, "the reply ends that"},
        {"lsn", "+", 1, "and only the reply does"},
        {"rN", "-", 1, "a notified rival has a head start"},
        {"rNs", "-", 0, "until it is served"},
        {"rNn", "-", 0, "or a notice comes back"},
        {"rNsrNsrN", "-++", 1, "every release yields"},
        {"rNsr0r0r0r0r0r0r0r0r0r0r0r0r0r0r0r0r", "-++++++++++++++++-", 0, "until 16 notify nobody"},
        {"rNsu", "--", 0, "there is no reply to await"},
        {"rNr0r0", "-++", 1, "an overtaken rival keeps its head start"},
        {"rNr0n", "-+", 1, "a notice may then come from the local release"},
        {"rBn", "-", 1, "so it may if that release notified a local waiter too"},
        {"rNr0s", "-+", 0, "but other proof counts"},
        {"rN.r0r0", "-++", 0, "a frozen rival counts once"},
    };
    for (const auto& row : rows) {
        SCOPED_TRACE(std::string{row.events} + ": " + row.why);
        const Played played{row.events};
        EXPECT_EQ(played.held_back, row.held_back);
        EXPECT_EQ(played.fairness.head_starts().size(), row.open);
    }
}

TEST(Fairness, R74_a_rival_gets_what_it_asks_for_up_to_a_second) {
    for (const auto& [asked, length] : {std::pair<Ms, Ms>{30ms, 30ms}, {1h, 1s}}) {
        Fairness fairness;
        fairness.on_reply(reply(Rivals{asked, 1}, 0, 7ms));
        EXPECT_EQ(fairness.head_starts()[0].ends, at(7ms + length));
    }
}

TEST(Fairness, R74_there_is_one_head_start_for_each_permit_and_each_rival) {
    const struct {
        std::size_t permit;
        std::int64_t since_us;
        bool first_stays;
    } rows[] = {{0, 1, false}, {0, 2, false}, {1, 1, false}, {1, 2, true}};
    for (const auto& row : rows) {
        SCOPED_TRACE(&row - rows);
        Fairness fairness;
        fairness.on_reply(reply(Rivals{100ms, 1}));
        fairness.on_reply(reply(Rivals{200ms, row.since_us}, row.permit));
        EXPECT_EQ(first_end_of(fairness.head_starts()), at(row.first_stays ? 100ms : 200ms));
        fairness.on_rival_served(row.permit);
        EXPECT_EQ(covers(fairness.head_starts(), 0), row.first_stays);
    }
}

TEST(Fairness, R74_a_local_grant_does_not_count_as_a_rise_of_the_counter) {
    Fairness fairness;
    fairness.on_reply({0, 7, at(0ms), at(0ms), Rivals{100ms, 1}});
    fairness.on_release({0, 8, at(1ms), at(1ms)}, false);
    fairness.on_release({1, 9, at(2ms), at(2ms)}, false);
    EXPECT_EQ(fairness.head_starts()[0].counter, 8);
}

// The head start lasts from 0 to 400 ms.
TEST(Fairness, R74_a_waiter_yields_for_half_of_its_time_at_most) {
    const struct {
        Ms began, wait;
        bool is_overloaded;
        Ms ends;
    } rows[] = {{0ms, 1h, false, 400ms},      {0ms, 200ms, false, 100ms},   {100ms, 200ms, false, 200ms},
                {-180ms, 200ms, false, 10ms}, {-180ms, 200ms, true, 100ms}, {0ms, 1h, true, 400ms}};
    for (const auto& row : rows) {
        SCOPED_TRACE(&row - rows);
        Fairness fairness;
        fairness.on_reply(reply(Rivals{400ms, 1}));
        const HeadStart given = fairness.head_starts()[0];
        const TimeBudget budget{at(row.began), row.wait, 0ms};
        EXPECT_EQ(Fairness::end_for(given, budget, row.is_overloaded), at(row.ends));
        for (const Ms now : {row.ends - 1ms, row.ends}) {
            fairness.drop_ended(budget, row.is_overloaded, at(now));
            EXPECT_EQ(fairness.head_starts().empty(), now == row.ends);
        }
    }
}

TEST(Fairness, R74_a_reader_does_not_yield_to_readers) {
    const struct {
        std::optional<Rivals> rivals;
        bool binds_reader = false;
    } rows[] = {{std::nullopt, true}, {Rivals{1s, 1, false}, true}, {Rivals{1s, 1, true}, false}};
    for (const auto& row : rows) {
        const HeadStart given{0, {}, at(0ms), at(1s), row.rivals};
        EXPECT_EQ(Fairness::concerns(given, true), row.binds_reader) << &row - rows;
        EXPECT_TRUE(Fairness::concerns(given, false)) << &row - rows;
    }
}

TEST(Fairness, R74_rivals_limit_passing_on) {
    const struct {
        const char* events;
        std::size_t passes, waiters;
        bool may;
    } rows[] = {{"r0", 9999, 1, true}, {"rN", 0, 1, false},  {"rN.", 0, 1, true},   {"rNs", 15, 1, true},
                {"rNs", 16, 1, false}, {"rNs", 47, 3, true}, {"rNs", 48, 3, false}, {"rNsr0", 9999, 1, true}};
    for (const auto& row : rows) {
        const Played played{row.events};
        EXPECT_EQ(played.fairness.may_pass_on(row.passes, row.waiters, at(played.now)), row.may)
            << &row - rows;
    }
}

TEST(Gaps, R40_a_gap_is_due_after_a_streak) {
    const struct {
        double share;
        std::chrono::microseconds held;
        std::size_t permits;
        bool was_passed_on;
        int releases, streaks;
        std::chrono::microseconds due;
    } rows[] = {
        {0.5, 1ms, 0, false, 15, 0, 0ms},    {0.5, 1ms, 0, false, 16, 1, 16ms},
        {0.2, 1ms, 0, false, 16, 1, 4ms},    {0.0, 1ms, 0, false, 16, 1, 0ms},
        {0.5, 9ms, 0, true, 1, 1, 9ms},       // passing on is a streak
        {0.5, 9ms, 0, true, 2, 2, 9ms},       // a gap that nobody took is not saved up
        {0.5, 1h, 0, true, 1, 1, 50ms},       // the longest gap
        {0.5, 400us, 0, true, 2, 2, 0ms},     // too short for a timer
        {0.5, 400us, 0, true, 3, 3, 1200us},  // until they add up
        {0.5, 1ms, 4, false, 16, 1, 4ms},     // a permit counts for its part of the pool
        {0.5, 2ms, 40, false, 39, 0, 0ms},    // a large pool has longer streaks
        {0.5, 2ms, 40, false, 40, 1, 2ms},
    };
    for (const auto& row : rows) {
        SCOPED_TRACE(&row - rows);
        Options options;
        options.poll_share = row.share;
        Gaps gaps;
        int streaks = 0;
        for (int i = 0; i < row.releases; ++i)
            streaks += gaps.on_release(row.held, row.permits, row.was_passed_on, options) ? 1 : 0;
        EXPECT_EQ(streaks, row.streaks);
        EXPECT_EQ(std::chrono::round<std::chrono::microseconds>(gaps.take()), row.due);
        EXPECT_EQ(gaps.due(), 0ms);
    }
}

class SparedPermits : public testing::Test {
   public:
    SparedPermits() { spec.permits = 3; }

    LockSpec spec{{"gpu"}};
    Pools pools;
};

TEST_F(SparedPermits, R74_are_exactly_those_of_the_last_head_starts) {
    const struct {
        HeadStarts before, after;
        std::vector<std::size_t> unspared;
        std::size_t free;
    } rows[] = {
        {{}, {}, {0, 1, 2}, 3},
        {{}, {reply({}, 1)}, {0, 2}, 2},
        {{}, {reply(Rivals{}, 1), reply({}, 1)}, {0, 2}, 2},
        {{reply({}, 0), reply({}, 2)}, {reply({}, 1)}, {0, 2}, 2},
        {{reply({}, 2)}, {}, {0, 1, 2}, 3},
        {{reply(Rivals{}, 2)}, {}, {0, 1, 2}, 2},  // the rival probably holds it
    };
    for (const auto& row : rows) {
        SCOPED_TRACE(&row - rows);
        const Pools::Visit visit{pools, spec};
        pools.spare(spec, row.before);
        pools.spare(spec, row.after);
        std::vector<std::size_t> permits{0, 1, 2};
        pools.drop_spared(spec, permits);
        EXPECT_EQ(permits, row.unspared);
        EXPECT_EQ(pools.free_count(spec), row.free);
        pools.note_vacancies(spec, {});
        EXPECT_EQ(pools.free_count(spec), row.unspared.size());
    }
}

TEST_F(SparedPermits, R74_are_not_chosen_even_if_named_or_if_the_others_are_taken) {
    const Pools::Visit visit{pools, spec};
    pools.spare(spec, HeadStarts{reply({}, 0), reply(Rivals{}, 2)});
    for (const double fraction : {0.5, 0.0, 0.99}) {
        ASSERT_EQ(pools.choose(spec, 0, fraction).permit, 1U) << fraction;
        pools.give_back(spec, 1, /*is_taken=*/true);
    }
}

TEST_F(SparedPermits, are_not_kept_for_a_pool_that_nobody_uses) {
    pools.spare(spec, HeadStarts{reply(Rivals{}, 1)});
    EXPECT_EQ(pools.free_count(spec), 3U);
}

}  // namespace
}  // namespace redlock::detail::fairness_test
