// SPDX-License-Identifier: Apache-2.0
// Counts the calls of this process that read with one token (R48).
#pragma once

#include <atomic>
#include <cstdint>

#include "redlock/detail/base/assert.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// Each reader has a Lease of its own. The last to leave releases the token. Thread-safe.
class ReaderCount {
   public:
    /// Returns false if the last holder has left.
    [[nodiscard]] bool join() noexcept {
        std::uint32_t count = holders_.load(std::memory_order_relaxed);
        while (count != 0 && !holders_.compare_exchange_weak(count, count + 1)) {
        }
        return count != 0;
    }

    /// Returns true for the last holder.
    [[nodiscard]] bool leave() noexcept {
        REDLOCK_ASSERT(holders_ > 0);
        return holders_.fetch_sub(1) == 1;
    }

    /// Leaves only if there is another holder, and returns true then.
    [[nodiscard]] bool leave_unless_alone() noexcept {
        std::uint32_t count = holders_.load(std::memory_order_relaxed);
        while (count > 1 && !holders_.compare_exchange_weak(count, count - 1)) {
        }
        return count > 1;
    }

    /// Leaves only if there is no other holder, and returns true then.
    [[nodiscard]] bool leave_if_alone() noexcept {
        std::uint32_t one = 1;
        return holders_.compare_exchange_strong(one, 0);
    }

   private:
    std::atomic<std::uint32_t> holders_{1};
};

}}}  // namespace redlock::detail
