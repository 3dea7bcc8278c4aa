// SPDX-License-Identifier: Apache-2.0
// Limits how many asynchronous calls have requests at the nodes at once.
#pragma once

#include <algorithm>
#include <chrono>
#include <coroutine>
#include <cstdint>
#include <optional>
#include <utility>

#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/base/ring.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/engine/call.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/options.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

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

/// A call's permission to send. `co_await slot` gives Verdict::success once the call has it, and the
/// destructor frees it. A blocking call needs no permission, and does not suspend.
template <class Engine>
class Slot {
   public:
    using Kind = Suspended::Kind;

    /// Without `until` it waits as long as it takes.
    Slot(Engine& engine, Kind kind, Call* call, std::optional<TimePoint> until)
        : engine_{engine}, kind_{kind}, call_{call}, until_{until} {}
    Slot(const Slot&) = delete;
    Slot& operator=(const Slot&) = delete;
    ~Slot() { free(); }

    void free() {
        if (admitted_at_) engine_.admission().leave(engine_.nodes().awake_at() - *admitted_at_);
        admitted_at_.reset();
    }

    [[nodiscard]] bool await_ready() const noexcept { return call_ == nullptr || call_->is_blocking(); }

    /// Not inlined: see Scheduler::Awaitable.
    [[gnu::noinline]] void await_suspend(std::coroutine_handle<> continuation) {
        suspended_ = make_ref<Suspended>(until_.value_or(TimePoint{}), kind_);
        suspended_->has_deadline = until_.has_value();
        engine_.suspend(suspended_, call_).await_suspend(continuation);
    }

    Verdict await_resume() {
        if (!suspended_) return Verdict::success;
        if (suspended_->verdict == Verdict::success) admitted_at_ = engine_.admission().admitted_at;
        return suspended_->verdict;
    }

   private:
    Engine& engine_;
    const Kind kind_;
    Call* const call_;
    const std::optional<TimePoint> until_;
    SuspendedPtr suspended_;
    std::optional<TimePoint> admitted_at_;
};

}}}  // namespace redlock::detail
