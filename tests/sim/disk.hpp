// SPDX-License-Identifier: Apache-2.0
// The disk of a node with `appendfsync always`.
#pragma once

#include <map>

#include "sim/clock.hpp"

namespace redlock::sim {

/// The node runs all requests that have arrived as one *batch*, which takes no time. If one of them writes,
/// an fsync follows. The batch's replies leave after it, and later requests wait for the next batch. So a
/// write is answered after one to two fsyncs. A healthy disk takes no time.
class Disk {
   public:
    void slow_down(Instant fsync, Instant until) noexcept {
        fsync_ = fsync;
        slow_until_ = until;
    }
    [[nodiscard]] bool is_slow(Instant now) const noexcept { return now < slow_until_; }

    /// Precondition: is_slow().
    void on_write(Instant now) { fsyncs_.try_emplace(now, now + fsync_); }
    void on_crash() noexcept { fsyncs_.clear(); }

    /// Returns the earliest time at which a request that is there now can run.
    [[nodiscard]] Instant next_batch(Instant now) const noexcept {
        if (fsyncs_.empty()) return now;
        const auto& [start, end] = *fsyncs_.rbegin();
        return start < now && now < end ? end : now;
    }

    /// Returns when the replies of the batch that ran then reach a client, or 0 if no fsync holds them up.
    [[nodiscard]] Instant arrival_of(Instant batch, Instant one_way) const {
        const auto found = fsyncs_.find(batch);
        return found == fsyncs_.end() ? Instant{0} : found->second + one_way;
    }

   private:
    Instant fsync_{0};
    Instant slow_until_{0};
    std::map<Instant, Instant> fsyncs_;  ///< the start and the end of each
};

}  // namespace redlock::sim
