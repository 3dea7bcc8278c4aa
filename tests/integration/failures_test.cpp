// SPDX-License-Identifier: Apache-2.0
// Nodes that are killed, stopped and restarted.
#include <algorithm>
#include <future>
#include <mutex>
#include <optional>

#include "integration/fixture.hpp"
#include "integration/kinds.hpp"
#include "support/recorder.hpp"

namespace redlock::test {
namespace {

class Minority : public ::testing::TestWithParam<std::size_t> {
   protected:
    // The second pass finds what the first has left behind.
    static void use_every_kind(Redlock& locks) {
        for (int i = 0; i < 2; ++i) {
            auto all = hold_every_kind(locks);
            EXPECT_TRUE(extend_all(all));
            EXPECT_TRUE(unlock_all(all));
        }
        // A call whose first choice is held also asks the nodes which permits are free.
        const auto first = locks.try_lock(one_of("pair", 2), 60s);
        const auto second = locks.try_lock(one_of("pair", 2), 60s);
        EXPECT_TRUE(first && second);
        EXPECT_EQ(locks.try_lock(one_of("pair", 2), 60s).error(), errc::contended);
    }

    Cluster cluster{5};
};

// In some other libraries, lock() throws or never returns if one of five nodes is down or hung. And unlock
// stops at the first dead node and leaves keys on the rest.
TEST_P(Minority, locking_works_if_it_is_killed) {
    auto locks = connect_to(cluster);
    warm_up(locks);
    cluster.kill_first(GetParam());
    use_every_kind(locks);
    EXPECT_TRUE(is_clean(cluster));
}

TEST_P(Minority, locking_works_if_it_is_dead_from_the_start) {
    cluster.kill_first(GetParam());
    auto locks = connect_to(cluster);
    auto lock = locks.try_lock("name", 60s);
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_TRUE(lock->unlock());
    EXPECT_TRUE(is_clean(cluster));
}

TEST_P(Minority, causes_no_delay_if_stopped_and_keeps_no_key_after_it_resumes) {
    auto locks = connect_to(cluster);
    warm_up(locks);
    cluster.pause_first(GetParam());
    const auto before = std::chrono::steady_clock::now();
    use_every_kind(locks);
    EXPECT_LT(std::chrono::steady_clock::now() - before, patient().node_timeout)
        << "all rounds together must take less than one node_timeout";
    cluster.resume_all();
    EXPECT_TRUE(is_clean(cluster));
}

TEST_P(Minority, causes_no_delay_if_stopped_before_the_first_connection) {
    cluster.pause_first(GetParam());
    auto locks = connect_to(cluster);
    const auto before = std::chrono::steady_clock::now();
    {
        auto lock = locks.try_lock("name", 60s);
        ASSERT_TRUE(lock) << lock.error().message();
        EXPECT_TRUE(lock->unlock());
    }
    EXPECT_LT(std::chrono::steady_clock::now() - before, patient().node_timeout);
    cluster.resume_all();
    EXPECT_TRUE(is_clean(cluster));
}

TEST_P(Minority, keeps_no_key_if_stopped_between_acquire_and_release) {
    auto locks = connect_to(cluster);
    warm_up(locks);
    auto lock = locks.try_lock("name", 60s);
    ASSERT_TRUE(lock) << lock.error().message();
    ASSERT_TRUE(eventually(patience, [&] { return cluster.count_holding("name") == 5; }));
    cluster.pause_first(GetParam());
    ASSERT_TRUE(lock->unlock());
    cluster.resume_all();
    EXPECT_TRUE(is_clean(cluster));
}

INSTANTIATE_TEST_SUITE_P(Of5, Minority, ::testing::Values(1, 2),
                         [](const auto& count) { return std::to_string(count.param) + "_of_5"; });

TEST(Majority, if_killed_locking_fails_fast_and_clearly_and_leaves_no_key_on_live_nodes) {
    Cluster cluster{5};
    auto locks = connect_to(cluster, brisk());
    warm_up(locks);
    auto all = hold_every_kind(locks, {.ttl = 60s, .wait = patience}, "held ");
    cluster.kill_first(3);
    for (const LockKind& kind : every_kind()) {
        SCOPED_TRACE(kind.key);
        const auto before = std::chrono::steady_clock::now();
        const auto lock = locks.try_lock(kind.resources, 60s);
        const auto elapsed = std::chrono::steady_clock::now() - before;
        ASSERT_FALSE(lock);
        EXPECT_EQ(lock.error().code(), errc::unreachable) << lock.error().message();
        EXPECT_LT(elapsed, brisk().node_timeout + 2s);
        for (std::size_t i = 0; i < 3; ++i) {
            EXPECT_EQ(lock.error().nodes()[i].vote, Vote::unreachable) << lock.error().message();
            EXPECT_FALSE(lock.error().nodes()[i].detail.empty());
        }
    }
    for (HeldKind& held : all) {
        EXPECT_EQ(held.lock.extend(60s).error(), errc::unknown) << held.key;
        EXPECT_TRUE(held.lock.owns_lock()) << held.key << " must last until its validity ends";
    }
    all.clear();
    EXPECT_TRUE(is_clean(cluster));
}

TEST(Majority, if_stopped_locking_fails_after_node_timeout_and_leaves_no_key_after_resuming) {
    Cluster cluster{5};
    auto locks = connect_to(cluster, brisk());
    warm_up(locks);
    cluster.pause_first(3);
    const auto before = std::chrono::steady_clock::now();
    const auto lock = locks.try_lock("name", 60s);
    const auto elapsed = std::chrono::steady_clock::now() - before;
    ASSERT_FALSE(lock);
    EXPECT_EQ(lock.error().code(), errc::unreachable) << lock.error().message();
    EXPECT_GE(elapsed, brisk().node_timeout - 1ms);
    EXPECT_LT(elapsed, 2 * brisk().node_timeout + 2s) << "the three hung nodes must share one deadline";
    EXPECT_TRUE(is_clean(cluster)) << "no key may be left on the nodes that answer";
    cluster.resume_all();  // the nodes run the SETs now, after the attempt has ended
    EXPECT_TRUE(eventually(patience, [&] {
        for (RedisServer& node : cluster) {
            if (node.command_stat("evalsha") + node.command_stat("eval") < 4) return false;
        }
        return true;
    })) << "each node must run the acquire and release of both the warm-up and the attempt";
    EXPECT_TRUE(is_clean(cluster));
}

// In some other libraries the destructor throws here, which terminates the program.
TEST(Majority, if_killed_while_a_lock_is_held_the_destructor_returns_quickly_and_quietly) {
    Cluster cluster{3};
    std::optional<Redlock> locks = connect_to(cluster, brisk());
    warm_up(*locks);
    std::optional<Lock> lock = locks->lock("name", {.ttl = 60s, .wait = patience}).value();
    cluster.kill_first(3);
    const auto extended = lock->extend(60s);
    ASSERT_FALSE(extended);
    EXPECT_EQ(extended.error().code(), errc::unknown) << extended.error().message();
    EXPECT_TRUE(lock->owns_lock()) << "the old deadline must still apply";
    const auto before = std::chrono::steady_clock::now();
    lock.reset();
    locks.reset();
    EXPECT_LT(std::chrono::steady_clock::now() - before, 2 * brisk().node_timeout + 2s);
}

// The vote that ends one attempt lets its caller reconnect, and that connection is refused with a different
// text. The later votes must still report why their own connection ended.
TEST(Killed, all_unanswered_requests_to_a_node_get_the_same_error) {
    Cluster cluster{3};
    constexpr std::size_t callers = 4;
    std::mutex mutex;
    std::vector<std::string> details;
    Options options = patient();
    options.retry.decide = [&](std::uint32_t,
                               const Failure& failure) -> std::optional<std::chrono::milliseconds> {
        const std::lock_guard lock{mutex};
        details.push_back(failure.nodes()[2].detail);
        return 1h;
    };
    options.notify = false;
    auto locks = connect_to(cluster, options);
    warm_up(locks);
    cluster[2].pause();
    std::stop_source source;
    std::vector<std::future<Result<Lock>>> waiting;
    for (std::size_t i = 0; i < callers; ++i) {
        const std::string name = "name " + std::to_string(i);
        ASSERT_EQ(cluster[0].query({"SET", name, "theirs", "PX", "60000"}).text, "OK");
        waiting.push_back(std::async(std::launch::async, [&locks, name, stop = source.get_token()] {
            return locks.lock(name, {.ttl = 60s, .wait = forever, .stop = stop});
        }));
    }
    // Each attempt has one grant, one denial and one open vote: it is undecided.
    ASSERT_TRUE(eventually(patience, [&] { return cluster.keys_left().size() == 2 * callers; }));
    cluster[2].kill();
    EXPECT_TRUE(eventually(patience, [&] {
        const std::lock_guard lock{mutex};
        return details.size() == callers;
    }));
    source.request_stop();
    for (auto& one : waiting) EXPECT_FALSE(got(one.get()));
    EXPECT_FALSE(details[0].empty());
    EXPECT_EQ(details, std::vector<std::string>(callers, details[0]));
}

TEST(Restart, of_all_nodes_between_calls_costs_no_attempt) {
    Cluster cluster{5};
    auto locks = connect_to(cluster, without_quarantine());
    warm_up(locks);
    for (int i = 0; i < 2; ++i) {
        cluster.restart_all();
        const auto lock = locks.try_lock("name", 60s);
        EXPECT_TRUE(lock) << lock.error().message();
    }
}

TEST(Restart, R12_a_minority_that_restarts_empty_is_repaired_by_the_next_extensions) {
    Cluster cluster{5};
    auto locks = connect_to(cluster);
    auto all = hold_every_kind(locks);
    ASSERT_TRUE(come_to_be_on(5, cluster, all));
    cluster[0].restart(Data::discard);
    cluster[1].restart(Data::discard);
    ASSERT_TRUE(come_to_be_on(3, cluster, all));
    for (HeldKind& held : all) {
        SCOPED_TRACE(held.key);
        EXPECT_TRUE(eventually(patience, [&] {
            EXPECT_TRUE(held.lock.extend(60s));
            return nodes_with(cluster, held.lock) == 5;
        }));
        const auto fence = std::to_string(held.lock.fencing_token());
        for (const auto& value : cluster.values("{" + held.key + "}:redlock-fence")) {
            if (held.key == "readers") {  // the other reader may have a larger token
                EXPECT_GE(std::stoull(value.value_or("0")), held.lock.fencing_token());
            } else {
                EXPECT_EQ(value, fence);
            }
        }
    }
    ASSERT_TRUE(unlock_all(all));
    EXPECT_TRUE(is_clean(cluster));
}

TEST(Restart, R52_a_holder_gets_its_key_back_although_a_rival_has_raised_the_counter) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    auto rival = connect_to(cluster);
    warm_up(rival);
    auto all = hold_every_kind(locks);
    ASSERT_TRUE(come_to_be_on(3, cluster, all));
    for (const HeldKind& held : all)
        cluster[2].query({"DEL", held.key, "{" + held.key + "}:redlock-readers"});
    std::vector<std::uint64_t> fencing_tokens;
    for (const HeldKind& held : all) {
        fencing_tokens.push_back(held.lock.fencing_token());
        ASSERT_TRUE(eventually(patience, [&] {
            EXPECT_EQ(rival.try_lock(held.rival, 60s).error(), errc::contended);
            const auto counter = cluster[2].get("{" + held.key + "}:redlock-fence");
            return std::stoull(counter.value_or("0")) > held.lock.fencing_token();
        })) << held.key;
    }
    static_cast<void>(rival.nodes());  // its releases have arrived
    ASSERT_TRUE(come_to_be_on(2, cluster, all));

    EXPECT_TRUE(extend_all(all));
    static_cast<void>(locks.nodes());  // reads the answer of a node that was not needed for the quorum
    ASSERT_TRUE(come_to_be_on(3, cluster, all)) << "the keys must return without another extension";
    cluster[0].restart(Data::discard);
    EXPECT_TRUE(extend_all(all)) << "the node that got the keys back must count";
    for (std::size_t i = 0; i < all.size(); ++i) {
        EXPECT_EQ(all[i].lock.fencing_token(), fencing_tokens[i]) << all[i].key;
    }

    EXPECT_TRUE(unlock_all(all));
    for (std::size_t i = 0; i < all.size(); ++i) {
        const auto next = rival.lock(all[i].rival, {.ttl = 60s, .wait = patience});
        ASSERT_TRUE(next) << next.error().message();
        EXPECT_GT(next->fencing_token(), fencing_tokens[i]) << all[i].key;
    }
}

// In some other libraries a refresh silently reacquires the lock after it has expired.
TEST(Restart, R12_without_a_quarantine_the_lock_is_lost_if_a_majority_restarts_empty) {
    Cluster cluster{3};
    auto locks = connect_to(cluster, without_quarantine());
    auto all = hold_every_kind(locks);
    ASSERT_TRUE(come_to_be_on(3, cluster, all));
    cluster[0].restart(Data::discard);
    cluster[1].restart(Data::discard);
    for (HeldKind& held : all) {
        SCOPED_TRACE(held.key);
        EXPECT_TRUE(eventually(patience, [&] {
            const auto extended = held.lock.extend(60s);
            EXPECT_FALSE(extended);
            return extended.error().code() == errc::lost;
        }));
        EXPECT_FALSE(held.lock.owns_lock());
        EXPECT_TRUE(eventually(patience, [&] { return held.lock.lost().stop_requested(); }));
        EXPECT_EQ(cluster.count_holding(held.key), 1U) << "the lost keys must not be reacquired";
    }
}

TEST(Restart, R25_a_node_that_restarted_sits_out_its_quarantine) {
    Cluster cluster{3};
    cluster.restart_all();
    Options options = patient();
    options.restart_quarantine = 1h;
    auto locks = connect_to(cluster, options);
    for (const LockKind& kind : every_kind()) {
        SCOPED_TRACE(kind.key);
        const auto lock = locks.try_lock(kind.resources, 60s);
        ASSERT_FALSE(lock) << "all nodes have restarted, so they are in quarantine";
        EXPECT_EQ(lock.error().code(), errc::unreachable);
        const auto votes = votes_of(lock.error().nodes());
        EXPECT_GE(std::count(votes.begin(), votes.end(), Vote::quarantined), 2)
            << "a majority must report quarantine; the third node may be pending";
    }
}

// Each call returns without waiting. If it did not read either, the replies to its requests would pile up.
TEST(Restart, R19_a_loop_of_calls_that_end_at_once_reads_the_answers) {
    Cluster cluster{3, {.is_new = true}};
    Options options = patient();
    options.restart_quarantine = 1h;
    auto locks = connect_to(cluster, options);
    ASSERT_TRUE(eventually(patience, [&] { return !got(locks.try_lock("name", 60s)); }));
    for (int i = 0; i < 20'000; ++i) {
        const auto lock = locks.try_lock("name", 60s);
        ASSERT_FALSE(lock);
        for (const NodeReport& node : lock.error().nodes()) {
            ASSERT_TRUE(node.vote == Vote::quarantined || node.vote == Vote::pending)
                << "at " << i << ": " << lock.error().message();
        }
    }
}

// One node, and another server for it to replicate.
class Promotion : public ::testing::Test {
   protected:
    void SetUp() override { warm_up(locks); }

    [[nodiscard]] Redlock new_client() const {
        Options options = patient();
        options.connect_timeout = 10s;
        options.restart_quarantine = 1s;
        options.watch_idle = false;  // only the calls may notice a promotion
        options.observer = recorder;
        return Redlock{{node.uri()}, options};
    }
    static void replicate(RedisServer& replica, RedisServer& master) {
        replica.query({"REPLICAOF", "127.0.0.1", std::to_string(master.port())});
        ASSERT_TRUE(
            eventually(patience, [&] { return replica.info("replication", "master_link_status") == "up"; }));
    }
    void resync_and_promote() {
        replicate(node, other);
        node.query({"REPLICAOF", "NO", "ONE"});
    }
    // Tries again if the attempt ran into a killed connection.
    [[nodiscard]] static Vote vote_for(Redlock& client) {
        Vote vote = Vote::pending;
        EXPECT_TRUE(eventually(patience, [&] {
            auto lock = client.lock("name", one_attempt);
            vote = lock ? Vote::granted : lock.error().nodes().front().vote;
            EXPECT_TRUE(!lock || lock->unlock());
            return vote != Vote::unreachable;
        }));
        return vote;
    }
    void expect_quarantine(Redlock& client) const {
        const std::size_t events = recorder->count("quarantined");
        const auto began = std::chrono::steady_clock::now();
        ASSERT_EQ(vote_for(client), Vote::quarantined);
        EXPECT_TRUE(eventually(patience, [&] { return vote_for(client) == Vote::granted; }));
        EXPECT_GE(std::chrono::steady_clock::now() - began, 1s);
        EXPECT_TRUE(recorder->hears("quarantined", events + 1));
    }

    const ServerOptions quick_sync{.tcp = true, .arguments = {"--repl-diskless-sync", "no"}};
    RedisServer node{quick_sync};
    RedisServer other{quick_sync};
    std::shared_ptr<Recorder> recorder = std::make_shared<Recorder>();
    Redlock locks = new_client();
};

TEST_F(Promotion, R25_starts_a_quarantine_on_an_idle_connection_and_after_a_reconnect) {
    resync_and_promote();
    expect_quarantine(locks);
    resync_and_promote();  // from the same master, so master_replid2 stays the same
    node.query({"CLIENT", "KILL", "TYPE", "normal"});
    expect_quarantine(locks);
    node.query({"CLIENT", "KILL", "TYPE", "normal"});
    EXPECT_EQ(vote_for(locks), Vote::granted) << "a reconnect must not repeat the quarantine of a promotion";
    resync_and_promote();
    EXPECT_TRUE(
        eventually(patience, [&] { return locks.nodes().front().state == NodeStatus::State::quarantined; }));
}

TEST_F(Promotion, R25_only_the_first_new_client_begins_the_quarantine) {
    replicate(other, node);
    other.query({"REPLICAOF", "NO", "ONE"});
    resync_and_promote();  // the node has its own mark back
    Redlock first = new_client();
    expect_quarantine(first);
    Redlock later = new_client();
    EXPECT_EQ(vote_for(later), Vote::granted);
}

TEST_F(Promotion, R25_other_changes_of_the_replication_id_start_no_quarantine) {
    const auto id = [&] { return node.info("replication", "master_replid"); };
    const auto both_get_a_grant = [&] {
        Redlock newcomer = new_client();
        return vote_for(newcomer) == Vote::granted && vote_for(locks) == Vote::granted;
    };
    std::string before = id();
    replicate(other, node);
    ASSERT_NE(id(), before);
    EXPECT_TRUE(both_get_a_grant()) << "attaching the first replica must not start a quarantine";
    before = id();
    other.kill();
    node.query({"CONFIG", "SET", "repl-backlog-ttl", "1"});
    ASSERT_TRUE(eventually(patience, [&] { return id() != before; }));
    EXPECT_TRUE(both_get_a_grant()) << "freeing the backlog must not start a quarantine";
}

TEST_F(Promotion, R25_a_node_votes_only_while_it_confirms_that_it_is_a_master) {
    const auto comes_to = [&](Vote vote) {
        return eventually(patience, [&] { return vote_for(locks) == vote; });
    };
    node.query({"ACL", "SETUSER", "default", "-info"});
    EXPECT_TRUE(comes_to(Vote::refused));
    node.query({"ACL", "SETUSER", "default", "+info"});
    ASSERT_TRUE(comes_to(Vote::granted));
    node.query({"CONFIG", "SET", "replica-read-only", "no"});
    replicate(node, other);
    EXPECT_TRUE(eventually(patience, [&] {
        const Vote vote = vote_for(locks);
        EXPECT_NE(vote, Vote::granted);
        return vote == Vote::refused;
    }));
}

}  // namespace
}  // namespace redlock::test
