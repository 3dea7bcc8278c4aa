// SPDX-License-Identifier: Apache-2.0
// Defines the members of BasicRedlock. redlock.hpp includes this after the declarations.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/api/lock.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/check/inspection.hpp"
#include "redlock/detail/check/statuses.hpp"
#include "redlock/detail/check/survey.hpp"
#include "redlock/detail/client/arguments.hpp"
#include "redlock/detail/client/client.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

[[nodiscard]] inline const Options& validated(const Options& options) {
    options.validate();
    return options;
}

/// Throws std::invalid_argument if the settings can never work, or a required one is missing.
inline const std::vector<Endpoint>& validated(const std::vector<Endpoint>& nodes, const Options& options) {
    options.validate();
    for (const Endpoint& node : nodes) {
        if (options.credentials && !node.password().empty()) {
            throw std::invalid_argument{joined({"redlock: Options::credentials is set, but the URI of ",
                                                node.display(), " has a password: use only one of them"})};
        }
        if (!node.seeds().empty() && !options.restart_quarantine) {
            constexpr std::string_view why =
                ": after a failover the new master may have forgotten locks, so it must not vote for the "
                "longest ttl in use plus ";
            throw std::invalid_argument{
                joined({"redlock: Options::restart_quarantine must be set with ", node.display(), why,
                        node.tag().empty() ? "5 s" : "a margin, by default 23.5 s",
                        "; set 0 explicitly to accept that two clients may hold the same lock"})};
        }
    }
    return nodes;
}

template <class Transport, class Clock>
using ImplPtr = std::shared_ptr<RedlockImpl<Transport, Clock>>;

template <class Transport, class Clock>
[[nodiscard]] std::optional<Failure> check_impl(const ImplPtr<Transport, Clock>& impl) {
    if (!impl) return invalid("this Redlock was moved from");
    if (impl->is_forked()) return after_fork();
    return std::nullopt;
}

/// Returns why the call can never work, if it cannot.
template <class Transport, class Clock>
[[nodiscard]] std::optional<Failure> check_call(const ImplPtr<Transport, Clock>& impl,
                                                const Resources& resources, const LockOptions& how) {
    if (auto bad = check_impl(impl)) return bad;
    if (auto bad = check_resources(resources, impl->engine().transport().tag())) return bad;
    if (auto bad = check_lock_options(how)) return bad;
    return check_ttl(how.ttl, impl->options());
}

/// Makes the Lock for a new lease, and starts its renewals.
template <class Transport, class Clock>
[[nodiscard]] Result<BasicLock<Transport, Clock>> lock_of(ImplPtr<Transport, Clock> impl,
                                                          Result<LeasePtr>&& lease, const LockOptions& how) {
    if (!lease) return std::move(lease).error();
    impl->hold(*lease, how);
    return BasicLock<Transport, Clock>{std::move(impl), *std::move(lease)};
}

[[nodiscard]] inline Resources resources_of(const Handoff& handoff) {
    std::vector<ResourceAccess> all;
    for (std::size_t i = 0; i < handoff.resources.size(); ++i) {
        all.push_back({handoff.resources[i], i < handoff.shared.size() && handoff.shared[i]});
    }
    return all;
}

/// Returns the fencing tokens that adopt() continues with, or why the call can never work.
template <class Transport, class Clock>
[[nodiscard]] Result<Numbers> fences_to_adopt(const ImplPtr<Transport, Clock>& impl,
                                              const Resources& resources, const Token& token,
                                              const LockOptions& how,
                                              const std::vector<std::uint64_t>& fencing_tokens) {
    if (auto bad = check_call(impl, resources, how)) return *std::move(bad);
    if (resources.permits()) return invalid("to adopt a permit, name its own resource instead of one_of()");
    if (auto bad = check_token(token, fencing_tokens)) return *std::move(bad);
    Numbers fences;
    for (const std::uint64_t fence : fencing_tokens) {
        if (impl->options().fencing) fences.push_back(static_cast<std::int64_t>(fence));
    }
    if (!fences.empty() && fences.size() != resources.names().size()) {
        return invalid("each resource needs exactly one fencing token");
    }
    return fences;
}

/// Takes `impl` by value, because the Redlock may be destroyed during the call.
template <class Transport, class Clock>
[[nodiscard]] Result<BasicLock<Transport, Clock>> adopt_from(
    ImplPtr<Transport, Clock> impl, const Resources& resources, const Token& token, const LockOptions& how,
    const std::vector<std::uint64_t>& fencing_tokens) {
    auto fences = fences_to_adopt(impl, resources, token, how, fencing_tokens);
    if (!fences) return std::move(fences).error();
    impl->prepare(how);
    auto lease = impl->engine().run(
        impl->adopt(claim_of(resources, how, impl->options()), token, *std::move(fences), how.ttl, nullptr));
    return lock_of(std::move(impl), std::move(lease), how);
}

}}}  // namespace redlock::detail

namespace redlock { inline namespace v0_3 {

template <class Transport, class Clock>
BasicRedlock<Transport, Clock>::BasicRedlock(const Endpoints& nodes, const Options& options)
    : BasicRedlock{std::make_unique<Transport>(detail::validated(nodes.list(), options), options), options} {}

template <class Transport, class Clock>
BasicRedlock<Transport, Clock>::BasicRedlock(std::unique_ptr<Transport> transport, const Options& options,
                                             Clock clock)
    : impl_{detail::RedlockImpl<Transport, Clock>::make(std::move(transport), std::move(clock),
                                                        detail::validated(options))} {}

template <class Transport, class Clock>
BasicRedlock<Transport, Clock>& BasicRedlock<Transport, Clock>::operator=(BasicRedlock&& other) noexcept {
    BasicRedlock taken{std::move(other)};
    impl_.swap(taken.impl_);
    return *this;
}

template <class Transport, class Clock>
BasicRedlock<Transport, Clock>::~BasicRedlock() {
    if (impl_) impl_->close();
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::try_lock(const Resources& resources, std::chrono::milliseconds ttl)
    -> Result<lock_type> {
    const LockOptions how{.ttl = ttl};
    if (auto bad = detail::check_call(impl_, resources, how)) return *std::move(bad);
    auto impl = impl_;  // another thread may destroy this Redlock during the call
    const auto claim = detail::claim_of(resources, how, impl->options());
    if (auto joined = impl->join(claim, how))
        return detail::lock_of(std::move(impl), {std::move(joined)}, how);
    auto lease = impl->engine().run(impl->try_acquire(claim, ttl, nullptr));
    return detail::lock_of(std::move(impl), std::move(lease), how);
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::lock(const Resources& resources, const LockOptions& how)
    -> Result<lock_type> {
    if (auto bad = detail::check_call(impl_, resources, how)) return *std::move(bad);
    auto impl = impl_;
    impl->prepare(how);
    const auto claim = detail::claim_of(resources, how, impl->options());
    if (auto joined = impl->join(claim, how))
        return detail::lock_of(std::move(impl), {std::move(joined)}, how);
    detail::Call call;
    call.stop = how.stop.itself();
    if (how.wait.count() != 0) call.closing = impl->calls().closing();
    auto lease = impl->engine().run(call, impl->acquire(claim, how, &call));
    return detail::lock_of(std::move(impl), std::move(lease), how);
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::adopt(const Handoff& handoff, std::chrono::milliseconds ttl)
    -> Result<lock_type> {
    return adopt(handoff, {.ttl = ttl});
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::adopt(const Handoff& handoff, const LockOptions& how)
    -> Result<lock_type> {
    return detail::adopt_from(impl_, detail::resources_of(handoff), handoff.token, how,
                              handoff.fencing_tokens);
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::adopt(const Resources& resources, const Token& token,
                                           std::chrono::milliseconds ttl) -> Result<lock_type> {
    return adopt(resources, token, {.ttl = ttl});
}

template <class Transport, class Clock>
auto BasicRedlock<Transport, Clock>::adopt(const Resources& resources, const Token& token,
                                           const LockOptions& how) -> Result<lock_type> {
    return detail::adopt_from(impl_, resources, token, how, {});
}

template <class Transport, class Clock>
Result<Inspection> BasicRedlock<Transport, Clock>::inspect(std::string_view resource) {
    const auto impl = impl_;
    if (auto bad = detail::check_impl(impl)) return *std::move(bad);
    if (auto bad = detail::check_names({std::string{resource}}, impl->engine().transport().tag()))
        return *std::move(bad);
    return impl->engine().run(
        detail::gather_inspection(impl->engine(), impl->rounds(), std::string{resource}));
}

template <class Transport, class Clock>
std::vector<NodeStatus> BasicRedlock<Transport, Clock>::nodes() {
    const auto impl = impl_;
    if (!impl || impl->is_forked()) return {};
    return impl->engine().run(detail::gather_statuses(impl->engine()));
}

template <class Transport, class Clock>
const Options& BasicRedlock<Transport, Clock>::options() const noexcept {
    return impl_ ? impl_->options() : Options::defaults();
}

template <class Transport, class Clock>
void BasicRedlock<Transport, Clock>::run(const std::stop_token& stop) {
    const auto impl = impl_;  // this Redlock may be destroyed during the call
    if (impl) impl->run(stop, std::nullopt);
}

template <class Transport, class Clock>
void BasicRedlock<Transport, Clock>::run_for(detail::AnyDuration time) {
    const auto impl = impl_;
    if (impl) impl->run({}, impl->now() + time.value);
}

template <class Transport, class Clock>
void BasicRedlock<Transport, Clock>::poll() {
    const auto impl = impl_;
    if (impl && !impl->is_forked()) impl->outer_loop().poll();
}

template <class Transport, class Clock>
void BasicRedlock<Transport, Clock>::end_polling() noexcept {
    if (impl_ && !impl_->is_forked()) impl_->outer_loop().end_polling();
}

template <class Transport, class Clock>
int BasicRedlock<Transport, Clock>::native_handle() {
    return impl_ && !impl_->is_forked() ? impl_->outer_loop().native_handle() : -1;
}

template <class Transport, class Clock>
std::optional<std::chrono::steady_clock::time_point> BasicRedlock<Transport, Clock>::next_deadline() const {
    if (!impl_ || impl_->is_forked()) return std::nullopt;
    return impl_->outer_loop().next_deadline();
}

template <class Transport, class Clock>
Result<CheckReport> BasicRedlock<Transport, Clock>::check(std::string_view resource) {
    const auto impl = impl_;
    if (auto bad = detail::check_impl(impl)) return *std::move(bad);
    if (!resource.empty()) {
        if (auto bad = detail::check_names({std::string{resource}}, impl->engine().transport().tag()))
            return *std::move(bad);
    }
    detail::Survey survey{impl->engine(), impl->rounds().fresh_token(), std::string{resource}};
    return impl->engine().run(survey.run());
}

}}  // namespace redlock
