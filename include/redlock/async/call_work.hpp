// SPDX-License-Identifier: Apache-2.0
// What the asynchronous calls do, each in the same words: see RunningCall.
#pragma once

#include <chrono>
#include <memory>
#include <stop_token>
#include <utility>

#include "redlock/core/failures.hpp"
#include "redlock/core/lease.hpp"
#include "redlock/core/numbers.hpp"
#include "redlock/engine/call.hpp"
#include "redlock/observe/reporter.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/support/ref.hpp"
#include "redlock/task.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Of all that get a lock. One that nobody takes is released, unless others may hold it by the same token.
template <class Impl, bool IsNew>
struct LockWork {
    using Leased = Result<typename Impl::LeasePtr>;
    static constexpr bool is_bounded = true;  ///< by Options::async_calls

    LockOptions how;

    [[nodiscard]] std::stop_token stop() const { return how.stop.itself(); }
    /// Whoever waits may have come late.
    [[nodiscard]] auto finish(const std::shared_ptr<Impl>& client, Leased&& lease) const {
        if (lease && (*lease)->remaining(client->now()).count() <= 0) {
            give_up(*client, *lease);
            lease = seen_too_late(*(*lease)->claim);
        }
        if (lease) client->hold(*lease, how);
        return lock_of(client, std::move(lease));
    }
    static void give_up(Impl& client, const typename Impl::LeasePtr& lease) noexcept {
        if (IsNew) return static_cast<void>(client.release_later(lease));
        leave_keys(*lease, client.now());
    }
    static void discard(Impl& client, Task<Leased>& task) noexcept {
        try {
            if (const Leased lease = task.take()) give_up(client, *lease);
        } catch (...) {  // what the task threw is of no interest to anybody
        }
    }
};

template <class Impl>
struct AcquireWork : LockWork<Impl, true> {
    Ref<const Claim> claim;

    [[nodiscard]] auto begin(Impl& client, Call* call) { return client.acquiring(claim, this->how, call); }
};

template <class Impl>
struct AdoptWork : LockWork<Impl, false> {
    Ref<const Claim> claim;
    Token token;
    Numbers fences;

    [[nodiscard]] auto begin(Impl& client, Call* call) {
        return client.adopting(claim, token, fences, this->how, call);
    }
};

template <class Impl>
struct LeaseWork {
    static constexpr bool is_bounded = false;  ///< who holds a lock must be able to keep it, and to end it

    typename Impl::LeasePtr lease;

    [[nodiscard]] static std::stop_token stop() { return {}; }
    [[nodiscard]] static Result<void> finish(const std::shared_ptr<Impl>& /*client*/, Result<void>&& result) {
        return std::move(result);
    }
    static void discard(Impl& /*client*/, Task<Result<void>>& /*task*/) noexcept {}
};

template <class Impl>
struct ExtendWork : LeaseWork<Impl> {
    std::chrono::milliseconds ttl;

    [[nodiscard]] auto begin(Impl& client, Call* call) { return client.extending(this->lease, ttl, call); }
};

template <class Impl>
struct UnlockWork : LeaseWork<Impl> {
    [[nodiscard]] auto begin(Impl& client, Call* call) { return client.releasing(this->lease, call); }
};

}}}  // namespace redlock::detail
