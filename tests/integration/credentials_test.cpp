// SPDX-License-Identifier: Apache-2.0
// Tests passwords that a callable supplies for each login, and passwords that change at run time.
#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <set>
#include <stdexcept>
#include <thread>

#include "integration/connection_parts.hpp"
#include "integration/waiting_parts.hpp"

namespace redlock::test {
namespace {

// A stand-in for a user's vault. It counts its calls, and can be closed for a while.
class Vault {
   public:
    explicit Vault(std::string password, std::string user = {})
        : state_{std::make_shared<State>(std::move(user), std::move(password))} {}
    ~Vault() { open(); }
    Vault(const Vault&) = delete;
    Vault& operator=(const Vault&) = delete;

    [[nodiscard]] CredentialsFunction function() const {
        return [state = state_](const Endpoint& node) { return state->ask(node); };
    }
    [[nodiscard]] Options options(Options options = patient()) const {
        options.credentials = function();
        return options;
    }
    void change(const std::string& password) {
        const std::lock_guard lock{state_->mutex};
        state_->credentials.password = password;
    }
    // Blocks calls for this node until the vault is opened again.
    void close(const std::string& node) {
        const std::lock_guard lock{state_->mutex};
        state_->closed_for = node;
    }
    void open() {
        const std::lock_guard lock{state_->mutex};
        state_->closed_for.clear();
        state_->opened.notify_all();
    }
    [[nodiscard]] int calls() const { return state_->calls; }
    [[nodiscard]] int running() const { return state_->running; }
    [[nodiscard]] int most_running_of_a_node() const { return state_->most_running_of_a_node; }
    [[nodiscard]] bool was_asked_by(std::thread::id thread) const {
        const std::lock_guard lock{state_->mutex};
        return state_->threads.count(thread) > 0;
    }
    [[nodiscard]] long owners() const { return state_.use_count(); }

   private:
    struct State {
        State(std::string user, std::string password) : credentials{std::move(user), std::move(password)} {}

        Credentials ask(const Endpoint& node) {
            std::unique_lock lock{mutex};
            ++calls;
            ++running;
            threads.insert(std::this_thread::get_id());
            const std::string name = node.display();
            const auto of_node = static_cast<int>(nodes.count(name)) + 1;
            most_running_of_a_node = std::max(most_running_of_a_node.load(), of_node);
            const auto mine = nodes.insert(name);
            opened.wait(lock, [&] { return closed_for != name; });
            nodes.erase(mine);
            --running;
            return credentials;
        }

        mutable std::mutex mutex;
        std::condition_variable opened;
        Credentials credentials;
        std::string closed_for;
        std::set<std::thread::id> threads;
        std::multiset<std::string> nodes;
        std::atomic<int> calls{0};
        std::atomic<int> running{0};
        std::atomic<int> most_running_of_a_node{0};
    };

    std::shared_ptr<State> state_;
};

Cluster guarded(std::size_t count, const std::string& password = "first-secret") {
    return Cluster{count, {.password = password}};
}

void set_password(Cluster& cluster, const std::string& password) {
    for (RedisServer& node : cluster) {
        ASSERT_EQ(node.query({"CONFIG", "SET", "requirepass", password}).text, "OK");
    }
}

// Closes all client connections except the test's own.
void end_connections(RedisServer& node) { node.query({"CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"}); }

// ---- called for each login -----------------------------------------------------------------------------

TEST(CredentialsCalls, are_made_for_each_log_in_on_a_thread_of_their_own) {
    Cluster cluster = guarded(3);
    const Vault vault{"first-secret"};
    Redlock locks{cluster.uris(), vault.options()};
    warm_up(locks);
    EXPECT_EQ(vault.calls(), 3);
    warm_up(locks);
    EXPECT_EQ(vault.calls(), 3) << "an open connection needs no new credentials";
    for (RedisServer& node : cluster) end_connections(node);
    warm_up(locks);
    EXPECT_EQ(vault.calls(), 6);
    EXPECT_FALSE(vault.was_asked_by(std::this_thread::get_id()));
}

TEST(CredentialsCalls, are_made_for_the_subscriber_connection_too) {
    Cluster cluster = guarded(1);
    const Vault vault{"first-secret"};
    Redlock locks{cluster.uris(), vault.options(notified_only())};
    auto held = locks.try_lock("name", 1h);
    ASSERT_TRUE(held) << held.error().message();
    auto waiting = wait_in_thread(locks, "name");
    ASSERT_TRUE(are_queued(cluster, "name", 1));
    EXPECT_TRUE(held->unlock());
    EXPECT_TRUE(is_soon_over(waiting));
    EXPECT_TRUE(waiting.get());
    EXPECT_TRUE(eventually(patience, [&] { return vault.calls() == 2; }));
    EXPECT_EQ(vault.most_running_of_a_node(), 1);
}

TEST(CredentialsCalls, may_name_a_user) {
    Cluster cluster{1, {.users = {"alice on >secret ~* &* +@all"}}};
    if (cluster[0].major_version() < 6) GTEST_SKIP() << "Redis 5 has no users";
    const Vault alice{"secret", "alice"};
    const Vault bob{"secret", "bob"};
    EXPECT_TRUE(got(connect_to(cluster, alice.options()).try_lock("name", 60s)));
    const auto lock = connect_to(cluster, bob.options()).try_lock("name", 60s);
    ASSERT_FALSE(lock);
    EXPECT_NE(lock.error().message().find("WRONGPASS"), std::string::npos) << lock.error().message();
}

TEST(CredentialsCalls, without_a_password_there_is_no_log_in) {
    Cluster cluster{1};
    const Vault vault{""};
    EXPECT_TRUE(got(connect_to(cluster, vault.options()).try_lock("name", 60s)));
}

// ---- callables that are slow, throw or are wrong -------------------------------------------------------

TEST(CredentialsTrouble, a_hung_callback_affects_only_its_node_and_is_called_once) {
    Cluster cluster = guarded(3);
    Vault vault{"first-secret"};
    Options options = vault.options();
    options.connect_timeout = 1s;  // no other connect takes that long
    options.reconnect_min = options.reconnect_max = 1ms;
    vault.close(Endpoint{cluster[2].uri()}.display());
    Redlock locks{cluster.uris(), options};
    std::string detail;
    ASSERT_TRUE(eventually(patience, [&] {
        auto lock = locks.try_lock("name", 60s);
        EXPECT_TRUE(lock) << lock.error().message();
        if (lock) detail = lock->nodes()[2].detail;
        return detail == "no credentials within 1000 ms";
    })) << detail;
    // While the callable hangs, several waits come and go. Each opens a connection for notices.
    for (int i = 0; i < 3; ++i) {
        EXPECT_TRUE(got(locks.lock("name", {.ttl = 60s, .wait = 20s})));
    }
    EXPECT_EQ(vault.running(), 1);
    EXPECT_EQ(vault.most_running_of_a_node(), 1);
    const int calls = vault.calls();
    vault.open();
    ASSERT_TRUE(eventually(patience, [&] {
        auto lock = locks.try_lock("name", 60s);
        EXPECT_TRUE(lock) << lock.error().message();
        return cluster.count_holding("name") == 3;
    }));
    EXPECT_EQ(vault.calls(), calls) << "the credentials that arrived late must be used";
}

TEST(CredentialsTrouble, an_exception_is_reported_as_the_reason_for_that_node) {
    Cluster cluster = guarded(3);
    const auto expect = [&](const std::function<Credentials()>& call, const std::string& text) {
        Options options = patient();
        const std::string last = cluster[2].uri();
        options.credentials = [=](const Endpoint& node) {
            return node.display() == last ? call() : Credentials{.password = "first-secret"};
        };
        Redlock locks{cluster.uris(), options};
        auto lock = locks.try_lock("name", 60s);
        ASSERT_TRUE(lock) << lock.error().message();
        ASSERT_TRUE(eventually(patience, [&] { return lock->nodes()[2].vote != Vote::pending; }));
        EXPECT_EQ(lock->nodes()[2].vote, Vote::unreachable);
        EXPECT_EQ(lock->nodes()[2].detail, "credentials: " + text);
    };
    expect([]() -> Credentials { throw std::runtime_error{"the vault is sealed"}; }, "the vault is sealed");
    expect([]() -> Credentials { throw std::runtime_error{""}; }, "an exception without a message");
    expect([]() -> Credentials { throw 42; }, "an exception that is not a std::exception");
    expect([]() -> Credentials { throw std::bad_alloc{}; }, "std::bad_alloc");
    expect([] { return Credentials{"alice", ""}; }, "there is a user without a password");
    expect([] { return Credentials{"", std::string{"a\0b", 3}}; }, "the password contains a NUL byte");
    expect([] { return Credentials{std::string{"a\0b", 3}, "x"}; }, "the user contains a NUL byte");
    expect([] { return Credentials{"", std::string(16'385, 'x')}; },
           "the password has more than 16384 bytes");
    expect([] { return Credentials{std::string(16'385, 'x'), "x"}; }, "the user has more than 16384 bytes");
}

TEST(CredentialsTrouble, a_uri_accepts_passwords_up_to_the_length_that_redis_accepts) {
    const std::string longest(16'384, 'x');
    RedisServer server;
    server.query({"CONFIG", "SET", "requirepass", longest});
    Redlock locks{"unix://:%78" + longest.substr(1) + "@" + std::string{server.socket_path()}};
    EXPECT_TRUE(got(locks.lock("name", {.ttl = 10s, .wait = 10s})));
    for (const std::string& uri : {"redis://:x" + longest + "@h", "unix://x" + longest + ":p@/s",
                                   "redis+sentinel://s/m?sentinel_password=x" + longest,
                                   "redis+sentinel://s/m?sentinel_password=p&sentinel_user=x" + longest}) {
        EXPECT_THROW(Endpoint{uri}, std::invalid_argument) << uri.substr(0, 60);
    }
}

TEST(CredentialsTrouble, the_callback_is_called_again_after_a_refusal_or_an_exception) {
    Cluster cluster = guarded(1);
    std::atomic<int> calls{0};
    Options options = patient();
    options.reconnect_max = 10ms;
    options.credentials = [&](const Endpoint&) {
        const int call = ++calls;
        if (call == 1) throw std::runtime_error{"not yet"};
        return Credentials{.password = call == 2 ? "wrong" : "first-secret"};
    };
    Redlock locks{cluster.uris(), options};
    const auto lock = locks.lock("name", {.ttl = 60s, .wait = 20s});
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_EQ(calls, 3);
}

// R31: earlier credentials stay secret, even after the callable has returned new ones.
TEST(CredentialsTrouble, R31_a_server_error_does_not_reveal_the_credentials) {
    const FakeNode node = scripted_node([](const Request& request) -> Answer {
        if (!says(request, "AUTH")) return agreeable_answer(request);
        return "-WRONGPASS no '" + request.back() + "' for '" + request[1] + "'\r\n";
    });
    std::atomic<int> calls{0};
    Options options = tries_often();
    options.credentials = [&](const Endpoint&) -> Credentials {
        const int call = ++calls;
        if (call % 2 == 0) throw std::runtime_error{"no more correct-horse-1 for somebody-1"};
        return {"somebody-" + std::to_string(call), "correct-horse-" + std::to_string(call)};
    };
    DrivenTransport driven{{node.uri()}, options};
    driven.transport().keep_trying(0, true);
    ASSERT_TRUE(driven.poll_until([&] { return !driven.downs.empty(); }));
    EXPECT_EQ(driven.downs[0].vote, Vote::refused);
    EXPECT_EQ(driven.downs[0].text, "WRONGPASS no '***' for '***'");
    // An attempt that fails immediately raises no event, but its fault is still recorded.
    const auto fault = [&] { return std::string{driven.transport().fault(0).text}; };
    ASSERT_TRUE(driven.poll_until([&] { return fault().starts_with("credentials: "); }));
    EXPECT_EQ(fault(), "credentials: no more *** for ***");
}

TEST(CredentialsTrouble, a_call_may_outlive_its_redlock) {
    Cluster cluster = guarded(1);
    Vault vault{"first-secret"};
    vault.close(Endpoint{cluster[0].uri()}.display());
    {
        Options options = vault.options(brisk());
        options.connect_timeout = 50ms;
        Redlock locks{cluster.uris(), options};
        EXPECT_FALSE(got(locks.try_lock("name", 60s)));
        EXPECT_TRUE(eventually(patience, [&] { return vault.running() == 1; }));
    }
    EXPECT_GT(vault.owners(), 1) << "the running call must keep the callback alive";
    vault.open();
    EXPECT_TRUE(eventually(patience, [&] { return vault.owners() == 1; }));
}

TEST(CredentialsTrouble, a_password_in_a_URI_is_rejected_if_there_is_a_callback) {
    const Vault vault{"first-secret"};
    try {
        const Redlock locks{{"redis://a", "redis://bob:hunter2@b:7"}, vault.options()};
        FAIL();
    } catch (const std::invalid_argument& error) {
        EXPECT_STREQ(error.what(),
                     "redlock: Options::credentials is set, but the URI of redis://b:7 has a password: use "
                     "only one of them");
    }
}

// ---- passwords that change at run time -----------------------------------------------------------------

// Retries, because a request in flight reports its closed connection, and not yet why the next login fails.
[[nodiscard]] bool is_refused_with(Redlock& locks, const std::string& text) {
    return eventually(patience, [&] {
        const auto lock = locks.try_lock("name", 60s);
        if (lock) return false;
        EXPECT_EQ(lock.error().code(), errc::unreachable);
        EXPECT_EQ(lock.error().message().find("secret"), std::string::npos) << lock.error().message();
        return lock.error().nodes()[0].vote == Vote::refused &&
               lock.error().nodes()[0].detail.find(text) != std::string::npos;
    });
}

// An existing connection stays logged in. Only the next login needs the new password.
TEST(PasswordChanged, causes_no_failure_with_a_credentials_callback) {
    Cluster cluster = guarded(3);
    Vault vault{"first-secret"};
    Redlock locks{cluster.uris(), vault.options()};
    warm_up(locks);
    auto lock = locks.try_lock("name", 60s);
    ASSERT_TRUE(lock) << lock.error().message();
    set_password(cluster, "second-secret");
    vault.change("second-secret");
    EXPECT_TRUE(lock->extend(60s)) << "open connections must survive the password change";
    EXPECT_EQ(vault.calls(), 3);
    for (RedisServer& node : cluster) end_connections(node);
    EXPECT_TRUE(eventually(patience, [&] { return lock->extend(60s).has_value(); }));
    EXPECT_TRUE(lock->unlock());
    EXPECT_TRUE(eventually(patience, [&] {  // a call may return before the third node has logged in
        EXPECT_TRUE(got(locks.try_lock("name", 60s)));
        return vault.calls() >= 6;
    }));
    EXPECT_EQ(vault.calls(), 6);
}

TEST(PasswordChanged, with_a_URI_it_is_noticed_at_the_next_log_in) {
    Cluster cluster = guarded(1);
    if (cluster[0].major_version() < 6) GTEST_SKIP() << "Redis 5 words this error differently";
    Redlock locks{{"unix://:first-secret@" + cluster[0].socket_path()}, patient()};
    warm_up(locks);
    set_password(cluster, "second-secret");
    EXPECT_TRUE(got(locks.try_lock("name", 60s))) << "the open connection must survive the password change";
    end_connections(cluster[0]);
    EXPECT_TRUE(is_refused_with(locks, "WRONGPASS"));
    set_password(cluster, "first-secret");
    EXPECT_TRUE(got(locks.lock("name", {.ttl = 60s, .wait = 20s})));
}

class UserChanged : public ::testing::Test {
   protected:
    void SetUp() override {
        if (cluster[0].major_version() < 6) GTEST_SKIP() << "Redis 5 has no users";
        set({"alice", "on", ">first-secret", "~*", "&*", "+@all"});
        warm_up(locks);
    }
    void set(Request words) {
        words.insert(words.begin(), {"ACL", "SETUSER"});
        for (RedisServer& node : cluster) node.query(words);
    }

    Cluster cluster{1};
    Vault vault{"first-secret", "alice"};
    Redlock locks{cluster.uris(), vault.options()};
};

TEST_F(UserChanged, a_new_password_applies_to_the_next_login) {
    set({"alice", "resetpass", ">second-secret"});
    vault.change("second-secret");
    EXPECT_TRUE(got(locks.try_lock("name", 60s)));
    EXPECT_EQ(vault.calls(), 1);
    end_connections(cluster[0]);
    EXPECT_TRUE(got(locks.lock("name", {.ttl = 60s, .wait = 20s})));
    EXPECT_EQ(vault.calls(), 2);
}

TEST_F(UserChanged, a_revoked_right_causes_refusals_until_it_is_granted_again) {
    auto lock = locks.try_lock("name", 60s);
    ASSERT_TRUE(lock) << lock.error().message();
    set({"alice", "-eval", "-evalsha"});
    EXPECT_FALSE(lock->extend(60s));
    const auto unlocked = lock->unlock();
    ASSERT_FALSE(unlocked) << "the user has no right to run the release script";
    EXPECT_EQ(unlocked.error().code(), errc::unknown);
    EXPECT_NE(unlocked.error().message().find("NOPERM"), std::string::npos) << unlocked.error().message();
    EXPECT_TRUE(is_refused_with(locks, "it cannot run the script that releases locks: NOPERM"));
    set({"alice", "+eval", "+evalsha"});
    EXPECT_TRUE(got(locks.lock("other", {.ttl = 60s, .wait = 20s})));
    EXPECT_TRUE(is_clean(cluster)) << "the pending release must succeed now";
}

// The server closes the connections of a deleted user.
TEST_F(UserChanged, a_deleted_user_is_refused_until_it_is_recreated) {
    cluster[0].query({"ACL", "DELUSER", "alice"});
    EXPECT_TRUE(is_refused_with(locks, "WRONGPASS"));
    set({"alice", "on", ">first-secret", "~*", "&*", "+@all"});
    EXPECT_TRUE(got(locks.lock("name", {.ttl = 60s, .wait = 20s})));
}

TEST_F(UserChanged, a_disabled_user_keeps_its_connections) {
    set({"alice", "off"});
    EXPECT_TRUE(got(locks.try_lock("name", 60s)));
    end_connections(cluster[0]);
    EXPECT_TRUE(is_refused_with(locks, "WRONGPASS"));
}

}  // namespace
}  // namespace redlock::test
