// SPDX-License-Identifier: Apache-2.0
// A test node without its sockets: bytes in, bytes out. It adds connections and the login to ModelRedis.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/clock.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"
#include "redlock/detail/testing/model_redis.hpp"
#include "redlock/detail/testing/resp.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Not thread-safe. Every function takes effect at the time of the last set_time().
class ModelServer {
   public:
    struct Session {
        std::string input{};   ///< the start of an incomplete request
        std::string output{};  ///< replies that the owner has yet to take
        std::string channel{};
        bool is_closed = false;  ///< the owner should disconnect the client
    };

    /// `name` must be unique. The server is in no quarantine until it forgets.
    ModelServer(std::string name, std::int64_t wall_us)
        : name_{std::move(name)}, now_us_{wall_us}, started_us_{wall_us - 400 * day_us} {
        redis_.set_has_old_marks(true);
    }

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

    /// Keeps the keys and the run ID, so that no quarantine begins.
    void restart() noexcept { redis_.forget_scripts(); }
    void forget() {
        redis_.set_has_old_marks(false);
        store().forget_all();
    }
    void set_refuses_writes(bool refuses) noexcept { refuses_writes_ = refuses; }

    [[nodiscard]] std::chrono::steady_clock::time_point told_time_at() const noexcept {
        return told_time_at_;
    }

    // ---- acting as another client ------------------------------------------------------------------

    /// Returns the token of the resource's writer, or those of its readers.
    [[nodiscard]] std::vector<std::string> holders(std::string_view resource) {
        const ModelStore::Entry* entry = store().find(resource);
        if (entry == nullptr) return {};
        const auto reading = store().reading_at(resource);
        if (!reading || !reading->sole.empty()) return {reading ? reading->sole : entry->value};
        std::vector<std::string> readers;
        for (ModelStore::Member& reader : store().members_of(fence_key(resource, readers_suffix))) {
            if (reader.score >= store().now_ms()) readers.push_back(std::move(reader.name));
        }
        return readers;
    }

    /// Makes the token the resource's writer, and returns the fencing token that it would get from this node.
    [[nodiscard]] std::int64_t take(std::string_view resource, std::string_view token,
                                    std::chrono::milliseconds ttl) {
        static_cast<void>(end_holders(resource));
        store().put(resource, token, store().in_ms(joined({ttl.count()})));
        return next_fence(resource);
    }

    /// Like take(), but adds the token to the resource's readers.
    [[nodiscard]] std::int64_t read(std::string_view resource, std::string_view token,
                                    std::chrono::milliseconds ttl) {
        if (!store().reading_at(resource)) store().erase(resource);
        const std::int64_t fence = next_fence(resource);
        const std::string counter = fence_key(resource);
        const std::string set = fence_key(resource, readers_suffix);
        const std::string ttl_ms = joined({std::min<std::int64_t>(ttl.count(), ModelStore::largest_counter)});
        const std::string proposal = joined({fence});
        const std::array<std::string_view, 12> request{
            "EVAL", text_of(read_script), "3", resource, counter, set, token, "1",
            ttl_ms, "86400000",           "0", proposal};
        redis_.execute(request, now_us_);
        return fence;
    }

    void raise_counter(std::string_view resource, std::int64_t fence) {
        const std::string key = fence_key(resource);
        if (store().counter_at(key) >= fence) return;
        store().put_counter(key, std::to_string(fence), std::to_string(day_us / 1000), resource);
    }

    /// Notifies as a release would. A name such as "gpu/2" may be a permit, whose waiters queue for "gpu".
    void release(std::string_view resource) {
        const bool was_read = store().reading_at(resource).has_value();
        if (!end_holders(resource)) return;
        ModelChannels& channels = redis_.channels();
        channels.notify_next(store(), queue_key(resource), resource, false, was_read);
        const std::size_t slash = resource.rfind('/');
        if (slash != std::string_view::npos && ModelStore::is_digits(resource.substr(slash + 1)))
            channels.notify_next(store(), queue_key(resource.substr(0, slash)), resource);
        deliver_notices();
    }

   private:
    using Words = ModelRedis::Words;

    static constexpr std::int64_t day_us = 86'400'000'000;
    static constexpr std::size_t longest_request = std::size_t{16} << 20U;

    [[nodiscard]] ModelStore& store() noexcept { return redis_.store(); }

    /// Returns true if the resource was held.
    [[nodiscard]] bool end_holders(std::string_view resource) {
        if (store().reading_at(resource)) store().erase(fence_key(resource, readers_suffix));
        return store().erase(resource) != 0;
    }

    [[nodiscard]] std::int64_t next_fence(std::string_view resource) {
        return std::max(store().counter_at(fence_key(resource)).value_or(0) + 1, LeaseClock::wall_us());
    }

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
        if (!session(id).channel.empty() && name != "SUBSCRIBE")
            return resp_of(ModelReply::unsupported("commands on a subscribed connection"));
        const std::string second = words.size() > 1 ? in_capitals(words[1].substr(0, 16)) : "";
        const std::string_view refusal = refuses_writes_ ? "MISCONF Errors writing to the AOF file" : "";
        if (name == "PING" && words.size() <= 2) {
            if (refuses_writes_) return resp_of_error(refusal);
            return words.size() == 1 ? "+PONG\r\n" : resp_of_bulk(words[1]);
        }
        if (name == "AUTH" && (words.size() == 2 || words.size() == 3)) return "+OK\r\n";
        if (name == "INFO") return resp_of_bulk(info());
        if (name == "CLIENT") return client_command(id, second, words);
        if (name == "SUBSCRIBE" && words.size() == 2) return subscribe(id, words[1]);
        if (name == "CONFIG" && second == "GET" && words.size() == 3 && words[2] == "appendfsync")
            return resp_of_list({"appendfsync", "always"});
        if (name == "EVAL" && words.size() > 2 && words[1] == "return 1" && words[2] == "0")
            return resp_of_number(1);  // the login's probe
        if (name == "TIME") told_time_at_ = std::chrono::steady_clock::now();
        for (const std::string_view known :
             {"EVALSHA", "EVAL", "SCRIPT", "SET", "GET", "EXISTS", "DEL", "PTTL", "PEXPIRE", "TIME"}) {
            if (name == known) return resp_of(redis_.execute(words, now_us_, refusal));
        }
        return resp_of(ModelReply::unsupported("the command " + printable(name.substr(0, 64))));
    }

    /// Returns all sections, whichever the client asked for.
    [[nodiscard]] std::string info() const {
        const std::int64_t uptime = std::max<std::int64_t>(0, now_us_ / 1'000'000 - started_us_ / 1'000'000);
        return joined({"redis_version:7.2.0\r\nredis_mode:standalone\r\nrun_id:", name_,
                       "\r\nuptime_in_seconds:", uptime,
                       "\r\nconnected_slaves:0\r\nmaxmemory:0\r\naof_enabled:1\r\n", redis_.info()});
    }

    [[nodiscard]] std::string client_command(std::uint32_t id, std::string_view what, Words words) {
        const auto is_name = [](std::string_view word) {
            return std::ranges::all_of(word, [](char c) { return c > ' ' && c <= '~'; });
        };
        if (what == "ID" && words.size() == 2) return resp_of_number(id);
        if (what == "SETNAME" && words.size() == 3 && is_name(words[2])) return "+OK\r\n";
        const std::int64_t number =
            words.size() == 4 && ModelStore::is_time(words[3]) ? ModelStore::number(words[3]) : 0;
        if (what != "KILL" || number < 1 || number > UINT32_MAX || in_capitals(words[2]) != "ID") {
            return resp_of(ModelReply::unsupported("this form of CLIENT"));
        }
        const auto victim = sessions_.find(static_cast<std::uint32_t>(number));
        if (victim == sessions_.end() || victim->first == id) return resp_of_number(0);
        victim->second.is_closed = true;
        return resp_of_number(1);
    }

    [[nodiscard]] std::string subscribe(std::uint32_t id, std::string_view channel) {
        std::string& subscribed = session(id).channel;
        if (subscribed.empty()) {
            subscribed = channel;
            redis_.channels().subscribe(id, subscribed);
        }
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
    std::chrono::steady_clock::time_point told_time_at_{};
    std::uint32_t next_id_ = 1;
    bool refuses_writes_ = false;
};

}}}  // namespace redlock::detail
