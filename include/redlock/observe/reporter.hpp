// SPDX-License-Identifier: Apache-2.0
// What the observer is told of leases: tell_…() does nothing where there is no observer.
#pragma once

#include <chrono>
#include <optional>

#include "redlock/core/lease.hpp"
#include "redlock/events.hpp"
#include "redlock/observe/event_queue.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

template <class E>
[[nodiscard]] E event_of(const Claim& claim) {
    E event;
    event.resources = claim.resources;
    return event;
}

[[nodiscard]] inline std::optional<errc> failure_in(const Result<void>& result) noexcept {
    return result ? std::nullopt : std::optional{result.error().code()};
}

/// Of a loss, once: the renewer, an extension and the release may each notice it. `known`: why.
template <class TimePoint>
void tell_loss(Lease<TimePoint>& lease, TimePoint now, const Options& options,
               std::optional<LostEvent::Reason> known = std::nullopt) noexcept {
    if (!lease.events) return;
    lease.report_loss(options, [&](LostEvent::Reason reason) {
        const auto event = [&] {
            auto lost = event_of<LostEvent>(*lease.claim);
            lost.reason = known.value_or(reason);
            lost.held_for = in_us(now - lease.acquired_at);
            return lost;
        };
        lease.events->tell(&Observer::on_lost, event, lease.claim);
    });
}

/// `began`: when its holder gave it up.
template <class TimePoint>
void tell_release(const Lease<TimePoint>& lease, TimePoint began, ReleasedEvent::Way way,
                  const Result<void>& result = {}) noexcept {
    if (!lease.events) return;
    const auto event = [&] {
        auto released = event_of<ReleasedEvent>(*lease.claim);
        released.way = way;
        released.failure = failure_in(result);
        released.held_for = in_us(began - lease.acquired_at);
        released.remaining = in_us(-(began - lease.valid_until()));
        return released;
    };
    lease.events->tell(&Observer::on_released, event, lease.claim);
}

/// Of an adoption that nobody takes: the keys stay, for whoever tries again.
template <class TimePoint>
void leave_keys(Lease<TimePoint>& lease, TimePoint now) noexcept {
    if (lease.begin_hand_over(now) == LeaseState::held) {
        tell_release(lease, now, ReleasedEvent::Way::handed_over);
    }
}

template <class TimePoint>
void tell_extension(const Lease<TimePoint>& lease, const Extension<TimePoint>& extension, TimePoint now,
                    const Result<void>& result) noexcept {
    if (!lease.events) return;
    const auto event = [&] {
        auto extended = event_of<ExtendedEvent>(*lease.claim);
        extended.failure = failure_in(result);
        extended.is_renewal = !extension.wanted;
        extended.took = in_us(now - extension.asked);
        extended.remaining = in_us(lease.remaining(now));
        return extended;
    };
    lease.events->tell(&Observer::on_extended, event, lease.claim);
}

template <class TimePoint>
void tell_late_renewal(const Lease<TimePoint>& lease, TimePoint now) noexcept {
    if (!lease.events) return;
    const auto event = [&] {
        auto late = event_of<RenewalLateEvent>(*lease.claim);
        late.remaining = in_us(lease.remaining(now));
        return late;
    };
    lease.events->tell(&Observer::on_renewal_late, event, lease.claim);
}

}}}  // namespace redlock::detail
