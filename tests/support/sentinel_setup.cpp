// SPDX-License-Identifier: Apache-2.0
#include "support/sentinel_setup.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <fstream>
#include <iterator>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "support/child_process.hpp"
#include "support/eventually.hpp"
#include "support/redis_server.hpp"
#include "support/socket.hpp"

namespace redlock::test {

namespace {

[[nodiscard]] std::size_t count_of(const std::string& text, const std::string& words) {
    std::size_t count = 0;
    for (auto at = text.find(words); at != std::string::npos; at = text.find(words, at + 1)) ++count;
    return count;
}

}  // namespace

SentinelServer::SentinelServer(const std::vector<std::string>& lines, const RedisClient::Options& login,
                               const std::optional<ServerTls>& tls)
    : port_{free_port()}, tls_port_{tls ? free_port() : std::uint16_t{0}} {
    std::ofstream file{directory_.file("sentinel.conf")};
    file << "daemonize no\nbind 127.0.0.1\nport " << port_ << "\ndir " << directory_.path().string() << '\n';
    if (tls) file << tls->lines(tls_port_) << "tls-replication yes\n";
    for (const std::string& line : lines) file << line << '\n';
    if (!file.flush()) throw std::runtime_error("cannot write sentinel.conf");
    client_ = std::make_unique<RedisClient>(Address::loopback(port_), login);
    start();
}

void SentinelServer::start() {
    is_killed_ = false;
    process_.start({{server_program(), directory_.file("sentinel.conf"), "--sentinel"},
                    directory_.path().string(),
                    directory_.file("sentinel.log")});
    const bool answers = eventually(std::chrono::seconds{20}, [this] {
        if (!process_.running()) throw std::runtime_error("the sentinel exited during startup:\n" + log());
        try {
            return query({"PING"}).text == "PONG";
        } catch (const ClientError&) {
            return false;
        }
    });
    if (!answers) throw std::runtime_error("the sentinel did not become ready in time:\n" + log());
}

Reply SentinelServer::query(const std::vector<std::string>& arguments) {
    try {
        return client_->query(arguments);
    } catch (const ClientError&) {
        if (is_killed_ || process_.running()) throw;
        throw std::runtime_error("the sentinel exited unexpectedly:\n" + log());
    }
}

void SentinelServer::kill() {
    process_.kill();
    is_killed_ = true;
    client_->disconnect();
}

std::string SentinelServer::field(const std::string& name) {
    const Reply reply = query({"SENTINEL", "MASTER", "main"});
    for (std::size_t i = 0; i + 1 < reply.elements.size(); i += 2) {
        if (reply.elements[i].text == name) return reply.elements[i + 1].text;
    }
    return {};
}

std::uint16_t SentinelServer::master_port() {
    const Reply reply = query({"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main"});
    if (reply.elements.size() != 2) return 0;
    return static_cast<std::uint16_t>(std::stoul(reply.elements[1].text));
}

std::string SentinelServer::log() const {
    std::ifstream file{directory_.file("sentinel.log")};
    return {std::istreambuf_iterator<char>{file}, {}};
}

SentinelSetup::SentinelSetup(const Settings& settings) : settings_{settings} {
    ServerOptions options{.tcp = !settings.tls, .password = settings.password, .tls = settings.tls};
    options.arguments = {"--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1"};
    options.arguments.insert(options.arguments.end(), settings.arguments.begin(), settings.arguments.end());
    if (!settings.password.empty()) {
        options.arguments.insert(options.arguments.end(), {"--masterauth", settings.password});
    }
    if (settings.tls) options.arguments.insert(options.arguments.end(), {"--tls-replication", "yes"});
    for (int i = 0; i < 2; ++i) servers_.push_back(std::make_unique<RedisServer>(options));
    other().query({"REPLICAOF", "127.0.0.1", std::to_string(port_of(master()))});
    wait_for_replica();

    const std::string limit = std::to_string(settings.down_after.count());
    std::vector<std::string> lines{
        "sentinel monitor main 127.0.0.1 " + std::to_string(port_of(master())) + " 2",
        "sentinel down-after-milliseconds main " + limit, "sentinel failover-timeout main 3000"};
    if (!settings.password.empty()) lines.push_back("sentinel auth-pass main " + settings.password);
    RedisClient::Options login;
    if (!settings.sentinel_password.empty()) {
        lines.push_back("requirepass " + settings.sentinel_password);
        lines.push_back("sentinel sentinel-pass " + settings.sentinel_password);
        login.user = "default";
        login.password = settings.sentinel_password;
    }
    for (int i = 0; i < 3; ++i) {
        sentinels_.push_back(std::make_unique<SentinelServer>(lines, login, settings.tls));
        // Make the sentinels poll more often than by default; servers before 7.0 lack this command. A
        // sentinel that has not heard of a failover after four publish periods undoes it.
        sentinels_.back()->query({"SENTINEL", "DEBUG", "INFO-PERIOD", "200", "PUBLISH-PERIOD", "500"});
    }
    const bool know_all = eventually(std::chrono::seconds{60}, [this] {
        for (auto& sentinel : sentinels_) {
            if (sentinel->field("num-other-sentinels") != "2" || sentinel->field("num-slaves") != "1")
                return false;
        }
        return true;
    });
    if (!know_all)
        throw std::runtime_error("the sentinels did not discover each other:\n" + sentinel(0).log());
}

std::string SentinelSetup::uri() const {
    std::string uri = settings_.tls ? "rediss+sentinel://" : "redis+sentinel://";
    if (!settings_.password.empty()) uri += ":" + settings_.password + "@";
    for (const auto& sentinel : sentinels_) {
        uri += (sentinel == sentinels_.front() ? "" : ",") + sentinel->place();
    }
    uri += "/main";
    if (!settings_.sentinel_password.empty()) uri += "?sentinel_password=" + settings_.sentinel_password;
    return uri;
}

bool SentinelSetup::all_name(std::uint16_t port) {
    for (auto& sentinel : sentinels_) {
        try {
            if (sentinel->master_port() != port) return false;
        } catch (const ClientError&) {  // this sentinel is not running
        }
    }
    return true;
}

void SentinelSetup::wait_for_failover() {
    const bool is_done = eventually(std::chrono::seconds{60}, [&] { return all_name(port_of(other())); });
    if (!is_done) throw std::runtime_error("there was no failover:\n" + sentinel(0).log());
    master_ = 1 - master_;
}

void SentinelSetup::fail_over() {
    wait_for_replica();
    SentinelServer& first = sentinel(0);
    const auto ended = [&first] {
        const std::string log = first.log();
        return count_of(log, "-failover-abort") + count_of(log, "+failover-end");
    };
    // A failover may need several attempts. It is refused just after another one, or if the replica has not
    // been heard from since. It is aborted if the replica is slow. And a sentinel that does not hear of it in
    // time makes the new master a replica again.
    std::size_t begun = 0;
    const std::size_t ended_before = ended();
    const bool is_done = eventually(std::chrono::seconds{120}, [&] {
        const bool is_pending = begun > ended() - ended_before;
        if (first.master_port() == port_of(other())) {
            return all_name(port_of(other())) && is_in_step(master(), other());
        }
        if (!is_pending && !first.query({"SENTINEL", "FAILOVER", "main"}).is_error()) ++begun;
        return false;
    });
    if (!is_done) throw std::runtime_error("the failover did not finish in time:\n" + first.log());
    master_ = 1 - master_;
}

void SentinelSetup::wait_for_replica() {
    const bool is_done =
        eventually(std::chrono::seconds{60}, [this] { return is_in_step(other(), master()); });
    if (!is_done) throw std::runtime_error("the replica is not in sync:\n" + other().log());
}

bool SentinelSetup::is_in_step(RedisServer& replica, RedisServer& master) {
    try {
        return master.info("replication", "role") == "master" &&
               replica.info("replication", "role") == "slave" &&
               replica.info("replication", "master_port") == std::to_string(port_of(master)) &&
               replica.info("replication", "master_link_status") == "up";
    } catch (const ClientError&) {
        return false;
    }
}

}  // namespace redlock::test
