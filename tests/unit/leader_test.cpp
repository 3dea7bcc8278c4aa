// SPDX-License-Identifier: Apache-2.0
// Tests LeaderElection on in-memory nodes: what it rejects, and when the leader's work has to stop.
#include "redlock/leader.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <cstddef>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>

#include "support/eventually.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

using Election = BasicLeaderElection<ScriptedTransport, ManualClock>;

std::string refusal(const LeaderOptions& options, const Election::Work& work,
                    const std::string& name = "office") {
    World world{3};
    auto locks = connect_to(world);
    try {
        const Election election{locks, name, work, options};
        return "none";
    } catch (const std::invalid_argument& error) {
        return error.what();
    }
}

TEST(LeaderElection, rejects_invalid_arguments) {
    const auto work = [](const ScriptedLock&, const std::stop_token&) {};
    EXPECT_EQ(refusal({}, work), "none");
    EXPECT_NE(refusal({}, {}).find("needs a work function"), std::string::npos);
    EXPECT_NE(refusal({}, work, "").find("needs a resource"), std::string::npos);
    // This ttl leaves no time for a renewal, which may take a node_timeout.
    const std::string too_short = refusal({.ttl = 100ms}, work);
    EXPECT_NE(too_short.find("ttl is 100 ms, but must be at least 203 ms"), std::string::npos) << too_short;
    EXPECT_NE(refusal({.ttl = 10s, .term = 5s}, work).find("term is 5000 ms"), std::string::npos);
}

TEST(LeaderElection, rejects_a_stop_time_that_a_healthy_lock_would_reach) {
    const auto work = [](const ScriptedLock&, const std::stop_token&) {};
    EXPECT_EQ(refusal({.stop_time = 6548ms}, work), "none");
    EXPECT_EQ(refusal({.stop_time = 6549ms}, work),
              "redlock: LeaderOptions::stop_time is 6549 ms, but must be from 0 to 6548 ms with a ttl of "
              "10000 ms: raise the ttl");
    EXPECT_NE(refusal({.stop_time = -1ms}, work), "none");
    EXPECT_NE(refusal({.stop_time = forever}, work), "none");
}

// A world whose clock advances while any thread waits.
struct Office {
    Office() {
        world.all_move_time = true;
        locks.emplace(connect_to(world));
    }
    // Advances the clock at roughly real speed until a stop is requested.
    [[nodiscard]] bool passes_until(const std::stop_token& token) const {
        return eventually(patience, [&] {
            world.clock.advance(1ms);
            return token.stop_requested();
        });
    }
    World world{3};
    std::optional<ScriptedRedlock> locks;
    std::stop_source stop;
};

TEST(LeaderElection, does_the_work_again_and_again_until_it_is_stopped) {
    Office office;
    int times = 0;
    Election election{*office.locks, "office", [&](const ScriptedLock& lock, const std::stop_token& lost) {
                          EXPECT_TRUE(lock.owns_lock());
                          EXPECT_TRUE(election.is_leader());
                          EXPECT_FALSE(lost.stop_requested());
                          if (++times == 3) office.stop.request_stop();
                      }};
    election.run(office.stop.get_token());
    EXPECT_EQ(times, 3);
    EXPECT_FALSE(election.is_leader());
    EXPECT_TRUE(eventually(patience, [&] { return office.world.count_holding("office") == 0; }));
}

TEST(LeaderElection, the_work_is_asked_to_stop_when_the_lock_is_lost) {
    Office office;
    bool was_notified = false;
    Election election{*office.locks,
                      "office",
                      [&](const ScriptedLock&, const std::stop_token& lost) {
                          for (std::size_t i = 0; i < 3; ++i) office.world.put(i, "office", "another", 24h);
                          was_notified = office.passes_until(lost);
                          EXPECT_FALSE(election.is_leader());
                          office.stop.request_stop();
                      },
                      {.ttl = 300ms}};
    election.run(office.stop.get_token());
    EXPECT_TRUE(was_notified);
    EXPECT_EQ(office.world.count_holding("office"), 3U) << "the lock of the next leader was deleted";
}

TEST(LeaderElection, the_work_is_asked_to_stop_when_its_term_is_over) {
    Office office;
    bool was_notified = false;
    Election election{*office.locks,
                      "office",
                      [&](const ScriptedLock&, const std::stop_token& lost) {
                          was_notified = office.passes_until(lost);
                          office.stop.request_stop();
                      },
                      {.ttl = 300ms, .term = 1s}};
    const auto began = office.world.clock.now();
    election.run(office.stop.get_token());
    EXPECT_TRUE(was_notified);
    EXPECT_GE(office.world.clock.now() - began, 890ms) << "the term, less a third of the ttl and the drift";
}

TEST(LeaderElection, R15_does_not_lead_after_a_pause_longer_than_the_ttl) {
    Office office;
    Election election{*office.locks, "office", [&](const ScriptedLock&, const std::stop_token&) {
                          office.world.clock.advance(1min);
                          EXPECT_FALSE(election.is_leader());
                          office.stop.request_stop();
                      }};
    election.run(office.stop.get_token());
}

TEST(LeaderElection, leads_on_one_thread_when_the_overdue_work_of_another_ends) {
    Office office;
    std::atomic<int> terms{0};
    std::atomic<bool> has_first_ended{false};
    std::thread second;
    Election election{*office.locks, "office", [&](const ScriptedLock& lock, const std::stop_token&) {
                          if (++terms == 1) {
                              office.world.clock.advance(1min);
                              second = std::thread{[&] { election.run(office.stop.get_token()); }};
                              EXPECT_TRUE(eventually(patience, [&] { return terms == 2; }));
                              office.stop.request_stop();
                              return;
                          }
                          EXPECT_TRUE(eventually(patience, [&] { return has_first_ended.load(); }));
                          EXPECT_TRUE(election.is_leader() || !lock.owns_lock());
                      }};
    election.run(office.stop.get_token());
    has_first_ended = true;
    second.join();
    EXPECT_FALSE(election.is_leader());
}

TEST(LeaderElection, gives_up_leadership_when_the_work_throws) {
    Office office;
    Election election{*office.locks, "office", [](const ScriptedLock&, const std::stop_token&) {
                          throw std::runtime_error{"no paper"};
                      }};
    EXPECT_THROW(election.run(office.stop.get_token()), std::runtime_error);
    EXPECT_FALSE(election.is_leader());
    EXPECT_TRUE(eventually(patience, [&] { return office.world.count_holding("office") == 0; }));
}

TEST(LeaderElection, a_stop_ends_the_wait_for_leadership) {
    Office office;
    for (std::size_t i = 0; i < 3; ++i) office.world.put(i, "office", "another", 24h);
    Election election{*office.locks, "office", [](const ScriptedLock&, const std::stop_token&) {
                          FAIL() << "the work ran although another client is the leader";
                      }};
    std::thread candidate{[&] { election.run(office.stop.get_token()); }};
    EXPECT_TRUE(eventually(patience, [&] { return !office.world.handed("acquire").empty(); }));
    office.stop.request_stop();
    candidate.join();
}

}  // namespace
}  // namespace redlock::test
