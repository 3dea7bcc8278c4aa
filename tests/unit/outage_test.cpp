// SPDX-License-Identifier: Apache-2.0
// Tables for when silent nodes end a wait.
#include "redlock/detail/waiting/local_queue.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string_view>

namespace redlock::detail::outage_test {
namespace {

using namespace std::chrono_literals;
using Ms = std::chrono::milliseconds;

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
            event == 's' ? outage.on_silence(now) : outage.on_answer();
        }
        EXPECT_EQ(outage.has_begun(), row.events.ends_with('s'));
        EXPECT_EQ(outage.deadline_for(zero + row.began, row.accepted),
                  row.deadline ? std::optional{zero + *row.deadline} : std::nullopt);
    }
}

TEST(Outage, R55_accepts_what_the_least_patient_waiter_does) {
    const struct {
        Ms joins, accepted;
    } steps[] = {{endless, max_duration}, {5s, 5s}, {9s, 5s}, {1s, 1s}};
    Outage outage;
    for (const auto& step : steps) {
        outage.on_joined(step.joins);
        EXPECT_EQ(outage.accepted(), step.accepted) << &step - steps;
    }
}

}  // namespace
}  // namespace redlock::detail::outage_test
