// SPDX-License-Identifier: Apache-2.0
// The mark, which says since when a server has forgotten nothing (R43): who writes it, and what it needs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <deque>
#include <string>
#include <vector>

#include "integration/quarantine_parts.hpp"
#include "integration/waiting_parts.hpp"
#include "support/managed_service.hpp"

namespace redlock::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;

Failure refusal_by(const std::string& uri, const Options& options = patient()) {
    return Redlock{uri, options}.lock("orders/1", one_attempt).error();
}

TEST(Mark, R43_only_a_client_that_has_tried_to_lock_writes_it) {
    RedisServer server{{.is_new = true}};
    Redlock locks{server.uri(), patient()};
    EXPECT_TRUE(locks.inspect("name"));
    EXPECT_TRUE(locks.check().value().is_fit());
    EXPECT_EQ(finding_of(locks, Finding::Code::unmarked).value().severity, Severity::note);
    EXPECT_THAT(server.keys(), testing::IsEmpty());

    EXPECT_TRUE(meets_pause(locks.lock("name", one_attempt)));
    EXPECT_FALSE(finding_of(locks, Finding::Code::unmarked));
    EXPECT_THAT(server.get("redlock-since").value(),
                testing::MatchesRegex("[0-9]+ " + server.info("server", "run_id") + " 0 -"));
    EXPECT_EQ(server.pttl("redlock-since"), std::chrono::milliseconds::max());
}

TEST(Mark, R43_only_an_accepted_login_writes_it_and_each_database_and_prefix_has_its_own) {
    RedisServer server{{.tcp = true,
                        .users = {"app on >secret ~* +@all", "fixed on >secret ~* +@all -select"},
                        .is_new = true}};
    for (const std::string& uri :
         {server.tcp_uri("app:wrong"), server.tcp_uri("nobody:secret"), server.tcp_uri(":needless"),
          server.tcp_uri() + "/99", server.tcp_uri("fixed:secret") + "/1"}) {
        EXPECT_FALSE(refusal_by(uri).quarantine_remaining()) << uri;
    }
    EXPECT_TRUE(refusal_by(server.tcp_uri("app:secret") + "/1").quarantine_remaining());
    EXPECT_THAT(server.keys(), testing::IsEmpty());

    Options billing = patient();
    billing.meta_prefix = "billing-";
    server.write_old_mark();
    EXPECT_TRUE(refusal_by(server.uri(), billing).quarantine_remaining());
    EXPECT_TRUE(server.get("billing-since"));
}

TEST(Mark, R43_foreign_data_stays_and_a_mark_from_the_future_starts_again) {
    RedisServer server;
    const std::string mark = server.get("redlock-since").value();
    server.query({"SET", "redlock-since", "9999999999999" + mark});
    EXPECT_LE(refusal_by(server.uri()).quarantine_remaining().value(), 31s);

    server.query({"SET", "redlock-since", "not ours"});
    EXPECT_THAT(refusal_by(server.uri()).message(), HasSubstr("Options::meta_prefix"));
    EXPECT_EQ(server.get("redlock-since"), "not ours");
    server.query({"DEL", "redlock-since"});
    server.query({"HSET", "redlock-since", "not", "ours"});
    EXPECT_THAT(refusal_by(server.uri()).message(), HasSubstr("Options::meta_prefix"));
    EXPECT_EQ(server.query({"TYPE", "redlock-since"}).text, "hash");
}

TEST(Mark, R43_a_user_without_INFO_or_the_key_gets_no_lock_and_learns_which_right_it_lacks) {
    RedisServer server{
        {.users = {"blind on >secret ~* +@all -info", "keyless on >secret ~orders/* ~{orders/* +@all"}}};
    const auto expect_refusal = [&](const std::string& user, const std::string& right) {
        Redlock locks{"unix://" + user + ":secret@" + server.socket_path(), patient()};
        const Failure failure = locks.try_lock("orders/" + user, 10s).error();
        EXPECT_THAT(failure.message(), AllOf(HasSubstr("ACL SETUSER"), HasSubstr(right)));
        EXPECT_TRUE(failure.is_login_refused());
        EXPECT_FALSE(failure.quarantine_remaining());
        server.query({"ACL", "SETUSER", user, right});
        EXPECT_TRUE(eventually(patience, [&] { return got(locks.try_lock("orders/" + user, 10s)); }));
    };
    expect_refusal("blind", "+info");
    expect_refusal("keyless", "~redlock-since");
}

TEST(Mark, R43_the_user_that_0_7_recommends_locks_and_reclaims) {
    if (!knows_channel_rights()) GTEST_SKIP() << "this server has no channel permissions";
    RedisServer server{
        {.users = {"locks on >secret resetkeys ~orders/* ~{orders/* ~redlock-lists ~redlock-since "
                   "resetchannels &redlock:* +set +get +del +exists +pttl +pexpire +time +eval "
                   "+evalsha +script|load +zadd +zrank +zrange +zrem +publish +subscribe +info "
                   "+client|id +client|setname +client|kill +select"}}};
    const std::string uri = "unix://locks:secret@" + server.socket_path();
    server.query({"SET", "redlock-since", "since 1700000000 in any"});
    ASSERT_TRUE(got(Redlock{uri, quarantined_for(1s)}.try_lock("orders/first", 1s)));

    server.write_old_mark();
    Redlock holder{uri, patient()};
    auto all = hold_every_kind(holder, {.ttl = 30s}, "orders/");
    server.query({"FLUSHALL"});
    EXPECT_TRUE(refusal_by(uri).quarantine_remaining());
    EXPECT_TRUE(extend_all(all, 30s));
    EXPECT_THAT(server.query({"ACL", "LOG"}).elements, testing::IsEmpty());
}

TEST(Mark, R43_a_service_without_a_run_ID_and_without_INFO_in_scripts_votes_by_it_alone) {
    RedisServer server{{.is_new = true}};
    const ManagedService service{server, {.not_in_scripts = {"info"}, .hidden_fields = {"run_id"}}};
    EXPECT_TRUE(got(Redlock{service.uri(), quarantined_for(1s)}.try_lock("first", 1s)));

    server.write_old_mark();
    Redlock holder{service.uri(), patient()};
    Lock lock = holder.lock("orders/1", {.ttl = 30s, .wait_unreachable = 0ms}).value();
    server.query({"FLUSHALL"});
    EXPECT_TRUE(refusal_by(service.uri()).quarantine_remaining());
    EXPECT_TRUE(lock.extend(30s));
}

TEST(Mark, R43_a_server_that_keeps_evicting_grants_nothing_and_its_holders_keep_reclaiming) {
    RedisServer server{with_eviction_policy()};
    Redlock holder{server.uri(), patient()};
    Redlock rival{server.uri(), quarantined_for(1s)};
    Lock lock = holder.try_lock("job", 30s).value();
    const auto until = std::chrono::steady_clock::now() + 1500ms;
    while (std::chrono::steady_clock::now() < until) {
        evict_all(server);
        const auto refused = rival.lock("free", one_attempt);
        ASSERT_TRUE(meets_pause(refused));
        ASSERT_THAT(refused.error().message(),
                    AllOf(HasSubstr("it has evicted keys"), HasSubstr("maxmemory")));
        ASSERT_TRUE(lock.extend(30s));
        rival.run_for(100ms);
    }
    EXPECT_EQ(finding_of(rival, Finding::Code::has_evicted).value().severity, Severity::warning);
    EXPECT_TRUE(got(rival.lock("free", {.wait = patience})));
}

TEST(Mark, R43_a_full_server_gets_it_once_it_has_room_and_its_holders_go_on) {
    RedisServer server;
    Redlock locks{server.uri(), patient()};
    Lock lock = locks.try_lock("job", 30s).value();
    server.query({"DEL", "redlock-since"});
    server.query({"CONFIG", "SET", "maxmemory", "1"});
    Redlock newcomer{server.uri(), patient()};
    EXPECT_THAT(newcomer.lock("name", one_attempt).error().message(), HasSubstr("OOM"));
    EXPECT_THAT(locks.lock("name", one_attempt).error().message(), HasSubstr("OOM"));
    EXPECT_TRUE(lock.extend(30s));
    EXPECT_TRUE(lock.unlock());

    server.query({"CONFIG", "SET", "maxmemory", "0"});
    EXPECT_TRUE(meets_pause(newcomer.lock("name", one_attempt)));
    EXPECT_TRUE(server.get("redlock-since"));
}

// Each server has a mark of its own, so only check() can tell.
TEST(Mark, R82_check_finds_two_servers_behind_one_address) {
    Cluster servers{2};
    for (const std::size_t count : {1U, 2U}) {
        FakeNode::Behaviour in_turn;
        in_turn.on_numbered_request = [&](const Request& request, std::size_t connection) -> Answer {
            if (request[0] == "CLIENT") return agreeable_answer(request);
            return ManagedService::resp_of(servers[connection % count].query(request));
        };
        const FakeNode balancer{in_turn};
        Redlock locks{balancer.uri(), patient()};
        const CheckReport report = locks.check().value();
        EXPECT_EQ(report.is_fit(), count == 1) << report;
        EXPECT_EQ(to_string(report).contains("error several_servers"), count == 2) << report;
    }
}

}  // namespace
}  // namespace redlock::test
