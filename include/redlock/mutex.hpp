// SPDX-License-Identifier: Apache-2.0
// Mutex, RecursiveMutex and SharedMutex: distributed locks for std::unique_lock, std::shared_lock and
// friends.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "redlock/clock.hpp"
#include "redlock/fwd.hpp"
#include "redlock/lock.hpp"
#include "redlock/options.hpp"
#include "redlock/redlock.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

namespace detail {

class Occupancy;
struct OccupancyDeleter {
    void operator()(Occupancy* occupancy) const noexcept;
};

/// Returns the time left until `when`, rounded up and capped at a year.
template <class AnyClock, class Duration>
[[nodiscard]] std::chrono::nanoseconds left_until(const std::chrono::time_point<AnyClock, Duration>& when) {
    using Seconds = std::chrono::duration<long double>;
    constexpr std::chrono::nanoseconds longest = std::chrono::hours{24 * 365};
    const auto now = AnyClock::now();
    // The exact difference of distant points may overflow a duration, so compare in floating point first.
    const Seconds left = Seconds{when.time_since_epoch()} - Seconds{now.time_since_epoch()};
    if (left >= Seconds{longest}) return longest;
    if (!(left > Seconds{-1})) return std::chrono::nanoseconds{0};
    const auto exact = std::chrono::ceil<std::chrono::nanoseconds>(when - now);
    return exact.count() > 0 ? exact : std::chrono::nanoseconds{0};
}

}  // namespace detail

template <class Transport, class Clock>
class BasicRecursiveMutex;

/// A distributed mutex that meets the Lockable and TimedLockable requirements, for std::unique_lock,
/// std::lock_guard, std::scoped_lock and std::lock. It excludes other threads of this process too, and is as
/// thread-safe as a standard mutex.
///
/// - It is not recursive, and the thread that locked it must unlock it. The observer hears if a thread
///   waits for a name that it holds through another Mutex, or unlocks without holding the lock.
/// - The Redlock must outlive it and must not be moved.
/// - Two Mutexes for one resource compete with each other, so a std::scoped_lock over both never returns.
/// - It renews its lease until you unlock or `renew_limit` is reached, whatever LockOptions::renew says. An
///   outage can still end the lease, so test held().owns_lock() before each piece of work.
/// - In a forked child, locking throws and unlock() does nothing, because the parent still holds the lock.
template <class Transport, class Clock>
class BasicMutex {
   public:
    using lock_type = BasicLock<Transport, Clock>;

    /// Creates an unlocked mutex. LockOptions::wait limits lock(); if it is 0, lock() waits as long as
    /// someone else holds the resource, but throws once no quorum has answered for a second. Throws
    /// std::invalid_argument for arguments that Redlock::lock() would reject.
    BasicMutex(BasicRedlock<Transport, Clock>& locks, Resources resources, LockOptions how = {});
    BasicMutex(const BasicMutex&) = delete;
    BasicMutex& operator=(const BasicMutex&) = delete;
    ~BasicMutex();

    /// Locks the mutex, waiting for other threads of this process and then as Redlock::lock() does. Throws
    /// redlock::Error if that fails or a stop is requested, and at once with errc::invalid_argument if this
    /// thread already holds the mutex.
    void lock();

    /// Tries once, and blocks as Redlock::try_lock() does. Returns false if any thread or process holds
    /// the lock or the nodes cannot decide; last_failure() says why. All three try functions throw
    /// redlock::Error with errc::invalid_argument if locking can never work, as after a fork.
    [[nodiscard]] bool try_lock();

    /// Keeps trying for `timeout`, then returns false. Gives up earlier only on a stop request, or as
    /// Options::retry or LockOptions::wait_unreachable dictate. Blocks at most `timeout`, or as long as
    /// try_lock() if that is longer.
    template <class Rep, class Period>
    [[nodiscard]] bool try_lock_for(const std::chrono::duration<Rep, Period>& timeout) {
        return attempt_until(Mode::write, deadline_after(timeout));
    }

    /// Like try_lock_for(), with a deadline on any clock. Reads that clock again before it gives up.
    template <class AnyClock, class Duration>
    [[nodiscard]] bool try_lock_until(const std::chrono::time_point<AnyClock, Duration>& when) {
        return attempt_until(Mode::write, when);
    }

    /// Returns why the most recent try function, on any thread, returned false. Empty if it succeeded or
    /// there was none. Thread-safe; blocks only briefly.
    [[nodiscard]] std::optional<Failure> last_failure() const;

    /// Releases the lock as the destructor of a Lock does. Unconfirmed keys expire with their ttl.
    void unlock() noexcept;

    /// Returns the held lock, for its fencing token, lost() and expiring(). Valid only while locked.
    [[nodiscard]] lock_type& held() noexcept { return *lock_; }

   private:
    friend class BasicRecursiveMutex<Transport, Clock>;
    friend class BasicSharedMutex<Transport, Clock>;

    using Nanoseconds = std::chrono::nanoseconds;
    using SteadyTime = std::chrono::steady_clock::time_point;
    enum class Mode : std::uint8_t { write, read };
    enum class Outcome : std::uint8_t { acquired, timed_out, gave_up };

    template <class Rep, class Period>
    [[nodiscard]] static SteadyTime deadline_after(const std::chrono::duration<Rep, Period>& timeout) {
        const Nanoseconds left = detail::clamped(timeout);
        return left == Nanoseconds::zero() ? SteadyTime{} : std::chrono::steady_clock::now() + left;
    }

    template <class AnyClock, class Duration>
    [[nodiscard]] bool attempt_until(Mode mode, const std::chrono::time_point<AnyClock, Duration>& when) {
        for (;;) {
            const Outcome outcome = attempt_for(mode, detail::left_until(when));
            if (outcome == Outcome::timed_out && detail::left_until(when) > Nanoseconds::zero()) continue;
            return outcome == Outcome::acquired;
        }
    }
    void lock_or_throw(Mode mode);
    [[nodiscard]] Result<void> enter(Mode mode, LockOptions& how, const std::optional<SteadyTime>& end);
    /// Without a time, it tries once and has no deadline to keep.
    [[nodiscard]] Outcome attempt_for(Mode mode, std::optional<Nanoseconds> time);
    void check() const;

    BasicRedlock<Transport, Clock>& locks_;
    const Resources resources_;
    std::optional<Resources> to_read_;  ///< of a SharedMutex: the same, as its readers name them
    const LockOptions how_;
    const std::unique_ptr<detail::Occupancy, detail::OccupancyDeleter> occupancy_;
    std::optional<lock_type> lock_;                 ///< belongs to the thread that has locked the mutex
    std::map<std::thread::id, lock_type> readers_;  ///< of a SharedMutex; the occupancy's mutex guards it
};

/// A Mutex that its holder may lock again, with the contract of std::recursive_timed_mutex. Only the first
/// level goes to the nodes, so all levels share one lease and one fencing token. The other notes on Mutex
/// apply: in particular, a second RecursiveMutex for the same resource is a rival, even on this thread.
template <class Transport, class Clock>
class BasicRecursiveMutex : private BasicMutex<Transport, Clock> {
    using Base = BasicMutex<Transport, Clock>;

   public:
    /// The lock that held() returns.
    using lock_type = BasicLock<Transport, Clock>;

    /// Creates an unlocked mutex, like Mutex.
    BasicRecursiveMutex(BasicRedlock<Transport, Clock>& locks, Resources resources, LockOptions how = {});

    /// These work as for a Mutex, unless this thread holds the mutex. Then they add a level without blocking,
    /// and do not extend the lease. If the lease is lost, they add none: lock() throws redlock::Error with
    /// errc::lost, and the try functions return false.
    void lock();
    [[nodiscard]] bool try_lock() { return is_held_here() ? try_nest() : Base::try_lock(); }
    template <class Rep, class Period>
    [[nodiscard]] bool try_lock_for(const std::chrono::duration<Rep, Period>& timeout) {
        return is_held_here() ? try_nest() : Base::try_lock_for(timeout);
    }
    template <class AnyClock, class Duration>
    [[nodiscard]] bool try_lock_until(const std::chrono::time_point<AnyClock, Duration>& when) {
        return is_held_here() ? try_nest() : Base::try_lock_until(when);
    }

    /// Removes one level, and releases the lock with the last. Does nothing if this thread does not hold the
    /// mutex; the observer hears of that.
    void unlock() noexcept;

    /// These are as for a Mutex.
    using Base::held;
    using Base::last_failure;

   private:
    [[nodiscard]] bool is_held_here() const;
    [[nodiscard]] Result<void> nest();
    [[nodiscard]] bool try_nest();

    std::size_t nested_ = 0;  ///< the levels after the first; belongs to the holder
};

/// The standard instantiation of BasicRecursiveMutex.
using RecursiveMutex = BasicRecursiveMutex<hiredis::Transport, LeaseClock>;

/// A distributed read-write lock that meets the SharedTimedMutex requirements, for std::shared_lock and
/// std::unique_lock. A writer excludes everyone, as with Mutex, whose notes apply. Readers in any number of
/// threads and processes hold it together. A thread must not lock it a second time, not even to read: lock()
/// and lock_shared() throw if it tries.
template <class Transport, class Clock>
class BasicSharedMutex : private BasicMutex<Transport, Clock> {
    using Base = BasicMutex<Transport, Clock>;

   public:
    /// The lock that held() returns.
    using lock_type = BasicLock<Transport, Clock>;

    /// Creates an unlocked mutex, like Mutex. Also throws std::invalid_argument for one_of() or shared().
    BasicSharedMutex(BasicRedlock<Transport, Clock>& locks, const Resources& resources, LockOptions how = {});

    /// The functions of a writer, and last_failure(), are those of Mutex.
    using Base::last_failure;
    using Base::lock;
    using Base::try_lock;
    using Base::try_lock_for;
    using Base::try_lock_until;
    using Base::unlock;

    /// The same for a reader. lock_shared() and the try functions throw redlock::Error with
    /// errc::invalid_argument if this thread already holds the mutex.
    void lock_shared() { Base::lock_or_throw(Base::Mode::read); }
    [[nodiscard]] bool try_lock_shared() {
        return Base::attempt_for(Base::Mode::read, std::nullopt) == Base::Outcome::acquired;
    }
    template <class Rep, class Period>
    [[nodiscard]] bool try_lock_shared_for(const std::chrono::duration<Rep, Period>& timeout) {
        return Base::attempt_until(Base::Mode::read, Base::deadline_after(timeout));
    }
    template <class AnyClock, class Duration>
    [[nodiscard]] bool try_lock_shared_until(const std::chrono::time_point<AnyClock, Duration>& when) {
        return Base::attempt_until(Base::Mode::read, when);
    }
    void unlock_shared() noexcept;

    /// Returns this thread's lock, as a reader or as the writer. Valid only while it holds the mutex.
    [[nodiscard]] lock_type& held() noexcept;
};

}}  // namespace redlock

#ifdef REDLOCK_COMPILED
extern template class redlock::BasicMutex<redlock::hiredis::Transport, redlock::LeaseClock>;
extern template class redlock::BasicRecursiveMutex<redlock::hiredis::Transport, redlock::LeaseClock>;
extern template class redlock::BasicSharedMutex<redlock::hiredis::Transport, redlock::LeaseClock>;
#else
#include "redlock/detail/api/mutex.hpp"
#endif
