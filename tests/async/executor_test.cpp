// SPDX-License-Identifier: Apache-2.0
// Tests calls with an executor: what the destructor waits for, and what sync_wait() runs.
#include <sys/resource.h>

#include <atomic>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "async/async_parts.hpp"

namespace redlock::test {
namespace {

// Runs each piece of work on a new thread.
class Pool {
   public:
    [[nodiscard]] AsyncOptions options() {
        return {[this](std::function<void()> work) {
            const std::lock_guard lock{mutex_};
            threads_.emplace_back(std::move(work));
        }};
    }

   private:
    std::mutex mutex_;
    std::vector<std::jthread> threads_;
};

AsyncOptions inline_executor() {
    return {[](const std::function<void()>& work) { work(); }};
}

bool becomes_true(const std::atomic<bool>& flag, std::chrono::nanoseconds within = patience) {
    return eventually(within, [&] { return flag.load(); });
}

TEST(AsyncExecutor, R18_no_thread_is_inside_it_after_the_destructor) {
    Cluster cluster{1};
    Options options = patient();
    options.io_thread = true;
    std::optional<Redlock> locks{connect_to(cluster, options)};
    std::promise<std::function<void()>> posted;
    std::atomic<bool> is_destroyed{false};
    std::atomic<bool> has_returned{false};
    const AsyncOptions slow{[&](std::function<void()> work) {
        posted.set_value(std::move(work));
        EXPECT_FALSE(becomes_true(is_destroyed, 200ms));
        has_returned = true;
    }};
    const auto work = [&]() -> Task<> {
        EXPECT_TRUE(got(co_await locks->async_try_lock("name", 60s, slow)));
    };
    cluster[0].pause();  // so that the coroutine suspends
    spawn(work());
    cluster[0].resume();
    posted.get_future().get()();
    locks.reset();
    is_destroyed = true;
    EXPECT_TRUE(becomes_true(has_returned));
}

// Both begin another call during the destructor, and must not wait for each other there.
TEST(AsyncExecutor, R18_the_destructor_waits_for_coroutines_on_it) {
    Cluster cluster{1};
    std::optional<Redlock> locks{connect_to(cluster)};
    auto held = locks->try_lock("name", 600s).value();
    std::atomic<bool> is_destroyed{false};
    std::atomic<int> done{0};
    Pool pool;
    const AsyncOptions on_pool = pool.options();
    const auto work = [&]() -> Task<> {
        const auto lock = co_await locks->async_lock("name", {.wait = forever}, on_pool);
        EXPECT_EQ(lock.error(), errc::cancelled);
        EXPECT_FALSE(becomes_true(is_destroyed, 200ms));
        static_cast<void>(co_await held.async_extend(600s, on_pool));
        ++done;
    };
    spawn(work());
    spawn(work());
    locks.reset();
    EXPECT_EQ(done, 2);
    is_destroyed = true;
    EXPECT_TRUE(eventually(patience, [&] { return done == 2; }));
}

TEST(AsyncExecutor, R18_its_only_thread_may_destroy_the_redlock) {
    Cluster cluster{1};
    std::optional<Redlock> locks{connect_to(cluster, brisk())};
    std::promise<std::function<void()>> posted;
    const AsyncOptions queued{[&](std::function<void()> work) { posted.set_value(std::move(work)); }};
    const auto work = [&]() -> Started {
        EXPECT_FALSE(got(co_await locks->async_try_lock("name", 60s, queued)));
    };
    const Started started = work();
    locks.reset();
    EXPECT_FALSE(started.is_done());
    posted.get_future().get()();
    EXPECT_TRUE(started.is_done());
}

TEST(AsyncExecutor, R18_work_that_it_waits_for_may_destroy_the_redlock) {
    Cluster cluster{1};
    Options options = brisk();
    options.io_thread = true;
    std::optional<Redlock> locks{connect_to(cluster, options)};
    std::atomic<bool> has_returned{false};
    const AsyncOptions blocking{[&](std::function<void()> work) {
        std::thread{std::move(work)}.join();
        has_returned = true;
    }};
    const auto work = [&]() -> Task<> {
        static_cast<void>(co_await locks->async_try_lock("name", 60s, blocking));
        locks.reset();
    };
    cluster[0].pause();  // so that the coroutine suspends
    spawn(work());
    cluster[0].resume();
    ASSERT_TRUE(becomes_true(has_returned));
    EXPECT_FALSE(locks);
}

// Only the renewer runs the I/O here, so it is the thread that finds the call finished.
TEST(AsyncExecutor, R15_a_blocking_executor_does_not_delay_renewals) {
    Cluster cluster{1};
    auto locks = connect_to(cluster);
    const auto renewed = locks.lock("renewed", {.ttl = 3s, .wait = patience, .renew = true}).value();
    const AsyncOptions at_once = inline_executor();
    std::atomic<bool> is_done{false};
    const auto work = [&]() -> Task<> {
        EXPECT_TRUE(got(co_await locks.async_try_lock("name", 60s, at_once)));
        const auto first = renewed.expires_at();
        EXPECT_TRUE(eventually(patience, [&] { return !renewed || renewed.expires_at() - first > 500ms; }));
        EXPECT_TRUE(renewed.owns_lock());
        is_done = true;
    };
    spawn(work());
    EXPECT_TRUE(becomes_true(is_done));
}

TEST(SyncWait, drives_calls_with_an_executor_and_those_that_follow) {
    Cluster cluster{1};
    Pool pool;
    for (const AsyncOptions& options : {inline_executor(), pool.options()}) {
        auto first = connect_to(cluster);
        auto second = connect_to(cluster);
        const auto work = [&]() -> Task<bool> {
            auto one = co_await first.async_try_lock("one", 60s, options);
            auto two = co_await second.async_try_lock("two", 60s, options);
            const auto unlocked = co_await one.value().async_unlock();
            co_return unlocked&& two;
        };
        EXPECT_TRUE(sync_wait(work()));
        EXPECT_TRUE(is_clean(cluster));
    }
}

TEST(SyncWait, sleeps_while_it_waits_for_the_second_of_two_redlocks) {
    Cluster cluster{1};
    auto first = connect_to(cluster);
    auto second = connect_to(cluster);
    const auto sleeps = [] {
        rusage usage{};
        ::getrusage(RUSAGE_THREAD, &usage);
        return usage.ru_nvcsw;  // NOLINT(*-union-access)
    };
    const auto work = [&]() -> Task<long> {
        const auto held = co_await first.async_try_lock("name", 60s);
        const long before = sleeps();
        const auto denied = co_await second.async_lock("name", {.wait = 500ms});
        EXPECT_FALSE(denied);
        co_return sleeps() - before;
    };
    EXPECT_LT(sync_wait(work()), 100);
}

}  // namespace
}  // namespace redlock::test
