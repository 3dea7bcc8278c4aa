// SPDX-License-Identifier: Apache-2.0
// Counts a thread's allocations. The program replaces operator new to do so.
#pragma once

#include <cstddef>

namespace redlock::bench {

struct Allocations {
    std::size_t count = 0;
    long long bytes = 0;  ///< allocated and not freed, as malloc counts them

    /// Returns this thread's totals since it started.
    [[nodiscard]] static Allocations now() noexcept;
};

}  // namespace redlock::bench
