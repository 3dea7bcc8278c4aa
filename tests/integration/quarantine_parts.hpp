// SPDX-License-Identifier: Apache-2.0
// Shared by the tests of the quarantine: the ways in which a server loses locks.
#pragma once

#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <ostream>
#include <stdexcept>
#include <string>
#include <vector>

#include "integration/growth_parts.hpp"
#include "integration/kinds.hpp"

namespace redlock::test {

// Returns 0 if the server has no mark.
[[nodiscard]] inline std::chrono::milliseconds age_of_mark(RedisServer& server) {
    const auto mark = server.get("redlock-since");
    if (!mark) return 0ms;
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return std::chrono::floor<std::chrono::milliseconds>(now) - std::chrono::milliseconds{std::stoll(*mark)};
}

// The server needs an eviction policy. It evicts all that it may, and then has room again.
inline void evict_all(RedisServer& server) {
    server.query({"CONFIG", "SET", "maxmemory", "1"});
    const bool is_done = eventually(patience, [&] {
        const std::string keys = server.info("keyspace", "db0");
        return keys.empty() || keys.contains("expires=0");
    });
    server.query({"CONFIG", "SET", "maxmemory", "64mb"});
    ASSERT_TRUE(is_done);
}

[[nodiscard]] inline ServerOptions with_eviction_policy(const char* policy = "volatile-lru") {
    return {.arguments = {"--maxmemory", "64mb", "--maxmemory-policy", policy}};
}

struct Loss {
    enum class Kind : std::uint8_t {
        crash,
        old_snapshot,
        flushall,
        flushdb,
        swapdb,
        deleted_keys,
        eviction,
        evicted_mark,
        spare,
        failover,
        failover_and_back,
    };

    Kind kind;
    const char* name;

    friend std::ostream& operator<<(std::ostream& out, const Loss& loss) { return out << loss.name; }
};

inline constexpr std::array every_loss{Loss{Loss::Kind::crash, "crash"},
                                       Loss{Loss::Kind::old_snapshot, "old_snapshot"},
                                       Loss{Loss::Kind::flushall, "flushall"},
                                       Loss{Loss::Kind::flushdb, "flushdb"},
                                       Loss{Loss::Kind::swapdb, "swapdb"},
                                       Loss{Loss::Kind::deleted_keys, "deleted_keys"},
                                       Loss{Loss::Kind::eviction, "eviction"},
                                       Loss{Loss::Kind::evicted_mark, "evicted_mark"},
                                       Loss{Loss::Kind::spare, "spare"},
                                       Loss{Loss::Kind::failover, "failover"},
                                       Loss{Loss::Kind::failover_and_back, "failover_and_back"}};

// One address with a server behind it. lose() makes it forget the locks that were taken since its creation.
class ForgetfulNode {
   public:
    explicit ForgetfulNode(Loss::Kind kind) : kind_{kind}, first_{options_for(kind)} {
        std::filesystem::create_symlink(first_.socket_path(), address_);
        if (kind == Kind::old_snapshot) first_.query({"SAVE"});
        if (kind < Kind::spare) return;
        ServerOptions options = options_for(kind);
        options.is_new = true;
        second_.emplace(options);
        if (kind != Kind::spare) copy(first_, *second_);
    }

    [[nodiscard]] std::string uri() const { return "unix://" + address_; }
    [[nodiscard]] RedisServer& server() { return *current_; }

    void lose() {
        switch (kind_) {
            case Kind::crash:
            case Kind::old_snapshot: first_.restart(); break;
            case Kind::flushall: first_.query({"FLUSHALL"}); break;
            case Kind::flushdb: first_.query({"FLUSHDB", "ASYNC"}); break;
            case Kind::swapdb: first_.query({"SWAPDB", "0", "1"}); break;
            case Kind::deleted_keys:
                first_.query({"EVAL", "return redis.call('DEL', unpack(redis.call('KEYS', '*')))", "0"});
                break;
            case Kind::eviction:
            case Kind::evicted_mark: evict_all(first_); break;
            case Kind::failover_and_back: copy(*second_, first_); break;
            case Kind::spare:
            case Kind::failover:
                first_.kill();
                current_ = &second_.value();
                std::filesystem::remove(address_);
                std::filesystem::create_symlink(current_->socket_path(), address_);
        }
    }

   private:
    using Kind = Loss::Kind;

    [[nodiscard]] static ServerOptions options_for(Kind kind) {
        if (kind == Kind::eviction) return with_eviction_policy();
        if (kind == Kind::evicted_mark) return with_eviction_policy("allkeys-lru");
        return {.tcp = kind >= Kind::failover, .arguments = {"--repl-diskless-sync", "no"}};
    }

    // Makes `to` a replica, and promotes it once it has the data.
    static void copy(RedisServer& from, RedisServer& to) {
        to.query({"REPLICAOF", "127.0.0.1", std::to_string(from.port())});
        if (!eventually(patience, [&] { return to.info("replication", "master_link_status") == "up"; }))
            throw std::runtime_error{"the replica is not in sync:\n" + to.log()};
        to.query({"REPLICAOF", "NO", "ONE"});
    }

    Kind kind_;
    TemporaryDirectory directory_;
    std::string address_ = directory_.file("address");
    RedisServer first_;
    std::optional<RedisServer> second_;
    RedisServer* current_ = &first_;
};

// Succeeds if only a pause has kept the call from getting its lock.
[[nodiscard]] inline testing::AssertionResult meets_pause(const Result<Lock>& lock) {
    if (lock) return testing::AssertionFailure() << "it was granted";
    if (lock.error().quarantine_remaining()) return testing::AssertionSuccess();
    return testing::AssertionFailure() << lock.error().message();
}

}  // namespace redlock::test
