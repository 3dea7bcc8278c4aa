// SPDX-License-Identifier: Apache-2.0
// Tests what only the test nodes can do: their controls, their limits, threads and forks.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <future>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "integration/fixture.hpp"
#include "redlock/check.hpp"
#include "redlock/detail/protocol/every_script.hpp"
#include "redlock/testing.hpp"
#include "support/eventually.hpp"
#include "support/recorder.hpp"
#include "support/redis_client.hpp"
#include "support/sanitizers.hpp"

namespace redlock::test {
namespace {

using ::testing::HasSubstr;
using testing::Nodes;

std::string path_of(const testing::Node& node) { return node.uri().substr(std::string{"unix://"}.size()); }
RedisClient client_of(const testing::Node& node) { return RedisClient{Address::unix_path(path_of(node))}; }

TEST(TestNodes, show_a_lock_and_its_release_without_any_waiting) {
    Nodes nodes;
    Redlock locks{nodes.uris(), patient()};
    for (int i = 0; i < 500; ++i) {
        {
            const auto lock = locks.try_lock("a", 60s).value();
            ASSERT_TRUE(nodes.is_locked("a"));
        }
        ASSERT_FALSE(nodes.is_locked("a")) << "~Lock does not wait for the nodes, so is_locked() must";
    }
}

TEST(TestNodes, pass_the_check_and_are_not_in_quarantine) {
    const Nodes nodes;
    const CheckReport report = Redlock{nodes.uris(), patient()}.check("a").value();
    for (const Finding& finding : report.findings) {
        EXPECT_EQ(finding.code, Finding::Code::slow) << finding.what;  // only on a busy machine
    }
    Options careful = patient();
    careful.restart_quarantine = 24h;
    EXPECT_TRUE(got(Redlock{nodes.uris(), careful}.try_lock("a", 60s)));
}

TEST(TestNodes, pause_after_forget_but_not_after_stop_and_heal) {
    Nodes nodes{1};
    Redlock locks{nodes.uris(), patient()};
    const LockOptions at_once{.ttl = 10s, .wait_unreachable = 0s};
    EXPECT_TRUE(got(locks.lock("a", at_once)));
    nodes[0].stop();
    nodes[0].heal();
    EXPECT_TRUE(got(Redlock{nodes.uris(), patient()}.lock("b", at_once)));
    EXPECT_TRUE(eventually(patience, [&] { return got(locks.lock("c", at_once)); }));
    nodes[0].forget();
    const auto refused = locks.try_lock("d", 10s);
    ASSERT_FALSE(refused);
    EXPECT_GT(refused.error().quarantine_remaining(), 20s) << refused.error().message();
}

TEST(TestNodes, take_holds_a_resource_until_its_ttl_or_release) {
    Nodes nodes;
    Redlock locks{nodes.uris(), patient()};
    nodes.take("a", forever);
    EXPECT_TRUE(nodes.is_locked("a"));
    const auto refused = locks.try_lock("a", 60s);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error(), errc::contended);
    nodes.release("a");
    EXPECT_TRUE(got(locks.try_lock("a", 60s)));
    const auto theirs = nodes.take("b", 50ms);
    EXPECT_GT(locks.lock("b", {.ttl = 60s, .wait = patience}).value().fencing_token(), theirs);
}

TEST(TestNodes, take_makes_a_renewing_holder_lose_its_lock) {
    Nodes nodes;
    Redlock locks{nodes.uris(), patient()};
    const auto lock = locks.lock("a", {.ttl = 600ms, .wait = patience, .renew = true}).value();
    EXPECT_GT(nodes.take("a", 60s), lock.fencing_token());
    EXPECT_TRUE(eventually(patience, [&] { return lock.lost().stop_requested(); }));
    EXPECT_TRUE(nodes.is_locked("a"));
}

TEST(TestNodes, release_notifies_a_waiter) {
    const auto expect_notice = [](const Resources& held, const Resources& wanted,
                                  const std::string& released) {
        Nodes nodes;
        const auto seen = std::make_shared<Recorder>();
        Options options = patient();
        options.observer = seen;
        Redlock locks{nodes.uris(), options};
        nodes.take(held, 60s);
        nodes.take(held, 60s);
        auto waiter = std::async([&] { return got(locks.lock(wanted, {.ttl = 60s, .wait = patience})); });
        RedisClient first = client_of(nodes[0]);
        ASSERT_TRUE(
            eventually(patience, [&] { return first.query({"EXISTS", "{a}:redlock-queue"}).number() == 1; }));
        nodes.release(released);
        EXPECT_TRUE(waiter.get());
        EXPECT_TRUE(seen->hears("notified")) << released;
        EXPECT_EQ(first.query({"EXISTS", "{a}:redlock-readers"}).number(), 0);
    };
    expect_notice("a", "a", "a");
    expect_notice("a", shared("a"), "a");
    expect_notice(shared("a"), "a", "a");
    expect_notice(one_of("a", 2), one_of("a", 2), "a/1");
}

TEST(TestNodes, show_a_reader_whose_nodes_have_different_counters) {
    Nodes nodes;
    client_of(nodes[0]).query({"SET", "{a}:redlock-fence", "5"});
    nodes[1].stop();
    auto reader = Redlock{nodes.uris(), patient()}.try_lock(shared("a"), 60s).value().detach();
    EXPECT_TRUE(nodes.is_locked("a"));
    nodes[0].forget();
    EXPECT_FALSE(nodes.is_locked("a"));
}

TEST(TestNodes, take_reads_beside_readers_and_ends_a_writer) {
    Nodes nodes;
    Redlock locks{nodes.uris(), patient()};
    auto writer = locks.try_lock("a", 60s).value();
    const auto theirs = nodes.take(shared("a"), forever);
    EXPECT_GT(theirs, writer.fencing_token());
    EXPECT_EQ(writer.extend(60s).error(), errc::lost);
    auto reader = locks.try_lock(shared("a"), 60s).value();
    nodes.take(shared("a"), 60s);
    EXPECT_TRUE(reader.extend(60s));

    EXPECT_GT(nodes.take({"a", "b"}, 60s), std::max(theirs, reader.fencing_token()));
    EXPECT_EQ(reader.extend(60s).error(), errc::lost);
    EXPECT_TRUE(nodes.is_locked("b"));
    EXPECT_EQ(client_of(nodes[0]).query({"EXISTS", "{a}:redlock-readers"}).number(), 0);
}

TEST(TestNodes, accept_a_name_in_every_form_of_a_string_view) {
    Nodes nodes;
    const std::string text = "ab";
    nodes.take({text.data(), 1}, 60s);
    EXPECT_TRUE(nodes.is_locked({text.data(), 1}) && nodes[0].is_locked({text.data(), 1}));
    EXPECT_TRUE(nodes.is_locked(std::string_view{"a"}) && nodes.is_locked({"b", "a"}));
    EXPECT_FALSE(nodes.is_locked(text));
    nodes.release({text.data(), 1});
    EXPECT_FALSE(nodes.is_locked("a"));
}

TEST(TestNodes, take_uses_up_the_free_permits_first) {
    Nodes nodes;
    Redlock locks{nodes.uris(), patient()};
    const Resources gpu = one_of("gpu", 3);
    EXPECT_FALSE(nodes.is_locked(gpu));
    nodes.take(gpu, 60s);
    auto ours = locks.try_lock(gpu, 60s).value();
    nodes.take(gpu, 60s);
    EXPECT_EQ(locks.try_lock(gpu, 60s).error(), errc::contended);
    EXPECT_TRUE(ours.extend(60s));
    nodes.take(gpu, 60s);
    EXPECT_EQ(ours.extend(60s).error(), errc::lost);
    EXPECT_TRUE(nodes.is_locked(gpu) && nodes[0].is_locked(gpu));
    nodes.release(gpu);
    EXPECT_FALSE(nodes.is_locked(gpu));
}

TEST(TestNodes, a_hung_node_runs_the_missed_requests_after_heal) {
    Nodes nodes{1};
    RedisClient impatient{Address::unix_path(path_of(nodes[0])), {.timeout = 20ms}};
    nodes[0].hang();
    EXPECT_THROW(impatient.query({"SET", "a", "late"}), ClientError);
    EXPECT_FALSE(nodes.is_locked("a"));
    nodes[0].heal();
    EXPECT_TRUE(nodes.is_locked("a"));
}

TEST(TestNodes, a_delayed_node_replies_late_and_heal_ends_the_delay) {
    Nodes nodes{1};
    RedisClient client{Address::unix_path(path_of(nodes[0])), {.timeout = patience}};
    nodes[0].delay(30ms);
    const auto began = std::chrono::steady_clock::now();
    EXPECT_EQ(client.query({"PING"}).text, "PONG");
    EXPECT_GE(std::chrono::steady_clock::now() - began, 30ms);

    nodes[0].delay(forever);
    auto reply = std::async([&] { return client.query({"SET", "a", "x"}).text; });
    EXPECT_TRUE(eventually(patience, [&] { return nodes.is_locked("a"); }));
    EXPECT_EQ(reply.wait_for(0s), std::future_status::timeout);
    nodes[0].heal();
    EXPECT_EQ(reply.get(), "OK");
}

TEST(TestNodes, a_stopped_node_keeps_its_keys_and_comes_back_at_its_address) {
    Nodes nodes{1};
    Redlock locks{nodes.uris(), patient()};
    auto lock = locks.try_lock("a", 60s).value();
    nodes[0].stop();
    nodes[0].stop();
    EXPECT_FALSE(lock.extend(60s));
    nodes[0].heal();
    EXPECT_TRUE(eventually(patience, [&] { return lock.extend(60s).has_value(); }));
    const auto id = [&, client = std::make_shared<RedisClient>(Address::unix_path(path_of(nodes[0])))] {
        return client->query({"CLIENT", "ID"}).number();
    };
    const auto before = id();
    nodes[0].disconnect();
    EXPECT_NE(id(), before);
    EXPECT_TRUE(eventually(patience, [&] { return lock.extend(60s).has_value(); }));
}

TEST(TestNodes, the_first_call_after_disconnect_succeeds) {
    Nodes nodes{1};
    for (int i = 0; i < 20; ++i) {
        Redlock locks{nodes.uris(), patient()};
        auto lock = locks.try_lock("a", 60s);
        ASSERT_TRUE(lock) << lock.error().message();
        nodes[0].disconnect();
        ASSERT_TRUE(lock->unlock());
    }
}

// The page "Testing code that locks" recommends this.
TEST(TestNodes, a_lock_reaches_every_node_if_the_client_has_asked_for_their_status) {
    for (int i = 0; i < 50; ++i) {
        Nodes nodes;
        Redlock locks{nodes.uris(), patient()};
        static_cast<void>(locks.nodes());
        const auto lock = locks.try_lock("a", 60s).value();
        for (const testing::Node& node : nodes) ASSERT_TRUE(node.is_locked("a"));
    }
}

TEST(TestNodes, refuse_writes_until_heal) {
    Nodes nodes{1};
    Redlock locks{nodes.uris(), patient()};
    nodes[0].refuse_writes();
    const auto refused = locks.try_lock("a", 60s);
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().message(), HasSubstr("MISCONF"));
    nodes[0].heal();
    EXPECT_TRUE(got(locks.lock("a", {.ttl = 60s, .wait = patience, .wait_unreachable = patience})));
}

TEST(TestNodes, a_clock_jump_expires_keys_on_that_node_only) {
    Nodes nodes;
    nodes.take("a", 60s);
    nodes[0].jump_clock(61s);
    EXPECT_FALSE(nodes[0].is_locked("a"));
    EXPECT_TRUE(nodes.is_locked("a"));
    nodes[1].jump_clock(61s);
    EXPECT_FALSE(nodes.is_locked("a"));
}

TEST(TestNodes, a_clock_jump_costs_no_lock_that_is_taken_afterwards) {
    Nodes nodes;
    Redlock locks{nodes.uris(), patient()};
    static_cast<void>(locks.nodes());
    for (const std::chrono::milliseconds by : {1min, -2min}) {
        for (testing::Node& node : nodes) node.jump_clock(by);
        auto lock = locks.try_lock("a", 60s);
        ASSERT_TRUE(lock) << lock.error().message();
        static_cast<void>(locks.nodes());  // reads the clocks
        const auto extended = lock->extend(60s);
        EXPECT_TRUE(extended) << extended.error().message();
    }
}

TEST(TestNodes, say_what_they_do_not_support) {
    const Nodes nodes{1};
    RedisClient client = client_of(nodes[0]);
    EXPECT_THAT(client.query({"xadd", "s", "*"}).text, HasSubstr("does not support the command XADD"));
    EXPECT_THAT(client.query({"EVAL", "return 2", "0"}).text, HasSubstr("does not support this script"));
    EXPECT_THAT(client.query({"SET", "a", "x", "EX", "5"}).text, HasSubstr("does not support SET with"));
    EXPECT_THAT(client.query({"DEL", "a", "b"}).text, HasSubstr("does not support this form of DEL"));
    EXPECT_THAT(client.query({"SELECT", "1"}).text, HasSubstr("does not support the command SELECT"));
    EXPECT_EQ(client.query({"set", "a", "nx", "nx", "px", "60000"}).text, "OK");
    EXPECT_THAT(client.query({"PEXPIRE", "a", "soon"}).text, HasSubstr("does not support a time that"));
    EXPECT_EQ(client.query({"get", "a"}).text, "nx");
}

// The sanitizers and the standard library's assertions catch a read past the arguments.
TEST(TestNodes, survive_our_scripts_with_any_number_of_arguments) {
    const Nodes nodes{1};
    RedisClient client = client_of(nodes[0]);
    for (const redlock::detail::Script* script : redlock::detail::every_script) {
        for (int keys = -1; keys <= 5; ++keys) {
            std::vector<std::string> words{"EVAL", std::string{text_of(*script)}, std::to_string(keys)};
            for (int count = 0; count < 12; ++count, words.emplace_back("50000")) {
                for (const char* command : {"DEL", "SET"}) {
                    client.query({command, "50000", "50000"});
                    client.query(words);
                    client.query({"DEL", "50000"});
                }
            }
        }
    }
    EXPECT_EQ(client.query({"PING"}).text, "PONG");
}

TEST(TestNodes, serve_the_largest_lock_and_many_resources) {
    Nodes nodes;
    Redlock locks{nodes.uris(), patient()};
    std::vector<std::string> names;
    names.reserve(1024);
    for (int i = 0; i < 1024; ++i) names.push_back(std::to_string(i) + std::string(1000, 'x'));
    EXPECT_TRUE(locks.try_lock(names, 60s).value().unlock());
    for (int i = 0; i < 2000; ++i) ASSERT_TRUE(got(locks.try_lock(std::to_string(i), 60s)));
}

TEST(TestNodes, keep_holders_apart_while_another_thread_injects_faults) {
    Nodes nodes{5};
    std::atomic<int> holders{0};
    std::atomic<int> turns{0};
    std::vector<std::jthread> threads;
    threads.reserve(4);
    for (int i = 0; i < 4; ++i) {
        threads.emplace_back([&](const std::stop_token& stop) {
            Redlock locks{nodes.uris(), brisk()};
            while (!stop.stop_requested()) {
                const auto lock = locks.lock("a", {.ttl = 5s, .wait = 1s, .stop = stop});
                if (!lock) continue;
                EXPECT_EQ(++holders, 1);
                std::this_thread::yield();
                --holders;
                ++turns;
            }
        });
    }
    for (std::size_t i = 0; i < 30; ++i) {
        testing::Node& node = nodes[i % 2];
        i % 3 == 0 ? node.hang() : i % 3 == 1 ? node.stop() : node.disconnect();
        const int before = turns;
        EXPECT_TRUE(eventually(patience, [&] { return turns > before + 3; }));
        node.heal();
    }
}

TEST(TestNodes, reject_bad_arguments) {
    EXPECT_THROW(Nodes{0}, std::invalid_argument);
    EXPECT_THROW(Nodes{6379}, std::invalid_argument);
    Nodes nodes;
    EXPECT_THROW(nodes[3].hang(), std::out_of_range);
    EXPECT_THROW(nodes.take("a", 0s), std::invalid_argument);
    EXPECT_THROW(nodes[0].jump_clock(forever), std::invalid_argument);
}

TEST(TestNodes, work_with_any_TMPDIR_and_leave_no_files) {
    const char* found = std::getenv("TMPDIR");
    const std::optional<std::string> before = found != nullptr ? std::optional{found} : std::nullopt;
    for (const std::string& folder :
         std::vector<std::string>{"", "/no/such", "/tmp/", "a, b", "/" + std::string(200, 'x')}) {
        ::setenv("TMPDIR", folder.c_str(), 1);
        std::optional<Nodes> nodes{std::in_place};
        const auto made = std::filesystem::path{path_of((*nodes)[0])}.parent_path();
        EXPECT_TRUE(got(Redlock{nodes->uris(), patient()}.try_lock("a", 60s))) << folder;
        (*nodes)[0].stop();
        (*nodes)[1].hang();
        nodes.reset();
        EXPECT_FALSE(std::filesystem::exists(made)) << made;
    }
    before ? ::setenv("TMPDIR", before->c_str(), 1) : ::unsetenv("TMPDIR");
}

TEST(TestNodes, serve_a_forked_child_and_survive_its_destructors) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << "the sanitizers do not support a fork with threads";
#endif
    if (std::getenv("QEMU_LD_PREFIX") != nullptr)
        GTEST_SKIP() << "qemu 7 aborts if such a child starts a thread";
    std::optional<Nodes> nodes{std::in_place};
    const auto in_child = [&] {
        static_cast<void>(Redlock{nodes->uris(), patient()}.try_lock("a", 60s).value().detach());
        try {
            (*nodes)[0].stop();
        } catch (const std::logic_error&) {
            nodes.reset();
            return 0;
        }
        return 1;
    };
    const pid_t child = ::fork();
    if (child == 0) ::_exit(in_child());
    int status = -1;
    ASSERT_EQ(::waitpid(child, &status, 0), child);
    EXPECT_EQ(status, 0);
    EXPECT_TRUE(nodes->is_locked("a"));
    EXPECT_TRUE(got(Redlock{nodes->uris(), patient()}.try_lock("b", 60s)));
}

TEST(TestNodes, take_no_standard_descriptor_that_a_forked_child_has_closed) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << "the sanitizers do not support a fork with threads";
#endif
    if (std::getenv("QEMU_LD_PREFIX") != nullptr)
        GTEST_SKIP() << "qemu 7 aborts if such a child starts a thread";
    const auto are_closed = [] {
        return ::fcntl(0, F_GETFD) < 0 && ::fcntl(1, F_GETFD) < 0 && ::fcntl(2, F_GETFD) < 0;
    };
    const auto in_child = [&] {
        for (int fd = 0; fd <= STDERR_FILENO; ++fd) ::close(fd);
        Nodes nodes;
        Redlock locks{nodes.uris(), patient()};
        const auto lock = locks.try_lock("a", 60s);
        // A placeholder may have such a number for a moment.
        return lock && nodes.is_locked("a") && eventually(patience, are_closed) ? 0 : 1;
    };
    const pid_t child = ::fork();
    if (child == 0) ::_exit(in_child());
    int status = -1;
    ASSERT_EQ(::waitpid(child, &status, 0), child);
    EXPECT_EQ(status, 0);
}

}  // namespace
}  // namespace redlock::test
