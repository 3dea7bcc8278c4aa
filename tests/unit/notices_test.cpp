// SPDX-License-Identifier: Apache-2.0
// Tables for the names of waiters, and for what a release says about them.
#include "redlock/detail/protocol/notices.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace redlock::detail::notices_test {
namespace {

using namespace std::chrono_literals;

TEST(Notices, R74_a_number_carries_the_head_start_and_survives_a_notice) {
    const struct {
        std::int64_t serial;
        std::chrono::milliseconds head_start;
        std::uint64_t number;
    } rows[] = {{7, 0ms, 7},
                {7, 25ms, 25'000'000'000'007},
                {serial_numbers + 7, 25ms, 25'000'000'000'007},
                {serial_numbers - 1, 1s, 1'000'999'999'999'999}};
    for (const auto& row : rows) {
        EXPECT_EQ(waiter_number(row.serial, row.head_start), row.number);
        EXPECT_EQ(number_in_notice("00" + std::to_string(row.number) + " name"), row.number);
    }
}

TEST(Notices, R47_leading_zeros_say_what_a_waiter_is) {
    const struct {
        std::size_t resources;
        const char *modes, *name, *alone;
    } rows[] = {{1, "", "c 7", "c 7"},
                {1, "1", "c 07", "c 007"},
                {2, "", "c 007", "c 007"},
                {2, "10", "c 007", "c 007"},
                {2, "11", "c 07", "c 007"}};
    for (const auto& row : rows) {
        LockSpec spec{std::vector<std::string>(row.resources)};
        spec.modes = row.modes;
        EXPECT_EQ(waiter_name("c", spec, 7, false), row.name) << &row - rows;
        EXPECT_EQ(waiter_name("c", spec, 7, true), row.alone) << &row - rows;
    }
}

TEST(Notices, R74_the_digest_of_a_channel_is_its_first_twelve_digits) {
    EXPECT_EQ(channel_digest("redlock:fedcba9876543210fedcba9876543210fedcba98"), 0xfedcba987654);
    EXPECT_EQ(channel_digest(""), -1);
}

std::string in_words(const std::optional<Rivals>& rivals) {
    if (!rivals) return "none";
    return std::to_string(rivals->head_start.count()) + " ms, since " + std::to_string(rivals->since_us) +
           (rivals->only_read ? ", read" : "") + (rivals->beside_local ? ", beside local" : "") +
           (rivals->sole_local != nullptr ? ", local" : "");
}

TEST(Notices, R74_rivals_are_the_notified_waiters_of_other_processes) {
    constexpr std::int64_t own = 1;
    constexpr std::int64_t other = 2;
    constexpr std::int64_t ms = serial_numbers;
    const struct {
        Numbers first_node, second_node;
        const char* rivals;
    } rows[] = {
        {{}, {}, "none"},
        {{own, 0, 9 * ms, 5, 1}, {}, "none"},
        {{other, 0, 9 * ms, 4'000'000'000'000'000, 1}, {}, "none"},  // a called writer
        {{other, 0, 9 * ms}, {}, "none"},
        {{}, {other, 0, 9 * ms + 7, 5, 1}, "9 ms, since 5"},
        {{other, 1, 9 * ms, 5, 1}, {}, "9 ms, since 5, read"},
        {{other, 2, 9 * ms, 5, 1}, {}, "9 ms, since 5"},
        {{other, 1, 9 * ms, 5, 1, other, 1, 3 * ms, 6, 1}, {}, "9 ms, since 6, read"},
        {{own, 0, 9 * ms, 8, 1, other, 1, 3 * ms, 6, 1}, {}, "3 ms, since 6, read, beside local"},
        {{other, 0, 7, 6, 1}, {other, 1, 9 * ms, 5, 1}, "9 ms, since 6"},
        {{other, 0, INT64_MIN, INT64_MIN, 1}, {}, "0 ms, since 0"},
    };
    for (const auto& row : rows) {
        const Ballots ballots{{Vote::granted, {}, row.first_node}, {Vote::granted, {}, row.second_node}};
        const auto identify = [&](std::int64_t channel, std::int64_t /*number*/) {
            return Notified{channel != own};
        };
        const RivalsByResource rivals = rivals_in(ballots, 1, identify);
        EXPECT_EQ(in_words(rivals.empty() ? std::nullopt : rivals[0]), row.rivals) << &row - rows;
    }
}

TEST(Notices, R74_each_resource_has_its_own_rivals) {
    constexpr std::int64_t ms = serial_numbers;
    const Ballots ballots{{Vote::granted, {}, {1, 0, 9 * ms, 5, 1, 1, 0, 9 * ms, 5, 3}},
                          {Vote::granted, {}, {1, 0, 9 * ms, 5, 1, 2, 0, 7 * ms, 6, 3}},
                          {Vote::granted, {}, {2, 0, ms, 9, 0, 2, 0, ms, 9, 4}}};  // no such resources
    const RivalsByResource rivals = rivals_in(ballots, 3, [&](std::int64_t channel, std::int64_t /*number*/) {
        return Notified{true, channel == 1 ? this : nullptr};
    });
    ASSERT_EQ(rivals.size(), 3U);
    EXPECT_EQ(in_words(rivals[0]), "9 ms, since 5, local");
    EXPECT_EQ(in_words(rivals[1]), "none");
    EXPECT_EQ(in_words(rivals[2]), "9 ms, since 6, beside local");
}

TEST(Notices, R51_the_size_of_a_pool_leaves_the_head_start_as_it_is) {
    EXPECT_EQ(waiter_number(7, 25ms, 1), 25'5001'00000007U);
    EXPECT_EQ(waiter_number(serial_numbers - 1, 1s, 1024), 1000'6024'99999999U);
}

}  // namespace
}  // namespace redlock::detail::notices_test
