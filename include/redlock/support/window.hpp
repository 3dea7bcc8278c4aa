// SPDX-License-Identifier: Apache-2.0
// Finds how many requests keep the nodes busy without queueing there.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace redlock { inline namespace v0_3 { namespace detail {

/// If rounds take about as long as they would alone, they are in transit and the nodes can take more. If they
/// take much longer, they queue at the nodes.
class Window {
   public:
    Window(std::uint32_t widest, std::chrono::nanoseconds slowest)
        : fastest_{slowest}, widest_{widest}, narrowest_{std::min<std::uint32_t>(widest, 128)} {}

    [[nodiscard]] std::uint32_t width() const noexcept { return width_; }
    [[nodiscard]] std::uint32_t widest() const noexcept { return widest_; }

    /// Call it when a round has ended. The window only grows while others wait for room in it.
    void adapt(std::chrono::nanoseconds took, bool has_waiting) noexcept {
        constexpr std::chrono::nanoseconds least{50'000};                        // some calls ask no node
        fastest_ = std::min(std::max(took, least), fastest_ + fastest_ / 1024);  // the route may change
        if (took > 4 * fastest_) {
            width_ = std::max(width_ - 1, narrowest_);
        } else if (took < 2 * fastest_ && has_waiting) {
            width_ = std::min(width_ + 1, widest_);
        }
    }

   private:
    std::chrono::nanoseconds fastest_;
    std::uint32_t widest_;
    std::uint32_t narrowest_;
    std::uint32_t width_ = narrowest_;
};

}}}  // namespace redlock::detail
