// SPDX-License-Identifier: Apache-2.0
// The asynchronous calls of a client together: how many there may be, who drives them, and how they end.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <optional>
#include <stop_token>
#include <utility>

#include "redlock/engine/call.hpp"
#include "redlock/engine/engine.hpp"
#include "redlock/impl/task_waiter.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/text/printable.hpp"

namespace redlock::inline v0_3::detail {

/// Thread-safe.
template <class Transport, class Clock>
class AsyncCalls {
   public:
    using TimePoint = typename Clock::time_point;

    /// While a coroutine goes on, on a thread that drives for it.
    class Resumed {
       public:
        explicit Resumed(AsyncCalls& calls) noexcept
            : calls_{calls}, outer_{std::exchange(innermost(), this)} {
            ++calls.resumed_;
        }
        Resumed(const Resumed&) = delete;
        Resumed& operator=(const Resumed&) = delete;
        ~Resumed() {
            innermost() = outer_;
            --calls_.resumed_;
        }

        /// How many of these calls go on within this function, on this thread.
        [[nodiscard]] static std::size_t here(const AsyncCalls& calls) noexcept {
            std::size_t count = 0;
            for (const Resumed* each = innermost(); each != nullptr; each = each->outer_) {
                count += &each->calls_ == &calls ? 1U : 0U;
            }
            return count;
        }

       private:
        [[nodiscard]] static const Resumed*& innermost() noexcept {
            thread_local const Resumed* resumed = nullptr;
            return resumed;
        }

        AsyncCalls& calls_;
        const Resumed* outer_;
    };

    explicit AsyncCalls(Engine<Transport, Clock>& engine) : engine_{engine} {}

    /// Before a call begins. False: too many are under way for one more that is bounded.
    [[nodiscard]] bool admit(bool is_bounded) noexcept {
        if (count_.fetch_add(1) < engine_.options().async_calls || !is_bounded) return true;
        on_ended();
        return false;
    }
    void on_ended() noexcept { count_.fetch_sub(1); }
    [[nodiscard]] Failure too_many() const {
        return Failure{errc::unreachable, joined({"more than Options::async_calls (",
                                                  engine_.options().async_calls, ") are under way"})};
    }

    /// Stops when the Redlock is destroyed, and cancels all.
    [[nodiscard]] std::stop_token closing() const noexcept { return closing_.get_token(); }
    void close() noexcept { closing_.request_stop(); }

    /// Drives for a thread that waits for a task. False: the Redlock is destroyed, and all calls have ended.
    [[nodiscard]] bool run_for_task(const std::stop_token& stop, std::chrono::nanoseconds limit) {
        if (!closing().stop_requested()) {
            run(stop, engine_.now() + limit, false);
            return true;
        }
        drive(engine_.now() + std::chrono::milliseconds{1}, false);
        return count_ > 0;
    }

    /// Drives until a stop is requested, the Redlock is destroyed, or the time is over. As a runner it also
    /// resumes the coroutines of all; `events`: is told of that.
    void run(const std::stop_token& stop, const std::optional<TimePoint>& until, bool is_runner,
             CallbackEvents* events = nullptr) {
        Call call;
        call.is_runner = is_runner;
        call.callback_events = events;
        const auto end = [&] { engine_.interrupt(call); };
        const std::stop_callback on_stop{stop, end};
        const std::stop_callback on_closing{closing(), end};
        engine_.drive_or_park(call, until);
    }

    /// After close(): until all have ended, or none has for a node_timeout, and their coroutines are
    /// suspended again, however long they work: they may use what ends after the Redlock. Those within which
    /// this is called are not waited for.
    void end() noexcept {
        thread_local const AsyncCalls* ending = nullptr;
        if (ending == this) return;  // a coroutine that goes on within this has begun another call
        const AsyncCalls* const before = std::exchange(ending, this);
        const std::size_t here = Resumed::here(*this);
        std::size_t left = 0;
        TimePoint until{};
        while (count_ > 0 || resumed_ > here) {
            TaskWaiter::run_one_of(this);
            const std::size_t now_left = count_ + resumed_;
            if (std::exchange(left, now_left) != now_left) {
                until = engine_.now() + engine_.options().node_timeout;
            }
            if (resumed_ <= here && (engine_.now() - until).count() >= 0) break;
            drive(engine_.now() + std::chrono::milliseconds{1}, true);
        }
        engine_.run_callbacks();
        ending = before;
    }

   private:
    void drive(TimePoint until, bool is_runner) noexcept {
        Call call;
        call.is_runner = is_runner;
        engine_.drive_or_park(call, until);
    }

    Engine<Transport, Clock>& engine_;
    std::stop_source closing_;
    std::atomic<std::size_t> count_{0};
    std::atomic<std::size_t> resumed_{0};
};

}  // namespace redlock::inline v0_3::detail
