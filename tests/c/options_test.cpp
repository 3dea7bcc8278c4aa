// SPDX-License-Identifier: Apache-2.0
// The fields of redlock_options.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <future>

#include "c/fixture.hpp"

namespace redlock::test {
namespace {

struct COptions : WithClients {
    [[nodiscard]] cxx11::Result acquiring(const redlock_options* options) {
        redlock_client* const own = open();
        redlock_lock* lock = nullptr;
        redlock_error error;
        const int code = redlock_acquire_with(own, "a", options, &lock, &error);
        EXPECT_EQ(lock != nullptr, code == REDLOCK_OK);
        if (lock != nullptr) ttl = server.pttl("a").value_or(0ms);
        redlock_unlock(lock, nullptr);
        redlock_lock_free(lock);
        redlock_close(own);
        return {code, error.message};
    }

    std::chrono::milliseconds ttl{0};  // of the last lock that acquiring() got
};

TEST_F(COptions, the_defaults_try_once_for_ten_seconds) {
    const redlock_options defaults = REDLOCK_OPTIONS_INIT;
    for (const redlock_options* options : {&defaults, static_cast<const redlock_options*>(nullptr)}) {
        EXPECT_THAT(acquiring(options), is_ok());
        EXPECT_TRUE(ttl > 5s && ttl <= 10s) << ttl.count();
        auto held = rival.acquire_with("a", cxx11::LockOptions{});
        EXPECT_THAT(acquiring(options), Is(REDLOCK_CONTENDED, "'a'"));
        EXPECT_THAT(held.unlock(), is_ok());
    }
}

TEST_F(COptions, a_hung_holder_loses_a_renewed_lock_at_the_limit) {
    const auto began = std::chrono::steady_clock::now();
    const auto hung =
        locks.acquire_with("a", {.ttl = 1s, .wait = patience, .flags = REDLOCK_RENEW, .renew_limit = 2s});
    ASSERT_THAT(hung, is_ok());
    EXPECT_THAT(rival.acquire("a", 60s, patience), is_ok());
    EXPECT_GT(std::chrono::steady_clock::now() - began, 1500ms);
    EXPECT_FALSE(hung);
    EXPECT_THAT(lines.first_with("lost 'a'"),
                ::testing::AllOf(HasSubstr("renew_limit"), Not(HasSubstr("::"))));
}

TEST_F(COptions, a_lock_is_left_to_expire_in_silence) {
    EXPECT_THAT(locks.acquire_with("a", {.ttl = 60s, .at_least = 60s}), is_ok());
    EXPECT_THAT(locks.acquire("a", 60s), Is(REDLOCK_CONTENDED, "'a'"));
    locks = client();  // closes it
    EXPECT_GT(server.pttl("a").value_or(0ms), 40s);
    EXPECT_THAT(lines.with("'a'"), ::testing::IsEmpty());
}

TEST_F(COptions, a_call_waits_for_a_holder_but_not_for_an_outage) {
    const cxx11::LockOptions how{.wait = cxx11::endless, .wait_unreachable = 1s};
    auto held = rival.acquire("a", 60s);
    auto waiter = std::async(std::launch::async, [&] { return locks.acquire_with("a", how); });
    ASSERT_TRUE(has_waiter("a"));
    EXPECT_THAT(held.unlock(), is_ok());
    held = waiter.get();
    EXPECT_THAT(held, is_ok());

    waiter = std::async(std::launch::async, [&] { return rival.acquire_with("a", how); });
    ASSERT_TRUE(has_waiter("a"));
    server.kill();
    EXPECT_THAT(waiter.get(), Is(REDLOCK_UNREACHABLE, "redis.sock"));
}

TEST_F(COptions, a_call_fails_at_once_if_the_server_hangs_or_is_in_quarantine) {
    const cxx11::LockOptions how{.wait = cxx11::endless, .wait_unreachable = 0ms};
    ASSERT_THAT(locks.acquire("warm-up", 60s), is_ok());
    server.pause();
    EXPECT_THAT(locks.acquire_with("a", how), Is(REDLOCK_UNREACHABLE, "timeout"));
    server.resume();
    server.query({"FLUSHALL"});
    EXPECT_TRUE(eventually(patience, [&] {  // a busy machine may be late instead
        return ::testing::Value(client().acquire_with("b", how),
                                Is(REDLOCK_UNREACHABLE, "wait_unreachable_ms if"));
    }));
}

TEST_F(COptions, a_bad_field_is_named) {
    const auto with = [this](std::int64_t redlock_options::* field, std::int64_t value,
                             std::uint32_t flags = REDLOCK_RENEW) {
        redlock_options options = REDLOCK_OPTIONS_INIT;
        options.flags = flags;
        options.*field = value;
        return acquiring(&options);
    };
    for (const std::int64_t value : {INT64_MIN, std::int64_t{-1}}) {
        EXPECT_THAT(with(&redlock_options::wait_unreachable_ms, value), is_invalid("wait_unreachable is -"));
        EXPECT_THAT(with(&redlock_options::renew_limit_ms, value), is_invalid("renew_limit is -"));
        EXPECT_THAT(with(&redlock_options::at_least_ms, value), is_invalid("at_least is -"));
    }
    EXPECT_THAT(with(&redlock_options::wait_unreachable_ms, INT64_MAX - 1), is_invalid("REDLOCK_FOREVER"));
    EXPECT_THAT(with(&redlock_options::renew_limit_ms, 9999), is_invalid("at least the ttl"));
    EXPECT_THAT(with(&redlock_options::renew_limit_ms, 60'000, 0),
                is_invalid("needs the flag REDLOCK_RENEW"));
    EXPECT_THAT(with(&redlock_options::renew_limit_ms, INT64_MAX - 1), is_ok());
    EXPECT_THAT(with(&redlock_options::at_least_ms, INT64_MAX), is_invalid("from 0 to the ttl"));
    EXPECT_THAT(with(&redlock_options::ttl_ms, 1000, 8), is_invalid("does not know the flags 8"));
    const redlock_options zeros{};
    EXPECT_THAT(acquiring(&zeros), is_invalid("REDLOCK_OPTIONS_INIT"));
}

TEST_F(COptions, the_fields_of_a_later_release_are_refused_only_if_they_are_set) {
    struct {
        redlock_options known = REDLOCK_OPTIONS_INIT;
        std::int64_t added = 0;
    } later;
    later.known.size = sizeof later;
    EXPECT_THAT(acquiring(&later.known), is_ok());
    later.added = 1;
    EXPECT_THAT(acquiring(&later.known), Is(REDLOCK_INVALID_ARGUMENT, "does not know"));
}

}  // namespace
}  // namespace redlock::test
