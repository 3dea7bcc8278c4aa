// SPDX-License-Identifier: Apache-2.0
// What the observer is told of a call that is to get a lock.
#pragma once

#include <utility>

#include "redlock/core/claim.hpp"
#include "redlock/core/lease.hpp"
#include "redlock/events.hpp"
#include "redlock/observe/event_queue.hpp"
#include "redlock/observe/reporter.hpp"
#include "redlock/result.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Made when the call begins. Without an observer it does nothing. One that ends by an exception, or is
/// destroyed, got no lock either.
template <class EngineType>
class ToldCall {
   public:
    using TimePoint = typename EngineType::TimePoint;
    using Way = AcquiredEvent::Way;
    using Acquired = Result<Ref<Lease<TimePoint>>>;

    ToldCall(const EngineType& engine, const Ref<const Claim>& claim, Way way = Way::granted)
        : engine_{engine}, way_{way} {
        if (!engine.events()) return;
        claim_ = claim;
        began_ = engine.now();
    }
    ToldCall(const ToldCall&) = delete;
    ToldCall& operator=(const ToldCall&) = delete;
    ~ToldCall() {
        if (claim_) tell(Failure{errc::unknown, "the call has ended without a result"});
    }

    /// When it has ended.
    void tell(const Acquired& result) noexcept {
        if (!claim_) return;
        const Ref<const Claim> claim = std::exchange(claim_, nullptr);
        const TimePoint now = engine_.now();
        if (result) {
            engine_.events()->tell(
                &Observer::on_acquired, [&] { return acquired(*claim, **result, now); }, claim);
        } else {
            const auto failed = [&] {
                auto event = event_of<NotAcquiredEvent>(*claim);
                event.failure = result.error();
                event.took = in_us(now - began_);
                return event;
            };
            engine_.events()->tell(&Observer::on_not_acquired, failed, claim);
        }
    }

   private:
    [[nodiscard]] AcquiredEvent acquired(const Claim& claim, const Lease<TimePoint>& lease,
                                         TimePoint now) const {
        auto event = event_of<AcquiredEvent>(claim);
        event.way = lease.was_passed_on() ? Way::passed_on : way_;
        event.took = in_us(now - began_);
        event.remaining = in_us(lease.remaining(now));
        event.fencing_token = lease.fencing_token(0);
        return event;
    }

    const EngineType& engine_;
    const Way way_;
    Ref<const Claim> claim_;  ///< null: there is no observer, or it has been told
    TimePoint began_{};
};

/// The same for an asynchronous call.
template <class EngineType>
Task<typename ToldCall<EngineType>::Acquired> told_call(const EngineType& engine, Ref<const Claim> claim,
                                                        AcquiredEvent::Way way,
                                                        Task<typename ToldCall<EngineType>::Acquired> task) {
    ToldCall<EngineType> call{engine, claim, way};
    auto result = co_await task;
    call.tell(result);
    co_return result;
}

}}}  // namespace redlock::detail
