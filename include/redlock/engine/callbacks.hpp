// SPDX-License-Identifier: Apache-2.0
// The user's code that calls have run: outside of the engine, so that it may call us.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "redlock/options.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// The thread that runs it drives nothing meanwhile.
struct Callback {
    virtual void run() noexcept = 0;

    Callback* next_callback = nullptr;  ///< of the CallbackRunners

   protected:
    ~Callback() = default;
};

/// Which threads run the callbacks of a call. One of them may tell its end.
enum class CallbackThread : std::uint8_t {
    own,     ///< the one that called, which drives or parks until the end
    runner,  ///< those that run the callbacks of others, where no thread waits for the call
    any,     ///< these, and any other that drives: the callbacks only pass work to an executor
};

/// Lets a thread of the library decide how it runs the callbacks of other calls.
struct CallbackEvents {
    /// Runs it, or has another thread run it.
    virtual void on_callback(Callback& callback) noexcept = 0;

   protected:
    ~CallbackEvents() = default;
};

/// Has the executor run the work, once, though it may throw after it has taken it. Where it throws before
/// that, as with a full queue, or there is none, the work is done here.
template <class Work>
void run_by(const std::shared_ptr<const Executor>& executor, Work work) noexcept {
    if (executor == nullptr) return work();
    const auto is_begun = std::make_shared<std::atomic<bool>>(false);
    const auto once = [is_begun, work = std::move(work)]() mutable {
        if (!is_begun->exchange(true)) work();
    };
    try {
        (*executor)(once);
    } catch (...) {
        auto here = once;
        here();
    }
}

}}}  // namespace redlock::detail
