// SPDX-License-Identifier: Apache-2.0
// Asynchronous calls for Asio's event loop and completion tokens.
//
// This header is for standalone Asio; use <redlock/boost_asio.hpp> for Boost.Asio.
#pragma once

#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/version.hpp"  // first: it says what the compiler lacks

#if !defined(REDLOCK_BOOST_ASIO) && !__has_include(<asio/version.hpp>)
#error "standalone Asio is not installed; include <redlock/boost_asio.hpp> for Boost.Asio"
#endif

#define REDLOCK_ASIO

#ifdef REDLOCK_BOOST_ASIO
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/associated_allocator.hpp>
#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/version.hpp>
#if BOOST_ASIO_VERSION >= 101900
#define REDLOCK_ASIO_CANCELS
#include <boost/asio/associated_cancellation_slot.hpp>
#endif
#else
#include <asio/any_io_executor.hpp>
#include <asio/associated_allocator.hpp>
#include <asio/associated_executor.hpp>
#include <asio/async_result.hpp>
#include <asio/executor_work_guard.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <asio/post.hpp>
#include <asio/strand.hpp>
#include <asio/version.hpp>
#if ASIO_VERSION >= 101900
#define REDLOCK_ASIO_CANCELS
#include <asio/associated_cancellation_slot.hpp>
#endif
#endif

#include <fcntl.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <exception>
#include <memory>
#include <mutex>
#include <type_traits>
#include <utility>

#include "redlock/async.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace asio {
#ifdef REDLOCK_BOOST_ASIO
inline namespace on_boost {
namespace net = ::boost::asio;
#else
inline namespace on_standalone {
namespace net = ::asio;
#endif

namespace detail {

/// Polls a Redlock from the event loop while asynchronous calls are in progress.
class Pump : public std::enable_shared_from_this<Pump> {
   public:
    /// Keeps the pump polling, and so the event loop running, while it exists. Thread-safe.
    class WorkGuard {
       public:
        explicit WorkGuard(std::shared_ptr<Pump> pump) : pump_{std::move(pump)} { pump_->begin_work(); }
        WorkGuard(WorkGuard&&) noexcept = default;
        WorkGuard& operator=(WorkGuard&&) = delete;
        ~WorkGuard() {
            if (pump_) pump_->end_work();
        }

        [[nodiscard]] const Pump& pump() const noexcept { return *pump_; }

       private:
        std::shared_ptr<Pump> pump_;
    };

    Pump(const net::any_io_executor& executor, std::shared_ptr<redlock::Redlock> locks)
        : strand_{executor},
          locks_{std::move(locks)},
          descriptor_{strand_, ::fcntl(locks_->native_handle(), F_DUPFD_CLOEXEC, STDERR_FILENO + 1)} {
        locks_->end_polling();  // until the first call
    }

    [[nodiscard]] net::any_io_executor executor() const { return strand_.get_inner_executor(); }

    /// Drops the reference to the Redlock, which another thread may still be polling. Thread-safe.
    void close() {
        if (fork_mark_.is_forked()) return abandon();
        const std::shared_ptr<redlock::Redlock> last = take_locks();
        net::post(strand_, [self = shared_from_this()] { self->descriptor_.cancel(); });
    }

   private:
    /// A handler that polls. If it is destroyed without being called, the loop is gone. It then destroys the
    /// Redlock to end all calls, because their handlers may own that Redlock.
    class Turn {
       public:
        explicit Turn(std::shared_ptr<Pump> pump) noexcept : pump_{std::move(pump)} {}
        Turn(Turn&&) noexcept = default;
        Turn& operator=(Turn&&) = delete;
        ~Turn() {
            if (pump_) pump_->on_loop_destroyed();
        }

        template <class... Error>
        void operator()(const Error&... /*error*/) {
            const std::shared_ptr<Pump> pump = std::exchange(pump_, nullptr);
            if constexpr (sizeof...(Error) > 0) pump->is_waiting_ = false;
            pump->poll();  // even if the wait was cancelled: another call may have started since
        }

       private:
        std::shared_ptr<Pump> pump_;
    };

    using Strand = net::strand<net::any_io_executor>;
    using Descriptor = net::posix::basic_stream_descriptor<Strand>;

    /// A forked child never destroys the descriptor: it may have reused the number, and it shares the
    /// parent's epoll set. Nor does it take the mutex, which a thread of the parent may have held.
    void abandon() {
        abandoned_ = shared_from_this();
        locks_.reset();
    }

    void begin_work() {
        if (guard_count_.fetch_add(1) == 0) net::post(strand_, Turn{shared_from_this()});
    }
    void end_work() {
        const net::executor_work_guard<net::any_io_executor> guard{executor()};  // see Operation::on_end
        if (guard_count_.fetch_sub(1) != 1) return;
        net::post(strand_, [self = shared_from_this()] { self->stop_if_idle(); });
    }

    [[nodiscard]] std::shared_ptr<redlock::Redlock> locks() const {
        const std::lock_guard lock{mutex_};
        return locks_;
    }
    [[nodiscard]] std::shared_ptr<redlock::Redlock> take_locks() noexcept {
        const std::lock_guard lock{mutex_};
        return std::exchange(locks_, nullptr);
    }

    void poll() {
        const auto polled = locks();
        if (!polled || guard_count_ == 0) return;
        polled->poll();
        if (std::exchange(is_waiting_, true)) return;
        descriptor_.async_wait(Descriptor::wait_read, Turn{shared_from_this()});
    }

    void on_loop_destroyed() noexcept {
        if (const auto last = take_locks()) const redlock::Redlock ended{std::move(*last)};
    }

    /// Lets the event loop end. The library finishes any remaining work itself.
    void stop_if_idle() {
        if (guard_count_ > 0) return;
        descriptor_.cancel();
        if (const auto polled = locks()) polled->end_polling();
    }

    Strand strand_;
    mutable std::mutex mutex_;
    std::shared_ptr<redlock::Redlock> locks_;  ///< null once closed
    Descriptor descriptor_;
    std::atomic<std::size_t> guard_count_{0};
    bool is_waiting_ = false;
    redlock::detail::ForkMark fork_mark_;
    std::shared_ptr<Pump> abandoned_;
};

/// An asynchronous call that completes an Asio handler. It is allocated with the handler's allocator.
template <class T, class Handler>
class Operation {
   public:
    // NOLINTBEGIN(readability-identifier-naming): Asio looks for these names
    using allocator_type = net::associated_allocator_t<Handler>;
    using executor_type = net::associated_executor_t<Handler, net::any_io_executor>;
    // NOLINTEND(readability-identifier-naming)
    using CallPtr = redlock::detail::Ref<redlock::detail::CallFor<T>>;

    template <class Given>
    Operation(Pump::WorkGuard&& work, CallPtr call, Given&& handler)
        : work_{std::move(work)},
          call_{std::move(call)},
          handler_{std::forward<Given>(handler)},
          guard_{net::get_associated_executor(handler_, work_.pump().executor())} {}

    [[nodiscard]] allocator_type get_allocator() const noexcept {
        return net::get_associated_allocator(handler_);
    }
    [[nodiscard]] executor_type get_executor() const noexcept { return guard_.get_executor(); }

    /// Starts the call. Never invokes the handler inline.
    static void start(Operation&& operation) {
        const CallPtr call = operation.call_;
        operation.allow_cancellation();
        Operation* const self = to_heap(std::move(operation));
        if (!call->start({&on_end, self})) on_end(self);
    }

    /// Invokes the handler once the call has finished.
    void operator()() {
#ifdef REDLOCK_ASIO_CANCELS
        if (auto slot = net::get_associated_cancellation_slot(handler_); slot.is_connected()) slot.clear();
#endif
        T result = take();
        call_.reset();
        guard_.reset();
        std::move(handler_)(std::move(result));
    }

   private:
    using Heap = std::allocator_traits<allocator_type>::template rebind_alloc<Operation>;
    using HeapTraits = std::allocator_traits<Heap>;

    [[nodiscard]] static Operation* to_heap(Operation&& operation) {
        Heap heap{operation.get_allocator()};
        Operation* const self = HeapTraits::allocate(heap, 1);
        return new (self) Operation{std::move(operation)};
    }
    [[nodiscard]] static Operation from_heap(Operation* self) {
        Operation operation{std::move(*self)};
        Heap heap{operation.get_allocator()};
        self->~Operation();
        HeapTraits::deallocate(heap, self, 1);
        return operation;
    }

    static void on_end(void* self) noexcept {
        Operation operation = from_heap(static_cast<Operation*>(self));
        const Pump::WorkGuard work =
            std::move(operation.work_);  // the pump's loop may end before the handler's
        // Otherwise the loop could run the handler and be destroyed while this thread is in post().
        const net::executor_work_guard<executor_type> guard{operation.get_executor()};
        net::post(guard.get_executor(), std::move(operation));
    }

    /// Turns exceptions into failures, because the handler must be called.
    [[nodiscard]] T take() const {
        try {
            return redlock::detail::take_from<T>(*call_);
        } catch (const std::exception& error) {
            return Failure{errc::unknown, std::string{redlock::detail::words_for(error)}};
        } catch (...) {
            return Failure{errc::unknown, "an exception that is not a std::exception"};
        }
    }

    void allow_cancellation() {
#ifdef REDLOCK_ASIO_CANCELS
        auto slot = net::get_associated_cancellation_slot(handler_);
        if (!slot.is_connected()) return;
        using Type = net::cancellation_type;
        // An unlock or extension that has started may still take effect, so `total` cannot be promised.
        constexpr Type accepted = redlock::detail::holds_lock<T>
                                      ? Type::terminal | Type::partial | Type::total
                                      : Type::terminal | Type::partial;
        slot.assign([call = call_](Type type) {
            if ((type & accepted) != Type::none) call->cancel();
        });
#endif
    }

    Pump::WorkGuard work_;
    CallPtr call_;
    Handler handler_;
    net::executor_work_guard<executor_type> guard_;
};

}  // namespace detail

// NOLINTBEGIN(readability-identifier-naming): here too

/// A Redlock that runs in an executor's event loop. Each call takes a completion token (a callback,
/// use_awaitable, use_future, deferred, as_tuple…) for `void(Result<Lock>)` or `void(Result<void>)`, and
/// honours the handler's executor, allocator and cancellation slot. A cancelled call fails with
/// errc::cancelled, and a cancelled acquisition leaves no key. Cancellation slots need Asio 1.19 or Boost
/// 1.77; LockOptions::stop works with any version. Exceptions are reported as errc::unknown.
///
/// Thread-safe, except for moving and destroying. It keeps the event loop running only while calls are in
/// progress. Destroying it ends them with errc::cancelled; existing Locks stay valid.
template <class Executor = net::any_io_executor>
class BasicRedlock {
    using DefaultToken = net::default_completion_token<Executor>::type;
    /// If this fails, the call lacks a completion token such as asio::use_awaitable.
    template <class Token>
    static constexpr bool has_token = !std::is_void_v<Token>;

   public:
    /// The type of the executor that completes the calls.
    using executor_type = Executor;

    /// Supports use_awaitable.as_default_on() and the like.
    template <class Other>
    struct rebind_executor {
        using other = BasicRedlock<Other>;
    };

    /// Creates a client for `nodes`. Throws what the constructor of redlock::Redlock throws.
    explicit BasicRedlock(const Executor& executor, const Endpoints& nodes, const Options& options = {})
        : executor_{executor},
          locks_{std::make_shared<redlock::Redlock>(nodes, options)},
          pump_{std::make_shared<detail::Pump>(executor, locks_)} {}
    template <class Context>
        requires std::convertible_to<Context&, net::execution_context&>
    explicit BasicRedlock(Context& context, const Endpoints& nodes, const Options& options = {})
        : BasicRedlock{Executor{context.get_executor()}, nodes, options} {}

    /// Creates a client from the Settings of <redlock/production.hpp>, on an executor or a context.
    template <class Place, class AnySettings>
        requires redlock::detail::is_settings<AnySettings> &&
                 std::constructible_from<BasicRedlock, Place, const Endpoints&, const Options&>
    explicit BasicRedlock(Place&& place, const AnySettings& settings)
        : BasicRedlock{std::forward<Place>(place), settings.nodes, settings.options} {}

    /// Converts the executor type, for use_awaitable.as_default_on(Redlock{...}).
    template <class Other>
        requires std::convertible_to<Other, Executor>
    BasicRedlock(BasicRedlock<Other>&& other)  // NOLINT(google-explicit-constructor)
        : executor_{other.executor_},
          locks_{std::exchange(other.locks_, nullptr)},
          pump_{std::exchange(other.pump_, nullptr)} {}
    /// A moved-from object may only be destroyed.
    BasicRedlock(BasicRedlock&&) noexcept = default;
    BasicRedlock& operator=(BasicRedlock&&) = delete;
    ~BasicRedlock() {
        locks_.reset();
        if (pump_) pump_->close();
    }

    /// Returns the executor that completes the calls.
    [[nodiscard]] const Executor& get_executor() const noexcept { return executor_; }

    /// Returns the underlying Redlock, for blocking calls such as inspect() and check(). The event loop does
    /// not run asynchronous calls made directly on it.
    [[nodiscard]] redlock::BasicRedlock<hiredis::Transport, LeaseClock>& blocking() noexcept {
        return *locks_;
    }

    /// Like the calls of redlock::Redlock, completing an Asio token with `void(Result<Lock>)`.
    template <class Token = DefaultToken>
        requires has_token<Token>
    auto async_try_lock(const Resources& resources, std::chrono::milliseconds ttl,
                        Token&& token = DefaultToken{}) {
        return start<Token>(locks_->async_try_lock(resources, ttl), token);
    }
    template <class Token = DefaultToken>
        requires has_token<Token>
    auto async_lock(const Resources& resources, const LockOptions& how = {}, Token&& token = DefaultToken{}) {
        return start<Token>(locks_->async_lock(resources, how), token);
    }
    template <class Token = DefaultToken>
        requires has_token<Token>
    auto async_adopt(const Handoff& handoff, const LockOptions& how, Token&& token = DefaultToken{}) {
        return start<Token>(locks_->async_adopt(handoff, how), token);
    }
    template <class Token = DefaultToken>
        requires has_token<Token>
    auto async_adopt(const Resources& resources, const redlock::Token& lock_token, const LockOptions& how,
                     Token&& token = DefaultToken{}) {
        return start<Token>(locks_->async_adopt(resources, lock_token, how), token);
    }

    /// Extend, share or release a Lock. Fail with errc::invalid_argument if it came from another Redlock.
    template <class Token = DefaultToken>
        requires has_token<Token>
    auto async_extend(Lock& lock, std::chrono::milliseconds ttl, Token&& token = DefaultToken{}) {
        return start<Token>(ours(lock, lock.async_extend(ttl)), token);
    }
    template <class Token = DefaultToken>
        requires has_token<Token>
    auto async_share(Lock& lock, Token&& token = DefaultToken{}) {
        return start<Token>(ours(lock, lock.async_share()), token);
    }
    template <class Token = DefaultToken>
        requires has_token<Token>
    auto async_unlock(Lock& lock, Token&& token = DefaultToken{}) {
        return start<Token>(ours(lock, lock.async_unlock()), token);
    }

   private:
    /// Starts an operation, and exposes the executor to completion tokens that need it.
    struct Initiation {
        using executor_type = Executor;

        Executor executor;
        std::shared_ptr<detail::Pump> pump;

        [[nodiscard]] const Executor& get_executor() const noexcept { return executor; }

        template <class Handler, class T>
        void operator()(Handler&& handler, Async<T> call) const {
            using Operation = detail::Operation<T, std::decay_t<Handler>>;
            Operation::start({detail::Pump::WorkGuard{pump}, redlock::detail::call_of(std::move(call)),
                              std::forward<Handler>(handler)});
        }
    };

    [[nodiscard]] Async<Result<void>> ours(const Lock& lock, Async<Result<void>> call) const {
        const auto& own = redlock::detail::Inside::client_of(lock);
        if (!own || own == redlock::detail::Inside::client_of(*locks_)) return call;
        return redlock::detail::failed_call<Result<void>>(
            Failure{errc::invalid_argument,
                    "the Lock is from another Redlock, which this event loop does not drive"});
    }

    template <class>
    friend class BasicRedlock;

    template <class Token, class T>
    auto start(Async<T> call, std::remove_reference_t<Token>& token) {
        return net::async_initiate<Token, void(T)>(Initiation{executor_, pump_}, token, std::move(call));
    }

    Executor executor_;
    std::shared_ptr<redlock::Redlock> locks_;
    std::shared_ptr<detail::Pump> pump_;
};

// NOLINTEND(readability-identifier-naming)

/// The standard instantiation, as for redlock::Redlock.
using Redlock = BasicRedlock<>;
}  // namespace on_boost, or on_standalone
}}}  // namespace redlock::asio
