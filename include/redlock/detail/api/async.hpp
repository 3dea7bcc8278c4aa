// SPDX-License-Identifier: Apache-2.0
// Defines the asynchronous calls. async.hpp includes this after the declarations.
#pragma once

#include <chrono>
#include <utility>

#include "redlock/async.hpp"
#include "redlock/detail/api/client_interface.hpp"
#include "redlock/detail/api/redlock.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_try_lock(const Resources& resources, std::chrono::milliseconds ttl,
                                                    AsyncOptions options) -> Async<Result<lock_type>> {
    return async_lock(resources, {.ttl = ttl}, std::move(options));
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_lock(const Resources& resources, const LockOptions& how,
                                                AsyncOptions options) -> Async<Result<lock_type>> {
    if (!client_) return detail::failed_call<Result<lock_type>>(detail::moved_from());
    return Async<Result<lock_type>>{client_->async_lock(client_, resources, how, std::move(options))};
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_adopt(const Handoff& handoff, const LockOptions& how,
                                                 AsyncOptions options) -> Async<Result<lock_type>> {
    if (!client_) return detail::failed_call<Result<lock_type>>(detail::moved_from());
    return Async<Result<lock_type>>{client_->async_adopt(client_, detail::resources_of(handoff),
                                                         handoff.token, handoff.fencing_tokens, how,
                                                         std::move(options))};
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_adopt(const Resources& resources, const Token& token,
                                                 const LockOptions& how, AsyncOptions options)
    -> Async<Result<lock_type>> {
    if (!client_) return detail::failed_call<Result<lock_type>>(detail::moved_from());
    return Async<Result<lock_type>>{
        client_->async_adopt(client_, resources, token, {}, how, std::move(options))};
}

template <class Transport, class Clock>
Async<Result<void>> BasicLock<Transport, Clock>::async_extend(std::chrono::milliseconds ttl,
                                                              AsyncOptions options) {
    if (!lease_) return detail::failed_call<Result<void>>(detail::owns_nothing());
    return Async<Result<void>>{client_->async_extend(client_, lease_, ttl, std::move(options))};
}

template <class Transport, class Clock>
Async<Result<void>> BasicLock<Transport, Clock>::async_share(AsyncOptions options) {
    if (!lease_) return detail::failed_call<Result<void>>(detail::owns_nothing());
    return Async<Result<void>>{client_->async_share(client_, lease_, std::move(options))};
}

template <class Transport, class Clock>
Async<Result<void>> BasicLock<Transport, Clock>::async_unlock(AsyncOptions options) {
    if (!lease_) return detail::failed_call<Result<void>>(detail::owns_nothing());
    return Async<Result<void>>{client_->async_unlock(client_, lease_, std::move(options))};
}

}}  // namespace redlock
