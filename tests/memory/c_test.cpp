// SPDX-License-Identifier: Apache-2.0
// The C interface in a forked child, and if memory, threads or descriptors run out.
#include <sys/resource.h>

#include <cerrno>
#include <future>
#include <set>
#include <string>
#include <string_view>

#include "c/fixture.hpp"
#include "memory/child.hpp"
#include "memory/failing_memory.hpp"
#include "memory/failing_system.hpp"

namespace redlock::test {
namespace {

struct CFork : WithClients {};

template <class Outcome>
[[nodiscard]] bool says(const Outcome& outcome, int code, const char* words) {
    return outcome.code() == code &&
           std::string_view{outcome.message()}.find(words) != std::string_view::npos;
}

TEST_F(CFork, a_child_gets_errors_and_disturbs_no_lock_or_wait_of_its_parent) {
    auto held = rival.acquire("a", 60s);
    auto own = locks.acquire("own", 60s, 1s, REDLOCK_RENEW);
    auto waiter = std::async(std::launch::async, [&] { return locks.acquire("a", 60s, cxx11::forever); });
    EXPECT_TRUE(has_waiter("a"));

    const ChildEnd end = run_in_child([&] {
        const char* const words = "the client was made before a fork; make a new one";
        locks.shutdown();
        if (!says(locks.acquire("b", 60s, 1s), REDLOCK_INVALID_ARGUMENT, words)) return 1;
        if (!says(rival.acquire("b", 60s, 1s), REDLOCK_INVALID_ARGUMENT, words)) return 2;
        if (own || !says(own.extend(1s), REDLOCK_INVALID_ARGUMENT, words)) return 3;
        if (!says(own.unlock(), REDLOCK_INVALID_ARGUMENT, words)) return 4;
        cxx11::Client fresh = client();
        const auto lock = fresh.acquire("b", 60s, patience);
        held = {};
        locks = client();  // closes the inherited one, while our own threads run
        rival = client();
        own = {};
        return lock && locks.acquire("c", 60s, patience).unlock() ? 0 : 5;
    });
    EXPECT_TRUE(end.returned(0)) << end.text();

    EXPECT_THAT(own.extend(60s), is_ok());
    EXPECT_THAT(held.unlock(), is_ok());
    EXPECT_THAT(waiter.get(), is_ok());
}

// Each attempt has its own process, which ends if memory runs out while a thread runs the I/O.
struct CShortage : ::testing::Test {
    enum Ending { enough = 1, succeeded, said_system, kept_its_code, wrong, terminated };

    // Returns how `call` ends if its first allocation fails, or its second, and so on. With enough memory it
    // must return `usual`.
    template <class Call>
    [[nodiscard]] std::set<int> endings_of(int usual, const Call& call) {
        const std::string path = server.socket_path();
        const char* const list[] = {"host", path.c_str(), nullptr};
        std::set<int> endings;
        for (long count = 0; count < 10'000 && !endings.contains(enough); ++count) {
            server.query({"DEL", "a", "b"});
            const ChildEnd end = run_in_child([&] {
                redlock_client* client = nullptr;
                redlock_lock* lock = nullptr;
                redlock_error error{};
                redlock_open(list, nullptr, nullptr, &client, nullptr);
                if (redlock_acquire(client, "a", 60'000, 0, 0, &lock, nullptr) != REDLOCK_OK) return wrong;
                memory::fail_after(count);
                const int code = call(list, client, lock, &error);
                const bool was_short = memory::has_failed();
                memory::fail_never();
                if (code != error.code) return wrong;
                if (code == usual && !was_short) return enough;
                if (code == usual)
                    return std::string_view{error.message} == "out of memory" ? kept_its_code : succeeded;
                const bool is_said =
                    std::string_view{error.message}.find("out of memory") != std::string_view::npos;
                return is_said && (code == REDLOCK_SYSTEM || code == REDLOCK_UNKNOWN) ? said_system : wrong;
            });
            EXPECT_TRUE(end.how == ChildEnd::How::returned || end.how == ChildEnd::How::terminated)
                << end.text();
            EXPECT_FALSE(end.returned(wrong)) << "allocation " << count;
            endings.insert(end.how == ChildEnd::How::terminated ? terminated : end.number);
        }
        return endings;
    }

    RedisServer server;
};

using ::testing::IsSupersetOf;

TEST_F(CShortage, opening_says_so_and_never_aborts) {
    const auto endings = endings_of(REDLOCK_OK, [](auto list, auto, auto, redlock_error* error) {
        redlock_client* opened = nullptr;
        const int code = redlock_open(list, nullptr, nullptr, &opened, error);
        return (opened != nullptr) == (code == REDLOCK_OK) ? code : -1;
    });
    EXPECT_THAT(endings, IsSupersetOf({enough, said_system}));
    EXPECT_FALSE(endings.contains(terminated));
}

TEST_F(CShortage, the_calls_say_so_and_keep_their_code_if_only_the_message_fails) {
    const auto acquiring = [](const char* name, std::int64_t wait) {
        return [=](auto, redlock_client* client, auto, redlock_error* error) {
            redlock_lock* lock = nullptr;
            const int code = redlock_acquire(client, name, 60'000, wait, REDLOCK_RENEW, &lock, error);
            return (lock != nullptr) == (code == REDLOCK_OK) ? code : -1;
        };
    };
    const auto extending = [](auto, auto, auto lock, auto error) {
        return redlock_extend(lock, 60'000, error);
    };
    const auto unlocking = [](auto, auto, auto lock, auto error) { return redlock_unlock(lock, error); };
    EXPECT_THAT(endings_of(REDLOCK_OK, acquiring("b", 5000)), IsSupersetOf({enough, said_system}));
    EXPECT_THAT(endings_of(REDLOCK_CONTENDED, acquiring("a", 0)),
                IsSupersetOf({enough, said_system, kept_its_code}));
    EXPECT_THAT(endings_of(REDLOCK_OK, extending), IsSupersetOf({enough, said_system}));
    EXPECT_THAT(endings_of(REDLOCK_OK, unlocking), IsSupersetOf({enough, said_system}));
}

TEST_F(CShortage, a_result_without_memory_keeps_its_code) {
    memory::fail_after(0);
    const cxx11::Result result{REDLOCK_LOST, "lost"};
    memory::fail_never();
    EXPECT_THAT(result, Is(REDLOCK_LOST, "out of memory"));
}

TEST_F(CShortage, a_lack_of_threads_or_descriptors_has_a_message_and_passes) {
    const ChildEnd end = run_in_child([&] {
        cxx11::Client locks{{"host", server.socket_path()}};
        {
            const Refused threads{SystemCall::pthread_create, EAGAIN};
            if (!says(locks.acquire("a", 60s, 1s), REDLOCK_SYSTEM, "ulimit -u")) return 1;
        }
        if (!locks.acquire("a", 60s, patience).unlock()) return 2;
        const rlimit none{0, 0};
        ::setrlimit(RLIMIT_NOFILE, &none);
        return says(cxx11::Client{{"host", server.socket_path()}}, REDLOCK_SYSTEM, "ulimit -n") ? 0 : 3;
    });
    EXPECT_TRUE(end.returned(0)) << end.text();
}

}  // namespace
}  // namespace redlock::test
