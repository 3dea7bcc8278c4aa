// SPDX-License-Identifier: Apache-2.0
// Compares each fast path with its general script, from random states (R73).
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "integration/script_cases.hpp"
#include "support/redis_server.hpp"
#include "support/seed.hpp"

namespace redlock::test {
namespace {

class FastPaths : public ::testing::Test {
   protected:
    using Build = core::Command (ScriptCases::*)();

    // Runs the script once up to the end of its fast path, and once without that.
    void compare(std::string_view fast_path, Build build, bool is_supported = true) {
        const int wanted = is_long() ? 5000 : 300;
        int handled = 0;
        int cases = 0;
        for (; (is_supported ? handled : cases) < wanted && cases < 100 * wanted && !HasFailure(); ++cases) {
            const core::Command command = (cases_.*build)();
            const Words state = cases_.state();
            const auto arguments = command.arguments();
            Words request{arguments.begin(), arguments.end()};
            SCOPED_TRACE(testing::PrintToString(request) + " on " + testing::PrintToString(state));
            RedisClient& user = cases % 5 == 0 ? without_queues_ : user_;
            server_.query({"CONFIG", "SET", "maxmemory", cases % 13 == 0 ? "1" : "0"});
            std::string text{text_of(*command.script())};
            const std::size_t at = text.find(fast_path);
            ASSERT_NE(at, std::string::npos);

            began_ = std::chrono::steady_clock::now();
            const Reply before = set(state);
            request[0] = "EVAL";
            request[1] = text.substr(0, at + fast_path.size()) + " return 'falls through'";
            const Reply fast = user.query(request);
            const Reply after = set({});
            if (fast.text == "falls through") {
                expect_same_keys(after, before);
                continue;
            }
            handled += fast.is_error() ? 0 : 1;
            set(state);
            request[1] = text.erase(at, fast_path.size());
            expect_same_reply(fast, user.query(request));
            expect_same_keys(after, set({}));
        }
        if (HasFailure()) return;
        EXPECT_EQ(handled, is_supported ? wanted : 0);
        EXPECT_GT(cases, handled);
    }

    [[nodiscard]] bool knows_gt() { return server_.major_version() >= 7; }

   private:
    using Words = ScriptCases::Words;

    // Sets the keys unless `state` is empty. Returns the value and the PTTL of each. DEL comes first, so that
    // a full node runs it.
    Reply set(const Words& state) {
        Words request{"EVAL", R"(
            local found = {}
            for i, key in ipairs(KEYS) do
              local kind, value, ttl = unpack(ARGV, 3 * i - 2, 3 * i)
              if kind then redis.call('DEL', key) end
              if kind == 'string' then redis.call('SET', key, value) end
              if kind == 'zset' then redis.call('ZADD', key, 1, value) end
              if ttl and ttl ~= 'none' then redis.call('PEXPIRE', key, ttl) end
              local text = redis.pcall('GET', key) or 'nil'
              if text.err then text = 'zset ' .. table.concat(redis.call('ZRANGE', key, 0, -1), ', ') end
              found[i] = {key .. ' = ' .. text, redis.call('PTTL', key)}
            end
            return found)",
                      std::to_string(ScriptCases::keys.size())};
        request.insert(request.end(), ScriptCases::keys.begin(), ScriptCases::keys.end());
        request.insert(request.end(), state.begin(), state.end());
        return server_.query(request);
    }

    void expect_same_pttl(long long one, long long other) const {
        const auto passed = std::chrono::steady_clock::now() - began_;
        EXPECT_LE(std::abs(one - other), one < 0 ? 0 : passed / 1ms + 2) << one << " and " << other;
    }

    void expect_same_keys(const Reply& one, const Reply& other) const {
        for (std::size_t i = 0; i < ScriptCases::keys.size(); ++i) {
            SCOPED_TRACE(ScriptCases::keys.at(i));
            EXPECT_EQ(one.elements.at(i).elements[0].text, other.elements.at(i).elements[0].text);
            expect_same_pttl(one.elements[i].elements[1].integer, other.elements[i].elements[1].integer);
        }
    }

    void expect_same_reply(Reply fast, const Reply& general) const {
        if (fast.elements.size() == 4 && general.elements.size() == 4) {  // a denial
            expect_same_pttl(fast.elements[2].integer, general.elements[2].integer);
            fast.elements[2] = general.elements[2];
        }
        EXPECT_EQ(meaning_of(fast), meaning_of(general));
    }

    // An error names the script's digest and line.
    [[nodiscard]] static std::string meaning_of(const Reply& reply) {
        if (reply.is_error() && reply.text.find("OOM") != std::string::npos) return "OOM";
        return reply.kind == Reply::Kind::string ? "[ 1 " + reply.text + " ]" : testing::PrintToString(reply);
    }

    std::string rights_ =
        " +eval +set +get +del +exists +pttl +pexpire +time +zadd +zrank +zrange +zrem +publish";
    RedisServer server_{
        {.users = {"all on >secret ~* &*" + rights_, "lone on >secret ~? ~*fence ~*readers" + rights_}}};
    RedisClient user_{Address::unix_path(server_.socket_path()), {"all", "secret"}};
    RedisClient without_queues_{Address::unix_path(server_.socket_path()), {"lone", "secret"}};
    ScriptCases cases_{told_seed("fast paths")};
    std::chrono::steady_clock::time_point began_;
};

TEST_F(FastPaths, R73_a_writer_acquires_as_in_the_general_script) {
    compare(core::fast_path::acquire, &ScriptCases::acquire);
}

TEST_F(FastPaths, R73_a_writer_extends_as_in_the_general_script) {
    compare(core::fast_path::extend, &ScriptCases::extend, knows_gt());
}

TEST_F(FastPaths, R73_a_writer_releases_as_in_the_general_script) {
    compare(core::fast_path::release, &ScriptCases::release);
}

TEST_F(FastPaths, R73_a_reader_acquires_as_in_the_general_script) {
    compare(core::fast_path::read, &ScriptCases::read);
}

TEST_F(FastPaths, R73_a_reader_extends_as_in_the_general_script) {
    compare(core::fast_path::reader_extend, &ScriptCases::reader_extend, knows_gt());
}

TEST_F(FastPaths, R73_a_reader_leaves_as_in_the_general_script) {
    compare(core::fast_path::leave, &ScriptCases::leave);
}

// The general scripts use EXISTS and PTTL more often.
TEST(UsualRequests, R73_take_the_fast_paths) {
    RedisServer server;
    Options options = fencing_options();
    options.node_timeout = 10s;
    Redlock locks{server.uri(), options};
    for (const Resources& name : {Resources{"written"}, Resources{shared("read")}}) {
        for (const std::uint64_t is_known : {0U, 1U}) {
            server.query({"CONFIG", "RESETSTAT"});
            Lock lock = locks.try_lock(name, 1min).value();
            EXPECT_EQ(server.command_stat("exists"), lock.resource() == "read" ? 1U : 0U);
            if (server.major_version() >= 7) lock.extend(2min).value();
            lock.unlock().value();
            EXPECT_EQ(server.command_stat("pttl"), is_known) << lock.resource();
        }
    }
}

}  // namespace
}  // namespace redlock::test
