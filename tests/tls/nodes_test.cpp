// SPDX-License-Identifier: Apache-2.0
// Locks on real servers with TLS.
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "support/delay_proxy.hpp"
#include "support/fake_node.hpp"
#include "support/sanitizers.hpp"
#include "tls/nodes_parts.hpp"

// OpenSSL counts references to a session with atomics that ThreadSanitizer does not see. So it mistakes the
// last owner's free() for a race with the others' earlier reads.
extern "C" const char* __tsan_default_suppressions();  // NOLINT(bugprone-reserved-identifier)
extern "C" const char* __tsan_default_suppressions() { return "called_from_lib:libcrypto.so\n"; }

namespace redlock::test {
namespace {

// These return the same address with and without TLS.
[[nodiscard]] std::string with_tls_scheme(std::string uri) { return uri.insert(uri.find(':'), "s"); }
[[nodiscard]] std::string with_plain_scheme(std::string uri) { return uri.erase(uri.find("s:"), 1); }

class TlsNodes : public TlsTest {
   protected:
    [[nodiscard]] Options over_tls() const { return over_tls(tls()); }
    [[nodiscard]] static Options over_tls(std::shared_ptr<const Tls> tls) {
        Options options = patient();
        options.tls = std::move(tls);
        options.connect_timeout = 10s;
        return options;
    }
};

TEST_F(TlsNodes, a_lock_is_acquired_extended_waited_for_and_released) {
    Cluster cluster{3, with_tls()};
    Redlock locks{tls_uris(cluster), over_tls()};
    Redlock others{tls_uris(cluster), over_tls()};
    warm_up(locks);
    auto lock = locks.lock("a", {.ttl = 60s, .wait = 10s});
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_TRUE(eventually(patience, [&] { return cluster.count_holding("a") == 3; }));
    EXPECT_TRUE(lock->extend(60s));
    EXPECT_EQ(others.try_lock("a", 10s).error().code(), errc::contended);
    std::thread waiter{[&] {
        auto next = others.lock("a", {.ttl = 10s, .wait = 60s});
        EXPECT_TRUE(next) << next.error().message();
    }};
    // Wait until the waiter has joined the queues and subscribed.
    const bool has_queued = eventually(patience, [&] { return cluster.command_stat("subscribe") >= 3; });
    EXPECT_TRUE(has_queued);
    EXPECT_TRUE(lock->unlock());
    waiter.join();
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(TlsNodes, notices_come_over_tls) {
    Cluster cluster{3, with_tls()};
    Options polls_never = over_tls();
    polls_never.retry = {.base = 1h, .cap = 1h};
    Redlock locks{tls_uris(cluster), over_tls()};
    Redlock others{tls_uris(cluster), polls_never};
    auto lock = locks.lock("a", {.ttl = 10min, .wait = 10s});
    ASSERT_TRUE(lock);
    std::thread waiter{[&] {
        auto next = others.lock("a", {.ttl = 10s, .wait = 60s});
        EXPECT_TRUE(next) << next.error().message();
    }};
    EXPECT_TRUE(eventually(patience, [&] { return !cluster[0].query({"KEYS", "*queue"}).elements.empty(); }));
    EXPECT_TRUE(lock->unlock());
    waiter.join();
}

TEST_F(TlsNodes, a_thousand_locks_in_two_threads) {
    Cluster cluster{3, with_tls()};
    Redlock locks{tls_uris(cluster), over_tls()};
    warm_up(locks);
    std::atomic<int> acquired{0};
    const auto work = [&](const std::string& name) {
        for (int i = 0; i < 500; ++i) {
            auto lock = locks.lock(name + std::to_string(i), {.ttl = 60s, .wait = 10s});
            if (lock && lock->unlock()) ++acquired;
        }
    };
    std::thread other{[&] { work("a"); }};
    work("b");
    other.join();
    EXPECT_EQ(acquired, 1000);
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(TlsNodes, requests_longer_than_a_record) {
    Cluster cluster{3, with_tls()};
    Redlock locks{tls_uris(cluster), over_tls()};
    warm_up(locks);
    std::vector<std::string> names;
    for (int i = 0; i < 60; ++i) names.push_back(std::string(10'000, 'x') + std::to_string(i));
    auto lock = locks.lock(names, {.ttl = 60s, .wait = 10s});
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_TRUE(eventually(patience, [&] { return cluster.count_holding(names[59]) == 3; }));
    EXPECT_TRUE(lock->unlock());
    EXPECT_TRUE(is_clean(cluster));
}

TEST_F(TlsNodes, with_and_without_tls_in_one_list) {
    ServerOptions both = with_tls();
    both.tcp = true;
    Cluster cluster{3, both};
    Redlock locks{{cluster[0].tls_uri(), cluster[1].tcp_uri(), cluster[2].uri()}, over_tls()};
    warm_up(locks);
    auto lock = locks.lock("a", {.ttl = 60s, .wait = 10s});
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_TRUE(eventually(patience, [&] { return cluster.count_holding("a") == 3; }));
    EXPECT_TRUE(lock->unlock());
}

TEST_F(TlsNodes, R24_one_server_with_tls_and_without_has_one_vote) {
    ServerOptions both = with_tls();
    both.tcp = true;
    RedisServer server{both};
    Redlock locks{{server.tls_uri(), server.tcp_uri()}, over_tls()};
    auto lock = locks.lock("a", {.ttl = 10s, .wait = 1s});
    EXPECT_FALSE(lock);
}

TEST_F(TlsNodes, a_login_with_a_password) {
    ServerOptions guarded = with_tls();
    guarded.password = "secret";
    RedisServer server{guarded};
    std::string uri = server.tls_uri();
    EXPECT_EQ(reason(std::string{uri}.insert(uri.find("://") + 3, ":secret@"), tls()), "");
    EXPECT_NE(reason(std::string{uri}.insert(uri.find("://") + 3, ":wrong@"), tls()).find("WRONGPASS"),
              std::string::npos);
}

TEST_F(TlsNodes, every_version_that_is_allowed) {
    for (const std::string version : {"TLSv1.2", "TLSv1.3"}) {
        ServerOptions options = with_tls();
        options.tls->arguments = {"--tls-protocols", version};
        RedisServer server{options};
        EXPECT_EQ(reason(server.tls_uri(), tls()), "") << version;
        const std::string at_least_1_3 = reason(
            server.tls_uri(), openssl_tls({.ca_file = path("ca"), .min_version = TlsVersion::tls_1_3}));
        EXPECT_EQ(at_least_1_3,
                  version == "TLSv1.3" ? "" : "TLS: it refuses the connection (protocol version)");
    }
}

// ---- reasons
// -----------------------------------------------------------------------------------------------

TEST_F(TlsNodes, certificates_of_the_server_that_are_not_accepted) {
    const auto reason_with = [&](const Certificate& certificate) {
        write("bad", certificate);
        RedisServer server{{.tls = server_files("bad")}};
        return reason(server.tls_uri(), tls());
    };
    EXPECT_EQ(reason_with(ca_.issue()), "");
    EXPECT_EQ(reason_with(ca_.issue({.until = -1min})),
              "TLS: its certificate, or a CA certificate in its chain, has expired");
    EXPECT_EQ(reason_with(ca_.issue({.from = 1h})), "TLS: its certificate is not valid yet");
    EXPECT_EQ(reason_with(ca_.issue({.names = "DNS:redis.example"})),
              "TLS: its certificate is not for '127.0.0.1' (its subjectAltName has no such IP address)");
    for (const Certificate& other : {CertificateAuthority::self_signed(), CertificateAuthority{}.issue()}) {
        EXPECT_NE(reason_with(other).find(
                      "TLS: its certificate is not signed by a trusted CA; see TlsOptions::ca_file ("),
                  std::string::npos);
    }
}

// Without ask_nodes the login sends nothing, so the connect consists of the handshake alone.
TEST_F(TlsNodes, a_node_is_up_after_the_handshake_if_no_setup_commands_are_needed) {
    RedisServer server{with_tls()};
    const auto failure_with = [&](const std::string& uri, const std::string& ca, bool asks,
                                  std::chrono::milliseconds connect_timeout) {
        Options options = brisk();
        options.tls = openssl_tls({.ca_file = path(ca)});
        options.ask_nodes = asks;
        options.notify = options.fencing = false;
        options.connect_timeout = connect_timeout;
        options.node_timeout = 10s;
        Redlock locks{{uri}, options};
        const auto lock = locks.try_lock("a", 10s);
        if (!lock) return lock.error().nodes().front();
        return NodeReport{uri, Vote::granted, {}};
    };
    write_file(path("other"), CertificateAuthority{}.certificate());
    const FakeNode silent = silent_node(Family::tcp);
    const std::string hung = with_tls_scheme(silent.uri());
    for (const bool asks : {true, false}) {
        EXPECT_EQ(failure_with(server.tls_uri(), "ca", asks, 10s).vote, Vote::granted);
        const NodeReport refused = failure_with(server.tls_uri(), "other", asks, 10s);
        EXPECT_EQ(refused.vote, Vote::refused);
        EXPECT_TRUE(refused.detail.starts_with("TLS: its certificate is not signed by")) << refused.detail;
        const NodeReport late = failure_with(hung, "ca", asks, 300ms);
        EXPECT_EQ(late.vote, Vote::timeout);
        EXPECT_EQ(late.detail, "no TLS handshake within 300 ms: a plain server?");
    }
}

TEST_F(TlsNodes, a_private_ca_is_not_trusted_if_the_system_cas_are_used) {
    RedisServer server{with_tls()};
    EXPECT_NE(reason(server.tls_uri(), openssl_tls())
                  .find("TLS: its certificate is not signed by a trusted CA; see TlsOptions::ca_file ("),
              std::string::npos);
}

TEST_F(TlsNodes, mutual_tls) {
    RedisServer server{with_tls(true)};
    EXPECT_EQ(reason(server.tls_uri(), openssl_tls(mutual())), "");
    EXPECT_EQ(reason(server.tls_uri(), tls()),
              "TLS: it requires a client certificate; see TlsOptions::cert_file (certificate required)");
    write("client", CertificateAuthority::self_signed());
    EXPECT_EQ(reason(server.tls_uri(), openssl_tls(mutual())),
              "TLS: it refuses our certificate (unknown CA)");
}

TEST_F(TlsNodes, mutual_tls_of_version_1_2) {
    ServerOptions options = with_tls(true);
    options.tls->arguments = {"--tls-protocols", "TLSv1.2"};
    RedisServer server{options};
    EXPECT_EQ(reason(server.tls_uri(), openssl_tls(mutual())), "");
    EXPECT_EQ(reason(server.tls_uri(), tls()),
              "TLS: it requires a client certificate; see TlsOptions::cert_file (handshake failure)");
}

TEST_F(TlsNodes, the_error_points_out_a_wrong_scheme) {
    ServerOptions both = with_tls();
    both.tcp = true;
    RedisServer server{both};
    const std::string plain = with_plain_scheme(server.tls_uri());
    const std::string to_tls = reason(plain, patient());
    EXPECT_NE(to_tls.find("does it want TLS, rediss://?"), std::string::npos) << to_tls;

    Options soon = brisk();  // Redis waits for the end of the line
    soon.tls = tls();
    soon.connect_timeout = 300ms;
    Redlock locks{{with_tls_scheme(server.tcp_uri())}, soon};
    const auto lock = locks.try_lock("a", 10s);
    ASSERT_FALSE(lock);
    const std::string text = lock.error().nodes().front().detail;
    EXPECT_TRUE(text == "no TLS handshake within 300 ms: a plain server?" ||
                text == "it does not speak TLS: a plain server?")
        << text;
}

TEST_F(TlsNodes, a_server_that_answers_in_tls_or_not_at_all) {
    const auto says = [](std::string bytes) {
        FakeNode::Behaviour behaviour;
        behaviour.on_bytes = [bytes = std::move(bytes)](std::string_view) { return Answer{bytes, true}; };
        return FakeNode{std::move(behaviour), Family::tcp};
    };
    const FakeNode alert = says({"\x15\x03\x01\x00\x02\x02\x0a", 7});
    EXPECT_EQ(reason(alert.uri(), patient()), "it wants TLS: rediss://");
    EXPECT_EQ(reason(with_tls_scheme(says("-ERR what is that\r\n").uri()), tls()),
              "it does not speak TLS: a plain server?");
    EXPECT_EQ(reason(with_tls_scheme(says({"\x15\x03\x03\x00\x02\x02\x28", 7}).uri()), tls()),
              "TLS: it refuses the connection (handshake failure)");
    EXPECT_EQ(reason(with_tls_scheme(closing_node(Family::tcp).uri()), tls()),
              "the node closed the connection in the TLS handshake");
}

TEST_F(TlsNodes, a_frozen_server_is_not_taken_for_a_plain_one_if_tls_has_worked) {
    RedisServer server{with_tls()};
    Options options = brisk();
    options.tls = tls();
    Redlock locks{server.tls_uri(), options};
    warm_up(locks);
    server.query({"CLIENT", "KILL", "TYPE", "normal"});
    server.pause();
    std::string report;
    EXPECT_TRUE(eventually(patience, [&] {
        report = to_string(locks.check().value());
        return report.find("no TLS handshake") != std::string::npos;
    })) << report;
    EXPECT_NE(report.find("down or frozen"), std::string::npos) << report;
    EXPECT_EQ(report.find("plain server"), std::string::npos) << report;
}

// Simulates a third-party TLS library that fails without giving a reason.
TEST_F(TlsNodes, nothing_is_sent_in_plaintext_if_tls_cannot_start) {
    class Unable : public Tls {
        [[nodiscard]] std::unique_ptr<TlsSession> connect(const std::string& /*host*/, std::uint16_t /*port*/,
                                                          std::string& /*error*/) const override {
            return nullptr;
        }
    };
    const FakeNode node = silent_node(Family::tcp);
    EXPECT_EQ(reason(with_tls_scheme(node.uri()), std::make_shared<Unable>()),
              "TLS: could not create a session");
    EXPECT_EQ(node.bytes_received(), 0U);
}

// ---- nodes in trouble ----------------------------------------------------------------------------------

TEST_F(TlsNodes, a_hung_handshake_costs_the_node_its_vote) {
    Cluster cluster{2, with_tls()};
    const FakeNode silent = silent_node(Family::tcp);
    const std::string hung = with_tls_scheme(silent.uri());
    Options options = over_tls();
    options.node_timeout = 1s;  // the destructor waits this long for the hung node
    Redlock locks{{cluster[0].tls_uri(), hung, cluster[1].tls_uri()}, options};
    auto lock = locks.lock("a", {.ttl = 60s, .wait = 10s});
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_TRUE(eventually(patience, [&] { return silent.bytes_received() > 0; }));  // it is in the handshake
    EXPECT_TRUE(lock->unlock());
}

TEST_F(TlsNodes, connections_that_are_cut_anywhere_are_reopened) {
    ServerOptions both = with_tls();
    both.tcp = true;
    RedisServer server{both};
    // A thread keeps cutting the connection at the proxy: during the handshake, during the login and later.
    const std::string plain = with_plain_scheme(server.tls_uri());
    DelayProxy proxy{{plain}, std::chrono::nanoseconds{0}, Family::tcp};
    const std::string uri = with_tls_scheme(proxy.uris().front());
    Options options = over_tls();
    options.reconnect_min = options.reconnect_max = 1ms;
    Redlock locks{{uri}, options};
    std::atomic<bool> is_over{false};
    std::thread cutter{[&] {
        while (!is_over) {
            proxy.cut(0);
            std::this_thread::yield();
        }
    }};
    for (int i = 0; i < 50; ++i) static_cast<void>(locks.try_lock("a", 10s));
    is_over = true;
    cutter.join();
    auto lock = locks.lock("b", {.ttl = 60s, .wait = 30s});
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_TRUE(lock->unlock());
}

TEST_F(TlsNodes, a_node_that_restarted_is_reconnected) {
    Cluster cluster{3, with_tls()};
    Redlock locks{tls_uris(cluster), without_quarantine(over_tls())};
    warm_up(locks);
    for (int i = 0; i < 3; ++i) {
        cluster.restart_all(Data::discard);
        auto lock = locks.lock("a", {.ttl = 60s, .wait = 30s});
        ASSERT_TRUE(lock) << lock.error().message();
        EXPECT_TRUE(lock->unlock());
    }
}

// ---- sessions and rotation ------------------------------------------------------------------------------

TEST_F(TlsNodes, reconnects_resume_the_session) {
    for (const std::string version : {"TLSv1.2", "TLSv1.3"}) {
        ServerOptions options = with_tls();
        options.tls->arguments = {"--tls-protocols", version};
        RedisServer server{options};
        const auto counting = std::make_shared<CountingTls>(tls());
        for (int i = 0; i < 4; ++i) {
            Redlock locks{{server.tls_uri()}, over_tls(counting)};
            auto lock = locks.lock("a", {.ttl = 10s, .wait = 10s});
            ASSERT_TRUE(lock) << lock.error().message();
        }
        EXPECT_EQ(counting->all, 4) << version;
        EXPECT_EQ(counting->resumed, 3) << version;
        server.restart();  // it gets new ticket keys, so it cannot resume the old session
        Redlock locks{{server.tls_uri()}, without_quarantine(over_tls(counting))};
        EXPECT_TRUE(got(locks.lock("a", {.ttl = 10s, .wait = 10s})));
        EXPECT_EQ(counting->resumed, 3) << version;
    }
}

TEST_F(TlsNodes, certificates_can_be_rotated_at_run_time) {
    Cluster cluster{3, with_tls(true)};
    Redlock locks{tls_uris(cluster), without_quarantine(over_tls(openssl_tls(mutual())))};
    warm_up(locks);
    // Switch the servers and the client to a new CA. Existing connections stay open.
    ca_ = CertificateAuthority{};
    write("server", ca_.issue());
    write("client", ca_.issue());
    write_file(path("ca"), ca_.certificate());
    {
        auto lock = locks.lock("a", {.ttl = 60s, .wait = 10s});
        ASSERT_TRUE(lock) << lock.error().message();
    }
    cluster.restart_all(Data::discard);
    auto lock = locks.lock("a", {.ttl = 60s, .wait = 30s});
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_TRUE(lock->unlock());
}

TEST_F(TlsNodes, R22_the_last_good_files_are_used_while_new_ones_are_incomplete) {
    RedisServer server{with_tls(true)};
    const auto shared = openssl_tls(mutual());
    const auto connect = [&] { return reason(server.tls_uri(), over_tls(shared)); };
    const Certificate foreign = CertificateAuthority{}.issue();
    write_file(path("ca"), "");
    EXPECT_EQ(connect(), "");
    std::filesystem::remove(path("ca"));
    EXPECT_EQ(connect(), "");
    write_file(path("ca"), ca_.certificate());
    write_file(path("client"), foreign.certificate);
    EXPECT_EQ(connect(), "");
    write_file(path("client.key"), foreign.key);
    EXPECT_NE(connect(), "") << "the new certificate must be used once its key is written too";
}

TEST_F(TlsNodes, R22_a_certificate_in_a_directory_may_be_empty_for_a_moment) {
    RedisServer server{with_tls()};
    const std::string file = path(hashed_name_of(ca_.certificate()));
    write_file(file, ca_.certificate());
    const auto shared = openssl_tls({.ca_directory = path("")});
    EXPECT_EQ(reason(server.tls_uri(), over_tls(shared)), "");
    write_file(file, ca_.certificate().substr(0, 200));
    EXPECT_EQ(reason(server.tls_uri(), over_tls(shared)), "");
    write_file(file, "");
    EXPECT_EQ(reason(server.tls_uri(), over_tls(shared)), "");
}

// With these settings Redis issues tickets, and aborts each handshake that presents one.
TEST_F(TlsNodes, R22_a_refused_resumption_does_not_fail_the_connect) {
    for (const std::string version : {"TLSv1.2", "TLSv1.3"}) {
        ServerOptions options = with_tls(true);
        options.tls->arguments = {"--tls-protocols", version, "--tls-session-caching", "no"};
        RedisServer server{options};
        Options client = over_tls(openssl_tls(mutual()));
        for (int i = 0; i < 4; ++i) EXPECT_EQ(reason(server.tls_uri(), client), "") << version;
        const std::string log = server.log();
        EXPECT_EQ(log.find("Error accepting"), log.rfind("Error accepting"))
            << "a refused resumption must not be tried again";

        // Used as a sentinel, the server completes the handshake and then refuses the command.
        client.tls = openssl_tls(mutual());
        client.restart_quarantine = 0ms;
        const std::string sentinel = "rediss+sentinel://" + server.tls_uri().substr(9) + "/main";
        for (int i = 0; i < 2; ++i)
            EXPECT_NE(reason(sentinel, client).find("unknown command"), std::string::npos);
    }
}

// ---- processes and threads
// ---------------------------------------------------------------------------------

TEST_F(TlsNodes, a_forked_child_uses_the_same_object_and_leaves_the_parents_connections_alone) {
#if REDLOCK_TEST_IS_SANITIZED
    GTEST_SKIP() << "sanitizers do not support threads in a forked child";
#endif
    Cluster cluster{3, with_tls()};
    const auto shared = tls();
    Redlock locks{tls_uris(cluster), over_tls(shared)};
    warm_up(locks);
    auto lock = locks.lock("a", {.ttl = 60s, .wait = 10s});
    ASSERT_TRUE(lock);
    const pid_t child = ::fork();
    if (child == 0) {
        int status = 1;
        {
            const Redlock taken{std::move(locks)};  // closes the child's copies of the sockets
        }
        Redlock own{tls_uris(cluster), over_tls(shared)};
        auto other = own.lock("b", {.ttl = 60s, .wait = 10s});
        if (other && other->unlock()) status = 0;
        ::_exit(status);
    }
    int status = 0;
    ASSERT_EQ(::waitpid(child, &status, 0), child);
    EXPECT_TRUE(WIFEXITED(status) && WEXITSTATUS(status) == 0) << status;
    EXPECT_TRUE(lock->extend(60s));
    EXPECT_TRUE(lock->unlock());
}

TEST_F(TlsNodes, many_redlocks_in_many_threads_share_one_object) {
    Cluster cluster{3, with_tls()};
    const auto shared = tls();
    std::vector<std::thread> threads;
    std::atomic<int> acquired{0};
    for (int i = 0; i < 4; ++i) {
        threads.emplace_back([&, i] {
            for (int j = 0; j < 5; ++j) {
                Redlock locks{tls_uris(cluster), over_tls(shared)};
                auto lock = locks.lock(std::to_string(i), {.ttl = 60s, .wait = 10s});
                if (lock && lock->unlock()) ++acquired;
                write_file(path("ca"), ca_.certificate());  // forces a reload meanwhile
            }
        });
    }
    for (std::thread& thread : threads) thread.join();
    EXPECT_EQ(acquired, 20);
}

}  // namespace
}  // namespace redlock::test
