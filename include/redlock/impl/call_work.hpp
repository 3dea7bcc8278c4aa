// SPDX-License-Identifier: Apache-2.0
// What the asynchronous calls do, each in the same words: see ClientCall.
#pragma once

#include <chrono>
#include <memory>
#include <stop_token>
#include <utility>

#include "redlock/algorithm/failures.hpp"
#include "redlock/algorithm/lease.hpp"
#include "redlock/algorithm/told.hpp"
#include "redlock/engine/call.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/system/ref.hpp"
#include "redlock/task.hpp"
#include "redlock/token.hpp"
#include "redlock/voting/numbers.hpp"

namespace redlock::inline v0_3::detail {

/// Of all that get a lock. One that nobody takes is released, unless others may hold it by the same token.
template <class ClientType, bool IsNew>
struct LockWork {
    using Leased = Result<typename ClientType::LeasePtr>;
    static constexpr bool is_bounded = true;  ///< by Options::async_calls

    LockOptions how;

    [[nodiscard]] std::stop_token stop() const { return how.stop.itself(); }
    /// Whoever waits may have come late.
    [[nodiscard]] auto finish(const std::shared_ptr<ClientType>& client, Leased&& lease) const {
        if (lease && (*lease)->remaining(client->now()).count() <= 0) {
            give_up(*client, *lease);
            lease = seen_too_late(*(*lease)->claim);
        }
        if (lease) client->hold(*lease, how);
        return lock_of(client, std::move(lease));
    }
    static void give_up(ClientType& client, const typename ClientType::LeasePtr& lease) noexcept {
        if (IsNew) return static_cast<void>(client.release_later(lease));
        leave_keys(*lease, client.now());
    }
    static void discard(ClientType& client, Task<Leased>& task) noexcept {
        try {
            if (const Leased lease = task.take()) give_up(client, *lease);
        } catch (...) {  // what the task threw is of no interest to anybody
        }
    }
};

template <class ClientType>
struct AcquireWork : LockWork<ClientType, true> {
    Ref<const Claim> claim;

    [[nodiscard]] auto begin(ClientType& client, Call* call) {
        return client.acquiring(claim, this->how, call);
    }
};

template <class ClientType>
struct AdoptWork : LockWork<ClientType, false> {
    Ref<const Claim> claim;
    Token token;
    Numbers fences;

    [[nodiscard]] auto begin(ClientType& client, Call* call) {
        return client.adopting(claim, token, fences, this->how, call);
    }
};

template <class ClientType>
struct LeaseWork {
    static constexpr bool is_bounded = false;  ///< who holds a lock must be able to keep it, and to end it

    typename ClientType::LeasePtr lease;

    [[nodiscard]] static std::stop_token stop() { return {}; }
    [[nodiscard]] static Result<void> finish(const std::shared_ptr<ClientType>& /*client*/,
                                             Result<void>&& result) {
        return std::move(result);
    }
    static void discard(ClientType& /*client*/, Task<Result<void>>& /*task*/) noexcept {}
};

template <class ClientType>
struct ExtendWork : LeaseWork<ClientType> {
    std::chrono::milliseconds ttl;

    [[nodiscard]] auto begin(ClientType& client, Call* call) {
        return client.extending(this->lease, ttl, call);
    }
};

template <class ClientType>
struct UnlockWork : LeaseWork<ClientType> {
    [[nodiscard]] auto begin(ClientType& client, Call* call) { return client.releasing(this->lease, call); }
};

}  // namespace redlock::inline v0_3::detail
