// SPDX-License-Identifier: Apache-2.0
// Limits how many renewals are in progress at once (R53).
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>

#include "redlock/core/lease.hpp"
#include "redlock/options.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/support/timers.hpp"
#include "redlock/support/window.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Thousands of leases may be due at once. Renewals beyond what keeps the nodes busy would only queue there
/// and miss their deadlines, so they queue here. The lease that ends first goes first. Not thread-safe.
template <class TimePoint>
class RenewalLine {
   public:
    using LeasePtr = Ref<Lease<TimePoint>>;

    explicit RenewalLine(const Options& options) : window_{options.backlog / 4, options.node_timeout} {}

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
    [[nodiscard]] bool has_room() const noexcept { return waiting_.empty() && load_ < window_.width(); }

    /// Returns a lease whose renewal may start now, or null.
    [[nodiscard]] LeasePtr next() {
        if (waiting_.empty() || load_ >= window_.width()) return nullptr;
        const Ref<Place> first = waiting_.earliest();
        waiting_.remove(*first);
        load_ += load_of(*first->lease);
        return first->lease;
    }

    /// Call it when a renewal has ended. `took` is empty if it has failed.
    void leave(const Lease<TimePoint>& lease, std::optional<std::chrono::nanoseconds> took) noexcept {
        load_ -= load_of(lease);
        if (took) window_.adapt(*took, !waiting_.empty());
    }

   private:
    struct Place final : Timer<TimePoint> {
        explicit Place(LeasePtr due) : Timer<TimePoint>{due->valid_until()}, lease{std::move(due)} {}
        LeasePtr lease;
    };

    /// A node's work grows with the number of resources.
    [[nodiscard]] static std::size_t load_of(const Lease<TimePoint>& lease) noexcept {
        return lease.claim->resources.size();
    }

    Window window_;
    std::size_t load_ = 0;  ///< of the renewals in progress
    Timers<Place> waiting_;
};

}}}  // namespace redlock::detail
