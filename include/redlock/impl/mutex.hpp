// SPDX-License-Identifier: Apache-2.0
// The definitions of BasicMutex. Included at the end of mutex.hpp.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <utility>

#include "redlock/impl/redlock.hpp"
#include "redlock/support/fork.hpp"
#include "redlock/text/printable.hpp"

namespace redlock { inline namespace v0_3 {

namespace detail {

/// Keeps the threads of this process apart, and remembers why the last attempt failed. Thread-safe.
///
/// The Redlock's own queue decides who is next. But a lease may expire while its holder is still working; the
/// next thread then has the lock, yet must not enter.
class Occupancy {
   public:
    using SteadyTime = std::chrono::steady_clock::time_point;

    [[nodiscard]] bool is_taken() const {
        const std::lock_guard lock{mutex_};
        return is_taken_;
    }
    /// Returns false if another thread is inside.
    [[nodiscard]] bool try_enter() {
        const std::lock_guard lock{mutex_};
        return !std::exchange(is_taken_, true);
    }
    void leave() noexcept {
        if (fork_mark_.is_forked()) return;  // one of the parent's threads may hold the mutex
        const std::lock_guard lock{mutex_};
        is_taken_ = false;
        freed_.notify_all();
    }
    /// Waits until no thread is inside. Returns false on a stop request or timeout.
    [[nodiscard]] bool wait(const std::stop_token& stop, std::optional<SteadyTime> until) {
        std::unique_lock lock{mutex_};
        const auto is_free = [this] { return !is_taken_; };
        return until ? freed_.wait_until(lock, stop, *until, is_free) : freed_.wait(lock, stop, is_free);
    }

    void set_last_failure(std::optional<Failure> failure) {
        const std::lock_guard lock{mutex_};
        last_failure_ = std::move(failure);
    }
    [[nodiscard]] std::optional<Failure> last_failure() const {
        if (fork_mark_.is_forked()) return std::nullopt;
        const std::lock_guard lock{mutex_};
        return last_failure_;
    }

    [[nodiscard]] bool is_forked() const noexcept { return fork_mark_.is_forked(); }

   private:
    mutable std::mutex mutex_;
    std::condition_variable_any freed_;
    bool is_taken_ = false;
    std::optional<Failure> last_failure_;
    ForkMark fork_mark_;
};

/// Leaks in a forked child: a condition variable cannot be destroyed while it counts the parent's waiters.
inline void OccupancyDeleter::operator()(Occupancy* occupancy) const noexcept {
    if (!occupancy->is_forked()) delete occupancy;
}

[[nodiscard]] inline Failure held_here(const Resources& resources, const LockOptions& how) {
    const auto& names = resources.names();
    return Failure{
        how.stop.stop_requested() ? errc::cancelled : errc::contended,
        "this process itself holds " + (names.empty() ? std::string{"nothing"} : in_quotes(names.front()))};
}

}  // namespace detail

template <class Transport, class Clock>
BasicMutex<Transport, Clock>::BasicMutex(BasicRedlock<Transport, Clock>& locks, Resources resources,
                                         LockOptions how)
    : locks_{locks},
      resources_{std::move(resources)},
      how_{std::move(how)},
      occupancy_{new detail::Occupancy} {
    if (const auto bad = detail::check_call(locks_.impl_, resources_.names(), how_)) {
        throw std::invalid_argument{"redlock: Mutex: " + bad->message()};
    }
}

template <class Transport, class Clock>
BasicMutex<Transport, Clock>::~BasicMutex() = default;

template <class Transport, class Clock>
void BasicMutex<Transport, Clock>::lock() {
    constexpr std::chrono::milliseconds patience = std::chrono::seconds{1};
    check();
    const bool is_bounded = how_.wait.count() != 0 && how_.wait != forever;
    std::optional<SteadyTime> end;
    if (is_bounded) end = std::chrono::steady_clock::now() + how_.wait;
    LockOptions how = how_;
    if (how_.wait.count() == 0) how.wait_unreachable = std::min(how.wait_unreachable, patience);
    auto lock = enter(how, end);
    if (!lock) throw Error{lock.error()};
}

template <class Transport, class Clock>
bool BasicMutex<Transport, Clock>::try_lock() {
    return try_lock_until(SteadyTime{});
}

/// Acquires the lock by `end`, and enters once no other thread of this process is inside.
template <class Transport, class Clock>
Result<void> BasicMutex<Transport, Clock>::enter(LockOptions& how, const std::optional<SteadyTime>& end) {
    for (;;) {
        how.wait = end ? std::chrono::ceil<std::chrono::milliseconds>(detail::left_until(*end)) : forever;
        // With no time to wait, Redlock::lock() would ask the nodes instead of queueing.
        if (how.wait.count() == 0 && occupancy_->is_taken()) return detail::held_here(resources_, how_);
        auto lock = locks_.lock(resources_, how);
        if (!lock) return std::move(lock).error();
        if (occupancy_->try_enter()) {
            lock_.emplace(*std::move(lock));
            return {};
        }
        lock->unlock();
        if (!occupancy_->wait(how_.stop, end)) return detail::held_here(resources_, how_);
    }
}

template <class Transport, class Clock>
auto BasicMutex<Transport, Clock>::attempt_for(Nanoseconds left) -> Outcome {
    check();
    LockOptions how = how_;
    const auto began = locks_.impl_->now();
    const Result<void> result = enter(how, std::chrono::steady_clock::now() + left);
    if (result) {
        occupancy_->set_last_failure(std::nullopt);
        return Outcome::acquired;
    }
    const Failure& failure = result.error();
    occupancy_->set_last_failure(failure);
    if (failure == errc::invalid_argument) throw Error{failure};
    if (failure == errc::cancelled) return Outcome::gave_up;
    const bool was_short = locks_.impl_->now() - began < left;
    // The user's options can end a wait early.
    const RetryPolicy& retry = locks_.impl_->options().retry;
    const bool may_give_up = retry.decide || retry.max_attempts != 0 || how_.wait_unreachable != forever;
    return was_short && may_give_up ? Outcome::gave_up : Outcome::timed_out;
}

/// Rejects a bad call up front, so that a forked child does not wait for one of its parent's threads.
template <class Transport, class Clock>
void BasicMutex<Transport, Clock>::check() const {
    if (auto bad = detail::check_call(locks_.impl_, resources_.names(), how_)) throw Error{*std::move(bad)};
}

template <class Transport, class Clock>
std::optional<Failure> BasicMutex<Transport, Clock>::last_failure() const {
    return occupancy_->last_failure();
}

template <class Transport, class Clock>
void BasicMutex<Transport, Clock>::unlock() noexcept {
    // Leave first and release afterwards, so that the next thread can enter as soon as it has the lock.
    const auto lock = std::exchange(lock_, std::nullopt);
    occupancy_->leave();
}

}}  // namespace redlock
