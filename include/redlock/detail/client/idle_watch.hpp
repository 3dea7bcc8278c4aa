// SPDX-License-Identifier: Apache-2.0
// Looks at the nodes from time to time, so that a pause begins at the loss, and not at the next call.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <new>
#include <optional>

#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/base/scope_exit.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/check/statuses.hpp"
#include "redlock/detail/engine/scheduler.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/options.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns the time between two looks, or nothing if there are none.
[[nodiscard]] inline std::optional<std::chrono::milliseconds> idle_interval(const Options& options) noexcept {
    const std::chrono::milliseconds quarantine = quarantine_of(options);
    if (!options.watch_idle || quarantine.count() == 0 || options.watch_interval.count() == 0)
        return std::nullopt;
    return std::max(quarantine / 4, options.watch_interval);
}

/// Serves Options::watch_idle. A look sends what Redlock::nodes() sends. Thread-safe, but only one thread may
/// call run_due().
template <class = Lazy>
class IdleWatch {
   public:
    explicit IdleWatch(Scheduler& scheduler) : scheduler_{scheduler} {}

    /// Returns true if the watch has just started. The caller must then make run_due() run.
    [[nodiscard]] bool start() noexcept { return interval_ && !has_started_ && !has_started_.exchange(true); }

    /// Asks for one look that may write the marks. The caller must then make run_due() run.
    void mark_soon() noexcept { must_mark_ = true; }

    /// Starts a look if one is due, as a background task. Returns when to call again.
    [[nodiscard]] std::optional<TimePoint> run_due() noexcept {
        if (must_mark_ && !is_looking_) begin_look();
        if (!has_started_) return std::nullopt;
        const TimePoint now = scheduler_.now();
        if (due_ && !has_passed(*due_, now)) return due_;
        if (due_ && !is_looking_) begin_look();
        due_ = now + *interval_;
        return due_;
    }

    [[nodiscard]] bool is_looking() const noexcept { return is_looking_; }

   private:
    void begin_look() noexcept try {
        scheduler_.start_background_task(look());
    } catch (const std::bad_alloc&) {  // it is due again after an interval
    }

    Task<> look() {
        is_looking_ = true;
        const ScopeExit on_end{[this] { is_looking_ = false; }};
        if (must_mark_.exchange(false)) {
            co_await scheduler_.next_turn(nullptr);
            scheduler_.nodes().pauses().allow_marks();
        }
        const RoundPtr round = co_await ask_for_time(scheduler_);
        // If the machine has restarted, only the request shows that the connection is gone.
        if (!scheduler_.is_ending()) static_cast<void>(scheduler_.nodes().try_reconnect(*round));
    }

    Scheduler& scheduler_;
    const std::optional<std::chrono::milliseconds> interval_ = idle_interval(scheduler_.options());
    std::atomic<bool> has_started_{false};
    std::atomic<bool> is_looking_{false};
    std::atomic<bool> must_mark_{false};
    std::optional<TimePoint> due_;
};

}}}  // namespace redlock::detail
