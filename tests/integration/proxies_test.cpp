// SPDX-License-Identifier: Apache-2.0
// Tests nodes behind proxies, some of which hang up on unknown commands. Options::ask_nodes = false avoids
// those commands.
#include <filesystem>
#include <fstream>
#include <iterator>

#include "integration/connection_parts.hpp"
#include "integration/waiting_parts.hpp"

namespace redlock::test {
namespace {

[[nodiscard]] Options unasking() {
    Options options = patient();
    options.ask_nodes = false;
    options.notify = false;
    return options;
}

// ---- a proxy that knows SET and scripts with keys, and hangs up on the rest -----------------------------

[[nodiscard]] bool is_passed_on(const Request& request) {
    if (says(request, "AUTH") || says(request, "SELECT") || says(request, "SET")) return true;
    return request[0].starts_with("EVAL") && request.size() > 2 && request[2] != "0";
}

[[nodiscard]] FakeNode strict_proxy() {
    return scripted_node([](const Request& request) {
        return is_passed_on(request) ? agreeable_answer(request) : Answer{"", true};
    });
}

TEST(AskNodes, R29_if_off_the_login_sends_only_AUTH_and_SELECT) {
    const FakeNode node = strict_proxy();
    std::string uri = node.uri() + "?db=3";
    uri.insert(uri.find("://") + 3, ":secret@");
    for (const std::string& one : {node.uri(), uri}) {
        DrivenTransport driven{{one}, unasking()};
        ASSERT_TRUE(driven.comes_up()) << one;
        EXPECT_TRUE(driven.ups[0].is_master);
        EXPECT_FALSE(driven.ups[0].loads_scripts);
        EXPECT_EQ(driven.ups[0].run_id, "");
        EXPECT_TRUE(driven.is_answered({"SET", "name", "token"}));
    }
    const std::vector<Request> expected{
        {"SET", "name", "token"}, {"AUTH", "secret"}, {"SELECT", "3"}, {"SET", "name", "token"}};
    EXPECT_EQ(node.requests(), expected);
}

TEST(AskNodes, R29_if_on_a_restrictive_proxy_is_unusable_and_the_error_says_why) {
    const FakeNode node = strict_proxy();
    Redlock locks{{node.uri()}, patient()};
    const auto lock = locks.try_lock("name", 60s);
    ASSERT_FALSE(lock);
    EXPECT_EQ(lock.error().nodes()[0].vote, Vote::unreachable);
}

TEST(AskNodes, if_off_a_lock_is_acquired_extended_and_released) {
    const FakeNode node = strict_proxy();
    Options options = unasking();
    options.fencing = false;  // this node has no counter
    Redlock locks{{node.uri()}, options};
    auto lock = locks.try_lock("name", 60s);
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_TRUE(lock->extend(60s));
    EXPECT_TRUE(lock->unlock());
    EXPECT_EQ(node.accepted(), 1U);
    for (const Request& request : node.requests()) EXPECT_TRUE(is_passed_on(request)) << request[0];
}

// A script that is not loaded at login is sent as text once per connection, so it never gets a NOSCRIPT. A
// release that had to be resent would run after the next acquire.
TEST(AskNodes, R23_if_off_each_script_is_sent_in_full_once_and_then_by_its_hash) {
    Cluster cluster{3};
    Redlock locks{cluster.uris(), unasking()};
    for (int i = 0; i < 20; ++i) {
        auto lock = locks.try_lock("name", 60s);
        ASSERT_TRUE(lock) << lock.error().message();
        EXPECT_TRUE(lock->extend(60s));
        EXPECT_TRUE(lock->unlock());
    }
    for (RedisServer& node : cluster) {
        EXPECT_TRUE(eventually(patience, [&] { return node.command_stat("evalsha") == 57; }));
        EXPECT_EQ(node.command_stat("eval"), 3U);
        EXPECT_EQ(node.query({"INFO", "errorstats"}).text.find("NOSCRIPT"), std::string::npos);
        node.query({"SCRIPT", "FLUSH"});
    }
    for (int i = 0; i < 3; ++i) {
        auto lock = locks.lock("name", {.ttl = 60s, .wait = 20s});
        ASSERT_TRUE(lock) << lock.error().message();
        EXPECT_TRUE(lock->extend(60s));
        EXPECT_TRUE(lock->unlock());
    }
    EXPECT_TRUE(is_clean(cluster));
}

TEST(AskNodes, if_off_a_replica_is_detected_by_its_first_reply) {
    Cluster good{2};
    RedisServer master{{.tcp = true}};
    RedisServer replica;
    replica.query({"REPLICAOF", "127.0.0.1", std::to_string(master.port())});
    ASSERT_TRUE(eventually(patience, [&] { return replica.info("replication", "role") == "slave"; }));
    Redlock locks{{good[0].uri(), good[1].uri(), replica.uri()}, unasking()};
    const auto lock = locks.try_lock("name", 60s);
    ASSERT_TRUE(lock) << lock.error().message();
    ASSERT_TRUE(eventually(patience, [&] { return lock->nodes()[2].vote != Vote::pending; }));
    EXPECT_EQ(lock->nodes()[2].vote, Vote::refused);
    EXPECT_NE(lock->nodes()[2].detail.find("READONLY"), std::string::npos) << lock->nodes()[2].detail;
}

// ---- real proxies --------------------------------------------------------------------------------------

void replace_all(std::string& text, std::string_view mark, std::string_view value) {
    for (auto at = text.find(mark); at != std::string::npos; at = text.find(mark, at + value.size())) {
        text.replace(at, mark.size(), value);
    }
}

// A proxy program with its own configuration, in which PORT stands for its port and DIR for its folder.
class Proxy {
   public:
    struct How {
        std::vector<std::string> programs;   // alternative names; the first installed one is used
        std::vector<std::string> arguments;  // come before the name of the configuration file
        std::string configuration;
        std::string secrets{};  // the contents of DIR/secrets
    };

    explicit Proxy(How how) : how_{std::move(how)} {
        std::ofstream{directory_.file("secrets")} << how_.secrets;
        std::filesystem::permissions(directory_.file("secrets"), std::filesystem::perms::owner_read);
    }

    [[nodiscard]] bool is_installed() const { return !program().empty(); }

    // Returns true once the proxy accepts connections. Retries, because another process may take the port
    // first.
    [[nodiscard]] bool starts() {
        for (int i = 0; i < 5; ++i) {
            port_ = free_port();
            process_.start({words(), directory_.path(), directory_.file("log")});
            const bool has_started =
                eventually(patience, [&] { return is_reachable() || !process_.running(); });
            if (has_started && process_.running()) return true;
        }
        return false;
    }

    [[nodiscard]] std::string uri(const std::string& credentials = {}) const {
        return "redis://" + credentials + (credentials.empty() ? "" : "@") +
               "127.0.0.1:" + std::to_string(port_);
    }
    [[nodiscard]] std::uint16_t port() const noexcept { return port_; }
    [[nodiscard]] std::string log() const {
        std::ifstream file{directory_.file("log")};
        return {std::istreambuf_iterator<char>{file}, {}};
    }

   private:
    [[nodiscard]] std::string program() const {
        for (const std::string& name : how_.programs) {
            for (const std::string& folder : {std::string{}, std::string{"/usr/sbin/"}}) {
                if (const auto found = find_executable(folder + name)) return *found;
            }
        }
        return {};
    }
    [[nodiscard]] std::string completed(std::string text) const {
        replace_all(text, "PORT", std::to_string(port_));
        replace_all(text, "SPARE", std::to_string(free_port()));
        replace_all(text, "DIR", directory_.path().string());
        return text;
    }
    [[nodiscard]] std::vector<std::string> words() const {
        std::ofstream{directory_.file("configuration")} << completed(how_.configuration);
        std::vector<std::string> list{program()};
        for (const std::string& argument : how_.arguments) list.push_back(completed(argument));
        list.push_back(directory_.file("configuration"));
        return list;
    }
    [[nodiscard]] bool is_reachable() const {
        const FileDescriptor peer = connect_to(Address::loopback(port_));
        if (!peer) return false;
        pollfd connected{peer.get(), POLLOUT, 0};
        ::poll(&connected, 1, 1000);
        return connected.revents == POLLOUT;
    }

    How how_;
    TemporaryDirectory directory_;
    std::uint16_t port_ = 0;
    ChildProcess process_;
};

// nutcracker is the program name of twemproxy.
[[nodiscard]] Proxy nutcracker(const RedisServer& server, const std::string& more = {}) {
    return Proxy{{{"nutcracker", "twemproxy"},
                  {"-s", "SPARE", "-a", "127.0.0.1", "-o", "DIR/log", "-c"},
                  "node:\n  listen: 127.0.0.1:PORT\n  redis: true\n  distribution: modula\n  hash: murmur\n" +
                      more + "  servers:\n   - " + server.socket_path() + ":1\n"}};
}

[[nodiscard]] Proxy haproxy(const std::string& server) {
    return Proxy{{{"haproxy"},
                  {"-db", "-f"},
                  "defaults\n mode tcp\n timeout connect 5s\n timeout client 60s\n timeout server 60s\n"
                  "listen node\n bind 127.0.0.1:PORT\n server one " +
                      server + "\n"}};
}

// One end of a tunnel.
[[nodiscard]] Proxy stunnel(bool is_client, const std::string& to) {
    const std::string client = is_client ? "client = yes\n" : "";
    return Proxy{{{"stunnel4", "stunnel"},
                  {},
                  "foreground = yes\npid =\n[node]\n" + client + "accept = 127.0.0.1:PORT\nconnect = " + to +
                      "\nciphers = PSK\nPSKsecrets = DIR/secrets\n",
                  "somebody:00112233445566778899aabbccddeeff\n"}};
}

void hold_extend_and_wait(const Proxy& proxy, const Options& options) {
    const std::string uri = proxy.uri();
    Redlock locks{{uri}, options};
    auto lock = locks.lock("name", {.ttl = 60s, .wait = 20s});
    ASSERT_TRUE(lock) << lock.error().message() << proxy.log();
    EXPECT_TRUE(lock->extend(120s));
    const auto both = locks.try_lock({"other", "name"}, 60s);
    ASSERT_FALSE(both);
    EXPECT_EQ(both.error().code(), errc::contended) << both.error().message();
    Redlock others{{uri}, options};
    auto waiting = wait_in_thread(others, "name");
    EXPECT_FALSE(got(others.try_lock("name", 60s)));
    const auto unlocked = lock->unlock();
    EXPECT_TRUE(unlocked) << unlocked.error().message();
    ASSERT_TRUE(is_soon_over(waiting));
    auto next = waiting.get();
    ASSERT_TRUE(next) << next.error().message();
    EXPECT_GT(next->fencing_token(), lock->fencing_token());
}

TEST(Proxies, twemproxy_works_only_with_ask_nodes_off) {
    Cluster cluster{1};
    Proxy proxy = nutcracker(cluster[0]);
    if (!proxy.is_installed()) GTEST_SKIP() << "nutcracker (twemproxy) is not installed";
    ASSERT_TRUE(proxy.starts()) << proxy.log();
    hold_extend_and_wait(proxy, unasking());
    EXPECT_TRUE(is_clean(cluster));
    const auto lock = Redlock{{proxy.uri()}, patient()}.try_lock("name", 60s);
    ASSERT_FALSE(lock) << "twemproxy hangs up on INFO";
    EXPECT_EQ(lock.error().code(), errc::unreachable);
}

TEST(Proxies, twemproxy_whose_server_restarts) {
    Cluster cluster{1};
    Proxy proxy = nutcracker(cluster[0], "  server_retry_timeout: 100\n  auto_eject_hosts: false\n");
    if (!proxy.is_installed()) GTEST_SKIP() << "nutcracker (twemproxy) is not installed";
    ASSERT_TRUE(proxy.starts()) << proxy.log();
    Redlock locks{{proxy.uri()}, unasking()};
    const auto first = locks.try_lock("other", 60s);
    ASSERT_TRUE(first) << first.error().message() << proxy.log();
    cluster[0].kill();
    const auto lock = locks.try_lock("name", 60s);
    ASSERT_FALSE(lock);
    EXPECT_FALSE(lock.error().nodes()[0].detail.empty());
    cluster[0].restart();
    EXPECT_TRUE(eventually(patience, [&] { return got(locks.try_lock("name", 60s)); }));
}

TEST(Proxies, haproxy_which_passes_everything_on) {
    Cluster cluster{1};
    Proxy proxy = haproxy("unix@" + cluster[0].socket_path());
    if (!proxy.is_installed()) GTEST_SKIP() << "haproxy is not installed";
    ASSERT_TRUE(proxy.starts()) << proxy.log();
    hold_extend_and_wait(proxy, notified_only());
    EXPECT_TRUE(is_clean(cluster));
    Options options = unasking();
    options.notify = true;
    hold_extend_and_wait(proxy, options);
}

TEST(Proxies, haproxy_without_its_server) {
    Proxy proxy = haproxy("unix@/nonexistent/redis.sock");
    if (!proxy.is_installed()) GTEST_SKIP() << "haproxy is not installed";
    ASSERT_TRUE(proxy.starts()) << proxy.log();
    for (const bool asks : {true, false}) {
        Options options = patient();
        options.ask_nodes = asks;
        const auto lock = Redlock{{proxy.uri()}, options}.try_lock("name", 60s);
        ASSERT_FALSE(lock);
        EXPECT_EQ(lock.error().code(), errc::unreachable);
        EXPECT_EQ(lock.error().nodes()[0].vote, Vote::unreachable);
        EXPECT_FALSE(lock.error().nodes()[0].detail.empty());
    }
}

TEST(Proxies, stunnel_as_a_TLS_tunnel) {
    Cluster cluster{1};
    Proxy far_end = stunnel(false, cluster[0].socket_path());
    if (!far_end.is_installed()) GTEST_SKIP() << "stunnel is not installed";
    ASSERT_TRUE(far_end.starts()) << far_end.log();
    Proxy near_end = stunnel(true, "127.0.0.1:" + std::to_string(far_end.port()));
    ASSERT_TRUE(near_end.starts()) << near_end.log();
    hold_extend_and_wait(near_end, notified_only());
    EXPECT_TRUE(is_clean(cluster));
}

}  // namespace
}  // namespace redlock::test
