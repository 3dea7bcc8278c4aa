// SPDX-License-Identifier: Apache-2.0
// The definitions of the asynchronous calls. Included at the end of async.hpp.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "redlock/detail/api/lock.hpp"
#include "redlock/detail/api/redlock.hpp"
#include "redlock/detail/client/arguments.hpp"
#include "redlock/detail/client/client.hpp"
#include "redlock/detail/client/running_call.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Makes the asynchronous form of a call. The arguments are those of RunningCall.
template <class Value, class Impl, class... Arguments>
[[nodiscard]] Async<CallResult<Impl, Value>> async_call(const std::shared_ptr<Impl>& impl,
                                                        Arguments&&... arguments) {
    return Async<CallResult<Impl, Value>>{
        make_ref<RunningCall<Impl, Value>>(impl, std::forward<Arguments>(arguments)...)};
}

template <class Transport, class Clock>
[[nodiscard]] Async<Result<BasicLock<Transport, Clock>>> async_adopt_from(
    const ImplPtr<Transport, Clock>& impl, const Resources& resources, const Token& token,
    const LockOptions& how, const std::vector<std::uint64_t>& fencing_tokens, AsyncOptions options) {
    using T = Result<BasicLock<Transport, Clock>>;
    auto fences = fences_to_adopt(impl, resources, token, how, fencing_tokens);
    if (!fences) return failed_call<T>(std::move(fences).error());
    const auto claim = claim_of(resources, how, impl->options());
    const auto adopt = [&](Call* call) {
        return impl->adopt(claim, token, *std::move(fences), how.ttl, call);
    };
    return async_call<LeasePtr>(impl, adopt, std::move(options), how,
                                /*is_adoption=*/true);
}

}}}  // namespace redlock::detail

namespace redlock { inline namespace v0_3 {

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_try_lock(const Resources& resources, std::chrono::milliseconds ttl,
                                                    AsyncOptions options) -> Async<Result<lock_type>> {
    return async_lock(resources, {.ttl = ttl}, std::move(options));
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_lock(const Resources& resources, const LockOptions& how,
                                                AsyncOptions options) -> Async<Result<lock_type>> {
    using T = Result<lock_type>;
    if (auto bad = detail::check_call(impl_, resources, how)) return detail::failed_call<T>(*std::move(bad));
    const auto claim = detail::claim_of(resources, how, impl_->options());
    const auto acquire = [&](detail::Call* call) {
        return claim->is_joinable() ? impl_->join_or_acquire(claim, how, call)
                                    : impl_->acquire(claim, how, call);
    };
    return detail::async_call<detail::Ref<detail::Lease>>(impl_, acquire, std::move(options), how);
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_adopt(const Handoff& handoff, const LockOptions& how,
                                                 AsyncOptions options) -> Async<Result<lock_type>> {
    return detail::async_adopt_from(impl_, detail::resources_of(handoff), handoff.token, how,
                                    handoff.fencing_tokens, std::move(options));
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_adopt(const Resources& resources, const Token& token,
                                                 const LockOptions& how, AsyncOptions options)
    -> Async<Result<lock_type>> {
    return detail::async_adopt_from(impl_, resources, token, how, {}, std::move(options));
}

template <class Transport, class Clock>
Async<Result<void>> BasicLock<Transport, Clock>::async_extend(std::chrono::milliseconds ttl,
                                                              AsyncOptions options) {
    using T = Result<void>;
    if (auto bad = detail::check_lock(impl_, lease_)) return detail::failed_call<T>(*std::move(bad));
    if (auto bad = detail::check_ttl(ttl, impl_->options())) return detail::failed_call<T>(*std::move(bad));
    const auto task = [&](detail::Call* call) { return impl_->extend(lease_, ttl, call); };
    return detail::async_call<void>(impl_, task, std::move(options));
}

template <class Transport, class Clock>
Async<Result<void>> BasicLock<Transport, Clock>::async_share(AsyncOptions options) {
    using T = Result<void>;
    if (auto bad = detail::check_lock(impl_, lease_)) return detail::failed_call<T>(*std::move(bad));
    const auto task = [&](detail::Call* call) { return impl_->share(lease_, call); };
    return detail::async_call<void>(impl_, task, std::move(options));
}

template <class Transport, class Clock>
Async<Result<void>> BasicLock<Transport, Clock>::async_unlock(AsyncOptions options) {
    using T = Result<void>;
    if (auto bad = detail::check_lock(impl_, lease_)) return detail::failed_call<T>(*std::move(bad));
    const auto release = [&](detail::Call* call) { return impl_->release(lease_, call); };
    return detail::async_call<void>(impl_, release, std::move(options));
}

}}  // namespace redlock
