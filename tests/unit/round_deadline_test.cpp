// SPDX-License-Identifier: Apache-2.0
// The table of when a round ends (R54, R67), and the growing delays.
#include "redlock/detail/nodes/round_deadline.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <vector>

#include "redlock/detail/base/growing_delay.hpp"

namespace redlock::detail {
namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;

constexpr TimePoint at(milliseconds time) { return {1h + time, 1h + time}; }

// Unless a row changes it, the round starts at 0 with a limit of 1 s, and its three nodes are 1 ms away.
struct Input {
    RoundTiming round{{round_kinds::acquire, at(0ms), at(1s), Patience{}}};
    RoundProgress progress{at(0ms), PerNode<NodeProgress>(3, NodeProgress{}), 1ms, 1ms};
    Options options;

    void move_away(milliseconds quorum, milliseconds farthest) {
        progress.to_quorum = quorum;
        progress.to_farthest = farthest;
    }
    void lose_connection() {
        round.repeat_until = at(3s);
        progress.nodes[0].lost_connection = true;
    }
    void be_silent(milliseconds time) { progress.nodes[0].silence = progress.nodes[1].silence = time; }
};

struct Row {
    const char* situation;
    milliseconds deadline;
    std::function<void(Input&)> change;
};

TEST(RoundDeadline, R54_follows_the_table) {
    // clang-format off
    const std::vector<Row> table{
        {"near nodes", 1s, [](Input&) {}},
        {"a later limit", 1s, [](Input& in) { in.round.limit = at(5s); }},
        {"no patience", 5s, [](Input& in) { in.round.limit = at(5s); in.round.patience.reset(); }},
        {"an earlier limit", 20ms, [](Input& in) { in.round.limit = at(20ms); }},
        {"a quorum_timeout", 300ms, [](Input& in) { in.options.quorum_timeout = 300ms; }},
        {"a short ttl", 200ms, [](Input& in) { in.round.patience = {2s}; }},
        {"far nodes", 1s, [](Input& in) { in.move_away(20ms, 20ms); }},
        {"a node fails", 1s, [](Input& in) { in.progress.nodes[0].vote = Vote::refused; }},
        {"a node is down", 1s, [](Input& in) { in.progress.nodes[0].is_up = false; }},
        {"a node hangs", 1s, [](Input& in) { in.progress.nodes[0].silence = 1s; }},
        {"one is down, and one hangs", 50ms, [](Input& in) { in.progress.nodes[0].is_up = false; in.progress.nodes[1].silence = 1s; }},
        {"one fails, and one hangs", 50ms, [](Input& in) { in.progress.nodes[0].vote = Vote::refused; in.progress.nodes[1].silence = 1s; }},
        {"a stall", 1s, [](Input& in) { in.be_silent(999ms); }},
        {"an outage", 50ms, [](Input& in) { in.be_silent(1s); }},
        {"an outage of far nodes", 80ms, [](Input& in) { in.move_away(40ms, 40ms); in.be_silent(1s); }},
        {"a commit, or an arbiter", 1s, [](Input& in) { in.be_silent(1s); in.round.allowance = Allowance::whole; }},
        {"a quorum is connecting", 1500ms, [](Input& in) { in.round.allowance = Allowance::connections; in.options.connect_timeout = 500ms; }},
        {"a quorum has answered", 50ms, [](Input& in) { in.round.quorum_took = 1ms; }},
        {"the same, beside a far node", 360ms, [](Input& in) { in.move_away(1ms, 30ms); in.round.quorum_took = 1ms; }},
        {"the same, after a stall", 480ms, [](Input& in) { in.round.quorum_took = 40ms; }},
        {"the same, up to the limit", 1s, [](Input& in) { in.round.quorum_took = 400ms; }},
        {"a new attempt is quicker", 50ms, [](Input& in) { in.progress.may_start_over = true; }},
        {"a repeat, before the deadline", 1s, [](Input& in) { in.lose_connection(); }},
        {"a repeat, at the deadline", 3s, [](Input& in) { in.lose_connection(); in.progress.now = at(1s); }},
        {"a repeat has failed", 1s, [](Input& in) { in.lose_connection(); in.progress.nodes[0].vote = Vote::unreachable; in.progress.now = at(1s); }},
        {"a repeat completes a quorum", 3s, [](Input& in) { in.lose_connection(); in.round.quorum_took = 1200ms; }},
        {"no repeat, at the deadline", 1s, [](Input& in) { in.progress.now = at(1s); }},
        {"our own pause", 3s, [](Input& in) { in.round.held_up = 2s; in.round.written_at = at(2s); }},
        {"our pause before a commit", 1550ms, [](Input& in) { in.round.allowance = Allowance::whole; in.round.written_at = at(1500ms); }},
        {"a brief pause before a commit", 1020ms, [](Input& in) { in.round.allowance = Allowance::whole; in.round.written_at = at(1010ms); }},
    };
    // clang-format on
    for (const Row& row : table) {
        Input input;
        row.change(input);
        EXPECT_EQ((deadline_of(input.round, input.progress, input.options) - at(0ms)) / 1ms,
                  row.deadline.count())
            << row.situation;
    }
}

TEST(GrowingDelay, grows_by_its_factor_up_to_its_limit) {
    EXPECT_EQ((GrowingDelay{10ms, 1s}.after(0)), 10ms);
    EXPECT_EQ((GrowingDelay{10ms, 1s}.after(3)), 80ms);
    EXPECT_EQ((GrowingDelay{10ms, 1s, 1.5}.after(2)), 22'500us);
    EXPECT_EQ((GrowingDelay{10ms, 1s}.after(1000)), 1s);
    EXPECT_EQ((GrowingDelay{10ms, 1ms}.after(0)), 1ms);
    EXPECT_EQ(GrowingDelay{10ms}.after(1000), std::chrono::nanoseconds::max());
}

TEST(FlapDamper, counts_failures_until_a_calm_time_has_passed) {
    FlapDamper damper{1s};
    for (const milliseconds time : {0ms, 900ms, 1800ms}) {
        damper.on_failure(at(time));
        damper.steady_from(at(time));
    }
    EXPECT_EQ(damper.flaps(at(2799ms)), 2U);
    EXPECT_EQ(damper.flaps(at(2800ms)), 0U);
    damper.on_failure(at(2800ms));
    damper.steady_from(at(2800ms));
    EXPECT_EQ(damper.flaps(at(2800ms)), 0U);
}

}  // namespace
}  // namespace redlock::detail
