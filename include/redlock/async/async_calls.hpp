// SPDX-License-Identifier: Apache-2.0
// The asynchronous calls of a client together: how many there may be, who drives them, and how they end.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <thread>
#include <utility>

#include "redlock/async/task_waiter.hpp"
#include "redlock/engine/call.hpp"
#include "redlock/engine/engine.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/text/printable.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Thread-safe.
template <class Transport, class Clock>
class AsyncCalls {
   public:
    using TimePoint = typename Clock::time_point;

    /// While this thread runs a resumed coroutine, or is inside an executor.
    class Resumed {
       public:
        /// `posters`: see Posted.
        explicit Resumed(AsyncCalls& calls, const std::atomic<std::size_t>* posters = nullptr) noexcept
            : calls_{calls}, outer_{std::exchange(innermost(), this)}, posters_{posters} {
            ++calls.unsettled_;
            ++calls.resumed_;
        }
        Resumed(const Resumed&) = delete;
        Resumed& operator=(const Resumed&) = delete;
        ~Resumed() {
            innermost() = outer_;
            --calls_.resumed_;
            --calls_.unsettled_;
        }

        /// How many on other threads are still posting the work that this thread runs. They may wait for it.
        [[nodiscard]] static std::size_t posting_here(const AsyncCalls& calls) noexcept {
            std::size_t count = 0;
            for (const Resumed* each = innermost(); each != nullptr; each = each->outer_) {
                if (&each->calls_ == &calls && each->posters_ != nullptr) count += *each->posters_;
            }
            return count;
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
        const std::atomic<std::size_t>* const posters_;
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

    /// The user's executor, wrapped so that end() waits for it and for its work. The work must own the
    /// client.
    [[nodiscard]] Executor tracked(Executor executor) {
        return [this, executor = std::move(executor)](std::function<void()> work) {
            const Resumed inside{*this};
            const auto posted = std::make_shared<Posted>(*this, std::move(work));
            executor([posted] { posted->run(); });
            posted->on_posted();
        };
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
    /// resumes the coroutines of all; `events`, if any, does that for it.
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

    /// After close(): drives until all calls have ended, or none has for a node_timeout.
    ///
    /// The destructor also waits for the coroutines, since they may use what ends after the Redlock: without
    /// a limit for those that run on other threads, and with the limit above for those that an executor has
    /// queued, or whose executor is still posting this work, as it may need this thread. Nobody else does, or
    /// two coroutines would wait for each other.
    void end(bool waits_for_coroutines) noexcept {
        thread_local const AsyncCalls* ending = nullptr;
        if (ending == this) return;  // a coroutine that goes on within this has begun another call
        const AsyncCalls* const before = std::exchange(ending, this);
        const std::size_t here = Resumed::here(*this);
        std::size_t left = 0;
        TimePoint until{};
        for (;;) {
            std::size_t now_left = count_;  // first: a call counts as unsettled before it leaves this count
            if (waits_for_coroutines) now_left += unsettled_ - here;
            if (now_left == 0) break;
            if (std::exchange(left, now_left) != now_left) {
                until = engine_.now() + engine_.options().node_timeout;
            }
            const std::size_t resumed = resumed_;  // first: a poster leaves this count last
            const bool may_give_up = !waits_for_coroutines || resumed <= here + Resumed::posting_here(*this);
            if (may_give_up && (engine_.now() - until).count() >= 0) break;
            TaskWaiter::run_one_of(this);
            drive(engine_.now() + std::chrono::milliseconds{1}, true);
        }
        engine_.run_callbacks();
        ending = before;
    }

   private:
    /// Work that an executor has: counted until it runs or is dropped.
    class Posted {
       public:
        Posted(AsyncCalls& calls, std::function<void()> work)
            : calls_{calls}, work_{std::move(work)}, posters_{Resumed::here(calls)} {
            ++calls.unsettled_;
        }
        Posted(const Posted&) = delete;
        Posted& operator=(const Posted&) = delete;
        ~Posted() {
            if (is_queued_) --calls_.unsettled_;
        }

        void on_posted() noexcept { posters_ = 0; }

        void run() {
            if (!is_queued_.exchange(false)) return;
            // Taken out, so that an executor that keeps finished work does not keep the client.
            const std::function<void()> work = std::exchange(work_, {});
            const Resumed resumed{calls_, poster_ == std::this_thread::get_id() ? nullptr : &posters_};
            --calls_.unsettled_;
            work();
        }

       private:
        AsyncCalls& calls_;
        std::function<void()> work_;
        const std::thread::id poster_ = std::this_thread::get_id();
        std::atomic<std::size_t> posters_;  ///< the Resumed of that thread, until the executor returns
        std::atomic<bool> is_queued_{true};
    };

    void drive(TimePoint until, bool is_runner) noexcept {
        Call call;
        call.is_runner = is_runner;
        engine_.drive_or_park(call, until);
    }

    Engine<Transport, Clock>& engine_;
    std::stop_source closing_;
    std::atomic<std::size_t> count_{0};
    std::atomic<std::size_t> resumed_{0};
    std::atomic<std::size_t> unsettled_{0};  ///< those, and the work that executors have queued
};

}}}  // namespace redlock::detail
