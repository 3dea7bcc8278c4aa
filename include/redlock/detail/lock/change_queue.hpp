// SPDX-License-Identifier: Apache-2.0
// Runs the changes of one lease one at a time (R33). A renewal leaves the queue after its patience (R76).
#pragma once

#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <utility>

#include "redlock/detail/base/assert.hpp"
#include "redlock/detail/base/loops.hpp"
#include "redlock/detail/base/small_vector.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/nodes/round.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// An extension, a confirmation or a share() that wants to run.
struct Change {
    TimePoint deadline{};
    SuspendedPtr in_queue{};  ///< null unless it had to wait
};

/// The state of one extension or renewal.
struct Extension {
    std::optional<std::chrono::milliseconds> requested_ttl;  ///< empty for a renewal
    TimePoint requested_at{};
    Change change{};
    Patience patience{};

    // Lease::begin_extension() sets the rest.
    std::chrono::milliseconds ttl{};
    TimePoint started{};
    TimePoint new_valid_until{};  ///< applies if a quorum confirms the extension
    TimePoint valid_until{};      ///< applies while the extension is in progress
    bool may_shorten = false;

    [[nodiscard]] bool is_renewal() const noexcept { return !requested_ttl; }
};

enum class ChangeStart : std::uint8_t {
    begun,     ///< it is in progress until it leaves the queue
    busy,      ///< another change is in progress
    needless,  ///< the lease already lasts long enough
    over,      ///< the lease is not held any more
};

/// A node may run two concurrent extensions in either order, so neither could promise its ttl. The queue uses
/// the lease's mutex, so that a change begins and ends atomically with its effect on the lease.
class ChangeQueue {
   public:
    explicit ChangeQueue(std::mutex& mutex) : mutex_{mutex} {}

    // ---- for the lease, which holds the mutex ------------------------------------------------------

    [[nodiscard]] bool is_free() const noexcept { return state_ == State::free; }
    [[nodiscard]] bool is_taken() const noexcept { return state_ == State::taken; }

    [[nodiscard]] bool is_next(const Change& change, TimePoint now) const noexcept {
        return state_ == (change.in_queue ? State::offered : State::free) &&
               !has_passed(change.deadline, now);
    }

    void enter() noexcept {
        REDLOCK_ASSERT(is_locked(mutex_) && !is_taken());
        state_ = State::taken;
        ++begun_;
    }

    /// Counts the changes that have begun.
    [[nodiscard]] std::uint32_t begun() const noexcept { return begun_; }

    /// If `resumes_next` is set, the caller must call next(). If not, the queued changes time out.
    void leave(bool resumes_next) noexcept {
        REDLOCK_ASSERT(is_locked(mutex_) && is_taken());
        state_ = resumes_next ? State::offered : State::free;
    }

    // ---- for the driver, which must not hold the mutex ---------------------------------------------

    void enqueue(const Change& change) { waiting_.push_back(change.in_queue); }

    /// Returns the change to resume, or null if one is in progress or none is queued. Call it again if the
    /// resumed one did not begin.
    [[nodiscard]] SuspendedPtr next() {
        const std::lock_guard lock{mutex_};
        if (state_ != State::offered) return nullptr;
        if (waiting_.empty()) {
            state_ = State::free;
            return nullptr;
        }
        SuspendedPtr first = std::move(waiting_[0]);
        drop_at(waiting_, 0);
        return first;
    }

   private:
    enum class State : std::uint8_t {
        free,     ///< no change is in progress or queued
        taken,    ///< a change is in progress
        offered,  ///< a change has ended, and the driver resumes the first in the queue at once
    };

    std::mutex& mutex_;
    State state_ = State::free;
    std::uint32_t begun_ = 0;
    SmallVector<SuspendedPtr, 1> waiting_;  ///< usually empty
};

}}}  // namespace redlock::detail
