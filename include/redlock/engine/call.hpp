// SPDX-License-Identifier: Apache-2.0
// A call: of a thread that waits for its end, or of a coroutine that no thread waits for.
#pragma once

#include <memory>

#include "redlock/engine/callbacks.hpp"
#include "redlock/engine/parking_lot.hpp"
#include "redlock/options.hpp"
#include "redlock/support/ref.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

struct SuspendedBase;

/// The engine's mutex guards each field whose comment names no other owner.
struct Call {
    Call() = default;
    explicit Call(CallbackThread who) : callback_thread{who} {}
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;

    bool is_finished = false;
    bool is_cancelling = false;        ///< it is listed to be cancelled
    bool cancelled = false;            ///< the driver's
    SuspendedBase* current = nullptr;  ///< the driver's: what its coroutine is suspended on

    // of a thread
    bool is_parked = false;          ///< whoever changes that unparks it
    bool is_background = false;      ///< constant: it leaves when all is written or another waits
    bool is_runner = false;          ///< constant: it runs the callbacks of others
    bool runs_no_callbacks = false;  ///< constant: nor those that any thread may run
    ParkingSpot* spot = nullptr;     ///< borrowed while it is parked
    Call* previous = nullptr;        ///< of the ParkedCalls
    Call* next = nullptr;
    Callback* callback = nullptr;               ///< its own: the call is finished only until it has run this
    CallbackEvents* callback_events = nullptr;  ///< constant; null: its thread just runs them

    // where no thread waits for it; constant once it has begun
    CallbackThread callback_thread = CallbackThread::own;
    std::shared_ptr<const Executor> executor{};  ///< where its callbacks are run; null: where they are taken
    const Counted* owner = nullptr;              ///< keeps it alive
};

/// The first that parked is the first to drive.
class ParkedCalls {
   public:
    [[nodiscard]] bool empty() const noexcept { return first_ == nullptr; }
    [[nodiscard]] Call* first() const noexcept { return first_; }

    void add(Call& call) noexcept {
        call.previous = last_;
        call.next = nullptr;
        (last_ != nullptr ? last_->next : first_) = &call;
        last_ = &call;
    }

    void remove(Call& call) noexcept {
        (call.previous != nullptr ? call.previous->next : first_) = call.next;
        (call.next != nullptr ? call.next->previous : last_) = call.previous;
    }

   private:
    Call* first_ = nullptr;
    Call* last_ = nullptr;
};

}}}  // namespace redlock::detail
