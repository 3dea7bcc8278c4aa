// SPDX-License-Identifier: Apache-2.0
// Readers and writers on real nodes: exclusion, fencing tokens, share() and hand-over.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <stdexcept>
#include <string>
#include <vector>

#include "integration/reader_parts.hpp"
#include "support/got.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;

using Readers = ThreeClients;

// docs/reference/measurements.md has this number.
TEST_F(Readers, the_second_costs_a_node_ten_commands_per_resource) {
    constexpr std::size_t count = 64;
    std::vector<ResourceAccess> reads;
    reads.reserve(count);
    for (std::size_t i = 0; i < count; ++i) reads.push_back(shared("r" + std::to_string(i)));
    const auto commands_per_resource = [&] {
        const auto total = [&] { return std::stoul(cluster[0].info("stats", "total_commands_processed")); };
        Redlock locks{cluster[0].uri(), patient()};
        static_cast<void>(locks.nodes());
        const std::size_t before = total();
        static_cast<void>(locks.try_lock(reads, 60s).value().detach());
        return (total() - before) / count;
    };
    commands_per_resource();
    EXPECT_LE(commands_per_resource(), 10U);
}

TEST_F(Readers, R45_hold_together_and_keep_writers_out_until_the_last_has_left) {
    const auto sets_have = [&](long long readers) {
        return on_every_node([&](RedisServer& node) {
            return node.query({"ZCARD", "{name}:redlock-readers"}).number() == readers;
        });
    };
    auto first = a.try_lock(shared("name"), 60s).value();
    auto second = b.try_lock(shared("name"), 60s).value();
    ASSERT_TRUE(sets_have(2));
    EXPECT_TRUE(first.is_shared());
    EXPECT_THAT(c.try_lock("name", 60s).error().message(), HasSubstr("readers hold it"));
    ASSERT_TRUE(first.unlock());
    ASSERT_TRUE(sets_have(1));
    for (RedisServer& node : cluster)
        EXPECT_NE(node.query({"SET", "name", "x", "NX", "PX", "100"}).text, "OK");
    ASSERT_TRUE(second.unlock());
    EXPECT_TRUE(is_clean(cluster));
    EXPECT_TRUE(got(c.try_lock("name", 60s)));
}

TEST_F(Readers, R45_are_kept_out_by_a_writer_of_another_library) {
    occupy(cluster, "name", 60s);
    const auto denied = a.try_lock(shared("name"), 60s);
    EXPECT_EQ(denied.error(), errc::contended);
    EXPECT_FALSE(denied.error().is_split());
    EXPECT_TRUE(on_every_node([](RedisServer& node) { return node.get("name") == "theirs"; }));
}

TEST_F(Readers, R45_the_resource_lasts_as_long_as_its_longest_reader) {
    auto longer = a.try_lock(shared("name"), 1h).value();
    ASSERT_TRUE(lasts("name", 50min, 1h));
    auto shorter = b.try_lock(shared("name"), 60s).value();
    ASSERT_TRUE(lasts("{name}:redlock-readers", 50min, 61min));
    ASSERT_TRUE(longer.extend(30s));  // a reader's end is never lowered
    EXPECT_LE(longer.remaining(), 30s);
    EXPECT_TRUE(lasts("name", 50min, 61min));
    ASSERT_TRUE(longer.unlock());
    EXPECT_TRUE(lasts("name", 30s, 60s));
    ASSERT_TRUE(shorter.extend(2h));
    EXPECT_TRUE(lasts("name", 110min, 2h));
}

TEST_F(Readers, R45_a_reader_that_crashed_expires_while_others_go_on) {
    auto staying = a.try_lock(shared("name"), 1h).value();
    static_cast<void>(b.lock(shared("name"), {.ttl = 300ms, .wait = patience}).value().detach());
    ASSERT_TRUE(eventually(patience, [&] { return a.inspect("name")->readers == 1; }));
    ASSERT_TRUE(staying.unlock());
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(Readers, R45_several_resources_have_modes_of_their_own) {
    auto reader = a.try_lock(shared("catalog"), 60s).value();
    auto both = b.try_lock({shared("catalog"), "order"}, 60s).value();
    EXPECT_TRUE(both.is_shared("catalog"));
    EXPECT_FALSE(both.is_shared("order"));
    EXPECT_FALSE(both.is_shared());
    EXPECT_TRUE(both.extend(2min));
    const std::vector<ResourceAccess> wanted{{"other", false}, {"order", true}};
    EXPECT_THAT(c.try_lock(wanted, 60s).error().message(), HasSubstr("'order' of"));
    EXPECT_EQ(c.inspect("other")->state, Inspection::State::available);
    EXPECT_EQ(c.try_lock({shared("x"), "x"}, 60s).error(), errc::invalid_argument);
    ASSERT_TRUE(both.unlock());
    ASSERT_TRUE(reader.unlock());
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(Readers, R45_work_without_fencing_and_without_notices) {
    Options options = patient();
    options.fencing = options.notify = false;
    auto plain = connect_to(cluster, options);
    auto other = connect_to(cluster, options);
    auto first = plain.try_lock("name", 60s).value();
    ASSERT_TRUE(first.share());
    auto second = other.lock(shared("name"), for_long).value();
    EXPECT_EQ(second.fencing_token(), 0U);
    EXPECT_TRUE(first.extend(2min));
    EXPECT_EQ(plain.try_lock("name", 60s).error(), errc::contended);
    EXPECT_TRUE(first.unlock());
    EXPECT_TRUE(second.unlock());
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(Readers, R30_leave_other_data_in_the_key_of_their_set_alone) {
    on_all({"SET", "{name}:redlock-readers", "theirs"});
    auto first = a.try_lock(shared("name"), 60s).value();
    ASSERT_TRUE(lasts("name", 1s, 60s));
    EXPECT_THAT(b.try_lock(shared("name"), 60s).error().message(), HasSubstr("FOREIGN the set of readers"));
    ASSERT_TRUE(first.unlock());
    EXPECT_TRUE(
        on_every_node([](RedisServer& node) { return node.get("{name}:redlock-readers") == "theirs"; }));

    on_all({"ZADD", "{other}:redlock-readers", "1", "theirs"});
    on_all({"PEXPIRE", "{other}:redlock-readers", "60000"});
    const auto sole = a.try_lock(shared("other"), 60s).value();
    ASSERT_TRUE(lasts("other", 1s, 60s));
    EXPECT_THAT(b.try_lock(shared("other"), 60s).error().message(), HasSubstr("FOREIGN the set of readers"));
}

TEST_F(Readers, R46_share_a_fencing_token_between_those_of_the_writers) {
    const auto before = a.try_lock("name", 60s).value().fencing_token();
    ASSERT_TRUE(is_clean(cluster));
    auto first = b.try_lock(shared("name"), 60s).value();
    ASSERT_TRUE(lasts("name", 1s, 60s));
    auto second = c.try_lock(shared("name"), 60s).value();
    EXPECT_GT(first.fencing_token(), before);
    EXPECT_EQ(second.fencing_token(), first.fencing_token());
    ASSERT_TRUE(first.unlock());
    ASSERT_TRUE(second.unlock());
    EXPECT_GT(a.lock("name", for_long).value().fencing_token(), second.fencing_token());
}

TEST_F(Readers, R46_a_reader_gets_a_new_token_if_the_counter_was_lost) {
    const auto before = a.try_lock("name", 60s).value().fencing_token();
    ASSERT_TRUE(is_clean(cluster));
    auto first = b.try_lock(shared("name"), 60s).value();
    ASSERT_TRUE(lasts("name", 1s, 60s));
    on_all({"DEL", "{name}:redlock-fence"});
    EXPECT_GT(c.try_lock(shared("name"), 60s).value().fencing_token(), before);
}

TEST_F(Readers, R46_an_extension_compares_with_the_floor_and_not_with_the_counter) {
    auto reader = a.try_lock(shared("name"), 60s).value();
    ASSERT_TRUE(lasts("name", 1s, 60s));
    const std::string later = std::to_string(reader.fencing_token() + 5);
    on_all({"SET", "{name}:redlock-fence", later});  // as another reader's commit does
    EXPECT_TRUE(reader.extend(2min));
    ASSERT_TRUE(lasts("name", 61s, 2min));
    // A later writer came and went, and a late request has put the reader into the next reading.
    on_all({"SET", "name", "redlock:readers " + later + " " + reader.token().str(), "PX", "60000"});
    const std::stop_token lost = reader.lost();
    EXPECT_EQ(reader.extend(2min).error(), errc::lost);
    EXPECT_TRUE(eventually(patience, [&] { return lost.stop_requested(); }));
}

TEST_F(Readers, R46_a_commit_must_be_above_the_floor) {
    cluster[0].query({"SET", "name", "redlock:readers 7 ours", "PX", "60000"});
    const auto commit = [&](const char* token, const char* fence) {
        return cluster[0]
            .query({"EVAL", std::string{redlock::detail::text_of(redlock::detail::reader_commit_script)}, "3",
                    "name", "{name}:redlock-fence", "{name}:redlock-readers", token, "1", "60000", fence})
            .number();
    };
    EXPECT_EQ(commit("ours", "7"), 0);
    EXPECT_EQ(commit("theirs", "8"), 0);
    EXPECT_EQ(commit("ours", "8"), 1);
}

TEST_F(Readers, R46_renewals_restore_a_reader_on_a_node_that_lost_it) {
    auto reader = a.lock(shared("name"), {.ttl = 2s, .renew = true}).value();
    ASSERT_TRUE(lasts("name", 1ms, 2s));
    cluster[1].query({"DEL", "name"});
    EXPECT_TRUE(lasts("name", 1ms, 2s));
    EXPECT_TRUE(reader.owns_lock());
}

TEST_F(Readers, R46_share_lets_waiting_readers_in_and_takes_a_new_fencing_token) {
    auto writer = a.try_lock("name", 1h).value();
    const auto written = writer.fencing_token();
    const std::stop_token lost = writer.lost();
    auto waiting = wait_in_thread(b, shared("name"));
    ASSERT_TRUE(are_queued(cluster, "name", 1));
    ASSERT_TRUE(writer.share());
    EXPECT_TRUE(writer.is_shared());
    EXPECT_GT(writer.fencing_token(), written);
    EXPECT_GT(writer.remaining(), 50min);
    ASSERT_TRUE(is_soon_over(waiting));
    EXPECT_TRUE(waiting.get());
    EXPECT_EQ(c.try_lock("name", 60s).error(), errc::contended);
    EXPECT_TRUE(writer.share());
    EXPECT_TRUE(writer.extend(2h));
    EXPECT_FALSE(lost.stop_requested());
    ASSERT_TRUE(writer.unlock());
    EXPECT_EQ(writer.share().error(), errc::lost);
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(Readers, R46_a_share_that_is_not_confirmed_loses_the_lock) {
    auto writer = a.try_lock("name", 1h).value();
    ASSERT_TRUE(lasts("name", 1s, 1h));
    const std::stop_token lost = writer.lost();
    on_all({"SET", "{name}:redlock-fence", std::to_string(writer.fencing_token() + 1)});  // a later holder
    EXPECT_EQ(writer.share().error(), errc::lost);
    EXPECT_FALSE(writer.owns_lock());
    EXPECT_TRUE(eventually(patience, [&] { return lost.stop_requested(); }));
    EXPECT_EQ(writer.unlock().error(), errc::lost);
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(Readers, R11_a_share_loses_the_lock_if_one_node_is_down_and_the_others_have_lost_the_key) {
    Redlock locks = connect_to(cluster, without_quarantine(joining()));
    auto writer = locks.try_lock("name", 1h).value();
    ASSERT_TRUE(lasts("name", 1s, 1h));
    const std::stop_token lost = writer.lost();
    on_all({"FLUSHALL"});
    cluster[2].kill();
    EXPECT_EQ(writer.share().error(), errc::lost);
    EXPECT_FALSE(writer.owns_lock());
    EXPECT_TRUE(eventually(patience, [&] { return lost.stop_requested(); }));
}

TEST_F(Readers, R46_a_local_writer_waits_for_the_readers_that_a_share_lets_in) {
    Options options = counting_waits();
    options.fencing = false;  // so that the fencing tokens do not limit the passes
    auto locks = connect_to(cluster, options);
    auto writer = locks.lock("name", for_long).value();
    // The reader must wait first. Otherwise the next writer may keep it out (R47).
    auto waiting = wait_in_thread(b, shared("name"));
    ASSERT_TRUE(are_queued(cluster, "name", 1));
    auto next = wait_in_thread(locks, "name");
    ASSERT_TRUE(have_waited(1));
    ASSERT_TRUE(writer.share());
    ASSERT_TRUE(is_soon_over(waiting));
    auto reader = waiting.get().value();
    ASSERT_TRUE(writer.unlock());
    EXPECT_TRUE(are_queued(cluster, "name", 1));
    EXPECT_EQ(next.wait_for(0s), std::future_status::timeout);
    ASSERT_TRUE(reader.unlock());
    EXPECT_TRUE(next.get());
}

TEST_F(Readers, are_handed_over_with_their_modes) {
    auto both = a.try_lock({shared("catalog"), "order"}, 60s).value();
    const std::string text = both.detach().str();
    EXPECT_TRUE(text.starts_with("redlock2 rw "));
    auto adopted = b.adopt(Handoff::parse(text), 2min).value();
    EXPECT_TRUE(adopted.is_shared("catalog"));
    EXPECT_EQ(adopted.fencing_token("catalog"), both.fencing_token("catalog"));
    const Token token = adopted.detach().token;
    EXPECT_EQ(c.adopt({"catalog", "order"}, token, 60s).error(), errc::lost);
    auto by_token = c.adopt({shared("catalog"), "order"}, token, 60s).value();
    EXPECT_GT(by_token.fencing_token("order"), both.fencing_token("order"));
    ASSERT_TRUE(by_token.unlock());
    EXPECT_TRUE(is_clean(cluster));
    for (const char* bad :
         {"redlock2 w t 1 1 1:a", "redlock2 rr t 1 1 1:a", "redlock2 x t 1 1 1:a", "redlock2 t 1 1 1:a"}) {
        EXPECT_THROW(static_cast<void>(Handoff::parse(bad)), std::invalid_argument) << bad;
    }
}

TEST_F(Readers, show_in_an_inspection) {
    auto first = a.try_lock(shared("name"), 60s).value();
    ASSERT_TRUE(lasts("name", 1s, 60s));
    EXPECT_EQ(c.inspect("name")->readers, 1U);
    auto second = b.try_lock(shared("name"), 1h).value();
    ASSERT_TRUE(lasts("name", 2min, 1h));
    const Inspection seen = c.inspect("name").value();
    EXPECT_EQ(seen.state, Inspection::State::held);
    EXPECT_EQ(seen.holder, "readers");
    EXPECT_EQ(seen.readers, 2U);
    EXPECT_GT(seen.remaining, 50min);
}

TEST_F(Readers, check_notes_the_rights_that_only_they_need) {
    Options options = patient();
    options.notify = false;
    on_all(
        {"ACL", "SETUSER", "default", "-zadd", "resetkeys", "~name", "~{name}:redlock-fence", "~redlock*"});
    const CheckReport report = connect_to(cluster, options).check("name").value();
    const auto found =
        std::find_if(report.findings.begin(), report.findings.end(),
                     [](const Finding& finding) { return finding.code == Finding::Code::missing_rights; });
    ASSERT_NE(found, report.findings.end());
    EXPECT_EQ(found->severity, Severity::note);
    EXPECT_THAT(found->remedy, HasSubstr("+zadd ~{name}:redlock-readers"));
}

}  // namespace
}  // namespace redlock::test
