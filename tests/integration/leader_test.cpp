// SPDX-License-Identifier: Apache-2.0
// LeaderElection on real nodes. Each candidate has its own Redlock, as separate processes would.
#include "redlock/leader.hpp"

#include <gtest/gtest.h>

#include <mutex>
#include <set>
#include <stop_token>
#include <string>
#include <thread>

#include "integration/fixture.hpp"

namespace redlock::test {
namespace {

// The locks of all candidates that are doing the work. The work may outlast its lock, so only valid locks
// count.
class Leaders {
   public:
    void enter(const Lock& lock) {
        const std::lock_guard guard{mutex_};
        // In this order, both were valid when the first was asked.
        for (const Lock* other : locks_)
            EXPECT_FALSE(other->owns_lock() && lock.owns_lock()) << "there are two leaders at once";
        locks_.insert(&lock);
    }
    void leave(const Lock& lock) {
        const std::lock_guard guard{mutex_};
        locks_.erase(&lock);
    }

   private:
    std::mutex mutex_;
    std::set<const Lock*> locks_;
};

// Stays the leader until it is asked to stop.
class Candidate {
   public:
    Candidate(const Cluster& cluster, const std::string& name, Leaders& leaders, const LeaderOptions& options)
        : locks_{connect_to(cluster, options_of(name))},
          election_{locks_, "office",
                    [&leaders](const Lock& lock, const std::stop_token& lost) {
                        leaders.enter(lock);
                        EXPECT_TRUE(eventually(2 * patience, [&] { return lost.stop_requested(); }));
                        leaders.leave(lock);
                    },
                    options},
          thread_{[this](const std::stop_token& stop) { election_.run(stop); }} {}

    [[nodiscard]] bool is_leader() const { return election_.is_leader(); }
    [[nodiscard]] Result<std::string> leader() const { return election_.leader(); }
    void resign() {
        thread_.request_stop();
        thread_.join();
    }

   private:
    static Options options_of(const std::string& name) {
        Options options = brisk();
        options.owner = name;
        return options;
    }
    Redlock locks_;
    LeaderElection election_;
    std::jthread thread_;
};

bool comes_to_see(const Candidate& candidate, const std::string& name) {
    return eventually(patience, [&] {
        const auto leader = candidate.leader();
        return leader && *leader == name;
    });
}

TEST(LeaderElectionOnNodes, another_takes_over_when_the_leader_resigns) {
    Cluster cluster{3};
    Leaders leaders;
    Candidate first{cluster, "first", leaders, {.ttl = 10s}};
    ASSERT_TRUE(eventually(patience, [&] { return first.is_leader(); }));
    Candidate second{cluster, "second", leaders, {.ttl = 10s}};
    EXPECT_TRUE(comes_to_see(second, "first"));
    first.resign();
    EXPECT_TRUE(eventually(patience, [&] { return second.is_leader(); }));
    EXPECT_TRUE(comes_to_see(first, "second"));
    second.resign();
    EXPECT_TRUE(comes_to_see(first, ""));
}

TEST(LeaderElectionOnNodes, each_leads_for_a_term) {
    Cluster cluster{3};
    Leaders leaders;
    Candidate first{cluster, "first", leaders, {.ttl = 2s, .term = 2s}};
    Candidate second{cluster, "second", leaders, {.ttl = 2s, .term = 2s}};
    EXPECT_TRUE(eventually(patience, [&] { return first.is_leader(); }));
    EXPECT_TRUE(eventually(patience, [&] { return second.is_leader(); }));
    EXPECT_TRUE(eventually(patience, [&] { return first.is_leader(); }));
}

TEST(LeaderElectionOnNodes, nobody_leads_without_a_quorum_and_somebody_soon_after) {
    Cluster cluster{3};
    Leaders leaders;
    Candidate only{cluster, "only", leaders, {.ttl = 2s}};
    ASSERT_TRUE(eventually(patience, [&] { return only.is_leader(); }));
    cluster.pause_first(2);
    EXPECT_TRUE(eventually(patience, [&] { return !only.is_leader(); }));
    const auto leader = only.leader();
    EXPECT_FALSE(leader);
    cluster.resume_all();
    EXPECT_TRUE(eventually(patience, [&] { return only.is_leader(); }));
}

TEST(LeaderElectionOnNodes, a_wrong_password_ends_the_run_only_on_request) {
    const RedisServer server{{.password = "secret"}};
    std::stop_source stop;
    Options options = patient();
    options.credentials = [](const Endpoint& /*node*/) { return Credentials{.password = "wrong"}; };
    options.retry.decide = [&](std::uint32_t /*attempts*/, const Failure& last) {
        if (last.is_login_refused()) stop.request_stop();
        return std::nullopt;
    };
    const auto run = [&](const std::stop_token& token) {
        Redlock locks{server.uri(), options};
        const auto never = [](const Lock& /*lock*/, const std::stop_token& /*end*/) { FAIL(); };
        LeaderElection{locks, "office", never, {.ttl = 1min}}.run(token);
    };
    EXPECT_NO_THROW(run(stop.get_token()));
    stop = {};
    options.fail_on_wrong_login = true;
    EXPECT_THROW(run(stop.get_token()), Error);
}

TEST(LeaderElectionOnNodes, a_candidate_that_has_logged_in_stands_by_while_the_password_is_changed) {
    RedisServer server;
    std::stop_source stop;
    int refusals = 0;
    Options options = patient();
    options.fail_on_wrong_login = true;
    options.retry.decide = [&](std::uint32_t /*attempts*/, const Failure& last) {
        if (last.is_login_refused() && ++refusals == 2) stop.request_stop();
        return std::nullopt;
    };
    Redlock locks{server.uri(), options};
    const auto change_password = [&](const Lock& /*lock*/, const std::stop_token& /*end*/) {
        server.query({"CONFIG", "SET", "requirepass", "secret"});
        server.query({"CLIENT", "KILL", "TYPE", "normal"});
    };
    LeaderElection election{locks, "office", change_password, {.ttl = 1min}};
    EXPECT_NO_THROW(election.run(stop.get_token()));
    EXPECT_EQ(refusals, 2);
}

}  // namespace
}  // namespace redlock::test
