// SPDX-License-Identifier: Apache-2.0
// Locks that have been detached but not yet adopted.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "redlock/detail/protocol/reply.hpp"
#include "redlock/token.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

struct HandedOver {
    std::vector<std::string> resources;
    Token token;
    detail::Numbers fences;  ///< if empty, the adopter gets new fencing tokens
    std::string modes;
};

/// The channel between clients. It loses nothing, but delivers some handovers twice.
class HandOvers {
   public:
    void post(HandedOver what) { waiting_.push_back(std::move(what)); }

    [[nodiscard]] std::optional<HandedOver> take(Random& random) {
        if (waiting_.empty()) return std::nullopt;
        const auto at = static_cast<std::ptrdiff_t>(random.below(waiting_.size()));
        HandedOver taken = waiting_[static_cast<std::size_t>(at)];
        if (random.chance(60)) waiting_.erase(waiting_.begin() + at);
        return taken;
    }

    /// Returns the latest, and delivers it to nobody else.
    [[nodiscard]] std::optional<HandedOver> take_once() {
        if (waiting_.empty()) return std::nullopt;
        HandedOver taken = std::move(waiting_.back());
        waiting_.pop_back();
        return taken;
    }

   private:
    std::vector<HandedOver> waiting_;
};

}  // namespace redlock::sim
