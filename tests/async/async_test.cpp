// SPDX-License-Identifier: Apache-2.0
// Tests asynchronous calls on real servers: their results, which thread resumes them, and what happens to
// abandoned calls.
#include <gmock/gmock.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

#include "async/async_parts.hpp"
#include "integration/waiting_parts.hpp"
#include "support/asleep.hpp"
#include "support/fake_node.hpp"
#include "support/sanitizers.hpp"

namespace redlock::test {
namespace {

using testing::HasSubstr;

TEST(Async, awaits_a_named_task) {
    const auto inner = []() -> Task<std::string> { co_return std::string(100, 'x'); };
    const auto outer = [&]() -> Task<std::string> {
        auto task = inner();
        auto text = co_await task;
        co_return text;
    };
    EXPECT_EQ(sync_wait(outer()), std::string(100, 'x'));
}

TEST(Async, awaits_tasks_in_containers) {
    int ended = 0;
    const auto count = [&]() -> Task<> {
        ++ended;
        co_return;
    };
    const auto inner = []() -> Task<std::string> { co_return std::string(100, 'x'); };
    const auto outer = [&]() -> Task<std::string> {
        std::vector<Task<>> tasks;
        tasks.push_back(count());
        co_await tasks.front();
        std::optional<Task<std::string>> task{inner()};
        auto text = co_await *task;
        co_return text;
    };
    EXPECT_EQ(sync_wait(outer()), std::string(100, 'x'));
    EXPECT_EQ(ended, 1);
}

TEST(Async, reads_joins_shares_and_takes_permits) {
    Cluster cluster{3};
    Options options = patient();
    options.pass_limit = 60s;
    auto locks = connect_to(cluster, options);
    const auto all = [&]() -> Task<> {
        const auto first = co_await locks.async_try_lock(shared("name"), 60s);
        const auto second = co_await locks.async_lock(shared("name"), {.ttl = 60s, .wait = 10s});
        EXPECT_EQ(first.value().token(), second.value().token());
        auto writer = co_await locks.async_try_lock("other", 60s);
        const auto done = co_await writer.value().async_share();
        EXPECT_TRUE(done && writer->is_shared());
        const auto permit = co_await locks.async_lock(one_of("gpu", 1), {.ttl = 60s, .wait = 10s});
        EXPECT_EQ(permit.value().resource(), "gpu/0");
    };
    sync_wait(all());
    EXPECT_TRUE(driven_until(locks, [&] { return cluster.keys_left().empty(); }));
}

TEST(Async, returns_the_same_results_as_the_blocking_calls) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    const auto all = [&]() -> Task<int> {
        auto lock = co_await locks.async_lock("name", {.ttl = 60s, .wait = 10s});
        EXPECT_TRUE(lock) << lock.error().message();
        EXPECT_EQ(lock->resource(), "name");
        EXPECT_GT(lock->fencing_token(), 0U);
        EXPECT_GT(lock->remaining(), 50s);
        const auto denied = co_await locks.async_try_lock("name", 60s);
        EXPECT_EQ(denied.error(), errc::contended) << denied.error().message();
        const auto extended = co_await lock->async_extend(120s);
        EXPECT_TRUE(extended) << extended.error().message();
        EXPECT_GT(lock->remaining(), 100s);
        const Handoff handoff = lock->detach();
        auto adopted = co_await locks.async_adopt(handoff, {.ttl = 60s});
        EXPECT_TRUE(adopted) << adopted.error().message();
        EXPECT_GE(adopted->fencing_token(), handoff.fencing_tokens.front());
        const auto unlocked = co_await adopted->async_unlock();
        EXPECT_TRUE(unlocked) << unlocked.error().message();
        const auto again = co_await adopted->async_unlock();
        EXPECT_EQ(again.error(), errc::lost);
        co_return 7;
    };
    EXPECT_EQ(sync_wait(all()), 7);
    EXPECT_TRUE(is_clean(cluster));
}

TEST(Async, a_call_that_can_never_succeed_fails_at_once) {
    Redlock locks{dead_unix_uri()};
    EXPECT_EQ(sync_wait(locks.async_try_lock("", 60s)).error(), errc::invalid_argument);
    EXPECT_EQ(sync_wait(locks.async_lock("name", {.ttl = 0s})).error(), errc::invalid_argument);
    EXPECT_EQ(sync_wait(locks.async_adopt(Handoff{}, {})).error(), errc::invalid_argument);
    Lock none;
    EXPECT_EQ(sync_wait(none.async_extend(1s)).error(), errc::lost);
    EXPECT_EQ(sync_wait(none.async_unlock()).error(), errc::lost);
    const Redlock taken = std::move(locks);
    EXPECT_EQ(sync_wait(locks.async_try_lock("name", 60s)).error(),  // NOLINT(bugprone-use-after-move)
              errc::invalid_argument);
}

TEST(Async, throws_the_same_exceptions_as_the_blocking_call) {
    Cluster cluster{3};
    Options options = patient();
    options.retry.decide = [](std::uint32_t, const Failure&) -> std::optional<std::chrono::milliseconds> {
        throw std::runtime_error{"no more"};
    };
    auto locks = connect_to(cluster, options);
    const auto held = locks.try_lock("name", 60s);
    ASSERT_TRUE(held);
    EXPECT_THROW(static_cast<void>(sync_wait(locks.async_lock("name", {.ttl = 60s, .wait = 10s}))),
                 std::runtime_error);
}

// ---- which thread resumes ----------------------------------------------------------------------------

TEST(Async, R32_coroutines_resume_on_the_thread_that_calls_run_and_may_block_there) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    std::atomic<bool> is_done{false};
    std::thread::id resumed_on;
    const auto work = [&]() -> Started {
        auto lock = co_await locks.async_try_lock("name", 60s);
        EXPECT_TRUE(lock) << lock.error().message();
        resumed_on = std::this_thread::get_id();
        EXPECT_TRUE(got(locks.try_lock("other", 60s)))
            << "a coroutine may make a blocking call on the same Redlock";
        is_done = true;
    };
    const Started started = work();
    // A blocking call runs the I/O too, but does not resume other callers' coroutines.
    EXPECT_TRUE(got(locks.try_lock("another", 60s)));
    EXPECT_FALSE(is_done);
    const std::jthread driver{[&](const std::stop_token& stop) { locks.run(stop); }};
    const std::thread::id driving = driver.get_id();
    ASSERT_TRUE(eventually(patience, [&] { return is_done.load(); }));
    EXPECT_EQ(resumed_on, driving);
}

TEST(Async, an_executor_gets_the_work) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    std::promise<std::function<void()>> posted;  // set by the driver
    const AsyncOptions options{[&](std::function<void()> work) { posted.set_value(std::move(work)); }};
    bool is_done = false;
    const auto work = [&]() -> Started {
        EXPECT_TRUE(got(co_await locks.async_try_lock("name", 60s, options)));
        is_done = true;
    };
    const Started started = work();
    auto next = posted.get_future();
    while (next.wait_for(0s) != std::future_status::ready) static_cast<void>(got(locks.try_lock("any", 60s)));
    EXPECT_FALSE(is_done);
    next.get()();
    EXPECT_TRUE(is_done);
}

TEST(Async, an_executor_that_runs_the_work_at_once_or_throws_does_no_harm) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    const AsyncOptions at_once{[](const std::function<void()>& work) { work(); }};
    const AsyncOptions full{
        [](const std::function<void()>&) { throw std::runtime_error{"the queue is full"}; }};
    std::atomic<int> done{0};
    // Any driver may resume this coroutine, including a thread of the library.
    const auto work = [&](const AsyncOptions& options) -> Task<> {
        auto lock = co_await locks.async_try_lock("name" + std::to_string(done), 60s, options);
        EXPECT_TRUE(lock) << lock.error().message();
        EXPECT_TRUE(got(locks.try_lock("other", 60s)));
        ++done;
    };
    spawn(work(at_once));
    while (done < 1) static_cast<void>(got(locks.try_lock("any", 60s)));
    spawn(work(full));
    while (done < 2) static_cast<void>(got(locks.try_lock("any", 60s)));
}

// A coroutine waits for the resource ahead of a thread, and that thread may be the only one left to run the
// I/O. The test repeats, because a library thread takes over any work that is unfinished when the loop stops.
TEST(Async, a_thread_that_waits_behind_a_coroutine_drives_for_it) {
    Cluster cluster{3};
    for (int i = 0; i < 4; ++i) {
        auto elsewhere = connect_to(cluster);
        auto locks = connect_to(cluster);
        warm_up(locks);
        auto held = elsewhere.try_lock("name", 600s);
        ASSERT_TRUE(held);
        bool is_over = false;
        const auto work = [&]() -> Started {
            const auto lock = co_await locks.async_lock("name", {.ttl = 300ms, .wait = forever});
            is_over = true;
        };
        const Started started = work();
        do {
            locks.run_for(200ms);
        } while (!are_queued(cluster, "name", 1));
        ASSERT_TRUE(held->unlock());
        ASSERT_TRUE(got(locks.lock("name", {.ttl = 600s, .wait = patience})));
        EXPECT_TRUE(driven_until(locks, [&] { return is_over; }));
    }
}

TEST(Async, a_thread_that_waits_behind_another_drives_for_coroutines_that_begin_later) {
    Cluster cluster{3};
    auto elsewhere = connect_to(cluster);
    auto locks = connect_to(cluster);
    auto held_here = locks.lock("name", {.ttl = 600s});
    auto held_there = elsewhere.try_lock("other", 600s);
    ASSERT_TRUE(held_here && held_there);
    std::atomic<pid_t> id{0};
    std::thread next{[&] {
        id = ::gettid();
        EXPECT_TRUE(got(locks.lock("name", {.ttl = 600s, .wait = forever})));
    }};
    EXPECT_TRUE(eventually(patience, [&] { return id != 0 && is_asleep(id); }));
    std::atomic<bool> has_other{false};
    const AsyncOptions on_any_thread{[](const std::function<void()>& go_on) { go_on(); }};
    const auto work = [&]() -> Started {
        has_other = got(co_await locks.async_lock("other", {.ttl = 600s, .wait = forever}, on_any_thread));
    };
    const Started started = work();
    EXPECT_TRUE(are_queued(cluster, "other", 1));
    EXPECT_TRUE(held_there->unlock());
    EXPECT_TRUE(eventually(patience, [&] { return has_other.load(); }));
    EXPECT_TRUE(held_here->unlock());
    next.join();
}

TEST(Async, io_thread_completes_calls_without_run_or_poll) {
    Cluster cluster{3};
    Options options = patient();
    options.io_thread = true;
    std::atomic<bool> is_done{false};
    auto locks = connect_to(cluster, options);
    const auto work = [&]() -> Task<> {
        EXPECT_TRUE(got(co_await locks.async_try_lock("name", 60s)));
        is_done = true;
    };
    spawn(work());
    EXPECT_TRUE(eventually(patience, [&] { return is_done.load(); }));
    EXPECT_TRUE(got(locks.try_lock("name", 60s))) << "a blocking call must work while the I/O thread drives";
}

TEST(Async, a_long_running_coroutine_does_not_delay_renewals) {
    Cluster cluster{3};
    Options options = patient();
    options.io_thread = true;
    std::atomic<bool> was_held{false};
    std::atomic<bool> is_done{false};
    auto locks = connect_to(cluster, options);
    const auto work = [&]() -> Task<> {
        auto lock = co_await locks.async_lock("name", {.ttl = 3s, .wait = 10s, .renew = true});
        EXPECT_TRUE(lock) << lock.error().message();
        // This stands in for long work.
        const auto first = lock->expires_at();
        EXPECT_TRUE(eventually(patience, [&] { return lock->expires_at() - first > 500ms; }));
        was_held = lock->owns_lock();
        is_done = true;
    };
    spawn(work());
    EXPECT_TRUE(eventually(patience, [&] { return is_done.load(); }));
    EXPECT_TRUE(was_held);
}

// A thread in sync_wait() runs only its own task.
TEST(Async, R32_sync_wait_does_not_resume_other_coroutines) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    bool is_done = false;
    const auto work = [&]() -> Started {
        EXPECT_TRUE(got(co_await locks.async_try_lock("name", 60s)));
        is_done = true;
    };
    const Started started = work();
    for (int i = 0; i < 10; ++i) EXPECT_TRUE(sync_wait(locks.async_try_lock("other", 60s))->owns_lock());
    EXPECT_FALSE(is_done);
    EXPECT_TRUE(driven_until(locks, [&] { return is_done; }));
}

TEST(Async, R28_run_for_takes_any_duration) {
    Cluster cluster{1};
    const auto drives = [&](auto time) {
        std::optional<Redlock> locks{connect_to(cluster)};
        const auto work = [&]() -> Started {
            static_cast<void>(co_await locks->async_try_lock("name", 60s));
            locks.reset();  // ends run_for()
        };
        const Started started = work();
        locks->run_for(time);
        return started.is_done();
    };
    EXPECT_TRUE(drives(forever));
    EXPECT_TRUE(drives(std::chrono::hours::max()));
    EXPECT_TRUE(drives(std::chrono::nanoseconds::max()));
    EXPECT_FALSE(drives(std::chrono::nanoseconds::min()));
    EXPECT_FALSE(drives(-forever));
}

// ---- an external event loop --------------------------------------------------------------------------

TEST(AsyncLoop, the_handle_says_when_to_poll) {
    Cluster cluster{3};
    auto locks = connect_to(cluster, without_quarantine());
    const int handle = locks.native_handle();
    EXPECT_EQ(locks.native_handle(), handle);
    const auto other = connect_to(cluster);
    int cycles = 0;
    const auto work = [&]() -> Started {
        for (; cycles < 100; ++cycles) {
            auto lock = co_await locks.async_lock("name", {.ttl = 60s, .wait = 10s});
            EXPECT_TRUE(lock) << lock.error().message();
            if (cycles % 2 != 0) continue;
            const auto unlocked = co_await lock->async_unlock();
            EXPECT_TRUE(unlocked);
        }
    };
    const Started started = work();
    int polls = 0;
    for (pollfd ready{handle, POLLIN, 0}; !started.is_done(); ++polls) {
        ASSERT_EQ(::poll(&ready, 1, 20'000), 1);
        locks.poll();
    }
    EXPECT_LT(polls, 10'000) << "the handle must not stay readable forever";
    for (RedisServer& node : cluster) node.restart();
    cycles = 0;
    const Started more = work();
    for (pollfd ready{handle, POLLIN, 0}; !more.is_done();) {
        ASSERT_EQ(::poll(&ready, 1, 20'000), 1) << "the handle must still become readable after reconnects";
        locks.poll();
    }
}

TEST(AsyncLoop, native_handle_does_not_wake_the_loop) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    warm_up(locks);
    pollfd ready{locks.native_handle(), POLLIN, 0};
    while (::poll(&ready, 1, 50) == 1) locks.poll();
    int wakes = 0;
    for (int i = 0; i < 10; ++i) {
        EXPECT_EQ(locks.native_handle(), ready.fd);
        wakes += ::poll(&ready, 1, 0);
        locks.poll();
    }
    EXPECT_LT(wakes, 3);  // a timer may fire
}

// A modal dialog does this while it waits for the user.
TEST(AsyncLoop, a_coroutine_may_wait_in_a_loop_of_its_own) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    pollfd ready{locks.native_handle(), POLLIN, 0};
    const auto poll_once = [&] {
        ASSERT_EQ(::poll(&ready, 1, 20'000), 1);
        locks.poll();
    };
    bool has_other = false;
    const auto take_other = [&]() -> Started {
        has_other = got(co_await locks.async_try_lock("other", 60s));
    };
    const auto work = [&]() -> Started {
        EXPECT_TRUE(got(co_await locks.async_try_lock("name", 60s)));
        const Started other = take_other();
        while (!other.is_done()) poll_once();
    };
    for (const Started started = work(); !started.is_done();) poll_once();
    EXPECT_TRUE(has_other);
}

TEST(AsyncLoop, a_lock_is_released_even_if_the_driver_is_busy) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    auto other = connect_to(cluster);
    std::atomic<bool> is_working{false};
    std::atomic<bool> may_end{false};
    const auto work = [&]() -> Started {
        {
            auto lock = co_await locks.async_try_lock("name", 600s);
            EXPECT_TRUE(lock) << lock.error().message();
        }
        is_working = true;
        EXPECT_TRUE(eventually(patience, [&] { return may_end.load(); }));
    };
    const Started started = work();
    const std::jthread driver{[&](const std::stop_token& stop) { locks.run(stop); }};
    ASSERT_TRUE(eventually(patience, [&] { return is_working.load(); }));
    EXPECT_TRUE(got(other.lock("name", {.ttl = 60s, .wait = patience})));
    may_end = true;
}

// ---- abandoned calls ---------------------------------------------------------------------------------

// The test destroys the coroutine at each of its suspension points.
TEST(AsyncEnd, a_coroutine_that_is_destroyed_leaves_no_key) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    warm_up(locks);
    const auto work = [&]() -> Started {
        auto lock = co_await locks.async_lock("name", {.ttl = 600s, .wait = 10s, .renew = true});
        EXPECT_TRUE(lock) << lock.error().message();
        EXPECT_TRUE(co_await lock->async_extend(700s));
        const auto denied = co_await locks.async_lock("name", {.ttl = 600s, .wait = 3ms});
        EXPECT_FALSE(denied);
        EXPECT_TRUE(co_await lock->async_unlock());
    };
    bool was_done = false;
    int polls = 0;
    for (; !was_done; ++polls) {
        {
            const Started started = work();
            for (int i = 0; i < polls; ++i) locks.poll();
            was_done = started.is_done();
        }
        if (polls % 50 != 0 && !was_done) continue;
        ASSERT_TRUE(driven_until(locks, [&] { return cluster.keys_left().empty(); })) << polls;
    }
    EXPECT_GT(polls, 1);
    EXPECT_TRUE(got(locks.try_lock("name", 60s)));
}

TEST(AsyncEnd, a_coroutine_may_be_destroyed_after_its_call_has_ended_but_before_it_is_resumed) {
    Cluster cluster{1};
    auto locks = connect_to(cluster);
    warm_up(locks);
    const auto work = [&]() -> Started { static_cast<void>(co_await locks.async_try_lock("name", 600s)); };
    {
        const Started started = work();
        // A blocking call reads the earlier call's answer too, but resumes no coroutine.
        EXPECT_TRUE(got(locks.try_lock("other", 60s)));
        EXPECT_FALSE(started.is_done());
    }
    locks.poll();
    EXPECT_TRUE(driven_until(locks, [&] { return cluster.keys_left().empty(); }));
}

TEST(AsyncEnd, calls_in_progress_are_cancelled_with_their_redlock) {
    Cluster cluster{3};
    auto holder = connect_to(cluster);
    const auto held = holder.try_lock("held", 600s);
    std::optional<Redlock> locks{connect_to(cluster)};
    int cancelled = 0;
    const auto wait = [&]() -> Started {
        const auto lock = co_await locks->async_lock("held", {.ttl = 60s, .wait = forever});
        EXPECT_EQ(lock.error(), errc::cancelled);
        ++cancelled;
    };
    std::vector<Started> waiting;
    for (int i = 0; i < 10; ++i) waiting.push_back(wait());
    locks->run_for(20ms);
    waiting.push_back(wait());
    EXPECT_EQ(cancelled, 0);
    locks.reset();
    EXPECT_EQ(cancelled, 11);
}

// The objects that the coroutine uses may be destroyed right after the Redlock.
TEST(AsyncEnd, the_destructor_waits_for_a_coroutine_running_on_another_thread) {
    Cluster cluster{3};
    Options options = patient();
    options.node_timeout = 300ms;  // lets the other thread start, even on a busy machine
    auto holder = connect_to(cluster);
    const auto held = holder.try_lock("name", 600s);
    std::optional<Redlock> locks{connect_to(cluster, options)};
    std::atomic<bool> is_driven{false};
    std::atomic<bool> is_done{false};
    const auto work = [&]() -> Started {
        static_cast<void>(co_await locks->async_lock("name", {.ttl = 60s, .wait = forever}));
        const auto end = std::chrono::steady_clock::now() + 2 * options.node_timeout;
        while (std::chrono::steady_clock::now() < end) std::this_thread::yield();
        is_done = true;
    };
    const auto look = [&]() -> Started {
        static_cast<void>(co_await locks->async_try_lock("other", 60s));
        is_driven = true;
    };
    const Started working = work();
    const Started looking = look();
    const std::jthread driver{[&](const std::stop_token& stop) { locks->run(stop); }};
    ASSERT_TRUE(eventually(patience, [&] { return is_driven.load(); }));
    EXPECT_FALSE(is_done);
    locks.reset();
    EXPECT_TRUE(is_done);
}

// As above, but the coroutine is already running.
TEST(AsyncEnd, the_destructor_waits_for_a_running_coroutine_without_a_time_limit) {
    Cluster cluster{3};
    Options options = patient();
    options.node_timeout = 50ms;
    std::optional<Redlock> locks{connect_to(cluster, options)};
    std::atomic<bool> is_working{false};
    std::atomic<bool> is_done{false};
    const auto work = [&]() -> Started {
        static_cast<void>(co_await locks->async_try_lock("name", 60s));
        is_working = true;
        const auto end = std::chrono::steady_clock::now() + 10 * options.node_timeout;
        while (std::chrono::steady_clock::now() < end) std::this_thread::yield();
        is_done = true;
    };
    const Started working = work();
    const std::jthread driver{[&](const std::stop_token& stop) { locks->run(stop); }};
    ASSERT_TRUE(eventually(patience, [&] { return is_working.load(); }));
    locks.reset();
    EXPECT_TRUE(is_done);
}

// This happens if a coroutine still unlocks its lock while its Redlock is being destroyed.
TEST(AsyncEnd, a_coroutine_may_block_for_another_call_while_its_redlock_ends) {
    Cluster cluster{3};
    std::optional<Redlock> locks{connect_to(cluster)};
    bool has_lock = false;
    bool is_done = false;
    const auto work = [&]() -> Started {
        auto lock = co_await locks->async_try_lock("name", 600s);
        EXPECT_TRUE(lock) << lock.error().message();
        has_lock = true;
        const auto waited = co_await locks->async_lock("name", {.ttl = 60s, .wait = forever});
        EXPECT_EQ(waited.error(), errc::cancelled);
        static_cast<void>(sync_wait(lock->async_unlock()));
        is_done = true;
    };
    const Started started = work();
    ASSERT_TRUE(driven_until(*locks, [&] { return has_lock; }));
    locks.reset();
    EXPECT_TRUE(is_done);
    EXPECT_TRUE(is_clean(cluster));
}

TEST(AsyncEnd, a_task_may_destroy_the_redlock_that_it_owns) {
    Cluster cluster{3};
    int cancelled = 0;
    const auto program = [&]() -> Task<> {
        auto locks = connect_to(cluster);
        const auto wait = [&]() -> Task<> {
            const auto lock = co_await locks.async_lock("name", {.ttl = 60s, .wait = forever});
            EXPECT_EQ(lock.error(), errc::cancelled);
            ++cancelled;
        };
        const auto held = co_await locks.async_try_lock("name", 60s);
        EXPECT_TRUE(held) << held.error().message();
        for (int i = 0; i < 3; ++i) spawn(wait());
        const auto other = co_await locks.async_try_lock("other", 60s);
        EXPECT_EQ(cancelled, 0);
        {
            const Redlock ending = std::move(locks);
        }
        EXPECT_EQ(cancelled, 3) << "the waiters must resume before the destructor returns";
    };
    sync_wait(program());
}

TEST(AsyncEnd, a_stop_request_ends_a_wait) {
    Cluster cluster{3};
    auto locks = connect_to(cluster);
    const auto held = locks.try_lock("name", 600s);
    std::stop_source stop;
    const auto wait = [&]() -> Started {
        const auto lock = co_await locks.async_lock("name", {.wait = forever, .stop = stop.get_token()});
        EXPECT_EQ(lock.error(), errc::cancelled);
    };
    const Started waiting = wait();
    locks.run_for(10ms);
    EXPECT_FALSE(waiting.is_done());
    std::jthread stopping{[&] { stop.request_stop(); }};
    EXPECT_TRUE(driven_until(locks, [&] { return waiting.is_done(); }));
}

// R17: it does not wait even if nodes hang.
TEST(AsyncEnd, the_destructor_of_an_async_lock_never_waits) {
    Cluster cluster{3};
    Options options = patient();
    options.node_timeout = 60s;
    auto locks = connect_to(cluster, options);
    std::optional<Lock> lock = sync_wait(locks.async_try_lock("name", 600s)).value();
    cluster.pause_first(2);
    const auto before = std::chrono::steady_clock::now();
    lock.reset();
    EXPECT_LT(std::chrono::steady_clock::now() - before, 20s);
    cluster.resume_all();
    EXPECT_TRUE(is_clean(cluster)) << "the keys must be released even if no thread drives";
}

TEST(AsyncEnd, a_lock_outlives_its_redlock) {
    Cluster cluster{3};
    std::optional<Redlock> locks{connect_to(cluster)};
    auto lock = sync_wait(locks->async_try_lock("name", 600s));
    ASSERT_TRUE(lock);
    locks.reset();
    EXPECT_TRUE(lock->owns_lock());
    EXPECT_EQ(sync_wait(lock->async_extend(600s)).error(), errc::cancelled);
    EXPECT_TRUE(lock->extend(600s));
    *lock = Lock{};
    EXPECT_TRUE(is_clean(cluster));
}

// ---- a forked child ----------------------------------------------------------------------------------

// The child has copies of the sockets, so the kernel keeps watching a socket that only the parent has closed.
TEST(AsyncLoop, is_not_woken_for_sockets_that_are_closed) {
    Cluster cluster{3};
    auto locks = connect_to(cluster, without_quarantine());
    pollfd ready{locks.native_handle(), POLLIN, 0};
    const auto lock_once = [&]() -> Started {
        EXPECT_TRUE(got(co_await locks.async_lock("name", {.ttl = 60s, .wait = 10s})));
    };
    const auto poll_until_done = [&] {
        for (const Started started = lock_once(); !started.is_done(); locks.poll()) {
            ASSERT_EQ(::poll(&ready, 1, 20'000), 1);
        }
    };
    poll_until_done();
    const pid_t child = ::fork();
    if (child == 0) {
        for (;;) ::pause();
    }
    for (RedisServer& node : cluster) node.restart();
    poll_until_done();
    const auto earliest_end = std::chrono::steady_clock::now() + 300ms;
    int wakes = 0;
    for (; wakes < 100; ++wakes) {
        const bool is_woken = ::poll(&ready, 1, 50) == 1;
        if (!is_woken && std::chrono::steady_clock::now() >= earliest_end) break;
        if (is_woken) locks.poll();
    }
    EXPECT_LT(wakes, 100) << "the loop never comes to rest";
    ::kill(child, SIGKILL);
    ::waitpid(child, nullptr, 0);
}

// ---- many calls --------------------------------------------------------------------------------------

constexpr std::size_t many = REDLOCK_TEST_IS_SANITIZED != 0 ? 10'000 : 100'000;

TEST(AsyncMany, all_calls_are_served_within_the_concurrency_limit) {
    constexpr std::size_t count = many;
    Cluster cluster{3};
    Options options = patient();
    options.node_timeout = 30s;
    options.async_calls = count;
    auto locks = connect_to(cluster, options);
    warm_up(locks);
    std::size_t done = 0;
    std::size_t refused = 0;
    const auto work = [&](std::size_t i) -> Started {
        auto lock = co_await locks.async_try_lock("name" + std::to_string(i), 600s);
        if (!lock) {
            EXPECT_THAT(lock.error().message(), HasSubstr("Options::async_calls (" + std::to_string(count)));
            ++refused;
            co_return;
        }
        const auto unlocked = co_await lock->async_unlock();
        EXPECT_TRUE(unlocked) << unlocked.error().message();
        ++done;
    };
    std::vector<Started> all;
    cluster.pause_first(2);  // a call that ended would make room for another
    for (std::size_t i = 0; i < count + 3; ++i) all.push_back(work(i));
    cluster.resume_all();
    while (done + refused < all.size()) {  // a busy machine may take long, as long as it makes progress
        const std::size_t before = done + refused;
        ASSERT_TRUE(driven_until(locks, [&] { return done + refused > before; })) << done;
    }
    EXPECT_EQ(done, count);
    EXPECT_TRUE(is_clean(cluster));
}

// There are more releases than the nodes accept at once, and one node accepts nothing.
TEST(AsyncMany, locks_that_are_dropped_together_leave_no_key) {
    constexpr std::size_t count = many / 4;
    Cluster cluster{3};
    Options options = patient();
    options.node_timeout = 30s;
    auto locks = connect_to(cluster, options);
    std::vector<Lock> held;
    std::size_t done = 0;
    const auto work = [&](std::size_t i) -> Started {
        auto lock = co_await locks.async_try_lock("name" + std::to_string(i), 600s);
        ++done;
        if (lock) held.push_back(*std::move(lock));
    };
    std::vector<Started> all;
    // No node may fall behind and miss a lock. Its release would wait for the hung node, for a node_timeout.
    warm_up(locks);
    while (all.size() < count) {
        for (int i = 0; i < 500 && all.size() < count; ++i) all.push_back(work(all.size()));
        ASSERT_TRUE(driven_until(locks, [&] { return done == all.size(); })) << done;
        static_cast<void>(locks.inspect("name0"));  // waits for every node
    }
    EXPECT_EQ(held.size(), count);
    cluster[2].pause();
    held.clear();
    // A busy machine may take long, but the releases must never stop to wait for the hung node.
    for (std::size_t left = count; left > 0;) {
        const std::size_t before = left;
        ASSERT_TRUE(eventually(patience, [&] {
            left = cluster[0].query({"KEYS", "name*"}).elements.size();
            return left < before;
        })) << left;
    }
    cluster[2].resume();
    EXPECT_TRUE(is_clean(cluster)) << "the keys must be released even if no thread drives";
}

TEST(AsyncMany, R18_dropped_locks_do_not_prolong_the_destructor_if_a_quorum_hangs) {
    Cluster cluster{3};
    Options options = patient();
    options.node_timeout = 1s;
    options.backlog = 64;  // 16 releases at a time
    std::optional<Redlock> locks{connect_to(cluster, options)};
    std::vector<Result<Lock>> held;
    for (int i = 0; i < 300; ++i) held.push_back(sync_wait(locks->async_try_lock(std::to_string(i), 600s)));
    cluster.pause_first(2);
    held.clear();
    const auto before = std::chrono::steady_clock::now();
    locks.reset();
    EXPECT_LT((std::chrono::steady_clock::now() - before) / options.node_timeout, 4)
        << "it should take 1, and takes 5 if each timeout prolongs it";
    cluster.resume_all();
}

TEST(AsyncMany, waiters_for_one_resource_end_when_their_redlock_is_destroyed) {
    Cluster cluster{3};
    auto other = connect_to(cluster);
    const auto held = other.try_lock("name", 600s);
    ASSERT_TRUE(eventually(patience, [&] { return cluster.count_holding("name") == 3; }));
    std::optional<Redlock> locks{connect_to(cluster)};
    std::map<std::string, std::size_t> ends;
    const auto wait = [&]() -> Started {
        const auto lock = co_await locks->async_lock("name", {.ttl = 60s, .wait = forever});
        ++ends[to_string(lock.error().code()).data()];
    };
    std::vector<Started> all;
    for (std::size_t i = 0; i < many; ++i) all.push_back(wait());
    locks->run_for(10ms);
    locks.reset();
    EXPECT_THAT(ends, testing::ElementsAre(testing::Pair("cancelled", many)));
    EXPECT_EQ(cluster.count_holding("name"), 3U);
}

}  // namespace
}  // namespace redlock::test
