// SPDX-License-Identifier: Apache-2.0
// The interface between an asynchronous call and the code that awaits it.
#pragma once

#include <coroutine>

#include "redlock/detail/base/ref.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// A function to run when a call has ended.
struct Continuation {
    void (*function)(void*) noexcept = nullptr;
    void* argument = nullptr;

    void operator()() const noexcept { function(argument); }
};

[[nodiscard]] inline Continuation resuming(std::coroutine_handle<> coroutine) noexcept {
    return {[](void* address) noexcept { std::coroutine_handle<>::from_address(address).resume(); },
            coroutine.address()};
}

template <class T>
class AsyncCall : public Counted {
   public:
    /// Starts the call. Returns false if it has already ended; the continuation is then not called.
    [[nodiscard]] virtual bool start(Continuation continuation) = 0;
    /// Ends the call with errc::cancelled, unless it is too late. Thread-safe once the call has started.
    virtual void cancel() noexcept = 0;
    /// Tells the call that nobody awaits it any more.
    virtual void abandon() noexcept = 0;

    /// Returns the result, or rethrows the exception. Call it once, after the call has ended.
    [[nodiscard]] virtual T take() = 0;
};

}}}  // namespace redlock::detail
