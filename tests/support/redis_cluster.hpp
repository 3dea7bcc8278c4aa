// SPDX-License-Identifier: Apache-2.0
// A Redis Cluster of real servers on ports of 127.0.0.1, and what an operator does to it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "support/redis_server.hpp"

namespace redlock::test {

// Not thread-safe. Every function that waits throws if the cluster does not get there in a minute.
class RedisCluster {
   public:
    struct Settings {
        std::size_t masters = 3;
        bool has_replicas = true;                      // one for each master
        std::chrono::milliseconds node_timeout{1500};  // cluster-node-timeout
        ServerOptions server{};                        // with `tls`, the servers accept only TLS
    };

    enum class Wait : bool { no, until_healthy };

    // The masters come first. Without waiting, call heal() before using it.
    RedisCluster() : RedisCluster{Settings{}} {}
    explicit RedisCluster(Settings settings, Wait wait = Wait::until_healthy);

    // redis+cluster://…/tag with the first three servers as seeds. `credentials` are as in "alice:secret".
    [[nodiscard]] std::string uri(const std::string& tag, const std::string& credentials = {}) const;
    // Returns host:port, as the cluster announces it.
    [[nodiscard]] std::string place(const RedisServer& server) const;

    [[nodiscard]] std::size_t size() const noexcept { return servers_.size(); }
    [[nodiscard]] RedisServer& operator[](std::size_t index) { return *servers_.at(index); }

    [[nodiscard]] int slot_of(const std::string& tag);
    // Waits until exactly one running server claims the slot, and returns it.
    [[nodiscard]] RedisServer& master_of(int slot);
    [[nodiscard]] RedisServer& master_of(const std::string& tag) { return master_of(slot_of(tag)); }
    // Returns a running master that does not have the tag.
    [[nodiscard]] RedisServer& other_master(const std::string& tag);
    [[nodiscard]] RedisServer& replica_of(RedisServer& master);

    // See RedisServer::write_old_mark(). Without it, a tag's first client waits for the quarantine.
    void write_old_mark(const std::string& tag) {
        master_of(tag).write_old_mark("{" + tag + "}:redlock-epoch");
    }

    // ---- moving a slot, with the commands of redis-cli --cluster reshard --------------------------------

    struct Move {
        int slot;
        RedisServer& source;
        RedisServer& target;
    };
    [[nodiscard]] Move begin_move(int slot, RedisServer& target);
    void move_keys(const Move& move, const std::vector<std::string>& keys);
    // Moves the remaining keys, and then the slot.
    void end_move(const Move& move);
    // Gives a move up. The keys that have moved stay on the target, out of reach.
    void abort_move(const Move& move);
    // Moves the tag's slot to other_master().
    void move_slot(const std::string& tag) { end_move(begin_move(slot_of(tag), other_master(tag))); }

    // ---- changing the servers ----------------------------------------------------------------------------

    // Runs CLUSTER FAILOVER on the replica of the tag's master, which loses nothing.
    void fail_over(const std::string& tag);
    // Kills the tag's master, and waits for its successor. With `forgets`, that is emptied first.
    void crash_master(const std::string& tag, bool forgets = false);
    // Adds a master without slots.
    RedisServer& add_master();
    // Restarts dead servers, and waits until all agree and all replicas are in sync.
    void heal();

   private:
    RedisServer& add_server();
    void join(RedisServer& server);
    void wait_until_known();
    [[nodiscard]] std::uint16_t port_of(const RedisServer& server) const;
    [[nodiscard]] bool is_healthy();

    Settings settings_;
    std::vector<std::unique_ptr<RedisServer>> servers_;
};

// Makes a member of a cluster announce this port of 127.0.0.1. Before Redis 7 that takes a restart, so the
// member may lose its keys and users.
void announce_port(RedisServer& member, std::uint16_t port);

// Starts `count` independent clusters side by side.
[[nodiscard]] std::vector<RedisCluster> start_clusters(std::size_t count,
                                                       const RedisCluster::Settings& settings = {});
[[nodiscard]] std::vector<std::string> uris_of(const std::vector<RedisCluster>& clusters,
                                               const std::string& tag);

}  // namespace redlock::test
