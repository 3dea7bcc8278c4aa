// SPDX-License-Identifier: Apache-2.0
// Tests <redlock/asio.hpp> with standalone Asio. boost_asio_test.cpp runs the same tests with Boost.Asio.
#include "redlock/asio.hpp"

#ifdef REDLOCK_BOOST_ASIO
#define ASIO_HEADER(name) <boost/asio/name>
#else
#define ASIO_HEADER(name) <asio/name>
#endif
#include ASIO_HEADER(bind_executor.hpp)
#include ASIO_HEADER(co_spawn.hpp)
#include ASIO_HEADER(detached.hpp)
#include ASIO_HEADER(io_context.hpp)
#include ASIO_HEADER(steady_timer.hpp)
#include ASIO_HEADER(thread_pool.hpp)
#include ASIO_HEADER(use_awaitable.hpp)
#include ASIO_HEADER(use_future.hpp)
#ifdef REDLOCK_ASIO_CANCELS
#include ASIO_HEADER(bind_cancellation_slot.hpp)
#include ASIO_HEADER(cancellation_signal.hpp)
#endif
#if defined(REDLOCK_ASIO_CANCELS) && !defined(REDLOCK_BOOST_ASIO)
#include <asio/experimental/as_tuple.hpp>
#include <asio/experimental/deferred.hpp>
#endif

#include <atomic>
#include <cstddef>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>

#include "integration/fixture.hpp"
#include "redlock/production.hpp"
#include "support/reused_descriptors.hpp"

namespace redlock::test {
namespace {

namespace net = redlock::asio::net;
using AsioRedlock = redlock::asio::Redlock;

#ifdef REDLOCK_BOOST_ASIO
#define ASIO_SUITE BoostAsio
#else
#define ASIO_SUITE Asio
#endif

TEST(ASIO_SUITE, a_forked_child_keeps_the_descriptors_that_it_has_reused) {
    net::io_context context;
    std::optional<AsioRedlock> locks{std::in_place, context, "unix:///none"};
    const auto destroy = [&] {
        locks.reset();
        context.poll();
    };
    EXPECT_EQ(reused_descriptors_closed_by(destroy), 0);
}

TEST(ASIO_SUITE, takes_settings) {
    net::io_context context;
    const auto settings = Settings::from({{"host", "a"}, {"owner", "me"}, {"environment", "no"}});
    EXPECT_EQ(AsioRedlock(context, settings).blocking().options().owner, "me");
    EXPECT_EQ(AsioRedlock(context.get_executor(), settings).blocking().options().owner, "me");
}

TEST(ASIO_SUITE, coroutines) {
    Cluster cluster{3};
    net::io_context context;
    AsioRedlock locks{context, cluster.uris(), patient()};
    int cycles = 0;
    const auto work = [&](std::string name) -> net::awaitable<void> {
        for (int i = 0; i < 20; ++i) {
            auto lock = co_await locks.async_lock(name, {.ttl = 60s, .wait = 10s}, net::use_awaitable);
            EXPECT_TRUE(lock) << lock.error().message();
            const auto extended = co_await locks.async_extend(*lock, 90s, net::use_awaitable);
            EXPECT_TRUE(extended) << extended.error().message();
            if (i % 2 == 0) {
                const auto unlocked = co_await locks.async_unlock(*lock, net::use_awaitable);
                EXPECT_TRUE(unlocked) << unlocked.error().message();
            }
            ++cycles;
        }
    };
    for (const char* name : {"a", "a", "b"}) net::co_spawn(context, work(name), net::detached);
    context.run();
    EXPECT_EQ(cycles, 60) << "the loop must run until all calls have finished";
    EXPECT_TRUE(is_clean(cluster)) << "releases by destructors must finish without a running loop";
}

TEST(ASIO_SUITE, a_writer_that_shares_lets_readers_in) {
    Cluster cluster{3};
    net::thread_pool pool{1};
    AsioRedlock locks{pool, cluster.uris(), patient()};
    AsioRedlock others{pool, cluster.uris(), patient()};
    Lock writer = locks.async_try_lock("a", 60s, net::use_future).get().value();
    EXPECT_EQ(others.async_try_lock(shared("a"), 60s, net::use_future).get().error(), errc::contended);
    EXPECT_EQ(others.async_share(writer, net::use_future).get().error(), errc::invalid_argument);

    ASSERT_TRUE(locks.async_share(writer, net::use_future).get());
    const auto reader = others.async_try_lock(shared("a"), 60s, net::use_future).get();
    EXPECT_TRUE(reader) << reader.error().message();
    EXPECT_EQ(others.async_try_lock("a", 60s, net::use_future).get().error(), errc::contended);
}

TEST(ASIO_SUITE, futures_callbacks_and_executors) {
    Cluster cluster{3};
    net::thread_pool pool{2};
    net::io_context context;
    AsioRedlock locks{pool, cluster.uris(), patient()};
    std::future<Result<Lock>> future = locks.async_try_lock("a", 60s, net::use_future);
    Result<Lock> lock = future.get();
    ASSERT_TRUE(lock) << lock.error().message();
    EXPECT_EQ(locks.async_try_lock("a", 60s, net::use_future).get().error(), errc::contended);
    std::thread::id called_on;
    locks.async_unlock(*lock, net::bind_executor(context, [&](const Result<void>& result) {
        EXPECT_TRUE(result) << result.error().message();
        called_on = std::this_thread::get_id();
    }));
    context.run();
    EXPECT_EQ(called_on, std::this_thread::get_id()) << "the handler must run on its own executor";
    EXPECT_EQ(locks.async_try_lock("", 60s, net::use_future).get().error(), errc::invalid_argument);
}

// The thread that posts the handler must not touch the loop once the handler can have run. ThreadSanitizer
// detects it if it does.
TEST(ASIO_SUITE, the_loop_of_a_handler_may_be_destroyed_as_soon_as_it_has_run) {
    Cluster cluster{3};
    net::thread_pool pool{2};
    AsioRedlock locks{pool, cluster.uris(), patient()};
    for (int i = 0; i < 100; ++i) {
        net::io_context context;
        bool was_called = false;
        locks.async_try_lock("a", 60s, net::bind_executor(context, [&](const Result<Lock>& lock) {
                                 was_called = lock.has_value();
                             }));
        context.run();
        ASSERT_TRUE(was_called);
    }
}

TEST(ASIO_SUITE, an_exception_from_a_handler_propagates_out_of_the_loop) {
    Cluster cluster{3};
    net::io_context context;
    AsioRedlock locks{context, cluster.uris(), patient()};
    locks.async_try_lock("a", 60s, [](const Result<Lock>&) { throw std::runtime_error{"thrown"}; });
    EXPECT_THROW(context.run(), std::runtime_error);
    context.run();
    EXPECT_TRUE(is_clean(cluster));
}

TEST(ASIO_SUITE, destroying_the_redlock_ends_its_calls_but_keeps_its_locks) {
    Cluster cluster{3};
    net::io_context context;
    std::optional<AsioRedlock> locks{std::in_place, context, cluster.uris(), patient()};
    std::optional<Lock> held;
    std::optional<errc> ended;
    locks->async_try_lock("a", 60s, [&](Result<Lock> lock) {
        held = std::move(lock).value();
        locks->async_lock("a", {.ttl = 60s, .wait = forever},
                          [&](const Result<Lock>& second) { ended = second.error().code(); });
    });
    while (!held) context.run_one();
    context.run_for(5ms);
    EXPECT_FALSE(ended);
    locks.reset();
    context.run();
    EXPECT_EQ(ended, errc::cancelled);
    EXPECT_TRUE(held->owns_lock());
    held.reset();
    EXPECT_TRUE(is_clean(cluster));
}

// The handlers are destroyed with the loop, and never called.
TEST(ASIO_SUITE, the_loop_may_be_destroyed_first) {
    Cluster cluster{3};
    auto context = std::make_unique<net::io_context>();
    std::optional<AsioRedlock> locks{std::in_place, *context, cluster.uris(), patient()};
    const auto alive = std::make_shared<int>();
    locks->async_lock("a", {.ttl = 600s, .wait = forever}, [alive](const Result<Lock>&) { FAIL(); });
    locks.reset();
    context.reset();
    EXPECT_EQ(alive.use_count(), 1);
    EXPECT_TRUE(is_clean(cluster));
}

// The Redlock is owned by a handler that the loop never calls.
TEST(ASIO_SUITE, a_redlock_owned_by_its_own_call_is_destroyed_with_the_loop) {
    Cluster cluster{3};
    auto context = std::make_unique<net::io_context>();
    auto locks = std::make_shared<AsioRedlock>(*context, cluster.uris(), patient());
    const std::weak_ptr<AsioRedlock> alive = locks;
    std::optional<Lock> held;
    locks->async_try_lock("a", 600s, [&](Result<Lock> lock) { held = std::move(lock).value(); });
    context->run();
    locks->async_lock("a", {.ttl = 600s, .wait = forever}, [locks](const Result<Lock>&) { FAIL(); });
    locks.reset();
    context->restart();
    context->run_for(5ms);
    EXPECT_FALSE(alive.expired());
    context.reset();
    EXPECT_TRUE(alive.expired());
    held.reset();
    EXPECT_TRUE(is_clean(cluster));
}

// A handler's allocator that counts its allocations.
template <class T>
struct Counting {
    using value_type = T;
    int* in_use;

    explicit Counting(int& count) : in_use{&count} {}
    template <class U>
    Counting(const Counting<U>& other) : in_use{other.in_use} {}  // NOLINT(google-explicit-constructor)
    T* allocate(std::size_t n) {
        ++*in_use;
        return std::allocator<T>{}.allocate(n);
    }
    void deallocate(T* memory, std::size_t n) {
        --*in_use;
        std::allocator<T>{}.deallocate(memory, n);
    }
    template <class U>
    friend bool operator==(const Counting& a, const Counting<U>& b) {
        return a.in_use == b.in_use;
    }
};

struct OnAllocator {
    using allocator_type = Counting<char>;
    int& in_use;
    bool& was_called;

    [[nodiscard]] allocator_type get_allocator() const noexcept { return allocator_type{in_use}; }
    void operator()(const Result<Lock>& lock) const {
        EXPECT_TRUE(lock) << lock.error().message();
        EXPECT_EQ(in_use, 0) << "the memory must be freed before the handler runs";
        was_called = true;
    }
};

TEST(ASIO_SUITE, uses_the_allocator_of_the_handler) {
    Cluster cluster{3};
    net::io_context context;
    AsioRedlock locks{context, cluster.uris(), patient()};
    int in_use = 0;
    bool was_called = false;
    locks.async_try_lock("a", 60s, OnAllocator{in_use, was_called});
    EXPECT_GT(in_use, 0);
    context.run();
    EXPECT_TRUE(was_called);
}

TEST(ASIO_SUITE, reused_callbacks_and_default_completion_tokens) {
    Cluster cluster{3};
    net::io_context context;
    auto locks = net::use_awaitable.as_default_on(AsioRedlock{context, cluster.uris(), patient()});
    int calls = 0;
    const std::function<void(Result<Lock>)> callback = [&](Result<Lock> lock) {
        EXPECT_TRUE(lock) << lock.error().message();
        ++calls;
    };
    for (const char* name : {"a", "b"}) locks.async_lock(name, {.ttl = 60s, .wait = 10s}, callback);
    const auto work = [&]() -> net::awaitable<void> {
        auto lock = co_await locks.async_lock("c", {.ttl = 60s});
        EXPECT_TRUE(lock) << lock.error().message();
        ++calls;
    };
    net::co_spawn(context, work(), net::detached);
    context.run();
    EXPECT_EQ(calls, 3);
}

TEST(ASIO_SUITE, many_threads_may_run_the_loop) {
    Cluster cluster{3};
    net::thread_pool pool{4};
    AsioRedlock locks{pool, cluster.uris(), patient()};
    std::atomic<int> overlaps{0};
    std::atomic<int> inside{0};
    std::atomic<int> cycles{0};
    const auto work = [&]() -> net::awaitable<void> {
        for (int i = 0; i < 20; ++i) {
            auto lock = co_await locks.async_lock("a", {.ttl = 60s, .wait = 30s}, net::use_awaitable);
            EXPECT_TRUE(lock) << lock.error().message();
            if (++inside > 1) ++overlaps;
            --inside;
            ++cycles;
            const auto unlocked = co_await locks.async_unlock(*lock, net::use_awaitable);
            EXPECT_TRUE(unlocked) << unlocked.error().message();
        }
    };
    for (int i = 0; i < 8; ++i) net::co_spawn(pool, work(), net::detached);
    pool.join();
    EXPECT_EQ(cycles, 160);
    EXPECT_EQ(overlaps, 0);
}

#if defined(REDLOCK_ASIO_CANCELS) && !defined(REDLOCK_BOOST_ASIO)
TEST(ASIO_SUITE, deferred_and_tuples) {
    Cluster cluster{3};
    net::io_context context;
    AsioRedlock locks{context, cluster.uris(), patient()};
    bool is_deferred = true;
    auto later = locks.async_try_lock("a", 60s, net::experimental::deferred);
    std::move(later)([&](const Result<Lock>& lock) { is_deferred = !lock; });
    const auto work = [&]() -> net::awaitable<void> {
        const auto as_tuple = net::experimental::as_tuple(net::use_awaitable);
        const auto [lock] = co_await locks.async_try_lock("b", 60s, as_tuple);
        EXPECT_TRUE(lock) << lock.error().message();
    };
    net::co_spawn(context, work(), net::detached);
    context.run();
    EXPECT_FALSE(is_deferred);
}
#endif

#ifdef REDLOCK_ASIO_CANCELS
TEST(ASIO_SUITE, a_cancellation_ends_a_wait_and_leaves_no_key) {
    Cluster cluster{3};
    auto other = connect_to(cluster);
    const auto held = other.try_lock("a", 600s);
    ASSERT_TRUE(held);
    ASSERT_TRUE(eventually(patience, [&] { return cluster.count_holding("a") == 3; }));
    net::io_context context;
    AsioRedlock locks{context, cluster.uris(), patient()};
    for (const auto type : {net::cancellation_type::terminal, net::cancellation_type::total}) {
        net::cancellation_signal signal;
        std::optional<errc> ended;
        locks.async_lock("a", {.ttl = 600s, .wait = forever},
                         net::bind_cancellation_slot(
                             signal.slot(), [&](const Result<Lock>& lock) { ended = lock.error().code(); }));
        context.restart();
        context.run_for(5ms);
        EXPECT_FALSE(ended);
        signal.emit(type);
        context.run();
        EXPECT_EQ(ended, errc::cancelled);
    }
    EXPECT_EQ(cluster.count_holding("a"), 3U);
    EXPECT_TRUE(other.try_lock("b", 60s)->unlock());
}
#endif

}  // namespace
}  // namespace redlock::test
