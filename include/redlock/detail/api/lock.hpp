// SPDX-License-Identifier: Apache-2.0
// Defines the members of BasicLock. lock.hpp includes this after the declarations.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <new>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/client/arguments.hpp"
#include "redlock/detail/client/client.hpp"
#include "redlock/detail/hiredis/transport.hpp"
#include "redlock/detail/lock/lease.hpp"

namespace redlock { inline namespace v0_3 {
namespace detail {

/// Returns why a call on a Lock cannot work, if it cannot.
template <class ImplPtr>
[[nodiscard]] std::optional<Failure> check_lock(const ImplPtr& impl, const LeasePtr& lease) {
    if (!lease) return Failure{errc::lost, "this Lock owns nothing"};
    if (impl->is_forked()) return after_fork();
    return std::nullopt;
}

/// Collects the node reports. The zero-length sleep resumes on the driver, after it has read the votes that
/// have arrived.
inline Task<std::vector<NodeReport>> gather_reports(Engine& engine, Ref<const RoundSummary> summary) {
    co_await engine.after_io();
    co_return engine.nodes().reports(summary->ballots);
}

}  // namespace detail

template <class Transport, class Clock>
BasicLock<Transport, Clock>::BasicLock() noexcept = default;

template <class Transport, class Clock>
BasicLock<Transport, Clock>::BasicLock(BasicLock&&) noexcept = default;

template <class Transport, class Clock>
BasicLock<Transport, Clock>::BasicLock(ImplPtr impl, detail::LeasePtr lease) noexcept
    : impl_{std::move(impl)}, lease_{std::move(lease)} {}

template <class Transport, class Clock>
BasicLock<Transport, Clock>& BasicLock<Transport, Clock>::operator=(BasicLock&& other) noexcept {
    BasicLock taken{std::move(other)};  // move first, so that self-assignment unlocks nothing
    impl_.swap(taken.impl_);
    lease_.swap(taken.lease_);
    return *this;
}

template <class Transport, class Clock>
BasicLock<Transport, Clock>::~BasicLock() {
    if (lease_) detail::RedlockImpl<Transport, Clock>::on_lock_destroyed(std::move(impl_), lease_);
}

template <class Transport, class Clock>
std::string_view BasicLock<Transport, Clock>::resource() const noexcept {
    return lease_ ? std::string_view{lease_->claim->resources.front()} : std::string_view{};
}

template <class Transport, class Clock>
std::span<const std::string> BasicLock<Transport, Clock>::resources() const noexcept {
    return lease_ ? std::span<const std::string>{lease_->claim->resources} : std::span<const std::string>{};
}

template <class Transport, class Clock>
bool BasicLock<Transport, Clock>::is_shared() const noexcept {
    return lease_ && lease_->current_claim().only_reads();
}

template <class Transport, class Clock>
bool BasicLock<Transport, Clock>::is_shared(std::string_view resource) const noexcept {
    if (!lease_) return false;
    const detail::Claim& claim = lease_->current_claim();
    for (std::size_t i = 0; i < claim.modes.size(); ++i) {
        if (claim.resources[i] == resource) return claim.modes[i] == '1';
    }
    return false;
}

template <class Transport, class Clock>
std::optional<std::size_t> BasicLock<Transport, Clock>::permit() const noexcept {
    return lease_ && lease_->claim->pool ? std::optional{lease_->claim->permit} : std::nullopt;
}

template <class Transport, class Clock>
const Token& BasicLock<Transport, Clock>::token() const noexcept {
    static const Token none;
    return lease_ ? lease_->token : none;
}

template <class Transport, class Clock>
std::uint64_t BasicLock<Transport, Clock>::fencing_token() const noexcept {
    return lease_ ? lease_->fencing_token(0) : 0;
}

template <class Transport, class Clock>
std::uint64_t BasicLock<Transport, Clock>::fencing_token(std::string_view resource) const noexcept {
    const auto names = resources();
    for (std::size_t i = 0; i < names.size(); ++i) {
        if (names[i] == resource) return lease_->fencing_token(i);
    }
    return 0;
}

template <class Transport, class Clock>
std::chrono::nanoseconds BasicLock<Transport, Clock>::remaining() const noexcept {
    if (!lease_ || impl_->is_forked()) return std::chrono::nanoseconds{0};
    return std::max(std::chrono::nanoseconds{0}, lease_->remaining(impl_->now()));
}

template <class Transport, class Clock>
typename Clock::time_point BasicLock<Transport, Clock>::expires_at() const noexcept {
    if (!lease_ || impl_->is_forked()) return time_point{};
    return static_cast<const detail::ClockOf<Clock>&>(impl_->engine().clock()).to_own(lease_->valid_until());
}

template <class Transport, class Clock>
std::stop_token BasicLock<Transport, Clock>::lost() const {
    if (!lease_ || impl_->is_forked()) return {};
    lease_->expire_if_due(impl_->now());  // so that an expired lease's first token is already stopped
    std::stop_token token = lease_->lost_token();
    // If the lease was lost between those two calls, the renewer triggers lost().
    if (!token.stop_requested() && lease_->state() != detail::LeaseState::released) impl_->watch(lease_);
    return token;
}

template <class Transport, class Clock>
Result<void> BasicLock<Transport, Clock>::extend(std::chrono::milliseconds ttl) {
    if (auto bad = detail::check_lock(impl_, lease_)) return *std::move(bad);
    if (auto bad = detail::check_ttl(ttl, impl_->options())) return *std::move(bad);
    return impl_->engine().run(impl_->extend(lease_, ttl, nullptr));
}

template <class Transport, class Clock>
Result<void> BasicLock<Transport, Clock>::share() {
    if (auto bad = detail::check_lock(impl_, lease_)) return *std::move(bad);
    return impl_->engine().run(impl_->share(lease_, nullptr));
}

template <class Transport, class Clock>
Result<void> BasicLock<Transport, Clock>::unlock() noexcept try {
    if (auto bad = detail::check_lock(impl_, lease_)) return *std::move(bad);
    if (impl_->leave_reading(*lease_)) return {};
    return impl_->engine().run(impl_->release(lease_, nullptr));
} catch (const std::bad_alloc&) {
    if (lease_ && !impl_->is_forked()) lease_->abandon(impl_->now());
    return detail::out_of_memory();
}

template <class Transport, class Clock>
Handoff BasicLock<Transport, Clock>::detach() {
    Handoff handoff;
    if (!lease_ || impl_->is_forked()) return handoff;
    std::optional<Token> token = impl_->engine().run(impl_->hand_over(lease_));
    if (!token) return handoff;
    // From here on, no other thread extends or shortens the lease.
    const std::chrono::nanoseconds left = detail::time_until(lease_->valid_until(), impl_->now());
    handoff.resources = lease_->claim->resources;
    for (const char mode : lease_->current_claim().modes) handoff.shared.push_back(mode == '1');
    handoff.token = *std::move(token);
    if (lease_->hands_over_fences()) {
        handoff.fencing_tokens.assign(lease_->current_fences().begin(), lease_->current_fences().end());
    }
    handoff.remaining =
        std::max(std::chrono::milliseconds{0}, std::chrono::duration_cast<std::chrono::milliseconds>(left));
    return handoff;
}

template <class Transport, class Clock>
std::vector<NodeReport> BasicLock<Transport, Clock>::nodes() const {
    if (!lease_ || impl_->is_forked() || !lease_->summary) return {};
    return impl_->engine().run(detail::gather_reports(impl_->engine(), lease_->summary));
}

}}  // namespace redlock
