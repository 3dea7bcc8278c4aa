// SPDX-License-Identifier: Apache-2.0
// Nodes in memory, for testing code that locks. They need no Redis and fail on demand.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "redlock/clock.hpp"
#include "redlock/detail/base/fork.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"
#include "redlock/detail/testing/socket_folder.hpp"
#include "redlock/detail/testing/socket_server.hpp"
#include "redlock/redlock.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Returns the names that have keys on a node: the resources, or each permit.
[[nodiscard]] inline std::vector<std::string> keys_of(const Resources& resources) {
    constexpr std::size_t most_permits = 1024;
    const std::size_t permits = resources.permits().value_or(1);
    if (resources.names().empty() || permits == 0 || permits > most_permits)
        throw std::invalid_argument{"redlock::testing: name at least one resource, or 1 to 1024 permits"};
    if (!resources.permits()) return resources.names();
    std::vector<std::string> keys;
    keys.reserve(permits);
    for (std::size_t i = 0; i < permits; ++i) keys.push_back(permit_name(resources.names().front(), i));
    return keys;
}

}}}  // namespace redlock::detail

namespace redlock { inline namespace REDLOCK_ABI { namespace testing {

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

    /// Loses all keys, which begins the node's quarantine. Between stop() and heal(), this is a restart
    /// without persistence.
    void forget() {
        server().use([](Server& server) { server.model().forget(); });
    }

    /// Moves its clock, by at most a year each time. A jump forwards expires keys early. Locks taken after
    /// the jump are not affected. To ensure that, the call blocks for up to a second if a client has just
    /// used the node. After a jump on a majority, extend() of an older lock fails with errc::unknown, as on
    /// real nodes.
    void jump_clock(std::chrono::milliseconds by) {
        constexpr std::chrono::milliseconds year = std::chrono::hours{24 * 365};
        if (by > year || by < -year)
            throw std::invalid_argument{"redlock::testing: a clock jumps by at most a year"};
        const auto told_time_at = server().use([=](Server& server) {
            server.move_clock(by);
            return server.model().told_time_at();
        });
        // A client asks for the time once a second, and would blame a jump on any lock in between.
        std::this_thread::sleep_until(told_time_at + std::chrono::milliseconds{1010});
    }

    /// Returns true if a writer or a reader holds any of the resources or permits on this node.
    [[nodiscard]] bool is_locked(const Resources& resources) const {
        const std::vector<std::string> keys = detail::keys_of(resources);
        return std::ranges::any_of(keys, [this](const auto& key) { return !holders(key).empty(); });
    }
    /// Accepts `{pointer, size}` too. It is a template so that the overload above wins if both fit.
    template <class = void>
    [[nodiscard]] bool is_locked(std::string_view resource) const {
        return is_locked(Resources{resource});
    }

   private:
    friend class Nodes;
    using Server = detail::SocketServer;

    [[nodiscard]] Server& server() const {
        if (!fork_mark_.is_forked()) return *server_;
        throw std::logic_error{"redlock::testing: only the process that created the nodes can control them"};
    }

    [[nodiscard]] std::vector<std::string> holders(std::string_view resource) const {
        return server().use([=](Server& server) { return server.model().holders(resource); });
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
/// processes can connect to them too. take(), release() and is_locked() also accept several
/// resources, shared() and one_of().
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
        all.reserve(nodes_.size());
        for (const Node& node : nodes_) all.push_back(node.uri());
        return all;
    }

    /// Access to each node. `operator[]` throws std::out_of_range if there is no such node.
    [[nodiscard]] std::size_t size() const noexcept { return nodes_.size(); }
    [[nodiscard]] Node& operator[](std::size_t index) { return nodes_.at(index); }
    [[nodiscard]] const Node& operator[](std::size_t index) const { return nodes_.at(index); }
    [[nodiscard]] auto begin() noexcept { return nodes_.begin(); }
    [[nodiscard]] auto end() noexcept { return nodes_.end(); }

    /// Locks the resources as another client, on all nodes, whatever their faults. Conflicting holders lose
    /// their lock, and find out when they next ask the nodes. Given one_of(), it takes a free permit, or else
    /// one that your code holds. Returns the other client's fencing token for the first resource. Throws
    /// std::invalid_argument unless `ttl` is positive.
    std::uint64_t take(const Resources& resources, std::chrono::milliseconds ttl) {
        if (ttl.count() <= 0) throw std::invalid_argument{"redlock::testing: the ttl must be positive"};
        const std::lock_guard lock{mutex_};
        const std::string token = detail::joined({other_client, ++takes_});
        std::vector<std::string> keys = detail::keys_of(resources);
        if (resources.permits()) keys = {next_permit(keys)};
        std::int64_t first = 0;
        for (std::size_t i = keys.size(); i-- > 0;)
            first = take_one(keys[i], resources.is_shared(i), token, ttl);
        return static_cast<std::uint64_t>(first);
    }

    /// Frees the resources or all permits on all nodes, whoever holds them, and notifies their waiters. A
    /// waiter behind a holder in the same Redlock keeps waiting for that holder.
    void release(const Resources& resources) {
        for (const std::string& key : detail::keys_of(resources)) {
            for (Node& node : nodes_) node.server().use([&](Server& server) { server.model().release(key); });
        }
    }

    /// Returns true if one writer or reader has any of the resources or permits on a majority of the nodes,
    /// whatever their faults.
    [[nodiscard]] bool is_locked(const Resources& resources) const {
        const std::vector<std::string> keys = detail::keys_of(resources);
        return std::ranges::any_of(keys, [this](const auto& key) { return holder(key).has_value(); });
    }

    /// These accept `{pointer, size}` too. They are templates so that the overloads above win if both fit.
    template <class = void>
    std::uint64_t take(std::string_view resource, std::chrono::milliseconds ttl) {
        return take(Resources{resource}, ttl);
    }
    template <class = void>
    void release(std::string_view resource) {
        release(Resources{resource});
    }
    template <class = void>
    [[nodiscard]] bool is_locked(std::string_view resource) const {
        return is_locked(Resources{resource});
    }

   private:
    using Server = detail::SocketServer;

    static constexpr std::string_view other_client = "another-client-";

    /// Returns a token that a majority of the nodes has.
    [[nodiscard]] std::optional<std::string> holder(const std::string& key) const {
        std::map<std::string, std::size_t> votes;
        for (const Node& node : nodes_) {
            for (const std::string& token : node.holders(key)) {
                if (++votes[token] > size() / 2) return token;
            }
        }
        return std::nullopt;
    }

    [[nodiscard]] std::string next_permit(const std::vector<std::string>& permits) const {
        const std::string* held = nullptr;
        for (const std::string& permit : permits) {
            const auto token = holder(permit);
            if (!token) return permit;
            if (held == nullptr && !token->starts_with(other_client)) held = &permit;
        }
        return held != nullptr ? *held : permits.front();
    }

    std::int64_t take_one(const std::string& key, bool is_shared, const std::string& token,
                          std::chrono::milliseconds ttl) {
        std::int64_t fence = 0;
        for (Node& node : nodes_) {
            fence = std::max(fence, node.server().use([&](Server& server) {
                return is_shared ? server.model().read(key, token, ttl)
                                 : server.model().take(key, token, ttl);
            }));
        }
        for (Node& node : nodes_)
            node.server().use([&](Server& server) { server.model().raise_counter(key, fence); });
        return fence;
    }

    detail::SocketFolder folder_;
    std::deque<Node> nodes_;
    std::mutex mutex_;  ///< serializes take()
    std::uint64_t takes_ = 0;
};

}}}  // namespace redlock::testing
