// SPDX-License-Identifier: Apache-2.0
// Tests FenceGuard, which protects a resource within this process.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <type_traits>
#include <vector>

#include <redlock/fencing.hpp>

#include "support/fence_rule.hpp"

namespace redlock::test {
namespace {

using ::testing::HasSubstr;

constexpr std::uint64_t guarded_token = 1'795'000'000'000'123;  // a typical token

TEST(FenceGuard, admits_the_largest_token_again_and_refuses_a_lower_one) {
    FenceGuard guard;
    EXPECT_EQ(guard.largest("file"), 0U);
    EXPECT_TRUE(guard.admit("file", guarded_token));
    EXPECT_TRUE(guard.admit("file", guarded_token));
    const auto refused = guard.admit("file", guarded_token - 1);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code(), errc::fenced);
    EXPECT_THAT(refused.error().message(), HasSubstr(std::to_string(guarded_token)));
    EXPECT_THAT(refused.error().message(), HasSubstr("'file'"));
    EXPECT_EQ(guard.largest("file"), guarded_token);
    EXPECT_TRUE(guard.admit("file", guarded_token + 1));
    EXPECT_FALSE(guard.admit("file", guarded_token));
}

TEST(FenceGuard, resources_do_not_disturb_each_other) {
    FenceGuard guard;
    EXPECT_TRUE(guard.admit("a", 7));
    EXPECT_TRUE(guard.admit("b", 3));
    EXPECT_FALSE(guard.admit("a", 6));
    EXPECT_TRUE(guard.admit("b", 4));
    EXPECT_EQ(guard.largest("a"), 7U);
}

TEST(FenceGuard, zero_is_not_a_valid_token) {
    FenceGuard guard;
    bool has_run = false;
    const auto refused = guard.apply("file", 0, [&] { has_run = true; });
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code(), errc::invalid_argument);
    EXPECT_FALSE(has_run);
    EXPECT_EQ(guard.largest("file"), 0U);
}

TEST(FenceGuard, a_late_action_does_not_run) {
    FenceGuard guard;
    int runs = 0;
    EXPECT_TRUE(guard.apply("file", 5, [&] { ++runs; }));
    EXPECT_FALSE(guard.apply("file", 4, [&] { ++runs; }));
    EXPECT_EQ(runs, 1);
}

TEST(FenceGuard, admits_a_lower_token_after_forget) {
    FenceGuard guard;
    EXPECT_TRUE(guard.admit("file", 5));
    guard.forget("other");
    EXPECT_FALSE(guard.admit("file", 4));
    guard.forget("file");
    EXPECT_EQ(guard.largest("file"), 0U);
    EXPECT_TRUE(guard.admit("file", 4));
}

// If the check and the write were separate steps, a writer could get between them and this test would fail.
TEST(FenceGuard, check_and_write_are_one_step_for_all_threads) {
    FenceGuard guard;
    std::uint64_t file = 0;  // only the FenceGuard protects it
    std::atomic<std::uint64_t> next{1};
    std::atomic<std::uint64_t> written{0};
    bool went_back = false;
    {
        std::vector<std::jthread> writers;
        for (int i = 0; i < 4; ++i) {
            writers.emplace_back([&] {
                for (int round = 0; round < 5'000; ++round) {
                    const std::uint64_t token = next.fetch_add(1);
                    const auto applied = guard.apply("file", token, [&] {
                        went_back = went_back || file >= token;
                        file = token;
                    });
                    if (applied) ++written;
                }
            });
        }
    }
    EXPECT_FALSE(went_back);
    EXPECT_EQ(file, 20'000U) << "the largest token is always admitted";
    EXPECT_EQ(guard.largest("file"), 20'000U);
    EXPECT_GT(written.load(), 0U);
}

TEST(FenceGuard, refusal_is_an_error_of_its_own) {
    const std::error_code refusal = errc::fenced;
    EXPECT_EQ(refusal.category().name(), std::string{"redlock"});
    EXPECT_EQ(refusal.message(), "fenced");
    for (const errc other : {errc::contended, errc::unreachable, errc::too_slow, errc::cancelled, errc::lost,
                             errc::unknown, errc::invalid_argument}) {
        EXPECT_NE(refusal, std::error_code{other});
        EXPECT_NE(to_string(errc::fenced), to_string(other));
    }
    FenceGuard guard;
    EXPECT_TRUE(guard.admit("file", 2));
    try {
        guard.admit("file", 1).value();
        FAIL() << "no error was thrown";
    } catch (const Error& error) {
        EXPECT_EQ(error.code(), errc::fenced);
        EXPECT_THAT(error.what(), HasSubstr("fenced"));
    }
}

TEST(FenceGuard, tokens_of_2_to_the_53_and_above_are_invalid) {
    FenceGuard guard;
    bool has_run = false;
    for (const std::uint64_t token : {std::uint64_t{1} << 53U, ~std::uint64_t{0}}) {
        const auto refused = guard.apply("file", token, [&] { has_run = true; });
        ASSERT_FALSE(refused) << token;
        EXPECT_EQ(refused.error().code(), errc::invalid_argument) << token;
    }
    EXPECT_FALSE(has_run);
    EXPECT_EQ(guard.largest("file"), 0U) << "a recorded invalid token would block all valid ones";
    EXPECT_TRUE(guard.admit("file", (std::uint64_t{1} << 53U) - 1));
}

// The action may have written before it threw.
TEST(FenceGuard, an_action_that_throws_leaves_its_token_noted) {
    FenceGuard guard;
    EXPECT_TRUE(guard.admit("file", 4));
    const auto fail = [] { throw std::runtime_error{"disk full"}; };
    EXPECT_THROW(static_cast<void>(guard.apply("file", 5, fail)), std::runtime_error);
    EXPECT_EQ(guard.largest("file"), 5U);
    EXPECT_FALSE(guard.admit("file", 4)) << "an older token must be refused";
    EXPECT_TRUE(guard.admit("file", 5)) << "the same token must be able to retry";
    EXPECT_TRUE(guard.admit("file", 6)) << "the action that threw has ended";
}

TEST(FenceGuard, an_action_may_ask_the_guard_again) {
    FenceGuard guard;
    int runs = 0;
    const auto outer = guard.apply("file", 5, [&] {
        ++runs;
        EXPECT_EQ(guard.largest("file"), 5U);
        EXPECT_TRUE(guard.admit("file", 5)) << "an action must be able to use its own token again";
        EXPECT_TRUE(guard.apply("index", 9, [&] { ++runs; }))
            << "an action must be able to use another resource";
        const auto late = guard.admit("file", 4);
        ASSERT_FALSE(late);
        EXPECT_EQ(late.error().code(), errc::fenced);
        guard.forget("other");
    });
    EXPECT_TRUE(outer);
    EXPECT_EQ(runs, 2);
}

// If a later token were admitted, the outer action would go on writing as a stale holder.
TEST(FenceGuard, within_an_action_no_later_token_is_admitted_to_its_resource) {
    FenceGuard guard;
    const auto outer = guard.apply("file", 5, [&] {
        const auto nested = guard.admit("file", 6);
        ASSERT_FALSE(nested);
        EXPECT_EQ(nested.error().code(), errc::invalid_argument);
        EXPECT_THAT(nested.error().message(), HasSubstr("'file'"));
        EXPECT_TRUE(guard.apply("index", 6, [&] { EXPECT_FALSE(guard.admit("file", 6)); }));
    });
    EXPECT_TRUE(outer);
    EXPECT_EQ(guard.largest("file"), 5U);
    EXPECT_TRUE(guard.admit("file", 6)) << "the later token must be admitted once the action has ended";
}

TEST(FenceGuard, apply_returns_the_result_of_the_action) {
    FenceGuard guard;
    const Result<int> bytes = guard.apply("file", 5, [] { return 42; });
    ASSERT_TRUE(bytes);
    EXPECT_EQ(*bytes, 42);
    const std::string text = "text";
    const auto copy = guard.apply("file", 5, [&]() -> const std::string& { return text; });
    static_assert(std::is_same_v<decltype(copy), const Result<std::string>>);
    EXPECT_EQ(copy.value(), "text");
    const auto owned =
        guard.apply("file", 5, [p = std::make_unique<int>(7)]() mutable { return std::move(p); });
    EXPECT_EQ(**owned, 7);
    const Result<int> late = guard.apply("file", 4, [] { return 43; });
    ASSERT_FALSE(late);
    EXPECT_EQ(late.error().code(), errc::fenced);
}

TEST(FenceGuard, a_failure_of_the_action_is_the_failure_of_the_call) {
    FenceGuard guard;
    const auto failed =
        guard.apply("file", 5, []() -> Result<int> { return Failure{errc::unknown, "half written"}; });
    static_assert(std::is_same_v<decltype(failed), const Result<int>>);
    ASSERT_FALSE(failed);
    EXPECT_EQ(failed.error().code(), errc::unknown);
    EXPECT_EQ(guard.apply("file", 5, []() -> Result<int> { return 3; }).value(), 3);
    EXPECT_TRUE(guard.apply("file", 5, []() -> Result<void> { return {}; }));
}

// --- readers -----------------------------------------------------------------------------------------------

TEST(FenceGuard, R50_every_sequence_of_reads_and_writes_follows_the_rule) {
    FenceGuard guard;
    const auto admits = [&](const std::string& name, bool is_write, std::uint64_t token) {
        bool has_run = false;
        const auto action = [&] { has_run = true; };
        const auto done = is_write ? guard.apply(name, token, action) : guard.read(name, token, action);
        EXPECT_EQ(done.has_value(), has_run);
        return has_run;
    };
    EXPECT_EQ(first_breach_of_the_fence_rule(5, admits), "");
}

TEST(FenceGuard, read_returns_the_result_of_the_action_or_names_the_later_writer) {
    FenceGuard guard;
    ASSERT_TRUE(guard.admit("file", 5));
    EXPECT_EQ(*guard.read("file", 9, [] { return std::make_unique<int>(3); }).value(), 3);
    EXPECT_EQ(guard.largest("file"), 9U);
    const auto late = guard.read("file", 4, [] {});
    ASSERT_FALSE(late);
    EXPECT_EQ(late.error().code(), errc::fenced);
    EXPECT_THAT(late.error().message(), HasSubstr("token 5, later than 4"));
    guard.forget("file");
    EXPECT_TRUE(guard.read("file", 4, [] {}));
}

TEST(FenceGuard, read_records_no_invalid_token) {
    FenceGuard guard;
    for (const std::uint64_t token : {std::uint64_t{0}, fencing_token_max + 1}) {
        const auto refused = guard.read("file", token, [] {});
        ASSERT_FALSE(refused);
        EXPECT_EQ(refused.error().code(), errc::invalid_argument);
    }
    EXPECT_EQ(guard.largest("file"), 0U);
}

TEST(FenceGuard, R50_a_nested_call_cannot_make_the_running_action_late) {
    FenceGuard guard;
    const auto later_read = [&] { return guard.read("file", 8, [] {}); };
    const auto read_in_write = guard.apply("file", 5, later_read);
    ASSERT_FALSE(read_in_write);
    EXPECT_THAT(read_in_write.error().message(), HasSubstr("is being written with 5"));
    const auto write_in_read = guard.read("file", 6, [&] { return guard.admit("file", 7); });
    ASSERT_FALSE(write_in_read);
    EXPECT_THAT(write_in_read.error().message(), HasSubstr("is being read with 6"));
    EXPECT_TRUE(guard.read("file", 6, [&] { return guard.admit("file", 6); }));
    EXPECT_TRUE(guard.read("file", 7, later_read));
}

TEST(FenceGuard, R50_a_reader_never_sees_a_later_write_of_another_thread) {
    constexpr std::uint64_t last_write = 4'000;
    FenceGuard guard;
    std::uint64_t data = 0;  // only the guard protects it
    const std::jthread writer{[&] {
        for (std::uint64_t token = 2; token <= last_write; token += 2) {
            static_cast<void>(guard.apply("file", token, [&] { data = token; }));
        }
    }};
    for (std::uint64_t token = 1; token < last_write; token += 2) {
        static_cast<void>(guard.read("file", token, [&] {
            const std::uint64_t before = data;
            std::this_thread::yield();
            EXPECT_EQ(data, before);
            EXPECT_LT(data, token);
        }));
    }
}

}  // namespace
}  // namespace redlock::test
