// SPDX-License-Identifier: Apache-2.0
// The commands that ask one seed for the master, and the parsing of its replies.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/hash.hpp"
#include "redlock/detail/protocol/cluster_nodes.hpp"
#include "redlock/detail/protocol/errors.hpp"
#include "redlock/detail/transport/credentials.hpp"
#include "redlock/detail/transport/discovery/master.hpp"
#include "redlock/detail/transport/discovery/member_addresses.hpp"
#include "redlock/detail/transport/refusals.hpp"
#include "redlock/detail/transport/stream.hpp"
#include "redlock/detail/transport/system.hpp"
#include "redlock/detail/transport/wire.hpp"
#include "redlock/endpoint.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// One exchange with one seed, on an open connection.
class SeedQuestion {
   public:
    enum class Outcome : std::uint8_t { in_progress, answered, failed };

    SeedQuestion(const Endpoint& node, const KnownCredentials& login) : node_{node}, login_{login} {}
    SeedQuestion(const SeedQuestion&) = delete;
    SeedQuestion& operator=(const SeedQuestion&) = delete;

    [[nodiscard]] bool is_cluster() const noexcept { return node_.scheme() == Endpoint::Scheme::cluster; }

    /// `with_endpoint` also asks a cluster which of the master's addresses it prefers.
    void send(OutBuffer& out, const HostPort& seed, bool with_login, bool with_endpoint) {
        master_ = {};
        master_.seed = name_of(seed);
        addresses_ = {seed, {}, {}};
        has_answers_ = false;
        const auto& [user, password] = login_.current();
        is_auth_due_ = with_login && !password.empty();
        if (is_auth_due_ && user.empty()) {
            out.append_command({"AUTH", password});
        } else if (is_auth_due_) {
            out.append_command({"AUTH", user, password});
        }
        has_master_ = false;
        questions_due_ = is_cluster() && !with_endpoint ? 1 : 2;
        if (is_cluster()) {
            out.append_command({"CLUSTER", "NODES"});
            if (with_endpoint) out.append_command({"CLUSTER", "SLOTS"});
            return;
        }
        out.append_command({"SENTINEL", "GET-MASTER-ADDR-BY-NAME", node_.master_name()});
        out.append_command({"SENTINEL", "MASTER", node_.master_name()});
    }

    [[nodiscard]] Outcome take(const redisReply& reply) {
        if (unanswered() == 0) return fail(unexpected_reply);
        has_answers_ = true;
        const bool is_error = reply.type == REDIS_REPLY_ERROR;
        if (std::exchange(is_auth_due_, false)) {
            is_login_refused_ = is_login_refused_ || is_error;
            return is_error ? fail_with(reply) : Outcome::in_progress;
        }
        --questions_due_;
        if (!has_master_) {
            has_master_ = true;
            const Outcome outcome = is_cluster() ? take_cluster_nodes(reply) : take_address(reply);
            if (outcome == Outcome::failed) {
                has_master_ = false;
                return outcome;
            }
        } else if (is_cluster()) {
            take_slots(reply);
        } else {
            take_details(reply);
        }
        if (questions_due_ > 0) return Outcome::in_progress;
        finish();
        return Outcome::answered;
    }

    [[nodiscard]] bool has_answers() const noexcept { return has_answers_; }
    [[nodiscard]] std::size_t unanswered() const noexcept { return questions_due_ + (is_auth_due_ ? 1 : 0); }
    /// Call if the connection fails. If only the reply to CLUSTER SLOTS is missing, completes the answer
    /// without it and returns true. That reply exceeds our size limit if a cluster has very many slot ranges.
    [[nodiscard]] bool forgo_endpoint() {
        if (!is_cluster() || !has_master_ || questions_due_ == 0) return false;
        is_endpoint_refused_ = true;
        finish();
        return true;
    }
    /// Returns true if a member has refused CLUSTER SLOTS since the last call.
    [[nodiscard]] bool take_is_endpoint_refused() noexcept {
        return std::exchange(is_endpoint_refused_, false);
    }
    [[nodiscard]] const Master& master() const noexcept { return master_; }
    [[nodiscard]] Fault fault() const noexcept { return fault_.view(); }
    /// Returns true if a seed has refused the login since the last call.
    [[nodiscard]] bool take_is_login_refused() noexcept { return std::exchange(is_login_refused_, false); }

   private:
    static constexpr std::string_view no_address = "it sent a reply that is not an address";

    [[nodiscard]] Outcome fail(std::string_view text, Cause cause = Cause::other) {
        fault_.set({Vote::refused, text.empty() ? empty_error : text, cause});
        return Outcome::failed;
    }
    /// An error may echo our arguments (R31).
    [[nodiscard]] Outcome fail_with(const redisReply& error) {
        return fail(login_.explained(hiredis::text_of(error)));
    }

    [[nodiscard]] bool take_server(std::string_view host, std::string_view digits) {
        std::uint64_t port = 0;
        const auto server = read_number(digits, port) ? checked_address(host, port) : std::nullopt;
        if (server) master_.server = *server;
        return server.has_value();
    }

    void finish() {
        questions_due_ = 0;
        add_once(master_.run_ids, master_.run_id);
        if (is_cluster()) return addresses_.add_to(master_, node_.uses_tls());
        master_.add({.server = master_.server, .seed = master_.seed});
    }

    [[nodiscard]] Outcome take_cluster_nodes(const redisReply& reply) {
        const std::string_view nodes = hiredis::text_of(reply);
        if (reply.type == REDIS_REPLY_ERROR) {
            if (nodes.starts_with("NOPERM") || !is_about_rights(nodes)) return fail_with(reply);
            return fail(joined({login_.scrubbed(nodes), no_cluster}));
        }
        const auto master = master_of(slot_of(node_.tag()), nodes);
        if (!master) return fail("it knows no master of that slot");
        if (!take_server(master->ip, master->port)) return fail(no_address);
        if (checked_address(master->hostname, 1)) master_.hostname = master->hostname;
        addresses_ = {addresses_.seed, master_.server, master_.hostname, master->is("myself")};
        if (master->ip.empty() && master_.hostname.empty() && !addresses_.is_seed) return fail(no_address);
        if (master->ip.empty())
            master_.server.host = addresses_.is_seed ? addresses_.seed.host : master_.hostname;
        master_.epoch = master->epoch;
        master_.run_id = master->id;
        master_.members = members_of(nodes);
        return Outcome::in_progress;
    }

    void take_slots(const redisReply& reply) {
        if (reply.type == REDIS_REPLY_ERROR && is_about_rights(hiredis::text_of(reply)))
            is_endpoint_refused_ = true;
        addresses_.preferred = preferred_endpoint(reply, slot_of(node_.tag()), master_.run_id);
    }

    [[nodiscard]] Outcome take_address(const redisReply& reply) {
        if (reply.type == REDIS_REPLY_ERROR) return fail_with(reply);
        if (reply.type == REDIS_REPLY_NIL)
            return fail("it knows no master of that name", Cause::unknown_master);
        const bool is_read =
            reply.type == REDIS_REPLY_ARRAY && reply.elements == 2 &&
            !hiredis::text_of(*reply.element[0]).empty() &&
            take_server(hiredis::text_of(*reply.element[0]), hiredis::text_of(*reply.element[1]));
        return is_read ? Outcome::in_progress : fail(no_address);
    }

    /// Reads the reply to SENTINEL MASTER, which alternates names and values. During a failover it may still
    /// describe the old master; then `since` stays zero, but the epoch is already the new one.
    void take_details(const redisReply& reply) {
        if (reply.type != REDIS_REPLY_ARRAY) return;
        HostPort server;
        std::string_view role;
        std::string_view run_id;
        std::uint64_t since = 0;
        for (std::size_t i = 0; i + 1 < reply.elements; i += 2) {
            const std::string_view name = hiredis::text_of(*reply.element[i]);
            const std::string_view value = hiredis::text_of(*reply.element[i + 1]);
            std::uint64_t number = 0;
            constexpr std::uint64_t most = std::uint64_t{1} << 53U;
            const bool is_number = read_number(value, number) && number <= most;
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
    const KnownCredentials& login_;
    std::size_t questions_due_ = 0;
    bool is_auth_due_ = false;
    bool has_answers_ = false;
    bool is_login_refused_ = false;
    bool is_endpoint_refused_ = false;
    bool has_master_ = false;  ///< the first reply has named a master
    Master master_;
    MemberAddresses addresses_;
    StoredFault fault_;
};

}}}  // namespace redlock::detail
