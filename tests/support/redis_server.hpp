// SPDX-License-Identifier: Apache-2.0
// A real redis-server (or valkey-server) that belongs to the test, on a unix socket in a temporary directory.
// It is stopped by pid.
#pragma once

#include <chrono>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "support/child_process.hpp"
#include "support/eventually.hpp"
#include "support/posix.hpp"
#include "support/redis_client.hpp"
#include "support/socket.hpp"

namespace redlock::test {

// A server's TLS settings. The strings are paths of PEM files.
struct ServerTls {
    std::string certificate{};
    std::string key{};
    std::string ca{};                      // verifies the clients
    bool asks_for_certificate = false;     // mutual TLS
    std::vector<std::string> arguments{};  // extra arguments: {"--tls-protocols", "TLSv1.2"}

    // Returns the configuration lines for a TLS listener on this port.
    [[nodiscard]] std::string lines(std::uint16_t port) const;
};

struct ServerOptions {
    bool tcp = false;                      // also listen on a free port of 127.0.0.1
    bool append_only = false;              // AOF with appendfsync always: data outlives kill()
    std::string password{};                // requirepass; empty: none
    std::vector<std::string> users{};      // ACL users: "alice on >secret ~* +@all"
    std::vector<std::string> arguments{};  // extra arguments: {"--maxmemory", "1mb"}
    std::optional<ServerTls> tls{};        // also listen with TLS, on another free port
    std::chrono::milliseconds start_timeout{20'000};
    bool is_cluster_member = false;  // needs `tcp` or `tls`, or all members would share one bus port
    std::string preload{};           // LD_PRELOAD for this server alone, also after a restart
    bool is_new = false;             // otherwise its first start ends with write_old_mark()
};

enum class Data { keep, discard };

// Returns the server binary: $REDIS_SERVER, else redis-server, else valkey-server.
[[nodiscard]] inline std::string server_program() {
    if (const char* chosen = std::getenv("REDIS_SERVER"); chosen != nullptr && *chosen != '\0') {
        if (auto found = find_executable(chosen)) return *found;
        throw std::runtime_error(std::string{"REDIS_SERVER is not a program: "} + chosen);
    }
    for (const char* name : {"redis-server", "valkey-server"}) {
        if (auto found = find_executable(name)) return *found;
    }
    throw std::runtime_error("no redis-server and no valkey-server in PATH; set REDIS_SERVER");
}

class RedisServer {
   public:
    enum class Launch { and_wait, only };

    // Launch::only returns at once; the server may be used after wait_until_ready().
    explicit RedisServer(ServerOptions options = {}, Launch launch = Launch::and_wait);
    RedisServer(const RedisServer&) = delete;
    RedisServer& operator=(const RedisServer&) = delete;
    ~RedisServer() = default;  // the process is killed and reaped, then the directory is removed

    // --- addresses -------------------------------------------------------------------------------------

    [[nodiscard]] std::string socket_path() const { return directory_.file("redis.sock"); }
    [[nodiscard]] std::string uri() const { return "unix://" + socket_path(); }
    [[nodiscard]] std::uint16_t port() const;
    // "redis://127.0.0.1:port"; `credentials` as in "alice:secret" come before the host.
    [[nodiscard]] std::string tcp_uri(const std::string& credentials = {}) const;
    // "rediss://127.0.0.1:port"; needs ServerOptions::tls.
    [[nodiscard]] std::string tls_uri() const;
    [[nodiscard]] std::uint16_t tls_port() const noexcept { return tls_port_; }
    [[nodiscard]] std::string log() const;

    // --- the process -----------------------------------------------------------------------------------

    [[nodiscard]] pid_t pid() const { return process_.pid(); }
    [[nodiscard]] bool running() { return process_.running(); }
    [[nodiscard]] bool paused() const { return process_.stopped(); }
    [[nodiscard]] bool reachable() { return running() && !paused(); }

    // Sends SIGKILL and waits until the server is gone. restart() brings it back.
    void kill();
    // Sends SIGTERM for an orderly shutdown.
    void terminate();
    // Sends SIGSTOP and waits until the server has stopped. It hangs, and its connections stay open.
    void pause() { process_.stop(); }
    void resume() { process_.resume(); }

    // Kills the server if it is running, and starts it again at the same addresses. Only persisted data is
    // kept.
    void restart(Data data = Data::keep);
    // Restarts the server with these further arguments, which later restarts keep.
    void restart_with(const std::vector<std::string>& arguments);
    // The first half of restart(), for restarting several servers at once.
    void begin_restart(Data data);
    // Waits until the server answers PING. Throws, with its log, if it has exited or is not ready in time.
    void wait_until_ready();

    // Lets the running server seem to have forgotten nothing since 1970, so that new clients meet no
    // quarantine. A client that has seen another mark still begins one.
    void write_old_mark(const std::string& key = "redlock-since", int database = 0);

    // --- inspection (blocking; throws ClientError after `patience` without a reply) ----------------------

    Reply query(const std::vector<std::string>& arguments) { return client_.query(arguments); }

    [[nodiscard]] std::optional<std::string> get(const std::string& key);
    // Returns nothing if there is no such key, and milliseconds::max() if it never expires.
    [[nodiscard]] std::optional<std::chrono::milliseconds> pttl(const std::string& key);
    // All keys of database 0 that have not expired, sorted. (DBSIZE would count expired ones as well.)
    [[nodiscard]] std::vector<std::string> keys();
    // How many times `command` ("set") has run, from INFO commandstats. Redis 6 counts no subcommands.
    [[nodiscard]] std::uint64_t command_stat(const std::string& command);
    // The version of Redis. A Valkey server reports the Redis version that it is compatible with.
    [[nodiscard]] int major_version() { return std::stoi(info("server", "redis_version")); }
    // One field of INFO: info("server", "run_id").
    [[nodiscard]] std::string info(const std::string& section, const std::string& field);

   private:
    // Inspection has its own user, so it works whatever the test does to the default user.
    static constexpr const char* inspector = "test-inspector";

    static RedisClient::Options client_options(const ServerOptions& options,
                                               std::chrono::milliseconds timeout);

    void start();

    void write_configuration() const;

    bool answers_ping();

    void choose_ports();
    // Returns true if the latest start failed because another process had taken a TCP port.
    [[nodiscard]] bool port_was_taken() const;

    // The rest of the line "name:..." in a section of INFO.
    std::optional<std::string> info_line(const std::string& section, const std::string& name);

    ServerOptions options_;
    TemporaryDirectory directory_;
    std::uint16_t port_ = 0;
    std::uint16_t tls_port_ = 0;
    std::size_t log_mark_ = 0;   // where the log of the latest start begins
    bool started_once_ = false;  // once started, it must keep its addresses
    ChildProcess process_;
    RedisClient client_;
};

}  // namespace redlock::test
