// SPDX-License-Identifier: Apache-2.0
// Tests host names that are slow to look up, and names with several addresses. The system resolves all names
// except these:
// - "slow.redlock.test" and its subdomains are answered when the test says so.
// - "2-1.redlock.test" is 127.0.0.2 and then 127.0.0.1; "3-2-1" works the same way.
// - "unsure.redlock.test" sometimes fails to resolve.
// - "moving.redlock.test" is the loopback address that the test has chosen.
#include <dlfcn.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "integration/connection_parts.hpp"
#include "integration/growth_parts.hpp"
#include "integration/kinds.hpp"
#include "integration/sentinel_parts.hpp"
#include "support/sanitizers.hpp"

namespace redlock::test {
namespace {

constexpr std::string_view slow_names = "slow.redlock.test";
constexpr const char* unsure_name = "unsure.redlock.test";  // 127.0.0.1, while it can be resolved
constexpr const char* moving_name = "moving.redlock.test";

std::atomic<int> moving_host{1};  // the last number of its address; 0: the lookup fails
std::atomic<int> moving_lookups{0};

// Intercepts the lookups between the library and the system's resolver.
struct SlowResolver {
    std::mutex mutex;
    std::condition_variable changed;
    std::map<std::string, int> lookups;
    std::map<std::string, bool> may_answer;
    bool is_sure = true;

    void ask(const std::string& name) {
        std::unique_lock lock{mutex};
        ++lookups[name];
        changed.wait(lock, [&] { return may_answer[name]; });
    }
    void answer(const std::string& name) {
        const std::lock_guard lock{mutex};
        may_answer[name] = true;
        changed.notify_all();
    }
    void forget(const std::string& name) {
        const std::lock_guard lock{mutex};
        may_answer[name] = false;
    }
    [[nodiscard]] int count(const std::string& name) {
        const std::lock_guard lock{mutex};
        return lookups[name];
    }
    void be_sure(bool is_it) {
        const std::lock_guard lock{mutex};
        is_sure = is_it;
    }
    [[nodiscard]] bool knows() {
        const std::lock_guard lock{mutex};
        return is_sure;
    }
};

SlowResolver& slow_resolver() {
    static auto* resolver = new SlowResolver;  // lookup threads may outlive all other objects
    return *resolver;
}

}  // namespace
}  // namespace redlock::test

extern "C" int getaddrinfo(const char* host, const char* service, const addrinfo* hints, addrinfo** list) {
    static const auto real = reinterpret_cast<decltype(&getaddrinfo)>(::dlsym(RTLD_NEXT, "getaddrinfo"));
    const std::string name = host == nullptr ? "" : host;
    if (name.ends_with(redlock::test::slow_names)) {
        redlock::test::slow_resolver().ask(name);
        return real("127.0.0.1", service, hints, list);
    }
    if (name == redlock::test::unsure_name) {
        if (!redlock::test::slow_resolver().knows()) return EAI_AGAIN;
        return real("127.0.0.1", service, hints, list);
    }
    if (name == redlock::test::moving_name) {
        const int number = redlock::test::moving_host;
        ++redlock::test::moving_lookups;
        return number == 0 ? EAI_AGAIN
                           : real(("127.0.0." + std::to_string(number)).c_str(), service, hints, list);
    }
    if (!name.ends_with(".redlock.test")) return real(host, service, hints, list);
    // freeaddrinfo() frees one entry after the other.
    for (std::size_t at = 0; at < name.find('.'); at += 2) {
        const int error = real(("127.0.0." + name.substr(at, 1)).c_str(), service, hints, list);
        if (error != 0) return error;
        list = &(*list)->ai_next;
    }
    return 0;
}

namespace redlock::test {
namespace {

// A dead first nameserver costs five seconds; a connection may take one second by default.
TEST(Resolver, R22_a_lookup_that_outlasts_the_connect_timeout_is_still_used) {
    RedisServer server{{.tcp = true}};
    Options options = brisk();
    options.connect_timeout = 100ms;
    options.reconnect_max = options.reconnect_min = 5ms;
    const std::string name{slow_names};
    Redlock locks{"redis://" + name + ":" + std::to_string(server.port()), options};
    const auto says_that_it_took_too_long = [&] {
        const auto lock = locks.try_lock("name", 60s);
        EXPECT_FALSE(lock);
        return !lock && lock.error().nodes().at(0).detail.find("100 ms") != std::string::npos;
    };
    for (int i = 0; i < 3; ++i) ASSERT_TRUE(eventually(patience, says_that_it_took_too_long));
    EXPECT_TRUE(eventually(patience, [&] { return slow_resolver().count(name) == 1; }))
        << "only one lookup may run at a time";
    slow_resolver().answer(name);
    EXPECT_TRUE(eventually(patience, [&] { return got(locks.try_lock("name", 60s)); }));
    EXPECT_EQ(slow_resolver().count(name), 1);
}

TEST(Resolver, A_process_runs_only_one_lookup_of_a_name_at_a_time) {
    RedisServer server{{.tcp = true}};
    Options options = brisk();
    options.connect_timeout = 20ms;
    const std::string name = "shared.slow.redlock.test";
    const std::string uri = "redis://" + name + ":" + std::to_string(server.port());
    for (int i = 0; i < 20; ++i) EXPECT_FALSE(got(Redlock{uri, options}.try_lock("name", 60s)));
    EXPECT_TRUE(eventually(patience, [&] { return slow_resolver().count(name) > 0; }));
    Redlock one{uri, options};
    Redlock other{uri, options};
    for (Redlock* locks : {&one, &other}) EXPECT_FALSE(got(locks->try_lock("name", 60s)));
    EXPECT_EQ(slow_resolver().count(name), 1) << "all clients must share one lookup thread per name";
    slow_resolver().answer(name);
    for (Redlock* locks : {&one, &other}) {
        EXPECT_TRUE(eventually(patience, [&] { return got(locks->try_lock("name", 60s)); }));
    }
}

// The sentinel has closed the idle connection. That must not make poll() keep returning at once.
TEST(Resolver, A_sentinel_is_looked_up_again_without_a_busy_loop) {
    FakeNode master = scripted_node(agreeable_answer, Family::tcp);
    FakeSentinel sentinel{{.port = Endpoint{master.uri()}.port(), .epoch = 1}};
    const std::string name = "sentinel.slow.redlock.test";
    Options options;
    options.connect_timeout = 1h;
    DrivenTransport driven{{sentinel_uri({name + sentinel.place().substr(sentinel.place().find(':'))})},
                           options};
    slow_resolver().answer(name);
    ASSERT_TRUE(driven.comes_up());
    slow_resolver().forget(name);
    sentinel.node().close_connections();
    master.close_connections();
    const auto is_gone = [&] { return master.connections() == 0 && sentinel.node().connections() == 0; };
    ASSERT_TRUE(eventually(patience, is_gone));
    ASSERT_TRUE(eventually(patience, [&] { return driven.connect() == redlock::detail::Sent::connecting; }));
    ASSERT_TRUE(driven.poll_until([&] { return slow_resolver().count(name) == 2; }));
    std::size_t polls = 0;
    driven.poll_for(500ms, [&] { ++polls; });
    EXPECT_LE(polls, 300U) << "too many polls: each one should wait 2 ms";
    slow_resolver().answer(name);
    EXPECT_TRUE(driven.poll_until([&] { return driven.connect() == redlock::detail::Sent::accepted; }));
}

TEST(Resolver, A_hung_lookup_does_not_block_other_names) {
    std::deque<RedisServer> servers;
    std::vector<std::string> uris;
    for (const std::string name : {"hung.slow.redlock.test", "1.redlock.test", "1-1.redlock.test"}) {
        servers.emplace_back(ServerOptions{.tcp = true});
        uris.push_back("redis://" + name + ":" + std::to_string(servers.back().port()));
    }
    Redlock locks{uris, brisk()};
    EXPECT_TRUE(eventually(patience, [&] { return got(locks.try_lock("name", 60s)); }));
    slow_resolver().answer("hung.slow.redlock.test");
}

// The parent's lookup thread does not exist in the child.
TEST(Resolver, A_forked_child_does_not_wait_for_its_parents_lookup) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << "sanitizers do not support threads in a forked child";
#endif
    RedisServer server{{.tcp = true}};
    const std::string name = "forked.slow.redlock.test";
    const std::string uri = "redis://" + name + ":" + std::to_string(server.port());
    EXPECT_FALSE(got(Redlock{uri, brisk()}.try_lock("name", 60s)));
    ASSERT_TRUE(eventually(patience, [&] { return slow_resolver().count(name) == 1; }));
    const pid_t child = ::fork();
    if (child == 0) {
        slow_resolver().answer(name);
        Redlock locks{uri, brisk()};
        ::_exit(eventually(patience / 2, [&] { return got(locks.try_lock("name", 60s)); }) ? 0 : 1);
    }
    int status = 0;
    const bool has_ended = eventually(patience, [&] { return ::waitpid(child, &status, WNOHANG) == child; });
    if (!has_ended) {
        ::kill(child, SIGKILL);
        ::waitpid(child, &status, 0);
    }
    EXPECT_TRUE(has_ended && WIFEXITED(status) && WEXITSTATUS(status) == 0);
    slow_resolver().answer(name);
}

// While this object lives no thread can start, because the default stack is larger than the address space.
class [[maybe_unused]] NoThreads {
   public:
    NoThreads() {
        ::pthread_getattr_default_np(&usual_);
        pthread_attr_t huge = usual_;
        constexpr std::size_t all = std::size_t{1} << 47U;
        if (::pthread_attr_setstacksize(&huge, all) != 0 || ::pthread_setattr_default_np(&huge) != 0) {
            throw std::runtime_error{"the size of stacks cannot be set"};
        }
    }
    NoThreads(const NoThreads&) = delete;
    NoThreads& operator=(const NoThreads&) = delete;
    ~NoThreads() { ::pthread_setattr_default_np(&usual_); }

   private:
    pthread_attr_t usual_{};
};

NodeReport report_of_last(Redlock& locks) { return locks.inspect("name").value().nodes.back().report; }

TEST(Resolver, If_no_thread_can_be_started_the_other_nodes_work_and_the_report_says_so) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << "sanitizers allocate thread stacks themselves";
#endif
    std::deque<RedisServer> servers;
    std::vector<std::string> uris;
    for (const std::string host : {"127.0.0.1", "127.0.0.1", "1.redlock.test"}) {
        servers.emplace_back(ServerOptions{.tcp = true});
        uris.push_back("redis://" + host + ":" + std::to_string(servers.back().port()));
    }
    Options options = brisk();
    options.reconnect_max = options.reconnect_min = 5ms;
    Redlock locks{uris, options};
    {
        const NoThreads none;
        EXPECT_TRUE(eventually(patience, [&] { return got(locks.try_lock("name", 30s)); }));
        const NodeReport report = report_of_last(locks);
        EXPECT_EQ(report.vote, Vote::unreachable);
        EXPECT_NE(report.detail.find("cannot start a thread for the lookup"), std::string::npos)
            << report.detail;
    }
    EXPECT_TRUE(eventually(patience, [&] { return report_of_last(locks).vote == Vote::granted; }));
}

// A temporary failure to resolve the name says nothing about the node.
TEST(Resolver, The_last_known_address_is_used_while_a_name_does_not_resolve) {
    RedisServer server{{.tcp = true}};
    Options options = brisk();
    options.reconnect_max = options.reconnect_min = 5ms;
    Redlock locks{std::string{"redis://"} + unsure_name + ":" + std::to_string(server.port()), options};
    EXPECT_TRUE(eventually(patience, [&] { return got(locks.try_lock("name", 60s)); }));
    const auto is_reconnected = [&] {
        server.query({"CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes"});
        return eventually(patience, [&] { return got(locks.try_lock("name", 60s)); });
    };
#if !REDLOCK_TEST_IS_SANITIZED  // sanitizers give threads stacks of their own
    {
        const NoThreads none;
        EXPECT_TRUE(is_reconnected());
    }
#endif
    slow_resolver().be_sure(false);
    EXPECT_TRUE(is_reconnected());
    Redlock newcomer{std::string{"redis://"} + unsure_name + ":" + std::to_string(server.port()), options};
    EXPECT_EQ(newcomer.try_lock("other", 60s).error(), errc::unreachable)
        << "a new client has no earlier address to fall back on";
    slow_resolver().be_sure(true);
}

// ---- names that move ---------------------------------------------------------------------------------

// The name leads to `first`, which also listens on 127.0.0.3. `second` has 127.0.0.2 and the same port.
class MovingName : public testing::Test {
   public:
    MovingName() {
        moving_host = 1;
        options.watch_interval = 20ms;
        options.observer = recorder;
    }

    [[nodiscard]] Redlock connect() const {
        return Redlock{"redis://" + std::string{moving_name} + ":" + port, options};
    }

    RedisServer first{{.tcp = true, .arguments = {"--bind", "127.0.0.1", "127.0.0.3"}}};
    const std::string port = std::to_string(first.port());
    RedisServer second{{.arguments = {"--bind", "127.0.0.2", "--port", port}, .is_new = true}};
    std::shared_ptr<Recorder> recorder = std::make_shared<Recorder>();
    Options options = quarantined_for(5s);  // the name is looked up each second
    const LockOptions renewed{.ttl = 60s, .wait = patience, .renew = true};
};

TEST(SlowName, R82_a_late_lookup_fails_no_call_with_a_short_wait) {
    RedisServer server{{.tcp = true}};
    const std::string name = "late.slow.redlock.test";
    slow_resolver().answer(name);
    Options options = quarantined_for(1s);  // a client is idle after 200 ms
    options.watch_idle = false;
    options.quorum_timeout = options.node_timeout = 60ms;
    Redlock locks{"redis://" + name + ":" + std::to_string(server.port()), options};
    ASSERT_TRUE(got(locks.lock("first", {.ttl = 10s, .wait = patience})));
    const auto is_granted_after_idling = [&] {
        std::this_thread::sleep_for(250ms);  // the idle time is the condition
        slow_resolver().forget(name);
        const bool is_granted = got(locks.lock("name", {.ttl = 1s, .wait = 5ms}));
        slow_resolver().answer(name);
        return is_granted;
    };
    EXPECT_TRUE(eventually(patience, is_granted_after_idling));
}

TEST_F(MovingName, R82_a_holder_follows_it_to_a_new_server_while_the_old_one_runs_on) {
    Redlock holder = connect();
    const auto all = hold_every_kind(holder, renewed);
    moving_host = 2;
    Redlock rival = connect();
    for (const HeldKind& held : all) {
        EXPECT_TRUE(eventually(patience, [&] {
            EXPECT_FALSE(got(rival.lock(held.rival, one_attempt)));
            return has_token(second, held.lock);
        })) << held.key;
        EXPECT_TRUE(held.lock.owns_lock()) << held.key;
    }
}

TEST_F(MovingName, R82_an_idle_client_does_not_lock_on_the_old_server) {
    options.restart_quarantine = 1s;
    options.watch_idle = false;
    Redlock locks = connect();
    warm_up(locks);
    moving_host = 2;
    // A lookup may come too late on a busy machine. The next one follows another idle time.
    EXPECT_TRUE(eventually(patience, [&] {
        locks.run_for(250ms);
        return !got(locks.lock("name", one_attempt));
    }));
    EXPECT_TRUE(eventually(patience, [&] { return second.get("redlock-since").has_value(); }));
}

TEST_F(MovingName, R82_another_address_of_the_same_server_or_a_failed_lookup_costs_nothing) {
    options.restart_quarantine = 2s;
    Redlock locks = connect();
    const Lock lock = locks.lock("held", renewed).value();
    for (const int host : {3, 0, 1}) {
        moving_host = host;
        const int before = moving_lookups;
        ASSERT_TRUE(eventually(patience, [&] {
            EXPECT_TRUE(got(locks.try_lock("name", 1s))) << host;
            return moving_lookups >= before + 2;
        }));
    }
    EXPECT_TRUE(lock.owns_lock());
    EXPECT_EQ(recorder->count("down") + recorder->count("quarantined"), 0U);
}

TEST_F(MovingName, R82_check_tells_two_servers_behind_a_name_from_two_addresses_of_one) {
    Redlock two{"redis://1-2.redlock.test:" + port, patient()};
    EXPECT_TRUE(finding_of(two, Finding::Code::several_servers));
    Redlock one{"redis://1-3.redlock.test:" + port, patient()};
    EXPECT_FALSE(finding_of(one, Finding::Code::several_servers));
}

// ---- several addresses -------------------------------------------------------------------------------

// Returns a URI with the port of `second`, whose host resolves to 127.0.0.2 and then 127.0.0.1. `second`
// listens on 127.0.0.1.
std::string uri_of_two(const FakeNode& second) {
    return "redis://2-1.redlock.test:" + std::to_string(second.port());
}
FakeNode first_beside(const FakeNode& second, FakeNode::Behaviour behaviour) {
    return FakeNode{std::move(behaviour), Address::loopback(second.port(), 2)};
}
FakeNode::Behaviour refusing(const std::string& error) {
    FakeNode::Behaviour behaviour;
    behaviour.on_request = [error](const Request&) { return Answer{"-" + error + "\r\n"}; };
    return behaviour;
}
FakeNode::Behaviour closing() {
    FakeNode::Behaviour behaviour;
    behaviour.close_at_once = true;
    return behaviour;
}
FakeNode::Behaviour agreeable() {
    FakeNode::Behaviour behaviour;
    behaviour.on_request = agreeable_answer;
    return behaviour;
}

FakeNode::Behaviour replica() {
    FakeNode::Behaviour behaviour;
    behaviour.on_request = [](const Request& request) -> Answer {
        return request[0] == "INFO" ? Answer{bulk("run_id:1\r\nrole:slave\r\n")} : agreeable_answer(request);
    };
    return behaviour;
}

TEST(Addresses, R22_the_next_is_tried_within_one_connect) {
    FakeNode second = agreeable_node({}, Family::tcp);
    {
        DrivenTransport driven{{uri_of_two(second)}, waits_long()};
        EXPECT_TRUE(driven.comes_up()) << "must try the second address after the first refuses";
        EXPECT_TRUE(driven.downs.empty());
    }
    for (const auto& behaviour :
         {closing(), refusing("DENIED protected"), refusing("LOADING yet"), replica()}) {
        const FakeNode first = first_beside(second, behaviour);
        DrivenTransport driven{{uri_of_two(second)}, waits_long()};
        EXPECT_TRUE(driven.comes_up());
        EXPECT_TRUE(driven.downs.empty());
        EXPECT_EQ(first.accepted(), 1U);
    }
}

TEST(Addresses, R22_a_silent_address_gets_only_its_share_of_the_timeout) {
    FakeNode second = agreeable_node({}, Family::tcp);
    const FakeNode first = first_beside(second, {});
    Options options = waits_long();
    options.connect_timeout = 2s;
    DrivenTransport driven{{uri_of_two(second)}, options};
    const auto before = std::chrono::steady_clock::now();
    EXPECT_TRUE(driven.comes_up());
    EXPECT_GE(std::chrono::steady_clock::now() - before, 800ms)
        << "the silent address must get half of connect_timeout, minus the lookup";
    EXPECT_TRUE(driven.downs.empty());
}

TEST(Addresses, R22_the_address_that_worked_is_tried_first_next_time) {
    FakeNode second = agreeable_node({}, Family::tcp);
    const FakeNode first = first_beside(second, closing());
    DrivenTransport driven{{uri_of_two(second)}, waits_long()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_EQ(first.accepted(), 1U);
    for (std::size_t i = 1; i <= 3; ++i) {
        ASSERT_TRUE(driven.is_answered({"SET", "name", "token"}));
        second.close_connections();
        ASSERT_TRUE(driven.poll_until([&] { return driven.downs.size() == i; }));
        ASSERT_TRUE(driven.comes_up());
    }
    EXPECT_EQ(first.accepted(), 1U);
}

// The first address is a replica or a former primary. The name may also resolve to the current primary.
TEST(Addresses, R29_the_address_that_failed_is_tried_last_next_time) {
    FakeNode second = agreeable_node({}, Family::tcp);
    const FakeNode first = first_beside(second, agreeable());
    DrivenTransport driven{{uri_of_two(second)}, tries_often()};
    ASSERT_TRUE(driven.comes_up());
    ASSERT_EQ(second.accepted(), 0U);
    driven.transport().drop(0, {Vote::refused, "it is a replica, not a master"});
    ASSERT_TRUE(driven.poll_until([&] { return driven.connect() == redlock::detail::Sent::accepted; }));
    EXPECT_EQ(second.accepted(), 1U);
    driven.transport().drop(0, {Vote::refused, "it is a replica, not a master"});
    ASSERT_TRUE(driven.poll_until([&] { return driven.connect() == redlock::detail::Sent::accepted; }));
    EXPECT_EQ(first.accepted(), 2U);
}

// One name covers a primary and its replicas, and the user may not ask a server for its role.
TEST(Addresses, R29_addresses_take_turns_if_several_have_failed) {
    const FakeNode primary = agreeable_node({}, Family::tcp);
    const FakeNode second = first_beside(primary, agreeable());
    const FakeNode third{agreeable(), Address::loopback(primary.port(), 3)};
    const std::string uri = "redis://3-2-1.redlock.test:" + std::to_string(primary.port());
    DrivenTransport driven{{uri}, {.connect_timeout = time_to_connect, .reconnect_max = 10ms}};
    for (std::size_t turn = 1; turn <= 2; ++turn) {
        for (const FakeNode* node : {&third, &second, &primary}) {
            ASSERT_TRUE(
                driven.poll_until([&] { return driven.connect() == redlock::detail::Sent::accepted; }));
            EXPECT_EQ(node->accepted(), turn);
            driven.transport().drop(0, {Vote::refused, "READONLY"});
        }
    }
}

TEST(Addresses, R29_the_most_informative_reason_is_reported) {
    Options options = waits_long();
    options.connect_timeout = 1s;
    const auto reason_with = [&](FakeNode::Behaviour one, FakeNode::Behaviour other) {
        FakeNode second{std::move(one), Address::loopback(0)};
        const FakeNode first = first_beside(second, std::move(other));
        DrivenTransport driven{{uri_of_two(second)}, options};
        EXPECT_FALSE(driven.comes_up());
        EXPECT_EQ(driven.downs.size(), 1U);
        return driven.downs.empty() ? DrivenTransport::Down{} : driven.downs[0];
    };
    const FakeNode::Behaviour silent;
    for (const auto& reason :
         {reason_with(refusing("NOAUTH x"), silent), reason_with(silent, refusing("NOAUTH x")),
          reason_with(closing(), refusing("NOAUTH x")), reason_with(refusing("NOAUTH x"), closing())}) {
        EXPECT_EQ(reason.vote, Vote::refused);
        EXPECT_EQ(reason.text, "NOAUTH x");
    }
    EXPECT_EQ(reason_with(silent, closing()).vote, Vote::timeout);
    EXPECT_EQ(reason_with(closing(), silent).vote, Vote::timeout);
    EXPECT_EQ(reason_with(closing(), closing()).vote, Vote::unreachable);
}

// One name covers all sentinels, as under an orchestrator.
TEST(Addresses, R22_all_addresses_of_a_sentinel_are_tried) {
    FakeNode master = agreeable_node({}, Family::tcp);
    FakeSentinel good{{.port = Endpoint{master.uri()}.port()}};
    const std::string place = "2-1.redlock.test:" + std::to_string(good.node().port());
    for (const auto& behaviour : {FakeNode::Behaviour{}, closing(), refusing("LOADING yet")}) {
        const FakeNode first = first_beside(good.node(), behaviour);
        DrivenTransport driven{{sentinel_uri({place})}, waits_long()};
        EXPECT_TRUE(driven.comes_up());
        EXPECT_TRUE(driven.downs.empty()) << driven.downs[0].text;
        EXPECT_EQ(first.accepted(), 1U);
    }
}

}  // namespace
}  // namespace redlock::test
