// SPDX-License-Identifier: Apache-2.0
// Tells a route that has become longer from a queue at the nodes (R53).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "redlock/version.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// Both look the same until fewer requests are sent: a queue of our own then shrinks, and distance does not.
class LongerRoute {
   public:
    /// Takes an answer whose request was one of `in_flight`, and returns true if distance explains its time.
    /// `seems_queued` says that the lane would narrow otherwise.
    [[nodiscard]] bool explains(std::chrono::nanoseconds took, std::size_t in_flight,
                                bool seems_queued) noexcept {
        distance_ = std::min(distance_, took);
        const bool has_narrowed = widest_.in_flight >= fewest && 3 * in_flight <= 2 * widest_.in_flight;
        if (seems_queued && has_narrowed && took >= widest_.took * 7 / 8) distance_ = took;
        const bool is_distance = took < distance_ * 3 / 2;
        if (is_distance || !seems_queued) {
            widest_ = {};
        } else if (in_flight >= widest_.in_flight) {
            widest_ = {in_flight, took};
        }
        return is_distance;
    }

   private:
    /// With fewer in flight, the queue of a whole fleet would pass for distance.
    static constexpr std::size_t fewest = 8;

    struct Sample {
        std::size_t in_flight = 0;
        std::chrono::nanoseconds took{0};
    };

    Sample widest_;                         ///< since the lane began to narrow
    std::chrono::nanoseconds distance_{0};  ///< 0 until a longer route is found
};

}}}  // namespace redlock::detail
