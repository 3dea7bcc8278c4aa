// SPDX-License-Identifier: Apache-2.0
// The commands that ask one sentinel for the master, and the parsing of its replies.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "redlock/endpoint.hpp"
#include "redlock/hiredis/stream.hpp"
#include "redlock/hiredis/system.hpp"
#include "redlock/hiredis/wire.hpp"
#include "redlock/text/printable.hpp"
#include "redlock/text/scrub.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

/// One sentinel's description of the master.
struct Master {
    HostPort server;
    std::int64_t epoch = -1;             ///< grows with each failover; -1 if unknown
    std::chrono::milliseconds since{0};  ///< minimum time as master, by the sentinel's clock
    std::string run_id{};                ///< empty if unknown
    std::string sentinel;                ///< who gave this answer

    /// Returns true if `other` is a different server, or the same one after a failover. Two sentinels may
    /// know one server process by different names.
    [[nodiscard]] bool is_replaced_by(const Master& other) const noexcept {
        const bool has_epochs = epoch >= 0 && other.epoch >= 0;
        if (has_epochs && epoch != other.epoch) return true;
        return server != other.server && (!has_epochs || run_id.empty() || run_id != other.run_id);
    }
};

/// One exchange with one sentinel, on an open connection.
class SentinelQuestion {
   public:
    enum class Outcome : std::uint8_t { in_progress, answered, failed };

    explicit SentinelQuestion(const Endpoint& node) : node_{node} {}

    void send(OutBuffer& out, bool with_login) {
        master_ = {};
        has_answers_ = false;
        const std::string& password = node_.sentinel_password();
        unanswered_ = 3;
        if (with_login && !node_.sentinel_user().empty()) {
            out.append_command({"AUTH", node_.sentinel_user(), password});
        } else if (with_login && !password.empty()) {
            out.append_command({"AUTH", password});
        } else {
            unanswered_ = 2;
        }
        out.append_command({"SENTINEL", "GET-MASTER-ADDR-BY-NAME", node_.master_name()});
        out.append_command({"SENTINEL", "MASTER", node_.master_name()});
    }

    [[nodiscard]] Outcome take(const redisReply& reply) {
        if (is_over()) return fail(unexpected_reply);
        has_answers_ = true;
        const auto step = static_cast<Step>(--unanswered_);
        const bool is_error = reply.type == REDIS_REPLY_ERROR;
        if (is_error && step != Step::details) return fail(without_secrets(text_of(reply)));
        if (step == Step::address && reply.type == REDIS_REPLY_NIL) return fail(unknown);
        if (step == Step::address && !take_address(reply))
            return fail("it sent a reply that is not an address");
        if (step == Step::details && !is_error) take_details(reply);
        return is_over() ? Outcome::answered : Outcome::in_progress;
    }

    [[nodiscard]] bool is_over() const noexcept { return unanswered_ == 0; }
    [[nodiscard]] bool has_answers() const noexcept { return has_answers_; }
    /// Returns how many replies are still to come.
    [[nodiscard]] std::size_t unanswered() const noexcept { return unanswered_; }
    [[nodiscard]] const Master& master() const noexcept { return master_; }
    [[nodiscard]] const std::string& text() const noexcept { return text_; }

    /// Removes the credentials from a sentinel's error text, which may echo our arguments (R31).
    [[nodiscard]] std::string without_secrets(std::string_view text) const {
        const std::array<std::string_view, 2> secrets{node_.sentinel_password(), node_.sentinel_user()};
        std::string shown = detail::scrubbed(text, secrets);
        if (shown.empty()) shown = empty_error;
        return shown;
    }

    static constexpr std::string_view unknown = "it knows no master of that name";

   private:
    /// Each value is the number of replies that come after this one.
    enum class Step : std::uint8_t { details, address, auth };

    [[nodiscard]] Outcome fail(std::string_view text) {
        text_ = text;
        return Outcome::failed;
    }

    [[nodiscard]] bool take_address(const redisReply& reply) {
        if (reply.type != REDIS_REPLY_ARRAY || reply.elements != 2) return false;
        const std::string_view host = text_of(*reply.element[0]);
        std::uint64_t port = 0;
        if (!detail::read_number(text_of(*reply.element[1]), port) || port == 0 || port > 65535) return false;
        constexpr std::size_t longest = 255;
        if (host.empty() || host.size() > longest) return false;
        for (const char character : host) {
            if (character <= ' ' || character > '~') return false;
        }
        master_.server = {std::string{host}, static_cast<std::uint16_t>(port)};
        return true;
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
    std::size_t unanswered_ = 0;
    bool has_answers_ = false;
    Master master_;
    std::string text_;
};

}}}  // namespace redlock::hiredis
