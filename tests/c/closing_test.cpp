// SPDX-License-Identifier: Apache-2.0
// Shutting down and closing a client of the C interface, its log function, and cancelled threads.
#include <pthread.h>
#include <signal.h>

#include <atomic>
#include <cstdint>
#include <future>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "c/fixture.hpp"
#include "support/standard_error.hpp"
#include "support/variables.hpp"

namespace redlock::test {
namespace {

struct CClosing : WithClients {};

TEST_F(CClosing, a_shutdown_ends_waits_and_later_calls_but_no_lock) {
    auto held = rival.acquire("a", 60s);
    auto own = locks.acquire("own", 60s);
    std::vector<std::future<cxx11::Lock>> waiters;
    for (const std::uint32_t flags : {0U, REDLOCK_RENEW, REDLOCK_IGNORE_CANCEL}) {
        waiters.push_back(std::async(std::launch::async,
                                     [&, flags] { return locks.acquire("a", 60s, cxx11::forever, flags); }));
    }
    EXPECT_TRUE(has_waiter("a"));
    locks.shutdown();
    locks.shutdown();
    EXPECT_THAT(locks.acquire("b", 60s), Is(REDLOCK_CANCELLED, "shutting down"));
    EXPECT_THAT(waiters[0].get(), Is(REDLOCK_CANCELLED, "cancelled"));
    EXPECT_THAT(waiters[1].get(), Is(REDLOCK_CANCELLED, "cancelled"));
    EXPECT_THAT(own.extend(60s), is_ok());
    EXPECT_THAT(own.unlock(), is_ok());
    held = {};
    EXPECT_THAT(waiters[2].get(), is_ok());
}

TEST_F(CClosing, a_shutdown_that_races_with_the_first_wait_ends_it) {
    const auto held = rival.acquire("a", 60s);
    for (int round = 0; round < 50; ++round) {
        cxx11::Client fresh = client();
        const std::jthread stopping{[&] { fresh.shutdown(); }};
        EXPECT_THAT(fresh.acquire("a", 60s, cxx11::forever), Is(REDLOCK_CANCELLED, ""));
    }
}

// A signal handler cannot be joined, so its caller sees only the effect.
TEST_F(CClosing, a_client_may_be_closed_as_soon_as_its_shutdown_shows) {
    for (int round = 0; round < 50; ++round) {
        redlock_client* const own = open();
        const std::jthread handler{[own] { redlock_shutdown(own); }};
        redlock_lock* lock = nullptr;
        EXPECT_TRUE(eventually(patience, [&] {
            return redlock_acquire(own, "", 1000, 0, 0, &lock, nullptr) == REDLOCK_CANCELLED;
        }));
        redlock_close(own);
    }
}

std::atomic<cxx11::Client*> signalled_client{nullptr};

// ThreadSanitizer reports a handler that allocates memory or changes errno.
TEST_F(CClosing, a_signal_handler_may_shut_down_on_the_waiting_thread) {
    signalled_client = &locks;
    struct sigaction action{};
    struct sigaction before{};
    action.sa_handler = [](int /*number*/) { signalled_client.load()->shutdown(); };
    action.sa_flags = SA_RESTART;
    ASSERT_EQ(::sigaction(SIGUSR1, &action, &before), 0);
    const auto held = rival.acquire("a", 60s);
    std::thread waiter{
        [&] { EXPECT_THAT(locks.acquire("a", 60s, cxx11::forever), Is(REDLOCK_CANCELLED, "'a'")); }};
    EXPECT_TRUE(has_waiter("a"));
    ::pthread_kill(waiter.native_handle(), SIGUSR1);
    waiter.join();
    ::sigaction(SIGUSR1, &before, nullptr);
}

TEST_F(CClosing, no_call_is_a_cancellation_point) {
    struct Work {
        CClosing& test;
        std::vector<int> codes{};
    } work{*this};
    auto held = rival.acquire("a", 60s);
    const auto run = [](void* context) -> void* {
        auto& [test, codes] = *static_cast<Work*>(context);
        ::pthread_cancel(::pthread_self());
        {
            cxx11::Client own = test.client();
            cxx11::Lock lock = own.acquire("a", 60s, cxx11::forever, REDLOCK_RENEW);
            codes = {lock.code(), lock.extend(60s).code(), lock.unlock().code(),
                     own.acquire("b", 60s).code()};
            own.shutdown();
        }
        int state = PTHREAD_CANCEL_DISABLE;
        ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &state);
        codes.push_back(state == PTHREAD_CANCEL_ENABLE ? REDLOCK_OK : -1);
        return nullptr;
    };
    pthread_t thread{};
    ASSERT_EQ(::pthread_create(&thread, nullptr, run, &work), 0);
    EXPECT_TRUE(has_waiter("a"));
    ::pthread_cancel(thread);
    held = {};
    ::pthread_join(thread, nullptr);
    EXPECT_EQ(work.codes, std::vector<int>(5, REDLOCK_OK));
}

TEST_F(CClosing, closing_waits_for_a_running_log_function) {
    struct Slow {
        std::atomic<int> inside{0};
        std::atomic<bool> may_return{false};
    } slow;
    const auto block = [](void* context, int /*priority*/, const char* /*line*/) {
        auto& state = *static_cast<Slow*>(context);
        ++state.inside;
        state.may_return.wait(false);
        --state.inside;
    };
    cxx11::Client own = client(block, &slow);
    server.kill();
    EXPECT_THAT(own.acquire("a", 60s), Is(REDLOCK_UNREACHABLE, ""));
    ASSERT_TRUE(eventually(patience, [&] { return slow.inside == 1; }));
    auto closed = std::async(std::launch::async, [&] {
        {
            const cxx11::Client closing = std::move(own);
        }
        return slow.inside.load();
    });
    // The C++ library alone gives up on a log after 100 ms.
    EXPECT_EQ(closed.wait_for(500ms), std::future_status::timeout);
    slow.may_return = true;
    slow.may_return.notify_all();
    EXPECT_EQ(closed.get(), 0);
}

TEST_F(CClosing, the_log_function_gets_the_last_sum_and_nothing_afterwards) {
    auto outliving = locks.acquire("a", 300ms, 0ms, REDLOCK_RENEW);
    {
        const cxx11::Client closing = std::move(locks);
    }
    const auto at_close = lines.with("");
    server.kill();
    ASSERT_TRUE(eventually(patience, [&] { return !outliving; }));
    outliving = {};  // this delivers all events
    EXPECT_EQ(lines.with(""), at_close);

    // Closing gives the log's thread only 50 ms, which a busy machine may miss.
    EXPECT_TRUE(eventually(patience, [&] {
        cxx11::Client own = client();
        for (int call = 0; call < 100; ++call)
            EXPECT_THAT(own.acquire("a", 60s), Is(REDLOCK_UNREACHABLE, ""));
        return !lines.with("3 failed to lock 99 more times").empty();
    }));
}

TEST_F(CClosing, the_log_function_may_shut_down_and_close_its_client) {
    std::atomic<redlock_client*> own{nullptr};
    const auto close = [](void* context, int /*priority*/, const char* line) {
        auto& handle = *static_cast<std::atomic<redlock_client*>*>(context);
        if (std::string_view{line}.find(" is down: ") == std::string_view::npos) return;
        redlock_shutdown(handle);
        redlock_close(handle);
        handle = nullptr;
    };
    const std::string path = server.socket_path();
    const char* const list[] = {"host", path.c_str(), nullptr};
    redlock_client* opened = nullptr;
    redlock_lock* lock = nullptr;
    ASSERT_EQ(redlock_open(list, close, &own, &opened, nullptr), REDLOCK_OK);
    ASSERT_EQ(redlock_acquire(opened, "a", 1000, 1000, REDLOCK_RENEW, &lock, nullptr), REDLOCK_OK);
    own = opened;
    server.kill();
    EXPECT_TRUE(eventually(patience, [&] { return own == nullptr; }));
    redlock_lock_free(lock);
}

TEST(CLog, standard_error_gets_the_lines_only_without_a_log_function) {
    const RedisServer server{{.tcp = true, .password = "secret"}};
    const Variables variables{
        {{"REDLOCK_NODES", server.tcp_uri(":hunter2")}, {"REDLOCK_PASSWORD", "secret"}}};
    const StandardError standard_error;
    Lines lines;
    {
        cxx11::Client with{{}, Lines::add, &lines};
        EXPECT_THAT(with.acquire("a", 60s), Is(REDLOCK_LOGIN_REFUSED, ""));
        EXPECT_THAT(lines.first_with("WRONGPASS"), HasSubstr("REDLOCK_PASSWORD is ignored"));
    }
    EXPECT_THAT(standard_error.lines(), ::testing::IsEmpty());
    cxx11::Client without;
    EXPECT_THAT(without.acquire("a", 60s), Is(REDLOCK_LOGIN_REFUSED, ""));
    EXPECT_TRUE(
        eventually(patience, [&] { return !standard_error.lines("redlock: error: failed to").empty(); }));
}

}  // namespace
}  // namespace redlock::test
