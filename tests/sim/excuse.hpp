// SPDX-License-Identifier: Apache-2.0
// The events that excuse a violation; docs/internals/correctness.md says what each covers.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace redlock::sim {

/// Each covers one token, waiter, counter or call. Only the last covers a schedule.
enum class Excuse : std::uint8_t {
    abandoned,
    client_crashed,
    old_data,
    evicted_reading,
    clock_set_back,
    repeated_request,
    late_request,
    unkillable_request,
    wrong_server,
    delist_refused,
    delist_lost,
    delist_dropped,
    useless_node,
    unseen_rival,
    former_server,
    adopted_twice,
    new_lock_forgotten,
    counter_lost,
    new_lock,
    outage,
    slow_attempt,
    reader_elsewhere,
    second_busy_process,
    far_contender,
    broken_on_purpose,
};

inline constexpr auto excuse_names = std::to_array<std::string_view>({
    "abandoned",
    "client_crashed",
    "old_data",
    "evicted_reading",
    "clock_set_back",
    "repeated_request",
    "late_request",
    "unkillable_request",
    "wrong_server",
    "delist_refused",
    "delist_lost",
    "delist_dropped",
    "useless_node",
    "unseen_rival",
    "former_server",
    "adopted_twice",
    "new_lock_forgotten",
    "counter_lost",
    "new_lock",
    "outage",
    "slow_attempt",
    "reader_elsewhere",
    "second_busy_process",
    "far_contender",
    "broken_on_purpose",
});
static_assert(excuse_names.size() == static_cast<std::size_t>(Excuse::broken_on_purpose) + 1);

[[nodiscard]] constexpr std::string_view to_string(Excuse excuse) noexcept {
    return excuse_names[static_cast<std::size_t>(excuse)];
}

[[nodiscard]] constexpr std::optional<Excuse> given(bool applies, Excuse excuse) noexcept {
    return applies ? std::optional{excuse} : std::nullopt;
}

}  // namespace redlock::sim
