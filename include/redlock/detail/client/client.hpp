// SPDX-License-Identifier: Apache-2.0
// The state that a Redlock shares with its Locks: a Locker, its threads, and how they end.
#pragma once

#include <algorithm>
#include <memory>
#include <new>
#include <optional>
#include <system_error>
#include <utility>

#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/threads.hpp"
#include "redlock/detail/base/time_point.hpp"
#include "redlock/detail/client/async_calls.hpp"
#include "redlock/detail/client/background_thread.hpp"
#include "redlock/detail/client/io_thread.hpp"
#include "redlock/detail/client/locker.hpp"
#include "redlock/detail/client/transport_of.hpp"
#include "redlock/detail/engine/outer_loop.hpp"
#include "redlock/fwd.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Thread-safe. The last owner drains the requests in flight.
template <class Transport, class Clock>
class RedlockImpl final : public Locker {
   public:
    using LockType = BasicLock<Transport, Clock>;

    [[nodiscard]] static std::shared_ptr<RedlockImpl> make(std::unique_ptr<Transport> transport, Clock clock,
                                                           const Options& options) {
        std::shared_ptr<RedlockImpl> impl{new RedlockImpl{std::move(transport), std::move(clock), options},
                                          &destroy};
        impl->background_thread_.set_owner(impl);
        return impl;
    }

    RedlockImpl(const RedlockImpl&) = delete;
    RedlockImpl& operator=(const RedlockImpl&) = delete;

    /// A forked child must not touch anything else here: a thread of the parent may have been changing it.
    [[nodiscard]] bool is_forked() const noexcept { return fork_mark_.is_forked(); }

    [[nodiscard]] AsyncCalls& calls() noexcept { return calls_; }
    [[nodiscard]] OuterLoop& outer_loop() noexcept { return outer_loop_; }

    /// Drives, and resumes coroutines, until a stop is requested, `until` has passed or the Redlock is
    /// destroyed.
    void run(const std::stop_token& stop, const std::optional<TimePoint>& until) {
        if (is_forked()) return;
        calls_.run(stop, until, /*is_runner=*/true);
        end_calls_if_closed();  // this thread may have kept close() from ending them
    }

    void end_calls_if_closed() noexcept {
        if (calls_.closing().stop_requested()) calls_.end(/*waits_for_coroutines=*/false);
    }

    // ---- holding a lease ---------------------------------------------------------------------------

    /// Call it before acquiring: if there is no thread for the renewals, it throws while nothing is held.
    void prepare(const LockOptions& how) {
        if (how.renew) background_thread_.start();
    }

    /// Starts the renewals of a new lease. Without them it is still watched if an observer needs its expiry.
    void hold(const LeasePtr& lease, const LockOptions& how) {
        if (how.at_least.count() > 0) lease->keep_until = lease->acquired_at + how.at_least;
        if (how.renew) {
            lease->renewal = {how.ttl, lease->acquired_at + std::min(how.renew_limit, max_duration)};
            return renewer().watch(lease);
        }
        try {
            if (reporter() && renewer().add(lease)) background_thread_.wake_by(lease->valid_until());
        } catch (const std::bad_alloc&) {  // the release will report the loss
        }
    }

    /// Makes sure that lost() is triggered when the lease ends.
    void watch(const LeasePtr& lease) {
        background_thread_.start();
        renewer().watch(lease);
    }

    /// Releases the lease of a destroyed Lock, and drops that Lock's ownership.
    static void on_lock_destroyed(std::shared_ptr<RedlockImpl> impl, const LeasePtr& lease) noexcept {
        if (impl->is_forked()) return;
        if (lease->is_asynchronous) {
            impl->release_in_background(lease);
            return drop_without_waiting(std::move(impl));
        }
        if (impl->leave_reading(*lease) || lease->state() == LeaseState::released) return;
        const TimePoint until = impl->now() + impl->options().node_timeout;
        try {
            if (impl->algorithm().has_many_background_releases()) {
                impl->run_alone(impl->release(lease, nullptr, /*is_destructor=*/true));
            } else if (!impl->release_in_background(lease)) {
                impl->run_alone(impl->until_sent());  // the process may exit right after this
            }
        } catch (const std::bad_alloc&) {
            lease->abandon(impl->now());
        }
        if (impl.use_count() == 1) impl->end_by_ = until;  // the release and the drain share one node_timeout
    }

    // ---- shutting down -----------------------------------------------------------------------------

    /// The Redlock is destroyed: cancels the calls that are still waiting. Its Locks keep working.
    void close() noexcept {
        if (is_forked()) return;
        calls_.close();
        calls_.end(/*waits_for_coroutines=*/true);
        engine().let_any_run_callbacks();  // for the calls that could not end here
        outer_loop().end_polling();
    }

    /// Drops one ownership. If it is the last, another thread runs the destructor.
    static void drop_without_waiting(std::shared_ptr<RedlockImpl> impl) noexcept {
        const bool before = std::exchange(must_not_wait(), true);
        impl.reset();
        must_not_wait() = before;
    }

   private:
    RedlockImpl(std::unique_ptr<Transport> transport, Clock clock, const Options& all)
        : Locker{transport_of(std::move(transport)), clock_of(std::move(clock)), all} {
        if (all.io_thread) io_thread_.start();
    }

    /// Takes at most one node_timeout, but see Engine::drain().
    ~RedlockImpl() override {
        io_thread_.join();  // it may still be driving
        const TimePoint until = end();
        background_thread_.join(until);
        engine().drain(until);
        engine().end_waits();
        if (EventQueue* const events = engine().context().events()) events->close(options().node_timeout);
    }

    /// The deleter. The last owner may be a callback on one of our threads, or a thread that such a callback
    /// waits for. It cannot join that thread, so another thread deletes. A forked child only closes its
    /// copies of the sockets and leaks the memory, because threads that do not exist there may hold it.
    static void destroy(RedlockImpl* last) noexcept {
        if (last->is_forked()) return last->engine().transport().abandon();
        if (must_not_wait() || !last->io_thread_.stop()) return delete_elsewhere(last);
        last->end_by_ = last->end();  // waiting for a renewal and draining share one node_timeout
        if (last->background_thread_.is_this_thread() || !last->background_thread_.stop(*last->end_by_)) {
            delete_elsewhere(last);
        } else {
            delete last;
        }
    }

    /// Leaks the object if no thread can be started.
    static void delete_elsewhere(RedlockImpl* last) noexcept {
        try {
            start_thread([last] { delete last; }).detach();
        } catch (const std::system_error&) {
        } catch (const std::bad_alloc&) {
        }
    }

    [[nodiscard]] static bool& must_not_wait() noexcept {
        thread_local bool is_set = false;
        return is_set;
    }

    [[nodiscard]] TimePoint end() const { return end_by_ ? *end_by_ : now() + options().node_timeout; }

    /// Runs a task, but no callbacks of other calls: the code that destroys a Lock does not expect them.
    template <class T>
    void run_alone(Task<T> task) {
        Call call;
        call.runs_no_callbacks = true;
        static_cast<void>(engine().run(call, std::move(task)));
    }

    Task<> until_sent() { co_await engine().after_io(); }

    void on_unfinished() noexcept override { background_thread_.on_unfinished(); }
    void request_turn_at(TimePoint when) noexcept override { background_thread_.request_turn_at(when); }
    void on_due_changed() override { background_thread_.on_due_changed(); }
    void on_lost(Lease& lease) override { background_thread_.trigger(lease.lost_source()); }

    BackgroundThread background_thread_{engine(), renewer()};
    OuterLoop outer_loop_{engine()};
    AsyncCalls calls_{engine()};
    IoThread io_thread_{calls_};
    std::optional<TimePoint> end_by_;  ///< set by the last owner
    ForkMark fork_mark_;
};

}}}  // namespace redlock::detail
