// SPDX-License-Identifier: Apache-2.0
// How another thread delivers a result that the driver waits for.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/small_vector.hpp"
#include "redlock/detail/platform/platform.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

using platform::WakeUp;

/// A result that another thread computes, shared by that thread and the connections that wait for it.
template <class Result>
class Awaited : public Counted {
   public:
    /// Returns null until the result is there. After that it never changes.
    [[nodiscard]] const Result* outcome() const {
        const std::lock_guard lock{mutex_};
        return outcome_ ? &*outcome_ : nullptr;
    }

    /// Wakes `wake_up` when the result arrives, or at once if it is there. Does not keep `wake_up` alive.
    void wake_when_done(const std::shared_ptr<WakeUp>& wake_up) {
        const std::lock_guard lock{mutex_};
        if (outcome_) return wake_up->wake();
        std::weak_ptr<WakeUp>* free_slot = nullptr;
        for (auto& listener : listeners_) {
            if (listener.lock() == wake_up) return;
            if (listener.expired()) free_slot = &listener;
        }
        if (free_slot == nullptr) return listeners_.push_back(wake_up);
        *free_slot = wake_up;
    }

    void end(Result outcome) {
        const std::lock_guard lock{mutex_};
        outcome_ = std::move(outcome);
        for (const auto& listener : listeners_) {
            if (const auto wake_up = listener.lock()) wake_up->wake();
        }
    }

   private:
    mutable std::mutex mutex_;
    std::optional<Result> outcome_;
    SmallVector<std::weak_ptr<WakeUp>, 1> listeners_;
};

}}}  // namespace redlock::detail
