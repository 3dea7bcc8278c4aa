// SPDX-License-Identifier: Apache-2.0
// Lends the spots on which threads sleep until another thread notifies them.
#pragma once

#include <algorithm>
#include <chrono>
#include <list>
#include <vector>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/platform/platform.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

using Spot = platform::Spot;

/// A thread cannot park on a spot of its own: the notifier may still be using it after the parked call has
/// returned. The owner's mutex guards the lot.
class ParkingLot {
   public:
    [[nodiscard]] Spot& borrow() {
        if (free_.empty()) {
            free_.reserve(spots_.size() + 1);  // so that give_back() does not allocate
            return spots_.emplace_back(spots_.empty() ? nullptr : &spots_.back());
        }
        Spot* const spot = free_.back();
        free_.pop_back();
        return *spot;
    }

    void give_back(Spot& spot) noexcept {
        REDLOCK_ASSERT(free_.size() < spots_.size());
        free_.push_back(&spot);
    }

    /// Returns how long a thread sleeps between two checks: `interval`, or longer if many are parked. All of
    /// them together then check once a millisecond, so they cannot starve the thread that they wait for.
    [[nodiscard]] std::chrono::nanoseconds paced(std::chrono::nanoseconds interval) const noexcept {
        const std::chrono::milliseconds turn_of_all{std::ssize(spots_) - std::ssize(free_)};
        return std::max<std::chrono::nanoseconds>(interval, turn_of_all);
    }

   private:
    std::list<Spot> spots_;
    std::vector<Spot*> free_;
};

}}}  // namespace redlock::detail
