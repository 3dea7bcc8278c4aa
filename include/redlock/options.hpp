// SPDX-License-Identifier: Apache-2.0
// What can be set, each with its unit, default, range and meaning of zero.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <new>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include "redlock/fwd.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace v0_3 {

/// As LockOptions::wait: until the lock is got or a stop is requested.
inline constexpr std::chrono::milliseconds forever = std::chrono::milliseconds::max();

namespace detail {

/// A T as a member of options, with what g++ 12 needs to get right where users write a brace list of them. At
/// -O3 it would warn that an inlined destructor of a std::function uses uninitialised memory. And within a
/// co_await expression it moves members bit by bit, and then destroys both copies: one that is not where it
/// was constructed owns nothing.
template <class T>
struct Member : T {
    using T::T;
    using T::operator=;
    Member() = default;
    Member(const Member& other) : T(static_cast<const T&>(other)) {}
    Member(Member&& other) noexcept : T(static_cast<T&&>(other)) {}
    // NOLINTNEXTLINE(bugprone-unhandled-self-assignment): T handles it
    Member& operator=(const Member& other) {
        T::operator=(static_cast<const T&>(other));
        return *this;
    }
    Member& operator=(Member&& other) noexcept {
        T::operator=(static_cast<T&&>(other));
        return *this;
    }
    // A T, and an object that is not const, would be taken for something to be called: never empty.
    Member(const T& other) : T(other) {}                  // NOLINT(google-explicit-*)
    Member(T& other) : T(std::as_const(other)) {}         // NOLINT(google-explicit-*)
    Member(T&& other) noexcept : T(std::move(other)) {}   // NOLINT(google-explicit-*)
    Member(const T&& other) : T(std::as_const(other)) {}  // NOLINT(google-explicit-*)
    Member(Member& other) : T(static_cast<const T&>(other)) {}
    // NOLINTNEXTLINE(performance-noexcept-move-constructor): it copies
    Member(const Member&& other) : T(static_cast<const T&>(other)) {}
    // NOLINTNEXTLINE(misc-unconventional-assign-operator, bugprone-unhandled-self-assignment)
    Member& operator=(Member& other) {
        *this = std::as_const(other);
        return *this;
    }
    // NOLINTNEXTLINE(misc-unconventional-assign-operator, performance-noexcept-move-constructor): it copies
    Member& operator=(const Member&& other) {
        *this = std::as_const(other);
        return *this;
    }
    [[gnu::noinline]] ~Member() {
        if (constructed_at_ != this) ::new (static_cast<T*>(this)) T{};
    }

    [[nodiscard]] const T& itself() const noexcept { return *this; }

   private:
    const void* constructed_at_ = this;
};

}  // namespace detail

/// By whom a node is logged in to.
struct Credentials {
    std::string user{};      ///< empty: the default user. At most 16,384 bytes, none of them NUL
    std::string password{};  ///< the same; empty: there is no log-in, and there may be no user either
};

using CredentialsFunction = std::function<Credentials(const Endpoint& node)>;

/// How long to wait between two attempts: the delay before attempt n + 1 is drawn evenly from zero to
/// min(cap, base × multiplier^(n-1)), so that contenders spread out (exponential backoff, full jitter).
struct RetryPolicy {
    /// Bound of the first delay; raised to twice the last round where that took longer. 1 ms to 1 h.
    std::chrono::milliseconds base{25};
    /// Bound of every delay. From base to 1 h.
    std::chrono::milliseconds cap{500};
    /// Growth of the bound from one attempt to the next. 1 (constant) to 100.
    double multiplier = 2.0;
    /// Attempts in one call; 0: as many as fit into LockOptions::wait.
    std::uint32_t max_attempts = 0;
    /// Replaces all of the above. Takes the number of attempts made and the last failure, and returns the
    /// delay before the next attempt (0 or less: at once), or nothing to give up. It is also called where the
    /// waiter expects a notice; a notice, and the end of the holder's lease, cut the delay short. Called on
    /// the thread that called lock(), or where the coroutine that awaits async_lock() goes on, with no lock
    /// held; it may take its time, and may call the same Redlock,
    /// for the same resource too. lock() throws what it throws. While it runs, other waiters of this process
    /// for the resource go first.
    /// Empty: as above.
    detail::Member<
        std::function<std::optional<std::chrono::milliseconds>(std::uint32_t attempts, const Failure& last)>>
        decide{};

    /// Throws std::invalid_argument that names the field, its value and what is allowed.
    void validate() const;
};

/// The options of one Redlock and all its locks.
struct Options {
    /// The deadline of a round: a node that has not answered by then has not voted. Should be small compared
    /// with the ttl and large compared with a round trip. 1 ms to 1 min.
    std::chrono::milliseconds node_timeout{50};
    /// Part of the ttl given up for clocks that run at different speeds. 0.01 covers about 5,000 ppm on
    /// each side (ntpd slews at 500 ppm; chrony's default maxslewrate of 83,333 ppm is beyond it). 0 to 0.5.
    double drift_factor = 0.01;
    /// Given up besides, since Redis counts the ttl in whole milliseconds. 0 to 1 min.
    std::chrono::milliseconds drift_floor{2};
    /// Fencing tokens: on unless switched off. Off, the plain SET NX PX is sent and the token is 0. All
    /// clients of one resource that use tokens must have it on.
    bool fencing = true;
    /// How long a node remembers a resource's fencing counter after its last use; longer than the leases, or
    /// it may forget one that is held. 1 s to 10 years.
    std::chrono::milliseconds fence_ttl = std::chrono::hours{24};
    /// What follows the name of a resource in the keys of its counter and of its queue, as in
    /// `{name}:redlock-fence`. All clients of a resource must have the same. 1 to 64 printable characters but
    /// for blanks and braces; two different ones. A value at these keys that is not in our form is left
    /// unchanged: a node with such a counter refuses, a node with such a queue notifies nobody.
    std::string fence_suffix = "redlock-fence";
    std::string queue_suffix = "redlock-queue";
    /// A node that restarted or was a replica less than this ago does not vote in acquires, since it may have
    /// forgotten; docs/operations.md has the limits. Set it to the longest ttl in use where nodes do not
    /// fsync always. A node that does not permit INFO does not vote either. A new server reports its uptime
    /// in whole seconds, so one second less is counted. Where this machine's clocks differ, as after suspend,
    /// the slower one counts. 0, or not set: off. Up to 1 year. Of a redis+sentinel:// node also a new master
    /// does not vote for so long: with such a node it has to be set, 0 too, and should be the longest ttl in
    /// use and 5 s more; see docs/sentinel.md.
    std::optional<std::chrono::milliseconds> restart_quarantine{};
    /// A release notifies a waiter, which need not poll. Off, or where a node does not permit pub/sub,
    /// waiters use `retry` alone. All clients of a resource should have the same.
    bool notify = true;
    /// For how long calls of this Redlock that wait for the same resources pass the lock on among themselves,
    /// without a message to the nodes, before waiters of other processes have their turn. 0: it is released
    /// each time. Up to 1 min.
    std::chrono::milliseconds pass_limit{50};
    /// Between attempts of one call.
    RetryPolicy retry{};
    /// How long a connection may take to be made and logged in; all addresses of a host name together. A call
    /// that has to wait for its first connections waits no longer. 1 ms to 1 h.
    std::chrono::milliseconds connect_timeout{1000};
    /// Bounds of the delay before a node that could not be reached, or has not answered a request since, is
    /// tried again (it doubles, with jitter). 1 ms to 1 h.
    std::chrono::milliseconds reconnect_min{10};
    std::chrono::milliseconds reconnect_max{2000};
    /// Requests that may be unanswered at one node; past it the node votes `timeout` unasked. 16 to
    /// 1,000,000.
    std::uint32_t backlog = 4096;
    /// Asynchronous calls that may be under way at once; past that one fails at once, with errc::unreachable.
    /// 1 to 100,000,000.
    std::uint32_t async_calls = 1'000'000;
    /// A thread of the Redlock's own always drives, from its construction on: for programs whose waiting
    /// threads may be stopped, starved or throttled, and for asynchronous calls without a run(). It costs a
    /// blocking call that would find nobody else driving two context switches.
    bool io_thread = false;
    /// The name that CLIENT LIST shows. No blanks or control characters; empty: no name is set.
    std::string client_name = "redlock";
    /// Who holds the locks, as in "app1:4711": inspect() shows it to all clients. It is at the front of each
    /// token, in the value of the keys. Up to 1,024 printable ASCII characters without blanks; empty: nobody
    /// is named. If it has more than 87, other clients see its first 64, a digest, and its last 8.
    std::string owner{};
    /// Whether a node is asked at each login who it is and what it permits (INFO, CLIENT, SCRIPT, EVALSHA and
    /// EVAL of scripts that do nothing); what it refuses for good is asked again after 10 minutes. Off,
    /// nothing is sent but AUTH and SELECT, for proxies that hang up on such questions. Then: two URIs of one
    /// server have two votes, which breaks exclusion, so be sure that there are none; a replica is noticed by
    /// its READONLY; `restart_quarantine` must be 0; and a connection that was lost is not ended at the
    /// server: a request that it delays past the release may leave a key until its ttl, which nobody holds.
    bool ask_nodes = true;
    /// How rediss:// and rediss+sentinel:// nodes are reached: openssl_tls() of <redlock/tls.hpp>. Needed
    /// where there is one; other nodes are reached without TLS, whatever it is.
    std::shared_ptr<const Tls> tls{};
    /// Gives user and password for each log-in: for passwords that are rotated, and tokens that expire. Where
    /// it is set no URI may have a password, but for the sentinels', which it does not replace: of a
    /// redis+sentinel:// node it is for the master alone. Endpoint::display() names every node, while host()
    /// is empty for unix:// and redis+sentinel://. It is called anew for each connect to a node, also for the
    /// connection for notices, on a thread of its own: it may take its time, and must be thread-safe, since
    /// those of several nodes run at once. Of one node at most one call runs at a time. One that takes longer
    /// than connect_timeout costs the node that connect, and is not made a second time while it lasts; what
    /// it gives is used by a connect that begins within 10 min. What it throws is the reason in the node's
    /// report, with the text of the exception: keep secrets out of that. It may still run when the Redlock is
    /// destroyed, so it must own what it uses. A connection that is logged in stays so, whatever becomes of
    /// its password, until the server ends it. Empty: the URIs have the passwords.
    detail::Member<CredentialsFunction> credentials{};

    /// Is told what happens: attempts, locks and their loss, nodes, clocks. See Observer in
    /// <redlock/events.hpp>, and log_to() of <redlock/observer.hpp>. Null: nobody is, which costs nothing.
    std::shared_ptr<Observer> observer{};

    /// The share of time for which this Redlock leaves a resource free if its own calls would keep it busy
    /// without a gap. Clients that poll, by try_lock() or another library, succeed in about that share of
    /// their attempts; the calls here lose as much throughput. 0 to 0.5; 0: no gaps.
    double poll_share = 0.125;

    /// The same object for all: a temporary in every caller's frame makes g++ 12 warn at -O3.
    [[nodiscard]] static const Options& defaults();

    /// Throws std::invalid_argument that names the field, its value and what is allowed.
    void validate() const;
};

/// The options of one call of lock().
struct LockOptions {
    /// The lease asked of the nodes. More than the drift, up to 1 year.
    std::chrono::milliseconds ttl = std::chrono::seconds{10};
    /// How long to go on trying; a last attempt is cut short at its end. 0: one attempt. Up to 10 years;
    /// `forever`: until a stop is requested.
    std::chrono::milliseconds wait{0};
    /// Extend the lease in the background until it is unlocked.
    bool renew = false;
    /// The longest that renewal may make a lease last, counted from its acquisition; then lost() is
    /// triggered and it runs out. At least the ttl; `forever`: no limit.
    std::chrono::milliseconds renew_limit = std::chrono::hours{1};
    /// Ends the wait at once when a stop is requested.
    detail::Member<std::stop_token> stop{};
    /// How much of the wait may pass while no quorum of the nodes answers, from the beginning of the first
    /// attempt that none answers, which this does not cut short. 0: that attempt is the last. Up to 10 years;
    /// `forever`: all of the wait.
    std::chrono::milliseconds wait_unreachable = forever;
};

/// Has a piece of work run soon, on a thread of its choice, as `post` of an event loop does. Thread-safe.
using Executor = std::function<void(std::function<void()> work)>;

/// How an asynchronous call goes on, see <redlock/async.hpp>.
struct AsyncOptions {
    /// Where the awaiting coroutine is resumed. It is called on whichever thread drives, so it must not take
    /// long; where it throws, the coroutine is resumed on that thread. A coroutine whose work it drops stays
    /// suspended, and keeps its lock, until it is destroyed. Empty: on the thread that calls Redlock::run(),
    /// run_for() or poll(), or on that of Options::io_thread.
    detail::Member<Executor> executor{};
};

}}  // namespace redlock

// std::function takes a derived class for an ordinary callable, so its copy of an empty Member would not be
// empty. The standard has no hook for that, and plain std::function members bring back the bugs of g++ 12. So
// we specialize the test that libstdc++ uses, in the releases that are known to have it.
#if defined(_GLIBCXX_RELEASE) && _GLIBCXX_RELEASE <= 15
#define REDLOCK_COPY_KEEPS_EMPTY(option)                                                     \
    template <>                                                                              \
    template <>                                                                              \
    inline bool std::_Function_base::_Base_manager<decltype(option)>::_M_not_empty_function( \
        const decltype(option)& function) noexcept(noexcept(_M_not_empty_function(0))) {     \
        return static_cast<bool>(function);                                                  \
    }
REDLOCK_COPY_KEEPS_EMPTY(redlock::RetryPolicy::decide)
REDLOCK_COPY_KEEPS_EMPTY(redlock::Options::credentials)
REDLOCK_COPY_KEEPS_EMPTY(redlock::AsyncOptions::executor)
#undef REDLOCK_COPY_KEEPS_EMPTY
#endif

#ifndef REDLOCK_COMPILED
#include "redlock/impl/options.hpp"
#endif
