// SPDX-License-Identifier: Apache-2.0
// The guarded resource on a real Redis data node.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sys/socket.h>

#include <atomic>
#include <climits>
#include <csignal>
#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include <redlock/fencing.hpp>
#include <redlock/hiredis/fenced.hpp>

#include "support/fence_rule.hpp"
#include "support/redis_server.hpp"

namespace redlock::test {
namespace {

using ::testing::HasSubstr;

// A typical token, which Lua would print as 1.795e+15.
constexpr std::uint64_t today = 1'795'000'000'000'123;

class FencedRedis : public ::testing::Test {
   protected:
    static void SetUpTestSuite() { node = new RedisServer; }
    static void TearDownTestSuite() {
        delete node;
        node = nullptr;
    }
    void SetUp() override {
        const auto* info = ::testing::UnitTest::GetInstance()->current_test_info();
        key = info->name();
        fence = key + ":fence";
        connection.reset(redisConnectUnix(node->socket_path().c_str()));
        ASSERT_TRUE(connection && connection->err == 0);
    }

    Result<hiredis::ReplyPtr> run(std::uint64_t token, const std::vector<std::string>& command) const {
        return hiredis::fenced(*connection, fence, token, command);
    }
    Result<hiredis::ReplyPtr> read_as(std::uint64_t token) const {
        return hiredis::fenced_read(*connection, fence, token, {"GET", key});
    }
    // Sends EVAL as a client other than hiredis would.
    Reply eval(const std::string& body, const std::vector<std::string>& keys,
               const std::vector<std::string>& arguments) const {
        std::vector<std::string> request{"EVAL", fenced_script(body), std::to_string(keys.size())};
        request.insert(request.end(), keys.begin(), keys.end());
        request.insert(request.end(), arguments.begin(), arguments.end());
        return node->query(request);
    }

    static RedisServer* node;
    std::string key;
    std::string fence;
    std::unique_ptr<redisContext, CloseContext> connection;
};

RedisServer* FencedRedis::node = nullptr;

TEST_F(FencedRedis, set_goes_through_for_the_largest_token_and_not_for_a_lower) {
    ASSERT_TRUE(run(today, {"SET", key, "first"}));
    ASSERT_TRUE(run(today, {"SET", key, "same token"}));
    EXPECT_EQ(node->get(fence), std::to_string(today));
    const auto late = run(today - 1, {"SET", key, "late"});
    ASSERT_FALSE(late);
    EXPECT_EQ(late.error().code(), errc::fenced);
    EXPECT_THAT(late.error().message(), HasSubstr(std::to_string(today)));
    EXPECT_EQ(node->get(key), "same token");
    EXPECT_EQ(node->get(fence), std::to_string(today)) << "a refused write must not change the fence";
    ASSERT_TRUE(run(today + 1, {"SET", key, "next"}));
    EXPECT_FALSE(run(today, {"SET", key, "late"}));
    EXPECT_EQ(node->get(key), "next");
}

// Lua's numbers are doubles, and it prints only 14 digits. Neither fact may cost the last digit up to 2^53.
TEST_F(FencedRedis, numbers_are_compared_to_the_last_digit) {
    for (const std::uint64_t token :
         {std::uint64_t{9'999}, std::uint64_t{100'000'000'000'000}, std::uint64_t{999'999'999'999'999}, today,
          std::uint64_t{9'007'199'254'740'991}}) {
        const std::string own_fence = fence + std::to_string(token);
        const std::vector<std::string> command{"SET", key, std::to_string(token)};
        ASSERT_TRUE(hiredis::fenced(*connection, own_fence, token, command));
        EXPECT_EQ(node->get(own_fence), std::to_string(token));
        const auto late = hiredis::fenced(*connection, own_fence, token - 1, command);
        ASSERT_FALSE(late) << token;
        EXPECT_EQ(late.error().code(), errc::fenced);
        EXPECT_TRUE(hiredis::fenced(*connection, own_fence, token, command)) << token;
    }
}

TEST_F(FencedRedis, any_command_gives_its_own_reply) {
    const auto fields = run(today, {"HSET", key, "a", "1", "b", "2"});
    ASSERT_TRUE(fields);
    EXPECT_EQ((*fields)->integer, 2);
    const auto read = run(today, {"HGET", key, "b"});
    ASSERT_TRUE(read);
    EXPECT_STREQ((*read)->str, "2");
    const auto late = run(today - 1, {"HSET", key, "a", "late"});
    ASSERT_FALSE(late);
    EXPECT_EQ(late.error().code(), errc::fenced);
    EXPECT_EQ(node->query({"HGET", key, "a"}).text, "1");
    EXPECT_TRUE(run(today, {"PING"})) << "a command without a key must work";
}

TEST_F(FencedRedis, bytes_of_all_kinds_arrive) {
    const std::string bytes{"\0\r\n%s'\"\xff", 9};
    ASSERT_TRUE(run(today, {"SET", key, bytes}));
    EXPECT_EQ(node->get(key), bytes);
}

TEST_F(FencedRedis, an_error_of_the_command_is_not_a_refusal) {
    ASSERT_TRUE(run(today, {"SET", key, "text"}));
    const auto wrong = run(today, {"HSET", key, "a", "1"});
    ASSERT_FALSE(wrong);
    EXPECT_EQ(wrong.error().code(), errc::unknown);
    EXPECT_THAT(wrong.error().message(), HasSubstr("WRONGTYPE"));
    const auto none = run(0, {"SET", key, "no token"});
    ASSERT_FALSE(none);
    EXPECT_EQ(none.error().code(), errc::invalid_argument);
    const auto empty = run(today, {});
    ASSERT_FALSE(empty);
    EXPECT_EQ(empty.error().code(), errc::invalid_argument);
    EXPECT_EQ(node->get(key), "text");
}

// R30: if the value at the fence's key is not a token, it is neither compared nor changed.
TEST_F(FencedRedis, a_foreign_value_in_the_fence_key_is_left_alone) {
    for (const char* value : {"nan", "1e3", "-1", "0x1", " 1", "9007199254740992", "invoice", ""}) {
        node->query({"SET", fence, value});
        const auto refused = run(today, {"SET", key, "written"});
        ASSERT_FALSE(refused) << value;
        EXPECT_EQ(refused.error().code(), errc::unknown) << value;
        EXPECT_THAT(refused.error().message(), HasSubstr("FOREIGN")) << value;
        EXPECT_EQ(node->get(fence), value);
        EXPECT_FALSE(node->get(key)) << value;
    }
}

// R31
TEST_F(FencedRedis, error_messages_do_not_reveal_the_written_value) {
    const auto echoed = run(today, {"XPENDING", key, "hunter2"});
    ASSERT_FALSE(echoed);
    EXPECT_THAT(echoed.error().message(), HasSubstr("***"))
        << "the node echoed the value, so it must be masked";
    EXPECT_EQ(echoed.error().message().find("hunter2"), std::string::npos) << echoed.error().message();
}

TEST_F(FencedRedis, without_a_connection_it_is_unknown_whether_it_ran) {
    RedisServer other;
    connection.reset(redisConnectUnix(other.socket_path().c_str()));
    ASSERT_EQ(connection->err, 0);
    ::shutdown(connection->fd, SHUT_RD);  // writes still succeed, but no reply arrives
    const auto lost = run(today, {"SET", key, "value"});
    ASSERT_FALSE(lost);
    EXPECT_EQ(lost.error().code(), errc::unknown);
}

extern "C" void count_signal(int);
volatile std::sig_atomic_t signals_seen = 0;
extern "C" void count_signal(int) { signals_seen = signals_seen + 1; }

// hiredis 0.14 uses write(), which raises SIGPIPE, and the application has not asked for that signal.
TEST_F(FencedRedis, a_dead_data_node_raises_no_SIGPIPE) {
    RedisServer other;
    connection.reset(redisConnectUnix(other.socket_path().c_str()));
    ASSERT_EQ(connection->err, 0);
    other.kill();
    signals_seen = 0;
    const auto before = std::signal(SIGPIPE, count_signal);
    const auto lost = run(today, {"SET", key, "value"});
    std::signal(SIGPIPE, before);
    ASSERT_FALSE(lost);
    EXPECT_EQ(lost.error().code(), errc::unknown);
    EXPECT_EQ(signals_seen, 0);
}

TEST_F(FencedRedis, a_user_script_keeps_its_keys_and_arguments) {
    const std::string body = "return redis.call('INCRBY', KEYS[1], ARGV[1])";
    const auto count = [&](std::uint64_t token) {
        return eval(body, {key, fence}, {"10", std::to_string(token)});
    };
    EXPECT_EQ(count(today).number(), 10);
    EXPECT_EQ(count(today + 1).number(), 20);
    const Reply late = count(today);
    ASSERT_TRUE(late.is_error());
    EXPECT_TRUE(late.text.starts_with("FENCED " + std::to_string(today + 1))) << late.text;
    EXPECT_EQ(node->get(key), "20");
}

TEST_F(FencedRedis, tokens_never_go_back_with_many_concurrent_writers) {
    constexpr std::uint64_t writers = 4;
    constexpr std::uint64_t writes = 300;
    std::atomic<int> failures{0};
    {
        std::vector<std::jthread> threads;
        for (std::uint64_t writer = 0; writer < writers; ++writer) {
            threads.emplace_back([this, writer, &failures] {
                const std::unique_ptr<redisContext, CloseContext> own{
                    redisConnectUnix(node->socket_path().c_str())};
                for (std::uint64_t i = 0; i < writes; ++i) {
                    const std::uint64_t token = today + i * writers + writer;
                    const auto done =
                        hiredis::fenced(*own, fence, token, {"RPUSH", key, std::to_string(token)});
                    if (!done && done.error().code() != errc::fenced) ++failures;
                }
            });
        }
    }
    EXPECT_EQ(failures.load(), 0);
    std::uint64_t last = 0;
    for (const Reply& one : node->query({"LRANGE", key, "0", "-1"}).elements) {
        const std::uint64_t token = std::stoull(one.text);
        EXPECT_GT(token, last);
        last = token;
    }
    EXPECT_EQ(last, today + writers * writes - 1);
}

TEST_F(FencedRedis, a_token_beyond_2_to_the_53_is_rejected) {
    const std::vector<std::string> command{"SET", key, "value"};
    for (const std::uint64_t token : {std::uint64_t{0}, std::uint64_t{1} << 53U, ~std::uint64_t{0}}) {
        const auto refused = run(token, command);
        ASSERT_FALSE(refused) << token;
        EXPECT_EQ(refused.error().code(), errc::invalid_argument) << token;
        EXPECT_THROW(static_cast<void>(fenced_command(fence, token, command)), std::invalid_argument)
            << token;
    }
    EXPECT_FALSE(node->get(fence)) << "an invalid token must not be stored: it could lock out all writers";
    EXPECT_FALSE(node->get(key));
}

// The write would replace the token, or the token would replace the data.
TEST_F(FencedRedis, the_data_key_cannot_be_the_fence_key) {
    node->query({"SET", key, "7"});
    const std::vector<std::string> command{"INCR", key};
    const auto refused = hiredis::fenced(*connection, key, today, command);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code(), errc::invalid_argument);
    EXPECT_THROW(static_cast<void>(fenced_command(key, today, command)), std::invalid_argument);
    const Reply script = eval("return redis.call('INCR', KEYS[1])", {key, key}, {std::to_string(today)});
    ASSERT_TRUE(script.is_error());
    EXPECT_TRUE(script.text.starts_with("INVALID ")) << script.text;
    EXPECT_EQ(node->get(key), "7");
}

TEST_F(FencedRedis, a_command_cannot_remove_its_own_fence) {
    for (const std::vector<std::string>& command : {std::vector<std::string>{"DEL", key, fence},
                                                    {"MSET", key, "1", fence, "0"},
                                                    {"RENAME", key, fence}}) {
        node->query({"SET", key, "7"});
        const auto result = run(today, command);
        ASSERT_FALSE(result) << command[0];
        EXPECT_EQ(result.error().code(), errc::unknown) << command[0];
        EXPECT_EQ(node->get(fence), std::to_string(today)) << command[0];
    }
    EXPECT_TRUE(run(today, {"SET", key, fence})) << "the fence's name must be allowed as a value";
}

// A fence of another type would refuse all later writers.
TEST_F(FencedRedis, a_command_cannot_change_the_type_of_its_fence) {
    for (const std::vector<std::string>& command :
         {std::vector<std::string>{"RENAME", key, fence}, {"SORT", key, "STORE", fence}}) {
        node->query({"DEL", key});
        node->query({"RPUSH", key, "2", "1"});
        const auto result = run(today, command);
        ASSERT_FALSE(result) << command[0];
        EXPECT_THAT(result.error().message(), HasSubstr("put back")) << command[0];
        EXPECT_EQ(node->query({"GET", fence}).text, std::to_string(today)) << command[0];
    }
}

TEST_F(FencedRedis, a_non_blocking_connection_is_refused) {
    connection.reset(redisConnectUnixNonBlock(node->socket_path().c_str()));
    const auto refused = run(today, {"SET", key, "value"});
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code(), errc::invalid_argument);
}

// --- the limits of Lua ------------------------------------------------------------------------------------

TEST_F(FencedRedis, counters_are_exact_in_all_64_bits) {
    const auto count = [&](const std::vector<std::string>& command) {
        const hiredis::ReplyPtr reply = run(today, command).value();
        EXPECT_EQ(reply->type, REDIS_REPLY_INTEGER);
        return reply->integer;
    };
    for (const long long start : {0LL, (1LL << 53) - 1, -(1LL << 53), 1LL << 60, LLONG_MAX - 3, LLONG_MIN}) {
        node->query({"SET", key, std::to_string(start)});
        EXPECT_EQ(count({"INCR", key}), start + 1);
        EXPECT_EQ(count({"incrby", key, "2"}), start + 3);
        EXPECT_EQ(count({"Decr", key}), start + 2);
        EXPECT_EQ(count({"DECRBY", key, "2"}), start);
        EXPECT_EQ(run(today, {"GET", key}).value()->type, REDIS_REPLY_STRING);
        node->query({"HSET", key + ":hash", "id", std::to_string(start)});
        EXPECT_EQ(count({"HINCRBY", key + ":hash", "id", "3"}), start + 3);
    }
    EXPECT_EQ(node->query(fenced_command(fence, today, {"INCR", key})).text, std::to_string(LLONG_MIN + 1));
}

TEST_F(FencedRedis, an_integer_that_lua_may_have_rounded_is_an_error) {
    const std::string large = "9007199254740993";
    const std::vector<std::string> bits{"BITFIELD", key + ":bits", "INCRBY", "i64", "0", large};
    EXPECT_TRUE(node->query(fenced_command(fence, today, bits)).is_error());
    const LuaScript script{"return {{redis.call('DECRBY', KEYS[1], ARGV[1])}}", {key}, {large}};
    for (const auto& reply : {run(today, bits), hiredis::fenced_eval(*connection, fence, today, script)}) {
        ASSERT_FALSE(reply);
        EXPECT_EQ(reply.error().code(), errc::unknown);
        EXPECT_THAT(reply.error().message(), HasSubstr("2^53"));
    }
}

std::vector<std::string> padded_to(std::size_t words, std::vector<std::string> command) {
    while (command.size() < words) command.push_back(std::to_string(command.size()));
    return command;
}

TEST_F(FencedRedis, bulk_writes_may_have_any_length) {
    for (const std::size_t words : {7'997U, 7'998U, 8'002U, 20'001U}) {
        const auto push = padded_to(words, {"rpush", key});
        EXPECT_EQ(run(today, push).value()->integer, static_cast<long long>(words) - 2);
        EXPECT_EQ(run(today - 1, push).error().code(), errc::fenced);
        std::vector<std::string> stored{"rpush", key};
        for (const Reply& one : node->query({"LRANGE", key, "0", "-1"}).elements) stored.push_back(one.text);
        EXPECT_TRUE(stored == push) << words;
        node->query({"DEL", key});
    }
    EXPECT_EQ(run(today, padded_to(9'002, {"HSET", key})).value()->integer, 4'500);
    EXPECT_EQ(node->query({"HGET", key, "9000"}).text, "9001");
    EXPECT_EQ(run(today, padded_to(9'002, {"HDEL", key})).value()->integer, 4'500);
    EXPECT_STREQ(run(today, padded_to(9'001, {"MSET"})).value()->str, "OK");
    EXPECT_EQ(run(today, padded_to(9'001, {"DEL"})).value()->integer, 4'500);
}

TEST_F(FencedRedis, a_long_command_that_cannot_run_in_batches_changes_nothing) {
    for (const auto& command : {padded_to(7'998, {"ZADD", key}), padded_to(9'001, {"HSET", key}),
                                padded_to(9'000, {"DEL", key, fence})}) {
        EXPECT_EQ(run(today, command).error().code(), errc::invalid_argument);
        EXPECT_THROW(static_cast<void>(fenced_command(fence, today, command)), std::invalid_argument);
    }
    EXPECT_EQ(node->query({"EXISTS", key, fence}).number(), 0);
}

// --- a user's script -------------------------------------------------------------------------------------

// R30: only a token is stored at the fence's key.
TEST_F(FencedRedis, a_script_stores_only_valid_tokens) {
    for (const char* token : {"abc", "", "0", "-1", "1.5", "1e3", "0x1f", " 7", "9007199254740992",
                              "18446744073709551615", "nan", "inf"}) {
        const Reply refused = eval("return redis.call('SET', KEYS[1], 'written')", {key, fence}, {token});
        ASSERT_TRUE(refused.is_error()) << token;
        EXPECT_TRUE(refused.text.starts_with("INVALID ")) << token << ": " << refused.text;
        EXPECT_FALSE(node->get(fence)) << token;
        EXPECT_FALSE(node->get(key)) << token;
    }
    const std::string largest = std::to_string((std::uint64_t{1} << 53U) - 1);
    EXPECT_FALSE(eval("return redis.call('SET', KEYS[1], 'written')", {key, fence}, {largest}).is_error());
    EXPECT_EQ(node->get(fence), largest);
}

TEST_F(FencedRedis, a_script_without_a_key_or_an_argument_gets_an_error) {
    for (const bool has_key : {false, true}) {
        const auto keys = has_key ? std::vector{fence} : std::vector<std::string>{};
        const auto arguments = has_key ? std::vector<std::string>{} : std::vector{std::to_string(today)};
        const Reply refused = eval("return 1", keys, arguments);
        ASSERT_TRUE(refused.is_error());
        EXPECT_TRUE(refused.text.starts_with("INVALID ")) << refused.text;
    }
    EXPECT_FALSE(node->get(fence));
}

TEST_F(FencedRedis, a_key_of_another_type_is_left_alone_by_a_script) {
    node->query({"RPUSH", fence, "an element"});
    EXPECT_TRUE(eval("return redis.call('SET', KEYS[1], 'written')", {key, fence}, {"7"}).is_error());
    EXPECT_FALSE(node->get(key));
    EXPECT_EQ(node->query({"LRANGE", fence, "0", "-1"}).elements.size(), 1U);
}

TEST_F(FencedRedis, a_script_sees_only_its_own_keys_and_arguments) {
    const std::string body =
        "return {#KEYS, #ARGV, redis.call('DEL', unpack(KEYS)), "
        "pcall(function() return fence end) and 'seen' or 'unseen'}";
    node->query({"SET", key, "value"});
    const Reply seen = eval(body, {key, fence}, {"an argument", std::to_string(today)});
    ASSERT_EQ(seen.elements.size(), 4U) << seen.text;
    EXPECT_EQ(seen.elements[0].number(), 1);
    EXPECT_EQ(seen.elements[1].number(), 1);
    EXPECT_EQ(seen.elements[2].number(), 1);
    EXPECT_EQ(seen.elements[3].text, "unseen") << "the fence's variables must not be visible to the script";
    EXPECT_EQ(node->get(fence), std::to_string(today));
}

TEST_F(FencedRedis, a_script_with_a_shebang_is_fenced_too) {
    if (node->major_version() < 7) GTEST_SKIP() << "scripts that begin with #! are new in Redis 7";
    for (const char* first_line : {"#!lua\n", "#!lua flags=allow-stale\n", "#!lua\r\n"}) {
        const std::string body = first_line + std::string{"return redis.call('INCR', KEYS[1])"};
        const Reply done = eval(body, {key, fence}, {std::to_string(today)});
        EXPECT_FALSE(done.is_error()) << done.text;
        const Reply late = eval(body, {key, fence}, {std::to_string(today - 1)});
        ASSERT_TRUE(late.is_error());
        EXPECT_TRUE(late.text.starts_with("FENCED ")) << late.text;
    }
    EXPECT_EQ(node->get(key), "3");
    EXPECT_FALSE(eval("#!lua", {fence}, {std::to_string(today)}).is_error()) << "a one-line script must work";
}

TEST_F(FencedRedis, a_script_is_given_its_fence) {
    const LuaScript add{"return redis.call('INCRBY', KEYS[1], ARGV[1])", {key}, {"10"}};
    const auto done = hiredis::fenced_eval(*connection, fence, today, add);
    ASSERT_TRUE(done) << done.error().message();
    EXPECT_EQ((*done)->integer, 10);
    const auto late = hiredis::fenced_eval(*connection, fence, today - 1, add);
    ASSERT_FALSE(late);
    EXPECT_EQ(late.error().code(), errc::fenced);
    const auto same_key = hiredis::fenced_eval(*connection, key, today, add);
    ASSERT_FALSE(same_key);
    EXPECT_EQ(same_key.error().code(), errc::invalid_argument);
    EXPECT_THROW(static_cast<void>(fenced_eval(key, today, add)), std::invalid_argument);
    const auto no_token = hiredis::fenced_eval(*connection, fence, std::uint64_t{1} << 53U, add);
    ASSERT_FALSE(no_token);
    EXPECT_EQ(no_token.error().code(), errc::invalid_argument);
    EXPECT_EQ(node->query(fenced_eval(fence, today, add)).number(), 20)
        << "the command must work through any client";
    EXPECT_EQ(node->get(key), "20");
}

// --- within a transaction --------------------------------------------------------------------------------

class FencedTransaction : public FencedRedis {
   protected:
    hiredis::ReplyPtr say(const std::vector<std::string>& arguments) const {
        std::vector<const char*> texts;
        for (const std::string& argument : arguments) texts.push_back(argument.c_str());
        return hiredis::ReplyPtr{static_cast<redisReply*>(
            redisCommandArgv(connection.get(), static_cast<int>(texts.size()), texts.data(), nullptr))};
    }
};

// QUEUED is not a success. The fence would be checked during EXEC, and the commands after it would run
// anyway.
TEST_F(FencedTransaction, a_fenced_command_within_MULTI_fails_and_nothing_of_the_transaction_runs) {
    ASSERT_TRUE(run(today, {"SET", key, "newer"}));
    for (const std::uint64_t token : {today - 1, today}) {
        say({"MULTI"});
        EXPECT_STREQ(say({"SET", key + ":before", "written"})->str, "QUEUED");
        const auto refused = run(token, {"SET", key, "written"});
        ASSERT_FALSE(refused) << "QUEUED was mistaken for success";
        EXPECT_EQ(refused.error().code(), errc::invalid_argument);
        EXPECT_THAT(refused.error().message(), HasSubstr("MULTI"));
        say({"SET", key + ":after", "written"});
        const auto done = say({"EXEC"});
        ASSERT_EQ(done->type, REDIS_REPLY_ERROR);
        EXPECT_THAT(done->str, HasSubstr("EXECABORT"));
        EXPECT_EQ(node->get(key), "newer");
        EXPECT_FALSE(node->get(key + ":before"));
        EXPECT_FALSE(node->get(key + ":after"));
    }
    EXPECT_TRUE(run(today, {"SET", key, "after it"})) << "the connection must still be usable";
}

// This is why MULTI is refused: during EXEC, a script's error neither undoes nor stops the other commands.
TEST_F(FencedTransaction, a_late_script_within_MULTI_does_not_keep_the_rest_from_running) {
    ASSERT_TRUE(run(today, {"SET", key, "newer"}));
    say({"MULTI"});
    say(fenced_command(fence, today - 1, {"SET", key, "late"}));
    say({"SET", key + ":after", "late"});
    const auto done = say({"EXEC"});
    ASSERT_EQ(done->elements, 2U);
    EXPECT_THAT(done->element[0]->str, HasSubstr("FENCED"));
    EXPECT_EQ(node->get(key), "newer");
    EXPECT_EQ(node->get(key + ":after"), "late");
}

// This is the method that docs/guide/fencing-redis.md describes for code that needs a transaction.
TEST_F(FencedTransaction, a_watched_fence_makes_EXEC_do_all_or_nothing) {
    const auto write = [&](const char* value, const auto& meanwhile) {
        say({"WATCH", fence});
        say({"GET", fence});
        meanwhile();
        say({"MULTI"});
        say({"SET", fence, std::to_string(today)});
        say({"SET", key, value});
        return say({"EXEC"});
    };
    EXPECT_EQ(write("alone", [] {})->elements, 2U);
    const auto newer = [&] { node->query(fenced_command(fence, today + 1, {"SET", key, "newer"})); };
    EXPECT_EQ(write("late", newer)->type, REDIS_REPLY_NIL);
    EXPECT_EQ(node->get(key), "newer");
    EXPECT_EQ(node->get(fence), std::to_string(today + 1));
}

TEST_F(FencedTransaction, several_commands_are_one_step_in_a_script) {
    const LuaScript both{"redis.call('SET', KEYS[1], ARGV[1]); return redis.call('SET', KEYS[2], ARGV[2])",
                         {key, key + ":2"},
                         {"one", "two"}};
    ASSERT_TRUE(hiredis::fenced_eval(*connection, fence, today, both));
    LuaScript late = both;
    late.arguments = {"late", "late"};
    EXPECT_FALSE(hiredis::fenced_eval(*connection, fence, today - 1, late));
    EXPECT_EQ(node->get(key), "one");
    EXPECT_EQ(node->get(key + ":2"), "two");
}

// --- readers -----------------------------------------------------------------------------------------------

// Returns the error's code and message, or "admitted".
std::string verdict_on(const Result<hiredis::ReplyPtr>& reply) {
    if (reply) return "admitted";
    return std::string{to_string(reply.error().code())}.append(": ").append(reply.error().message());
}

TEST_F(FencedRedis, R50_every_sequence_of_reads_and_writes_follows_the_rule) {
    const auto admits = [&](const std::string& name, bool is_write, std::uint64_t token) {
        const auto reply = is_write ? hiredis::fenced(*connection, name, token, {"SET", key, "data"})
                                    : hiredis::fenced_read(*connection, name, token, {"GET", key});
        EXPECT_TRUE(reply || reply.error().code() == errc::fenced) << verdict_on(reply);
        return reply.has_value();
    };
    EXPECT_EQ(first_breach_of_the_fence_rule(4, admits), "");
}

TEST_F(FencedRedis, R50_a_write_with_the_token_that_last_read_makes_earlier_readers_late) {
    ASSERT_TRUE(read_as(today));
    ASSERT_TRUE(read_as(today - 1));
    EXPECT_THAT(verdict_on(run(today - 2, {"SET", key, "late"})),
                HasSubstr("token " + std::to_string(today)));
    ASSERT_TRUE(run(today, {"SET", key, "new"}));
    EXPECT_THAT(verdict_on(read_as(today - 1)), HasSubstr("token " + std::to_string(today)));
    const auto own = read_as(today);
    ASSERT_TRUE(own);
    EXPECT_EQ(hiredis::text_of(**own), "new");
}

TEST_F(FencedRedis, a_lost_side_key_admits_no_late_reader) {
    ASSERT_TRUE(run(today, {"SET", key, "data"}));
    ASSERT_TRUE(read_as(today + 1));
    ASSERT_EQ(node->query({"DEL", fence_side_key(fence)}).number(), 1);
    EXPECT_THAT(verdict_on(read_as(today - 1)), HasSubstr("fenced: "));
    ASSERT_TRUE(read_as(today + 2));
    EXPECT_THAT(verdict_on(read_as(today - 1)), HasSubstr("fenced: "));
}

TEST_F(FencedRedis, R50_a_reader_leaves_foreign_data_alone) {
    for (const std::string& taken : {fence, fence_side_key(fence)}) {
        for (const char* value :
             {"", "text", "1 2", "9007199254740992", "redlock:written 1 9007199254740992"}) {
            node->query({"SET", taken, value});
            EXPECT_THAT(verdict_on(read_as(today)), HasSubstr("FOREIGN")) << value;
            EXPECT_EQ(node->get(taken), value);
        }
        node->query({"DEL", taken});
        node->query({"RPUSH", taken, "element"});
        EXPECT_THAT(verdict_on(read_as(today)), HasSubstr("WRONGTYPE"));
        EXPECT_EQ(node->query({"DEL", fence, fence_side_key(fence)}).number(), 1);
    }
}

TEST_F(FencedRedis, a_reading_script_sees_only_its_own_keys_and_arguments) {
    const std::string first_line = node->major_version() >= 7 ? "#!lua\n" : "";
    const LuaScript script{first_line + "return table.concat(KEYS) .. table.concat(ARGV)", {"a", "b"}, {"c"}};
    const auto reply = hiredis::fenced_read_eval(*connection, fence, today, script);
    ASSERT_EQ(verdict_on(reply), "admitted");
    EXPECT_EQ(hiredis::text_of(**reply), "abc");
    EXPECT_TRUE(hiredis::fenced_read_eval(*connection, fence, today - 1, script));
    EXPECT_FALSE(run(today - 1, {"SET", key, "late"}));
}

TEST_F(FencedRedis, an_invalid_read_records_nothing) {
    const std::string side = fence_side_key(fence);
    const std::vector<std::vector<std::string>> tails{{"0"},
                                                      {"1", fence, "7"},
                                                      {"2", side, fence},
                                                      {"2", fence, fence, "7"},
                                                      {"2", side, fence, "07"},
                                                      {"2", side, fence, "9007199254740992"},
                                                      {"3", side, side, fence, "7"},
                                                      {"3", fence, side, fence, "7"}};
    for (std::vector<std::string> request : tails) {
        request.insert(request.begin(), {"EVAL", fenced_read_script("return 1")});
        EXPECT_THAT(node->query(request).text, HasSubstr("INVALID"));
    }
    for (const auto& reply :
         {read_as(0), read_as(fencing_token_max + 1), hiredis::fenced_read(*connection, fence, today, {}),
          hiredis::fenced_read(*connection, fence, today, {"GET", fence}),
          hiredis::fenced_read_eval(*connection, fence, today, {"return 1", {side}})}) {
        EXPECT_THAT(verdict_on(reply), HasSubstr("invalid_argument"));
    }
    EXPECT_EQ(node->query({"EXISTS", fence, side}).number(), 0);
}

TEST_F(FencedRedis, a_read_has_the_limits_of_Lua) {
    std::vector<std::string> command(7'998, key);
    command.front() = "MGET";
    EXPECT_THAT(verdict_on(hiredis::fenced_read(*connection, fence, today, command)),
                HasSubstr("7998 words"));
    node->query({"SET", key, "12345678"});
    EXPECT_THAT(node->query(fenced_read_command(fence, today, {"BITFIELD", key, "GET", "i64", "0"})).text,
                HasSubstr("INEXACT"));
}

TEST(FenceSideKey, R50_is_in_the_hash_slot_of_its_fence) {
    RedisServer member{{.tcp = true, .is_cluster_member = true}};
    const auto slot_of = [&](const std::string& key) {
        return member.query({"CLUSTER", "KEYSLOT", key}).number();
    };
    for (const char* fence : {"stock:fence", "{stock}:fence", "a{b}{c}", "a{{b}}", "}{a}", "open{"}) {
        EXPECT_EQ(slot_of(fence_side_key(fence)), slot_of(fence)) << fence;
    }
    EXPECT_NE(fence_side_key("stock"), fence_side_key("{stock}"));
}

}  // namespace
}  // namespace redlock::test
