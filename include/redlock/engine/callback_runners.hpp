// SPDX-License-Identifier: Apache-2.0
// The callbacks of calls that no thread waits for, and the threads that run them.
#pragma once

#include <cstddef>
#include <utility>

#include "redlock/engine/call.hpp"
#include "redlock/engine/callbacks.hpp"
#include "redlock/engine/driver_election.hpp"
#include "redlock/engine/outer_loop.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Runs them in order. The engine's mutex guards it, and is not held while a callback runs.
template <class Transport>
class CallbackRunners {
   public:
    CallbackRunners(DriverElection& election, OuterLoop<Transport>& outer_loop) noexcept
        : election_{election}, outer_loop_{outer_loop} {}

    // ---- callbacks ---------------------------------------------------------------------------------

    void add(CallbackThread thread, Callback& callback) noexcept {
        (thread == CallbackThread::any ? for_any_ : for_runners_).add(callback);
    }

    /// From now on each thread that drives runs all of them.
    void let_any_run() noexcept { any_runs_ = true; }

    [[nodiscard]] bool empty() const noexcept { return for_any_.first == nullptr && !has_for_runners(); }
    [[nodiscard]] bool has_for_runners() const noexcept { return for_runners_.first != nullptr; }
    /// Whether there is one that this call's thread may run.
    [[nodiscard]] bool has_for(const Call& call) const noexcept {
        if (call.runs_no_callbacks) return false;
        return has_for_any() || (call.is_runner && has_for_runners());
    }
    /// Whether there is one that any thread may run.
    [[nodiscard]] bool has_for_any() const noexcept {
        return for_any_.first != nullptr || (any_runs_ && has_for_runners());
    }

    /// Runs one that this call's thread may run. It is not the driver meanwhile. False: there is none.
    [[nodiscard]] bool run_next(const Call& call, DriverElection::Lock& lock) {
        if (!has_for(call)) return false;
        Callback& callback = (for_any_.first != nullptr ? for_any_ : for_runners_).take();
        call_runner();
        if (call.is_runner) ++busy_runners_;
        lock.unlock();
        call.callback_events != nullptr ? call.callback_events->on_callback(callback) : callback.run();
        lock.lock();
        if (call.is_runner) --busy_runners_;
        return true;
    }

    // ---- runners: threads that run callbacks of others, or come back for them ----------------------

    void add_runner() noexcept { ++runners_; }
    void remove_runner() noexcept { --runners_; }

    [[nodiscard]] bool has_runner() const noexcept { return runners_ > 0; }
    /// Whether one of them comes back soon.
    [[nodiscard]] bool has_free_runner() const noexcept { return runners_ > busy_runners_; }

    /// Has one come, where there is a callback for it.
    void call_runner() {
        if (has_for_runners() && !election_.unpark_runner()) outer_loop_.signal();
    }

   private:
    struct List {
        Callback* first = nullptr;
        Callback* last = nullptr;

        void add(Callback& callback) noexcept {
            callback.next_callback = nullptr;
            (first != nullptr ? last->next_callback : first) = &callback;
            last = &callback;
        }
        [[nodiscard]] Callback& take() noexcept { return *std::exchange(first, first->next_callback); }
    };

    DriverElection& election_;
    OuterLoop<Transport>& outer_loop_;
    List for_any_;
    List for_runners_;
    bool any_runs_ = false;
    std::size_t runners_ = 0;
    std::size_t busy_runners_ = 0;  ///< of them, those that are in a callback
};

}}}  // namespace redlock::detail
