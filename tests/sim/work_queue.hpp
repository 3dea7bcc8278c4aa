// SPDX-License-Identifier: Apache-2.0
// The requests that wait at a node whose rate is limited.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <utility>

#include "sim/clock.hpp"

namespace redlock::sim {

/// The node works on one request at a time, in the order of their arrival. Each runs at the end of its turn.
class WorkQueue {
   public:
    struct Request {
        std::uint32_t connection;
        std::string bytes;
    };

    void limit(Instant turn, Instant until) noexcept {
        turn_ = turn;
        until_ = until;
    }

    /// Returns true if a request that arrives now must join the queue.
    [[nodiscard]] bool is_in_use(Instant now) const noexcept { return now < until_ || !empty(); }
    [[nodiscard]] bool empty() const noexcept { return requests_.empty(); }
    /// Returns when a turn that begins now ends.
    [[nodiscard]] Instant end_of_turn(Instant now) const noexcept { return now < until_ ? now + turn_ : now; }

    void add(Request request) { requests_.push_back(std::move(request)); }
    [[nodiscard]] Request take() {
        Request request = std::move(requests_.front());
        requests_.pop_front();
        return request;
    }

   private:
    std::deque<Request> requests_;
    Instant turn_{0};
    Instant until_{0};
};

}  // namespace redlock::sim
