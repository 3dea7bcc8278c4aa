// SPDX-License-Identifier: Apache-2.0
// Whichever thread waits for its call drives.
//
// The mutex guards the inbox, the calls and the election of the driver; all else belongs to the driver. It is
// never held while the driver is in the transport.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "redlock/clock.hpp"
#include "redlock/core/round.hpp"
#include "redlock/engine/call.hpp"
#include "redlock/engine/callback_runners.hpp"
#include "redlock/engine/callbacks.hpp"
#include "redlock/engine/dispatcher.hpp"
#include "redlock/engine/driver_election.hpp"
#include "redlock/engine/inbox.hpp"
#include "redlock/engine/outer_loop.hpp"
#include "redlock/engine/upcalls.hpp"
#include "redlock/observe/event_queue.hpp"
#include "redlock/options.hpp"
#include "redlock/support/ref.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

template <class Transport, class Clock>
class EventLoop : private DriverEvents {
   public:
    using TimePoint = typename Clock::time_point;
    using SuspendedPtr = Ref<Suspended<TimePoint>>;

    EventLoop(std::unique_ptr<Transport> transport, Clock clock, const Options& options)
        : transport_{std::move(transport)},
          clock_{std::move(clock)},
          options_{options},
          events_{options.observer ? make_ref<EventQueue>(options.observer) : nullptr},
          dispatcher_{*transport_, clock_, options_, *this, events_.get()},
          outer_loop_{*transport_},
          callbacks_{election_, outer_loop_} {}

    EventLoop(const EventLoop&) = delete;
    EventLoop& operator=(const EventLoop&) = delete;

    /// Before the first call.
    void set_upcalls(Upcalls<TimePoint>* upcalls) noexcept {
        upcalls_ = upcalls;
        dispatcher_.set_upcalls(upcalls);
    }

    // ---- for everyone, at any time -----------------------------------------------------------------

    [[nodiscard]] TimePoint now() const { return clock_.now(); }
    [[nodiscard]] std::int64_t wall_us() const { return clock_.wall_us(); }
    [[nodiscard]] const Options& options() const noexcept { return options_; }
    /// Null: there is no observer.
    [[nodiscard]] const Ref<EventQueue>& events() const noexcept { return events_; }
    [[nodiscard]] std::size_t size() const noexcept { return transport_->size(); }
    [[nodiscard]] Transport& transport() noexcept { return *transport_; }

    // ---- for what coroutines await -----------------------------------------------------------------

    [[nodiscard]] Admission<TimePoint>& admission() noexcept { return dispatcher_.admission(); }

    /// Hands in what a coroutine is suspended on: from here on another thread may resume it.
    void submit(SuspendedPtr suspended) {
        Lock lock{mutex_};
        inbox_.add(std::move(suspended));
        wake_driver(lock);
    }

    /// Resumes a coroutine from any thread, also before it is suspended. Not of a round.
    void resume_soon(const SuspendedPtr& suspended) noexcept {
        Lock lock{mutex_};
        inbox_.resume(suspended);
        if (election_.is_driver()) return;
        wake_driver(lock);
        if (!lock.owns_lock()) return;
        if (!callbacks_.has_free_runner()) leave_to_others(lock);
    }

    /// Has a callback of a call run, outside of the engine. Of a call with a thread: finishes it until then.
    void hand_back(Call& call, Callback& callback) {
        Lock lock{mutex_};
        if (call.callback_thread == CallbackThread::own) {
            call.callback = &callback;
            return election_.finish(call);
        }
        callbacks_.add(call.callback_thread, callback);
        if (!election_.is_driver()) wake_driver(lock);
    }

    /// By the call's own thread; the call goes on after that.
    [[nodiscard]] Callback& take_callback(Call& call) {
        const Lock lock{mutex_};
        call.is_finished = false;
        return *std::exchange(call.callback, nullptr);
    }

    // ---- for calls ---------------------------------------------------------------------------------

    /// Drives or parks until the call is finished, or until a point in time. Where memory runs out the
    /// process ends here: a driver that left half-way would leave all others without one, and its own call in
    /// use.
    void drive_or_park(Call& call, std::optional<TimePoint> until = std::nullopt) noexcept {
        Lock lock{mutex_};
        bool has_stepped_down = call.is_runner;
        if (call.is_runner) callbacks_.add_runner();
        while (!call.is_finished && !has_passed(until)) {
            if (callbacks_.run_next(call, lock)) continue;
            if (election_.has_driver() && !park(call, until, lock)) continue;
            election_.become_driver();
            while (!call.is_finished && !has_passed(until) && !callbacks_.has_for(call) &&
                   turn(lock, &call, until)) {
                const bool may_leave = dispatcher_.settled() || election_.has_parked();
                if (call.is_background && may_leave) call.is_finished = true;
            }
            if (!election_.is_driver()) continue;
            has_stepped_down = has_stepped_down || has_work(call, until);
            has_work(call, until) ? step_down(lock) : leave(lock);
        }
        if (call.is_runner) callbacks_.remove_runner();
        while (!call.is_runner && callbacks_.run_next(call, lock)) {
        }
        if (call.is_runner) callbacks_.call_runner();  // this one may have been called
        // A task may have ended without a suspension.
        if (has_stepped_down || !inbox_.empty()) leave_to_others(lock);
    }

    /// After something was handed in by a thread that does not drive or park for it: sends it, where nobody
    /// may come back for long who will. False: another thread is to send it.
    bool flush_inbox() noexcept {
        Lock lock{mutex_};
        if (election_.has_driver() || callbacks_.has_free_runner()) return false;
        leave_to_others(lock);
        return true;
    }

    /// From now on an event loop calls poll(), or will when the transport's descriptor says so. True: it did
    /// already.
    [[nodiscard]] bool begin_polling() noexcept {
        const Lock lock{mutex_};
        return outer_loop_.begin();
    }

    /// The event loop does not call poll() any more, or not for a while: what is left is done without it.
    void end_polling() noexcept {
        Lock lock{mutex_};
        if (outer_loop_.end()) leave_to_others(lock);
    }

    /// Where no thread may come any more that runs the callbacks of others, each that drives does.
    void let_any_run_callbacks() noexcept {
        Lock lock{mutex_};
        callbacks_.let_any_run();
        if (!callbacks_.empty()) wake_driver(lock);
    }

    /// Whether a thread or an event loop resumes the coroutines that have no executor.
    [[nodiscard]] bool has_runner() const {
        const Lock lock{mutex_};
        return options_.io_thread || callbacks_.has_runner() || outer_loop_.is_polling();
    }

    /// When poll() has to be called at the latest, since it last was.
    [[nodiscard]] std::optional<std::chrono::steady_clock::time_point> next_deadline() const {
        const Lock lock{mutex_};
        if (!election_.has_driver() && !(inbox_.empty() && callbacks_.empty())) {
            return std::chrono::steady_clock::now();
        }
        return outer_loop_.next_turn();
    }

    /// On this thread, which does not drive. False: there were none.
    bool run_callbacks() noexcept {
        Call call;
        call.is_runner = true;
        Lock lock{mutex_};
        bool has_run = false;
        while (callbacks_.run_next(call, lock)) has_run = true;
        return has_run;
    }

    /// For an event loop: does all that can be done without waiting, callbacks included, or leaves it to the
    /// thread that drives.
    void poll() noexcept {
        outer_loop_.acknowledge();
        Lock lock{mutex_};
        outer_loop_.begin_poll();
        callbacks_.add_runner();
        const bool is_done = take_turns(lock);
        callbacks_.remove_runner();
        if (!outer_loop_.is_polling()) return leave_to_others(lock);  // a coroutine has ended that
        if (!is_done || callbacks_.has_for_runners()) outer_loop_.signal();
    }

    /// By the driver, or by the call's own thread before it drives or parks.
    void finish(Call& call) {
        const Lock lock{mutex_};
        inbox_.forget(call);
        election_.finish(call);
    }

    /// Of a call that no thread waits for. `callback`: what then has to be done; null: nothing.
    void finish(Call& call, Callback* callback) {
        Lock lock{mutex_};
        inbox_.forget(call);
        call.is_finished = true;
        if (callback == nullptr) return;
        callbacks_.add(call.callback_thread, *callback);
        if (!election_.is_driver()) wake_driver(lock);
    }

    /// Resumes the call's coroutine with Verdict::cancelled. Thread-safe.
    void cancel(Call& call) {
        Lock lock{mutex_};
        const bool is_over = call.is_finished && call.callback == nullptr;
        if (!is_over) inbox_.cancel(call);
        wake_driver(lock);
    }

    /// Has drive_or_park() return, though the call's coroutine goes on. Thread-safe.
    void interrupt(Call& call) {
        Lock lock{mutex_};
        election_.interrupt(call);
        wake_driver(lock);
    }

    /// For the last owner, when nobody else calls any more: drives until all is answered, at most `until`.
    /// If thousands of releases wait for their turn, it goes on for as long as a quorum confirms them.
    void drain(TimePoint until) noexcept {
        Lock lock{mutex_};
        election_.become_driver();
        take_inbox(lock);
        const TimePoint latest = until + 20 * options_.node_timeout;
        while (!has_passed(until) &&
               (!inbox_.empty() || transport_->unfinished() || dispatcher_.has_unanswered())) {
            const std::uint64_t carried = dispatcher_.rounds_carried();
            static_cast<void>(turn(lock, nullptr, until));
            if (dispatcher_.admission().has_waiting() && dispatcher_.rounds_carried() != carried)
                until = first_of(latest, now() + options_.node_timeout);
        }
    }

    /// For the last owner, after that: resumes all coroutines; nothing is sent any more.
    void end_waits() noexcept {
        dispatcher_.end_waits();
        Lock lock{mutex_};
        while (!inbox_.empty()) take_inbox(lock);
    }

    /// One turn that waits for nothing. For one thread that drives always, with an event loop of its own.
    void take_turn() {
        Lock lock{mutex_};
        election_.become_driver();
        if (turn(lock, nullptr, now())) leave(lock);
    }

    /// The same for any thread. False: another drives, and has not taken a turn for this.
    [[nodiscard]] bool try_take_turn() noexcept {
        {
            const Lock lock{mutex_};
            if (election_.has_driver()) return false;
            election_.become_driver();
        }
        take_turn();
        return true;
    }

    /// When a turn has something to do at the latest, as far as the engine itself knows.
    [[nodiscard]] std::optional<TimePoint> next_timer() const { return dispatcher_.next_timer(); }

    /// Whether nothing is left to be done for a node. For a driver between its turns.
    [[nodiscard]] bool is_settled() const { return dispatcher_.settled(); }

   protected:
    ~EventLoop() = default;

    [[nodiscard]] Dispatcher<Transport, Clock>& dispatcher() noexcept { return dispatcher_; }
    [[nodiscard]] Upcalls<TimePoint>* upcalls() const noexcept { return upcalls_; }

   private:
    using Lock = DriverElection::Lock;

    [[nodiscard]] bool has_passed(const std::optional<TimePoint>& until) const {
        return until && (now() - *until).count() >= 0;
    }

    /// After a change that a waiting driver has to see. Unlocks before it wakes.
    void wake_driver(Lock& lock) {
        if (!std::exchange(must_wake_driver_, false)) return;
        lock.unlock();
        transport_->wake();
    }

    /// By the driver, in turns: replies must not wait until thousands of calls have begun. Unlocks meanwhile.
    void take_inbox(Lock& lock) {
        constexpr std::size_t most = 1024;
        for (std::size_t taken = 0; !inbox_.empty() && taken < most;) {
            inbox_.take(most - taken, starting_, resuming_, cancelling_);
            taken += starting_.size() + resuming_.size() + cancelling_.size();
            lock.unlock();
            for (const SuspendedPtr& suspended : cancelling_) {
                dispatcher_.decide(*suspended, Verdict::cancelled);
            }
            for (const SuspendedPtr& suspended : resuming_) dispatcher_.decide(*suspended, Verdict::success);
            for (SuspendedPtr& suspended : starting_) dispatcher_.begin(std::move(suspended));
            cancelling_.clear();
            resuming_.clear();
            starting_.clear();
            dispatcher_.admit_waiting();
            lock.lock();
        }
    }

    // ---- callbacks -----------------------------------------------------------------------------------

    /// Until nothing is left to do that needs no wait. False: it is time for the other work of the loop.
    [[nodiscard]] bool take_turns(Lock& lock) {
        constexpr int most = 16;
        int callbacks = 1000;
        Call call;
        call.is_runner = true;
        for (int turns = 0; turns < most; ++turns) {
            while (callbacks > 0 && callbacks_.run_next(call, lock)) --callbacks;
            if (callbacks == 0) return false;
            if (election_.has_driver()) {
                outer_loop_.rest();  // until that has left
                return true;
            }
            if (turns > 0 && inbox_.empty()) return true;
            election_.become_driver();
            if (turn(lock, nullptr, now())) leave(lock);
        }
        return false;
    }

    /// Whether the call's thread, which drives, has callbacks to run before it drives on.
    [[nodiscard]] bool has_work(const Call& call, const std::optional<TimePoint>& until) const {
        return callbacks_.has_for(call) && !call.is_finished && !has_passed(until);
    }

    // ---- parking -----------------------------------------------------------------------------------

    /// True when this thread is to drive: it was named, or the thread that should drive does not.
    [[nodiscard]] bool park(Call& call, const std::optional<TimePoint>& until, Lock& lock) {
        election_.add(call);
        bool takes_over = false;
        std::chrono::nanoseconds check_after = first_check();
        int checks = 40;
        while (!election_.park(call, until ? std::min(check_after, -(now() - *until)) : check_after, lock)) {
            takes_over = takes_over_for(call, check_after);
            if (takes_over || has_passed(until)) break;
            // The driver is well, and says so when it leaves something unfinished.
            if (call.is_background && --checks == 0) {
                call.is_finished = true;
                break;
            }
        }
        return election_.remove(call) || takes_over;
    }

    [[nodiscard]] std::chrono::nanoseconds first_check() const noexcept {
        return std::chrono::nanoseconds{options_.node_timeout} / 4;
    }

    /// The scheduler or a debugger may keep a driver from running, while others need their answers in time. A
    /// parked thread takes over from one that was named and has not begun, and from one that does not come
    /// back from its wait though it should. While the driver waits the mutex guards what a call is suspended
    /// on.
    [[nodiscard]] bool takes_over_for(const Call& call, std::chrono::nanoseconds& check_after) {
        check_after = first_check();
        if (election_.withdraw_next()) return true;
        if (!election_.is_waiting()) return false;
        if (call.current != nullptr) {
            const auto& suspended = static_cast<const Suspended<TimePoint>&>(*call.current);
            const std::chrono::nanoseconds left = -(now() - suspended.deadline);
            if (left > options_.node_timeout) {
                check_after = left - options_.node_timeout;
                return false;
            }
        }
        return transport_->take_over();
    }

    // ---- driving -----------------------------------------------------------------------------------

    /// One turn: starts what was handed in, writes, waits, reads. The mutex is held before and after. False:
    /// another thread drives by now. Where that has ended the driver's own call, it does not wait; but it
    /// reads what others wait for, or a loop of such calls would keep every other thread from reading.
    [[nodiscard]] bool turn(Lock& lock, const Call* own, const std::optional<TimePoint>& until) {
        take_inbox(lock);
        const bool is_over = own != nullptr && own->is_finished;
        if (is_over && !dispatcher_.has_unanswered() && !transport_->unfinished()) return true;
        const bool has_callback = own != nullptr && callbacks_.has_for(*own);
        if (!has_callback) callbacks_.call_runner();
        const bool may_wait = !is_over && !has_callback && inbox_.empty() && !election_.has_to_unpark();
        must_wake_driver_ = may_wait;
        lock.unlock();
        const bool drives = dispatcher_.poll(may_wait, until);
        if (drives) election_.unpark_finished();
        lock.lock();
        if (drives) must_wake_driver_ = false;
        return drives;
    }

    /// The driver leaves: nothing handed in stays unwritten, and a thread that still waits drives.
    void leave(Lock& lock) {
        bool is_settled = false;
        for (int again = 0; again < 2; ++again) {  // a call that no thread waits for may come meanwhile
            take_inbox(lock);
            lock.unlock();
            transport_->flush();
            election_.unpark_finished();
            is_settled = dispatcher_.settled();
            lock.lock();
            if (inbox_.empty()) break;
        }
        if (election_.hand_over(lock)) return;
        if (outer_loop_.is_polling()) return leave_to_outer_loop(lock);
        callbacks_.call_runner();
        const bool has_more = !is_settled || !inbox_.empty() || callbacks_.has_for_any();
        if (!has_more || callbacks_.has_free_runner() || upcalls_ == nullptr) return;
        lock.unlock();
        upcalls_->on_unfinished();
        lock.lock();
    }

    /// The same for a thread that does not drive, where no other does.
    void leave_to_others(Lock& lock) {
        if (election_.has_driver()) return;
        election_.become_driver();
        leave(lock);
    }

    /// The event loop of the application is to make the next turn: at once, where there is something to do.
    /// The mutex is held all the time: nobody else drives, and a poll() that comes finds all up to date.
    void leave_to_outer_loop(Lock& lock) {
        outer_loop_.take_over(dispatcher_.time_left(std::nullopt));
        must_wake_driver_ = true;
        if (inbox_.empty() && callbacks_.empty()) return;
        wake_driver(lock);
        if (!lock.owns_lock()) lock.lock();
    }

    /// The driver will be back soon; until then one that waits may drive.
    void step_down(Lock& lock) {
        while (!inbox_.empty()) {  // as the release of an attempt that has failed
            take_inbox(lock);
            lock.unlock();
            transport_->flush();
            lock.lock();
            if (election_.has_parked()) break;  // that one takes the rest
        }
        election_.unpark_finished();
        if (!election_.hand_over(lock) && outer_loop_.is_polling()) leave_to_outer_loop(lock);
    }

    void on_waiting() noexcept override { election_.set_waiting(true); }

    bool on_awake() override {
        const Lock lock{mutex_};
        if (!election_.is_driver()) return false;
        election_.set_waiting(false);
        must_wake_driver_ = false;
        return true;
    }

    std::unique_ptr<Transport> transport_;
    Clock clock_;
    Options options_;
    const Ref<EventQueue> events_;
    Upcalls<TimePoint>* upcalls_ = nullptr;

    // the driver's
    Dispatcher<Transport, Clock> dispatcher_;
    std::vector<SuspendedPtr> starting_;
    std::vector<SuspendedPtr> resuming_;
    std::vector<SuspendedPtr> cancelling_;

    mutable std::mutex mutex_;
    Inbox<TimePoint> inbox_;
    DriverElection election_;
    OuterLoop<Transport> outer_loop_;
    CallbackRunners<Transport> callbacks_;
    bool must_wake_driver_ = false;  ///< it is in the transport's poll, and does not know yet of a change
};

}}}  // namespace redlock::detail
