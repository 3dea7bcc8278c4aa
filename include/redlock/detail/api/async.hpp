// SPDX-License-Identifier: Apache-2.0
// Defines the asynchronous calls. async.hpp includes this after the declarations.
#pragma once

#include <chrono>
#include <utility>

#include "redlock/async.hpp"
#include "redlock/detail/api/redlock.hpp"
#include "redlock/detail/client/client_interface.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

namespace detail {

template <class Lock>
[[nodiscard]] Async<Result<Lock>> async_take(const ClientInterface::Owner& client, const Claim& claim,
                                             AsyncOptions&& options) {
    if (!is_open(client)) return failed_call<Result<Lock>>(closed_redlock(client));
    return Async<Result<Lock>>{client->async_take(client, claim, std::move(options))};
}

[[nodiscard]] inline ClientInterface::Changing async_change(const ClientInterface::Owner& client,
                                                            const LeasePtr& lease, const Order& order,
                                                            AsyncOptions&& options) {
    if (!is_open(client)) return failed<Result<void>>(closed_lock(client));
    return client->async_change(client, lease, order, std::move(options));
}

}  // namespace detail

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_try_lock(const Resources& resources, std::chrono::milliseconds ttl,
                                                    AsyncOptions options) -> Async<Result<lock_type>> {
    return async_lock(resources, {.ttl = ttl}, std::move(options));
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_lock(const Resources& resources, const LockOptions& how,
                                                AsyncOptions options) -> Async<Result<lock_type>> {
    return detail::async_take<lock_type>(client_, {resources, how}, std::move(options));
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_adopt(const Handoff& handoff, const LockOptions& how,
                                                 AsyncOptions options) -> Async<Result<lock_type>> {
    return detail::async_take<lock_type>(
        client_, {detail::resources_of(handoff), how, &handoff.token, handoff.fencing_tokens},
        std::move(options));
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_adopt(const Resources& resources, const Token& token,
                                                 const LockOptions& how, AsyncOptions options)
    -> Async<Result<lock_type>> {
    return detail::async_take<lock_type>(client_, {resources, how, &token}, std::move(options));
}

template <class Transport, class Clock>
Async<Result<void>> BasicLock<Transport, Clock>::async_extend(std::chrono::milliseconds ttl,
                                                              AsyncOptions options) {
    return Async<Result<void>>{
        detail::async_change(client_, lease_, {detail::Order::Kind::extend, ttl}, std::move(options))};
}

template <class Transport, class Clock>
Async<Result<void>> BasicLock<Transport, Clock>::async_share(AsyncOptions options) {
    return Async<Result<void>>{
        detail::async_change(client_, lease_, {detail::Order::Kind::share}, std::move(options))};
}

template <class Transport, class Clock>
Async<Result<void>> BasicLock<Transport, Clock>::async_unlock(AsyncOptions options) {
    return Async<Result<void>>{
        detail::async_change(client_, lease_, {detail::Order::Kind::unlock}, std::move(options))};
}

}}  // namespace redlock
