// SPDX-License-Identifier: Apache-2.0
// Tables for when silent nodes end a wait.
#include "redlock/detail/waiting/local_queue.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string_view>

namespace redlock::detail::outage_test {
namespace {

using namespace std::chrono_literals;
using Ms = std::chrono::milliseconds;

auto silence() { return std::make_shared<Failure>(errc::unreachable); }

auto pause() {
    auto failure = silence();
    failure->set_quarantine_remaining(30s);
    return failure;
}

TEST(Outage, R55_counts_from_the_first_silence_or_from_the_start_of_the_call) {
    const struct {
        std::string_view events;  // one per second, from 1 s on: silence or an answer
        Ms began, accepted;
        std::optional<Ms> deadline;
    } rows[] = {
        {"", 0s, 5s, {}},  {"s", 0s, 5s, 6s},      {"sss", 0s, 5s, 6s},
        {"s", 4s, 5s, 9s}, {"sa", 0s, 5s, {}},     {"sas", 0s, 5s, 8s},
        {"s", 0s, 0s, 1s}, {"s", 0s, endless, {}}, {"s", 0s, endless - 1ms, 1s + max_duration},
    };
    const TimePoint zero;
    for (const auto& row : rows) {
        SCOPED_TRACE(&row - rows);
        Outage outage;
        TimePoint now = zero;
        for (const char event : row.events) {
            now = now + 1s;
            event == 's' ? static_cast<void>(outage.on_failure(now, silence())) : outage.on_answer();
        }
        EXPECT_EQ(outage.last() != nullptr, row.events.ends_with('s'));
        EXPECT_EQ(outage.deadline_for(zero + row.began, {.wait_unreachable = row.accepted}),
                  row.deadline ? std::optional{zero + *row.deadline} : std::nullopt);
    }
}

TEST(Outage, R55_accepts_what_the_least_patient_waiter_does) {
    const struct {
        Ms joins, accepted;
    } steps[] = {{endless, max_duration}, {5s, 5s}, {9s, 5s}, {1s, 1s}};
    Outage outage;
    for (const auto& step : steps) {
        outage.on_joined({.wait_unreachable = step.joins});
        EXPECT_EQ(outage.accepted(), step.accepted) << &step - steps;
    }
}

TEST(Outage, R81_a_pause_counts_for_wait_unreachable_but_is_no_silence) {
    const TimePoint zero;
    const LockOptions mutex{.inner = {.wait_in_silence = 1s}};
    Outage outage;
    EXPECT_TRUE(outage.on_failure(zero + 1s, pause()));
    EXPECT_FALSE(outage.deadline_for(zero, mutex));
    EXPECT_TRUE(outage.on_failure(zero + 2s, silence()));
    EXPECT_EQ(outage.deadline_for(zero, mutex), zero + 3s);
    EXPECT_FALSE(outage.on_failure(zero + 3s, pause()));
    EXPECT_FALSE(outage.deadline_for(zero, mutex));
    EXPECT_EQ(outage.deadline_for(zero, {.wait_unreachable = 5s}), zero + 6s);
}

}  // namespace
}  // namespace redlock::detail::outage_test
