// SPDX-License-Identifier: Apache-2.0
// A server as its clients see it: RESP in, RESP out. SimNode implements what commands do to keys.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/clock.hpp"
#include "sim/deep/cluster.hpp"
#include "sim/node.hpp"
#include "sim/plan.hpp"
#include "sim/random.hpp"

namespace redlock::sim::deep {

using detail::resp_of;
using detail::resp_of_bulk;
using detail::resp_of_error;
using detail::resp_of_list;
using detail::resp_of_number;

using ConnectionId = std::uint32_t;

/// The server's view of one connection.
struct Session {
    ConnectionId connection = 0;
    std::uint32_t generation = 0;  ///< identifies the server process
    std::int64_t id = 0;
    std::uint32_t db = 0;
    std::optional<Wiring::Decoy> decoy{};  ///< set if the connection went to a decoy
    std::uint32_t login = 0;               ///< the password epoch of the login; 0 if not logged in
    bool has_served = false;               ///< served a request after the login
    bool has_refused = false;              ///< refused a login command
    std::uint32_t member = 0;              ///< in a cluster, the server that it is connected to
    std::size_t answered = 0;
    std::string channel{};  ///< the subscribed channel
    std::string input{};    ///< the start of an incomplete request
};

/// The server's response to one request.
struct Answer {
    std::string bytes{};
    bool hangs_up = false;
    std::optional<std::int64_t> kills{};  ///< the id of a connection to kill; the reply is the number killed
};

[[nodiscard]] inline bool is_stranger(Wiring::Decoy decoy) noexcept {
    return decoy >= Wiring::Decoy::is_stranger;
}

// ---- the server --------------------------------------------------------------------------------------

class Server {
   public:
    using Words = ModelRedis::Words;
    /// Reasons why the server temporarily refuses some or all requests.
    enum class Refusal : std::uint8_t { loading, busy, no_replicas, misconfigured, out_of_memory };
    static constexpr std::size_t refusal_count = 5;

    /// What INFO leaves out.
    enum class Hides : std::uint8_t { nothing, run_id, everything };

    Server(SimNode& node, const Wiring& wiring, Wiring::Denied denied, Hides hides, const Instant& now,
           Random random)
        : node_{&node}, wiring_{wiring}, denied_{denied}, hides_{hides}, now_{now}, random_{random} {}

    std::optional<Cluster> cluster;  ///< set if this stands for all members of a cluster

    /// Returns the same server, which keeps its data in `node`.
    [[nodiscard]] Server copy_for(SimNode& node) const {
        Server copy = *this;
        copy.node_ = &node;
        return copy;
    }

    // ---- connections -------------------------------------------------------------------------------

    [[nodiscard]] Session accept(ConnectionId connection) {
        Session session{connection, generation_};
        session.id = next_id_;
        next_id_ += random_.between(1, 3);  // other clients connect too
        return session;
    }

    [[nodiscard]] bool is_crowded() const noexcept { return now_ < crowded_until_; }
    [[nodiscard]] std::uint32_t generation() const noexcept { return generation_; }

    /// Answers one request of a session.
    Answer answer(Session& session, Words words) {
        Answer answer;
        if (session.decoy) {
            answer.bytes = answer_as(*session.decoy, words);
        } else if (auto error = objection(session, words)) {
            answer.bytes = resp_of_error(*error);
        } else {
            answer = serve(session, words);
        }
        ++session.answered;
        answer.hangs_up |= now_ < hangs_up_until_ && session.answered >= hangs_up_after_;
        return answer;
    }

    // ---- faults ------------------------------------------------------------------------------------

    /// Replaces the server process. The new process has its own ids.
    void replace_process() noexcept {
        ++generation_;
        next_id_ = first_id;
        has_synced_ = false;
        if (cluster) cluster->on_restart();
    }
    void on_full_sync() noexcept { has_synced_ = true; }
    void refuse(Refusal why, Instant until) noexcept {
        refusal_ = why;
        refuses_until_ = std::max(refuses_until_, until);
    }
    void hang_up_after(std::size_t answers, Instant until) noexcept {
        hangs_up_after_ = answers;
        hangs_up_until_ = std::max(hangs_up_until_, until);
    }
    [[nodiscard]] bool hangs_up_at_once() const noexcept {
        return now_ < hangs_up_until_ && hangs_up_after_ == 0;
    }
    void be_crowded(Instant until) noexcept { crowded_until_ = std::max(crowded_until_, until); }
    /// Forces all sessions to log in again.
    void forget_logins() noexcept { ++login_epoch_; }
    void change_password(Instant until) noexcept {
        other_password_until_ = std::max(other_password_until_, until);
    }

   private:
    static constexpr std::int64_t first_id = 3;

    [[nodiscard]] bool wants_password() const noexcept { return !wiring_.password.empty(); }

    // ---- refusing ----------------------------------------------------------------------------------

    /// Returns the reason to refuse this request, if there is one.
    [[nodiscard]] std::optional<std::string> objection(const Session& session, Words words) {
        const std::string_view name = words[0];
        if (is_refusing(Refusal::busy) && name != "AUTH") {
            return "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.";
        }
        if (wants_password() && session.login != login_epoch_ && name != "AUTH") {
            return "NOAUTH Authentication required.";
        }
        if (auto denied = denial(words)) return denied;
        if (is_refusing(Refusal::loading) && !is_served_while_loading(name)) {
            return "LOADING Redis is loading the dataset in memory";
        }
        return std::nullopt;
    }

    /// Returns the error for this session's writes, or an empty string if writes are allowed.
    [[nodiscard]] std::string_view write_refusal(const Session& session, Words words) const noexcept {
        const bool is_old = session.generation != generation_;  // a master that was replaced is a replica now
        if (is_old) return "READONLY You can't write against a read only replica.";
        if (is_refusing(Refusal::no_replicas)) return "NOREPLICAS Not enough good replicas to write.";
        if (is_refusing(Refusal::misconfigured)) return "MISCONF Errors writing to the AOF file";
        if (is_refusing(Refusal::out_of_memory) && needs_memory(words)) return out_of_memory_error;
        return {};
    }

    [[nodiscard]] bool is_refusing(Refusal why) const noexcept {
        return now_ < refuses_until_ && refusal_ == why;
    }
    [[nodiscard]] static bool is_served_while_loading(std::string_view name) noexcept {
        constexpr std::array served{"AUTH", "INFO", "CLIENT", "SELECT", "SUBSCRIBE", "CLUSTER"};
        return std::any_of(served.begin(), served.end(), [=](const char* other) { return name == other; });
    }

    [[nodiscard]] std::optional<std::string> denial(Words words) const {
        using Denied = Wiring::Denied;
        const std::string_view name = words[0];
        const auto no_permission = [&] {
            return "NOPERM this user has no permissions to run the '" + std::string{name} + "' command";
        };
        switch (denied_) {
            case Denied::client: return name == "CLIENT" ? std::optional{no_permission()} : std::nullopt;
            case Denied::client_unknown:
                return name == "CLIENT" ? std::optional{unknown(words)} : std::nullopt;
            case Denied::script_load: return name == "SCRIPT" ? std::optional{no_permission()} : std::nullopt;
            case Denied::script_unknown:
                return name == "SCRIPT" ? std::optional{unknown(words)} : std::nullopt;
            case Denied::select: return name == "SELECT" ? std::optional{no_permission()} : std::nullopt;
            case Denied::scripts:
                return name.starts_with("EVAL") ? std::optional{no_permission()} : std::nullopt;
            case Denied::evalsha: return name == "EVALSHA" ? std::optional{no_permission()} : std::nullopt;
            default: return std::nullopt;
        }
    }

    // ---- serving -----------------------------------------------------------------------------------

    Answer serve(Session& session, Words words) {
        const std::string_view name = words[0];
        if (name == "AUTH") return {log_in(session, words)};
        if (name == "INFO") return {info(session, words)};
        if (name == "CLIENT") return client(session, words);
        if (name == "SELECT") {
            session.db = static_cast<std::uint32_t>(ModelStore::number(words[1]));
            return {"+OK\r\n"};
        }
        if (name == "SUBSCRIBE") return {subscribe(session, words)};
        if (name == "EVAL" && words.size() > 2 && words[2] == "0") return {resp_of_number(1)};
        if (name == "EVALSHA" && words.size() > 2 && words[2] == "0") return {run_without_keys(words)};
        if (cluster && name == "CONFIG")
            return {resp_of_list({words[2], words[2] == "cluster-node-timeout" ? "2000" : "10"})};
        if (cluster && name == "CLUSTER") {
            if (words[1] == "NODES") return {resp_of_bulk(cluster->nodes_seen_by(session.member))};
            if (!cluster->places().tells_endpoint())
                return {resp_of_error("NOPERM this user may not run cluster|slots")};
            return {cluster->slots_seen_by(session.member)};
        }
        if (auto reply = cluster ? cluster->route(session.member, words) : std::nullopt)
            return {resp_of(*reply)};
        session.has_served =
            session.has_served || (name != "SCRIPT" && name != "TIME" && !is_about_mark(words));
        return {resp_of(node_->execute(words, write_refusal(session, words)))};
    }

    /// Runs the release script without keys, which does nothing.
    [[nodiscard]] std::string run_without_keys(Words words) {
        const bool is_known = node_->redis().knows(words[1]);
        return is_known ? resp_of_number(1) : resp_of_error("NOSCRIPT No matching script. Please use EVAL.");
    }

    [[nodiscard]] std::string log_in(Session& session, Words words) const {
        if (!wants_password() && words.size() == 2) {
            return resp_of_error(
                "ERR AUTH <password> called without any password configured for the default "
                "user. Are you sure your configuration is correct?");
        }
        const std::string_view user = words.size() > 2 ? words[1] : "";
        const bool is_right =
            now_ >= other_password_until_ && words.back() == wiring_.password && user == wiring_.user;
        if (!is_right) {
            // Some servers and proxies echo the credentials.
            return resp_of_error("WRONGPASS invalid username-password pair or user '" + std::string{user} +
                                 "' is disabled, password '" + std::string{words.back()} + "'");
        }
        session.login = login_epoch_;
        return "+OK\r\n";
    }

    [[nodiscard]] std::string info(const Session& session, Words words) {
        if (hides_ == Hides::everything)
            return resp_of_error("NOPERM this user has no permissions to run 'info'");
        const bool is_old = session.generation != generation_;
        const detail::NodeInfo info = node_->info();
        const std::string_view which = words.size() > 1 ? words[1] : "";
        if (which == "replication") {
            return resp_of_bulk(std::string{"# Replication\r\nrole:"} +
                                (info.is_master && !is_old ? "master" : "slave") +
                                "\r\nconnected_slaves:0\r\n" + replication_ids(session));
        }
        const ModelRedis::History& history = node_->redis().history;
        if (which == "stats")
            return resp_of_bulk(detail::joined({"evicted_keys:", history.evictions, "\r\n"}));
        if (which == "memory")
            return resp_of_bulk(history.may_evict ? "maxmemory_policy:volatile-lru\r\n"
                                                  : "maxmemory_policy:noeviction\r\n");
        const std::string run_id = detail::joined(
            {is_old ? "old" : "", info.run_id, cluster ? "member" + std::to_string(session.member) : ""});
        return resp_of_bulk(
            "# Server\r\n" + version_of(info.conditional_delete) + "\r\nredis_mode:standalone" +
            (hides_ == Hides::run_id ? "" : "\r\nrun_id:" + run_id) +
            "\r\nuptime_in_seconds:" + std::to_string(info.uptime.count()) + "\r\nuptime_in_days:0\r\n");
    }

    [[nodiscard]] static std::string version_of(detail::ConditionalDelete command) {
        if (command == detail::ConditionalDelete::none) return "redis_version:7.2.4";
        if (command == detail::ConditionalDelete::delex) return "redis_version:8.4.0";
        return "redis_version:7.2.4\r\nvalkey_version:9.0.0";
    }

    /// A promotion stays visible until the replication backlog is freed. At other times the id changes every
    /// second and means nothing, as if replicas came and went.
    [[nodiscard]] std::string replication_ids(const Session& session) {
        if (cluster) {
            const std::string id = cluster->history_of(session.member);
            return "master_replid:" + id +
                   (cluster->promotion_of(session.member).empty()
                        ? "\r\nsecond_repl_offset:-1\r\nrepl_backlog_active:0\r\n"
                        : "\r\nsecond_repl_offset:1\r\nrepl_backlog_active:1\r\n");
        }
        const Instant promoted = node_->replica_until();
        const bool is_recent =
            !node_->redis().history.promotion.empty() && now_ < promoted + std::chrono::hours{1};
        const std::int64_t id = is_recent ? promoted.count() : now_ / std::chrono::seconds{1};
        return "master_replid:" + std::to_string(id) + "\r\nsecond_repl_offset:" + (is_recent ? "1" : "-1") +
               "\r\nrepl_backlog_active:" + (is_recent && has_synced_ ? "1" : "0") + "\r\n";
    }

    [[nodiscard]] static Answer client(const Session& session, Words words) {
        const std::string_view what = words.size() > 1 ? words[1] : "";
        if (what == "ID") return {resp_of_number(session.id)};
        if (what == "SETNAME") return {"+OK\r\n"};
        if (what == "KILL" && words.size() == 4 && words[2] == "ID") {
            return {{}, false, ModelStore::number(words[3])};
        }
        return {resp_of_error(unknown(words))};
    }

    [[nodiscard]] std::string subscribe(Session& session, Words words) {
        if (session.channel != words[1] && !node_->subscribe(session.connection, words[1])) {
            return resp_of_error("NOPERM No permissions to access a channel");
        }
        session.channel = words[1];
        std::string bytes = "*3\r\n" + resp_of_bulk("subscribe") + resp_of_bulk(words[1]);
        return bytes.append(":1\r\n");
    }

    // ---- other servers -----------------------------------------------------------------------------

    /// Answers as a decoy: a server at an address that is not the node's own.
    [[nodiscard]] static std::string answer_as(Wiring::Decoy decoy, Words words) {
        const std::string_view name = words[0];
        if (decoy == Wiring::Decoy::wants_other_password) {
            return resp_of_error(name == "AUTH" ? "WRONGPASS invalid username-password pair"
                                                : "NOAUTH Authentication required.");
        }
        const bool is_replica = decoy == Wiring::Decoy::is_replica;
        if (name == "INFO" && words.size() > 1 && words[1] == "replication") {
            return resp_of_bulk(is_replica           ? "role:slave\r\n"
                                : is_stranger(decoy) ? "role:master\r\nmaster_replid:abc\r\n"
                                                     : "role:master\r\n");
        }
        if (name == "INFO") return resp_of_bulk("run_id:somebody\r\nuptime_in_seconds:77777\r\n");
        if (name == "CLIENT") return words.size() > 1 && words[1] == "ID" ? resp_of_number(5) : "+OK\r\n";
        if (name == "AUTH" || name == "SELECT") return "+OK\r\n";
        if (name == "SUBSCRIBE")
            return "*3\r\n" + resp_of_bulk("subscribe") + resp_of_bulk(words[1]) + ":1\r\n";
        // It claims another slot: a new client must trust a seed that claims ours, if no other seed answers.
        if (name == "CLUSTER" && decoy == Wiring::Decoy::is_other_cluster)
            return resp_of_bulk("other 10.9.9.9:6379@16379 myself,master - 0 0 99 connected 0\n");
        if (name == "CLUSTER") return resp_of_error("ERR This instance has cluster support disabled");
        if (is_stranger(decoy)) return resp_of_number(1);
        if (is_replica) return resp_of_error("READONLY You can't write against a read only replica.");
        return resp_of_error("NOPERM this user has no permissions to run this command");
    }

    SimNode* node_;
    const Wiring& wiring_;
    Wiring::Denied denied_;
    Hides hides_;
    const Instant& now_;
    Random random_;
    std::uint32_t generation_ = 0;
    std::int64_t next_id_ = first_id;
    Refusal refusal_ = Refusal::loading;
    Instant refuses_until_{0};
    std::size_t hangs_up_after_ = 0;
    Instant hangs_up_until_{0};
    Instant crowded_until_{0};
    Instant other_password_until_{0};
    std::uint32_t login_epoch_ = 1;
    bool has_synced_ = false;
};

}  // namespace redlock::sim::deep
