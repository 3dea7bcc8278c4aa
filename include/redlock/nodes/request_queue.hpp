// SPDX-License-Identifier: Apache-2.0
// A queue of the rounds that one node was sent, or is about to be sent.
#pragma once

#include <array>
#include <cstddef>
#include <utility>
#include <vector>

#include "redlock/core/round.hpp"
#include "redlock/support/ref.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// A number of requests, and their total size.
struct Load {
    std::size_t count = 0;
    std::size_t bytes = 0;

    [[nodiscard]] friend Load operator+(const Load& one, const Load& other) noexcept {
        return {one.count + other.count, one.bytes + other.bytes};
    }
};

/// A FIFO ring that doubles when it is full. A steady flow of requests must not allocate, and std::deque
/// would: it keeps allocating and freeing blocks as the elements move through it.
template <class TimePoint>
class RequestQueue {
   public:
    using RoundPtr = Ref<Round<TimePoint>>;

    [[nodiscard]] bool empty() const noexcept { return size_ == 0; }
    [[nodiscard]] const Load& releases() const noexcept { return loads_[1]; }
    [[nodiscard]] const Load& others() const noexcept { return loads_[0]; }

    /// Returns the oldest acquire or extension, or null.
    [[nodiscard]] const Round<TimePoint>* oldest_for_lease() const noexcept {
        if (others().count == 0) return nullptr;
        for (std::size_t i = 0; i < size_; ++i) {
            const RoundPtr& round = ring_[(first_ + i) % ring_.size()];
            if (asks_for_lease(round->command)) return round.get();
        }
        return nullptr;
    }

    void push(RoundPtr round) {
        if (size_ == ring_.size()) grow();
        Load& load = loads_[round->traits().is_release ? 1 : 0];
        ++load.count;
        load.bytes += round->command.bytes().size();
        ring_[(first_ + size_) % ring_.size()] = std::move(round);
        ++size_;
    }

    /// The queue must not be empty.
    [[nodiscard]] const Round<TimePoint>& front() const noexcept { return *ring_[first_]; }

    /// Removes and returns the oldest round. The queue must not be empty.
    [[nodiscard]] RoundPtr pop() {
        RoundPtr round = std::move(ring_[first_]);
        first_ = (first_ + 1) % ring_.size();
        --size_;
        Load& load = loads_[round->traits().is_release ? 1 : 0];
        --load.count;
        load.bytes -= round->command.bytes().size();
        return round;
    }

    /// Removes and returns all rounds.
    [[nodiscard]] RequestQueue take_all() { return std::exchange(*this, RequestQueue{}); }

   private:
    void grow() {
        std::vector<RoundPtr> larger(ring_.empty() ? 16 : 2 * ring_.size());
        for (std::size_t i = 0; i < size_; ++i) larger[i] = std::move(ring_[(first_ + i) % ring_.size()]);
        ring_ = std::move(larger);
        first_ = 0;
    }

    std::vector<RoundPtr> ring_;
    std::size_t first_ = 0;
    std::size_t size_ = 0;
    std::array<Load, 2> loads_;  ///< [0] counts other requests, [1] releases
};

}}}  // namespace redlock::detail
