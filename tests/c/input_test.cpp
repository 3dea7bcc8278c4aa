// SPDX-License-Identifier: Apache-2.0
// Bad input to the C interface gets a code and a message.
#include <cstdint>
#include <cstring>
#include <limits>
#include <memory>
#include <string>
#include <vector>

#include "c/fixture.hpp"
#include "redlock/detail/base/format.hpp"

namespace redlock::test {
namespace {

struct CInput : WithClients {};

// Calls with an error and without one.
template <class Call>
[[nodiscard]] cxx11::Result result_of(const Call& call) {
    redlock_error error{-1, "stale"};
    const int code = call(&error);
    EXPECT_EQ(error.code, code);
    EXPECT_EQ(call(nullptr), code);
    return {code, error.message};
}

// The list is on the heap and has no spare room, so that AddressSanitizer sees a read past its end.
[[nodiscard]] cxx11::Result opening(const std::vector<const char*>& list) {
    return result_of([&](redlock_error* error) {
        auto* opened = reinterpret_cast<redlock_client*>(&error);  // must be overwritten
        const int code = redlock_open(list.data(), nullptr, nullptr, &opened, error);
        EXPECT_EQ(opened != nullptr, code == REDLOCK_OK);
        redlock_close(opened);
        return code;
    });
}

TEST_F(CInput, null_pointers) {
    redlock_client* const own = open();
    const auto acquiring = [](redlock_client* with, const char* name) {
        return result_of([&](redlock_error* error) {
            auto* lock = reinterpret_cast<redlock_lock*>(&error);  // must be overwritten
            const int code = redlock_acquire(with, name, 1000, 0, 0, &lock, error);
            EXPECT_EQ(lock, nullptr);
            return code;
        });
    };
    EXPECT_THAT(acquiring(nullptr, "a"), is_invalid("the client is NULL"));
    EXPECT_THAT(acquiring(own, nullptr), is_invalid("the name is NULL"));
    EXPECT_THAT(result_of([&](auto error) { return redlock_acquire(own, "a", 1000, 0, 0, nullptr, error); }),
                is_invalid("for the lock is NULL"));
    EXPECT_THAT(result_of([](auto error) { return redlock_open(nullptr, nullptr, nullptr, nullptr, error); }),
                is_invalid("for the client is NULL"));
    EXPECT_THAT(result_of([](auto error) { return redlock_extend(nullptr, 1000, error); }),
                is_invalid("the lock is NULL"));
    EXPECT_THAT(result_of([](auto error) { return redlock_unlock(nullptr, error); }),
                is_invalid("the lock is NULL"));
    EXPECT_EQ(redlock_remaining_ms(nullptr), 0);
    EXPECT_EQ(redlock_fencing_token(nullptr), 0U);
    redlock_lock_free(nullptr);
    redlock_shutdown(nullptr);
    redlock_close(nullptr);
    redlock_close(own);
    EXPECT_FALSE(server.get("a"));
}

TEST_F(CInput, durations) {
    using Limits = std::numeric_limits<std::int64_t>;
    using std::chrono::milliseconds;
    auto held = locks.acquire("held", 60s);
    for (const std::int64_t bad :
         {Limits::min(), std::int64_t{-1}, Limits::max() / 1000, Limits::max() - 1}) {
        const std::string number = std::to_string(bad);
        EXPECT_THAT(locks.acquire("a", milliseconds{bad}), is_invalid(number.c_str()));
        EXPECT_THAT(locks.acquire("a", milliseconds{bad}, 1s, REDLOCK_RENEW), is_invalid(number.c_str()));
        EXPECT_THAT(locks.acquire("a", 1s, milliseconds{bad}), is_invalid("or REDLOCK_FOREVER"));
        EXPECT_THAT(held.extend(milliseconds{bad}), is_invalid(number.c_str()));
    }
    EXPECT_THAT(locks.acquire("a", 2ms), is_invalid("the ttl is 2 ms"));
    EXPECT_THAT(locks.acquire("a", cxx11::forever), is_invalid("one year"));
    EXPECT_FALSE(server.get("a"));
    EXPECT_TRUE(held);
    EXPECT_THAT(locks.acquire("a", 365 * 24h, 3650 * 24h, REDLOCK_RENEW), is_ok());
}

TEST_F(CInput, flags_and_names) {
    EXPECT_THAT(locks.acquire("a", 1s, 0ms, 8U | REDLOCK_RENEW), is_invalid("does not know the flags 8"));
    EXPECT_THAT(locks.acquire("a", 1s, 0ms, 1U << 31U), is_invalid("2147483648"));
    EXPECT_THAT(locks.acquire("", 1s), is_invalid("empty name"));
    EXPECT_THAT(locks.acquire(std::string{"a\0b", 3}, 1s), is_invalid("NUL"));
    EXPECT_THAT(locks.acquire(std::string(65'537, 'a'), 1s), is_invalid("65536"));
    EXPECT_THAT(locks.acquire(std::string(65'536, 'a'), 60s), is_ok());

    // A name stays text, even if it looks like a format or like one of our phrases.
    const char* const name = "%s%n redlock::forever é\n\xff";
    const auto held = rival.acquire(name, 60s);
    EXPECT_TRUE(server.get(name));
    EXPECT_THAT(locks.acquire(name, 1s), Is(REDLOCK_CONTENDED, R"('%s%n redlock::forever é\x0a\xff')"));
}

TEST_F(CInput, settings) {
    EXPECT_THAT(opening({"host", "a", "hots", "b", nullptr}), is_invalid("setting number 2 has an unknown"));
    EXPECT_THAT(opening({"host", "a", "host", "b", nullptr}), is_invalid("host is given twice"));
    EXPECT_THAT(opening({"host", "", nullptr}), is_invalid("the setting host is empty"));
    EXPECT_THAT(opening({"host", "a", "port", "65536", nullptr}), is_invalid("the setting port"));
    EXPECT_THAT(opening({"host", "a", "quarantine", "-1s", nullptr}), is_invalid("the setting quarantine"));
    EXPECT_THAT(opening({"nodes", "redis+sentinel://a/main", nullptr}), is_ok());
    EXPECT_THAT(opening({"host", "a", "quarantine", "10000", nullptr}), is_invalid("needs a unit"));
    EXPECT_THAT(opening({"host", "a", "quarantine", "30", nullptr}), is_ok());
    EXPECT_THAT(opening({"environment", "no", nullptr}), is_invalid("no nodes"));
    EXPECT_THAT(opening({"nodes_file", "/no/such/file", nullptr}), Is(REDLOCK_SYSTEM, "nodes_file"));
    EXPECT_THAT(opening({"host", "a", "password", nullptr, "quarantine", nullptr, nullptr}), is_ok());
    const cxx11::Client cut{{"host", "a"}, {"password", std::string{"a\0b", 3}}};
    EXPECT_THAT(cut, is_invalid("setting number 2 has a NUL"));
}

TEST_F(CInput, a_list_that_lacks_a_value_is_not_read_past_its_end_and_shows_no_secret) {
    EXPECT_THAT(opening({"host", nullptr}), is_invalid("the setting host is NULL"));
    EXPECT_THAT(opening({"host", "a", "port", nullptr}), is_invalid("the setting port is NULL"));
    for (const std::vector<const char*>& list : {
             std::vector<const char*>{"host", "a", "port", "password", "hunter2", nullptr},
             {"host", "a", "port", "hunter2", nullptr},
             {"host", "a", "hunter2", "password", nullptr},
             {"host", "redis://:hunter2@a", nullptr},
             {"nodes", "redis://:hunter2@a:port", nullptr},
             {"nodes", "redis://:hunter2@a", "password", "hunter2", nullptr},
         }) {
        const cxx11::Result result = opening(list);
        EXPECT_THAT(result, is_invalid(""));
        EXPECT_THAT(result.message(), Not(HasSubstr("hunter2")));
    }
}

TEST_F(CInput, a_long_message_is_cut_between_two_characters) {
    for (const char* const shift : {"", "a", "aa"}) {
        std::string nodes;
        for (int node = 0; node < 15; ++node) {
            nodes += (node == 0 ? "unix:///" + std::string{shift} : ",unix:///") + std::to_string(node) + "/";
            for (int letter = 0; letter < 30; ++letter) nodes += "€";
        }
        const char* const list[] = {"nodes", nodes.c_str(), nullptr};
        redlock_client* own = nullptr;
        redlock_lock* lock = nullptr;
        const auto error = std::make_unique<redlock_error>();
        ASSERT_EQ(redlock_open(list, Lines::add, &lines, &own, error.get()), REDLOCK_OK) << error->message;
        EXPECT_EQ(redlock_acquire(own, "a", 1000, 0, 0, &lock, error.get()), REDLOCK_UNREACHABLE);
        redlock_close(own);
        const std::string message = error->message;
        EXPECT_THAT(message.size(), ::testing::AllOf(::testing::Ge(1016U), ::testing::Le(1019U)));
        EXPECT_THAT(message, ::testing::StartsWith("unreachable: 'a'"));
        EXPECT_THAT(message, ::testing::EndsWith("..."));
        EXPECT_EQ(redlock::detail::printable(message), message);
    }
}

}  // namespace
}  // namespace redlock::test
