// SPDX-License-Identifier: Apache-2.0
// The asynchronous calls of a client: the library's own, with executors that run late or refuse, and awaits
// that are destroyed before their end.
#pragma once

#include <algorithm>
#include <chrono>
#include <coroutine>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <utility>
#include <vector>

#include "redlock/detail/client/async_calls.hpp"
#include "redlock/detail/client/locker.hpp"
#include "redlock/detail/client/running_call.hpp"
#include "redlock/token.hpp"
#include "sim/clock.hpp"
#include "sim/history.hpp"
#include "sim/random.hpp"

namespace redlock::sim {

/// Stands in for the library's Client. The simulator renews and watches its leases itself.
class AsyncUser final : private detail::CallHost {
   public:
    using Locker = detail::Locker<>;
    using Engine = detail::Engine;
    using LeasePtr = SimLeasePtr;
    using TimePoint = SimTime;

    AsyncUser(Locker& its_locker, Random random)
        : CallHost{its_locker}, engine_{its_locker.engine()}, random_{random} {}
    AsyncUser(const AsyncUser&) = delete;
    AsyncUser& operator=(const AsyncUser&) = delete;

    // ---- for workers -------------------------------------------------------------------------------

    /// Awaits a call. Where it is given up at a point in time, there is no result.
    template <class T>
    class Await {
       public:
        Await(AsyncUser& user, detail::Ref<detail::AsyncCall<T>> call, std::optional<TimePoint> give_up_at)
            : user_{user}, call_{std::move(call)}, give_up_at_{give_up_at} {}
        Await(const Await&) = delete;
        Await& operator=(const Await&) = delete;
        ~Await() { call_->abandon(); }

        [[nodiscard]] bool await_ready() const noexcept { return false; }
        [[nodiscard]] bool await_suspend(std::coroutine_handle<> worker) {
            if (!call_->start(detail::resuming(worker))) return false;
            if (give_up_at_) user_.schedule(*give_up_at_, [this, worker] { give_up(worker); }, this);
            return true;
        }
        [[nodiscard]] std::optional<T> await_resume() {
            user_.unschedule(this);
            return is_given_up_ ? std::nullopt : std::optional<T>{call_->take()};
        }

       private:
        void give_up(std::coroutine_handle<> worker) {
            is_given_up_ = true;
            worker.resume();
        }

        AsyncUser& user_;
        detail::Ref<detail::AsyncCall<T>> call_;
        std::optional<TimePoint> give_up_at_;
        bool is_given_up_ = false;
    };

    using Locking = Await<Result<LeasePtr>>;
    using Changing = Await<Result<void>>;

    [[nodiscard]] Locking acquire(detail::Ref<const detail::LockSpec> spec, const LockOptions& how,
                                  std::optional<TimePoint> give_up_at) {
        const auto task = [&](detail::Call* call) { return locker().join_or_acquire(spec, how, call); };
        return {*this, make<LeasePtr>(task, how), give_up_at};
    }
    [[nodiscard]] Locking adopt(detail::Ref<const detail::LockSpec> spec, Token token, detail::Numbers fences,
                                const LockOptions& how, std::optional<TimePoint> give_up_at) {
        const auto task = [&](detail::Call* call) { return locker().adopt(spec, token, fences, how, call); };
        return {*this, make<LeasePtr>(task, how, /*is_adoption=*/true), give_up_at};
    }
    [[nodiscard]] Changing extend(LeasePtr lease, std::chrono::milliseconds ttl,
                                  std::optional<TimePoint> give_up_at) {
        const auto task = [&](detail::Call* call) {
            return locker().task_for(lease, {detail::Order::Kind::extend, ttl}, call);
        };
        return {*this, make<void>(task), give_up_at};
    }
    [[nodiscard]] Changing unlock(LeasePtr lease, std::optional<TimePoint> give_up_at) {
        const auto task = [&](detail::Call* call) { return locker().release(lease, call); };
        return {*this, make<void>(task), give_up_at};
    }

    /// Sooner or later than the end of a call that takes about that long; or not at all.
    [[nodiscard]] std::optional<TimePoint> draw_give_up(std::chrono::nanoseconds about) {
        if (random_.chance(70)) return std::nullopt;
        return engine_.now() + random_.spread(std::chrono::nanoseconds{1000}, 2 * about);
    }

    /// One that may run work late.
    [[nodiscard]] detail::ExecutorPtr make_executor() {
        return detail::make_ref<detail::CountedValue<Executor>>(draw_executor());
    }

    // ---- for the client ----------------------------------------------------------------------------

    /// Does what is due: callbacks, work that executors have put off, awaits that are given up. False:
    /// nothing was.
    [[nodiscard]] bool run_due() {
        if (engine_.run_callbacks()) return true;
        const TimePoint now = engine_.now();
        const auto is_due = [&](const Item& item) { return is_over_ || (now - item.at).count() >= 0; };
        const auto due = std::find_if(items_.begin(), items_.end(), is_due);
        if (due == items_.end()) return false;
        const std::function<void()> work = std::move(due->work);
        items_.erase(due);
        work();
        return true;
    }
    [[nodiscard]] std::optional<TimePoint> next_due() const {
        std::optional<TimePoint> next;
        for (const Item& item : items_) next = next ? detail::first_of(*next, item.at) : item.at;
        return next;
    }
    /// For how long executors have kept workers waiting, all together.
    [[nodiscard]] std::chrono::nanoseconds lateness() const noexcept { return lateness_; }
    /// From now on no executor is late.
    void calm_down() noexcept { is_calm_ = true; }
    /// The Redlock is destroyed.
    void end() {
        is_over_ = true;
        calls().close();
    }

   private:
    [[nodiscard]] bool is_forked() const noexcept override { return false; }
    void prepare(const LockOptions& /*how*/) override {}
    bool hold(const LeasePtr& /*lease*/, const LockOptions& /*how*/) override { return true; }
    void end_calls_if_closed(const detail::SyncWaits& /*callers*/) noexcept override {}

    struct Item {
        TimePoint at;
        std::function<void()> work;
        const void* owner;  ///< null: an executor
    };

    template <class Value, class MakeTask>
    [[nodiscard]] detail::Ref<detail::AsyncCall<Result<Value>>> make(const MakeTask& task,
                                                                     const LockOptions& how = {},
                                                                     bool is_adoption = false) {
        CallHost& host = *this;
        AsyncOptions options;
        if (random_.chance(60)) options.executor = draw_executor();
        return detail::make_ref<detail::RunningCall<Value>>(host, nullptr, task, std::move(options), how,
                                                            is_adoption);
    }

    [[nodiscard]] Executor draw_executor() {
        if (random_.one_in(10)) {
            return [](const std::function<void()>& /*work*/) { throw std::runtime_error{"full"}; };
        }
        const bool is_late = !is_calm_ && random_.chance(50);
        return [this, is_late](std::function<void()> work) {
            const auto most = std::chrono::nanoseconds{engine_.options().node_timeout} * 4;
            const auto late = is_late ? random_.spread(std::chrono::nanoseconds{1000}, most) : most * 0;
            lateness_ += late;
            schedule(engine_.now() + late, std::move(work), nullptr);
        };
    }

    void schedule(TimePoint at, std::function<void()> work, const void* owner) {
        items_.push_back({at, std::move(work), owner});
    }
    void unschedule(const void* owner) {
        std::erase_if(items_, [owner](const Item& item) { return item.owner == owner; });
    }

    Engine& engine_;
    Random random_;
    std::vector<Item> items_;
    std::chrono::nanoseconds lateness_{0};
    bool is_calm_ = false;
    bool is_over_ = false;
};

}  // namespace redlock::sim
