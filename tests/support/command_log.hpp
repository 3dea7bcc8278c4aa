// SPDX-License-Identifier: Apache-2.0
// Counts a server's commands by their first words. INFO commandstats knows subcommands only from Redis 7 on.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "support/redis_server.hpp"

namespace redlock::test {

// Starts when it is made. The server must outlive it, and must not restart.
class CommandLog {
   public:
    explicit CommandLog(RedisServer& server) : server_{server} {
        server.query({"CONFIG", "SET", "slowlog-max-len", all});
        server.query({"CONFIG", "SET", "slowlog-log-slower-than", "0"});
        server.query({"SLOWLOG", "RESET"});
    }

    [[nodiscard]] std::size_t count(const std::vector<std::string>& beginning) const {
        const auto begins_so = [&](const Reply& entry) {
            const std::vector<Reply>& words = entry.elements.at(3).elements;
            return std::ranges::mismatch(beginning, words, {}, {}, &Reply::text).in1 == beginning.end();
        };
        const Reply entries = server_.query({"SLOWLOG", "GET", all});
        return static_cast<std::size_t>(std::ranges::count_if(entries.elements, begins_so));
    }

   private:
    static constexpr const char* all = "1000000";

    RedisServer& server_;
};

}  // namespace redlock::test
