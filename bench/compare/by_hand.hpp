// SPDX-License-Identifier: Apache-2.0
// The lock that people write by hand: SET NX PX and a release script, on one hiredis connection.
#pragma once

#include <hiredis/hiredis.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <memory>
#include <random>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

namespace redlock::bench {

class ByHand {
   public:
    using Pause = std::chrono::duration<double, std::milli>;

    struct Held {
        std::string resource;
        std::string token;
    };

    /// `pause` lies between two attempts.
    explicit ByHand(const std::string& uri, Pause pause = Pause{1})
        : context_{connect(uri), redisFree}, pause_{pause} {
        if (!context_ || context_->err != 0) throw std::runtime_error{"cannot connect"};
        append(
            "SCRIPT", "LOAD",
            "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0");
        release_sha_ = reply()->str;
    }

    Held lock(const std::string& resource) {
        for (;; std::this_thread::sleep_for(pause_)) {
            Held held = begin_lock(resource);
            if (end_lock()) return held;
        }
    }

    void unlock(const Held& held) {
        begin_unlock(held);
        end_unlock();
    }

    // For a pipeline: each begin_…() queues a request, and each end_…() waits for the oldest reply.

    Held begin_lock(std::string resource) {
        Held held{std::move(resource), std::to_string(random_()) + std::to_string(random_())};
        append("SET", held.resource, held.token, "NX", "PX", "10000");
        return held;
    }

    [[nodiscard]] bool end_lock() {
        const int type = reply()->type;
        if (type != REDIS_REPLY_STATUS && type != REDIS_REPLY_NIL) throw std::runtime_error{"not locked"};
        return type == REDIS_REPLY_STATUS;
    }

    void begin_unlock(const Held& held) { append("EVALSHA", release_sha_, "1", held.resource, held.token); }

    void end_unlock() {
        if (reply()->integer != 1) throw std::runtime_error{"not unlocked"};
    }

    /// Writes the queued requests now.
    void flush() {
        for (int is_done = 0; is_done == 0;) {
            if (redisBufferWrite(context_.get(), &is_done) != REDIS_OK)
                throw std::runtime_error{context_->errstr};
        }
    }

   private:
    using Reply = std::unique_ptr<redisReply, decltype(&freeReplyObject)>;

    static redisContext* connect(const std::string& uri) {
        const std::size_t host = uri.find("://") + 3;
        const std::size_t port = uri.find(':', host);
        return redisConnect(uri.substr(host, port - host).c_str(), std::stoi(uri.substr(port + 1)));
    }

    /// Uses redisAppendCommandArgv(), which is faster than a format string.
    template <class... Words>
    void append(const Words&... words) {
        std::array texts{std::string_view{words}.data()...};
        const std::array sizes{std::string_view{words}.size()...};
        redisAppendCommandArgv(context_.get(), sizeof...(words), texts.data(), sizes.data());
    }

    Reply reply() {
        void* raw = nullptr;
        if (redisGetReply(context_.get(), &raw) != REDIS_OK) throw std::runtime_error{context_->errstr};
        return {static_cast<redisReply*>(raw), freeReplyObject};
    }

    std::unique_ptr<redisContext, decltype(&redisFree)> context_;
    Pause pause_;
    std::string release_sha_;
    std::mt19937_64 random_{std::random_device{}()};
};

}  // namespace redlock::bench
