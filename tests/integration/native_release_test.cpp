// SPDX-License-Identifier: Apache-2.0
// Releases with DELEX or DELIFEQ (R41). On a server that has neither, the same tests check that the script
// does all the work. tests/run.sh also runs them on new servers, through $REDIS_SERVER.
#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <iterator>

#include "integration/documented_rule.hpp"
#include "integration/growth_parts.hpp"
#include "integration/waiting_parts.hpp"
#include "redlock/detail/testing/model_redis.hpp"
#include "support/fake_node.hpp"
#include "support/places.hpp"

namespace redlock::test {
namespace {

Options without_notices() {
    Options options = patient();
    options.notify = false;
    return options;
}

// Takes and releases a lock `count` times. The node must confirm each release.
void lock_and_release(Redlock& locks, int count, const Resources& resources = "orders/1") {
    for (int i = 0; i < count; ++i) {
        auto lock = locks.lock(resources, {.ttl = 1h, .wait = patience});
        ASSERT_TRUE(lock) << lock.error().message();
        const auto released = lock->unlock();
        ASSERT_TRUE(released) << released.error().message();
    }
}

// Has one node, so that a call returns only after that node has answered all earlier requests.
class NativeReleases : public ::testing::Test {
   protected:
    void SetUp() override {
        for (const char* name : {"delex", "delifeq"}) {
            if (!node_.query({"COMMAND", "INFO", name}).elements.at(0).is_nil()) command_ = name;
        }
        if (std::getenv("REDLOCK_EXPECT_NATIVE_RELEASE") != nullptr) {
            ASSERT_NE(command_, "") << "this server has neither DELEX nor DELIFEQ";
        }
    }

    // Returns `count` if the server has the command, otherwise 0.
    [[nodiscard]] std::uint64_t if_new(std::uint64_t count) const { return command_.empty() ? 0 : count; }

    [[nodiscard]] std::uint64_t native_calls() {
        return node_.command_stat("delex") + node_.command_stat("delifeq");
    }

    // An old server counts a command that it does not know as an ERR.
    [[nodiscard]] bool has_seen_unknown_command() {
        return !node_.info("errorstats", "errorstat_ERR").empty();
    }

    // Creates the minimal user of docs/operate/access.md with more rights, and connects as that user.
    [[nodiscard]] Redlock connect_with(std::vector<std::string> rights,
                                       const Options& options = without_notices()) {
        const auto rule = documented_rule("operate/access.md", "The minimal user");
        rights.insert(rights.begin(), rule.begin(), rule.end());
        if (!knows_channel_rights()) std::erase(rights, "resetchannels");
        EXPECT_EQ(node_.query(rights).text, "OK");
        return Redlock{{"unix://locks:secret@" + node_.socket_path()}, options};
    }

    // Waits for the new connection. An attempt on the old one would be repeated, and add a release (R9).
    void restart_for(Redlock& locks) {
        node_.restart();
        ASSERT_TRUE(all_vote(locks));
    }

    // Counts the refusals of the command in ACL LOG, which merges equal ones into one entry with a count.
    [[nodiscard]] std::uint64_t refusals() {
        long long count = 0;
        for (const Reply& entry : node_.query({"ACL", "LOG"}).elements) {
            const auto value_of = [&](const char* name) -> const Reply& {
                const auto is_it = [&](const Reply& field) { return field.text == name; };
                return *std::next(std::find_if(entry.elements.begin(), entry.elements.end(), is_it));
            };
            const std::string& object = value_of("object").text;
            if (object == "delex" || object == "delifeq") count += value_of("count").number();
        }
        return static_cast<std::uint64_t>(count);
    }

    Cluster cluster_{1};
    RedisServer& node_ = cluster_[0];
    std::string command_;  // empty on an old server
};

TEST_F(NativeReleases, R41_replace_the_script_after_one_trial) {
    for (const bool fencing : {true, false}) {
        node_.query({"CONFIG", "RESETSTAT"});
        Options options = without_notices();
        options.fencing = fencing;
        Redlock locks = connect_to(cluster_, options);
        lock_and_release(locks, 10);
        EXPECT_EQ(native_calls(), if_new(10)) << "one trial and nine releases";
        EXPECT_EQ(node_.command_stat("del"), 10 - if_new(9)) << "only the script calls DEL";
        EXPECT_FALSE(has_seen_unknown_command());
        EXPECT_EQ(node_.get("orders/1"), std::nullopt);
    }
}

TEST_F(NativeReleases, R41_leave_the_key_of_another_owner) {
    Redlock locks = connect_to(cluster_, without_notices());
    for (int i = 0; i < 3; ++i) {  // the first release is the script and the trial
        auto lock = locks.try_lock("orders/1", 1h).value();
        node_.query({"SET", "orders/1", "theirs"});
        const auto released = lock.unlock();
        ASSERT_FALSE(released);
        EXPECT_EQ(released.error().code(), errc::lost);
        lock_and_release(locks, 1, "orders/2");
        EXPECT_EQ(node_.get("orders/1"), "theirs");
        node_.query({"DEL", "orders/1"});
    }
    EXPECT_EQ(native_calls(), if_new(6));
}

TEST_F(NativeReleases, R41_treat_a_key_of_another_type_as_the_script_does) {
    Redlock locks = connect_to(cluster_, without_notices());
    for (int i = 0; i < 3; ++i) {  // the first release is the script and the trial
        auto lock = locks.try_lock("orders/1", 1h).value();
        node_.query({"DEL", "orders/1"});
        node_.query({"HSET", "orders/1", "field", "theirs"});
        const auto released = lock.unlock();
        ASSERT_FALSE(released);
        EXPECT_EQ(released.error().code(), errc::lost);
        EXPECT_EQ(votes_of(released.error().nodes()), std::vector{Vote::denied});
        lock_and_release(locks, 1, "orders/2");
        EXPECT_EQ(node_.query({"HGET", "orders/1", "field"}).text, "theirs");
        node_.query({"DEL", "orders/1"});
    }
    EXPECT_EQ(native_calls(), if_new(6));
}

// The script is resent after the trial has run. It must still find the key, or unlock() reports errc::lost.
TEST_F(NativeReleases, R41_the_trial_leaves_the_key_to_a_script_that_the_node_forgot) {
    Redlock locks = connect_to(cluster_, without_notices());
    auto lock = locks.try_lock("orders/1", 1h).value();
    node_.query({"SCRIPT", "FLUSH"});
    const auto released = lock.unlock();
    EXPECT_TRUE(released) << released.error().message();
    EXPECT_EQ(node_.get("orders/1"), std::nullopt);
    EXPECT_EQ(native_calls(), if_new(1));
}

TEST_F(NativeReleases, R41_get_the_same_replies_from_the_model) {
    using Words = std::vector<std::string>;
    Words conditional{"DELEX", "key", "IFEQ", "ours"};
    if (command_ == "delifeq") conditional = {"DELIFEQ", "key", "ours"};
    const std::vector<std::pair<Words, bool>> cases{{{"DEL", "key"}, false},
                                                    {{"SET", "key", "ours"}, false},
                                                    {{"SET", "key", "theirs"}, true},
                                                    {{"HSET", "key", "field", "ours"}, true}};
    for (const auto& [prepare, survives] : cases) {
        redlock::detail::ModelRedis model;
        const auto ask_model = [&](const Words& words) {
            return model.execute(std::vector<std::string_view>{words.begin(), words.end()}, 1);
        };
        ask_model(prepare);
        const auto modelled = ask_model(conditional);
        EXPECT_EQ(ask_model({"EXISTS", "key"}).integer == 1, survives);
        if (command_.empty()) continue;
        node_.query({"DEL", "key"});
        node_.query(prepare);
        const Reply real = node_.query(conditional);
        EXPECT_EQ(modelled.text, real.text);
        EXPECT_EQ(modelled.integer, real.integer);
        EXPECT_EQ(node_.query({"EXISTS", "key"}).number() == 1, survives);
    }
}

TEST_F(NativeReleases, R41_are_not_tried_by_a_user_who_cannot_read_the_version) {
    Redlock locks = connect_with({"-info"}, without_quarantine(without_notices()));
    lock_and_release(locks, 5);
    EXPECT_EQ(refusals(), 0U);
    EXPECT_EQ(node_.command_stat("del"), 5U);
}

TEST_F(NativeReleases, R41_are_tried_once_by_a_user_without_the_right) {
    Redlock locks = connect_with({});
    for (int i = 0; i < 3; ++i) {
        lock_and_release(locks, 5);
        EXPECT_EQ(node_.get("orders/1"), std::nullopt);
        EXPECT_EQ(node_.query({"CLIENT", "KILL", "USER", "locks"}).number(), 1);
    }
    EXPECT_EQ(refusals(), if_new(1));
    EXPECT_EQ(native_calls(), 0U);
}

TEST_F(NativeReleases, R41_fall_back_to_the_script_if_the_right_is_withdrawn) {
    const std::string right = command_.empty() ? "echo" : command_;  // an old server rejects the unknown name
    Redlock locks = connect_with({"+" + right});
    lock_and_release(locks, 3);
    EXPECT_EQ(native_calls(), if_new(3));

    auto lock = locks.try_lock("orders/1", 1h).value();
    ASSERT_EQ(node_.query({"ACL", "SETUSER", "locks", "-" + right}).text, "OK");
    EXPECT_EQ(lock.unlock().has_value(), command_.empty());
    EXPECT_TRUE(is_clean(cluster_)) << "the refused release was not repeated";
    lock_and_release(locks, 3);
    EXPECT_EQ(refusals(), if_new(1));
}

TEST_F(NativeReleases, R41_get_a_new_trial_after_a_restart) {
    Redlock locks = connect_to(cluster_, without_quarantine(without_notices()));
    lock_and_release(locks, 3);
    restart_for(locks);
    lock_and_release(locks, 5);
    EXPECT_EQ(native_calls(), if_new(5));
    EXPECT_EQ(node_.command_stat("del"), 5 - if_new(4));
}

TEST_F(NativeReleases, R41_get_a_new_trial_after_a_restart_even_if_the_last_one_failed) {
    if (!command_.empty()) node_.query({"ACL", "SETUSER", "default", "-" + command_});
    Redlock locks = connect_to(cluster_, without_quarantine(without_notices()));
    lock_and_release(locks, 3);
    EXPECT_EQ(refusals(), if_new(1));
    restart_for(locks);  // forgets the ACL
    lock_and_release(locks, 5);
    EXPECT_EQ(native_calls(), if_new(5));
}

TEST_F(NativeReleases, R41_are_not_used_if_a_release_notifies) {
    Redlock locks = connect_to(cluster_);
    lock_and_release(locks, 5);
    EXPECT_EQ(native_calls(), 0U);
    EXPECT_EQ(node_.command_stat("del"), 5U);
}

TEST_F(NativeReleases, R41_are_not_used_for_several_resources) {
    Redlock locks = connect_to(cluster_, without_notices());
    lock_and_release(locks, 2);
    lock_and_release(locks, 3, {"orders/1", "orders/2"});
    EXPECT_EQ(native_calls(), if_new(2));
    EXPECT_EQ(cluster_.keys_left(), std::vector<std::string>{});
}

TEST_F(NativeReleases, R41_are_not_used_without_ask_nodes) {
    Options options = without_notices();
    options.ask_nodes = false;
    Redlock locks = connect_to(cluster_, options);
    lock_and_release(locks, 5);
    EXPECT_EQ(native_calls(), 0U);
    EXPECT_EQ(node_.command_stat("del"), 5U);
}

// ---- proxies that report a new version -----------------------------------------------------------------

struct NewVersion {
    const char* info;
    const char* command;
};
constexpr std::array new_versions{NewVersion{"redis_version:8.4.0", "DELEX"},
                                  NewVersion{"redis_version:7.2.4\r\nvalkey_version:9.0.0", "DELIFEQ"}};

// A correct master of that version, except that `on_command` answers the conditional delete.
FakeNode proxy_of(const NewVersion& version, std::function<Answer(const Request&)> on_command) {
    return scripted_node([version, on_command = std::move(on_command)](const Request& request) -> Answer {
        if (request.at(0) == version.command) return on_command(request);
        if (request.at(0) != "INFO") return agreeable_answer(request);
        return bulk(std::string{version.info} + "\r\nrun_id:" + std::string(40, 'f') +
                    "\r\nuptime_in_seconds:86400\r\nrole:master\r\n");
    });
}

Options for_proxies() {
    Options options = without_notices();
    options.fencing = false;
    return options;
}

TEST(NativeReleaseProxy, R41_that_hangs_up_on_the_command_gets_it_once) {
    for (const NewVersion& version : new_versions) {
        FakeNode proxy = proxy_of(version, [](const Request&) { return Answer{"", true}; });
        Redlock locks{{proxy.uri()}, for_proxies()};
        lock_and_release(locks, 10);
        EXPECT_EQ(proxy.count(version.command), 1U);
        EXPECT_EQ(proxy.accepted(), 2U);
    }
}

TEST(NativeReleaseProxy, R31_that_echoes_the_command_reveals_neither_key_nor_token) {
    for (const NewVersion& version : new_versions) {
        FakeNode proxy = proxy_of(version, [calls = 0](const Request& request) mutable -> Answer {
            if (++calls == 1) return ":0\r\n";  // the trial
            std::string echo = "-ERR unknown command, with args beginning with:";
            for (const std::string& word : request) echo += " '" + word + "'";
            return echo + "\r\n";
        });
        Redlock locks{{proxy.uri()}, for_proxies()};
        lock_and_release(locks, 1);
        auto lock = locks.try_lock("orders/1", 1h).value();
        const std::string token = lock.token().str();
        const auto released = lock.unlock();
        ASSERT_FALSE(released);
        const std::string text = released.error().nodes().at(0).detail;
        EXPECT_NE(text.find("unknown command"), std::string::npos) << text;
        EXPECT_EQ(text.find("orders/1"), std::string::npos) << text;
        EXPECT_EQ(text.find(token), std::string::npos) << text;
        EXPECT_EQ(released.error().message().find(token), std::string::npos);
    }
}

}  // namespace
}  // namespace redlock::test
