// SPDX-License-Identifier: Apache-2.0
// Nodes in memory, for testing code that locks. They need no Redis and fail on demand.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "redlock/clock.hpp"
#include "redlock/redlock.hpp"
#include "redlock/support/fork.hpp"
#include "redlock/testing/socket_folder.hpp"
#include "redlock/testing/socket_server.hpp"
#include "redlock/text/printable.hpp"

namespace redlock { inline namespace v0_3 { namespace testing {

/// One of the Nodes. Thread-safe. Each function first lets the node run the requests that it has received,
/// unless it hangs, and takes effect before it returns. In a forked child they throw std::logic_error.
class Node {
   public:
    /// Nodes creates these.
    explicit Node(const std::string& socket_path)
        : uri_{"unix://" + socket_path}, server_{std::make_unique<Server>(socket_path)} {}
    Node(const Node&) = delete;
    Node& operator=(const Node&) = delete;
    ~Node() {
        // NOLINTNEXTLINE(bugprone-unused-return-value): the thread and the socket belong to the parent
        if (fork_mark_.is_forked()) static_cast<void>(server_.release());
    }

    /// Returns its address, which never changes.
    [[nodiscard]] const std::string& uri() const noexcept { return uri_; }

    /// Stops answering, like a process that got SIGSTOP. It still accepts connections, and its keys still
    /// expire. After heal() it runs the requests that it has missed.
    void hang() {
        server().use([](Server& server) { server.set_hangs(true); });
    }

    /// Closes all connections and refuses new ones, like a process that was killed. After heal() it is a new
    /// process with the same keys.
    void stop() {
        server().use([](Server& server) { server.stop(); });
    }

    /// Runs requests at once, but holds each reply back for `time`.
    void delay(std::chrono::milliseconds time) {
        server().use([=](Server& server) { server.set_delay(detail::clamped(time)); });
    }

    /// Answers every write with an error, like a server whose disk is full.
    void refuse_writes() {
        server().use([](Server& server) { server.model().set_refuses_writes(true); });
    }

    /// Ends hang(), stop(), delay() and refuse_writes(). Throws std::system_error if it gets no socket.
    void heal() {
        server().use([](Server& server) {
            server.set_hangs(false);
            server.set_delay({});
            server.model().set_refuses_writes(false);
            server.start();
        });
    }

    /// Closes all connections once, and blocks for a few milliseconds, so that the next call reconnects.
    void disconnect() {
        server().use([](Server& server) { server.disconnect_all(); });
        // For 5 ms after a reply, a client sends without checking that the connection is still open.
        std::this_thread::sleep_for(std::chrono::milliseconds{6});
    }

    /// Loses all keys. Between stop() and heal(), this is a restart without persistence.
    void forget() {
        server().use([](Server& server) { server.model().forget(); });
    }

    /// Moves its clock, by at most a year each time. A jump forwards expires keys early.
    void jump_clock(std::chrono::milliseconds by) {
        constexpr std::chrono::milliseconds year = std::chrono::hours{24 * 365};
        if (by > year || by < -year)
            throw std::invalid_argument{"redlock::testing: a clock jumps by at most a year"};
        server().use([=](Server& server) { server.move_clock(by); });
    }

    /// Returns true if this node has a key for the resource.
    [[nodiscard]] bool is_locked(std::string_view resource) const { return holder(resource).has_value(); }

   private:
    friend class Nodes;
    using Server = detail::SocketServer;

    [[nodiscard]] Server& server() const {
        if (!fork_mark_.is_forked()) return *server_;
        throw std::logic_error{"redlock::testing: only the process that created the nodes can control them"};
    }

    [[nodiscard]] std::optional<std::string> holder(std::string_view resource) const {
        return server().use([=](Server& server) { return server.model().holder(resource); });
    }

    const std::string uri_;
    detail::ForkMark fork_mark_;
    std::unique_ptr<Server> server_;
};

/// Nodes that run in this process, on unix sockets in a temporary folder. The code under test gets a real
/// Redlock, and time passes as usual.
///
///     redlock::testing::Nodes nodes{3};
///     redlock::Redlock locks{nodes.uris()};
///     nodes[0].hang();
///
/// They serve what a Redlock sends, and answer anything else with an error that says so. Thread-safe. Child
/// processes can connect to them too.
class Nodes {
   public:
    /// Starts `count` empty nodes, each with a thread. Throws std::invalid_argument unless `count` is from 1
    /// to 64, and std::system_error if it gets no folder, socket or thread.
    explicit Nodes(std::size_t count = 3) {
        if (count < 1 || count > 64) {
            throw std::invalid_argument{
                detail::joined({"redlock::testing: there must be 1 to 64 nodes, not ", count})};
        }
        for (std::size_t i = 0; i < count; ++i) nodes_.emplace_back(detail::joined({folder_.path(), "/", i}));
    }

    /// Returns the addresses, for the constructor of a Redlock.
    [[nodiscard]] std::vector<std::string> uris() const {
        std::vector<std::string> all;
        for (const Node& node : nodes_) all.push_back(node.uri());
        return all;
    }

    /// Access to each node. `operator[]` throws std::out_of_range if there is no such node.
    [[nodiscard]] std::size_t size() const noexcept { return nodes_.size(); }
    [[nodiscard]] Node& operator[](std::size_t index) { return nodes_.at(index); }
    [[nodiscard]] const Node& operator[](std::size_t index) const { return nodes_.at(index); }
    [[nodiscard]] auto begin() noexcept { return nodes_.begin(); }
    [[nodiscard]] auto end() noexcept { return nodes_.end(); }

    /// Locks the resource as another client, on all nodes, whatever their faults. If it is held, its holder
    /// loses it, and finds out when it next asks the nodes. Returns the other client's fencing token.
    /// Throws std::invalid_argument unless `ttl` is positive.
    std::uint64_t take(std::string_view resource, std::chrono::milliseconds ttl) {
        if (ttl.count() <= 0) throw std::invalid_argument{"redlock::testing: the ttl must be positive"};
        const std::string token = detail::joined({"another-client-", ++takes_});
        std::int64_t fence = 0;
        for (Node& node : nodes_) {
            node.server().use(
                [&](Server& server) { fence = std::max(fence, server.model().take(resource, token, ttl)); });
        }
        for (Node& node : nodes_) {
            node.server().use([&](Server& server) { server.model().raise_counter(resource, fence); });
        }
        return static_cast<std::uint64_t>(fence);
    }

    /// Frees the resource on all nodes, whoever holds it, and notifies the first waiter in their queues.
    void release(std::string_view resource) {
        for (Node& node : nodes_)
            node.server().use([=](Server& server) { server.model().release(resource); });
    }

    /// Returns true if one holder has the resource on a majority of the nodes, whatever their faults.
    [[nodiscard]] bool is_locked(std::string_view resource) const {
        std::map<std::string, std::size_t> votes;
        for (const Node& node : nodes_) {
            const auto holder = node.holder(resource);
            if (holder && ++votes[*holder] > size() / 2) return true;
        }
        return false;
    }

   private:
    using Server = detail::SocketServer;

    detail::SocketFolder folder_;
    std::deque<Node> nodes_;
    std::atomic<std::uint64_t> takes_{0};
};

}}}  // namespace redlock::testing
