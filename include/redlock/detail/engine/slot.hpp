// SPDX-License-Identifier: Apache-2.0
// What a call awaits before it sends; see Admission.
#pragma once

#include <coroutine>
#include <optional>

#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/engine/call.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/nodes/round.hpp"

namespace redlock { inline namespace v0_5 { namespace detail {

/// A call's permission to send. `co_await slot` gives Verdict::success once the call has it, and the
/// destructor frees it. A blocking call needs no permission, and does not suspend.
class Slot {
   public:
    /// Without `until` the call waits as long as it takes.
    [[nodiscard]] static Slot for_new_lock(Scheduler& scheduler, Call* call, std::optional<TimePoint> until) {
        return {scheduler, Suspended::Kind::slot, call, until};
    }
    /// Calls that hold a lock go first.
    [[nodiscard]] static Slot for_holder(Scheduler& scheduler, Call* call, std::optional<TimePoint> until) {
        return {scheduler, Suspended::Kind::holder_slot, call, until};
    }
    Slot(const Slot&) = delete;
    Slot& operator=(const Slot&) = delete;
    ~Slot() { free(); }

    void free() {
        if (admitted_at_) scheduler_.admission().leave(scheduler_.nodes().awake_at() - *admitted_at_);
        admitted_at_.reset();
    }

    [[nodiscard]] bool await_ready() const noexcept { return call_ == nullptr || call_->is_blocking(); }

    /// Not inlined: see Scheduler::Awaitable.
    [[gnu::noinline]] void await_suspend(std::coroutine_handle<> continuation) {
        suspended_ = make_ref<Suspended>(until_.value_or(TimePoint{}), kind_);
        suspended_->has_deadline = until_.has_value();
        scheduler_.suspend(suspended_, call_).await_suspend(continuation);
    }

    Verdict await_resume() {
        if (!suspended_) return Verdict::success;
        if (suspended_->verdict == Verdict::success) admitted_at_ = scheduler_.admission().admitted_at;
        return suspended_->verdict;
    }

   private:
    Slot(Scheduler& scheduler, Suspended::Kind kind, Call* call, std::optional<TimePoint> until)
        : scheduler_{scheduler}, kind_{kind}, call_{call}, until_{until} {}

    Scheduler& scheduler_;
    const Suspended::Kind kind_;
    Call* const call_;
    const std::optional<TimePoint> until_;
    SuspendedPtr suspended_;
    std::optional<TimePoint> admitted_at_;
};

}}}  // namespace redlock::detail
