// SPDX-License-Identifier: Apache-2.0
// The classic Redlock on one node: SET NX PX, and scripts that compare the token first.
#pragma once

#include <hiredis/hiredis.h>

#include <memory>
#include <span>
#include <stdexcept>
#include <string>

#include "counted_server.hpp"

namespace redlock::bench {

using Names = std::span<const std::string>;

// Each function sends a request for all names in a single write, and checks the replies.
class Classic {
   public:
    explicit Classic(CountedServer& server)
        : context_{redisConnectUnix(server.socket_path().c_str())},
          release_{"EVALSHA " + server.load_script(if_held("'DEL', KEYS[1]")) + " 1"},
          renew_{"EVALSHA " + server.load_script(if_held("'PEXPIRE', KEYS[1], ARGV[2]")) + " 1"} {
        if (!context_ || context_->err != 0) throw std::runtime_error{"cannot connect to the server"};
    }

    void lock(Names names) { exchange("SET", names, "NX PX 90000", REDIS_REPLY_STATUS); }
    void renew(Names names) { exchange(renew_, names, "90000", REDIS_REPLY_INTEGER); }
    void unlock(Names names) { exchange(release_, names, "", REDIS_REPLY_INTEGER); }
    // The algorithm sends a release after a failed attempt too.
    void be_denied(Names names) {
        exchange("SET", names, "NX PX 90000", REDIS_REPLY_NIL);
        exchange(release_, names, "", REDIS_REPLY_INTEGER, 0);
    }

   private:
    static std::string if_held(const std::string& call) {
        return "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call(" + call + ") end return 0";
    }

    void exchange(const std::string& command, Names names, const std::string& rest, int expected_type,
                  int expected_number = 1) {
        const std::string format = command + " %s %s " + rest;
        for (const std::string& name : names) {
            const std::string token = std::string(40 - name.size(), 'f') + name;
            redisAppendCommand(context_.get(), format.c_str(), name.c_str(), token.c_str());
        }
        for (const std::string& name : names) {
            void* raw = nullptr;
            if (redisGetReply(context_.get(), &raw) != REDIS_OK) throw std::runtime_error{context_->errstr};
            const std::unique_ptr<redisReply, void (*)(void*)> reply{static_cast<redisReply*>(raw),
                                                                     freeReplyObject};
            if (reply->type != expected_type ||
                (reply->type == REDIS_REPLY_INTEGER && reply->integer != expected_number))
                throw std::runtime_error{"the classic Redlock got an unexpected reply for " + name};
        }
    }

    std::unique_ptr<redisContext, test::CloseContext> context_;
    std::string release_;
    std::string renew_;
};

}  // namespace redlock::bench
