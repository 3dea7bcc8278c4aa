// SPDX-License-Identifier: Apache-2.0
// Tests which locks a will frees after a real death, and which it must leave alone.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdlib>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "integration/will_parts.hpp"
#include "redlock/async.hpp"
#include "redlock/leader.hpp"
#include "redlock/mutex.hpp"
#include "redlock/shards.hpp"
#include "support/delay_proxy.hpp"
#include "support/recorder.hpp"

namespace redlock::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;
using testing::SizeIs;
using testing::StartsWith;

class Wills : public WillsFixture {};

Task<Lock> lock_in_coroutine(Redlock& locks) {
    auto lock = co_await locks.async_try_lock("async", beyond_the_test);
    co_return std::move(lock).value();
}

const Story holds_each_kind{
    "holds_each_kind", [](Life& life) {
        Redlock locks{life.nodes, life.options()};
        const Lock one = locks.lock("one", {.ttl = beyond_the_test, .renew = true}).value();
        const Lock two = locks.try_lock({"two", std::string{"\0\n{x}", 5}}, beyond_the_test).value();
        const Lock permit = locks.try_lock(one_of("pool", 1), beyond_the_test).value();
        const Lock awaited = sync_wait(lock_in_coroutine(locks));
        Mutex mutex{locks, "mutex", {.ttl = beyond_the_test}};
        const std::lock_guard guard{mutex};
        const auto lead = [&](const Lock&, const std::stop_token&) {
            static_cast<void>(locks.inspect("leader"));
            life.note(std::to_string(one.fencing_token()));
        };
        LeaderElection{locks, "leader", lead, {.ttl = beyond_the_test}}.run({});
    }};

TEST_F(Wills, R63_free_each_kind_of_lock_and_notify_its_waiter) {
    Mortal holder{holds_each_kind, cluster_.uris(), wills_.path()};
    const auto recorder = std::make_shared<Recorder>();
    Redlock rival{cluster_.uris(),
                  {.node_timeout = 5s, .retry = {.base = 1min, .cap = 1min}, .observer = recorder}};
    const auto wait_for = [&](const Resources& resources) {
        return std::async(std::launch::async,
                          [&rival, resources] { return rival.lock(resources, {.wait = 1min}); });
    };
    auto one = wait_for("one");
    auto permit = wait_for(one_of("pool", 1));
    for (const char* queue : {"{one}:redlock-queue", "{pool}:redlock-queue"}) {
        ASSERT_TRUE(eventually(patience, [&] { return cluster_[0].query({"EXISTS", queue}).number() == 1; }));
    }
    holder.process.kill();
    EXPECT_EQ(execute(), "7");
    EXPECT_THAT(files(), IsEmpty());
    EXPECT_TRUE(recorder->hears("notified one")) << recorder->text();
    EXPECT_TRUE(recorder->hears("notified pool")) << recorder->text();
    EXPECT_GT(one.get().value().fencing_token(), std::stoull(holder.note));
    EXPECT_TRUE(got(permit.get()));
    EXPECT_TRUE(is_clean(cluster_));
    EXPECT_EQ(execute(), "0");
}

TEST_F(Wills, R61_a_stopped_or_disconnected_holder_keeps_its_lock) {
    Mortal holder{holds_one, cluster_.uris(), wills_.path()};
    EXPECT_EQ(execute(), "0");
    holder.process.stop();
    EXPECT_EQ(execute(), "0");
    for (RedisServer& node : cluster_) node.query({"CLIENT", "KILL", "USER", "default"});
    EXPECT_EQ(execute(), "0");
    EXPECT_EQ(cluster_.count_holding("name"), 3U);
    holder.process.kill();
    EXPECT_EQ(execute(), "1");
    EXPECT_EQ(cluster_.count_holding("name"), 0U);
}

TEST_F(Wills, R63_a_lock_that_was_adopted_after_the_death_stays) {
    const Token token = Token::parse(dies_after(holds_one));
    Lock adopted = locks_.adopt("name", token, beyond_the_test).value();
    EXPECT_EQ(execute(), "0");
    EXPECT_THAT(files(), IsEmpty());
    EXPECT_TRUE(adopted.extend(beyond_the_test));
}

TEST_F(Wills, R63_a_lock_without_its_counter_stays) {
    dies_after(holds_one);
    for (RedisServer& node : cluster_) node.query({"DEL", "{name}:redlock-fence"});
    EXPECT_EQ(execute(), "0");
    EXPECT_EQ(cluster_.count_holding("name"), 3U);
}

TEST_F(Wills, R63_a_late_will_leaves_the_next_holder_alone) {
    dies_after(holds_one);
    for (RedisServer& node : cluster_) node.query({"SET", "name", "a client without fencing"});
    EXPECT_EQ(execute(), "0");
    EXPECT_EQ(cluster_.count_holding("name"), 3U);
    EXPECT_THAT(files(), IsEmpty());
}

const Story adopts_a_handoff{"adopts_a_handoff", [](Life& life) {
                                 Redlock locks{life.nodes, life.options()};
                                 const Lock lock =
                                     locks.adopt(Handoff::parse(life.argument), beyond_the_test).value();
                                 life.note();
                             }};

// A queue delivers a message again if its receiver dies.
TEST_F(Wills, R63_a_hand_over_that_arrives_again_gives_no_lock_that_the_will_frees) {
    const Handoff handoff = locks_.try_lock("name", beyond_the_test).value().detach();
    ASSERT_THAT(handoff.fencing_tokens, SizeIs(1));
    dies_after(adopts_a_handoff, handoff.str());
    const auto again = locks_.adopt(handoff, beyond_the_test);
    ASSERT_FALSE(again);
    EXPECT_EQ(again.error(), errc::lost);
    EXPECT_EQ(execute(), "1");
}

const Story detaches{"detaches", [](Life& life) {
                         Redlock locks{life.nodes, life.options()};
                         Lock lock = locks.try_lock("name", beyond_the_test).value();
                         life.note();
                         life.note(lock.detach().str());
                     }};

TEST_F(Wills, R62_a_lock_that_was_handed_over_stays) {
    Mortal holder{detaches, cluster_.uris(), wills_.path()};
    holder.go_on();
    holder.await_note();
    holder.process.kill();
    EXPECT_EQ(execute(), "0");
    EXPECT_TRUE(got(locks_.adopt(Handoff::parse(holder.note), 10s)));
}

TEST_F(Wills, R63_an_old_content_of_the_file_frees_no_adopted_lock) {
    Mortal holder{detaches, cluster_.uris(), wills_.path()};
    const std::string backup = content_of(files().at(0));
    holder.go_on();
    holder.await_note();
    holder.process.kill();
    Lock adopted = locks_.adopt(Handoff::parse(holder.note), beyond_the_test).value();
    set_content(files().at(0), backup);
    EXPECT_EQ(execute(), "0");
    EXPECT_TRUE(adopted.extend(beyond_the_test));
}

// Two threads take turns until one is passed the lock. The argument says whether it then detaches.
const Story passes_on{
    "passes_on", [](Life& life) {
        Options options = life.options();
        options.pass_limit = 1min;
        const auto recorder = std::make_shared<Recorder>();
        options.observer = recorder;
        Redlock locks{life.nodes, options};
        const auto take = [&] { return locks.lock("name", {.ttl = beyond_the_test, .wait = 1min}).value(); };
        for (Lock first = take();;) {
            const std::size_t waits = recorder->count("waiting");
            auto waiter = std::async(std::launch::async, take);
            static_cast<void>(recorder->hears("waiting", waits + 1));
            static_cast<void>(first.unlock());
            Lock second = waiter.get();
            if (second.token() == first.token()) {
                static_cast<void>(first.unlock());  // a second unlock must not touch the entry
                return life.note(life.argument == "detach" ? second.detach().str() : "");
            }
            first = std::move(second);
        }
    }};

TEST_F(Wills, R62_the_entry_goes_with_a_lock_that_is_passed_on) {
    dies_after(passes_on);
    EXPECT_EQ(execute(), "1");
    const Handoff handoff = Handoff::parse(dies_after(passes_on, "detach"));
    EXPECT_EQ(execute(), "0");
    EXPECT_TRUE(got(locks_.adopt(handoff, 10s)));
}

const Story holds_what_must_stay{
    "holds_what_must_stay", [](Life& life) {
        Redlock locks{life.nodes, life.options()};
        warm_up(locks);
        const Lock job = locks.lock("job", {.ttl = beyond_the_test, .at_least = beyond_the_test}).value();
        const Lock reader = locks.try_lock(shared("read"), beyond_the_test).value();
        const Lock mixed = locks.try_lock({shared("also read"), "written"}, beyond_the_test).value();
        Lock writer = locks.try_lock("shared later", beyond_the_test).value();
        writer.share().value();
        static_cast<void>(locks.inspect("job"));
        life.note();
    }};

TEST_F(Wills, R62_readers_and_locks_with_at_least_are_not_listed) {
    dies_after(holds_what_must_stay);
    for (const char* name : {"job", "read", "written", "shared later"}) {
        EXPECT_EQ(content_of(files().at(0)).find(name), std::string::npos) << name;
    }
    EXPECT_EQ(execute(), "0");
    for (const char* name : {"job", "read", "written", "shared later"})
        EXPECT_EQ(cluster_.count_holding(name), 3U);
}

const Story keeps_extending{"keeps_extending", [](Life& life) {
                                Redlock locks{life.nodes, life.options()};
                                warm_up(locks);
                                Lock lock = locks.try_lock("name", beyond_the_test).value();
                                static_cast<void>(locks.inspect("name"));
                                life.note(std::to_string(lock.fencing_token()));
                                static_cast<void>(eventually(patience, [&] {
                                    lock.extend(beyond_the_test).value();
                                    return !locks.inspect("name").value().nodes[2].holder.empty();
                                }));
                                life.note();
                            }};

TEST_F(Wills, R62_the_entry_follows_a_raised_ceiling) {
    Mortal holder{keeps_extending, cluster_.uris(), wills_.path()};
    const std::uint64_t fence = std::stoull(holder.note);
    cluster_[2].query({"SET", "{name}:redlock-fence", std::to_string(fence + 5)});
    cluster_[2].query({"DEL", "name"});
    holder.go_on();
    holder.await_note();
    holder.process.kill();
    for (const auto& counter : cluster_.values("{name}:redlock-fence"))
        ASSERT_GT(std::stoull(*counter), fence + 5);
    EXPECT_EQ(execute(), "1");
    EXPECT_EQ(cluster_.count_holding("name"), 0U);
}

const Story raises_in_vain{"raises_in_vain", [](Life& life) {
                               Redlock locks{life.nodes, life.options()};
                               warm_up(locks);
                               Lock lock = locks.try_lock("name", beyond_the_test).value();
                               static_cast<void>(locks.inspect("name"));
                               life.note(lock.token().str());
                               lock.extend(beyond_the_test).value();
                               life.note();
                               locks.run({});  // the restore finds the counter, and a raise follows
                           }};

// The raise never arrives, so the adopter draws a number below that of the raise.
TEST_F(Wills, R62_a_raise_that_no_quorum_has_confirmed_is_not_in_the_entry) {
    DelayProxy proxy{cluster_.uris(), 0ms};
    Mortal holder{raises_in_vain, proxy.uris(), wills_.path()};
    const Token token = Token::parse(holder.note);
    const std::string far_ahead =
        std::to_string(std::stoull(*cluster_[0].get("{name}:redlock-fence")) + 3'600'000'000);
    cluster_[2].query({"SET", "{name}:redlock-fence", far_ahead});
    cluster_[2].query({"DEL", "name"});
    proxy.hang(2);  // so that the extension ends first
    holder.go_on();
    holder.await_note();
    proxy.blackhole(0, Direction::to_node);
    proxy.blackhole(1, Direction::to_node);
    const std::uint64_t scripts = cluster_[2].command_stat("evalsha");
    proxy.resume(2);
    holder.go_on();
    // It runs the extension, the restore and the raise.
    ASSERT_TRUE(eventually(patience, [&] { return cluster_[2].command_stat("evalsha") >= scripts + 3; }));
    holder.process.kill();
    const Lock adopted = locks_.adopt("name", token, beyond_the_test).value();
    EXPECT_EQ(execute(), "0");
    EXPECT_GE(cluster_.count_holding("name"), 2U);
}

[[nodiscard]] std::vector<Shard> shards_on(const Endpoints& nodes) {
    const auto& list = nodes.list();
    return {{"one", std::vector{list[0]}},
            {"../two", std::vector{list[1]}},
            {std::string(300, '3'), std::vector{list[2]}}};
}

const Story holds_on_shards{
    "holds_on_shards", [](Life& life) {
        Shards shards{shards_on(life.nodes), life.options()};
        std::vector<Lock> held;
        held.reserve(30);
        for (int i = 0; i < 30; ++i)
            held.push_back(shards.try_lock(std::to_string(i), beyond_the_test).value());
        life.note();
    }};

TEST_F(Wills, each_shard_has_a_directory_of_its_own) {
    dies_after(holds_on_shards);
    EXPECT_THAT(files(), SizeIs(3));
    EXPECT_TRUE(exists(wills_.path() / "%2E%2E%2Ftwo"));
    std::vector<Shard> more = shards_on(cluster_.uris());
    more.push_back({"new", "unix:///none"});
    Shards shards{more, patient()};
    EXPECT_EQ(outcome_of(execute_wills(shards, wills_.path())), "30");
    EXPECT_THAT(cluster_.keys_left(), IsEmpty());
    EXPECT_THAT(files(), IsEmpty());
}

const Story holds_thousands{"holds_thousands", [](Life& life) {
                                Options options = life.options({.capacity = 3000});
                                options.fence_suffix = "counter";
                                Redlock locks{life.nodes, options};
                                std::vector<Lock> held;
                                for (int i = 0; i < 3; ++i) {
                                    std::vector<std::string> names(1000);
                                    for (std::size_t n = 0; n < names.size(); ++n)
                                        names[n] = std::to_string(i) + "/" + std::to_string(n);
                                    held.push_back(locks.try_lock(names, beyond_the_test).value());
                                }
                                life.note();
                            }};

TEST_F(Wills, many_locks_fit_a_small_backlog_and_keep_their_suffix) {
    dies_after(holds_thousands);
    Redlock narrow{cluster_.uris(), {.node_timeout = 5s, .backlog = 200}};
    EXPECT_EQ(outcome_of(execute_wills(narrow, wills_.path())), "3000");
}

TEST_F(Wills, R63_a_will_stays_until_a_quorum_has_answered) {
    dies_after(holds_one);
    DelayProxy proxy{cluster_.uris(), 0ms};
    Redlock cut_off{proxy.uris(), {.connect_timeout = 200ms, .reconnect_max = 10ms}};
    proxy.hang(0);
    proxy.hang(1);
    EXPECT_THAT(
        outcome_of(execute_wills(cut_off, wills_.path())),
        StartsWith("unreachable: could not confirm the release of 'name' in '" + wills_.path().string()));
    EXPECT_THAT(files(), SizeIs(1));
    proxy.resume(0);
    proxy.resume(1);
    EXPECT_TRUE(eventually(patience, [&] { return execute_wills(cut_off, wills_.path()).has_value(); }));
    EXPECT_THAT(files(), IsEmpty());
    EXPECT_TRUE(got(locks_.try_lock("name", 10s)));
}

TEST_F(Wills, far_nodes_need_no_setting) {
    dies_after(holds_one);
    const DelayProxy proxy{cluster_.uris(), 60ms};
    Redlock far{proxy.uris()};
    EXPECT_EQ(outcome_of(execute_wills(far, wills_.path())), "1");
}

TEST_F(Wills, a_hung_node_delays_only_the_first_execution) {
    Redlock quick{cluster_.uris(), {.node_timeout = 1s, .quorum_timeout = patience}};
    warm_up(quick);
    const std::array<WillFolder, 6> folders;
    for (const WillFolder& folder : folders)
        Mortal{holds_one, cluster_.uris(), folder.path(), folder.path()}.process.kill();
    cluster_[2].pause();
    EXPECT_EQ(outcome_of(execute_wills(quick, folders[0].path())), "1");
    const auto began = std::chrono::steady_clock::now();
    for (std::size_t i = 1; i < 6; ++i) EXPECT_EQ(outcome_of(execute_wills(quick, folders[i].path())), "1");
    EXPECT_LT(std::chrono::steady_clock::now() - began, 5s) << "each has waited for a node_timeout";
    cluster_[2].resume();
    EXPECT_TRUE(is_clean(cluster_));
}

TEST_F(Wills, a_will_for_other_nodes_waits_for_those) {
    dies_after(holds_one);
    const Cluster strangers{3};
    Redlock elsewhere = connect_to(strangers);
    ASSERT_TRUE(elsewhere.try_lock("name", 10s).value().unlock());  // the name has a later counter there
    Redlock on_a_minority{cluster_[0].uri(), patient()};
    for (Redlock* const wrong : {&elsewhere, &on_a_minority}) {
        EXPECT_THAT(outcome_of(execute_wills(*wrong, wills_.path())),
                    AllOf(HasSubstr("' was written for other URIs"), Not(HasSubstr("resources freed"))));
    }
    EXPECT_EQ(execute(), "1");
}

// A late grant leaves a counter above the ceiling. That key and a silent node's make a quorum.
TEST_F(Wills, R63_a_will_stays_while_a_silent_node_decides) {
    dies_after(holds_one);
    cluster_[2].query({"INCRBY", "{name}:redlock-fence", "5000000"});
    cluster_[0].query({"ACL", "SETUSER", "default", "resetkeys"});
    EXPECT_THAT(execute(), StartsWith("unreachable: "));
    cluster_[0].query({"ACL", "SETUSER", "default", "allkeys"});
    EXPECT_TRUE(eventually(patience, [&] { return execute() == "1"; }));
    EXPECT_EQ(cluster_.count_holding("name"), 1U);
}

TEST_F(Wills, the_same_nodes_may_have_other_uris_even_if_the_locks_have_expired) {
    dies_after(holds_one);
    for (RedisServer& node : cluster_) node.query({"DEL", "name"});
    const DelayProxy proxy{cluster_.uris(), 0ms};
    Redlock through_proxy{proxy.uris(), patient()};
    EXPECT_EQ(outcome_of(execute_wills(through_proxy, wills_.path())), "0");
    EXPECT_THAT(files(), IsEmpty());
}

TEST_F(Wills, a_lock_without_room_is_held_but_reported_once) {
    WillLog log;
    {
        Redlock locks{cluster_.uris(), log.added_to(with_will({.capacity = 2}))};
        const auto is_listed = [&](const Resources& resources) {
            const Lock lock = locks.try_lock(resources, beyond_the_test).value();
            return content_of(files().at(0)).find(lock.token().str()) != std::string::npos;
        };
        for (int i = 0; i < 2; ++i) {
            EXPECT_FALSE(is_listed({"a", "b", "c"}));
            EXPECT_FALSE(is_listed({"a", std::string(361, 'n')}));
            EXPECT_TRUE(is_listed({"a", std::string(360, 'n')}));
        }
    }
    EXPECT_THAT(log.lines(), testing::ElementsAre(HasSubstr("'a', 'b', 'c' and locks like it: it is full"),
                                                  HasSubstr("use names of at most 360 bytes")));
}

}  // namespace
}  // namespace redlock::test
