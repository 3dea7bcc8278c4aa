// SPDX-License-Identifier: Apache-2.0
// What an observer is told of a Redlock, its locks and its nodes.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "redlock/result.hpp"

namespace redlock { inline namespace v0_3 {

/// What all events say. They hold no password, no user and no Token; fencing tokens are no secret.
struct Event {
    std::chrono::steady_clock::time_point at{};  ///< when it happened; it is told some milliseconds later
    const void* redlock = nullptr;               ///< tells several Redlocks of one observer apart
    std::size_t waiting = 0;                     ///< how many calls of that Redlock wait for a lock by now
    std::size_t held = 0;                        ///< how many leases it holds
};

/// Of a lock, or of a call that is to get one.
struct ResourceEvent : Event {
    std::span<const std::string> resources{};  ///< valid until the observer returns
};

/// One attempt to acquire: one round, and seldom a second for the fencing token. After a split vote, each
/// further request for the lock is an event of its own.
struct AttemptEvent : ResourceEvent {
    std::optional<errc> failure{};      ///< none: a quorum has granted
    std::vector<NodeReport> nodes{};    ///< as far as they had voted when that was decided
    std::chrono::microseconds took{0};  ///< until then
};

/// A node answered an attempt that had been decided without it.
struct LateVoteEvent : Event {
    NodeReport node{};
    bool had_timed_out = false;  ///< the attempt counted it as Vote::timeout; else it was still pending
};

/// A lock() has to wait: for others of this process, or of another.
struct WaitingEvent : ResourceEvent {};

/// The release by another process has notified a waiter, which tries at once.
struct NotifiedEvent : ResourceEvent {};

/// A call got a lock.
struct AcquiredEvent : ResourceEvent {
    enum class Way : std::uint8_t {
        granted,    ///< by the nodes
        passed_on,  ///< by another call of this process, without a message
        adopted,    ///< from whoever had handed it over
    };
    Way way = Way::granted;
    std::chrono::microseconds took{0};  ///< the whole call, with all its waiting
    std::chrono::microseconds remaining{0};
    std::uint64_t fencing_token = 0;  ///< of the first resource; 0: without fencing
};

/// A call got none.
struct NotAcquiredEvent : ResourceEvent {
    Failure failure{errc::unknown};
    std::chrono::microseconds took{0};
};

/// An extension has ended, by extend() or by the renewal.
struct ExtendedEvent : ResourceEvent {
    std::optional<errc> failure{};  ///< none: it lasts as long as was asked
    bool is_renewal = false;
    std::chrono::microseconds took{0};
    std::chrono::microseconds remaining{0};
};

/// Renewals have failed for so long that less than a third of the validity is left. Told once until one
/// succeeds.
struct RenewalLateEvent : ResourceEvent {
    std::chrono::microseconds remaining{0};
};

/// A lock was lost while its holder still had it. An expiry is reported when the validity ends.
struct LostEvent : ResourceEvent {
    enum class Reason : std::uint8_t {
        expired,      ///< its validity is over: it was not extended in time
        revoked,      ///< a quorum of the nodes says that it is not ours any more
        renew_limit,  ///< it was renewed up to LockOptions::renew_limit
    };
    Reason reason = Reason::expired;
    std::chrono::microseconds held_for{0};
};

/// A holder has given its lock up in time.
struct ReleasedEvent : ResourceEvent {
    enum class Way : std::uint8_t {
        unlocked,
        passed_on,   ///< to a waiting call of this process
        handed_over  ///< by detach()
    };
    Way way = Way::unlocked;
    std::optional<errc> failure{};  ///< of the unlock; errc::unknown: its keys may last until the ttl ends
    std::chrono::microseconds held_for{0};
    std::chrono::microseconds remaining{0};  ///< of the validity when that began
};

/// Of one node.
struct NodeEvent : Event {
    std::size_t node = 0;    ///< its index in the configuration
    std::string endpoint{};  ///< its URI, without user and password
    std::string detail{};    ///< why; empty where there is nothing to say
};

/// A node may have forgotten locks, and does not vote in acquires for a while.
struct QuarantinedEvent : NodeEvent {
    std::chrono::milliseconds remaining{0};  ///< 0: not known, since the node does not say when it started
};

/// The wall clock of a node has jumped.
struct ClockJumpedEvent : NodeEvent {
    std::chrono::microseconds by{0};  ///< below 0: it was set back
};

/// The observer was too slow for all events: these were left out.
struct MissedEvent : Event {
    std::size_t count = 0;
};

/// The present state of a Redlock, for gauges. It is correct even if other events were missed.
struct StatusEvent : Event {
    /// What the Redlock last learned about a node. It sends no requests for this.
    struct Node {
        std::string endpoint{};  ///< its URI, without user and password
        bool is_up = false;      ///< as reported by on_node_up() and on_node_down()
        /// The node is in quarantine if this is later than `at`. It is max() if the end is unknown.
        std::chrono::steady_clock::time_point quarantined_until{};
        /// The node's wall clock minus the local one. Empty until the node gives its time, and reset when it
        /// goes down.
        std::optional<std::chrono::microseconds> clock_offset{};
        std::chrono::steady_clock::time_point clock_read_at{};  ///< when the offset was measured
    };
    std::vector<Node> nodes{};                     ///< omits nodes whose first connect is still in progress
    std::chrono::microseconds oldest_lock_age{0};  ///< 0 if no lock is held
};

/// Base of what watches one Redlock or several: see Options::observer. Each function is for one kind of event
/// and does nothing unless it is overridden.
///
/// They are called one after another, in the order of the events, on a thread that the Redlock has for this
/// alone, with none of its mutexes held: they may take their time, and call whatever they like, the same
/// Redlock too. Where 10,000 events wait to be told, more are left out, and on_missed() says how many. What
/// they throw is ignored. An observer of several Redlocks is called by a thread of each.
///
/// At its end a Redlock waits until all is told, for at most one more node_timeout, but where the observer
/// itself ends it. One that takes longer goes on after that, so it must own what it uses.
class Observer {
   public:
    Observer() = default;
    Observer(const Observer&) = delete;
    Observer& operator=(const Observer&) = delete;
    virtual ~Observer() = default;

    /// Each is told of what its event describes.
    virtual void on_attempt(const AttemptEvent& /*event*/) {}
    virtual void on_late_vote(const LateVoteEvent& /*event*/) {}
    virtual void on_waiting(const WaitingEvent& /*event*/) {}
    virtual void on_notified(const NotifiedEvent& /*event*/) {}
    virtual void on_acquired(const AcquiredEvent& /*event*/) {}
    virtual void on_not_acquired(const NotAcquiredEvent& /*event*/) {}
    virtual void on_extended(const ExtendedEvent& /*event*/) {}
    virtual void on_renewal_late(const RenewalLateEvent& /*event*/) {}
    virtual void on_lost(const LostEvent& /*event*/) {}
    virtual void on_released(const ReleasedEvent& /*event*/) {}

    /// A connection to a node is logged in, or a node that hung or refused votes again.
    virtual void on_node_up(const NodeEvent& /*event*/) {}
    /// The node has no connection (repeated if the reason changes), or it refused an attempt or an extension,
    /// or left one unanswered for node_timeout.
    virtual void on_node_down(const NodeEvent& /*event*/) {}
    virtual void on_node_quarantined(const QuarantinedEvent& /*event*/) {}
    virtual void on_clock_jumped(const ClockJumpedEvent& /*event*/) {}

    /// The observer has been too slow.
    virtual void on_missed(const MissedEvent& /*event*/) {}
    /// The last event of a Redlock: it and its locks are gone.
    virtual void on_closed(const Event& /*event*/) {}

    /// Return true to receive on_status(). The constructor of a Redlock calls this once.
    [[nodiscard]] virtual bool wants_status() const noexcept { return false; }
    /// Called once a second from the first event on, even if nothing happens, and after on_missed().
    virtual void on_status(const StatusEvent& /*event*/) {}
};

}}  // namespace redlock
