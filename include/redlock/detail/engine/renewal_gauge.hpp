// SPDX-License-Identifier: Apache-2.0
// Finds out why renewals are slow, so that the AdmissionWindow can size their lane (R53).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "redlock/detail/nodes/key_records.hpp"

namespace redlock { inline namespace v0_6 { namespace detail {

/// What the time of a renewal says about the nodes.
enum class Congestion : std::uint8_t {
    none,
    queue,     ///< the next renewal would wait there for too long
    distance,  ///< it looked like a queue, but the route has become longer
};

/// All times are first readings of the clock. Driver only.
class RenewalGauge {
   public:
    /// All renewals share one queue at the nodes, so the shortest lease limits it, for as long as it lasts.
    void on_sent(std::chrono::nanoseconds longest_queue, std::int64_t lease_ends, std::int64_t now) noexcept {
        if (longest_queue > longest_queue_ && limit_ends_ >= now) return;
        longest_queue_ = longest_queue;
        limit_ends_ = lease_ends;
    }

    /// Takes the answer to a request that was one of `in_flight`. The load has since grown by `growth`.
    [[nodiscard]] Congestion on_answer(const Latency& latency, std::size_t in_flight,
                                       double growth) noexcept {
        answer_time_ = std::max(latency.took, answer_time_ * 7 / 8);
        const bool seems_queued = latency.queued && growth * *latency.queued > longest_queue_;
        if (is_distance(latency.took, in_flight, seems_queued)) return Congestion::distance;
        return seems_queued ? Congestion::queue : Congestion::none;
    }

    /// Returns the longest time of the last few renewals.
    [[nodiscard]] std::chrono::nanoseconds answer_time() const noexcept { return answer_time_; }

   private:
    /// With fewer in flight, the queue of a whole fleet would pass for distance.
    static constexpr std::size_t fewest = 8;

    struct Sample {
        std::size_t in_flight = 0;
        std::chrono::nanoseconds took{0};
    };

    /// Both look the same until fewer requests are sent: a queue of our own then shrinks, and distance does
    /// not.
    [[nodiscard]] bool is_distance(std::chrono::nanoseconds took, std::size_t in_flight,
                                   bool seems_queued) noexcept {
        distance_ = std::min(distance_, took);
        const bool has_narrowed = widest_.in_flight >= fewest && 3 * in_flight <= 2 * widest_.in_flight;
        if (seems_queued && has_narrowed && took >= widest_.took * 7 / 8) distance_ = took;
        const bool is_explained = took < distance_ * 3 / 2;
        if (is_explained || !seems_queued) {
            widest_ = {};
        } else if (in_flight >= widest_.in_flight) {
            widest_ = {in_flight, took};
        }
        return is_explained;
    }

    std::chrono::nanoseconds longest_queue_{0};
    std::int64_t limit_ends_ = INT64_MIN;
    std::chrono::nanoseconds answer_time_{0};
    Sample widest_;                         ///< since the lane began to narrow
    std::chrono::nanoseconds distance_{0};  ///< 0 until a longer route is found
};

}}}  // namespace redlock::detail
