// SPDX-License-Identifier: Apache-2.0
// What whoever waits for an asynchronous call shares with those who carry it out.
#pragma once

#include <coroutine>

#include "redlock/support/ref.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Goes on when a call has ended.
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
    /// Begins it. False: it has ended already, and nothing is called.
    [[nodiscard]] virtual bool start(Continuation continuation) = 0;
    /// Ends it with errc::cancelled, where it can still be. Thread-safe, from its start on.
    virtual void cancel() noexcept = 0;
    /// Nobody waits for it any more.
    virtual void abandon() noexcept = 0;

    /// After its end, once. Throws what it threw.
    [[nodiscard]] virtual T take() = 0;
};

}}}  // namespace redlock::detail
