// SPDX-License-Identifier: Apache-2.0
// The events that a Redlock reports about itself, its locks and its nodes.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// The base of all events. None contains a password, user name or Token; fencing tokens are not secret.
/// In texts, control characters and invalid UTF-8 are escaped as \\xNN. `resources` and `path` have raw
/// bytes.
struct Event {
    std::chrono::steady_clock::time_point at{};  ///< when it happened; delivery takes a few milliseconds
    const void* redlock = nullptr;               ///< identifies the Redlock, if several share an observer
    std::size_t waiting = 0;                     ///< number of its calls now waiting for a lock
    std::size_t held = 0;                        ///< number of leases that it holds
};

/// An event about a lock, or about a call that tries to acquire one.
struct ResourceEvent : Event {
    std::span<const std::string> resources{};  ///< valid until the observer returns
    bool is_shared = false;                    ///< the call or the lock only reads
};

/// An attempt to acquire a lock finished: one request to all nodes, or rarely two if they disagree on the
/// fencing token. After a split vote, each further request for the lock is a separate event.
struct AttemptEvent : ResourceEvent {
    std::optional<errc> failure{};      ///< empty if a quorum granted the lock
    std::vector<NodeReport> nodes{};    ///< the votes at the time of the verdict
    std::chrono::microseconds took{0};  ///< time until the verdict
};

/// A node answered an attempt that had been decided without it.
struct LateVoteEvent : Event {
    NodeReport node{};
    bool had_timed_out = false;  ///< true if it was counted as Vote::timeout, false if still pending
};

/// A lock() has to wait, either for a holder in any process or to let another process's waiter go first.
struct WaitingEvent : ResourceEvent {};

/// A waiter was notified of another process's release, and retries at once.
struct NotifiedEvent : ResourceEvent {};

/// A call acquired a lock.
struct AcquiredEvent : ResourceEvent {
    enum class Way : std::uint8_t {
        granted,    ///< by the nodes
        passed_on,  ///< by another call in this process, without contacting the nodes
        adopted,    ///< from the client that handed it over
        joined,     ///< beside another reader in this process, without contacting the nodes
    };
    Way way = Way::granted;
    std::chrono::microseconds took{0};  ///< duration of the whole call, including waiting
    std::chrono::microseconds remaining{0};
    std::uint64_t fencing_token = 0;  ///< of the first resource; 0 if fencing is off
};

/// Returns the enumerator's name.
[[nodiscard]] constexpr std::string_view to_string(AcquiredEvent::Way way) noexcept {
    switch (way) {
        case AcquiredEvent::Way::granted: return "granted";
        case AcquiredEvent::Way::passed_on: return "passed_on";
        case AcquiredEvent::Way::adopted: return "adopted";
        case AcquiredEvent::Way::joined: return "joined";
    }
    return "unspecified";
}

/// A call failed to acquire the lock.
struct NotAcquiredEvent : ResourceEvent {
    Failure failure{errc::unknown};
    std::chrono::microseconds took{0};
};

/// An extension finished, from extend() or from renewal. A renewal also fails each time that it has waited
/// for the nodes in vain, and may then still succeed.
struct ExtendedEvent : ResourceEvent {
    std::optional<errc> failure{};  ///< empty on success
    bool is_renewal = false;
    std::chrono::microseconds took{0};
    std::chrono::microseconds remaining{0};
    std::vector<NodeReport> nodes{};  ///< the votes, if it failed
};

/// Lock::share() has made a writer a reader.
struct SharedEvent : ResourceEvent {
    std::chrono::microseconds took{0};
    std::uint64_t fencing_token = 0;  ///< the first resource's new one; 0 if fencing is off
};

/// A renewal has failed or waited for so long that less than a third of the validity is left. Not repeated
/// until a renewal has succeeded.
struct RenewalLateEvent : ResourceEvent {
    std::chrono::microseconds remaining{0};
};

/// A lock was lost while its holder still had it. An expiry is reported when the validity ends.
struct LostEvent : ResourceEvent {
    enum class Reason : std::uint8_t {
        expired,      ///< it was not extended in time
        revoked,      ///< a quorum of nodes no longer has it
        renew_limit,  ///< it was renewed up to LockOptions::renew_limit
        unconfirmed,  ///< no quorum has confirmed it for Options::restart_quarantine
    };
    Reason reason = Reason::expired;
    std::chrono::microseconds held_for{0};
    /// The votes on the last extension, renewal or share(), if that failed.
    std::vector<NodeReport> nodes{};
};

/// Returns the enumerator's name.
[[nodiscard]] constexpr std::string_view to_string(LostEvent::Reason reason) noexcept {
    switch (reason) {
        case LostEvent::Reason::expired: return "expired";
        case LostEvent::Reason::revoked: return "revoked";
        case LostEvent::Reason::renew_limit: return "renew_limit";
        case LostEvent::Reason::unconfirmed: return "unconfirmed";
    }
    return "unspecified";
}

/// Nodes had forgotten a held lock. It is back on a quorum, and their quarantine has kept rivals out.
struct ReclaimedEvent : ResourceEvent {
    std::chrono::microseconds took{0};
};

/// A holder gave up its lock before it expired.
struct ReleasedEvent : ResourceEvent {
    enum class Way : std::uint8_t {
        unlocked,
        passed_on,   ///< to a waiting call of this process
        handed_over  ///< by detach()
    };
    Way way = Way::unlocked;
    std::optional<errc> failure{};  ///< errc::unknown: the keys may remain until they expire
    std::chrono::microseconds held_for{0};
    std::chrono::microseconds remaining{0};  ///< validity left when the release began
    std::vector<NodeReport> nodes{};         ///< the votes, if it failed
};

/// A lock could not be listed in the will, the local file from which locks are released after a crash (see
/// Options::will). If the process dies, that lock lasts until its ttl ends. Each Redlock reports each reason
/// only once.
struct NotCoveredEvent : ResourceEvent {
    enum class Reason : std::uint8_t {
        name_too_long,  ///< a resource has a name of more than 360 bytes
        will_is_full,   ///< see WillOptions::capacity
    };
    Reason reason = Reason::will_is_full;
};

/// Something has happened to the file of a will.
struct WillEvent : Event {
    enum class Kind : std::uint8_t {
        missing,     ///< the file cannot be created, so no lock is covered; the Redlock retries each second
        restored,    ///< this Redlock has a new file with all its locks, because the old one was gone
        other_boot,  ///< execute_wills() has removed a will with another boot ID, and freed nothing
        other_user,  ///< execute_wills() has skipped a will that it may not read
    };
    Kind kind = Kind::missing;
    std::string path;    ///< the directory, or the file that execute_wills() has found
    std::string detail;  ///< why the file is missing
};

/// Never sent, because the patience is constant. An observer may still override on_patience_grown().
struct PatienceGrownEvent : Event {
    std::chrono::milliseconds answered_after{0};
    std::chrono::milliseconds patience{0};
};

/// An event about one node.
struct NodeEvent : Event {
    std::size_t node = 0;    ///< its index in the configuration
    std::string endpoint{};  ///< its URI, without user and password
    std::string detail{};    ///< the reason, if there is one
};

/// A node may have forgotten locks, and does not vote on acquisitions for a while.
struct QuarantinedEvent : NodeEvent {
    std::chrono::milliseconds remaining{0};  ///< 0 if the node refuses what the quarantine needs
};

/// The wall clock of a node has jumped.
struct ClockJumpedEvent : NodeEvent {
    std::chrono::microseconds by{0};  ///< negative if the clock was set back
};

/// A client that uses a different list of nodes takes locks on this node; see docs/operate/changes.md.
struct OtherListEvent : NodeEvent {
    std::string client{};             ///< its Options::client_name, and its owner after an '@'
    std::size_t node_count = 0;       ///< the length of its list
    bool allows_two_holders = false;  ///< enough servers are up for each list to have its own quorum
};

/// A node's settings let it lose a lock, which it may then grant to a second client. `detail` says what to
/// set.
struct UnsafeNodeEvent : NodeEvent {
    bool may_evict = false;   ///< it evicts keys when its memory is full
    bool may_forget = false;  ///< it may lack a complete append-only file
};

/// A node's fault has begun, changed or ended. It ignores a node that is only slow,
/// and a lost connection that the next connect replaces. If both states are `healthy`, the client has logged
/// in to a server for the first time.
struct NodeHealthEvent : NodeEvent {
    enum class State : std::uint8_t {
        healthy,
        down,         ///< the client cannot connect
        hung,         ///< it has been silent for Options::quorum_timeout, or for 1 s if that is unset
        refusing,     ///< it answers the login, or requests for locks, with an error
        quarantined,  ///< it does not vote on acquisitions
    };
    State state = State::healthy;
    State before = State::healthy;
    std::string remedy{};  ///< what helps, unless `detail` says so
};

/// The program has made a mistake that no call can return.
struct MisuseEvent : Event {
    enum class Kind : std::uint8_t {
        ttl_above_quarantine,  ///< a lock with such a ttl needs over a third of the quarantine to stop
        waits_for_itself,      ///< a thread waits on a Mutex for a name that it holds through a Mutex
        unlocks_without_lock,  ///< a thread unlocked a Mutex or SharedMutex that it did not hold in that mode
    };
    Kind kind = Kind::ttl_above_quarantine;
    std::string detail{};  ///< the mistake, its consequence and the remedy
};

/// The observer fell behind, and `count` events were dropped.
struct MissedEvent : Event {
    std::size_t count = 0;
};

/// The present state of a Redlock, for gauges. It is correct even if other events were missed.
struct StatusEvent : Event {
    /// What the Redlock last learned about a node. It sends no requests for this.
    struct Node {
        std::string endpoint{};  ///< its URI, without user and password
        bool is_up = false;      ///< it has logged in, and neither hangs nor refuses requests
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

/// This machine's wall clock differs from that of a quorum by more than half of Options::fence_ttl, so
/// fencing tokens may go backwards after a counter expires.
struct ClockOffsetEvent : Event {
    std::chrono::microseconds offset{0};  ///< the nodes' clock minus ours; slow replies understate it
    std::string detail{};                 ///< the cause, the consequence and the remedy
};

/// The base class for Options::observer. Override the functions for the events that you want.
///
/// Each Redlock delivers its events in order, one at a time, on a dedicated thread with no mutex held. The
/// functions may block and may call anything, including that Redlock; their exceptions are ignored. If 10,000
/// events are queued, further ones are dropped and on_missed() says how many. An observer shared by several
/// Redlocks is called concurrently by the thread of each.
///
/// A Redlock's destructor waits up to one extra node_timeout for the remaining events, unless the observer
/// itself is destroying it. A slower observer keeps running afterwards, so it must own everything it uses.
class Observer {
   public:
    Observer() = default;
    Observer(const Observer&) = delete;
    Observer& operator=(const Observer&) = delete;
    virtual ~Observer() = default;

    /// Each function receives one kind of event.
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

    /// These two report StatusEvent::Node::is_up. The next release removes them.
    virtual void on_node_up(const NodeEvent& /*event*/) {}
    virtual void on_node_down(const NodeEvent& /*event*/) {}
    virtual void on_node_quarantined(const QuarantinedEvent& /*event*/) {}
    virtual void on_clock_jumped(const ClockJumpedEvent& /*event*/) {}

    /// The observer fell behind, and events were dropped.
    virtual void on_missed(const MissedEvent& /*event*/) {}
    /// The last event of a Redlock: it and its locks are gone.
    virtual void on_closed(const Event& /*event*/) {}

    /// Return true to receive on_status(). The constructor of a Redlock calls this once.
    [[nodiscard]] virtual bool wants_status() const noexcept { return false; }
    /// Called once a second from the first event on, even if nothing happens, and after on_missed().
    virtual void on_status(const StatusEvent& /*event*/) {}

    /// Return false to spare each lock the events that a log has at Level::debug. You may still get some.
    /// Event::held and StatusEvent::oldest_lock_age may be 0. The constructor of a Redlock calls this once.
    [[nodiscard]] virtual bool wants_routine() const noexcept { return true; }

    /// Called on the caller's thread at the start of each call that acquires or adopts a lock, so it can read
    /// thread-local state such as a trace context. Calls may overlap. If it returns an observer, that one
    /// also receives every ResourceEvent of this call and of its lock, right after this observer. It is
    /// destroyed later on any thread, so its destructor must neither block nor call the Redlock.
    [[nodiscard]] virtual std::shared_ptr<Observer> observer_for_call() { return nullptr; }

    /// Another client uses a different list of nodes. Repeated once a minute while both clients take locks,
    /// and at once if two holders become possible.
    virtual void on_other_list(const OtherListEvent& /*event*/) {}

    /// A writer has become a reader.
    virtual void on_shared(const SharedEvent& /*event*/) {}

    /// The will does not cover a lock.
    virtual void on_not_covered(const NotCoveredEvent& /*event*/) {}

    /// Calls now wait longer for a quorum. Not repeated while they do.
    virtual void on_patience_grown(const PatienceGrownEvent& /*event*/) {}

    /// The file of a will is missing or was restored, or execute_wills() did not execute a will.
    virtual void on_will(const WillEvent& /*event*/) {}

    /// The quarantine is off, and a node may evict or forget locks. This is detected at login, and reported
    /// once for each node and risk. Redlock::check() tests for more risks.
    virtual void on_node_unsafe(const UnsafeNodeEvent& /*event*/) {}

    /// This machine's wall clock is too far off. Called at most once an hour, and only if Options::fencing
    /// and Options::ask_nodes are on.
    virtual void on_clock_offset(const ClockOffsetEvent& /*event*/) {}

    /// A node needs an operator, or has recovered.
    virtual void on_node_health(const NodeHealthEvent& /*event*/) {}

    /// The program needs a fix. A Redlock reports a stop time that is too long only once.
    virtual void on_misuse(const MisuseEvent& /*event*/) {}

    /// A lock that nodes had forgotten is back.
    virtual void on_reclaimed(const ReclaimedEvent& /*event*/) {}
};

}}  // namespace redlock
