// SPDX-License-Identifier: Apache-2.0
// Each fault of a node has one beginning and one end in the log, and nothing else is a warning. Rule R78.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "support/warnings.hpp"
#include "unit/scripted_world.hpp"

namespace redlock::test {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;

class NodeLog : public testing::Test {
   public:
    ScriptedRedlock& locks() {
        if (!locks_) locks_.emplace(connected_to(world, log_.added_to(options)));
        return *locks_;
    }

    // Locks, extends and unlocks every 100 ms.
    void work_for(Nanoseconds time) {
        for (const auto end = world.clock.now() + time; world.clock.now() < end; world.clock.advance(100ms)) {
            auto lock = locks().try_lock(std::to_string(++names_), 10s);
            ASSERT_TRUE(lock && lock->extend(10s) && lock->unlock());
        }
    }

    void stall_for(Nanoseconds time) {
        work_for(100ms);
        world.hang(0);
        work_for(time);
        world.resume(0);
        work_for(200ms);
    }

    void be_full_for(Nanoseconds time) {
        world[0]->says = [](const Request& request) -> std::optional<ModelReply> {
            if (kind_of(request) != "acquire" && kind_of(request) != "restore") return std::nullopt;
            return ModelReply::error("OOM command not allowed");
        };
        work_for(time);
        world[0]->says = nullptr;
    }

    std::vector<std::string> warnings() {
        locks_.reset();
        return log_.at_end();
    }

    World world{3};
    Options options = plain_options();

   private:
    Warnings log_;
    std::optional<ScriptedRedlock> locks_;
    int names_ = 0;
};

TEST_F(NodeLog, R78_a_node_hangs_after_a_second) {
    stall_for(800ms);
    stall_for(800ms);
    stall_for(1300ms);
    EXPECT_THAT(warnings(), ElementsAre(StartsWith("memory://0 hangs: no answer for 1000 ms; fix: "),
                                        "memory://0 answers again"));
}

TEST_F(NodeLog, R78_a_node_hangs_after_quorum_timeout) {
    options.quorum_timeout = 3s;
    stall_for(2800ms);
    stall_for(7s);
    EXPECT_THAT(warnings(),
                ElementsAre(HasSubstr("hangs: no answer for 3000 ms"), HasSubstr("answers again")));
}

TEST_F(NodeLog, R78_a_node_that_falls_behind_but_answers_does_not_hang) {
    world[0]->work_time = 200ms;
    work_for(3s);
    EXPECT_THAT(warnings(), IsEmpty());
}

TEST_F(NodeLog, R78_a_pause_of_the_client_is_no_silence) {
    work_for(100ms);
    world[0]->round_trip = 10ms;
    world.before_telling = [this] { world.clock.advance(5s); };
    work_for(6s);
    EXPECT_THAT(warnings(), IsEmpty());
}

TEST_F(NodeLog, R78_a_connection_that_is_replaced_at_once_is_no_fault) {
    for (int i = 0; i < 3; ++i) {
        work_for(300ms);
        world.cut(0);
    }
    work_for(300ms);
    EXPECT_THAT(warnings(), IsEmpty());
}

TEST_F(NodeLog, R78_a_node_that_hangs_up_at_each_request_is_down_once) {
    work_for(100ms);
    world[0]->says = [this](const Request& /*request*/) -> std::optional<ModelReply> {
        world.cut(0);
        return ModelReply::error("ERR never read");
    };
    work_for(1s);
    world[0]->says = nullptr;
    work_for(300ms);
    EXPECT_THAT(warnings(), ElementsAre(HasSubstr("is down"), "memory://0 is up again"));
}

TEST_F(NodeLog, R78_a_full_node_refuses_until_it_grants_although_it_extends) {
    {
        auto held = locks().try_lock("held", 60s).value();
        be_full_for(100ms);
        for (int i = 0; i < 5; ++i, world.clock.advance(1s)) ASSERT_TRUE(held.extend(60s));
    }
    be_full_for(100ms);
    work_for(3s);
    EXPECT_THAT(warnings(), ElementsAre(AllOf(HasSubstr("0 refuses: OOM"), HasSubstr("raise maxmemory")),
                                        "memory://0 accepts requests again"));
}

TEST_F(NodeLog, R78_a_nearly_full_node_has_one_fault) {
    for (int i = 0; i < 10; ++i) {
        work_for(500ms);
        be_full_for(100ms);
    }
    work_for(3s);
    EXPECT_THAT(warnings(), ElementsAre(HasSubstr("refuses"), HasSubstr("accepts requests again")));
}

TEST_F(NodeLog, R78_a_node_refuses_until_it_releases_although_it_grants) {
    world[0]->says = [](const Request& request) -> std::optional<ModelReply> {
        if (kind_of(request) != "release") return std::nullopt;
        return ModelReply::error("ERR ACL failure in script: no permissions to run the 'del' command");
    };
    work_for(100ms);
    for (int i = 0; i < 15; ++i, world.clock.advance(1s))  // longer than the release is repeated
        static_cast<void>(locks().try_lock("kept" + std::to_string(i), 1s).value().detach());
    work_for(100ms);
    world[0]->says = nullptr;
    work_for(3s);
    EXPECT_THAT(warnings(),
                ElementsAre(AllOf(HasSubstr("0 refuses: "), HasSubstr("give the user the rights")),
                            "memory://0 accepts requests again"));
}

TEST_F(NodeLog, R78_a_refused_trial_of_a_native_release_is_no_fault) {
    int trials = 0;
    options.notify = false;
    world[0]->info.conditional_delete = detail::ConditionalDelete::delifeq;
    world[0]->says = [&](const Request& request) -> std::optional<ModelReply> {
        if (kind_of(request) != "DELIFEQ") return std::nullopt;
        ++trials;
        return ModelReply::error("ERR unknown command");
    };
    work_for(3s);
    EXPECT_THAT(warnings(), IsEmpty());
    EXPECT_EQ(trials, 1);
}

TEST_F(NodeLog, R78_a_full_node_that_crashes_is_down_at_once) {
    be_full_for(100ms);
    world.refuse(0);
    work_for(500ms);
    world.resume(0);
    work_for(3s);
    EXPECT_THAT(warnings(),
                ElementsAre(HasSubstr("refuses"), HasSubstr("is down"), HasSubstr("is up again")));
}

TEST_F(NodeLog, R78_the_last_line_names_the_present_cause) {
    be_full_for(100ms);
    world[0]->says = [](const Request& /*request*/) { return ModelReply::error("MISCONF no disk"); };
    work_for(3s);
    world.refuse(0);
    work_for(3s);
    EXPECT_THAT(warnings(),
                ElementsAre(HasSubstr("maxmemory"), HasSubstr("free space"), HasSubstr("is down")));
}

TEST_F(NodeLog, R78_a_client_that_is_only_denied_sees_the_end_of_BUSY) {
    work_for(100ms);
    for (std::size_t i = 0; i < 3; ++i) world.put(i, "taken", "another", 1h);
    world[0]->says = [](const Request& /*request*/) { return ModelReply::error("BUSY with a script"); };
    world.hang(0);  // Redis says BUSY only after some seconds
    work_for(1300ms);
    world.resume(0);
    for (int i = 0; i < 5; ++i, world.clock.advance(1s)) {
        EXPECT_FALSE(got(locks().try_lock("taken", 10s)));
        world[0]->says = nullptr;
    }
    EXPECT_THAT(warnings(), ElementsAre(HasSubstr("hangs"), HasSubstr("SCRIPT KILL"),
                                        HasSubstr("accepts requests again")));
}

TEST_F(NodeLog, R78_a_restart_ends_with_its_quarantine) {
    options.restart_quarantine = 10s;
    work_for(100ms);
    world.refuse(0);
    work_for(500ms);
    world.restart_empty(0);
    world.resume(0);
    stall_for(500ms);
    work_for(11s);
    EXPECT_THAT(warnings(), ElementsAre(AllOf(HasSubstr("is down"), HasSubstr("fix: start the server")),
                                        HasSubstr("grants no new lock: it has restarted"),
                                        HasSubstr("quarantine is over")));
}

TEST_F(NodeLog, R78_a_release_is_a_warning_if_it_is_refused_but_not_if_it_is_slow) {
    {
        auto slow = locks().try_lock("slow", 5s).value();  // it gives up before a node counts as hung
        auto refused = locks().try_lock("refused", 10s).value();
        for (const std::size_t i : {0U, 1U}) world.hang(i);
        EXPECT_FALSE(slow.unlock());
        for (const std::size_t i : {0U, 1U}) {
            world.resume(i);
            world[i]->says = [](const Request& /*request*/) { return ModelReply::error("MISCONF no disk"); };
        }
        EXPECT_FALSE(refused.unlock());
    }
    EXPECT_THAT(warnings(), testing::UnorderedElementsAre(
                                HasSubstr("0 refuses: MISCONF"), HasSubstr("1 refuses: MISCONF"),
                                AllOf(HasSubstr("unlocked 'refused'"), HasSubstr("MISCONF"))));
}

TEST_F(NodeLog, R78_an_expiring_lock_gets_one_warning) {
    options.quorum_timeout = 50ms;  // so that nodes() moves the time in small steps
    {
        const auto lock = locks().lock("name", {.ttl = 600ms, .renew = true}).value();
        for (const std::size_t i : {0U, 1U}) world.hang(i);
        EXPECT_TRUE(eventually(patience, [&] {
            static_cast<void>(locks().nodes());  // it moves the time
            world.all_move_time = lock.remaining() < 400ms;
            return world.all_move_time.load();
        }));
        EXPECT_TRUE(eventually(patience, [&] { return !lock.owns_lock(); }));
    }
    EXPECT_THAT(warnings(), testing::Contains(HasSubstr("renewal of 'name'")).Times(1));
}

TEST_F(NodeLog, R81_a_pause_says_how_tests_skip_it) {
    options.restart_quarantine = 10s;
    work_for(100ms);
    for (const std::size_t i : {0U, 1U}) world.flush(i);
    for (const Resources& wanted : {Resources{"name"}, Resources{shared("name")}, one_of("pool", 2)}) {
        EXPECT_THAT(locks().lock(wanted, {.ttl = 10s, .wait = 1s}).error().message(),
                    AllOf(HasSubstr("flushed"), HasSubstr("LockOptions::wait")));
    }
    EXPECT_THAT(warnings(),
                testing::Contains(AllOf(HasSubstr("flushed"), HasSubstr("REDLOCK_QUARANTINE=0"))).Times(2));
}

}  // namespace
}  // namespace redlock::test
