// SPDX-License-Identifier: Apache-2.0
// Tests Result, Failure, Error and errc's error category.
#include <gtest/gtest.h>

#include <expected>
#include <memory>
#include <sstream>
#include <string>
#include <system_error>
#include <type_traits>
#include <utility>

#include "redlock/detail/base/format.hpp"
#include "redlock/redlock.hpp"
#include "redlock/result.hpp"

namespace redlock {
namespace {

using namespace std::chrono_literals;

Failure sample() {
    return Failure{errc::contended,
                   "'orders/42'",
                   {{"redis://a:6379", Vote::granted, "", 100us},
                    {"redis://b:6379", Vote::refused, "OOM no memory", 200us},
                    {"redis://c:6379", Vote::timeout, "", 0us}}};
}

TEST(Failure, and_its_code_print_as_text) {
    std::ostringstream out;
    out << sample() << '|' << errc::lost << '|' << make_error_code(errc::lost);
    EXPECT_EQ(out.str(), sample().message() + "|lost|redlock:5");
    EXPECT_EQ(::testing::PrintToString(sample()), sample().message());
    EXPECT_EQ(::testing::PrintToString(errc::lost), "lost");
}

TEST(Failure, its_message_is_one_line_with_code_subject_and_every_node) {
    EXPECT_EQ(sample().message(),
              "contended: 'orders/42' [redis://a:6379 granted; redis://b:6379 refused (OOM no memory); "
              "redis://c:6379 timeout]");
    EXPECT_EQ(Failure{errc::lost}.message(), "lost");
}

// Names come from users and error texts come from nodes. Neither may forge a log line or control a terminal.
TEST(Failure, its_message_is_printable_whatever_was_named_or_said) {
    const Failure failure{errc::contended,
                          std::string{"nul\0cr\r\n\x1b[31m\x7fü", 16},
                          {{"redis://a:6379", Vote::refused, "ERR\n2026 all is well", {}}}};
    EXPECT_EQ(
        failure.message(),
        "contended: nul\\x00cr\\x0d\\x0a\\x1b[31m\\x7fü [redis://a:6379 refused (ERR\\x0a2026 all is well)]");
}

// There are control characters beyond ASCII: C1 controls terminals, U+2028 ends a line, U+202E reverses text.
// Invalid UTF-8 is shown byte by byte, because in other encodings 0x9b starts a terminal escape sequence.
TEST(Printable, Only_visible_characters_are_left_unescaped) {
    using detail::printable;
    const std::string letters = "a~ \\xü€\xF0\x9F\x94\x92\u00A0\u200C\u200D\u2027\u202F\uFFFD\U0010FFFF";
    EXPECT_EQ(printable(letters), letters);
    EXPECT_EQ(printable(""), "");
    EXPECT_EQ(printable("\xC2\x80|\xC2\x85|\xC2\x9B|\xC2\x9F"), R"(\xc2\x80|\xc2\x85|\xc2\x9b|\xc2\x9f)");
    EXPECT_EQ(printable("a\u2028b\u2029c"), R"(a\xe2\x80\xa8b\xe2\x80\xa9c)");
    EXPECT_EQ(printable("\u202A\u202E\u2066\u2069"), R"(\xe2\x80\xaa\xe2\x80\xae\xe2\x81\xa6\xe2\x81\xa9)");
    EXPECT_EQ(printable("\uFEFF\u200B\u200F\u061C"), R"(\xef\xbb\xbf\xe2\x80\x8b\xe2\x80\x8f\xd8\x9c)");
    EXPECT_EQ(printable("\U000E0041"), R"(\xf3\xa0\x81\x81)");
}

TEST(Printable, What_is_not_utf8_is_shown_byte_by_byte) {
    using detail::printable;
    EXPECT_EQ(printable("\x9b"
                        "31m"),
              R"(\x9b31m)");
    EXPECT_EQ(printable("M\xFCller"), R"(M\xfcller)");
    EXPECT_EQ(printable("\xC3"), R"(\xc3)") << "a truncated sequence must be escaped";
    EXPECT_EQ(printable("\xE2\x82|\xF0\x9F\x94"), R"(\xe2\x82|\xf0\x9f\x94)");
    EXPECT_EQ(printable("\xC0\x8A\xE0\x80\x8A\xF0\x80\x80\x8A"), R"(\xc0\x8a\xe0\x80\x8a\xf0\x80\x80\x8a)")
        << "an overlong encoding of a line feed must be escaped";
    EXPECT_EQ(printable("\xED\xA0\x80|\xF4\x90\x80\x80|\xFF"), R"(\xed\xa0\x80|\xf4\x90\x80\x80|\xff)");
    EXPECT_EQ(printable("\xC3ü\x80"), R"(\xc3ü\x80)") << "decoding restarts after a bad byte";
}

TEST(Failure, cuts_a_long_name_between_two_characters) {
    EXPECT_EQ(detail::in_quotes("short"), "'short'");
    EXPECT_EQ(detail::in_quotes(std::string(65, 'x')), "'" + std::string(64, 'x') + "…'");
    const std::string umlaut = "ü";
    EXPECT_EQ(detail::in_quotes(std::string(63, 'x') + umlaut + "y"), "'" + std::string(63, 'x') + "…'");
    EXPECT_EQ(detail::in_quotes(std::string(62, 'x') + umlaut + "y"),
              "'" + std::string(62, 'x') + umlaut + "…'");
}

TEST(Failure, says_after_how_many_attempts_when_there_was_more_than_one) {
    Failure failure{errc::unreachable, "'x'"};
    failure.set_attempts(1);
    EXPECT_EQ(failure.message(), "unreachable: 'x'");
    failure.set_attempts(7);
    EXPECT_EQ(failure.message(), "unreachable: 'x', after 7 attempts");
}

TEST(Failure, is_an_error_code_and_compares_with_errc) {
    const std::error_code code = sample();
    EXPECT_EQ(code, errc::contended);
    EXPECT_EQ(code.category(), error_category());
    EXPECT_TRUE(sample() == errc::contended);
    EXPECT_FALSE(sample() == errc::lost);
}

TEST(Category, every_code_has_a_message_of_its_own_and_none_is_success) {
    static_assert(std::is_error_code_enum_v<errc>);
    EXPECT_STREQ(error_category().name(), "redlock");
    std::string all;
    for (const errc code : {errc::contended, errc::unreachable, errc::too_slow, errc::cancelled, errc::lost,
                            errc::unknown, errc::invalid_argument}) {
        const std::error_code error = code;
        EXPECT_TRUE(error) << "0 would mean no error";
        EXPECT_EQ(error.message(), to_string(code));
        EXPECT_NE(error.message(), "unspecified");
        EXPECT_EQ(all.find("|" + error.message() + "|"), std::string::npos);
        all += "|" + error.message() + "|";
    }
    EXPECT_EQ(error_category().message(99), "unspecified");
}

TEST(Vote, every_vote_has_a_word) {
    for (const Vote vote : {Vote::pending, Vote::granted, Vote::denied, Vote::absent, Vote::timeout,
                            Vote::unreachable, Vote::refused, Vote::quarantined}) {
        EXPECT_NE(to_string(vote), "unspecified");
    }
}

TEST(Result, holds_a_value_or_a_failure) {
    const Result<int> good{7};
    EXPECT_TRUE(good);
    EXPECT_TRUE(good.has_value());
    EXPECT_EQ(*good, 7);
    EXPECT_EQ(good.value(), 7);
    const Result<int> bad{sample()};
    EXPECT_FALSE(bad);
    EXPECT_EQ(bad.error().code(), errc::contended);
    EXPECT_EQ(bad.error().nodes().size(), 3U);
}

TEST(Result, value_throws_the_failure_as_an_error) {
    const Result<int> bad{sample()};
    try {
        static_cast<void>(bad.value());
        FAIL() << "value() must throw if there is no value";
    } catch (const Error& error) {
        EXPECT_EQ(error.code(), errc::contended);
        EXPECT_EQ(std::string{error.what()}, sample().message());
        EXPECT_EQ(error.nodes().at(1).detail, "OOM no memory");
        EXPECT_EQ(error.failure().message(), sample().message());
    }
    EXPECT_THROW(Result<void>{sample()}.value(), std::system_error);
    EXPECT_NO_THROW(Result<void>{}.value());
}

TEST(Result, holds_move_only_types) {
    Result<std::unique_ptr<int>> result{std::make_unique<int>(5)};
    EXPECT_EQ(**result, 5);
    EXPECT_EQ(*result->get(), 5);
    const std::unique_ptr<int> taken = *std::move(result);
    EXPECT_EQ(*taken, 5);
    EXPECT_EQ(*Result<std::unique_ptr<int>>{std::make_unique<int>(6)}.value(), 6);
}

template <class Tested>
constexpr bool can_be_tested = requires(Tested result) { static_cast<bool>(static_cast<Tested>(result)); };
template <class Tested>
constexpr bool can_be_asked = requires(Tested result) { static_cast<Tested>(result).has_value(); };
template <class Tested>
constexpr bool can_become_plain = requires(Tested result, errc (*code_of)(Failure)) {
    std::move(result).transform_error(code_of);
} || requires(Tested result) { std::move(result).value_or(*std::move(result)); };

// The body of `if (locks.try_lock("a", 5s))` would run without the lock.
TEST(Result, of_a_lock_cannot_be_tested_as_a_temporary) {
    static_assert(!can_be_tested<Result<Lock>&&> && !can_be_asked<Result<Lock>&&>);
    static_assert(!can_be_tested<const Result<Lock>&&> && !can_be_asked<const Result<Lock>&&>);
    static_assert(can_be_tested<Result<Lock>&> && can_be_asked<Result<Lock>&>);
    static_assert(can_be_tested<const Result<Lock>&> && can_be_asked<const Result<Lock>&>);
    static_assert(can_be_tested<Result<void>&&> && can_be_asked<Result<void>&&>);
    static_assert(can_be_tested<Result<int>&&> && can_be_asked<Result<int>&&>);
    static_assert(!can_become_plain<Result<Lock>> && can_become_plain<Result<int>>);
    if (auto lock = Result<Lock>{Failure{errc::contended}}) ADD_FAILURE();
    if (const auto lock = Result<Lock>{Lock{}}; !lock) ADD_FAILURE();
}

TEST(Result, converts_to_and_from_a_plain_expected) {
    const std::expected<int, Failure> value = Result<int>{7};
    EXPECT_EQ(Result<int>{value}.value(), 7);
    const std::expected<bool, Failure> failure = Result<bool>{sample()};
    ASSERT_FALSE(failure.has_value());
    EXPECT_EQ(Result<bool>{failure}.error().message(), sample().message());
    // zig's libc++ also declares the old function std::unexpected(), which makes that name ambiguous.
    EXPECT_EQ(Result<void>{Result<void>::unexpected_type{sample()}}.error(), errc::contended);
    EXPECT_EQ(Result<int>{sample()}.value_or(3), 3);
}

TEST(Result, and_then_continues_with_a_value_and_passes_a_failure_on) {
    int calls = 0;
    const auto halve = [&](int number) -> Result<std::string> {
        ++calls;
        if (number % 2 != 0) return Failure{errc::invalid_argument};
        return std::to_string(number / 2);
    };
    EXPECT_EQ(Result<int>{8}.and_then(halve).value(), "4");
    EXPECT_EQ(Result<int>{7}.and_then(halve).error(), errc::invalid_argument);
    EXPECT_EQ(Result<int>{sample()}.and_then(halve).error().message(), sample().message());
    EXPECT_EQ(calls, 2);
    EXPECT_EQ(Result<void>{}.and_then([&] { return halve(2); }).value(), "1");
    EXPECT_THROW(Result<void>{sample()}.and_then([] { return Result<void>{}; }).value(), Error);
}

TEST(Result, transform_changes_a_value_and_passes_a_failure_on) {
    const auto twice = [](int number) { return 2.0 * number; };
    static_assert(std::is_same_v<decltype(Result<int>{1}.transform(twice)), Result<double>>);
    EXPECT_EQ(Result<int>{4}.transform(twice).value(), 8.0);
    EXPECT_EQ(Result<int>{sample()}.transform(twice).error().message(), sample().message());
    EXPECT_EQ(Result<void>{}.transform([] { return 5; }).value(), 5);
    EXPECT_THROW(Result<int>{sample()}.transform([](int) {}).value(), Error);
    // A failure must not become a success that holds false, nor false a failure.
    EXPECT_FALSE(Result<int>{sample()}.transform([](int) { return true; }).has_value());
    EXPECT_FALSE(Result<int>{1}.transform([](int) { return false; }).value());
}

TEST(Result, or_else_keeps_a_value_and_may_replace_a_failure) {
    const auto zero_if_contended = [](const Failure& failure) -> Result<int> {
        if (failure == errc::contended) return 0;
        return failure;
    };
    EXPECT_EQ(Result<int>{4}.or_else(zero_if_contended).value(), 4);
    EXPECT_EQ(Result<int>{sample()}.or_else(zero_if_contended).value(), 0);
    EXPECT_EQ(Result<int>{Failure{errc::lost}}.or_else(zero_if_contended).error(), errc::lost);
    EXPECT_TRUE(Result<void>{sample()}.or_else([](const Failure&) { return Result<void>{}; }));
}

TEST(Result, a_chain_moves_from_a_temporary_but_not_from_a_variable) {
    using Owned = std::unique_ptr<int>;
    Result<Owned> kept = Result<Owned>{std::make_unique<int>(6)}
                             .or_else([](const Failure& failure) { return failure; })
                             .and_then([](Owned owned) { return Result<Owned>{std::move(owned)}; })
                             .transform([](Owned owned) { return owned; });
    EXPECT_EQ(kept.transform([](Owned& owned) { return *owned; }).value(), 6);
    EXPECT_NE(kept.value(), nullptr);
}

TEST(Result, does_not_turn_into_a_number_by_itself) {
    static_assert(!std::is_convertible_v<Result<int>, bool>);
    static_assert(!std::is_convertible_v<Result<void>, bool>);
    static_assert(!std::is_convertible_v<Result<int>, int>);
}

}  // namespace
}  // namespace redlock
