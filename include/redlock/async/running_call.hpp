// SPDX-License-Identifier: Apache-2.0
// An asynchronous call of a client.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <type_traits>
#include <utility>

#include "redlock/async/async_call.hpp"
#include "redlock/async/task_waiter.hpp"
#include "redlock/engine/call.hpp"
#include "redlock/options.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/task.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// For a thread that waits for a task.
template <class Impl>
[[nodiscard]] Drivable drivable(const std::shared_ptr<Impl>& client) {
    return {client, [](void* self, const std::stop_token& stop, std::chrono::nanoseconds limit) {
                return static_cast<Impl*>(self)->calls().run_for_task(stop, limit);
            }};
}

/// Work makes the task of the call, and a T of what the task gives. Whoever waits for the call owns it, and
/// the engine too until the task has ended and that is told.
template <class Impl, class T, class Work>
class RunningCall final : public AsyncCall<T>, private Call, private TaskDone, private Callback {
   public:
    RunningCall(std::shared_ptr<Impl> client, Work work, AsyncOptions how)
        : Call{how.executor ? CallbackThread::any : CallbackThread::runner},
          impl_{std::move(client)},
          work_{std::move(work)} {
        this->owner = this;
        // Not as a Member: that would be taken for something to be called, and never be empty.
        if (how.executor)
            this->executor = std::make_shared<const Executor>(
                impl_->calls().tracked(static_cast<Executor&&>(how.executor)));
    }

    [[nodiscard]] bool start(Continuation continuation) override {
        if (impl_->is_forked()) return false;
        impl_->expect_asynchronous_calls();
        if (!impl_->calls().admit(Work::is_bounded)) {
            impl_->engine().finish(*this, nullptr);  // it may be cancelled all the same
            return false;
        }
        try {
            prepare(continuation);
        } catch (...) {
            error_ = std::current_exception();
            impl_->calls().on_ended();
            impl_->engine().finish(*this, nullptr);
            return false;
        }
        this->add_reference();
        task_->start(*this);
        if (impl_->calls().closing().stop_requested()) impl_->end_calls();  // nobody else drives any more
        State expected = State::starting;
        return state_.compare_exchange_strong(expected, State::waiting);
    }

    void cancel() noexcept override {
        if (!impl_->is_forked()) impl_->engine().cancel(*this);
    }

    void abandon() noexcept override {
        if (impl_->is_forked()) return;
        const State before = state_.exchange(State::abandoned);
        if (before == State::waiting) {
            cancel();
            impl_->engine().flush_inbox();
        } else if (before == State::ended) {
            discard();
        }
    }

    [[nodiscard]] T take() override {
        on_stop_.reset();
        on_closing_.reset();
        if (error_) std::rethrow_exception(error_);
        if (impl_->is_forked()) return impl_->after_fork();
        if (!task_) return impl_->calls().too_many();
        has_result_ = false;
        return work_.finish(impl_, task_->take());
    }

   private:
    enum class State : std::uint8_t { starting, waiting, ended, abandoned };

    using Resumed = typename std::remove_reference_t<decltype(std::declval<Impl&>().calls())>::Resumed;

    struct Cancel {
        RunningCall& call;
        void operator()() const noexcept { call.cancel(); }
    };

    ~RunningCall() override {
        on_stop_.reset();  // they use the client
        on_closing_.reset();
        discard();
        task_.reset();
        Impl::give_up(std::move(impl_));
    }

    void prepare(Continuation continuation) {
        continuation_ = continuation;
        task_.emplace(work_.begin(*impl_, this));
        if (WorkQueue::current() != nullptr) join_sync_wait();
        on_closing_.emplace(impl_->calls().closing(), Cancel{*this});
        on_stop_.emplace(work_.stop(), Cancel{*this});
    }

    /// The thread in sync_wait() drives for this call. It also resumes the coroutine if the call has no
    /// executor, unless an earlier one has moved the coroutine to another thread and the Redlock has a
    /// runner.
    void join_sync_wait() {
        waiting_thread_ = Ref<WorkQueue>{WorkQueue::current()};
        resumes_on_waiting_thread_ = this->executor == nullptr && (TaskWaiter::waits_here(*waiting_thread_) ||
                                                                   !impl_->engine().has_runner());
        if (resumes_on_waiting_thread_) {
            this->executor = std::make_shared<const Executor>(
                [queue = waiting_thread_, owner = &impl_->calls()](const std::function<void()>& work) {
                    if (!queue->add(owner, work)) work();
                });
            this->callback_thread = CallbackThread::any;
        }
        waiting_thread_->on_call_begun(drivable(impl_));
    }

    /// In a driver's turn, or within start().
    void on_task_done() noexcept override {
        if (waiting_thread_) waiting_thread_->on_call_ended(impl_.get());
        has_result_ = true;
        State before = State::waiting;
        while (!state_.compare_exchange_weak(before, before == State::abandoned ? before : State::ended)) {
        }
        if (before == State::starting) {
            impl_->calls().on_ended();
            impl_->engine().finish(*this, nullptr);
            return this->drop_reference();
        }
        // Also of one that nobody awaits any more: what the user gave it does not end within the engine.
        if (before == State::abandoned) this->callback_thread = CallbackThread::any;
        impl_->engine().finish(*this, this);
    }

    /// What is to be done when it has ended.
    void run() noexcept override {
        const Ref<RunningCall> call{this};
        const auto go_on = [call] { call->go_on(); };
        if (state_ == State::abandoned) {
            impl_->calls().on_ended();
        } else if (resumes_on_waiting_thread_) {
            if (!waiting_thread_->add(&impl_->calls(), [call] { call->end_here(); })) {
                return leave_to_runners();
            }
        } else if (this->executor) {
            const Resumed resumed{impl_->calls()};
            impl_->calls().on_ended();
            run_by(this->executor, go_on);
        } else {
            end_here();
        }
        this->drop_reference();
    }

    /// Where the Redlock's destructor waits for the coroutine to suspend again.
    void end_here() noexcept {
        const Resumed resumed{impl_->calls()};
        impl_->calls().on_ended();
        go_on();
    }

    /// Where it is inlined, g++ 12 warns at -O3 of a reference that may be null.
    [[gnu::noinline]] void go_on() const noexcept {
        WorkQueue* const outer = WorkQueue::current();
        if (waiting_thread_) WorkQueue::current() = waiting_thread_.get();
        if (state_ != State::abandoned) continuation_();
        WorkQueue::current() = outer;
    }

    /// The thread on which it was to go on has returned from its sync_wait().
    void leave_to_runners() noexcept {
        resumes_on_waiting_thread_ = false;
        waiting_thread_.reset();
        this->executor.reset();
        this->callback_thread = CallbackThread::runner;
        impl_->engine().hand_back(*this, *this);
    }

    /// A lock that nobody has taken is unlocked.
    void discard() noexcept {
        if (std::exchange(has_result_, false)) work_.discard(*impl_, *task_);
    }

    std::shared_ptr<Impl> impl_;
    Work work_;
    Continuation continuation_;
    std::atomic<State> state_{State::starting};
    std::optional<decltype(std::declval<Work&>().begin(std::declval<Impl&>(), nullptr))> task_;
    std::optional<std::stop_callback<Cancel>> on_closing_;
    std::optional<std::stop_callback<Cancel>> on_stop_;
    Ref<WorkQueue> waiting_thread_;  ///< in a sync_wait(); null: none
    std::exception_ptr error_;       ///< why it could not begin
    bool has_result_ = false;        ///< of the task, which nobody has taken
    bool resumes_on_waiting_thread_ = false;
};

}}}  // namespace redlock::detail
