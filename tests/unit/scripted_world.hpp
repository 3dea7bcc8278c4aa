// SPDX-License-Identifier: Apache-2.0
// Runs the algorithm without sockets: a Transport over in-memory nodes, and a clock that advances only when a
// thread waits or the test advances it. Each node is a ModelRedis.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "redlock/detail/base/clock_base.hpp"
#include "redlock/detail/nodes/transport.hpp"
#include "redlock/detail/testing/model_redis.hpp"
#include "redlock/mutex.hpp"
#include "redlock/redlock.hpp"
#include "support/got.hpp"

namespace redlock::test {

using namespace std::chrono_literals;
using Nanoseconds = std::chrono::nanoseconds;
using detail::ModelReply;

// {"SET", "name", "token", "NX", "PX", "10000"}
using Request = std::vector<std::string>;

// Splits one whole RESP request into its arguments.
[[nodiscard]] Request words_of(std::string_view bytes);

// Returns the kind of a request: "acquire", "probe", the name of another script, or else its first argument.
[[nodiscard]] std::string kind_of(const Request& request);

// Returns the token in one of our requests.
[[nodiscard]] std::string token_of(const Request& request);

// What a wall clock that is right shows at time 0.
inline constexpr std::int64_t wall_us_at_zero = 1'700'000'000'000'000;

// All copies share one time. It starts at one hour, so that earlier time points exist.
class ManualClock {
   public:
    using duration = Nanoseconds;
    using rep = duration::rep;
    using period = duration::period;
    using time_point = std::chrono::time_point<ManualClock, Nanoseconds>;
    static constexpr bool is_steady = true;

    [[nodiscard]] time_point now() const noexcept { return time_point{Nanoseconds{shared_->now_ns.load()}}; }
    [[nodiscard]] std::int64_t wall_us() const noexcept {
        return shared_->wall_us.load() + shared_->now_ns.load() / 1000;
    }
    // Returns now() as the library keeps it.
    [[nodiscard]] detail::TimePoint point() const { return detail::ClockOf<ManualClock>::from_own(now()); }
    void advance(Nanoseconds by) const noexcept { shared_->now_ns += by.count(); }
    void set(time_point to) const noexcept { shared_->now_ns = to.time_since_epoch().count(); }
    void set_wall_us(std::int64_t at_time_zero) const noexcept { shared_->wall_us = at_time_zero; }

   private:
    struct Shared {
        std::atomic<std::int64_t> now_ns{3'600'000'000'000};
        std::atomic<std::int64_t> wall_us{wall_us_at_zero};
    };
    std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

static_assert(Clock<ManualClock>);

// One request that was handed to the transport.
struct Handed {
    std::size_t node = 0;
    ManualClock::time_point at;
    std::size_t polls_before = 0;  // how many times the driver had polled by then
    Request request;
    [[nodiscard]] std::string kind() const { return kind_of(request); }
    [[nodiscard]] std::string token() const { return token_of(request); }
};

class World {
   public:
    enum class Serving : std::uint8_t {
        yes,
        refuses,  // has no connection and accepts none
        hangs,    // receives requests but does not run them; new connections do not complete
    };
    // What happens to requests in flight when their connection is cut.
    enum class OnTheirWay : std::uint8_t { vanish, still_run };

    struct Node {
        Nanoseconds round_trip{200us};
        Nanoseconds connect_time{0};
        Nanoseconds work_time{0};  // for each request, and a tenth for a GET; the next one waits meanwhile
        Nanoseconds fsync{0};      // the disk is always busy, so a reply waits for one to two of these
        detail::NodeInfo info{};
        // Overrides the node's reply, unless it returns nullopt.
        std::function<std::optional<ModelReply>(const Request&)> says{};
        // The same for the mark's script, its GET, and INFO. Those bypass says() and handed().
        std::function<std::optional<ModelReply>(const Request&)> says_of_mark{};
        detail::ModelRedis redis{};                // it has an old mark until it forgets
        std::chrono::microseconds clock_ahead{0};  // its keys expire by that clock

        // The World maintains the remaining fields.
        Serving serving = Serving::yes;
        bool is_troubled = false;  // dropped or cut before it answered anything
        bool is_wanted = false;    // to be connected as soon as possible
        std::size_t drops = 0;
        Nanoseconds silence_limit{0};  // the last that the client has asked for
        bool hides_time = false;
        std::size_t times_asked = 0;               // TIME requests; they bypass handed() and says()
        std::vector<std::string> asked_of_mark{};  // "script", "GET", or a section of INFO
        std::string why = "connection refused";
        detail::Cause cause = detail::Cause::other;
        ManualClock::time_point retry_at{};
        ManualClock::time_point busy_until{};
        bool is_connected = false;
        bool is_connecting = false;
        bool is_broken = false;  // cut, but the client does not know yet
        std::uint64_t connection = 0;
    };

    // Locks a node until the end of the expression, because the client may have its own thread.
    class LockedNode {
       public:
        LockedNode(std::recursive_mutex& mutex, Node& node) : lock_{mutex}, node_{node} {}
        [[nodiscard]] Node* operator->() const noexcept { return &node_; }

       private:
        std::unique_lock<std::recursive_mutex> lock_;
        Node& node_;
    };

    explicit World(std::size_t count);
    World(const World&) = delete;
    World& operator=(const World&) = delete;
    ~World();

    ManualClock clock;
    Nanoseconds cost_of_sending{0};          // how far sending one request advances the clock
    std::function<void()> before_telling{};  // runs once, after the next event and before the client sees it
    std::optional<unsigned char> jitter{};   // the bytes of every random number that is not a token
    Nanoseconds backoff{10ms};               // after a dropped or failed connection
    Nanoseconds connect_timeout{1s};
    bool hears = false;                       // subscriptions succeed at once; nothing is published
    std::atomic<bool> listens = false;        // the client wants subscriptions
    std::atomic<int> transports = 0;          // the number of live transports
    std::atomic<bool> all_move_time = false;  // if false, only the World's creator advances time by waiting

    [[nodiscard]] LockedNode operator[](std::size_t i) { return {mutex_, nodes_.at(i)}; }
    [[nodiscard]] std::size_t size() const noexcept { return nodes_.size(); }
    [[nodiscard]] std::size_t polls() const noexcept { return polls_; }
    // Turns off all_move_time, even for a thread that is already waiting.
    void let_only_own_thread_move_time();

    // ---- what happens to nodes ---------------------------------------------------------------------

    void refuse(std::size_t node);
    void hang(std::size_t node) { serving(node, Serving::hangs); }
    // Makes the node serve again. Requests that it received while hung run now, in order.
    void resume(std::size_t node);
    // Cuts the connection. The driver finds out in its next wait.
    void cut(std::size_t i, OnTheirWay fate = OnTheirWay::vanish);
    // Restarts the node as a new process without keys.
    void restart_empty(std::size_t i);
    // Deletes all keys, and the mark. Before the first connection, that makes the node a new server.
    void flush(std::size_t i);

    // ---- inspection --------------------------------------------------------------------------------

    [[nodiscard]] bool is_connecting() const;
    [[nodiscard]] std::vector<Handed> handed() const;
    [[nodiscard]] std::vector<Handed> handed(const std::string& kind) const;
    [[nodiscard]] std::vector<Handed> handed_to(std::size_t node, const std::string& kind = {}) const;
    void forget_handed();
    [[nodiscard]] std::optional<std::string> get(std::size_t node, const std::string& key);
    [[nodiscard]] std::size_t count_holding(const std::string& key);
    // Returns the number of keys, without the fencing counters and the mark.
    [[nodiscard]] std::size_t count_locks(std::size_t node);
    // Runs a command now, as another client would. It bypasses says() and handed().
    ModelReply execute(std::size_t node, const Request& request);
    // Sets a key as another holder would.
    void put(std::size_t node, const std::string& key, const std::string& value,
             std::chrono::milliseconds ttl = 10s);
    void erase(std::size_t node, const std::string& key);
    // Delivers everything in flight. The nodes answer, but the client does not see the answers yet.
    void let_arrive();

   private:
    friend class ScriptedTransport;

    struct Event {
        enum class Kind : std::uint8_t { arrival, reply, up, gave_up, down };
        Kind kind = Kind::arrival;
        std::size_t node = 0;
        std::uint64_t connection = 0;
        Request request{};
        ModelReply reply{};
    };

    void serving(std::size_t node, Serving how);

    // Call with the mutex held.
    [[nodiscard]] std::int64_t wall_us_of(std::size_t node) const;

    // A request or a reply never overtakes an earlier one of its connection.
    void schedule(ManualClock::time_point at, Event event);

    detail::Sent connect(std::size_t i);

    detail::Sent send(std::size_t i, std::string_view bytes);

    [[nodiscard]] bool may_connect_soon(std::size_t i) const;
    [[nodiscard]] detail::Fault fault(std::size_t i) const;
    void keep_trying(std::size_t i, bool is_wanted);
    void drop(std::size_t i, const detail::Fault& fault);

    // Call with the mutex held.
    void arrive(Event event);

    // Call with the mutex held. Executes all events that are due, and returns those to report.
    void happen(std::vector<Event>& news);

    // Returns how long the driver may wait: no longer than until the next reconnect attempt.
    std::optional<Nanoseconds> connect_wanted(std::optional<Nanoseconds> timeout);

    std::vector<Event> wait(std::optional<Nanoseconds> timeout);

    void wake();

    void random(std::span<unsigned char> bytes);

    mutable std::recursive_mutex mutex_;
    std::condition_variable_any changed_;
    std::vector<Node> nodes_;
    std::multimap<ManualClock::time_point, Event> events_;
    std::deque<Event> parked_;  // events held at hung nodes
    std::vector<Handed> handed_;
    std::atomic<std::size_t> polls_ = 0;
    bool is_woken_ = false;
    std::uint64_t random_ = 42;
    std::thread::id driver_;
};

// The Transport for a World. A second Redlock on the same nodes needs its own World.
class ScriptedTransport : public detail::TransportBase {
   public:
    explicit ScriptedTransport(World& world);
    ScriptedTransport(const ScriptedTransport&) = delete;
    ScriptedTransport& operator=(const ScriptedTransport&) = delete;
    ~ScriptedTransport() override;
    [[nodiscard]] std::size_t size() const override { return names_.size(); }
    [[nodiscard]] std::string_view endpoint(std::size_t node) const override { return names_[node]; }
    detail::Sent send(std::size_t node, std::string_view bytes) override { return world_.send(node, bytes); }
    detail::Sent connect(std::size_t node) override { return world_.connect(node); }
    [[nodiscard]] bool may_connect_soon(std::size_t node) const override {
        return world_.may_connect_soon(node);
    }
    void drop(std::size_t node, const detail::Fault& fault) override { world_.drop(node, fault); }
    void keep_trying(std::size_t node, bool is_wanted) override { world_.keep_trying(node, is_wanted); }
    void limit_silence(std::size_t node, Nanoseconds longest) override {
        world_[node]->silence_limit = longest;
    }
    [[nodiscard]] detail::Fault fault(std::size_t node) const override { return world_.fault(node); }
    [[nodiscard]] bool unfinished() const override { return world_.is_connecting(); }
    void flush() override {}
    [[nodiscard]] bool poll(detail::TransportEvents& events, std::optional<Nanoseconds> timeout) override;
    [[nodiscard]] bool take_over() override { return false; }
    void wake() override { world_.wake(); }
    void listen(std::string_view channel) override { world_.listens = !channel.empty(); }
    [[nodiscard]] std::size_t listening() const override { return world_.hears ? size() : 0; }
    void abandon() override {}
    void random(std::span<unsigned char> bytes) const override { world_.random(bytes); }

   private:
    void tell(const World::Event& event, detail::TransportEvents& events);

    World& world_;
    std::vector<std::string> names_;
};

using ScriptedRedlock = BasicRedlock<ScriptedTransport, ManualClock>;
using ScriptedLock = BasicLock<ScriptedTransport, ManualClock>;
using ScriptedMutex = BasicMutex<ScriptedTransport, ManualClock>;

}  // namespace redlock::test

// A ScriptedRedlock can only be constructed from a World.
template <>
redlock::test::ScriptedRedlock::BasicRedlock(const redlock::Endpoints&, const redlock::Options&) = delete;

#ifdef REDLOCK_COMPILED
// Compiled once, in scripted_redlock.cpp.
extern template class redlock::BasicRedlock<redlock::test::ScriptedTransport, redlock::test::ManualClock>;
extern template class redlock::BasicLock<redlock::test::ScriptedTransport, redlock::test::ManualClock>;
extern template class redlock::BasicMutex<redlock::test::ScriptedTransport, redlock::test::ManualClock>;
#endif

namespace redlock::test {

// Turns off the owner, the log and the idle watch, whose thread cannot move the time. Waiters rely on delays
// alone, since nothing is published here.
[[nodiscard]] Options guarded_options();

// Also turns off fencing and the quarantine.
[[nodiscard]] Options plain_options();

[[nodiscard]] ScriptedRedlock connect_to(World& world, const Options& options = plain_options());

// Returns a Redlock with all connections up and an empty request log, so the next requests are sent at once.
[[nodiscard]] ScriptedRedlock connected_to(World& world, const Options& options = plain_options());

// A client that holds "name" for 10 s. Write `auto [world, locks, lock] = Holding{5};`.
struct Holding {
    explicit Holding(std::size_t nodes) : world{nodes} { static_cast<void>(lock.value()); }

    World world;
    ScriptedRedlock locks = connected_to(world);
    Result<ScriptedLock> lock = locks.try_lock("name", 10s);
};

}  // namespace redlock::test
