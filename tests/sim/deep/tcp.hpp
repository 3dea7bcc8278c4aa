// SPDX-License-Identifier: Apache-2.0
// When TCP sends a lost packet again, as Linux does it.
#pragma once

#include <algorithm>
#include <chrono>

#include "sim/clock.hpp"
#include "sim/links.hpp"

namespace redlock::sim::deep {

/// The resends of one packet. Each waits twice as long as the last.
class Resends {
   public:
    Resends(const Link& link, bool is_syn)
        : delay_{is_syn ? std::chrono::seconds{1} : std::chrono::milliseconds{200} + 2 * link.distance} {}

    /// Returns when a packet that is due at `time` gets through the link.
    [[nodiscard]] Instant arrival(Link& link, Instant time) {
        while (time < link.blocked_until ||
               (time < link.lossy_until && link.random.chance(link.loss_percent))) {
            time += delay_;
            delay_ = std::min<Instant>(2 * delay_, std::chrono::minutes{2});
        }
        return time;
    }

   private:
    Instant delay_;
};

}  // namespace redlock::sim::deep
