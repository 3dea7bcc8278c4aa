// SPDX-License-Identifier: Apache-2.0
// What threads hand in for the driver.
#pragma once

#include <cstddef>
#include <deque>
#include <utility>
#include <vector>

#include "redlock/core/suspended.hpp"
#include "redlock/engine/call.hpp"
#include "redlock/support/ref.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// The engine's mutex guards it.
template <class TimePoint>
class Inbox {
   public:
    using SuspendedPtr = Ref<Suspended<TimePoint>>;

    [[nodiscard]] bool empty() const noexcept { return started_.empty() && !resumed_ && cancelled_.empty(); }

    void add(SuspendedPtr suspended) {
        suspended->is_handed_in = true;
        started_.push_back(std::move(suspended));
    }

    /// The coroutine that is suspended on it, or will be in a moment, is to go on. Needs no memory.
    void resume(const SuspendedPtr& suspended) noexcept {
        if (!suspended->is_handed_in) {
            suspended->was_resumed = true;
        } else if (!std::exchange(suspended->is_resuming, true)) {
            suspended->next_resumed = std::exchange(resumed_, suspended);
        }
    }

    /// A call is listed once, however many threads cancel it.
    void cancel(Call& call) {
        if (!std::exchange(call.is_cancelling, true)) cancelled_.push_back(&call);
    }
    /// Before the call may be gone.
    void forget(Call& call) noexcept {
        if (std::exchange(call.is_cancelling, false)) std::erase(cancelled_, &call);
    }

    /// By the driver: moves the first into its own lists, at most that many into each.
    void take(std::size_t most, std::vector<SuspendedPtr>& started, std::vector<SuspendedPtr>& resumed,
              std::vector<SuspendedPtr>& cancelled) {
        for (; !started_.empty() && started.size() < most; started_.pop_front()) {
            started.push_back(std::move(started_.front()));
        }
        for (; resumed_ && resumed.size() < most; resumed_ = std::move(resumed.back()->next_resumed)) {
            resumed.push_back(std::move(resumed_));
        }
        for (std::size_t i = 0; !cancelled_.empty() && i < most; ++i) {
            Call& call = *cancelled_.back();  // which may be gone as soon as the mutex is unlocked
            cancelled_.pop_back();
            call.is_cancelling = false;
            call.cancelled = true;
            if (call.current == nullptr) continue;
            cancelled.emplace_back(static_cast<Suspended<TimePoint>*>(call.current));
        }
    }

   private:
    std::deque<SuspendedPtr> started_;
    SuspendedPtr resumed_;  ///< the last of them; each knows the one before
    std::vector<Call*> cancelled_;
};

}}}  // namespace redlock::detail
