// SPDX-License-Identifier: Apache-2.0
// What the edits of edits.list call. All their random numbers follow from the schedule's seed.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>

#include "redlock/detail/protocol/lock_spec.hpp"

namespace boundary {

void start(std::uint64_t entropy);
void switch_on(std::string_view name);

/// Returns false unless the edit with this name is switched on, and then true in one of so many calls.
[[nodiscard]] bool fires(std::string_view name, std::uint64_t one_in = 1);

/// Returns a number from 0 to `bound` - 1.
[[nodiscard]] std::int64_t below(std::int64_t bound);

/// Returns 0.1 ms to 16 s. The same key gives the same time.
[[nodiscard]] std::chrono::nanoseconds time_of(std::int64_t key);
[[nodiscard]] std::chrono::nanoseconds any_time();

/// Returns a copy of a spec that locks another resource.
[[nodiscard]] redlock::detail::LockSpecPtr renamed(const redlock::detail::LockSpec& spec);
/// Returns a copy of a spec that writes all its resources.
[[nodiscard]] redlock::detail::LockSpecPtr as_writer(const redlock::detail::LockSpec& spec);

}  // namespace boundary
