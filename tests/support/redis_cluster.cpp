// SPDX-License-Identifier: Apache-2.0
#include "support/redis_cluster.hpp"

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <sstream>
#include <stdexcept>
#include <thread>
#include <utility>

#include "support/eventually.hpp"

namespace redlock::test {

namespace {

constexpr int slot_count = 16384;

Reply run(RedisServer& server, const std::vector<std::string>& command) {
    Reply reply = server.query(command);
    if (reply.is_error()) throw std::runtime_error(command[0] + " " + command[1] + " failed: " + reply.text);
    return reply;
}

void wait_for(const std::string& what, const std::function<bool()>& condition) {
    const bool is_reached = eventually(std::chrono::minutes{1}, [&] {
        try {
            if (condition()) return true;
        } catch (const ClientError&) {  // a server is busy
        }
        std::this_thread::sleep_for(std::chrono::milliseconds{20});  // each look asks all servers
        return false;
    });
    if (!is_reached) throw std::runtime_error("the cluster did not reach this state: " + what);
}

std::string id_of(RedisServer& server) { return run(server, {"CLUSTER", "MYID"}).text; }
bool is_master(RedisServer& server) { return server.info("replication", "role") == "master"; }

// Returns the fields of each line of CLUSTER NODES.
std::vector<std::vector<std::string>> members_seen_by(RedisServer& server) {
    std::vector<std::vector<std::string>> members;
    std::istringstream lines{run(server, {"CLUSTER", "NODES"}).text};
    for (std::string line; std::getline(lines, line);) {
        std::istringstream words{line};
        members.emplace_back(std::istream_iterator<std::string>{words}, std::istream_iterator<std::string>{});
    }
    return members;
}

std::vector<std::string> own_line_of(RedisServer& server) {
    for (auto& fields : members_seen_by(server)) {
        if (fields.at(2).starts_with("myself")) return fields;
    }
    throw std::runtime_error("CLUSTER NODES has no line for the server itself");
}

bool claims(RedisServer& server, int slot) {
    const std::vector<std::string> fields = own_line_of(server);
    return std::any_of(fields.begin() + 8, fields.end(), [slot](const std::string& range) {
        if (range.starts_with('[')) return false;
        return std::stoi(range) <= slot && slot <= std::stoi(range.substr(range.find('-') + 1));
    });
}

}  // namespace

RedisCluster::RedisCluster(Settings settings, Wait wait) : settings_{std::move(settings)} {
    const std::size_t masters = settings_.masters;
    for (std::size_t i = 0; i < masters * (settings_.has_replicas ? 2 : 1); ++i) add_server();
    for (std::size_t i = 0; i < size(); ++i) {
        run(*servers_[i], {"CLUSTER", "SET-CONFIG-EPOCH", std::to_string(i + 1)});
        if (i >= masters) continue;
        std::vector<std::string> command{"CLUSTER", "ADDSLOTS"};
        for (std::size_t slot = i * slot_count / masters; slot < (i + 1) * slot_count / masters; ++slot) {
            command.push_back(std::to_string(slot));
        }
        run(*servers_[i], command);
    }
    for (const auto& server : servers_) join(*server);
    wait_until_known();
    for (std::size_t i = masters; i < size(); ++i)
        run(*servers_[i], {"CLUSTER", "REPLICATE", id_of(*servers_[i - masters])});
    if (wait == Wait::until_healthy) heal();
}

RedisServer& RedisCluster::add_server() {
    ServerOptions options = settings_.server;
    options.tcp = !options.tls;
    options.is_cluster_member = true;
    const auto set = [&](const std::string& name, const std::string& value) {
        options.arguments.insert(options.arguments.end(), {"--" + name, value});
    };
    set("cluster-node-timeout", std::to_string(settings_.node_timeout.count()));
    set("cluster-replica-validity-factor", "0");
    set("cluster-migration-barrier", "99");
    set("repl-diskless-sync-delay", "0");
    set("repl-ping-replica-period", "1");
    if (!options.password.empty()) set("masterauth", options.password);
    if (options.tls) {
        set("tls-cluster", "yes");
        set("tls-replication", "yes");
    }
    return *servers_.emplace_back(std::make_unique<RedisServer>(options));
}

// Meeting every server is faster than waiting for gossip.
void RedisCluster::join(RedisServer& server) {
    for (const auto& other : servers_) {
        if (other.get() == &server) break;
        run(server, {"CLUSTER", "MEET", "127.0.0.1", std::to_string(port_of(*other))});
    }
}

void RedisCluster::wait_until_known() {
    wait_for("all servers know each other", [this] {
        return std::all_of(servers_.begin(), servers_.end(), [this](const auto& server) {
            const auto members = members_seen_by(*server);
            const auto is_met = [](const auto& fields) {
                return fields.at(2).find("handshake") == std::string::npos;
            };
            return members.size() == size() && std::all_of(members.begin(), members.end(), is_met);
        });
    });
}

std::uint16_t RedisCluster::port_of(const RedisServer& server) const {
    return settings_.server.tls ? server.tls_port() : server.port();
}

std::string RedisCluster::place(const RedisServer& server) const {
    return "127.0.0.1:" + std::to_string(port_of(server));
}

std::string RedisCluster::uri(const std::string& tag, const std::string& credentials) const {
    std::string uri = settings_.server.tls ? "rediss+cluster://" : "redis+cluster://";
    if (!credentials.empty()) uri += credentials + "@";
    for (std::size_t i = 0; i < std::min<std::size_t>(3, size()); ++i)
        uri += (i == 0 ? "" : ",") + place(*servers_[i]);
    return uri + "/" + tag;
}

int RedisCluster::slot_of(const std::string& tag) {
    for (const auto& server : servers_) {
        if (server->reachable()) return static_cast<int>(run(*server, {"CLUSTER", "KEYSLOT", tag}).number());
    }
    throw std::runtime_error("no server of the cluster is running");
}

RedisServer& RedisCluster::master_of(int slot) {
    std::vector<RedisServer*> masters;
    wait_for("one master has slot " + std::to_string(slot), [&] {
        masters.clear();
        for (const auto& server : servers_) {
            if (server->reachable() && claims(*server, slot)) masters.push_back(server.get());
        }
        return masters.size() == 1;
    });
    return *masters.front();
}

RedisServer& RedisCluster::other_master(const std::string& tag) {
    const RedisServer& master = master_of(tag);
    for (const auto& server : servers_) {
        if (server.get() != &master && server->reachable() && is_master(*server)) return *server;
    }
    throw std::runtime_error("the cluster has no other master");
}

RedisServer& RedisCluster::replica_of(RedisServer& master) {
    const std::string id = id_of(master);
    for (const auto& server : servers_) {
        if (server->reachable() && own_line_of(*server).at(3) == id) return *server;
    }
    throw std::runtime_error("the master has no replica");
}

RedisCluster::Move RedisCluster::begin_move(int slot, RedisServer& target) {
    RedisServer& source = master_of(slot);
    run(target, {"CLUSTER", "SETSLOT", std::to_string(slot), "IMPORTING", id_of(source)});
    run(source, {"CLUSTER", "SETSLOT", std::to_string(slot), "MIGRATING", id_of(target)});
    return {slot, source, target};
}

void RedisCluster::move_keys(const Move& move, const std::vector<std::string>& keys) {
    std::vector<std::string> command{"MIGRATE", "127.0.0.1", std::to_string(port_of(move.target)), "", "0",
                                     "5000",    "REPLACE"};
    if (!settings_.server.password.empty())
        command.insert(command.end(), {"AUTH", settings_.server.password});
    command.emplace_back("KEYS");
    command.insert(command.end(), keys.begin(), keys.end());
    run(move.source, command);
}

void RedisCluster::end_move(const Move& move) {
    const std::string slot = std::to_string(move.slot);
    for (;;) {
        std::vector<std::string> keys;
        for (Reply& key : run(move.source, {"CLUSTER", "GETKEYSINSLOT", slot, "10"}).elements)
            keys.push_back(std::move(key.text));
        if (keys.empty()) break;
        move_keys(move, keys);
    }
    const std::vector<std::string> assign{"CLUSTER", "SETSLOT", slot, "NODE", id_of(move.target)};
    run(move.target, assign);
    run(move.source, assign);
    for (const auto& server : servers_) {
        const bool knows = server.get() == &move.source || server.get() == &move.target;
        if (!knows && server->reachable()) server->query(assign);  // a replica refuses it
    }
}

void RedisCluster::abort_move(const Move& move) {
    const std::string slot = std::to_string(move.slot);

    for (RedisServer* end : {&move.target, &master_of(move.slot)}) {
        wait_for("the move is given up",
                 [&] { return !end->query({"CLUSTER", "SETSLOT", slot, "STABLE"}).is_error(); });
    }
}

void RedisCluster::fail_over(const std::string& tag) {
    RedisServer& replica = replica_of(master_of(tag));
    auto asked = std::chrono::steady_clock::time_point{};
    wait_for("the replica is the master", [&] {
        const auto now = std::chrono::steady_clock::now();
        if (is_master(replica)) return true;
        if (now - asked < std::chrono::seconds{6}) return false;  // an attempt is given up after 5 s
        asked = now;
        replica.query({"CLUSTER", "FAILOVER"});
        return false;
    });
    heal();
}

void RedisCluster::crash_master(const std::string& tag, bool forgets) {
    RedisServer& master = master_of(tag);
    RedisServer& replica = replica_of(master);
    master.kill();
    if (forgets) {
        run(replica, {"CONFIG", "SET", "replica-read-only", "no"});
        run(replica, {"FLUSHALL", "ASYNC"});
        run(replica, {"CONFIG", "SET", "replica-read-only", "yes"});
    }
    wait_for("the replica has taken over", [&] {
        return is_master(replica) && run(replica, {"CLUSTER", "INFO"}).text.starts_with("cluster_state:ok");
    });
}

RedisServer& RedisCluster::add_master() {
    RedisServer& server = add_server();
    join(server);
    wait_until_known();
    heal();
    return server;
}

void RedisCluster::heal() {
    for (const auto& server : servers_) {
        if (!server->running()) server->restart();
    }
    wait_for("all servers agree, and all replicas are in sync", [this] { return is_healthy(); });
}

bool RedisCluster::is_healthy() {
    std::set<std::set<std::string>> views;
    for (const auto& server : servers_) {
        if (!run(*server, {"CLUSTER", "INFO"}).text.starts_with("cluster_state:ok")) return false;
        if (!is_master(*server) && server->info("replication", "master_link_status") != "up") return false;
        std::set<std::string> view;
        for (const auto& fields : members_seen_by(*server)) {
            if (fields.at(2).find("fail") != std::string::npos) return false;
            std::string member = fields.at(0) + " " + fields.at(3);
            for (std::size_t i = 8; i < fields.size(); ++i) {
                if (!fields[i].starts_with('['))
                    member += " " + fields[i];  // only the two ends know of a move
            }
            const bool has_slots = fields.size() > 8 && !fields[8].starts_with('[');
            view.insert(has_slots ? member + " " + fields[6] : member);
        }
        views.insert(std::move(view));
    }
    return views.size() == 1;
}

void announce_port(RedisServer& member, std::uint16_t port) {
    const std::string number = std::to_string(port);
    run(member, {"CONFIG", "SET", "cluster-announce-ip", "127.0.0.1"});
    run(member, {"CONFIG", "SET", "cluster-announce-port", number});
    const auto announces = [&] { return own_line_of(member).at(1).starts_with("127.0.0.1:" + number + "@"); };
    if (announces()) return;
    member.restart_with({"--cluster-announce-ip", "127.0.0.1", "--cluster-announce-port", number});
    wait_for("a member announces another port", [&] {
        return announces() &&
               run(member, {"CLUSTER", "INFO"}).text.find("cluster_state:ok") != std::string::npos;
    });
}

std::vector<RedisCluster> start_clusters(std::size_t count, const RedisCluster::Settings& settings) {
    std::vector<RedisCluster> clusters;
    clusters.reserve(count);
    for (std::size_t i = 0; i < count; ++i) clusters.emplace_back(settings, RedisCluster::Wait::no);
    for (RedisCluster& cluster : clusters) cluster.heal();
    return clusters;
}

std::vector<std::string> uris_of(const std::vector<RedisCluster>& clusters, const std::string& tag) {
    std::vector<std::string> uris;
    uris.reserve(clusters.size());
    for (const RedisCluster& cluster : clusters) uris.push_back(cluster.uri(tag));
    return uris;
}

}  // namespace redlock::test
