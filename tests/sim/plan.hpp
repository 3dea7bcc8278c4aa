// SPDX-License-Identifier: Apache-2.0
// The plan of one schedule, drawn from one seed: the world, its clocks, and every fault.
//
// The plan is fixed before the run starts, so the shrinker can remove parts and run it again.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/failover_margin.hpp"
#include "redlock/detail/protocol/quorum.hpp"
#include "redlock/observer.hpp"
#include "redlock/options.hpp"
#include "sim/clock.hpp"
#include "sim/random.hpp"
#include "sim/schedule.hpp"

namespace redlock::sim {

using std::chrono::milliseconds;

class Hooks;

struct Fault {
    enum class Kind : std::uint8_t {
        partition,       ///< a set of links delivers nothing for a while
        slow,            ///< a set of links is slow for a while
        reset,           ///< both ends of a connection close; data in flight is lost
        half_reset,      ///< the client's end closes; what it sent still arrives, late
        crash_keep,      ///< a node is down for a while and keeps its data
        crash_lose,      ///< a node restarts empty; if `amount` is 1, an old empty server replaces it
        crash_undo,      ///< a node restarts without its last writes
        hang,            ///< a node is paused for a while
        refuse,          ///< a node answers with temporary errors for a while
        flush_scripts,   ///< a node forgets its scripts
        clock_forward,   ///< a node's wall clock is set forward
        clock_back,      ///< a node's wall clock is set back
        client_clock,    ///< a client's wall clock is set, in either direction
        pause,           ///< a client is paused for a while
        pause_mid_send,  ///< a client is paused between its next sends to two nodes
        client_crash,    ///< a client dies without warning
        duplicate,       ///< a proxy delivers the next request twice
        notice_lost,     ///< published messages get lost on a set of links for a while
        notice_late,     ///< notices arrive late, or twice with the second copy late
        unsubscribe,     ///< a subscriber's connection closes; the node may not notice
        forbid,          ///< a node forbids the channels or the queues for a while
        demote,          ///< a node is a replica for a while
        evict,      ///< a node evicts the keys that the bits of `links` pick; if `amount` is 1, also those
                    ///< without a ttl
        snapshot,   ///< a node saves its data for the next roll_back
        roll_back,  ///< a node goes back to its last snapshot; `amount` is a RollBack
        // The next kinds occur only at Depth::streams.
        dead,       ///< a connection acknowledges everything but delivers nothing
        hang_up,    ///< a node closes connections for a while: before, during or after the login
        crowded,    ///< a node is at its client limit for a while
        password,   ///< a node has a different password for a while
        failover,   ///< another server answers at a node's addresses, perhaps without the last writes
        unknown,    ///< a node's name cannot be looked up for a while
        moved,      ///< a node's addresses lead to another node's server for a while; see move_member()
        resync,     ///< a node is a replica for a while, and a full sync replaces its data
        migration,  ///< a cluster moves the slot to another master
        loss,       ///< a set of links loses `amount` percent of its packets for a while
        forget,  ///< a middlebox forgets the connections on a set of links; if `amount` is 1, it resets them
        throttle,  ///< for a while, a client pauses again and again for `amount` microseconds
        renamed,   ///< a node's name moves to an empty spare, and the former server goes on
        // Only schedules in which locks must be kept have the remaining kinds.
        slow_disk,   ///< for a while, each fsync of a node takes `amount` microseconds; see Disk
        low_rate,    ///< for a while, a node needs `amount` microseconds for each request; see WorkQueue
        stale_keys,  ///< a node has a dead holder's keys in place of its locks, and they last a while
        detour,      ///< from now on, a node is `amount` microseconds farther away
    };
    static constexpr std::size_t kind_count = 42;
    /// How a snapshot comes back. In a full sync, the process is a replica for a while, and keeps its
    /// connections.
    enum class RollBack : std::uint8_t { restart, failover, full_sync };
    /// These kinds occur only at Depth::messages, because TCP neither repeats nor drops data, and
    /// large schedules have no other depth.
    [[nodiscard]] static constexpr bool is_of_messages(Kind kind) noexcept {
        return kind == Kind::duplicate || kind == Kind::notice_lost || kind == Kind::notice_late ||
               kind == Kind::low_rate || kind == Kind::stale_keys || kind == Kind::detour;
    }
    [[nodiscard]] static constexpr bool is_of_streams(Kind kind) noexcept {
        return kind >= Kind::dead && !is_of_keeping(kind);
    }
    [[nodiscard]] static constexpr bool is_of_keeping(Kind kind) noexcept { return kind >= Kind::slow_disk; }

    Kind kind{};
    Instant at{0};
    Instant lasts{0};
    std::uint32_t client = 0;
    std::uint32_t node = 0;
    std::uint64_t links = 0;  ///< one bit per client and node
    std::int64_t amount = 0;  ///< writes to undo, microseconds to move a clock, or the fault's variant

    [[nodiscard]] bool is_restart() const noexcept {
        return kind == Kind::crash_keep || kind == Kind::crash_lose;
    }

    [[nodiscard]] bool loses_data() const noexcept {
        return kind == Kind::crash_lose || kind == Kind::crash_undo || kind == Kind::failover ||
               kind == Kind::resync || kind == Kind::migration || kind == Kind::evict ||
               kind == Kind::roll_back || kind == Kind::renamed;
    }

    /// Returns true if the node's mark may not survive it.
    [[nodiscard]] bool may_begin_pause() const noexcept {
        return loses_data() || kind == Kind::crash_keep || kind == Kind::demote || kind == Kind::moved;
    }

    [[nodiscard]] bool is_full_sync() const noexcept {
        return kind == Kind::roll_back && static_cast<RollBack>(amount) == RollBack::full_sync;
    }

    /// The variant of `refuse` in which the node is full, and refuses only what needs memory.
    static constexpr std::int64_t out_of_memory = 4;
    [[nodiscard]] bool is_full_node() const noexcept {
        return kind == Kind::refuse && amount == out_of_memory;
    }
    [[nodiscard]] bool closes_node() const noexcept { return is_full_node() || kind == Kind::stale_keys; }

    /// A variant of crash_lose that ends no connection, like FLUSHALL or a restart behind a proxy.
    [[nodiscard]] bool is_flush() const noexcept { return kind == Kind::crash_lose && amount == -1; }
    void flush_in_place() noexcept {
        amount = -1;
        lasts = {};
    }
};

[[nodiscard]] constexpr std::string_view to_string(Fault::Kind kind) noexcept {
    constexpr std::array<std::string_view, Fault::kind_count> names{"partition",
                                                                    "slow",
                                                                    "reset",
                                                                    "half reset",
                                                                    "crash, memory kept",
                                                                    "crash, memory lost",
                                                                    "crash, last writes lost",
                                                                    "hang",
                                                                    "refuse",
                                                                    "scripts flushed",
                                                                    "node clock forward",
                                                                    "node clock back",
                                                                    "client clock set",
                                                                    "client pause",
                                                                    "client pause between sends",
                                                                    "client crash",
                                                                    "duplicate delivery",
                                                                    "calls lost",
                                                                    "calls late or twice",
                                                                    "subscription lost",
                                                                    "NOPERM for calls",
                                                                    "replica for a while",
                                                                    "eviction",
                                                                    "snapshot",
                                                                    "back to a snapshot",
                                                                    "connection dead",
                                                                    "hang-ups",
                                                                    "too many clients",
                                                                    "password changed",
                                                                    "failover",
                                                                    "name unknown",
                                                                    "another node's server",
                                                                    "full sync",
                                                                    "slot moves",
                                                                    "packets lost",
                                                                    "connections forgotten",
                                                                    "client throttled",
                                                                    "name moves",
                                                                    "slow disk",
                                                                    "low rate",
                                                                    "a dead holder's keys",
                                                                    "detour"};
    return names[static_cast<std::size_t>(kind)];
}

/// How nodes are reached, what their servers permit, and how bytes travel. Used only at Depth::streams.
struct Wiring {
    enum class Way : std::uint8_t { unix_socket, numeric, name, cluster };
    /// A node's name may also resolve to addresses that are not the node's own. This says what answers there.
    enum class Decoy : std::uint8_t {
        refuses,
        is_silent,
        is_replica,
        wants_other_password,
        runs_no_scripts,
        is_stranger,       ///< an unrelated server that grants everything
        is_other_cluster,  ///< the same, as a member of another cluster
    };
    /// How a URI names a cluster: by three IP addresses, by three names, or by one name for all members.
    enum class Seeds : std::uint8_t { addresses, names, endpoint };
    /// cluster-preferred-endpoint-type; `untold` if the user may not ask.
    enum class Prefers : std::uint8_t { ip, hostname, unknown_endpoint, untold };
    /// What the Redis user may not run, or what the server does not implement.
    enum class Denied : std::uint8_t {
        nothing,
        client,
        client_unknown,
        script_load,
        script_unknown,
        evalsha,
        scripts,  ///< the node never votes
        select,   ///< the node never votes, if a database must be selected
    };
    static constexpr std::size_t decoys_max = 2;

    struct Node {
        Way way = Way::numeric;
        std::vector<Decoy> decoys{};
        bool has_decoys_first = false;    ///< the lookup returns the decoys first
        bool has_many_addresses = false;  ///< each lookup returns another address of its server
        Denied denied = Denied::nothing;
        bool expires_early = false;  ///< keys expire in their last millisecond, not after it
        Seeds seeds = Seeds::addresses;
        Prefers prefers = Prefers::ip;
        bool announces_names = false;
    };
    /// Returns true if a subscription may end up on a replica, which happens if the client may not ask for
    /// its role. A real replica would forward what the node's server publishes.
    [[nodiscard]] bool has_replica_beside() const noexcept {
        return std::any_of(nodes.begin(), nodes.end(), [](const Node& node) {
            return std::find(node.decoys.begin(), node.decoys.end(), Decoy::is_replica) != node.decoys.end();
        });
    }
    [[nodiscard]] bool has_cluster() const noexcept {
        return std::ranges::contains(nodes, Way::cluster, &Node::way);
    }
    void give_many_addresses() {
        for (Node& node : nodes) node = {.way = Way::name, .has_many_addresses = true};
    }
    /// Returns true if the node can never vote.
    [[nodiscard]] bool is_useless(std::size_t node) const noexcept {
        return node < nodes.size() && nodes[node].denied >= Denied::scripts;
    }
    std::vector<Node> nodes{};
    std::string user{};
    std::string password{};
    std::uint32_t db = 0;
    std::size_t socket_room = 65536;  ///< bytes that a socket buffers until the peer reads
    std::size_t piece_max = 65536;    ///< the most bytes that arrive together
    bool has_zombies = false;         ///< a replaced master of a cluster goes on for a while
    bool rests_when_idle = false;     ///< a client stops reading once all its calls have finished
};

/// A node's conditional delete (R41).
struct NativeDelete {
    detail::ConditionalDelete command = detail::ConditionalDelete::none;  ///< what its version promises
    Instant refused_from = Instant::max();
    bool is_unknown = false;  ///< a proxy refuses it, not an ACL
};

struct Plan {
    static constexpr Instant warm_up_at = std::chrono::seconds{1};
    static constexpr std::uint32_t nodes_max = 7;
    static constexpr std::uint32_t clients_max = 7;
    static constexpr std::uint32_t working_clients_max = 4;  ///< only a race has more
    /// After a restart, holders get this long and time_to_confirm() until the next fault.
    static constexpr milliseconds restart_pause{2000};
    static constexpr milliseconds hoard_ttl = std::chrono::minutes{5};

    /// A time in which nodes are faulty: all if locks must be granted, and mostly a minority if they must be
    /// kept.
    struct Outage {
        enum class Kind : std::uint8_t {
            usual,
            slow_disks,   ///< of a majority; renewals get through, but calls do not
            low_rate,     ///< of all nodes
            closed_node,  ///< one node is full or blocked throughout, and so takes no keys
        };
        Instant start;
        Instant end;
        Instant repaired_by{0};  ///< if locks must be kept, every node has every key again by then
        Kind kind = Kind::usual;
    };
    /// A call that arrives at its time, whatever became of the earlier ones.
    struct Call {
        std::uint32_t client = 0;
        Instant at{0};
        milliseconds wait{0};
        Instant hold{0};
        bool reads = false;
        std::uint32_t permits = 0;
    };
    /// What a busy caller locks beside the resource: nothing, a new name each time, or any of a few lists.
    enum class Lists : std::uint8_t { none, fresh, mixed };
    /// A caller that repeats its call. It holds for at least half of `call.hold`.
    struct Loop {
        Call call;
        Instant period{0};            ///< between two calls; if zero, each follows the end of the last
        Instant rest{0};              ///< after a release, if there is no period
        bool awaits_unlock = true;    ///< otherwise it releases in the background, like a destructor
        bool has_other_name = false;  ///< it takes another lock between two calls
        Lists lists = Lists::none;

        [[nodiscard]] bool is_open() const noexcept { return period.count() > 0; }
    };
    /// An extension that shortens the lock of client 0.
    struct Shortening {
        /// The rival's attempt comes this long before `raises_at`.
        static constexpr milliseconds rivals_lead{50};

        Instant at{0};
        milliseconds ttl{0};
        std::optional<Instant> raises_at{};  ///< if set, an earlier extension then leads to a raise
    };
    /// What client 0 does if its call is not served soon.
    enum class Visitor : std::uint8_t { waits, gives_up, freezes };
    /// What the workers ask for if locks must be kept.
    enum class Kept : std::uint8_t { writers, readers, permits, pairs };

    Family family = Family::plain;
    std::uint64_t seed = 0;  ///< see Schedule::entropy()
    Broken broken = Broken::none;
    Options options{.owner = "", .observer = nullptr};  ///< see options_of()
    std::uint32_t node_count = 5;
    std::uint32_t client_count = 3;
    std::array<std::uint32_t, clients_max> worker_count{};
    std::uint32_t operation_count = 2;  ///< per worker
    milliseconds ttl{0};                ///< the typical ttl
    milliseconds ttl_max{0};            ///< the longest ttl that is requested
    std::array<std::int64_t, nodes_max> node_ppm{};
    std::array<std::int64_t, clients_max> client_ppm{};
    std::array<std::int64_t, clients_max> slew_ppm{};  ///< applies to one reading of a client's clock
    bool is_slewed_first = false;                      ///< that is the first reading, as in LeaseClock
    std::array<std::int64_t, clients_max> wall_skew_us{};
    std::chrono::nanoseconds delay{0};  ///< the typical one-way delay
    unsigned tail_percent = 0;          ///< the share of messages that take much longer
    std::chrono::nanoseconds tail_max{0};
    std::array<bool, clients_max> calls_nobody{};  ///< acts like a client that ignores the queues
    std::array<Instant, clients_max> starts_at{};  ///< lets a client start late
    bool loads_scripts = false;                    ///< load scripts on connect, not on demand
    bool hands_over = false;                       ///< locks are detached and adopted, some twice
    bool awaits = false;                           ///< most calls are asynchronous
    /// A client holds more locks than the backlog allows requests.
    bool hoards = false;
    bool is_hot = false;             ///< a client's workers pass one lock on to each other
    bool reads_in_groups = false;    ///< several readers of a client renew one token
    bool decides = false;            ///< RetryPolicy::decide chooses the delays, and may be slow
    bool holds_to_the_end = false;   ///< every lease lasts ttl_max and is held until it expires
    bool hides_run_ids = false;      ///< so connections cannot kill their predecessors; see forbids_info()
    bool has_old_marks = true;       ///< earlier clients have marked the nodes (R43)
    bool may_evict = false;          ///< the nodes have an eviction policy
    bool ends_with_race = false;     ///< a race follows, in a separate world
    std::optional<Instant> race_at;  ///< if set, all clients race by making one attempt at this time
    std::uint32_t race_permits = 0;  ///< the race is for this many permits, not for a lock
    std::uint32_t race_readers = 0;  ///< this many of its clients only read
    std::array<Instant, std::size_t{clients_max} * nodes_max> distances{};  ///< per link; added to `delay`
    std::array<NativeDelete, nodes_max> native_deletes{};
    std::uint32_t flock_size = 0;                   ///< so many calls of a client come at once
    std::array<bool, nodes_max> refuses_bundles{};  ///< like a proxy that has shards behind it
    std::vector<Call> calls;                        ///< if there are any, free locks must be granted
    std::vector<Outage> outages;           ///< if there are any, but no calls, renewed locks must be kept
    std::vector<Loop> loops;               ///< if there are any, they must not starve the only call
    std::optional<Shortening> shortening;  ///< if set, it reaches the nodes late
    Visitor visitor = Visitor::waits;
    /// Calls of client 0 for a pool of one. The first holds permit 0 during the visit, and the second waits.
    std::uint32_t small_pool_calls = 0;
    Kept kept = Kept::writers;
    Instant poll_pause{0};           ///< the longest pause of a rival between two calls
    Instant holds_until{0};          ///< when the holders of kept locks let go
    std::uint32_t crowd = 0;         ///< this many more rivals poll without a rest after the first outage
    std::uint32_t lock_count = 1;    ///< in a large world
    std::uint32_t lock_width = 1;    ///< the resources of each
    Instant service_time{0};         ///< how long a node works on each resource of a request
    Instant taken_over{0};           ///< the locks are taken evenly over this time; if 0, at once
    std::uint32_t locks_served = 0;  ///< how many must be kept while the nodes' rate is low
    bool renews = false;             ///< for a Survivor, like the next
    bool exits = false;              ///< it leaves the release to the destructors
    bool has_log = false;            ///< the clients have an observer and an owner, as by default
    /// Only the properties for which is_of_safety() is true count, and `running`. See tests/boundary.
    bool checks_safety_alone = false;

    Depth depth = Depth::messages;
    Wiring wiring;
    std::vector<Fault> faults;
    Hooks* hooks = nullptr;  ///< set by a scenario to replace random choices

    [[nodiscard]] bool has(Fault::Kind kind) const {
        return std::any_of(faults.begin(), faults.end(), [=](const Fault& f) { return f.kind == kind; });
    }
    [[nodiscard]] bool has_moving_members() const noexcept { return family == Family::moving; }
    [[nodiscard]] milliseconds quarantine() const noexcept { return detail::quarantine_of(options); }
    [[nodiscard]] bool has_quarantine() const noexcept { return detail::has_quarantine(options); }
    /// With a quarantine, a node that refuses INFO never votes. So there it only leaves out the run ID.
    [[nodiscard]] bool forbids_info() const noexcept { return hides_run_ids && !has_quarantine(); }
    /// Returns how long one pause may last on any clock, or 0 if there can be none.
    [[nodiscard]] milliseconds longest_pause() const {
        if (!has_quarantine() || (has_old_marks && std::ranges::none_of(faults, &Fault::may_begin_pause)))
            return {};
        // A pause ends by the slower of a client's two clock readings, and a wait by the faster.
        return (quarantine() + (wiring.has_cluster() ? detail::least_failover_margin : milliseconds{0})) * 9 /
               8;
    }
    /// Stale data that returns with the same mark is unsafe. So is a loss without a quarantine. A restart
    /// resets the count of evictions, so it hides one on a server without a run ID.
    [[nodiscard]] bool is_safe_from(const Fault& fault) const noexcept {
        if (hides_run_ids && fault.kind == Fault::Kind::evict && has(Fault::Kind::crash_keep)) return false;
        if (hides_run_ids && fault.kind == Fault::Kind::crash_keep && has(Fault::Kind::evict)) return false;
        const bool keeps_mark = fault.kind != Fault::Kind::crash_lose && fault.kind != Fault::Kind::evict;
        return !fault.loses_data() || (has_quarantine() && !(hides_run_ids && keeps_mark));
    }
    /// Returns how long a node must be a replica, so that no client takes its mark for unchanged.
    [[nodiscard]] Instant shortest_full_sync() const noexcept { return milliseconds{1200} + patience(); }
    [[nodiscard]] bool has_readers() const noexcept { return family == Family::readers; }

    /// Most schedules set no option, unless their family or a fault needs one. With this stream, the rare
    /// seeds of replays_test.cpp draw their options.
    [[nodiscard]] bool keeps_defaults() const { return Random{seed, 3'336'423}.chance(60); }

    /// Undoes the options that a planner has drawn so far, if the plan keeps_defaults().
    void restore_defaults() {
        if (keeps_defaults()) options = Plan{}.options;
    }

    /// The clients' values of fence_ttl differ.
    [[nodiscard]] Options options_of(std::uint32_t client) const {
        Options own = options;
        if (!keeps_defaults()) own.fence_ttl *= 1 + client % 3;
        if (!has_log) return own;
        own.observer = log_to([](Level, std::string_view) {}, Level::warning);
        own.owner = "a:" + std::to_string(client);  // timelines show only six characters of a token
        return own;
    }

    /// Returns how long a holder may need to get its key onto a healthy node that lacks it.
    [[nodiscard]] Instant time_to_spread() const noexcept { return 4 * options.node_timeout; }
    /// Returns how long the nodes need to confirm all locks and take their keys. Repairs begin slowly.
    [[nodiscard]] Instant time_to_confirm() const noexcept {
        const Instant for_requests = longest_round_trip() * (8 + 2 * lock_count / (options.backlog / 8));
        return for_requests + 4 * lock_count * lock_width * service_time;
    }
    [[nodiscard]] bool has_only_restarts() const {
        return std::all_of(faults.begin(), faults.end(),
                           [](const Fault& fault) { return fault.is_restart(); });
    }
    void set_distance(std::uint32_t node, Instant one_way) noexcept {
        for (std::uint32_t c = 0; c < clients_max; ++c) distances[c * nodes_max + node] = one_way;
    }
    [[nodiscard]] Instant longest_round_trip(std::size_t first_client = 0) const noexcept {
        const auto links = std::span{distances}.subspan(first_client * nodes_max);
        return 2 * *std::max_element(links.begin(), links.end()) + 3 * delay;
    }
    /// Returns how long a round of a call without a wait may take, however far away the nodes seem.
    [[nodiscard]] milliseconds patience() const noexcept {
        return std::max(options.node_timeout, *options.quorum_timeout);
    }
    [[nodiscard]] bool has_secrets() const noexcept { return !wiring.password.empty(); }
    /// Returns true if there are no faults, every node votes, and every release notifies.
    [[nodiscard]] bool is_calm() const {
        const auto has_silent = std::find(calls_nobody.begin(), calls_nobody.end(), true);
        bool all_vote = true;
        for (std::size_t n = 0; n < node_count; ++n) all_vote = all_vote && !wiring.is_useless(n);
        const bool all_listen = !hides_run_ids || !wiring.has_replica_beside();
        return faults.empty() && options.notify && has_silent == calls_nobody.end() && all_vote && all_listen;
    }
    [[nodiscard]] bool may_forget() const { return std::ranges::any_of(faults, &Fault::loses_data); }

    /// Returns false if an assumption of the algorithm is broken on purpose, so that exclusion may fail.
    [[nodiscard]] bool is_sound() const {
        if (broken == Broken::none) return true;
        constexpr std::int64_t bound_ppm = 5000;
        const auto is_wild = [](std::int64_t ppm) { return ppm > bound_ppm || ppm < -bound_ppm; };
        if (std::any_of(node_ppm.begin(), node_ppm.end(), is_wild)) return false;
        if (std::any_of(client_ppm.begin(), client_ppm.end(), is_wild)) return false;
        if (has(Fault::Kind::clock_forward)) return false;
        return std::ranges::all_of(faults, [this](const Fault& fault) { return is_safe_from(fault); });
    }

    [[nodiscard]] bool has_true_clocks(Instant until = never) const {
        const auto is_off = [](std::int64_t n) { return n != 0; };
        return std::ranges::none_of(wall_skew_us, is_off) && std::ranges::none_of(client_ppm, is_off) &&
               !is_clock_set(until);
    }

    /// Returns true if, up to that time, the wall clocks agree well enough to stand in for a lost counter. A
    /// pause makes up for a difference below the quarantine.
    [[nodiscard]] bool has_near_clocks(Instant until) const {
        if (!has_quarantine() || !is_sound() || has(Fault::Kind::clock_forward) || has(Fault::Kind::renamed))
            return has_true_clocks(until);
        const auto [behind, ahead] = std::ranges::minmax(wall_skew_us);
        const auto [slowest, fastest] = std::ranges::minmax(client_ppm);
        const Instant apart =
            std::chrono::microseconds{ahead - behind} + until / 1'000'000 * (fastest - slowest);
        return !is_clock_set(until) && apart < std::min(quarantine(), options.fence_ttl) * 9 / 10;
    }

    [[nodiscard]] bool is_clock_set(Instant until) const {
        const auto sets_clock = [=](const Fault& fault) {
            return fault.at <= until &&
                   (fault.kind == Fault::Kind::client_clock || fault.kind == Fault::Kind::clock_back);
        };
        return std::ranges::any_of(faults, sets_clock);
    }

    /// Makes a node full. If it `is_emptied` first, holders cannot put their keys back.
    void fill_node(std::uint32_t node, Instant at, Instant lasts, bool is_emptied) {
        if (is_emptied) {
            faults.push_back({.kind = Fault::Kind::crash_lose, .at = at, .node = node});
            faults.back().flush_in_place();
        }
        faults.push_back({.kind = Fault::Kind::refuse,
                          .at = at,
                          .lasts = lasts,
                          .node = node,
                          .amount = Fault::out_of_memory});
    }

    [[nodiscard]] Instant faults_end() const {
        Instant end{0};
        for (const Fault& fault : faults) end = std::max(end, fault.at + fault.lasts);
        return end;
    }
};

/// Draws when a fault starts, how long it lasts, and whom it hits.
[[nodiscard]] inline Fault place_fault(Fault::Kind kind, const Plan& plan, Random& random) {
    const Instant horizon = 3 * plan.ttl;
    Fault fault;
    fault.kind = kind;
    fault.at =
        random.chance(50) ? random.between(Instant{0}, horizon) : random.spread(Instant{100'000}, horizon);
    fault.lasts = random.spread(Instant{milliseconds{1}}, Instant{2 * plan.ttl_max});
    fault.client = static_cast<std::uint32_t>(random.below(plan.client_count));
    fault.node = static_cast<std::uint32_t>(random.below(plan.node_count));
    return fault;
}

/// Adds a loss of data of this kind at one node, and draws its variant. A roll-back gets its snapshot.
inline void add_loss(Plan& plan, Fault fault, Random& random) {
    using Kind = Fault::Kind;
    if (fault.kind == Kind::crash_undo) fault.amount = random.between(1, 6);
    if (fault.kind == Kind::crash_lose) fault.amount = random.between(-1, 1);
    if (fault.is_flush() || fault.kind == Kind::evict) fault.lasts = {};
    if (fault.kind == Kind::evict) {
        fault.links = random.chance(50) ? ~std::uint64_t{0} : random.next();
        fault.amount = random.one_in(4) ? 1 : 0;
        plan.may_evict = true;
    }
    if (fault.kind == Kind::roll_back) {
        fault.amount = random.between(0, 2);
        const Instant saved_at = random.between(Instant{0}, fault.at);
        plan.faults.push_back({.kind = Kind::snapshot, .at = saved_at, .node = fault.node});
    }
    plan.faults.push_back(fault);
}

/// Generates a random plan from a seed.
class Planner {
   public:
    explicit Planner(const Schedule& schedule) : random_{schedule.entropy(), 0} {
        plan_.family = schedule.family;
        plan_.seed = schedule.entropy();
        plan_.broken = schedule.broken;
        plan_.ends_with_race = schedule.broken == Broken::none;
    }

    [[nodiscard]] Plan draw() {
        draw_size();
        draw_times();
        draw_quarantine();
        draw_clocks();
        draw_faults();
        draw_slews();
        draw_tight_quarantine();
        plan_.is_slewed_first = Random{plan_.seed, 5001}.chance(50);
        if (Random random{plan_.seed, 5002}; !plan_.keeps_defaults() && random.one_in(3))
            plan_.options.quorum_timeout = random.spread(milliseconds{1}, milliseconds{2000});
        if (plan_.family == Family::native) draw_native_deletes();
        if (plan_.family == Family::bundles) draw_flocks();
        for (Fault& fault : plan_.faults) {
            if (fault.is_full_sync()) fault.lasts += plan_.shortest_full_sync();
        }
        return std::move(plan_);
    }

   private:
    using Kind = Fault::Kind;
    static constexpr std::int64_t steepest_slew_ppm = 100'000;

    template <class T>
    [[nodiscard]] static std::span<T> working(std::array<T, Plan::clients_max>& by_client) {
        return {by_client.data(), Plan::working_clients_max};
    }

    void draw_size() {
        constexpr std::array<std::uint32_t, 8> node_counts{5, 5, 5, 5, 3, 3, 4, 7};
        plan_.node_count = random_.one_in(20) ? 1 : node_counts[random_.below(node_counts.size())];
        plan_.client_count = random_.chance(80) ? 3 : random_.chance(50) ? 2 : 4;
        for (auto& count : working(plan_.worker_count)) count = random_.chance(85) ? 1 : 2;
        plan_.operation_count = static_cast<std::uint32_t>(random_.between(1, 3));
        plan_.options.notify = random_.chance(80);
        for (bool& is_silent : working(plan_.calls_nobody)) is_silent = random_.one_in(12);
        plan_.loads_scripts = random_.chance(70);
        constexpr std::uint64_t every = 8;  // uses the seed directly, so that other plans do not change
        plan_.hands_over = plan_.broken == Broken::none && plan_.seed % every == 0;
        if (plan_.hands_over) plan_.operation_count += 2;
        plan_.awaits = plan_.seed % (every / 2) == 0;  // includes half of the plans that hand over
        plan_.hoards = plan_.broken == Broken::none && plan_.seed % (every * 4) == 1;
        plan_.reads_in_groups = plan_.has_readers() && plan_.seed % (every / 2) == 1;
        plan_.is_hot = plan_.seed % every >= every - 2;
        if (!plan_.is_hot) return;
        plan_.decides = plan_.seed % (2 * every) == every - 2;
        for (auto& count : working(plan_.worker_count))
            count = static_cast<std::uint32_t>(random_.between(1, 4));
        plan_.operation_count = 8;
    }

    void draw_times() {
        Options& options = plan_.options;
        options.node_timeout = random_.spread(milliseconds{10}, milliseconds{100});
        options.connect_timeout = random_.spread(milliseconds{50}, milliseconds{1000});
        options.reconnect_min = milliseconds{10};
        options.reconnect_max = random_.spread(milliseconds{10}, milliseconds{2000});
        options.fencing = random_.chance(85);
        options.fence_ttl =
            random_.one_in(10) ? random_.spread(milliseconds{1000}, milliseconds{20'000}) : options.fence_ttl;
        options.backlog = random_.one_in(10) || plan_.hoards ? 16 : 4096;
        plan_.ttl = random_.spread(milliseconds{40}, milliseconds{20'000});
        plan_.ttl_max = plan_.ttl * 2;
        options.pass_limit = random_.one_in(8) ? milliseconds{0} : random_.spread(milliseconds{1}, plan_.ttl);
        // Scale with the ttl, so that a schedule has hundreds of events rather than many thousands.
        options.retry.base = random_.spread(milliseconds{1}, std::max(plan_.ttl / 4, milliseconds{2}));
        options.retry.cap =
            std::max({options.retry.base, plan_.ttl / random_.between(1, 4), 4 * options.node_timeout});
        options.retry.multiplier = 4;
        if (!plan_.hoards) plan_.restore_defaults();
        if (plan_.decides) {
            options.retry.decide = [bound = options.retry.cap](std::uint32_t attempts, const Failure&) {
                return milliseconds{1} + bound * (attempts % 3) / 2;
            };
        }
        const auto shortest = std::min(options.node_timeout, plan_.ttl);
        plan_.delay = random_.spread(std::chrono::microseconds{50}, std::chrono::microseconds{shortest} / 16);
        plan_.tail_percent = random_.chance(60) ? static_cast<unsigned>(random_.spread(1, 20)) : 0;
        plan_.tail_max = random_.spread(milliseconds{10}, milliseconds{2000});
    }

    /// A short quarantine is below some ttls, and above others.
    void draw_quarantine() {
        Random random{plan_.seed, 5005};
        const milliseconds brief = std::max(milliseconds{1000}, random.spread(plan_.ttl / 8, plan_.ttl_max));
        if (!plan_.keeps_defaults())
            plan_.options.restart_quarantine = random.one_in(4) ? milliseconds{0} : brief;
        if (plan_.broken == Broken::memory) plan_.options.restart_quarantine = milliseconds{0};
        plan_.has_old_marks = !random.one_in(24);
        plan_.may_evict = random.one_in(8);
    }

    void draw_clocks() {
        const bool is_wild = plan_.broken == Broken::drift;
        const std::int64_t bound = is_wild ? 100'000 : random_.chance(50) ? 5000 : 0;
        // Within a schedule, such drift would exceed half of a short fence_ttl, and bar every client.
        if (bound != 0) plan_.options.fence_ttl = Plan{}.options.fence_ttl;
        for (auto& ppm : plan_.node_ppm) ppm = draw_drift(bound);
        const bool is_true = random_.chance(50);
        for (auto& ppm : working(plan_.client_ppm)) ppm = is_true && !is_wild ? 0 : draw_drift(bound);
        if (is_true) return;
        constexpr std::int64_t ten_days_us = 864'000'000'000;
        // A client whose clock is far off gets no fenced lock.
        const std::int64_t near_us = plan_.options.fence_ttl / std::chrono::microseconds{4};
        const std::int64_t most_us = Random{plan_.seed, 5004}.one_in(8) ? ten_days_us : near_us;
        for (auto& skew : working(plan_.wall_skew_us)) skew = random_.either_way(most_us);
    }

    /// Slews as steeply as a kernel can, which exceeds any permitted drift. The other reading compensates.
    void draw_slews() {
        if (!random_.one_in(4)) return;
        for (auto& ppm : working(plan_.slew_ppm)) ppm = draw_drift(steepest_slew_ppm);
    }

    /// Exposes a quarantine that ends early: nodes lose a lease right after granting it, the lease lasts
    /// as long as the quarantine or longer, and other clients retry constantly.
    void draw_tight_quarantine() {
        Options& options = plan_.options;
        if (!plan_.may_forget() || !plan_.has_quarantine() || plan_.ttl_max < milliseconds{1000}) return;
        if (random_.chance(50)) return;
        options.restart_quarantine = plan_.ttl_max / random_.spread(1, 4);
        plan_.holds_to_the_end = true;
        if (random_.chance(50)) plan_.faults.clear();
        for (auto& ppm : working(plan_.slew_ppm)) ppm = draw_drift(steepest_slew_ppm);
        options.retry.base = std::max(milliseconds{1}, plan_.ttl_max / 64);
        options.retry.cap = 2 * options.retry.base;
        for (std::uint32_t node = 0; node < plan_.node_count; ++node) {
            if (random_.chance(30)) continue;
            Fault fault{.kind = Kind::crash_lose, .node = node};
            fault.at = random_.spread(Instant{milliseconds{1}}, Instant{plan_.ttl_max} / 8);
            fault.lasts = random_.spread(Instant{milliseconds{1}}, Instant{plan_.ttl_max} / 8);
            if (random_.one_in(3)) fault.flush_in_place();
            plan_.faults.push_back(fault);
        }
    }

    /// Mixes old and new servers. Some refuse the command, from the start or from some time on.
    void draw_native_deletes() {
        using detail::ConditionalDelete;
        Random random{plan_.seed, 5000};
        if (random.chance(75)) plan_.options.notify = false;
        for (NativeDelete& node : plan_.native_deletes) {
            if (random.one_in(6)) continue;
            node.command = random.chance(50) ? ConditionalDelete::delex : ConditionalDelete::delifeq;
            if (!random.one_in(3)) continue;
            node.refused_from =
                random.chance(30) ? Instant{0} : random.between(Instant{0}, Instant{3 * plan_.ttl});
            node.is_unknown = random.chance(50);
        }
    }

    /// A flush of the scripts, or a reset, seldom meets a bundle unless there are many.
    void draw_flocks() {
        Random random{plan_.seed, 5006};
        plan_.flock_size = static_cast<std::uint32_t>(random.one_in(16) ? 40 : random.between(3, 8));
        if (plan_.options.backlog < Plan{}.options.backlog)
            plan_.flock_size = 0;  // it would wait for slots (R37)
        for (bool& refuses : plan_.refuses_bundles) refuses = random.one_in(8);
        for (const Kind kind : {Kind::flush_scripts, Kind::reset, Kind::half_reset}) {
            if (random.one_in(3)) add(kind, random.between(1, 4));
        }
    }

    /// Often returns the bound itself, because that is where bugs show.
    [[nodiscard]] std::int64_t draw_drift(std::int64_t bound) {
        if (random_.chance(50)) return random_.chance(50) ? bound : -bound;
        return random_.between(-bound, bound);
    }

    // ---- faults ------------------------------------------------------------------------------------

    void draw_faults() {
        if (random_.one_in(12)) return draw_forgetting();  // no other faults
        constexpr std::array kinds{Kind::partition,    Kind::slow,         Kind::reset,  Kind::half_reset,
                                   Kind::crash_keep,   Kind::hang,         Kind::refuse, Kind::flush_scripts,
                                   Kind::clock_back,   Kind::client_clock, Kind::pause,  Kind::pause_mid_send,
                                   Kind::client_crash, Kind::duplicate};
        for (const Kind kind : kinds) {
            const std::uint64_t rarity = kind == Kind::client_crash || kind == Kind::duplicate ? 8 : 4;
            if (random_.one_in(rarity)) add(kind, random_.between(1, 3));
        }
        constexpr std::array of_calls{Kind::notice_lost, Kind::notice_late, Kind::unsubscribe, Kind::forbid};
        for (const Kind kind : of_calls) {
            if (plan_.options.notify && random_.one_in(4)) add(kind, random_.between(1, 3));
        }
        plan_.hides_run_ids = random_.one_in(10);
        if (plan_.broken == Broken::jump) add(Kind::clock_forward, random_.between(1, 4));
        draw_forgetting();
        if (random_.one_in(4)) add(Kind::demote, random_.between(1, 3));
    }

    /// A loss hits one node, or most of them at once.
    void draw_forgetting() {
        const bool is_careless = plan_.broken == Broken::memory;
        if (!is_careless && (!plan_.has_quarantine() || !random_.one_in(5))) return;
        constexpr std::array kinds{Kind::crash_lose, Kind::crash_lose, Kind::crash_undo, Kind::evict,
                                   Kind::roll_back};
        for (std::int64_t left = random_.between(1, 3); left > 0; --left) {
            Fault fault = place_fault(kinds[random_.below(kinds.size())], plan_, random_);
            if (!is_careless && !plan_.is_safe_from(fault)) plan_.hides_run_ids = false;
            if (random_.chance(50)) fault.lasts = random_.spread(Instant{milliseconds{1}}, fault.lasts);
            const std::uint32_t first = fault.node;
            const bool hits_most = random_.chance(40);
            for (fault.node = 0; fault.node < plan_.node_count; ++fault.node) {
                if (fault.node == first || (hits_most && random_.chance(85))) add_loss(plan_, fault, random_);
            }
        }
        if (!is_careless) draw_late_starts();
    }

    /// A client that first connects after a restart can detect the restart only from the node's mark.
    void draw_late_starts() {
        if (!random_.chance(50)) return;
        for (std::uint32_t c = 1; c < plan_.client_count; ++c) {
            plan_.starts_at[c] = random_.between(Instant{0}, Instant{2 * plan_.ttl_max});
        }
    }

    void add(Kind kind, std::int64_t count) {
        for (std::int64_t i = 0; i < count; ++i) plan_.faults.push_back(draw_fault(kind));
    }

    [[nodiscard]] Fault draw_fault(Kind kind) {
        Fault fault = place_fault(kind, plan_, random_);
        const bool is_of_links = kind == Kind::partition || kind == Kind::slow || kind == Kind::notice_lost ||
                                 kind == Kind::notice_late;
        if (is_of_links) fault.links = draw_links();
        const bool has_ways = kind == Kind::unsubscribe || kind == Kind::forbid || kind == Kind::client_crash;
        if (has_ways) fault.amount = random_.between(0, 1);
        if (kind == Kind::clock_forward || kind == Kind::clock_back) {
            const auto longest = std::chrono::microseconds{plan_.ttl_max};
            fault.amount = random_.spread(std::chrono::microseconds{1000}, longest).count();
        }
        if (kind == Kind::client_clock) fault.amount = -random_.either_way(100'000'000'000);
        return fault;
    }

    /// Picks all links of some clients, all links of some nodes, or arbitrary links.
    [[nodiscard]] std::uint64_t draw_links() {
        std::uint64_t clients = random_.next();
        std::uint64_t nodes = random_.next();
        std::uint64_t links = random_.chance(30) ? random_.next() : 0;
        if (random_.chance(50)) clients = ~std::uint64_t{0};
        for (std::uint32_t c = 0; c < Plan::working_clients_max; ++c) {
            for (std::uint32_t n = 0; n < Plan::nodes_max; ++n) {
                const bool is_in = ((clients >> c) & (nodes >> n) & 1U) != 0;
                if (is_in) links |= std::uint64_t{1} << (c * Plan::nodes_max + n);
            }
        }
        return links;
    }

    Random random_;
    Plan plan_;
};

}  // namespace redlock::sim
