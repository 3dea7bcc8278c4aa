// SPDX-License-Identifier: Apache-2.0
// The commands that ask one seed for the master, and the parsing of its replies.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/endpoint.hpp"
#include "redlock/hiredis/credentials.hpp"
#include "redlock/hiredis/stream.hpp"
#include "redlock/hiredis/system.hpp"
#include "redlock/hiredis/wire.hpp"
#include "redlock/text/cluster_nodes.hpp"
#include "redlock/text/hash.hpp"
#include "redlock/text/printable.hpp"
#include "redlock/text/uri.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

using Members = std::vector<std::uint64_t>;  ///< see members_of()

[[nodiscard]] inline std::string name_of(const HostPort& server) {
    return detail::host_and_port(server.host, server.port);
}

/// One seed's description of the master.
struct Master {
    HostPort server;
    std::int64_t epoch = -1;             ///< grows with each failover or move of the slot; -1 if unknown
    std::chrono::milliseconds since{0};  ///< minimum time as master, by a sentinel's clock
    std::string run_id{};                ///< in a cluster, the member's ID; empty if unknown
    std::string seed;                    ///< who gave this answer
    Members members{};                   ///< the seed's cluster; empty for a sentinel

    /// Returns true if `other` is a different server, or the same one after a failover. Two seeds may know
    /// one server process by different names.
    [[nodiscard]] bool is_replaced_by(const Master& other) const noexcept {
        const bool has_epochs = epoch >= 0 && other.epoch >= 0;
        if (has_epochs && epoch != other.epoch) return true;
        return server != other.server && (!has_epochs || run_id.empty() || run_id != other.run_id);
    }
};

/// One exchange with one seed, on an open connection.
class SeedQuestion {
   public:
    enum class Outcome : std::uint8_t { in_progress, answered, failed };

    /// The members of a cluster share `node_login` with its master. Sentinels have a login of their own.
    SeedQuestion(const Endpoint& node, const KnownCredentials& node_login)
        : node_{node},
          sentinel_login_{{node.sentinel_user(), node.sentinel_password()}},
          login_{is_cluster() ? node_login : sentinel_login_} {}
    SeedQuestion(const SeedQuestion&) = delete;
    SeedQuestion& operator=(const SeedQuestion&) = delete;

    [[nodiscard]] bool is_cluster() const noexcept { return node_.scheme() == Endpoint::Scheme::cluster; }

    void send(OutBuffer& out, bool with_login) {
        master_ = {};
        has_answers_ = false;
        const auto& [user, password] = login_.current();
        is_auth_due_ = with_login && !password.empty();
        if (is_auth_due_) {
            user.empty() ? out.append_command({"AUTH", password})
                         : out.append_command({"AUTH", user, password});
        }
        questions_due_ = is_cluster() ? 1 : 2;
        if (is_cluster()) return out.append_command({"CLUSTER", "NODES"});
        out.append_command({"SENTINEL", "GET-MASTER-ADDR-BY-NAME", node_.master_name()});
        out.append_command({"SENTINEL", "MASTER", node_.master_name()});
    }

    [[nodiscard]] Outcome take(const redisReply& reply) {
        if (unanswered() == 0) return fail(unexpected_reply);
        has_answers_ = true;
        const bool is_error = reply.type == REDIS_REPLY_ERROR;
        if (std::exchange(is_auth_due_, false)) {
            is_login_refused_ = is_login_refused_ || (is_error && is_cluster());
            return is_error ? fail_with(reply) : Outcome::in_progress;
        }
        const bool is_last = --questions_due_ == 0;
        if (is_last && !is_cluster()) {
            take_details(reply);
            return Outcome::answered;
        }
        if (is_error) return fail_with(reply);
        return is_cluster() ? take_cluster_nodes(text_of(reply)) : take_address(reply);
    }

    [[nodiscard]] bool has_answers() const noexcept { return has_answers_; }
    /// Returns how many replies are still to come.
    [[nodiscard]] std::size_t unanswered() const noexcept { return questions_due_ + (is_auth_due_ ? 1 : 0); }
    /// The host is empty if the master is the seed itself, and does not know its own address.
    [[nodiscard]] const Master& master() const noexcept { return master_; }
    [[nodiscard]] const std::string& text() const noexcept { return text_; }
    /// Returns true if a member of the cluster has refused the node's login since the last call.
    [[nodiscard]] bool take_is_login_refused() noexcept { return std::exchange(is_login_refused_, false); }

    static constexpr std::string_view unknown = "it knows no master of that name";

   private:
    static constexpr std::string_view no_address = "it sent a reply that is not an address";

    [[nodiscard]] Outcome fail(std::string_view text) {
        text_ = text.empty() ? empty_error : text;
        return Outcome::failed;
    }
    /// An error may echo our arguments (R31).
    [[nodiscard]] Outcome fail_with(const redisReply& error) { return fail(login_.scrubbed(text_of(error))); }

    [[nodiscard]] bool take_server(std::string_view host, std::string_view digits) {
        std::uint64_t port = 0;
        constexpr std::size_t longest = 255;
        if (!detail::read_number(digits, port) || port == 0 || port > 65535 || host.size() > longest)
            return false;
        for (const char character : host) {
            if (character <= ' ' || character > '~') return false;
        }
        master_.server = {std::string{host}, static_cast<std::uint16_t>(port)};
        return true;
    }

    /// TLS prefers the host name that the master announces, because its certificate must match.
    [[nodiscard]] Outcome take_cluster_nodes(std::string_view nodes) {
        const auto master = detail::master_of(detail::slot_of(node_.tag()), nodes);
        if (!master) return fail("it knows no master of that slot");
        const std::string_view host =
            node_.uses_tls() && !master->hostname.empty() ? master->hostname : master->ip;
        if ((host.empty() && !master->is("myself")) || !take_server(host, master->port))
            return fail(no_address);
        master_.epoch = master->epoch;
        master_.run_id = master->id;
        master_.members = detail::members_of(nodes);
        return Outcome::answered;
    }

    [[nodiscard]] Outcome take_address(const redisReply& reply) {
        if (reply.type == REDIS_REPLY_NIL) return fail(unknown);
        const bool is_read = reply.type == REDIS_REPLY_ARRAY && reply.elements == 2 &&
                             !text_of(*reply.element[0]).empty() &&
                             take_server(text_of(*reply.element[0]), text_of(*reply.element[1]));
        return is_read ? Outcome::in_progress : fail(no_address);
    }

    /// Reads alternating names and values. During a failover they may still describe the old master; then
    /// `since` stays zero, but the epoch is already the new one.
    void take_details(const redisReply& reply) {
        if (reply.type != REDIS_REPLY_ARRAY) return;
        HostPort server;
        std::string_view role;
        std::string_view run_id;
        std::uint64_t since = 0;
        for (std::size_t i = 0; i + 1 < reply.elements; i += 2) {
            const std::string_view name = text_of(*reply.element[i]);
            const std::string_view value = text_of(*reply.element[i + 1]);
            std::uint64_t number = 0;
            constexpr std::uint64_t most = std::uint64_t{1} << 53U;
            const bool is_number = detail::read_number(value, number) && number <= most;
            if (name == "ip") server.host = value;
            if (name == "runid") run_id = value;
            if (name == "role-reported") role = value;
            if (name == "port" && is_number) server.port = static_cast<std::uint16_t>(number);
            if (name == "role-reported-time" && is_number) since = number;
            if (name == "config-epoch" && is_number) master_.epoch = static_cast<std::int64_t>(number);
        }
        if (server == master_.server) master_.run_id = run_id;
        if (server != master_.server || role != "master") return;
        master_.since = std::chrono::milliseconds{static_cast<std::int64_t>(since)};
    }

    const Endpoint& node_;
    const KnownCredentials sentinel_login_;
    const KnownCredentials& login_;
    std::size_t questions_due_ = 0;
    bool is_auth_due_ = false;
    bool has_answers_ = false;
    bool is_login_refused_ = false;
    Master master_;
    std::string text_;
};

}}}  // namespace redlock::hiredis
