// SPDX-License-Identifier: Apache-2.0
// A user-space proxy that simulates the distance to a node: each direction takes a set time. One thread
// serves all nodes.
//
// Bytes are released at their due time (timerfd, so no timer slack), in order, with TCP_NODELAY. A node can
// be made to hang (bytes wait, and arrive late on resume), to swallow bytes (blackhole), or be cut off
// (connections closed). It can also be limited to a rate of requests, or get the bytes of a connection after
// the client has closed it.
#pragma once

#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "support/posix.hpp"
#include "support/socket.hpp"

namespace redlock::test {

enum class Direction : std::uint8_t { to_node, to_client };

class DelayProxy {
   public:
    // Opens a listener for each of `nodes` (a server's uri() or tcp_uri()). uris() has the same order.
    DelayProxy(const std::vector<std::string>& nodes, std::chrono::nanoseconds each_way,
               Family family = Family::unix_socket);
    DelayProxy(const DelayProxy&) = delete;
    DelayProxy& operator=(const DelayProxy&) = delete;
    ~DelayProxy();

    [[nodiscard]] std::vector<std::string> uris() const;

    // Each of these has taken effect when it returns.
    void set_delay(std::chrono::nanoseconds each_way);
    // Holds back the bytes in this direction until resume().
    void hang(std::size_t node, Direction direction) { set_mode(node, direction, Mode::hold); }
    void hang(std::size_t node);
    // Drops all bytes in this direction, including those in transit. This breaks the stream: call cut() at
    // the end.
    void blackhole(std::size_t node, Direction direction) { set_mode(node, direction, Mode::drop); }
    // Forwards again. Bytes that were held arrive now.
    void resume(std::size_t node);
    // Closes all connections to the node. New ones are accepted and follow the node's mode.
    void cut(std::size_t node);
    // Passes on so many requests per second, from one queue for all connections to the node; 0: no limit. A
    // new rate also applies to the requests that wait. Those of a closed connection are dropped once a reply
    // to it fails, as in a server. It counts the lines that begin with '*', so it does not work with TLS.
    void set_rate(std::size_t node, double requests_per_s);
    // The connections that are open now pass nothing more to the node, not even their end. New ones work.
    void strand(std::size_t node);
    // Closes the stranded connections at the client. For the node they stay open.
    void reset_stranded(std::size_t node);
    // Their bytes arrive now, unless the node has closed them meanwhile.
    void deliver_stranded(std::size_t node);
    [[nodiscard]] std::size_t connections();

   private:
    using TimePoint = std::chrono::steady_clock::time_point;  // CLOCK_MONOTONIC, like the timer
    enum class Mode : std::uint8_t { forward, hold, drop };

    // An epoll event points to one of these.
    struct Mark {
        enum class Kind : std::uint8_t { wake, timer, listener, end };
        Kind kind = Kind::end;
        void* owner = nullptr;
        Direction reads = Direction::to_node;  // for an end: the direction that is read there
    };
    struct Link;
    struct Parcel {
        TimePoint due;
        std::shared_ptr<Link> link;
        Direction direction = Direction::to_node;
        std::string bytes;  // empty: the stream ended here
    };
    struct Node {
        Address upstream;
        Address listening;
        FileDescriptor listener;
        Mark mark;
        std::array<Mode, 2> modes{Mode::forward, Mode::forward};
        std::chrono::nanoseconds per_request{0};
        std::deque<Parcel> queue;  // have travelled, and wait for their turn; at most one request each
        TimePoint served_at{};     // when the latest of them had its turn
    };
    // A client's connection and the matching connection to the node. The arrays are indexed by Direction.
    struct Link : std::enable_shared_from_this<Link> {
        Node* node = nullptr;
        std::array<FileDescriptor, 2> sources;  // the socket from which that direction is read
        std::array<std::string, 2> ready;       // due, but held or not yet taken by the socket
        std::array<bool, 2> ended{};            // the end of the stream is due
        std::array<Mark, 2> marks;
        bool stranded = false;
        bool closed = false;
    };

    static std::size_t index(Direction direction) { return static_cast<std::size_t>(direction); }
    static std::size_t other(Direction direction) { return 1 - index(direction); }

    void add_node(Address upstream, Family family);

    void watch(int fd, std::uint32_t events, Mark* mark) const;

    void set_mode(std::size_t node, Direction direction, Mode mode);

    // Runs `action` on the proxy's thread, for each open connection to the node.
    void for_each_link(std::size_t node, const std::function<void(Link&)>& action);

    // Runs `action` on the proxy's thread and waits for it, so that no other lock is needed.
    void command(const std::function<void()>& action);

    void run();

    void handle(const epoll_event& event);

    void obey();

    void accept_all(Node& node);

    // Reads all bytes that have arrived (edge-triggered), and the end of the stream if it was announced.
    void receive(Link& link, Direction direction, bool ending);

    void release_due();

    static void enqueue(const Parcel& parcel);
    // Returns when the first parcel of the node's queue has its turn, or TimePoint::max() if there is none.
    static TimePoint next_turn(const Node& node);
    void serve(Node& node, TimePoint now);

    void arrive(const Parcel& parcel);

    void close(Link& link) const;

    // Forwards the bytes that are due in this direction, as far as mode and socket allow.
    void deliver(Link& link, Direction direction);

    void set_timer();
    void drain_timer();

    std::chrono::nanoseconds each_way_;
    TemporaryDirectory directory_;
    FileDescriptor epoll_;
    FileDescriptor timer_;
    WakeUp wake_;
    Mark wake_mark_{Mark::Kind::wake, nullptr, {}};
    Mark timer_mark_{Mark::Kind::timer, nullptr, {}};
    std::vector<std::unique_ptr<Node>> nodes_;
    std::mutex mutex_;
    std::vector<std::packaged_task<void()>> commands_;  // guarded by mutex_; the rest belongs to the thread
    std::vector<std::shared_ptr<Link>> links_;
    std::deque<Parcel> parcels_;  // sorted by due time, except just after set_delay()
    TimePoint armed_{};
    std::array<char, 65536> scratch_{};
    bool stopping_ = false;
    std::thread thread_;
};

}  // namespace redlock::test
