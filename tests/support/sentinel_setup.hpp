// SPDX-License-Identifier: Apache-2.0
// A master, its replica, and three sentinels that watch them: real servers on ports of 127.0.0.1.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "support/child_process.hpp"
#include "support/posix.hpp"
#include "support/redis_client.hpp"
#include "support/redis_server.hpp"

namespace redlock::test {

// One sentinel process.
class SentinelServer {
   public:
    // `lines` go into the configuration file. With `tls`, the sentinel also listens on a TLS port.
    explicit SentinelServer(const std::vector<std::string>& lines, const RedisClient::Options& login = {},
                            const std::optional<ServerTls>& tls = {});
    SentinelServer(const SentinelServer&) = delete;
    SentinelServer& operator=(const SentinelServer&) = delete;
    ~SentinelServer() = default;  // the process is killed and reaped, then the directory is removed

    [[nodiscard]] std::uint16_t port() const noexcept { return port_; }
    // Returns host:port, with the TLS port if there is one.
    [[nodiscard]] std::string place() const {
        return "127.0.0.1:" + std::to_string(tls_port_ == 0 ? port_ : tls_port_);
    }
    void kill();
    void start();
    void pause() { process_.stop(); }
    void resume() { process_.resume(); }
    Reply query(const std::vector<std::string>& arguments);
    // Returns a field of SENTINEL MASTER, or an empty string if it is missing.
    [[nodiscard]] std::string field(const std::string& name);
    // Returns the master's port according to this sentinel, or 0 if it names none.
    [[nodiscard]] std::uint16_t master_port();
    [[nodiscard]] std::string log() const;

   private:
    TemporaryDirectory directory_;
    std::uint16_t port_;
    std::uint16_t tls_port_ = 0;
    ChildProcess process_;
    std::unique_ptr<RedisClient> client_;
    bool is_killed_ = false;
};

class SentinelSetup {
   public:
    struct Settings {
        std::string password{};           // for the servers
        std::string sentinel_password{};  // for the sentinels
        std::chrono::milliseconds down_after{400};
        std::vector<std::string> arguments{};  // for the servers
        std::optional<ServerTls> tls{};        // used between all processes; the servers accept only TLS
    };

    // Returns once all processes know each other.
    SentinelSetup() : SentinelSetup{Settings{}} {}
    explicit SentinelSetup(const Settings& settings);

    // redis+sentinel://…/main, or rediss+sentinel://, with the passwords.
    [[nodiscard]] std::string uri() const;
    // The current master, and the other server.
    [[nodiscard]] RedisServer& master() { return *servers_[master_]; }
    [[nodiscard]] RedisServer& other() { return *servers_[1 - master_]; }
    [[nodiscard]] SentinelServer& sentinel(std::size_t i) { return *sentinels_.at(i); }
    [[nodiscard]] std::size_t sentinel_count() const noexcept { return sentinels_.size(); }

    // Waits until all running sentinels name the other server, which then becomes master().
    void wait_for_failover();
    // Sends SENTINEL FAILOVER. Returns when all sentinels name the new master and the old one is its synced
    // replica.
    void fail_over();
    // Waits until the other server is a synced replica, so that a failover is possible.
    void wait_for_replica();

   private:
    // Returns the port on which the other processes reach the server.
    [[nodiscard]] std::uint16_t port_of(const RedisServer& server) const {
        return settings_.tls ? server.tls_port() : server.port();
    }
    // Returns true if all running sentinels name this port.
    [[nodiscard]] bool all_name(std::uint16_t port);
    [[nodiscard]] bool is_in_step(RedisServer& replica, RedisServer& master);

    Settings settings_;
    std::vector<std::unique_ptr<RedisServer>> servers_;
    std::vector<std::unique_ptr<SentinelServer>> sentinels_;
    std::size_t master_ = 0;
};

}  // namespace redlock::test
