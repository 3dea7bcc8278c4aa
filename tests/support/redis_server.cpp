// SPDX-License-Identifier: Apache-2.0
#include "support/redis_server.hpp"

#include <chrono>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <mutex>
#include <optional>
#include <random>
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

std::string ServerTls::lines(std::uint16_t port) const {
    return "tls-port " + std::to_string(port) + "\ntls-cert-file " + certificate + "\ntls-key-file " + key +
           "\ntls-ca-cert-file " + ca + "\ntls-auth-clients " + (asks_for_certificate ? "yes" : "no") + "\n";
}

RedisServer::RedisServer(ServerOptions options, Launch launch)
    : options_(std::move(options)),
      client_(Address::unix_path(socket_path()), client_options(options_, patience)) {
    choose_ports();
    start();
    if (launch == Launch::and_wait) wait_until_ready();
}

std::uint16_t RedisServer::port() const {
    if (port_ == 0) throw std::logic_error("this server was started without ServerOptions::tcp");
    return port_;
}

std::string RedisServer::tcp_uri(const std::string& credentials) const {
    return "redis://" + (credentials.empty() ? "" : credentials + "@") +
           "127.0.0.1:" + std::to_string(port());
}

std::string RedisServer::tls_uri() const {
    if (tls_port_ == 0) throw std::logic_error("this server was started without ServerOptions::tls");
    return "rediss://127.0.0.1:" + std::to_string(tls_port_);
}

std::string RedisServer::log() const {
    std::ifstream file{directory_.file("redis.log")};
    return {std::istreambuf_iterator<char>{file}, {}};
}

void RedisServer::kill() {
    process_.kill();
    client_.disconnect();
}

void RedisServer::terminate() {
    process_.terminate(std::chrono::seconds{10});
    client_.disconnect();
}

void RedisServer::restart(Data data) {
    begin_restart(data);
    wait_until_ready();
}

void RedisServer::restart_with(const std::vector<std::string>& arguments) {
    options_.arguments.insert(options_.arguments.end(), arguments.begin(), arguments.end());
    restart();
}

void RedisServer::begin_restart(Data data) {
    kill();
    if (data == Data::discard) directory_.clear();
    start();
}

void RedisServer::wait_until_ready() {
    const bool decided = eventually(options_.start_timeout, [this] {
        if (process_.running()) return answers_ping();
        if (!port_was_taken()) throw std::runtime_error("redis-server exited during startup:\n" + log());
        if (!started_once_) choose_ports();
        start();
        return false;
    });
    if (!decided) throw std::runtime_error("redis-server did not become ready in time:\n" + log());
    if (std::exchange(started_once_, true) || options_.is_new || options_.is_cluster_member) return;
    write_old_mark();
    query({"CONFIG", "RESETSTAT"});
}

void RedisServer::write_old_mark(const std::string& key, int database) {
    const bool was_promoted = info("replication", "second_repl_offset") != "-1";
    const std::string mark = "0 " + info("server", "run_id") + " " + info("stats", "evicted_keys") + " " +
                             (was_promoted ? info("replication", "master_replid") : "-");
    if (database != 0) query({"SELECT", std::to_string(database)});
    query({"SET", key, mark});
    if (database != 0) query({"SELECT", "0"});
}

std::optional<std::string> RedisServer::get(const std::string& key) {
    return query({"GET", key}).optional_text();
}

std::optional<std::chrono::milliseconds> RedisServer::pttl(const std::string& key) {
    const auto left = query({"PTTL", key}).number();
    if (left == -2) return std::nullopt;
    return left == -1 ? std::chrono::milliseconds::max() : std::chrono::milliseconds{left};
}

std::vector<std::string> RedisServer::keys() {
    std::vector<std::string> names;
    for (auto& element : query({"KEYS", "*"}).elements) names.push_back(std::move(element.text));
    std::sort(names.begin(), names.end());
    return names;
}

std::uint64_t RedisServer::command_stat(const std::string& command) {
    const auto line = info_line("commandstats", "cmdstat_" + command);
    constexpr std::string_view calls = "calls=";
    return line ? std::stoull(line->substr(line->find(calls) + calls.size())) : 0;
}

std::string RedisServer::info(const std::string& section, const std::string& field) {
    return info_line(section, field).value_or("");
}

RedisClient::Options RedisServer::client_options(const ServerOptions& options,
                                                 std::chrono::milliseconds timeout) {
    const bool guarded = !options.password.empty() || !options.users.empty();
    return {guarded ? inspector : "", "any", timeout};
}

void RedisServer::start() {
    write_configuration();
    Command command{{server_program(), directory_.file("redis.conf")},
                    directory_.path().string(),
                    directory_.file("redis.log")};
    const auto add = [&](const std::vector<std::string>& extra) {
        command.arguments.insert(command.arguments.end(), extra.begin(), extra.end());
    };
    add(options_.arguments);
    if (options_.tls) add(options_.tls->arguments);
    if (!options_.preload.empty()) {
        command.arguments.insert(command.arguments.begin(),
                                 {"/usr/bin/env", "LD_PRELOAD=" + options_.preload});
    }
    log_mark_ = log().size();
    process_.start(command);
}

// Redis 8.12 starts no member without this line, and other servers refuse it.
static std::string cluster_bus_line() {
    static const std::string line = [] {
        std::ostringstream bytes;
        bytes << std::ifstream{server_program(), std::ios::binary}.rdbuf();
        return bytes.view().contains("cluster-bus-port-protected-mode")
                   ? "cluster-bus-port-protected-mode no\n"
                   : "";
    }();
    return line;
}

void RedisServer::write_configuration() const {
    std::ofstream file{directory_.file("redis.conf"), std::ios::trunc};
    file << "daemonize no\nbind 127.0.0.1\nport " << port_ << "\nunixsocket " << socket_path() << "\ndir "
         << directory_.path().string() << "\nsave \"\"\n"
         << "appendonly " << (options_.append_only ? "yes\nappendfsync always\n" : "no\n");
    if (!options_.password.empty()) file << "requirepass \"" << options_.password << "\"\n";
    if (options_.is_cluster_member) file << "cluster-enabled yes\n" << cluster_bus_line();
    if (options_.tls) file << options_.tls->lines(tls_port_);
    for (const auto& user : options_.users) file << "user " << user << '\n';
    if (!client_options(options_, {}).user.empty()) {
        file << "user " << inspector << " on nopass ~* +@all\n";
    }
    if (!file.flush()) throw std::runtime_error("cannot write redis.conf");
}

bool RedisServer::answers_ping() {
    try {
        RedisClient probe{Address::unix_path(socket_path()),
                          client_options(options_, std::chrono::milliseconds{500})};
        return probe.query({"PING"}).text == "PONG";
    } catch (const ClientError&) {
        return false;
    }
}

void RedisServer::choose_ports() {
    // A cluster's bus listens 10000 above. Both ports lie below those of outgoing connections, so that a
    // server that is down finds them free again.
    const auto choose = [this] {
        if (!options_.is_cluster_member) return free_port();
        std::random_device random;
        return static_cast<std::uint16_t>(std::uniform_int_distribution<>{12'000, 21'999}(random));
    };
    if (options_.tcp) port_ = choose();
    if (options_.tls) tls_port_ = choose();
}

bool RedisServer::port_was_taken() const {
    return (port_ != 0 || tls_port_ != 0) && log().find("in use", log_mark_) != std::string::npos;
}

std::optional<std::string> RedisServer::info_line(const std::string& section, const std::string& name) {
    const auto text = "\n" + query({"INFO", section}).text;
    const auto start = text.find("\n" + name + ":");
    if (start == std::string::npos) return std::nullopt;
    const auto value = start + name.size() + 2;
    return text.substr(value, text.find('\r', value) - value);
}

}  // namespace redlock::test
