// SPDX-License-Identifier: Apache-2.0
// Limits how many renewals are in progress at once (R53).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/timers.hpp"
#include "redlock/detail/lock/lease.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// Thousands of leases may be due at once. Renewals beyond what keeps the nodes busy would only queue there
/// and miss their deadlines, so they queue here. The lease that ends first goes first. Not thread-safe.
class RenewalLine {
   public:
    explicit RenewalLine(const Options& options)
        : node_timeout_{options.node_timeout},
          widest_{options.backlog / 4},
          narrowest_{std::min<std::size_t>(widest_, 128)} {}

    /// Returns true if the renewal may start now. Otherwise next() returns the lease later.
    [[nodiscard]] bool enter(const LeasePtr& lease) {
        if (!has_room()) {
            waiting_.add(make_ref<Place>(lease));
            return false;
        }
        load_ += load_of(*lease);
        return true;
    }

    /// Returns true if a renewal would not have to wait.
    [[nodiscard]] bool has_room() const noexcept { return waiting_.empty() && load_ < width_; }

    /// Returns a lease whose renewal may start now, or null.
    [[nodiscard]] LeasePtr next() {
        if (waiting_.empty() || load_ >= width_) return nullptr;
        const Ref<Place> first = waiting_.earliest();
        waiting_.remove(*first);
        load_ += load_of(*first->lease);
        return first->lease;
    }

    /// Call it when a renewal has ended. `took` is empty if it has failed.
    void leave(const Lease& lease, std::optional<std::chrono::nanoseconds> took) noexcept {
        REDLOCK_ASSERT(load_ >= load_of(lease));
        load_ -= load_of(lease);
        took ? adapt(*took) : set_width(width_ / 2);
    }

   private:
    struct Place final : Timer {
        explicit Place(LeasePtr due) : Timer{due->valid_until()}, lease{std::move(due)} {}
        LeasePtr lease;
    };

    /// A node's work grows with the number of resources.
    [[nodiscard]] static std::size_t load_of(const Lease& lease) noexcept {
        return lease.claim->resources.size();
    }

    /// Far nodes need many renewals in transit. But what a renewal takes beyond the round trip is spent in a
    /// queue, and that may use up only a small part of the time that its round has.
    void adapt(std::chrono::nanoseconds took) noexcept {
        if (took < round_trip_ || (load_ == 0 && waiting_.empty())) round_trip_ = took;
        const bool is_queueing = took - round_trip_ > std::max(node_timeout_ - round_trip_, round_trip_) / 8;
        if (is_queueing) {
            set_width(width_ - 1);
        } else if (!waiting_.empty()) {
            set_width(width_ + 1);
        }
    }

    void set_width(std::size_t width) noexcept { width_ = std::clamp(width, narrowest_, widest_); }

    const std::chrono::nanoseconds node_timeout_;
    const std::size_t widest_;
    const std::size_t narrowest_;
    std::size_t width_ = narrowest_;  ///< the load at which renewals begin to wait
    std::chrono::nanoseconds round_trip_ =
        std::chrono::hours{1};  ///< the shortest since the line was last idle
    std::size_t load_ = 0;      ///< of the renewals in progress
    Timers<Place> waiting_;
};

}}}  // namespace redlock::detail
