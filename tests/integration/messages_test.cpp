// SPDX-License-Identifier: Apache-2.0
// What a user with one Redis reads: each message fits one node, names the true cause, and is plain text.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <filesystem>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "integration/fixture.hpp"
#include "redlock/mutex.hpp"
#include "redlock/production.hpp"
#include "redlock/will.hpp"
#include "support/fake_node.hpp"
#include "support/will_folder.hpp"

namespace redlock::test {
namespace {

using testing::AllOf;
using testing::Contains;
using testing::ContainsRegex;
using testing::Each;
using testing::HasSubstr;
using testing::Not;

// Collects texts from any thread. As an observer, it adds the text fields of events.
class SaidTexts final : public Observer {
   public:
    void add(std::string_view text) {
        const std::lock_guard lock{mutex_};
        texts_.emplace_back(text);
    }
    [[nodiscard]] std::vector<std::string> with(std::string_view words = {}) const {
        const std::lock_guard lock{mutex_};
        std::vector<std::string> found = texts_;
        std::erase_if(found, [&](const std::string& text) { return text.find(words) == std::string::npos; });
        return found;
    }
    [[nodiscard]] bool gets(std::string_view words) const {
        return eventually(patience, [&] { return !with(words).empty(); });
    }

    void on_attempt(const AttemptEvent& event) override { add("attempt ", event.nodes); }
    void on_not_acquired(const NotAcquiredEvent& event) override { add("failure ", event.failure.nodes()); }
    void on_extended(const ExtendedEvent& event) override { add("extended ", event.nodes); }
    void on_released(const ReleasedEvent& event) override { add("released ", event.nodes); }
    void on_node_down(const NodeEvent& event) override { add("down " + event.detail); }
    void on_node_health(const NodeHealthEvent& event) override { add("health " + event.detail); }
    void on_will(const WillEvent& event) override { add("will " + event.path + " " + event.detail); }
    void on_misuse(const MisuseEvent& event) override { add("misuse " + event.detail); }

   private:
    void add(const std::string& kind, const std::vector<NodeReport>& nodes) {
        for (const NodeReport& node : nodes) add(kind + node.detail);
    }

    mutable std::mutex mutex_;
    std::vector<std::string> texts_;
};

// Gathers the whole log, and the results of each call.
struct OneNodeMessages : testing::Test {
    OneNodeMessages() {
        options.observer = log_to([to = said](Level, std::string_view text) { to->add(text); }, Level::debug);
        options.quorum_timeout = 200ms;
        options.reconnect_max = 50ms;
    }

    void TearDown() override {
        EXPECT_THAT(said->with(),
                    Each(Not(ContainsRegex("majority|quorum[^_]|split|TLS|"
                                           "(other|the|few|most|each|all|only [0-9]+ of 1) nodes"))));
    }

    // Makes each kind of call until a lock fails with these words. Returns the findings of that state.
    std::string suffer(Redlock& locks, std::string_view words) {
        EXPECT_TRUE(eventually(patience, [&] {
            const auto lock = locks.lock("orders/1", {.ttl = 10s, .wait_unreachable = 0ms});
            return !lock && lock.error().message().find(words) != std::string::npos;
        })) << words;
        static_cast<void>(got(locks.lock("orders/1", {.wait = 20ms})));
        for (const NodeStatus& node : locks.nodes()) said->add(node.detail);
        std::string findings = to_string(locks.check().value());
        said->add(findings);
        return findings;
    }
    static Lock renewed(Redlock& locks) {
        return locks.lock("renewed", {.ttl = 600ms, .wait = patience, .renew = true}).value();
    }

    std::shared_ptr<SaidTexts> said = std::make_shared<SaidTexts>();
    Options options = production_options();
    RedisServer server{{.tcp = true}};
};

TEST_F(OneNodeMessages, about_lost_locks) {
    Redlock locks{server.tcp_uri(), options};
    Lock revoked = renewed(locks);
    Lock deleted = locks.lock("deleted", {.wait = patience}).value();
    server.query({"DEL", "renewed", "deleted"});
    EXPECT_TRUE(said->gets("lost 'renewed'"));
    said->add(revoked.extend(1s).error().message());
    said->add(deleted.unlock().error().message());
    const Lock expired = locks.lock("expired", {.ttl = 100ms, .wait = patience}).value();
    EXPECT_TRUE(said->gets("lost 'expired'"));
    Lock forgotten = locks.lock("forgotten", {.wait = patience}).value();
    server.query({"FLUSHDB"});
    EXPECT_TRUE(forgotten.extend(10s));
    EXPECT_TRUE(said->gets("reclaimed 'forgotten'"));
}

TEST_F(OneNodeMessages, about_a_hang_a_crash_and_a_quarantine) {
    options.restart_quarantine = 1s;
    Redlock locks{server.tcp_uri(), options};
    Lock held = locks.lock("held", {.ttl = 1s, .wait = patience}).value();
    const Lock lost = renewed(locks);
    server.pause();
    static_cast<void>(held.unlock());
    EXPECT_THAT(suffer(locks, "so attempts fail early"), HasSubstr("no_answer"));
    EXPECT_TRUE(said->gets("lost 'renewed'"));
    server.kill();
    suffer(locks, "Connection refused");
    server.restart();
    suffer(locks, "quarantined");
    EXPECT_TRUE(said->gets("grants no new lock"));
}

TEST_F(OneNodeMessages, about_a_server_that_is_full_or_busy_name_no_password) {
    const auto names = [](const char* cause) { return AllOf(HasSubstr(cause), Not(HasSubstr("password"))); };
    const auto first_sight = [&](std::string_view words) {
        Redlock locks{server.tcp_uri(), options};
        return suffer(locks, words);
    };
    server.query({"CONFIG", "SET", "maxmemory", "1"});
    EXPECT_THAT(first_sight("OOM"), names("raise maxmemory"));
    server.query({"CONFIG", "SET", "maxmemory", "0"});

    server.query({"CONFIG", "SET", "lua-time-limit", "5"});
    RedisClient client{Address::unix_path(server.socket_path())};
    auto script = std::async(std::launch::async, [&] { client.query({"EVAL", "while true do end", "0"}); });
    EXPECT_TRUE(eventually(patience, [&] { return server.query({"PING"}).is_error(); }));
    EXPECT_THAT(first_sight("BUSY"), names("wait for the running script"));
    server.query({"SCRIPT", "KILL"});
    script.get();

    server.query({"CONFIG", "SET", "maxclients", "1"});
    EXPECT_THAT(first_sight("max number of clients"), names("raise maxclients"));
    EXPECT_THAT(said->with("password"), testing::IsEmpty());
}

TEST_F(OneNodeMessages, about_a_wrong_password) {
    server.query({"CONFIG", "SET", "requirepass", "secret"});
    Redlock locks{server.tcp_uri(":other"), options};
    EXPECT_THAT(suffer(locks, "pass"), HasSubstr("login_refused"));
}

// A killed server may still accept a connection, and then end it without a byte, as a server with TLS does.
TEST(Crashes, ask_about_tls_only_if_the_server_has_never_answered) {
    std::atomic<bool> is_dying{false};
    FakeNode node = scripted_node(
        [&](const Request& request) { return is_dying ? Answer{"", true} : agreeable_answer(request); },
        Family::tcp);
    const auto fault_of = [&](Redlock& locks) {
        const std::size_t before = node.accepted();
        std::string report;
        EXPECT_TRUE(eventually(patience, [&] {
            report += to_string(locks.check().value());
            return node.accepted() > before + 1;
        }));
        return report;
    };
    Redlock old{node.uri(), patient()};
    EXPECT_EQ(old.nodes().front().state, NodeStatus::State::up);
    is_dying = true;
    EXPECT_THAT(fault_of(old), AllOf(HasSubstr("unreachable"), Not(HasSubstr("TLS"))));
    Redlock fresh{node.uri(), patient()};
    EXPECT_THAT(fault_of(fresh), HasSubstr("does it want TLS"));
}

TEST(Crashes, of_a_sentinel_that_has_answered_do_not_ask_about_tls) {
    std::atomic<bool> is_dying{false};
    const FakeNode sentinel = scripted_node(
        [&](const Request&) { return is_dying ? Answer{"", true} : Answer{"*-1\r\n"}; }, Family::tcp);
    Options options = patient();
    options.restart_quarantine = 0s;
    Redlock locks{"redis+sentinel://127.0.0.1:" + std::to_string(sentinel.port()) + "/main", options};
    std::string message;
    const auto fails_with = [&](std::string_view words) {
        return eventually(patience, [&] {
            message = locks.try_lock("name", 1s).error().message();
            return message.find(words) != std::string::npos;
        });
    };
    EXPECT_TRUE(fails_with("knows no master")) << message;
    is_dying = true;
    EXPECT_TRUE(fails_with("no sentinel answers")) << message;
    EXPECT_THAT(message, Not(HasSubstr("TLS")));
}

struct EventTexts : testing::Test {
    EventTexts() { options.observer = texts; }

    const std::string escaped = R"(\x1b[2J'\xff)";
    const std::string raw = "\x1b[2J'\xff";
    std::shared_ptr<SaidTexts> texts = std::make_shared<SaidTexts>();
    Options options = patient();
};

TEST_F(EventTexts, escape_a_name) {
    const RedisServer server;
    Redlock locks{server.uri(), options};
    Mutex mutex{locks, raw + std::string{"\n\0", 2}};
    mutex.unlock();
    EXPECT_TRUE(texts->gets("on '" + escaped + R"(\x0a\x00')")) << testing::PrintToString(texts->with());
}

TEST_F(EventTexts, escape_the_error_of_a_server) {
    std::atomic<bool> refuses{false};
    const FakeNode node = scripted_node([&](const Request& request) {
        return refuses ? Answer{"-MISCONF " + raw + "\r\n"} : agreeable_answer(request);
    });
    options.fencing = false;
    Redlock locks{node.uri(), options};
    Lock lock = locks.try_lock("held", 1min).value();
    refuses = true;
    EXPECT_FALSE(got(locks.try_lock("name", 1s)));
    EXPECT_FALSE(lock.extend(2min));
    EXPECT_FALSE(lock.unlock());
    for (const std::string kind : {"attempt", "failure", "extended", "released", "down", "health"})
        EXPECT_TRUE(texts->gets(kind + " MISCONF " + escaped)) << kind;
    Redlock fresh{node.uri(), options};
    EXPECT_EQ(fresh.nodes().front().detail, "MISCONF " + escaped);
}

// A program may open that path.
TEST_F(EventTexts, leave_the_path_of_a_will_as_it_is) {
    const RedisServer server;
    const WillFolder wills;
    options.will = will_in(wills.path() / raw);
    Redlock locks{server.uri(), options};
    std::filesystem::remove_all(wills.path() / raw);
    EXPECT_TRUE(got(locks.try_lock("name", 1s)));
    EXPECT_TRUE(texts->gets("will "));
    EXPECT_THAT(texts->with("will "), Contains(HasSubstr(raw)));
}

}  // namespace
}  // namespace redlock::test
