// SPDX-License-Identifier: Apache-2.0
// The definitions of the asynchronous calls. Included at the end of async.hpp.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "redlock/async/call_work.hpp"
#include "redlock/async/running_call.hpp"
#include "redlock/core/numbers.hpp"
#include "redlock/impl/arguments.hpp"
#include "redlock/impl/lock.hpp"
#include "redlock/impl/redlock.hpp"
#include "redlock/impl/redlock_impl.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

template <class T, class Impl, class Work>
[[nodiscard]] Async<T> async_call(std::shared_ptr<Impl> client, Work work, AsyncOptions options) {
    return Async<T>{
        make_ref<RunningCall<Impl, T, Work>>(std::move(client), std::move(work), std::move(options))};
}

template <class Transport, class Clock>
[[nodiscard]] Async<Result<BasicLock<Transport, Clock>>> async_adopt_from(
    const ImplPtr<Transport, Clock>& client, const std::vector<std::string>& names, const Token& token,
    const LockOptions& how, const std::vector<std::uint64_t>& fencing_tokens, AsyncOptions options) {
    using T = Result<BasicLock<Transport, Clock>>;
    auto fences = fences_to_adopt(client, names, token, how, fencing_tokens);
    if (!fences) return failed_call<T>(std::move(fences).error());
    AdoptWork<RedlockImpl<Transport, Clock>> work{
        {how}, claim_of(names, client->options()), token, *std::move(fences)};
    return async_call<T>(client, std::move(work), std::move(options));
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
    if (auto bad = detail::check_call(impl_, resources.names(), how))
        return detail::failed_call<T>(*std::move(bad));
    detail::AcquireWork<detail::RedlockImpl<Transport, Clock>> work{
        {how}, detail::claim_of(resources.names(), impl_->options())};
    return detail::async_call<T>(impl_, std::move(work), std::move(options));
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_adopt(const Handoff& handoff, const LockOptions& how,
                                                 AsyncOptions options) -> Async<Result<lock_type>> {
    return detail::async_adopt_from(impl_, handoff.resources, handoff.token, how, handoff.fencing_tokens,
                                    std::move(options));
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::async_adopt(const Resources& resources, const Token& token,
                                                 const LockOptions& how, AsyncOptions options)
    -> Async<Result<lock_type>> {
    return detail::async_adopt_from(impl_, resources.names(), token, how, {}, std::move(options));
}

template <class Transport, class Clock>
Async<Result<void>> BasicLock<Transport, Clock>::async_extend(std::chrono::milliseconds ttl,
                                                              AsyncOptions options) {
    using T = Result<void>;
    if (!lease_) return detail::failed_call<T>(Failure{errc::lost, "this Lock owns nothing"});
    if (impl_->is_forked()) return detail::failed_call<T>(impl_->after_fork());
    if (auto bad = impl_->check_ttl(ttl)) return detail::failed_call<T>(*std::move(bad));
    return detail::async_call<T>(
        impl_, detail::ExtendWork<detail::RedlockImpl<Transport, Clock>>{{lease_}, ttl}, std::move(options));
}

template <class Transport, class Clock>
Async<Result<void>> BasicLock<Transport, Clock>::async_unlock(AsyncOptions options) {
    using T = Result<void>;
    if (!lease_) return detail::failed_call<T>(Failure{errc::lost, "this Lock owns nothing"});
    if (impl_->is_forked()) return detail::failed_call<T>(impl_->after_fork());
    return detail::async_call<T>(impl_, detail::UnlockWork<detail::RedlockImpl<Transport, Clock>>{{lease_}},
                                 std::move(options));
}

}}  // namespace redlock
