// SPDX-License-Identifier: Apache-2.0
// How a lock of the C interface changes its holder: who has it, its loss, and its hand-over.
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstring>
#include <future>
#include <string>
#include <thread>

#include "c/fixture.hpp"

namespace redlock::test {
namespace {

struct CHolders : WithClients {};

template <class Call, class... Arguments>
[[nodiscard]] cxx11::Result outcome_of(Call call, Arguments... arguments) {
    redlock_error error{-1, "stale"};
    const int code = call(arguments..., &error);
    EXPECT_EQ(error.code, code);
    return {code, error.message};
}

void count(void* calls) { ++*static_cast<std::atomic<int>*>(calls); }

// ---- who holds it ----------------------------------------------------------------------------------------

TEST_F(CHolders, a_client_learns_who_holds_a_lock) {
    const cxx11::Holder nobody = locks.inspect("a");
    EXPECT_TRUE(nobody && !nobody.is_held && nobody.owner.empty() && nobody.remaining == 0ms);

    const std::string longest(1024, 'x');
    for (const std::string& owner : {std::string{"10.0.0.8:80"}, longest}) {
        cxx11::Client named{{"host", server.socket_path()}, {"owner", owner}};
        auto lock = named.acquire("a", 60s);
        EXPECT_EQ(named.inspect("a").owner, owner);
        const cxx11::Holder seen = locks.inspect(std::string{"a"});
        EXPECT_TRUE(seen.is_held && seen.remaining > 40s && seen.remaining <= 60s);
        EXPECT_EQ(seen.owner.substr(0, 64), owner.substr(0, 64));
        EXPECT_THAT(lock.unlock(), is_ok());
    }

    server.query({"SET", "a", "a secret of other code"});
    const cxx11::Holder other = locks.inspect("a");
    EXPECT_TRUE(other.is_held && other.owner.empty() && other.remaining == cxx11::endless);
}

TEST_F(CHolders, a_server_that_cannot_tell_does_not_say_that_a_lock_is_free) {
    cxx11::Client stranger{
        {{"host", server.socket_path()}, {"user", "x"}, {"password", "y"}}, Lines::add, &lines};
    EXPECT_THAT(stranger.inspect("a"), Is(REDLOCK_LOGIN_REFUSED, "WRONGPASS"));
    EXPECT_THAT(stranger.adopt(locks.acquire("c", 60s).detach(), {}), Is(REDLOCK_LOGIN_REFUSED, "WRONGPASS"));
    server.restart();
    EXPECT_THAT(rival.acquire("a", 60s, 0s, REDLOCK_KEEP_DEADLINE), Is(REDLOCK_UNREACHABLE, "quarantine"));
    EXPECT_THAT(locks.inspect("b"), Is(REDLOCK_UNREACHABLE, "quarantine"));
    server.kill();
    EXPECT_THAT(locks.inspect("a"), Is(REDLOCK_UNREACHABLE, "redis.sock"));
}

TEST_F(CHolders, the_holder_of_a_later_release_gets_zeros) {
    struct {
        redlock_holder known;
        std::int64_t added;
    } later{};
    std::memset(&later, 0xff, sizeof later);
    redlock_client* const own = open();
    EXPECT_THAT(outcome_of(redlock_inspect, own, "a", &later.known, sizeof later), is_ok());
    EXPECT_EQ(later.added, 0);
    redlock_close(own);
}

// ---- its loss --------------------------------------------------------------------------------------------

TEST_F(CHolders, the_function_is_called_for_an_expiry_or_a_deleted_key_but_not_for_a_release) {
    std::atomic<int> released{0};
    std::atomic<int> lost{0};
    auto unlocked = locks.acquire("unlocked", 1s, patience);
    auto detached = locks.acquire("detached", 1s, patience);
    for (cxx11::Lock* lock : {&unlocked, &detached}) EXPECT_THAT(lock->on_lost([&] { ++released; }), is_ok());
    EXPECT_THAT(unlocked.unlock(), is_ok());
    EXPECT_NE(detached.detach(), "");

    auto expiring = locks.acquire("expiring", 1100ms, patience);
    auto deleted = locks.acquire("deleted", 60s, 0s, REDLOCK_RENEW);
    for (cxx11::Lock* lock : {&expiring, &deleted}) EXPECT_THAT(lock->on_lost([&] { ++lost; }), is_ok());
    EXPECT_THAT(deleted.on_lost([&] { ++released; }), is_invalid("has a function already"));
    server.query({"DEL", "deleted"});
    EXPECT_TRUE(deleted) << "remaining() asks no server";
    EXPECT_THAT(deleted.extend(60s), Is(REDLOCK_LOST, "'deleted'"));
    EXPECT_TRUE(eventually(patience, [&] { return lost == 2; }));
    EXPECT_EQ(released, 0);
}

TEST_F(CHolders, the_function_may_free_its_lock_whenever_it_is_lost) {
    for (int round = 0; round < 100; ++round) {
        const std::string name = std::to_string(round);
        std::promise<void> freed;
        cxx11::Lock lock = locks.acquire(name, 60s);
        server.query({"DEL", name});
        const auto watch = [&] {
            return lock.on_lost([&lock, &freed, kept = name + std::string(100, ' ')] {
                lock = {};
                EXPECT_GT(kept.size(), 100U);
                freed.set_value();
            });
        };
        EXPECT_THAT(lock.extend(60s), Is(REDLOCK_LOST, ""));  // the token may fire before or after the call
        EXPECT_THAT(watch(), is_ok());
        EXPECT_EQ(freed.get_future().wait_for(patience), std::future_status::ready);
    }
}

TEST_F(CHolders, freeing_a_lock_waits_for_its_function_even_after_the_client_is_closed) {
    std::promise<void> running;
    std::atomic<bool> is_freeing{false};
    bool has_ended = false;
    cxx11::Lock lock = client().acquire("a", 60s);
    const auto function = [&] {
        running.set_value();
        EXPECT_TRUE(eventually(patience, [&] { return is_freeing.load(); }));
        server.query({"PING"});
        has_ended = true;
    };
    ASSERT_THAT(lock.on_lost(function), is_ok());
    static_cast<void>(lock.extend(50ms).code());
    running.get_future().wait();
    is_freeing = true;
    lock = {};
    EXPECT_TRUE(has_ended);
}

// ---- its hand-over ---------------------------------------------------------------------------------------

TEST_F(CHolders, a_lock_passes_from_request_to_request_and_the_last_one_releases_it) {
    auto first = locks.acquire("a", 30s, 0s, REDLOCK_RENEW);
    const std::uint64_t token = first.fencing_token();
    const std::string text = first.detach();
    EXPECT_FALSE(first);
    EXPECT_EQ(first.detach(), "");
    first = {};
    EXPECT_THAT(locks.acquire("a", 30s), Is(REDLOCK_CONTENDED, "'a'"));

    auto second = rival.adopt(text + "\r\n", {.ttl = 10min});
    ASSERT_THAT(second, is_ok());
    EXPECT_EQ(second.fencing_token(), token);
    EXPECT_GT(server.pttl("a").value_or(0ms), 9min);
    auto third = client().adopt(second.detach(), {});
    EXPECT_THAT(third.unlock(), is_ok());
    EXPECT_FALSE(server.get("a"));
    EXPECT_THAT(locks.adopt(text, {}), Is(REDLOCK_LOST, "'a'"));
    locks.shutdown();
    EXPECT_THAT(locks.adopt(text, {}), Is(REDLOCK_CANCELLED, "shutting down"));
}

TEST_F(CHolders, only_one_thread_detaches_a_lock_and_its_text_stays) {
    redlock_client* const own = open();
    for (int round = 0; round < 30; ++round) {
        redlock_lock* lock = nullptr;
        const std::string name = std::to_string(round) + std::string(60'000, 'x');
        ASSERT_EQ(redlock_acquire(own, name.c_str(), 60'000, 0, 0, &lock, nullptr), REDLOCK_OK);
        const char* texts[] = {"stale", "stale"};
        auto other = std::async(std::launch::async, [&] { return redlock_detach(lock, &texts[1], nullptr); });
        EXPECT_EQ(redlock_detach(lock, &texts[0], nullptr) + other.get(), REDLOCK_OK + REDLOCK_LOST);
        ASSERT_NE(texts[0] == nullptr, texts[1] == nullptr);
        EXPECT_THAT(rival.adopt(texts[0] != nullptr ? texts[0] : texts[1], {}), is_ok());
        redlock_lock_free(lock);
    }
    redlock_close(own);
}

// ---- bad input -------------------------------------------------------------------------------------------

TEST_F(CHolders, bad_input_gets_a_code_and_a_message) {
    redlock_client* const own = open();
    redlock_lock* lock = nullptr;
    redlock_holder holder;
    const char* text = "stale";
    EXPECT_THAT(outcome_of(redlock_inspect, nullptr, "a", &holder, sizeof holder),
                is_invalid("client is NULL"));
    EXPECT_THAT(outcome_of(redlock_inspect, own, nullptr, &holder, sizeof holder),
                is_invalid("name is NULL"));
    EXPECT_THAT(outcome_of(redlock_inspect, own, "", &holder, sizeof holder), is_invalid("empty name"));
    EXPECT_THAT(outcome_of(redlock_inspect, own, "a", nullptr, sizeof holder), is_invalid("holder is NULL"));
    for (const std::size_t size : {sizeof(void*), SIZE_MAX})
        EXPECT_THAT(outcome_of(redlock_inspect, own, "a", &holder, size), is_invalid("pass sizeof"));
    EXPECT_THAT(outcome_of(redlock_on_lost, nullptr, count, nullptr), is_invalid("lock is NULL"));
    EXPECT_THAT(outcome_of(redlock_detach, nullptr, &text), is_invalid("lock is NULL"));
    EXPECT_EQ(text, nullptr);
    EXPECT_THAT(outcome_of(redlock_adopt, own, nullptr, nullptr, &lock), is_invalid("text is NULL"));
    EXPECT_THAT(outcome_of(redlock_adopt, nullptr, "a", nullptr, &lock), is_invalid("client is NULL"));
    EXPECT_THAT(outcome_of(redlock_adopt, own, "a", nullptr, nullptr), is_invalid("for the lock is NULL"));
    redlock_close(own);

    for (const char* bad : {"", "a", "redlock1 secret 5 7 9:cut"})
        EXPECT_THAT(locks.adopt(bad, {}),
                    ::testing::AllOf(is_invalid("not the text"), Not(is_invalid("secret"))));
    const std::string with_nul{"a\0b", 3};
    EXPECT_THAT(locks.adopt(with_nul, {}), is_invalid("NUL byte"));
    EXPECT_THAT(locks.inspect(with_nul), is_invalid("NUL byte"));
    EXPECT_THAT((cxx11::Client{{"hots", "a"}}.inspect("a")), is_invalid("unknown name"));
    auto held = locks.acquire("a", 60s);
    EXPECT_THAT(held.on_lost(nullptr), is_invalid("function is NULL"));
    EXPECT_THAT(held.on_lost([] {}), is_ok());
    EXPECT_THAT(cxx11::Lock{}.on_lost([] {}), is_invalid("lock is NULL"));
}

TEST_F(CHolders, a_forked_child_can_only_free_an_inherited_lock) {
    redlock_client* const own = open();
    redlock_lock* lock = nullptr;
    std::atomic<int> calls{0};
    ASSERT_EQ(redlock_acquire(own, "a", 60'000, 0, 0, &lock, nullptr), REDLOCK_OK);
    ASSERT_EQ(redlock_on_lost(lock, count, &calls, nullptr), REDLOCK_OK);
    const pid_t child = ::fork();
    if (child == 0) {
        redlock_holder holder;
        const bool are_refused =
            redlock_on_lost(lock, count, &calls, nullptr) == REDLOCK_INVALID_ARGUMENT &&
            redlock_detach(lock, nullptr, nullptr) == REDLOCK_INVALID_ARGUMENT &&
            redlock_inspect(own, "a", &holder, sizeof holder, nullptr) == REDLOCK_INVALID_ARGUMENT;
        redlock_lock_free(lock);
        ::_exit(are_refused && calls == 0 ? 0 : 1);
    }
    int status = -1;
    EXPECT_EQ(::waitpid(child, &status, 0), child);
    EXPECT_EQ(status, 0);
    EXPECT_EQ(redlock_unlock(lock, nullptr), REDLOCK_OK);
    redlock_lock_free(lock);
    redlock_close(own);
}

}  // namespace
}  // namespace redlock::test
