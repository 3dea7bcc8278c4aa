// SPDX-License-Identifier: Apache-2.0
// What one sentinel is asked, and what it says.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/core/command.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/hiredis/out_buffer.hpp"
#include "redlock/hiredis/replies.hpp"
#include "redlock/hiredis/system.hpp"
#include "redlock/text/printable.hpp"
#include "redlock/text/scrub.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

/// What a sentinel says of the master.
struct Master {
    Place place;
    std::int64_t epoch = -1;             ///< grows with each failover; -1: not told
    std::chrono::milliseconds since{0};  ///< for so long at least it has been the master, by its own clock
    std::string run_id{};                ///< of the server process there; empty: not told
    std::string sentinel;                ///< that says so

    /// Whether `other` is another master, or the same after a failover or two. One server process may be
    /// known to two sentinels by two names.
    [[nodiscard]] bool is_replaced_by(const Master& other) const noexcept {
        const bool has_epochs = epoch >= 0 && other.epoch >= 0;
        if (has_epochs && epoch != other.epoch) return true;
        return place != other.place && (!has_epochs || run_id.empty() || run_id != other.run_id);
    }
};

/// The question and the answer that one sentinel is asked, on a connection that is ready.
class SentinelQuestion {
   public:
    enum class Outcome : std::uint8_t { going_on, answered, failed };

    explicit SentinelQuestion(const Endpoint& node) : node_{node} {}

    void say(OutBuffer& out, bool with_login) {
        steps_.clear();
        answered_ = 0;
        master_ = {};
        const std::string& password = node_.sentinel_password();
        if (with_login && !node_.sentinel_user().empty()) {
            say(out, Step::auth, {"AUTH", node_.sentinel_user(), password});
        } else if (with_login && !password.empty()) {
            say(out, Step::auth, {"AUTH", password});
        }
        say(out, Step::address, {"SENTINEL", "GET-MASTER-ADDR-BY-NAME", node_.master_name()});
        say(out, Step::details, {"SENTINEL", "MASTER", node_.master_name()});
    }

    [[nodiscard]] Outcome take(const redisReply& reply) {
        if (is_over()) return fail("it sent a reply that nobody asked for");
        const Step step = steps_[answered_++];
        const bool is_error = reply.type == REDIS_REPLY_ERROR;
        if (is_error && step != Step::details) return fail(without_secrets(text_of(reply)));
        if (step == Step::address && reply.type == REDIS_REPLY_NIL) return fail(unknown);
        if (step == Step::address && !take_address(reply)) return fail("it sent a reply that is no address");
        if (step == Step::details && !is_error) take_details(reply);
        return is_over() ? Outcome::answered : Outcome::going_on;
    }

    [[nodiscard]] bool is_over() const noexcept { return answered_ == steps_.size(); }
    [[nodiscard]] bool has_answers() const noexcept { return answered_ > 0; }
    /// How many replies are still to come.
    [[nodiscard]] std::size_t unanswered() const noexcept { return steps_.size() - answered_; }
    [[nodiscard]] const Master& master() const noexcept { return master_; }
    [[nodiscard]] const std::string& text() const noexcept { return text_; }

    /// The error text of a sentinel, which may repeat our arguments (R31).
    [[nodiscard]] std::string without_secrets(std::string_view text) const {
        const std::array<std::string_view, 2> secrets{node_.sentinel_password(), node_.sentinel_user()};
        std::string shown = detail::scrubbed(text, secrets);
        return shown.empty() ? "an error without a text" : shown;
    }

    static constexpr std::string_view unknown = "it knows no master of that name";

   private:
    enum class Step : std::uint8_t { auth, address, details };

    void say(OutBuffer& out, Step step, std::initializer_list<std::string_view> text) {
        detail::RequestWriter writer{text.size()};
        for (const std::string_view word : text) writer.arg(word);
        out.append(std::move(writer).take());
        steps_.push_back(step);
    }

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
        for (const char letter : host) {
            if (letter <= ' ' || letter > '~') return false;
        }
        master_.place = {std::string{host}, static_cast<std::uint16_t>(port)};
        return true;
    }

    /// Names and values in turn. In a failover they may still be those of the master before: then it has not
    /// been the master for any time, but the epoch is that of the failover.
    void take_details(const redisReply& reply) {
        if (reply.type != REDIS_REPLY_ARRAY) return;
        Place place;
        std::string_view role;
        std::string_view run_id;
        std::uint64_t since = 0;
        for (std::size_t i = 0; i + 1 < reply.elements; i += 2) {
            const std::string_view name = text_of(*reply.element[i]);
            const std::string_view value = text_of(*reply.element[i + 1]);
            std::uint64_t number = 0;
            constexpr std::uint64_t most = std::uint64_t{1} << 53U;
            const bool is_number = detail::read_number(value, number) && number <= most;
            if (name == "ip") place.host = value;
            if (name == "runid") run_id = value;
            if (name == "role-reported") role = value;
            if (name == "port" && is_number) place.port = static_cast<std::uint16_t>(number);
            if (name == "role-reported-time" && is_number) since = number;
            if (name == "config-epoch" && is_number) master_.epoch = static_cast<std::int64_t>(number);
        }
        if (place == master_.place) master_.run_id = run_id;
        if (place != master_.place || role != "master") return;
        master_.since = std::chrono::milliseconds{static_cast<std::int64_t>(since)};
    }

    const Endpoint& node_;
    std::vector<Step> steps_;
    std::size_t answered_ = 0;  ///< of them
    Master master_;
    std::string text_;
};

}}}  // namespace redlock::hiredis
