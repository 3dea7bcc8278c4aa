// SPDX-License-Identifier: Apache-2.0
// How long the fencing counters live if clients have short or different values of fence_ttl (R72).
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <vector>

#include "integration/fencing_parts.hpp"
#include "support/managed_service.hpp"

namespace redlock::test {
namespace {

constexpr const char* as_redis_5 = R"(
local real = redis
local function without_new_options(call)
  return function(...)
    local words = {...}
    if words[#words] == 'KEEPTTL' or words[#words] == 'GT' then words[#words] = 'UNKNOWN' end
    return call(unpack(words))
  end
end
local redis = {sha1hex = real.sha1hex, error_reply = real.error_reply, REPL_ALL = real.REPL_ALL,
  call = without_new_options(real.call), pcall = without_new_options(real.pcall)}
)";

class CounterLife : public ::testing::TestWithParam<bool> {
   protected:
    static Options with(std::chrono::milliseconds fence_ttl) {
        Options options;
        options.node_timeout = 10s;
        options.fence_ttl = fence_ttl;
        return options;
    }

    std::chrono::milliseconds left_of(const std::string& resource) {
        return server_.pttl(core::fence_key(resource)).value_or(0ms);
    }

    // Every counter of the lock must last for this long, and hardly longer.
    void expect_counters(const Lock& lock, std::chrono::milliseconds life) {
        for (const std::string& resource : lock.resources()) {
            SCOPED_TRACE(resource);
            EXPECT_GT(left_of(resource) / 1ms, (life - 1min) / 1ms);
            EXPECT_LE(left_of(resource) / 1ms, (life + life / 16) / 1ms);
            EXPECT_GT(server_
                          .query({"EVAL", "return redis.call('PTTL', KEYS[1]) - redis.call('PTTL', KEYS[2])",
                                  "2", core::fence_key(resource), resource})
                          .number(),
                      0);
        }
    }

    // Does what a released client with a short fence_ttl does.
    void shorten_counters(const Lock& lock) {
        for (const std::string& resource : lock.resources())
            server_.query({"PEXPIRE", core::fence_key(resource), "60000"});
    }

    RedisServer server_;
    ManagedService redis_5_{server_,
                            {.unknown_commands = {"EVALSHA", "SCRIPT"}, .before_scripts = as_redis_5}};
    std::string uri_ = GetParam() ? redis_5_.uri() : server_.uri();
    Redlock brief_{uri_, with(1min)};
    Redlock lasting_{uri_, with(24h)};
    std::vector<Resources> kinds_{"a", {"b", "c"}, shared("d"), {"e", shared("f")}, one_of("g", 1)};
};

TEST_P(CounterLife, R72_an_acquire_does_not_inherit_a_short_ttl) {
    for (const Resources& kind : kinds_) {
        brief_.try_lock(kind, 1min).value().unlock().value();
        expect_counters(lasting_.try_lock(kind, 1h).value(), 24h);
    }
}

TEST_P(CounterLife, R72_a_counter_outlives_a_lease_that_is_longer_than_fence_ttl) {
    for (const Resources& kind : kinds_) {
        for (const auto ttl : {1h, 3h}) {
            Lock lock = brief_.try_lock(kind, ttl).value();
            expect_counters(lock, ttl);
            lock.extend(ttl + 1h).value();
            expect_counters(lock, ttl + 1h);
            lock.unlock().value();
        }
    }
}

TEST_P(CounterLife, R72_no_request_lowers_the_expiry) {
    for (const Resources& kind : kinds_) {
        lasting_.try_lock(kind, 1min).value().unlock().value();
        Lock lock = brief_.try_lock(kind, 2min).value();
        for (const auto ttl : {3min, 1min}) lock.extend(ttl).value();
        expect_counters(lock, 24h);
    }
}

TEST_P(CounterLife, R72_an_adopter_covers_the_lease_that_it_finds) {
    kinds_.pop_back();  // a permit is adopted by its own name
    for (const Resources& kind : kinds_) {
        const Lock lock = lasting_.try_lock(kind, 2h).value();
        shorten_counters(lock);
        expect_counters(brief_.adopt(kind, lock.token(), 1min).value(), 2h);
    }
}

TEST_P(CounterLife, R72_sharing_and_joining_cover_the_longest_reader) {
    Lock first = brief_.try_lock("a", 2h).value();
    shorten_counters(first);
    first.share().value();
    expect_counters(first, 2h);

    shorten_counters(first);
    Redlock other{uri_, with(1min)};
    Lock second = other.try_lock(shared("a"), 1min).value();
    expect_counters(second, 2h);
    shorten_counters(first);
    second.extend(2min).value();
    expect_counters(second, 2h);
}

TEST_P(CounterLife, R72_a_counter_that_is_far_ahead_does_not_lift_the_tokens_of_other_names) {
    server_.query({"SET", core::fence_key("ahead"), std::to_string(LeaseClock::wall_us() + 1h / 1us)});
    brief_.try_lock("ahead", 1min).value().unlock().value();
    Lock first = brief_.try_lock("order", 1min).value();
    const auto token = first.fencing_token();
    first.unlock().value();
    server_.query({"DEL", core::fence_key("order")});  // as it would expire, long before that hour is over
    const Lock second = lasting_.try_lock("order", 1min).value();
    EXPECT_GT(second.fencing_token(), token);
}

TEST_P(CounterLife, a_counter_without_a_ttl_gets_none) {
    server_.query({"SET", core::fence_key("a"), std::to_string(LeaseClock::wall_us() - 1)});
    for (const Resources& kind : {Resources{"a"}, Resources{shared("a")}}) {
        Lock lock = brief_.try_lock(kind, 1min).value();
        lock.extend(2min).value();
        lock.unlock().value();
        EXPECT_EQ(left_of("a"), std::chrono::milliseconds::max());
    }
}

INSTANTIATE_TEST_SUITE_P(Servers, CounterLife, ::testing::Bool(),
                         [](const auto& server) { return server.param ? "as_Redis_5" : "as_it_is"; });

}  // namespace
}  // namespace redlock::test
