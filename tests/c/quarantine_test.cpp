// SPDX-License-Identifier: Apache-2.0
// The quarantine through the C interface.
#include <cstdint>
#include <future>
#include <string>

#include "c/fixture.hpp"

namespace redlock::test {
namespace {

struct CQuarantine : WithClients {
    static int acquire(redlock_client* opened, std::int64_t wait_ms, std::uint32_t flags) {
        redlock_lock* lock = nullptr;
        const int code = redlock_acquire(opened, "a", 10'000, wait_ms, flags, &lock, nullptr);
        redlock_lock_free(lock);
        return code;
    }
};

TEST_F(CQuarantine, a_new_client_waits_it_out_unless_it_is_too_long) {
    server.query({"FLUSHALL"});
    cxx11::Client long_one{{{"host", server.socket_path()}, {"quarantine", "1h"}}, Lines::add, &lines};
    EXPECT_THAT(long_one.acquire("a", 1s), Is(REDLOCK_UNREACHABLE, "raise the wait"));
    cxx11::Client short_one{{{"host", server.socket_path()}, {"quarantine", "1s"}}, Lines::add, &lines};
    EXPECT_THAT(short_one.acquire("a", 1s), is_ok());
}

TEST_F(CQuarantine, a_call_that_keeps_its_deadline_does_not_wait_it_out) {
    server.query({"FLUSHALL"});
    for (const std::int64_t wait_ms : {0, 100}) {
        redlock_client* const opened = open();
        EXPECT_EQ(acquire(opened, wait_ms, REDLOCK_KEEP_DEADLINE), REDLOCK_UNREACHABLE);
        redlock_close(opened);
    }
}

TEST_F(CQuarantine, a_shutdown_ends_the_wait_of_a_call_without_a_wait) {
    server.query({"FLUSHALL"});
    redlock_client* const opened = open();
    auto call = std::async(std::launch::async, [&] { return acquire(opened, 0, 0); });
    EXPECT_THAT(lines.first_with("quarantine"), HasSubstr("may have forgotten locks"));
    redlock_shutdown(opened);
    EXPECT_EQ(call.get(), REDLOCK_CANCELLED);
    redlock_close(opened);
}

TEST_F(CQuarantine, a_holder_keeps_its_lock_through_a_crash) {
    auto lock = locks.acquire("a", 30s);
    ASSERT_THAT(rival.acquire("a", 30s), Is(REDLOCK_CONTENDED, "'a'"));
    server.restart();
    EXPECT_THAT(rival.acquire("a", 30s), Is(REDLOCK_UNREACHABLE, "it has restarted"));
    EXPECT_THAT(lock.extend(30s), is_ok());
    EXPECT_TRUE(server.get("a"));
}

TEST_F(CQuarantine, a_missing_right_ends_even_an_endless_wait) {
    server.query({"ACL", "SETUSER", "blind", "on", ">secret", "~*", "+@all", "-info"});
    server.query({"ACL", "SETUSER", "keyless", "on", ">secret", "~a", "~{a}*", "+@all"});
    const auto acquire_as = [&](const char* user) {
        cxx11::Client limited{
            {{"host", server.socket_path()}, {"user", user}, {"password", "secret"}}, Lines::add, &lines};
        return limited.acquire("a", 30s, cxx11::forever);
    };
    EXPECT_THAT(acquire_as("blind"), Is(REDLOCK_LOGIN_REFUSED, "+info"));
    EXPECT_THAT(acquire_as("keyless"), Is(REDLOCK_LOGIN_REFUSED, "~redlock-since"));
}

}  // namespace
}  // namespace redlock::test
