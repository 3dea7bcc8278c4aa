// SPDX-License-Identifier: Apache-2.0
// Replays schedules that get into a rare situation. A change to the library changes the schedules, so each
// test asserts that its REDLOCK_MARK is still reached, or its excuse still used.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string_view>

#include "sim/race.hpp"
#include "sim/run.hpp"
#include "sim/story.hpp"

namespace redlock::sim {
namespace {

void replay(const Schedule& schedule, std::string_view mark) {
    const Outcome outcome = run(schedule);
    Totals totals;
    totals.add(schedule, outcome);
    ASSERT_FALSE(outcome.violation) << story_of(totals);
    if (!has_assertions) GTEST_SKIP() << "marks need REDLOCK_ASSERTIONS";
    EXPECT_TRUE(outcome.marks.contains(mark))
        << "this seed does not get into its situation any more. To find one that does, run\n"
        << "redlock_simulator " << schedule.arguments() << " --mark " << mark;
}

void replay(const Schedule& schedule, Excuse excuse) {
    const Totals totals = run_many(schedule, 1);
    ASSERT_FALSE(totals.failure) << story_of(totals);
    EXPECT_EQ(totals.uses_of(excuse), 1U)
        << "this seed does not get into its situation any more. A long run of "
           "redlock_simulator with its family prints the first that uses "
        << to_string(excuse);
}

// For an excuse that random schedules need too rarely: runs a plan that invites it, with one seed after
// another.
void replay_with_any_seed(Plan plan, Excuse excuse) {
    for (plan.seed = 1; plan.seed < 5000; ++plan.seed) {
        const Outcome outcome = run(plan);
        if (!outcome.excuses.contains(excuse)) continue;
        EXPECT_FALSE(outcome.violation) << "seed " << plan.seed;
        return;
    }
    FAIL() << "no seed uses " << to_string(excuse);
}

// For a mark that very few worlds lead to: runs one such world with many different delays.
void replay_with_any_seed(Plan plan, std::string_view mark) {
    bool has_reached_mark = false;
    for (int i = 0; i < 2000 && !has_reached_mark; ++i, ++plan.seed) {
        const Outcome outcome = run(plan);
        ASSERT_FALSE(outcome.violation) << i << ": " << outcome.violation->what;
        has_reached_mark = outcome.marks.contains(mark);
    }
    if (!has_assertions) GTEST_SKIP() << "marks need REDLOCK_ASSERTIONS";
    EXPECT_TRUE(has_reached_mark);
}

TEST(Replay, R44_a_node_that_flaps_does_not_fill_the_backlog_of_one_that_hangs) {
    replay({Family::clusters, 100'000}, "announcement_postponed");
}

// The connection stays open, and the seeds are not asked in time. Only the trace of the promotion shows it.
TEST(Replay, R25_a_master_that_loses_the_slot_in_a_failover_and_regains_it_is_quarantined) {
    replay({Family::clusters, 100'001}, "master_promoted_again");
}

TEST(Replay, R60_a_client_that_makes_only_short_calls_leaves_a_master_that_is_cut_off) {
    replay({Family::moving, 100'045}, "doubt_holds_requests");
}

// The seeds are slow to confirm the master. If the request waited for them, it would be dropped.
TEST(Replay, R25_a_waiter_leaves_its_queue_though_the_master_is_in_doubt) {
    const Totals totals = run_many({Family::moving, 1'378'980'457'335, Depth::streams}, 1);
    EXPECT_FALSE(totals.failure) << story_of(totals);
}

// A node refuses EVALSHA, and the script that reads is larger than the socket's buffer. No reply wakes the
// client.
TEST(Replay, a_request_that_exceeds_the_socket_buffer_is_sent_without_a_stall) {
    replay({Family::readers, 100'006, Depth::streams}, "socket_has_room_again");
}

// A node grants one of two resources with a value above its fencing token, but below that of the other.
TEST(Replay, R52_a_node_that_is_ahead_for_only_one_resource_is_repaired) {
    replay({Family::keeping, 664}, "ahead_for_one_resource");
}

// The client is still connected to a replaced master, and only the acquire's write reveals that.
TEST(Replay, R12_a_new_lock_reaches_a_node_whose_connection_its_acquire_has_ended) {
    replay({Family::keeping, 100'102, Depth::streams}, "new_lease_awaits_reconnect");
}

// The node is back, but the client is in its reconnect delay. The next restarts come before the watch's first
// question.
TEST(Replay, R65_a_new_lock_cuts_the_reconnect_delay_as_the_watch_does) {
    replay({Family::keeping, 2'473'573'474'699}, "new_lease_awaits_reconnect");
}

// The node lacks the script, so the acquire runs after a long extension. Its key would expire unnoticed.
TEST(Replay, R65_a_late_grant_does_not_make_up_for_an_extension) {
    replay({Family::keeping, 1'166'988'135'032}, "yes_after_a_later_no");
}

// If the quorum set the pace, the restarted node would fall behind, seem to hang, and be passed over.
TEST(Replay, R53_repairs_go_at_the_pace_of_the_node_that_gets_the_keys) {
    replay({Family::large, 1'656'521'778'287}, "quorum_outruns_restores");
}

// A node's clock jumps by two ttls, just after a bare quorum has granted a lock. No repair is that quick.
TEST(Replay, only_fencing_protects_a_new_lock_that_a_bare_quorum_forgets) {
    Plan plan = plan_of({Family::keeping, 3'551'097'918'775});
    constexpr milliseconds at{16};
    const std::int64_t two_ttls_us = 2 * plan.ttl / std::chrono::microseconds{1};
    plan.crowd = 0;
    plan.faults = {{.kind = Fault::Kind::clock_forward, .at = at, .node = 1, .amount = two_ttls_us}};
    plan.outages = {{at, 3 * plan.ttl, 4 * plan.ttl}};
    replay_with_any_seed(plan, Excuse::new_lock_forgotten);
}

// The name has many addresses for one server, whose slow disk lets every login time out.
TEST(Replay, R82_a_visit_to_a_slow_server_ends_no_connection) {
    replay({Family::keeping, 101'607, Depth::streams}, "visit_to_slow_server");
}

// The retry delays are longer than the quarantine, and each wait ends in a new pause.
TEST(Replay, R81_a_call_waits_for_only_one_arrival) {
    replay({Family::readers, 617'605'951'861}, "arrived_again");
}

// Two of five nodes have restarted, and they and a third answer later than the patience.
TEST(Replay, R80_a_reclaim_on_slow_nodes_leaves_the_renewal_open) {
    replay({Family::keeping, 1'777'045'301'217}, "reclaim_left_open");
}

// The name has many addresses for one server, which has too many clients.
TEST(Replay, R82_a_visit_that_fails_gives_its_own_reason) {
    replay({Family::clusters, 132'450'692'357, Depth::streams}, "name_moved");
}

// Three of five nodes forget a new lock. Its holder must unlock it, because the other two still have its key.
TEST(Replay, R12_a_holder_unlocks_a_lock_that_it_has_lost) {
    if (!has_assertions) GTEST_SKIP() << "marks need REDLOCK_ASSERTIONS";
    Plan plan = plan_of({Family::keeping, 1'349'221'830'174});
    constexpr milliseconds at{8};
    plan.crowd = 0;
    plan.faults.clear();
    for (const std::uint32_t node : {0U, 1U, 2U})
        plan.faults.push_back({.kind = Fault::Kind::crash_lose, .at = at, .lasts = at, .node = node});
    plan.outages = {{at, 2 * at, 2 * plan.ttl}};
    for (plan.seed = 1; plan.seed < 100; ++plan.seed) {
        const Outcome outcome = run(plan, /*with_timeline=*/true);
        if (!outcome.marks.contains("holder_unlocks_lost_lock")) continue;
        EXPECT_FALSE(outcome.violation) << "seed " << plan.seed;
        EXPECT_THAT(outcome.timeline, ::testing::ContainsRegex("released [^ ]+: lost"));
        return;
    }
    FAIL() << "no seed loses a lock";
}

// A token was adopted twice, and a node restarts with its data. The counter in the way is the later
// adopter's.
TEST(Replay, R80_a_reclaim_does_not_overtake_a_later_adopter) {
    replay({Family::plain, 4152}, Excuse::adopted_twice);
}

// A token was adopted twice, and the later adopter shortens its lock. Then the node begins a pause.
TEST(Replay, R75_an_adopter_does_not_shorten_the_keys_of_another) {
    replay({Family::readers, 1'704'538'186'216}, Excuse::adopted_twice);
}

// The later adopter's lease expires, so its detach() releases the keys.
TEST(Replay, R80_a_failed_hand_over_of_a_later_adopter_is_a_release) {
    replay({Family::native, 3'572'528'020'952}, Excuse::adopted_twice);
}

// The lease ends during a reclaim, and the last noes come after the verdict of its round.
TEST(Replay, R11_late_noes_end_a_lease_that_expires_during_a_reclaim) {
    const Totals totals = run_many({Family::moving, 4'067'004'487'216, Depth::streams}, 1);
    EXPECT_FALSE(totals.failure) << story_of(totals);
}

// A node evicts a held key, and its restart resets the count of evictions. Only the run ID shows the loss.
TEST(Replay, R43_a_restart_does_not_hide_an_eviction) {
    const Schedule schedule{Family::plain, 1'970'171'005'950, Depth::streams};
    const Plan plan = plan_of(schedule);
    ASSERT_TRUE(plan.has(Fault::Kind::evict) && plan.has(Fault::Kind::crash_keep));
    const Totals totals = run_many(schedule, 1);
    EXPECT_FALSE(totals.failure) << story_of(totals);
}

// A call meets a pause while the votes on the client's first attempt are still on their way.
TEST(Replay, R81_a_client_is_new_until_a_quorum_has_voted) {
    const Totals totals = run_many({Family::readers, 430'062'870'401, Depth::streams}, 1);
    EXPECT_FALSE(totals.failure) << story_of(totals);
}

// A node evicts a reading but not its set. The reader comes back alone, so its release skips the set.
TEST(Replay, the_set_of_an_evicted_reading_stays_until_it_expires) {
    replay({Family::readers, 3'757'800'559'265}, Excuse::evicted_reading);
}

// A slow node refuses one witness. The renewal needs its yes, although it was not in the last quorum.
TEST(Replay, R83_a_newcomer_counts_again_after_a_passing_error) {
    const Totals totals = run_many({Family::keeping, 4'130'832'358'558}, 1);
    EXPECT_FALSE(totals.failure) << story_of(totals);
}

// An attempt that has waited for a far arbiter must not make a near node seem to hang.
TEST(Replay, R54_a_request_is_as_old_as_its_sending) {
    replay({Family::granting, 100'009}, "request_younger_than_round");
}

// Two waiters each find the key of the other's failed attempt when they enlist.
TEST(Replay, R51_waiters_that_have_split_a_permit_soon_check_again) {
    replay({Family::granting, 100'009}, "waiter_finds_split_permit");
}

// The node that decides the race logs in during a round of the tie-break.
TEST(Replay, R39_a_tie_break_has_time_for_a_far_node_that_logs_in_late) {
    replay({Family::granting, 100'562}, "tie_break_gains_time");
}

// By chance alone, the two would choose the same permit until their waits are over.
TEST(Replay, R51_contenders_that_have_split_a_permit_part) {
    replay({Family::granting, 9'185'256}, "contenders_part");
}

// The call meets a rival twice, and its third permit is granted just after five round trips.
TEST(Replay, R51_a_short_wait_has_time_for_a_third_permit) {
    replay({Family::granting, 13'614'004}, "late_permit_of_last_attempt");
}

// The writer that denied the first reader has left.
TEST(Replay, R56_a_reader_with_a_short_wait_asks_although_another_has_failed) {
    replay({Family::granting, 13'051'221}, "short_reader_after_failure");
}

// The call has been queued since before the far nodes logged in.
TEST(Replay, R55_far_nodes_do_not_seem_silent_to_an_early_waiter) {
    replay_with_any_seed(plan_of({Family::granting, 13'862'702}), "budget_older_than_far_login");
}

TEST(Replay, a_writer_that_is_back_in_line_after_decide_passes_its_notice_on) {
    replay({Family::fairness, 100'403}, "notice_for_waiter_in_line");
}

TEST(Replay, a_first_attempt_under_decide_stops_chasing_a_busy_permit) {
    replay({Family::fairness, 64'486}, "waiter_is_outpaced");
}

TEST(Replay, the_request_of_a_reader_that_detaches_is_no_repair) {
    replay({Family::keeping, 103'942}, "detach_beside_closed_node");
}

// One client is ten times as far from a node as the others, and there is no node to spare.
TEST(Replay, a_race_may_stay_undecided_if_the_patience_is_too_short_for_the_farthest_contender) {
    Plan race = race_after(plan_of({Family::granting, 13'689'860}));
    race.options.quorum_timeout = race.options.node_timeout;
    replay_with_any_seed(race, Excuse::far_contender);
}

}  // namespace
}  // namespace redlock::sim
