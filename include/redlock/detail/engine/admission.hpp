// SPDX-License-Identifier: Apache-2.0
// Limits how many asynchronous calls have requests at the nodes at once.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/ring.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// Thousands of asynchronous calls may start at once. Calls beyond what keeps the nodes busy would only queue
/// there and miss their deadlines, so they queue here, before their clocks start. Driver only.
class Admission {
   public:
    explicit Admission(const Options& options)
        : limit_max_{options.backlog / 4}, limit_min_{std::min<std::uint32_t>(limit_max_, 128)} {}

    TimePoint admitted_at{};  ///< when the calls that are being resumed were admitted

    [[nodiscard]] bool has_waiting() const noexcept { return !holders_.empty() || !others_.empty(); }

    void wait(SuspendedPtr suspended) {
        const bool is_holder = suspended->kind == Suspended::Kind::holder_slot;
        (is_holder ? holders_ : others_).push_back(std::move(suspended));
    }

    /// Admits the next waiting call if a slot is free, or returns null. Holders go first, because others may
    /// be waiting for their releases.
    [[nodiscard]] SuspendedPtr next() {
        SuspendedPtr holder = next_of(holders_, limit_max_);
        return holder ? holder : next_of(others_, limit_);
    }

    /// Frees a slot and adapts the limit. If calls take about as long as they would alone, they are in
    /// transit and the nodes can take more. If they take much longer, they queue at the nodes.
    void leave(std::chrono::nanoseconds took) noexcept {
        REDLOCK_ASSERT(count_ > 0 && count_ <= limit_max_);
        --count_;
        constexpr std::chrono::nanoseconds least{50'000};                        // some calls ask no node
        fastest_ = std::min(std::max(took, least), fastest_ + fastest_ / 1024);  // the route may change
        if (took > 4 * fastest_) {
            limit_ = std::max(limit_ - 1, limit_min_);
        } else if (took < 2 * fastest_ && !others_.empty()) {
            limit_ = std::min(limit_ + 1, limit_max_);
        }
    }

    /// Removes a waiting call without admitting it. Returns null if none waits.
    [[nodiscard]] SuspendedPtr pop_newest() {
        if (!has_waiting()) return nullptr;
        return (holders_.empty() ? others_ : holders_).pop_back();
    }

   private:
    [[nodiscard]] SuspendedPtr next_of(Ring<SuspendedPtr>& waiting, std::uint32_t limit) {
        while (!waiting.empty() && waiting[0]->decided) waiting.pop_front();
        if (waiting.empty() || count_ >= limit) return nullptr;
        ++count_;
        return waiting.pop_front();
    }

    std::chrono::nanoseconds fastest_ = std::chrono::hours{1};
    const std::uint32_t limit_max_;
    const std::uint32_t limit_min_;
    std::uint32_t limit_ = limit_min_;
    std::uint32_t count_ = 0;
    Ring<SuspendedPtr> holders_;
    Ring<SuspendedPtr> others_;
};

}}}  // namespace redlock::detail
