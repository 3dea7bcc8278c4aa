// SPDX-License-Identifier: Apache-2.0
// A test node without its sockets: bytes in, bytes out. It adds connections and the login to ModelRedis.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/clock.hpp"
#include "redlock/core/claim.hpp"
#include "redlock/testing/model_redis.hpp"
#include "redlock/testing/resp.hpp"
#include "redlock/text/printable.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Not thread-safe. Every function takes effect at the time of the last set_time().
class ModelServer {
   public:
    struct Session {
        std::string input{};   ///< the start of an incomplete request
        std::string output{};  ///< replies that the owner has yet to take
        std::string channel{};
        bool is_closed = false;  ///< the owner should disconnect it
    };

    /// `name` tells the server from all others. It has been up for longer than any restart_quarantine.
    ModelServer(std::string name, std::int64_t wall_us)
        : name_{std::move(name)}, now_us_{wall_us}, started_us_{wall_us - 400 * day_us} {}

    void set_time(std::int64_t wall_us) {
        now_us_ = wall_us;
        store().set_time(wall_us);
    }

    // ---- connections -------------------------------------------------------------------------------

    /// Returns the client's id.
    [[nodiscard]] std::uint32_t connect() { return sessions_.emplace(next_id_++, Session{}).first->first; }
    [[nodiscard]] Session& session(std::uint32_t id) { return sessions_.at(id); }
    void disconnect(std::uint32_t id) {
        redis_.channels().unsubscribe(id);
        sessions_.erase(id);
    }

    /// Runs all requests that `bytes` completes.
    void receive(std::uint32_t id, std::string_view bytes) {
        Session& client = session(id);
        std::string_view input = client.input.append(bytes);
        while (!client.is_closed && take_request(input, words_)) {
            client.output += answer(id, words_);
            deliver_notices();
        }
        if (!input.empty() && (input.front() != '*' || input.size() > longest_request)) {
            client.output += resp_of(ModelReply::unsupported("inline, broken or huge requests"));
            client.is_closed = true;
        }
        client.input.erase(0, client.input.size() - input.size());
    }

    // ---- faults ------------------------------------------------------------------------------------

    /// Acts as a new process with the same keys.
    void restart() noexcept {
        ++run_;
        started_us_ = now_us_;
        redis_.forget_scripts();
    }
    void forget() { store().forget_all(); }
    void set_refuses_writes(bool refuses) noexcept { refuses_writes_ = refuses; }

    // ---- acting as another client ------------------------------------------------------------------

    /// Returns the token that holds the resource, if one does.
    [[nodiscard]] std::optional<std::string> holder(std::string_view resource) {
        const ModelStore::Entry* entry = store().find(resource);
        return entry != nullptr ? std::optional{entry->value} : std::nullopt;
    }

    /// Sets the resource's key, and returns the fencing token that a client would get from this node.
    [[nodiscard]] std::int64_t take(std::string_view resource, std::string_view token,
                                    std::chrono::milliseconds ttl) {
        store().put(resource, token,
                    store().now_ms() + std::min<std::int64_t>(ttl.count(), ModelStore::largest_counter));
        return std::max(store().counter_at(fence_key(resource)).value_or(0) + 1, LeaseClock::wall_us());
    }

    void raise_counter(std::string_view resource, std::int64_t fence) {
        const std::string key = fence_key(resource);
        if (store().counter_at(key) >= fence) return;
        store().put_counter(key, std::to_string(fence), store().now_ms() + day_us / 1000);
    }

    void release(std::string_view resource) {
        if (store().erase(resource) != 0)
            redis_.channels().notify_next(store(), queue_key(resource), resource);
        deliver_notices();
    }

   private:
    using Words = ModelRedis::Words;

    static constexpr std::int64_t day_us = 86'400'000'000;
    static constexpr std::size_t longest_request = std::size_t{16} << 20U;

    [[nodiscard]] ModelStore& store() noexcept { return redis_.store(); }

    [[nodiscard]] static std::string in_capitals(std::string_view word) {
        std::string capitals{word};
        for (char& c : capitals) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
        return capitals;
    }

    [[nodiscard]] std::string answer(std::uint32_t id, std::vector<std::string_view>& words) {
        const std::string name = in_capitals(words[0]);
        words[0] = name;
        for (std::size_t i = 3; name == "SET" && i < words.size(); ++i) {
            for (const std::string_view option : {"NX", "PX"}) {
                if (in_capitals(words[i]) == option) words[i] = option;
            }
        }
        if (name == "PEXPIRE" && !ModelStore::is_digits(words.back())) {
            return resp_of(ModelReply::unsupported("PEXPIRE without a number of milliseconds"));
        }
        const std::string_view second = words.size() > 1 ? words[1] : "";
        if (name == "PING") return "+PONG\r\n";
        if (name == "AUTH") return "+OK\r\n";
        if (name == "INFO") return resp_of_bulk(info());
        if (name == "CLIENT") return client_command(id, in_capitals(second), words);
        if (name == "SUBSCRIBE" && words.size() == 2) return subscribe(id, second);
        if (name == "CONFIG" && words.back() == "appendfsync") return resp_of_list({"appendfsync", "always"});
        if (name == "EVAL" && second == "return 1") return resp_of_number(1);  // the login's probe
        for (const std::string_view known :
             {"EVALSHA", "EVAL", "SCRIPT", "SET", "GET", "EXISTS", "DEL", "PTTL", "PEXPIRE", "TIME"}) {
            if (name != known) continue;
            const std::string_view refusal = refuses_writes_ ? "MISCONF Errors writing to the AOF file" : "";
            return resp_of(redis_.execute(words, now_us_, refusal));
        }
        return resp_of(ModelReply::unsupported("the command " + printable(name.substr(0, 64))));
    }

    /// Returns all sections, whichever the client asked for.
    [[nodiscard]] std::string info() const {
        const std::int64_t uptime = std::max<std::int64_t>(0, now_us_ / 1'000'000 - started_us_ / 1'000'000);
        return joined({"redis_version:7.2.0\r\nredis_mode:standalone\r\nrun_id:", name_, "-", run_,
                       "\r\nuptime_in_seconds:", uptime,
                       "\r\nrole:master\r\nconnected_slaves:0\r\nmaxmemory:0\r\naof_enabled:1\r\n"});
    }

    [[nodiscard]] std::string client_command(std::uint32_t id, std::string_view what, Words words) {
        if (what == "ID") return resp_of_number(id);
        if (what == "SETNAME") return "+OK\r\n";
        if (what != "KILL" || words.size() != 4 || in_capitals(words[2]) != "ID") {
            return resp_of(ModelReply::unsupported("this form of CLIENT"));
        }
        const auto victim = sessions_.find(static_cast<std::uint32_t>(ModelStore::number(words[3])));
        if (victim == sessions_.end()) return resp_of_number(0);
        victim->second.is_closed = true;
        return resp_of_number(1);
    }

    [[nodiscard]] std::string subscribe(std::uint32_t id, std::string_view channel) {
        std::string& subscribed = session(id).channel;
        if (subscribed.empty()) redis_.channels().subscribe(id, subscribed = channel);
        if (subscribed != channel) return resp_of(ModelReply::unsupported("a second channel"));
        return joined({"*3\r\n", resp_of_bulk("subscribe"), resp_of_bulk(channel), resp_of_number(1)});
    }

    void deliver_notices() {
        for (const ModelChannels::Notice& notice : redis_.channels().take_notices()) {
            Session& subscriber = session(notice.subscriber);
            subscriber.output += resp_of_list({"message", subscriber.channel, notice.payload});
        }
    }

    const std::string name_;
    ModelRedis redis_;
    std::map<std::uint32_t, Session> sessions_;
    std::vector<std::string_view> words_;
    std::int64_t now_us_;
    std::int64_t started_us_;
    std::uint32_t next_id_ = 1;
    std::uint32_t run_ = 0;
    bool refuses_writes_ = false;
};

}}}  // namespace redlock::detail
