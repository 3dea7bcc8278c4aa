// SPDX-License-Identifier: Apache-2.0
// A small Redis client for the examples' own data.
#pragma once

#include <hiredis/hiredis.h>
#include <sys/time.h>

#include <memory>
#include <optional>
#include <stdexcept>
#include <string>

#include <redlock/endpoint.hpp>
#include <redlock/hiredis/api.hpp>

namespace example {

/// A blocking connection to the server that has the data. It need not be one of the nodes.
class Redis {
   public:
    explicit Redis(const redlock::Endpoint& at) {
        constexpr timeval patience{5, 0};
        context_.reset(at.scheme() == redlock::Endpoint::Scheme::unix_socket
                           ? redisConnectUnixWithTimeout(at.path().c_str(), patience)
                           : redisConnectWithTimeout(at.host().c_str(), at.port(), patience));
        if (!context_ || context_->err != 0) throw std::runtime_error{"no connection to " + at.display()};
        redisSetTimeout(context_.get(), patience);
        if (!at.user().empty()) run("AUTH %s %s", at.user(), at.password());
        if (at.user().empty() && !at.password().empty()) run("AUTH %s", at.password());
        if (at.db() != 0) run("SELECT %s", std::to_string(at.db()));
    }

    /// Runs a command with a std::string for each %s. Throws if it fails.
    template <class... Strings>
    redlock::hiredis::ReplyPtr run(const char* format, const Strings&... words) {
        redlock::hiredis::ReplyPtr reply{
            static_cast<redisReply*>(redisCommand(context_.get(), format, words.c_str()...))};
        if (!reply) throw std::runtime_error{context_->errstr};
        if (reply->type == REDIS_REPLY_ERROR) throw std::runtime_error{reply->str};
        return reply;
    }

    /// Returns the key's value, or nothing if there is no such key.
    std::optional<std::string> get(const std::string& key) {
        const auto reply = run("GET %s", key);
        if (reply->type == REDIS_REPLY_NIL) return std::nullopt;
        return std::string{reply->str, reply->len};
    }

   private:
    std::unique_ptr<redisContext, decltype(&redisFree)> context_{nullptr, &redisFree};
};

}  // namespace example
