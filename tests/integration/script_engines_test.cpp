// SPDX-License-Identifier: Apache-2.0
// The scripts on servers that run them side by side, or refuse undeclared keys. Redis plays those servers:
// some Lua before each script replaces the table `redis`.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "../../tools/command/reports/lua.hpp"
#include "integration/waiting_parts.hpp"
#include "redlock/detail/protocol/every_script.hpp"
#include "redlock/detail/protocol/vacancies.hpp"
#include "redlock/detail/testing/resp.hpp"
#include "support/managed_service.hpp"

namespace redlock::test {
namespace {

// A rival takes "b", with the fencing value 900, between the script's tests and its first SET.
constexpr const char* with_faster_rival = R"(
local real = redis
local function raced(call)
  return function(name, ...)
    if name == 'SET' and call('SET', 'b', 'rival', 'NX', 'PX', 50000) then call('SET', 'b#', 900) end
    return call(name, ...)
  end
end
local redis = setmetatable({call = raced(real.call), pcall = raced(real.pcall)}, {__index = real})
)";

class RacedScripts : public ::testing::Test {
   protected:
    // `words` are the number of keys, the keys and the arguments. "b" is resource number `place`.
    void expect_denial(const redlock::detail::Script& script, Request words, int place = 2) {
        SCOPED_TRACE(testing::PrintToString(words));
        server_.query({"FLUSHALL"});
        words.insert(words.begin(), {"EVAL", with_faster_rival + std::string{text_of(script)}});
        const Reply reply = server_.query(words);
        ASSERT_GE(reply.elements.size(), 3U) << reply;
        EXPECT_EQ(reply.elements[0].number(), 0);
        EXPECT_EQ(reply.elements[1].number(), place);
        EXPECT_EQ(server_.get("b"), "rival");
        EXPECT_EQ(server_.get("b#"), "900");
    }
    void expect_no_trace(const redlock::detail::Script& script, const Request& words, int place = 2) {
        expect_denial(script, words, place);
        EXPECT_THAT(server_.keys(), testing::ElementsAre("b", "b#")) << testing::PrintToString(words);
    }

    RedisServer server_;
};

TEST_F(RacedScripts, a_writer_that_loses_is_denied_and_leaves_nothing) {
    using redlock::detail::fenced_acquire_script;
    expect_no_trace(redlock::detail::acquire_script, {"3", "a", "b", "c", "us", "60000"});
    expect_no_trace(fenced_acquire_script, {"2", "b", "b#", "us", "60000", "60000", "5"}, 1);
    expect_no_trace(fenced_acquire_script, {"4", "a", "b", "a#", "b#", "us", "60000", "60000", "5", "5"});
}

TEST_F(RacedScripts, a_reader_that_loses_is_denied_and_leaves_nothing) {
    using redlock::detail::read_script;
    expect_no_trace(read_script, {"3", "b", "b#", "b*", "us", "1", "60000", "60000", "0", "5"}, 1);
    for (const char* modes : {"11", "10", "01"}) {
        expect_no_trace(read_script, {"4", "a", "b", "a*", "b*", "us", modes, "60000", "60000", "0"});
        expect_no_trace(read_script, {"6", "a", "b", "a#", "b#", "a*", "b*", "us", modes, "60000", "60000",
                                      "0", "5", "5"});
    }
}

TEST_F(RacedScripts, a_restore_takes_only_what_is_still_free) {
    expect_denial(redlock::detail::restore_script,
                  {"4", "a", "b", "a#", "b#", "us", "60000", "60000", "5", "5"});
    EXPECT_EQ(server_.get("a"), "us");
    for (const char* modes : {"10", "01"}) {
        expect_denial(redlock::detail::reader_extend_script, {"6", "a", "b", "a#", "b#", "a*", "b*", "us",
                                                              modes, "60000", "60000", "5", "5", "restore"});
        EXPECT_THAT(server_.get("a").value_or(""), testing::EndsWith("us"));
    }
}

// Follows a function refuse(), which gets each command with an undeclared key.
constexpr const char* with_declared_keys = R"(
local real, declared = redis, {}
for _, key in ipairs(KEYS) do declared[key] = true end
local function refusal(name, key) return key and name ~= 'PUBLISH' and not declared[key] and refuse(name) end
local redis = {sha1hex = real.sha1hex, error_reply = real.error_reply,
  pcall = function(...) return refusal(...) or real.pcall(...) end,
  call = function(...) return refusal(...) and error(refusal(...)) or real.call(...) end}
)";
constexpr const char* as_dragonfly = R"(
local function refuse() return {err = 'script tried accessing undeclared key'} end)";
constexpr const char* as_strict_kvrocks = R"(
local function refuse(name)
  if name ~= 'PTTL' and name ~= 'EXISTS' and name ~= 'ZRANGE' then error('not in the allowed keys') end
end)";

class UndeclaredKeys : public ::testing::TestWithParam<bool> {
   protected:
    RedisServer server_;
    ManagedService service_{
        server_,
        {.unknown_commands = {"EVALSHA", "SCRIPT"},
         .before_scripts = std::string{GetParam() ? as_dragonfly : as_strict_kvrocks} + with_declared_keys}};
};

TEST_P(UndeclaredKeys, waiters_poll_and_unlock_works) {
    Options options = patient();
    options.retry = {.base = 5ms, .cap = 5ms};
    Redlock holder{service_.uri(), options};
    Redlock rival{service_.uri(), options};
    const std::vector<std::vector<Resources>> pairs{
        {"a", "a"}, {shared("b"), "b"}, {"c", shared("c")}, {one_of("d", 1), one_of("d", 1)}};
    for (const auto& pair : pairs) {
        Lock lock = holder.lock(pair[0], for_long).value();
        const std::uint64_t before = server_.command_stat("zadd");
        const auto began = std::chrono::steady_clock::now();
        auto waiting = wait_in_thread(rival, pair[1]);
        // A waiter that expects a notice soon joins the queue only once a second.
        EXPECT_TRUE(eventually(patience, [&] {
            const std::uint64_t joins = server_.command_stat("zadd") - before;
            return std::cmp_greater(joins, 10 + (std::chrono::steady_clock::now() - began) / 1s);
        })) << lock.resource();
        EXPECT_TRUE(lock.unlock());
        EXPECT_TRUE(soon_locks_and_unlocks(waiting));
    }
}

TEST_P(UndeclaredKeys, check_says_that_waiters_poll) {
    EXPECT_THAT(to_string(Redlock{service_.uri(), patient()}.check().value()),
                testing::HasSubstr("warning undeclared_keys"));
}

INSTANTIATE_TEST_SUITE_P(Servers, UndeclaredKeys, ::testing::Bool(),
                         [](const auto& server) { return server.param ? "Dragonfly" : "Kvrocks"; });

TEST(ScriptEngines, the_command_does_not_take_an_undeclared_key_for_a_missing_right) {
    RedisServer server;
    const std::string script =
        std::string{as_dragonfly} + with_declared_keys + command::script_of(" return call('GET', 'a')");
    EXPECT_THAT(server.query({"EVAL", script, "0"}).text, testing::HasSubstr("undeclared key"));
}

// An undeclared counter would never seem to rise here. With REPL_ALL, the script does not probe the server.
TEST(ScriptEngines, R74_a_waiter_that_yields_declares_its_counters) {
    namespace library = redlock::detail;
    RedisServer server;
    const auto yields = [&](std::size_t permits, std::int64_t counter) {
        library::LockSpec spec{{"a"}, counter == 0 ? "" : "redlock-fence", "redlock-queue"};
        spec.permits = permits;
        server.query({"FLUSHALL"});
        server.query({"SET", library::fence_key(permits == 0 ? "a" : library::permit_name("a", 0)), "7"});
        const auto build = permits == 0 ? library::enlist_command : library::permit_enlist_command;
        const std::string bytes =
            build(spec, "us", 1, 60s, std::vector<library::Yielded>{{0, counter}}).with_script_text();
        std::string_view stream = bytes;
        std::vector<std::string_view> views;
        EXPECT_TRUE(library::take_request(stream, views));
        std::vector<std::string> words(views.begin(), views.end());
        words.at(1).insert(0, std::string{as_dragonfly} + with_declared_keys + "redis.REPL_ALL = 3\n");
        const auto reply = server.query(words);
        EXPECT_FALSE(reply.is_error()) << reply;
        return permits == 0 ? !reply.elements.empty() : reply.elements.at(2).number() != 0;
    };
    for (const std::size_t permits : {0U, 2U}) {
        EXPECT_TRUE(yields(permits, 0)) << permits;
        EXPECT_TRUE(yields(permits, 7)) << permits;
        EXPECT_FALSE(yields(permits, 6)) << permits;
    }
}

TEST(ScriptEngines, a_waiter_joins_an_empty_queue_that_still_shows_its_ttl) {
    const std::string as_kvrocks = R"(
local real = redis
local redis = setmetatable({call = function(name, ...)
  return name == 'PTTL' and 90000 or real.call(name, ...)
end}, {__index = real}))";
    RedisServer server;
    server.query({"SET", "a", "rival"});
    const Reply reply =
        server.query({"EVAL", as_kvrocks + std::string{text_of(redlock::detail::enlist_script)}, "2", "a",
                      "queue", "us", "1", "60000"});
    EXPECT_FALSE(reply.is_error()) << reply;
    EXPECT_LE(server.pttl("queue").value_or(1h), 60s);
}

}  // namespace
}  // namespace redlock::test
