// SPDX-License-Identifier: Apache-2.0
// The definitions of BasicMutex. Included by mutex.hpp, behind the declarations.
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

/// Whether a thread of this process is between lock() and unlock(), and how the last attempt failed.
/// Thread-safe.
///
/// The Redlock's own queue decides who is next. But a lease may end while its holder still works: the next
/// one then has the lock and may not go in yet.
class Occupancy {
   public:
    using SteadyTime = std::chrono::steady_clock::time_point;

    [[nodiscard]] bool is_taken() const {
        const std::lock_guard lock{mutex_};
        return is_taken_;
    }
    /// False: a thread is within.
    [[nodiscard]] bool take() {
        const std::lock_guard lock{mutex_};
        return !std::exchange(is_taken_, true);
    }
    void give() noexcept {
        if (fork_mark_.is_forked()) return;  // a thread that does not exist here may hold the mutex
        const std::lock_guard lock{mutex_};
        is_taken_ = false;
        freed_.notify_all();
    }
    /// Until nobody is within. False when a stop was requested, or the time was over, first.
    [[nodiscard]] bool wait(const std::stop_token& stop, std::optional<SteadyTime> until) {
        std::unique_lock lock{mutex_};
        const auto is_free = [this] { return !is_taken_; };
        return until ? freed_.wait_until(lock, stop, *until, is_free) : freed_.wait(lock, stop, is_free);
    }

    void note(std::optional<Failure> failure) {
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

/// In a forked child they stay: a condition variable cannot be destroyed while threads wait for it, also
/// where these do not exist.
inline void EndOccupancy::operator()(Occupancy* occupancy) const noexcept {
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

/// Gets the lock until then, and goes in when nobody of this process is within.
template <class Transport, class Clock>
Result<void> BasicMutex<Transport, Clock>::enter(LockOptions& how, const std::optional<SteadyTime>& end) {
    for (;;) {
        how.wait = end ? std::chrono::ceil<std::chrono::milliseconds>(detail::left_until(*end)) : forever;
        // Without time to wait a call of the Redlock asks the nodes.
        if (how.wait.count() == 0 && occupancy_->is_taken()) return detail::held_here(resources_, how_);
        auto lock = locks_.lock(resources_, how);
        if (!lock) return std::move(lock).error();
        if (occupancy_->take()) {
            lock_.emplace(*std::move(lock));
            return {};
        }
        lock->unlock();
        if (!occupancy_->wait(how_.stop, end)) return detail::held_here(resources_, how_);
    }
}

template <class Transport, class Clock>
auto BasicMutex<Transport, Clock>::attempt_for(Nanoseconds left) -> Attempt {
    check();
    LockOptions how = how_;
    const auto began = locks_.impl_->now();
    const Result<void> result = enter(how, std::chrono::steady_clock::now() + left);
    if (result) {
        occupancy_->note(std::nullopt);
        return Attempt::got;
    }
    const Failure& failure = result.error();
    occupancy_->note(failure);
    if (failure == errc::invalid_argument) throw Error{failure};
    if (failure == errc::cancelled) return Attempt::gave_up;
    const bool was_short = locks_.impl_->now() - began < left;
    // A wait may end before its time by what the user has set.
    const RetryPolicy& retry = locks_.impl_->options().retry;
    const bool may_give_up = retry.decide || retry.max_attempts != 0 || how_.wait_unreachable != forever;
    return was_short && may_give_up ? Attempt::gave_up : Attempt::had_no_time;
}

/// Before it waits for a thread that a forked child does not have.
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
    const auto lock =
        std::exchange(lock_, std::nullopt);  // the next thread comes in as soon as it has the lock
    occupancy_->give();
}

}}  // namespace redlock
