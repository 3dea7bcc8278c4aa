// SPDX-License-Identifier: Apache-2.0
// What coroutines await of the engine.
#pragma once

#include <coroutine>
#include <exception>
#include <memory>
#include <optional>
#include <utility>

#include "redlock/core/round.hpp"
#include "redlock/engine/call.hpp"
#include "redlock/support/ref.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

// Each await_suspend() that lets another thread resume the coroutine is gnu::noinline. clang++ before 17 may
// keep local variables of what it inlines into a coroutine in its frame, which that thread may destroy
// meanwhile: https://github.com/llvm/llvm-project/issues/56301

/// Hands in what the coroutine is suspended on; the driver resumes it. Calls `then` when it has been handed
/// in: what that hands in comes behind.
template <class Loop, class Then = void (*)()>
struct Awaitable {
    Loop& loop;
    typename Loop::SuspendedPtr suspended;
    Then then = [] {};

    [[nodiscard]] bool await_ready() const noexcept { return false; }
    [[gnu::noinline]] void await_suspend(std::coroutine_handle<> continuation) {
        suspended->continuation = continuation;
        const Then behind = then;
        try {
            loop.submit(typename Loop::SuspendedPtr{suspended});  // another thread may destroy this frame
        } catch (...) {
            suspended->continuation = {};  // the coroutine goes on by itself: nobody else may resume it
            throw;
        }
        behind();
    }
    Verdict await_resume() const noexcept { return suspended->verdict; }
};

/// Room at the nodes, for as long as it lives.
template <class Loop>
class Admitted {
   public:
    /// `loop`: null, where it need not ask.
    Admitted(Loop* loop, Verdict verdict)
        : loop_{loop}, verdict_{verdict}, since_{has_entered() ? loop->now() : typename Loop::TimePoint{}} {}
    Admitted(Admitted&& other) noexcept
        : loop_{std::exchange(other.loop_, nullptr)}, verdict_{other.verdict_}, since_{other.since_} {}
    Admitted& operator=(Admitted&&) = delete;
    ~Admitted() {
        if (has_entered()) loop_->admission().leave(loop_->now() - since_);
    }

    /// Else the call was cancelled, or its time was over before there was room.
    [[nodiscard]] bool is_in() const noexcept { return verdict_ == Verdict::success; }
    [[nodiscard]] Verdict verdict() const noexcept { return verdict_; }

   private:
    [[nodiscard]] bool has_entered() const noexcept { return loop_ != nullptr && is_in(); }

    Loop* loop_;
    Verdict verdict_;
    typename Loop::TimePoint since_;
};

/// Waits for that, where no thread waits for the call.
template <class Loop>
struct Entering {
    Loop& loop;
    Call* call = nullptr;
    std::optional<typename Loop::TimePoint> until{};  ///< none: however long it takes
    SuspendedBase::Kind kind = SuspendedBase::Kind::admission;
    typename Loop::SuspendedPtr suspended{};

    [[nodiscard]] bool needs_room() const noexcept {
        return call != nullptr && call->callback_thread != CallbackThread::own;
    }
    [[nodiscard]] bool await_ready() const noexcept { return !needs_room(); }
    [[gnu::noinline]] void await_suspend(std::coroutine_handle<> continuation) {
        suspended =
            make_ref<Suspended<typename Loop::TimePoint>>(until.value_or(typename Loop::TimePoint{}), kind);
        suspended->is_timed = until.has_value();
        suspended->call = call;
        Awaitable<Loop>{loop, suspended}.await_suspend(continuation);
    }
    [[nodiscard]] Admitted<Loop> await_resume() const {
        return {needs_room() ? &loop : nullptr, suspended ? suspended->verdict : Verdict::success};
    }
};

/// Has the call's own thread do something outside of the engine, then resumes in a driver's turn. Without a
/// call it is done at once. Throws what the work threw.
template <class Loop, class Work>
class OnCaller final : private Callback {
   public:
    OnCaller(Loop& loop, Call* call, Work work) : loop_{loop}, call_{call}, work_{std::move(work)} {}

    [[nodiscard]] bool await_ready() noexcept {
        if (call_ == nullptr) work();
        return call_ == nullptr;
    }
    [[gnu::noinline]] void await_suspend(std::coroutine_handle<> continuation) {
        suspended_->continuation = continuation;
        suspended_->call = call_;
        loop_.hand_back(*call_, *this);  // from here on this frame is the other thread's
    }
    void await_resume() const {
        if (error_) std::rethrow_exception(error_);
    }

   private:
    /// Resumes the coroutine once, at the latest when an executor drops the work. From then on its frame may
    /// be gone, and nobody may drive any more.
    class Resumption {
       public:
        explicit Resumption(OnCaller& from)
            : owner_{from.call_->owner}, loop_{from.loop_}, suspended_{from.suspended_} {}
        Resumption(const Resumption&) = delete;
        Resumption& operator=(const Resumption&) = delete;
        ~Resumption() { resume(); }

        void resume() noexcept {
            if (!suspended_) return;
            loop_.submit(std::exchange(suspended_, {}));
            loop_.flush_inbox();
        }

       private:
        Ref<const Counted> owner_;
        Loop& loop_;
        typename Loop::SuspendedPtr suspended_;
    };

    void run() noexcept override {
        const std::shared_ptr<const Executor> executor = call_->executor;
        run_by(executor, [this, resumption = std::make_shared<Resumption>(*this)] {
            work();
            resumption->resume();
        });
    }
    void work() noexcept {
        try {
            work_();
        } catch (...) {
            error_ = std::current_exception();
        }
    }

    Loop& loop_;
    Call* call_;
    Work work_;
    typename Loop::SuspendedPtr suspended_ =
        make_ref<Suspended<typename Loop::TimePoint>>(typename Loop::TimePoint{}, SuspendedBase::Kind::turn);
    std::exception_ptr error_;
};

}}}  // namespace redlock::detail
