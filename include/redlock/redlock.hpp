// SPDX-License-Identifier: Apache-2.0
// Redlock: mutual exclusion between processes over N independent Redis masters.
#pragma once

#include <chrono>
#include <concepts>
#include <initializer_list>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/check.hpp"
#include "redlock/clock.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/fwd.hpp"
#include "redlock/handoff.hpp"
#include "redlock/inspect.hpp"
#include "redlock/lock.hpp"
#include "redlock/node_status.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace v0_3 {

namespace detail {
/// For <redlock/asio.hpp>: whether this Redlock drives the calls of the Lock, or the Lock owns nothing.
template <class Transport, class Clock>
[[nodiscard]] bool is_driven_by(const BasicLock<Transport, Clock>& lock,
                                const BasicRedlock<Transport, Clock>& locks) noexcept {
    return !lock.impl_ || lock.impl_ == locks.impl_;
}
}  // namespace detail

/// What to lock: one resource, or up to 1,024 taken together, all or none. A name has 1 to 65,536 bytes, all
/// names of a lock at most 1 MiB. Converts from a string, a brace list of strings and any range of strings.
class Resources {
    /// A name in a brace list: unlike a std::string it cannot be made of two pointers.
    struct Name {
        template <detail::StringLike String>
        Name(const String& name) : text{name} {}  // NOLINT(google-explicit-constructor)
        std::string_view text;
    };

   public:
    /// One resource.
    template <detail::StringLike String>
    Resources(const String& name) : names_{std::string{std::string_view{name}}} {}  // NOLINT

    /// Several, as {"a", "b"}.
    Resources(std::initializer_list<Name> names) {
        for (const Name& name : names) names_.emplace_back(name.text);
    }

    /// Several, of any range of strings.
    template <detail::RangeOf<std::string_view> Range>
    Resources(const Range& names) {  // NOLINT(google-explicit-constructor)
        for (const auto& name : names) names_.emplace_back(std::string_view{name});
    }

    /// Their names, in order.
    [[nodiscard]] const std::vector<std::string>& names() const noexcept { return names_; }

   private:
    std::vector<std::string> names_;
};

/// Mutual exclusion between processes over N independent Redis or Valkey masters.
///
/// Thread-safe, but for moving and destroying it: one Redlock serves all threads of a process. It connects
/// when it is first used, and a node that is down or hung costs its vote and no time as long as a quorum
/// answers.
///
///   | call       | blocks at most                      | fails with invalid_argument, or |
///   |------------|-------------------------------------|---------------------------------|
///   | try_lock() | node_timeout                        | contended, unreachable,         |
///   |            |                                     | too_slow                        |
///   | lock()     | the larger of wait and node_timeout | the same, cancelled             |
///   | adopt()    | node_timeout; twice that by the     | lost, unknown, too_slow         |
///   |            | token alone                         |                                 |
///   | inspect()  | node_timeout                        | –                               |
///   | nodes()    | node_timeout                        | –                               |
///   | check()    | connect_timeout and node_timeout    | –                               |
///   | destructor | node_timeout; twice that with an    | –                               |
///   |            | observer; see ~BasicRedlock()       |                                 |
///   | async_…()  | never                               | as above; it takes as long, and |
///   |            |                                     | longer where thousands wait for |
///   |            |                                     | their turn (see docs/async.md)  |
///
/// A call that finds fewer than a quorum of the nodes connected first waits for connections that are being
/// made to nodes of which no trouble is known: the first call of a process, or one after the nodes have
/// closed idle connections. That takes at most connect_timeout, and in lock() at most `wait`; its time as
/// above, and the validity, count from then. The destructor does not wait for that.
///
///   | state                  | every call                        | destructor                  |
///   |------------------------|-----------------------------------|-----------------------------|
///   | no quorum to be had    | as above                          | as above                    |
///   | moved from             | errc::invalid_argument            | nothing                     |
///   | in a forked child      | errc::invalid_argument; touches   | closes the child's copies   |
///   |                        | nothing: make another one there   | of the sockets              |
///   | its Locks outlive it   | –                                 | nothing; the last Lock's is |
///   |                        |                                   | as above                    |
///
/// I/O needs no thread of its own: a waiting thread does it for all (but see Options::io_thread). A thread
/// that is stopped while it processes replies, or holds a mutex of the library, delays the others until it
/// runs again. A thread that is cancelled (pthread_cancel) within a call ends the process.
///
/// Time is measured on `Clock`; nodes are reached through `Transport`. Where memory runs out, a call throws
/// std::bad_alloc, and keys that it was granted end by their ttl; Lock::unlock() and destructors give up
/// instead. Where memory runs out while a thread writes to the nodes and reads from them, for its own call or
/// for others, the process ends (std::terminate), since no other thread would do this I/O.
template <class Transport, class Clock>
class BasicRedlock {
   public:
    using lock_type = BasicLock<Transport, Clock>;

    /// Redlock{{"redis://a", "redis://b"}}, Redlock{"redis://a,redis://b"} or any range of URIs. Throws
    /// std::invalid_argument for what can never work: no nodes, the same node twice, a bad URI, an option
    /// out of its range; std::system_error where the process has no file descriptor left; std::logic_error if
    /// the headers of hiredis do not match its library. Connects to nothing yet, and never blocks.
    explicit BasicRedlock(const Endpoints& nodes, const Options& options = Options::defaults());

    /// For Redlock({"redis://a", "redis://b"}), which without this would copy a Redlock made of that list.
    /// The empty pack keeps it from being an initializer-list constructor, which overload resolution tries
    /// first: the second brace list is always the options, and g++ 12 would take `{.client_name = "x"}` for a
    /// URI.
    template <class... Nothing>
    // NOLINTNEXTLINE(google-explicit-constructor): a list of URIs is not turned into a Redlock unasked
    requires(sizeof...(Nothing) == 0) explicit BasicRedlock(std::initializer_list<Endpoints::Item> nodes,
                                                            const Nothing&... /*unused*/)
        : BasicRedlock{Endpoints{nodes}, Options::defaults()} {}

    /// Redlock{"redis://a", "redis://b"}: strings and ranges, all taken together.
    template <detail::NodesLike... More>
    requires(sizeof...(More) > 0) explicit BasicRedlock(const Endpoints& nodes, const More&... more)
        : BasicRedlock{Endpoints::all_of({nodes, Endpoints{more}...}), Options::defaults()} {}

    /// With a transport of your own, as in tests.
    explicit BasicRedlock(std::unique_ptr<Transport> transport, const Options& options = Options::defaults(),
                          Clock clock = {});

    BasicRedlock(BasicRedlock&&) noexcept = default;
    BasicRedlock& operator=(BasicRedlock&& other) noexcept;
    BasicRedlock(const BasicRedlock&) = delete;
    BasicRedlock& operator=(const BasicRedlock&) = delete;
    /// Calls that have begun on other threads go on, but a lock() that waits ends with errc::cancelled, and
    /// so do asynchronous calls. Waits until their coroutines have suspended again or ended, and until no
    /// other thread is inside an executor. Work that an executor does not start within node_timeout stays
    /// queued, and may run later. Its Locks stay. Does not wait for a callback of lost(). If thousands of
    /// releases are queued, it sends them for as long as a quorum confirms them, up to 20 node_timeouts more.
    ~BasicRedlock();

    /// One attempt: one round trip, whatever the number of nodes. If several clients ask at the same moment
    /// and the votes split, it goes on within node_timeout, and one of them wins.
    [[nodiscard]] Result<lock_type> try_lock(const Resources& resources, std::chrono::milliseconds ttl);

    /// Attempts until one succeeds, `wait` is over or a stop is requested. Between attempts it waits for the
    /// notice of a release, and otherwise by Options::retry. Throws what RetryPolicy::decide throws, which
    /// may also take longer than `wait`; and with `renew` std::system_error where no thread can be had for
    /// it.
    [[nodiscard]] Result<lock_type> lock(const Resources& resources, const LockOptions& how = {});

    /// Goes on holding what another Lock, here or in another process, gave up by detach(): verifies at a
    /// quorum that its token still holds, and makes the lease last `ttl` from now. One round trip, blocks at
    /// most node_timeout. errc::lost: a quorum says that it is not held by that token; errc::unknown: too
    /// few answered.
    [[nodiscard]] Result<lock_type> adopt(const Handoff& handoff, std::chrono::milliseconds ttl);

    /// The same, and renews it where that is asked for: then it throws std::system_error where no thread can
    /// be had for that. Of the options ttl, renew and renew_limit count.
    [[nodiscard]] Result<lock_type> adopt(const Handoff& handoff, const LockOptions& how);

    /// The same with the token alone, as another Redlock client may have handed it over. Where fencing is
    /// on it gets a fencing token of its own: at most three round trips in all, blocks at most two
    /// node_timeouts.
    [[nodiscard]] Result<lock_type> adopt(const Resources& resources, const Token& token,
                                          std::chrono::milliseconds ttl);
    [[nodiscard]] Result<lock_type> adopt(const Resources& resources, const Token& token,
                                          const LockOptions& how);

    /// The current state of a resource on the nodes; takes no lock and changes nothing. Waits for every node
    /// that is connected, at most node_timeout.
    [[nodiscard]] Result<Inspection> inspect(std::string_view resource);

    /// The health of each node now, in the order of the configuration: each is asked for its time. Waits for
    /// every node that is connected, at most node_timeout. Empty when moved-from, and in a forked child. What
    /// happens between two calls is for an Options::observer. It does not ask a connected node for its role
    /// again; check() does.
    [[nodiscard]] std::vector<NodeStatus> nodes();

    /// What it was made with; the defaults when moved-from.
    [[nodiscard]] const Options& options() const noexcept;

    /// Whether the nodes are set up as the library needs them: connections, roles, eviction, durability,
    /// clocks, versions, rights, latencies. With the name of a resource the rights to its keys are checked
    /// too. Takes no lock and changes nothing: it reads, and probes rights by requests that do nothing, at
    /// keys and on a channel with random names; a right that is missing is an entry in the server's ACL LOG.
    /// About thirty requests per node, all at once; blocks at most connect_timeout and node_timeout together,
    /// and two round trips where all nodes answer. Thread-safe, beside all other calls. What is wrong is in
    /// the report, see CheckReport::is_fit(): that the Result has a value says only that the nodes were
    /// asked. It fails only with invalid_argument.
    [[nodiscard]] Result<CheckReport> check(std::string_view resource = {});

    // ---- asynchronous: these need <redlock/async.hpp>, which describes them ------------------------

    /// As try_lock(), lock() and adopt(), for coroutines: `co_await locks.async_lock("a", how)`. The names
    /// are copied. Where too many calls are under way (Options::async_calls) it fails with errc::unreachable,
    /// and where the validity was over before the coroutine went on with errc::too_slow. The destructor of a
    /// Lock from these never blocks. An adoption that is given up leaves the keys: it can be tried again.
    [[nodiscard]] Async<Result<lock_type>> async_try_lock(const Resources& resources,
                                                          std::chrono::milliseconds ttl,
                                                          AsyncOptions options = {});
    [[nodiscard]] Async<Result<lock_type>> async_lock(const Resources& resources, const LockOptions& how = {},
                                                      AsyncOptions options = {});
    [[nodiscard]] Async<Result<lock_type>> async_adopt(const Handoff& handoff, const LockOptions& how,
                                                       AsyncOptions options = {});
    [[nodiscard]] Async<Result<lock_type>> async_adopt(const Resources& resources, const Token& token,
                                                       const LockOptions& how, AsyncOptions options = {});

    // ---- driving asynchronous calls ----------------------------------------------------------------

    /// Does the I/O, and resumes the coroutines whose calls have ended, until a stop is requested or the
    /// Redlock is destroyed. Several threads may do that at once. Without any of run(), run_for(), poll(),
    /// sync_wait() and Options::io_thread no coroutine goes on, unless it has an executor and a blocking call
    /// does the I/O: what was locked ends by its ttl then, and lost() tells it in time.
    void run(const std::stop_token& stop);
    /// The same, for that long at most. Takes any duration, `forever` too.
    void run_for(detail::AnyDuration time);

    /// For an event loop: does all that can be done now, resumes the coroutines whose calls have ended, and
    /// never waits.
    void poll();
    /// poll() will not be called any more, or not for a while: what is left to do is done without it.
    void end_polling() noexcept;
    /// A file descriptor that is readable when poll() has something to do; the same always, whatever
    /// reconnects. It belongs to the Redlock: wait for it, and do nothing else with it. Blocks shortly when
    /// other threads are driving. Throws std::system_error where the process has no file descriptor left. -1:
    /// the Transport has none.
    [[nodiscard]] int native_handle();
    /// When poll() is to be called at the latest, as of the end of the last one, for a loop that waits with
    /// timers of its own; native_handle() is readable by then too. Nothing: there is no such time.
    [[nodiscard]] std::optional<std::chrono::steady_clock::time_point> next_deadline() const;

   private:
    friend class BasicMutex<Transport, Clock>;
    friend bool detail::is_driven_by<Transport, Clock>(const lock_type&, const BasicRedlock&) noexcept;

    std::shared_ptr<detail::RedlockImpl<Transport, Clock>> impl_;
};

template <class Transport>
BasicRedlock(std::unique_ptr<Transport>, const Options& = {}) -> BasicRedlock<Transport, LeaseClock>;

#ifdef REDLOCK_0_1_NAMES
// This is a class because clang++ before 19 deduces no arguments for an alias template.
template <class Transport, class Clock>
class Redlock : public BasicRedlock<Transport, Clock> {
   public:
    using BasicRedlock<Transport, Clock>::BasicRedlock;
};
Redlock(const Endpoints&, const Options& = {})->Redlock<>;
template <detail::NodesLike... More>
Redlock(const Endpoints&, const More&...) -> Redlock<>;
template <class Transport, class Clock = LeaseClock>
Redlock(std::unique_ptr<Transport>, const Options& = {}, Clock = {}) -> Redlock<Transport, Clock>;
#endif

}}  // namespace redlock

#ifdef REDLOCK_COMPILED
extern template class redlock::BasicRedlock<redlock::hiredis::Transport, redlock::LeaseClock>;
#else
#include "redlock/impl/redlock.hpp"
#endif
