// SPDX-License-Identifier: Apache-2.0
// Fenced commands that nearly fill Lua's stack. Some servers panic if the reply no longer fits.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include <redlock/hiredis/fenced.hpp>

#include "support/redis_server.hpp"

namespace redlock::test {
namespace {

struct LongCommand {
    std::size_t levels = 0;          // of arrays in its reply
    std::vector<std::string> head;   // its first words
    std::vector<std::string> piece;  // repeated after those
    bool is_read = false;
};

class FencedLength : public ::testing::Test {
   protected:
    // Sends the command at each length that it can have, from one that is harmless up to Lua's limit.
    void try_lengths(const LongCommand& command, bool is_bulk = false) {
        const std::size_t harmless = 7'995 - 2 * command.levels;
        const std::size_t step = command.piece.size();
        for (std::vector<std::string> words = command.head; words.size() + step <= 7'997;) {
            words.insert(words.end(), command.piece.begin(), command.piece.end());
            if (words.size() + 2 * step > harmless)
                try_one(words, command.is_read, is_bulk || words.size() <= harmless);
            if (HasFatalFailure()) return;
        }
    }

    void try_one(const std::vector<std::string>& words, bool is_read, bool is_harmless) {
        SCOPED_TRACE(words.front() + " with " + std::to_string(words.size()) + " words");
        node_.query({"DEL", "fence"});
        const auto reply = is_read ? hiredis::fenced_read(*connection_, "fence", 7, words)
                                   : hiredis::fenced(*connection_, "fence", 7, words);
        ASSERT_EQ(connection_->err, 0) << "the server has crashed";
        if (is_harmless || !may_panic()) {
            EXPECT_TRUE(reply) << reply.error().message();
            return;
        }
        ASSERT_FALSE(reply);
        EXPECT_EQ(reply.error().code(), errc::invalid_argument) << reply.error().message();
        EXPECT_FALSE(node_.get("fence")) << "a refusal must change nothing";
    }

    // Distributions have copied the panic into older versions of Redis 5 and 6.0.
    bool may_panic() {
        const std::string version = node_.info("server", "redis_version");
        if (version.starts_with("6.0.")) return std::stoi(version.substr(4)) < 17;
        return version.starts_with("5.") || version == "6.2.6";
    }

    RedisServer node_;
    std::unique_ptr<redisContext, CloseContext> connection_{redisConnectUnix(node_.socket_path().c_str())};
};

TEST_F(FencedLength, a_bulk_write_runs_at_every_length_on_every_server) {
    for (const char* name : {"RPUSH", "LPUSH", "RPUSHX", "LPUSHX"})
        try_lengths({0, {name, "list"}, {"a"}}, true);
    for (const char* name : {"SADD", "SREM", "HDEL", "ZREM", "DEL", "UNLINK"})
        try_lengths({0, {name, name}, {"a"}}, true);
    for (const char* name : {"HSET", "HMSET"}) try_lengths({0, {name, "hash"}, {"a", "b"}}, true);
    try_lengths({0, {"MSET"}, {"a", "b"}}, true);
}

TEST_F(FencedLength, another_command_runs_at_every_length_that_cannot_crash_the_server) {
    node_.query({"GEOADD", "places", "1", "2", "a"});
    node_.query({"SADD", "set", "a"});
    for (const LongCommand& command : std::vector<LongCommand>{
             {0, {"ZADD", "ranks"}, {"1", "a"}},
             {0, {"ZADD", "ranks", "NX"}, {"1", "a"}},
             {0, {"pfadd", "visitors"}, {"a"}},
             {0, {"XADD", "events", "*"}, {"a", "b"}},
             {0, {"MSETNX"}, {"a", "b"}},
             {0, {"SUNIONSTORE", "union"}, {"set"}},
             {0, {"EXISTS"}, {"a"}, true},
             {1, {"BITFIELD", "bits"}, {"GET", "u8", "0"}},
             {1, {"MGET"}, {"a"}},
             {1, {"MGET"}, {"a"}, true},
             {1, {"HMGET", "hash"}, {"a"}, true},
             {1, {"SUNION"}, {"set"}, true},
             {2, {"GEOPOS", "places"}, {"a"}, true},
         }) {
        ASSERT_NO_FATAL_FAILURE(try_lengths(command));
    }
}

// The replies of streams have the most levels. SCAN stands for a command that the library does not know.
TEST_F(FencedLength, a_nested_reply_needs_more_room) {
    node_.query({"XADD", "events", "1-1", "a", "b"});
    node_.query({"XGROUP", "CREATE", "events", "group", "0"});
    node_.query({"XREADGROUP", "GROUP", "group", "worker", "STREAMS", "events", ">"});
    ASSERT_NO_FATAL_FAILURE(try_lengths({3, {"XCLAIM", "events", "group", "worker", "0", "1-1"}, {"2-2"}}));
    ASSERT_NO_FATAL_FAILURE(try_lengths({16, {"SCAN", "0"}, {"COUNT", "10"}, true}));
    if (node_.major_version() < 6) return;  // its scripts cannot run XREAD
    for (std::size_t size = 7'982; size <= 7'997; size += 2) {
        std::vector<std::string> words(size, "none");
        words[0] = "XREAD";
        words[1] = "STREAMS";
        words[2] = "events";
        std::fill(words.begin() + static_cast<std::ptrdiff_t>(size / 2 + 1), words.end(), "0");
        ASSERT_NO_FATAL_FAILURE(try_one(words, true, size <= 7'985));
    }
}

}  // namespace
}  // namespace redlock::test
