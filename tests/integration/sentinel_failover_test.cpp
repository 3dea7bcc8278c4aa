// SPDX-License-Identifier: Apache-2.0
// Real sentinels, and real failovers under load.
#include <chrono>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include "integration/growth_parts.hpp"
#include "integration/kinds.hpp"
#include "support/sentinel_setup.hpp"

namespace redlock::test {
namespace {

constexpr auto quarantine = 1s;
constexpr auto sentinel_margin = 5s;

[[nodiscard]] Options with_quarantine(std::chrono::milliseconds time = quarantine) {
    Options options = brisk();
    options.restart_quarantine = time;
    return options;
}

// An idle watch would notice a failover early, and could sit out the quarantine while the test waits.
[[nodiscard]] Options without_idle_watch() {
    Options options = with_quarantine();
    options.watch_idle = false;
    return options;
}

[[nodiscard]] Vote vote_of(Redlock& locks, std::size_t node, std::string* detail = nullptr) {
    auto lock = locks.lock("vote", {.ttl = 1s, .wait_unreachable = 0ms});
    auto nodes = lock ? lock->nodes() : lock.error().nodes();
    // A quorum decides; the vote of this node may come later.
    if (lock && nodes[node].vote == Vote::pending) {
        static_cast<void>(eventually(1s, [&] {
            nodes = lock->nodes();
            return nodes[node].vote != Vote::pending;
        }));
    }
    if (detail) *detail = nodes[node].detail;
    return nodes[node].vote;
}

[[nodiscard]] testing::AssertionResult comes_to_vote(Redlock& locks, std::size_t node, Vote wanted) {
    Vote vote{};
    std::string detail;
    const bool does = eventually(60s, [&] {
        vote = vote_of(locks, node, &detail);
        return vote == wanted;
    });
    if (does) return testing::AssertionSuccess();
    return testing::AssertionFailure() << "the vote is still " << to_string(vote) << ": " << detail;
}

// Several clients, each with its own Redlock, that keep taking the same lock.
class Load {
   public:
    Load(const std::vector<std::string>& uris, int clients) {
        for (int i = 0; i < clients; ++i) {
            threads_.emplace_back([this, uris](const std::stop_token& stop) {
                Redlock locks{uris, with_quarantine()};
                while (!stop.stop_requested()) {
                    const auto lock = locks.lock("guarded", {.ttl = 1s, .wait = 1s, .stop = stop});
                    if (!lock) continue;
                    section_.pass();
                }
            });
        }
    }
    [[nodiscard]] std::size_t count() const { return section_.passed(); }
    [[nodiscard]] bool goes_on() const {
        const std::size_t before = count();
        return eventually(60s, [&] { return count() > before + 20; });
    }
    // Stops the clients. Returns how often two held the lock at once.
    [[nodiscard]] std::size_t overlaps() {
        threads_.clear();
        return section_.overlaps();
    }

   private:
    Section section_;
    std::vector<std::jthread> threads_;
};

TEST(SentinelFailover, R25_the_new_master_votes_after_the_quarantine_and_exclusion_holds_under_load) {
    SentinelSetup setup{{.password = "of-servers", .sentinel_password = "of-sentinels"}};
    Cluster plain{2};
    std::vector<std::string> uris = plain.uris();
    uris.push_back(setup.uri());
    Redlock witness{uris, without_idle_watch()};
    ASSERT_TRUE(comes_to_vote(witness, 2, Vote::granted));
    Load load{uris, 3};
    ASSERT_TRUE(load.goes_on());

    RedisServer& killed = setup.master();
    killed.kill();
    setup.wait_for_failover();
    ASSERT_TRUE(comes_to_vote(witness, 2, Vote::quarantined));
    const auto began = std::chrono::steady_clock::now();
    ASSERT_TRUE(comes_to_vote(witness, 2, Vote::granted));
    EXPECT_GE(std::chrono::steady_clock::now() - began, (quarantine + sentinel_margin) / 2);
    EXPECT_TRUE(load.goes_on());

    // The old master comes back unaware of the failover, and is made a replica.
    killed.restart();
    setup.wait_for_replica();
    EXPECT_TRUE(load.goes_on());
    EXPECT_TRUE(comes_to_vote(witness, 2, Vote::granted));
    EXPECT_EQ(killed.command_stat("evalsha") + killed.command_stat("eval"), 0U)
        << "no client may log in to the old master";

    // The load begins the pause at the promotion, so it may be over before all sentinels agree.
    auto failover = std::async(std::launch::async, [&] { setup.fail_over(); });
    ASSERT_TRUE(comes_to_vote(witness, 2, Vote::quarantined));
    failover.get();
    ASSERT_TRUE(comes_to_vote(witness, 2, Vote::granted));
    EXPECT_TRUE(load.goes_on());
    EXPECT_EQ(load.overlaps(), 0U);
}

TEST(SentinelFailover, R25_a_single_sentinel_node_keeps_exclusion_through_the_failover_of_a_hung_master) {
    SentinelSetup setup;
    Load load{{setup.uri()}, 3};
    ASSERT_TRUE(load.goes_on());
    RedisServer& hung = setup.master();
    hung.pause();
    setup.wait_for_failover();
    ASSERT_TRUE(load.goes_on());
    hung.resume();  // it acts as a master for a while
    ASSERT_TRUE(load.goes_on());
    setup.wait_for_replica();
    EXPECT_TRUE(load.goes_on());
    EXPECT_EQ(load.overlaps(), 0U);
}

// When A is the master again it has B's data, and an idle client has seen neither failover.
TEST(SentinelFailover, R25_two_unobserved_failovers_also_start_a_quarantine) {
    SentinelSetup setup;
    Redlock sleeper{setup.uri(), without_idle_watch()};
    ASSERT_TRUE(comes_to_vote(sleeper, 0, Vote::granted));
    const std::uint16_t port = setup.master().port();
    setup.fail_over();
    setup.fail_over();
    ASSERT_EQ(setup.master().port(), port);
    EXPECT_EQ(vote_of(sleeper, 0), Vote::quarantined) << "the very first call must notice the failovers";
    EXPECT_TRUE(comes_to_vote(sleeper, 0, Vote::granted));
}

TEST(SentinelFailover,
     R25_the_first_client_begins_the_quarantine_with_its_margin_and_no_later_one_repeats_it) {
    SentinelSetup setup;
    setup.fail_over();
    Redlock first{setup.uri(), quarantined_for(quarantine)};
    const Failure failure = first.lock("name", one_attempt).error();
    EXPECT_GT(failure.quarantine_remaining(), 2 * quarantine) << failure.message();
    EXPECT_EQ(first.check()->nodes[0].whole_quarantine, quarantine + sentinel_margin);
    ASSERT_TRUE(comes_to_vote(first, 0, Vote::granted));
    EXPECT_TRUE(got(Redlock{setup.uri(), quarantined_for(quarantine)}.lock("name", one_attempt)));
}

TEST(SentinelFailover, R80_with_no_setting_a_holder_keeps_locks_that_the_new_master_lacks) {
    SentinelSetup setup;
    Redlock holder{setup.uri(), patient()};
    const auto all = hold_every_kind(holder, {.ttl = 30s, .wait = patience, .renew = true});
    for (const HeldKind& held : all)
        ASSERT_TRUE(eventually(patience, [&] { return has_token(setup.other(), held.lock); }));
    setup.other().query({"CONFIG", "SET", "replica-read-only", "no"});
    for (const HeldKind& held : all)  // as if the replica had lagged
        setup.other().query({"DEL", held.key, "{" + held.key + "}:redlock-readers"});
    setup.master().kill();
    setup.wait_for_failover();

    Redlock rival{setup.uri(), patient()};
    for (const HeldKind& held : all) {
        EXPECT_TRUE(eventually(patience, [&] {
            EXPECT_FALSE(got(rival.lock(held.rival, one_attempt)));
            return has_token(setup.master(), held.lock);
        })) << held.key;
        EXPECT_TRUE(held.lock.owns_lock()) << held.key;
    }
}

TEST(SentinelFailover, the_master_keeps_voting_while_all_sentinels_are_down_and_a_new_client_reports_it) {
    SentinelSetup setup;
    Redlock locks{setup.uri(), with_quarantine(0ms)};
    ASSERT_EQ(vote_of(locks, 0), Vote::granted);
    for (std::size_t i = 0; i < setup.sentinel_count(); ++i) setup.sentinel(i).kill();
    const auto until = std::chrono::steady_clock::now() + 3s;
    EXPECT_TRUE(eventually(patience, [&] {
        EXPECT_EQ(vote_of(locks, 0), Vote::granted);
        return std::chrono::steady_clock::now() >= until;
    }));
    Redlock newcomer{setup.uri(), with_quarantine(0ms)};
    std::string detail;
    EXPECT_EQ(vote_of(newcomer, 0, &detail), Vote::unreachable);
    EXPECT_TRUE(detail.starts_with("no sentinel answers: ")) << detail;
    setup.sentinel(1).start();
    EXPECT_TRUE(comes_to_vote(newcomer, 0, Vote::granted));
}

// No renewal is due, so only the watch can find out that the sentinels name another run ID, or another
// master.
TEST(SentinelFailover, R64_an_idle_holder_restores_its_key_after_a_restart_and_after_a_failover) {
    SentinelSetup setup{{.down_after = 3s}};
    Cluster plain{2};
    std::vector<std::string> uris = plain.uris();
    uris.push_back(setup.uri());
    Redlock locks{uris, brisk()};
    const Lock lock = locks.lock("name", {.ttl = 10min, .wait = patience, .renew = true}).value();
    const auto comes_to = [&](RedisServer& server) {
        return eventually(30s, [&] { return server.get("name") == lock.token().str(); });
    };
    ASSERT_TRUE(comes_to(setup.master()));

    setup.master().restart(Data::discard);
    ASSERT_TRUE(comes_to(setup.master()));

    setup.wait_for_replica();
    setup.master().kill();
    setup.other().query({"CONFIG", "SET", "replica-read-only", "no"});
    setup.other().query({"DEL", "name"});  // as if the replica had lagged
    ASSERT_FALSE(setup.other().get("name"));
    setup.wait_for_failover();
    EXPECT_TRUE(comes_to(setup.master()));
    EXPECT_TRUE(lock.owns_lock());
}

TEST(SentinelFailover, a_waiter_is_notified_by_the_current_master) {
    SentinelSetup setup;
    Redlock holder{setup.uri(), with_quarantine(0ms)};
    Redlock waiter{setup.uri(), with_quarantine(0ms)};
    auto first = holder.lock("name", {.ttl = 60s, .wait = 30s});
    ASSERT_TRUE(first);
    // A failover can lose data that the replica does not have yet.
    ASSERT_TRUE(eventually(patience, [&] { return setup.other().query({"EXISTS", "name"}).integer == 1; }));
    setup.fail_over();
    setup.wait_for_replica();  // until then, an unlock may go to the old master
    Result<void> extended;
    ASSERT_TRUE(eventually(60s, [&] {
        extended = first->extend(60s);
        return extended.has_value();
    })) << extended.error().message();
    // Without a notice, the waiter would try again only after the lease has ended.
    std::jthread waits{[&] { EXPECT_TRUE(got(waiter.lock("name", {.ttl = 1s, .wait = 50s}))); }};
    ASSERT_TRUE(eventually(patience, [&] {
        const auto reply = setup.master().query({"PUBSUB", "CHANNELS"});
        return !reply.elements.empty();
    }));
    ASSERT_TRUE(first->unlock());
}

}  // namespace
}  // namespace redlock::test
