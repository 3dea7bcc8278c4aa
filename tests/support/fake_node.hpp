// SPDX-License-Identifier: Apache-2.0
// Nodes that misbehave: they are silent, close connections, send invalid bytes or cannot be reached. Or they
// answer as a test's script says.
#pragma once

#include <poll.h>
#include <sys/socket.h>

#include <atomic>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "support/posix.hpp"
#include "support/socket.hpp"

namespace redlock::test {

// A request as the server sees it: {"SET", "name", "token", "NX", "PX", "10000"}.
using Request = std::vector<std::string>;

// A scripted node's response to a request. If `bytes` is empty, the node sends no reply.
struct Answer {
    std::string bytes;
    bool then_close = false;

    Answer() = default;
    Answer(std::string reply, bool close = false) : bytes(std::move(reply)), then_close(close) {}  // NOLINT
    Answer(const char* reply) : bytes(reply) {}                                                    // NOLINT
};

inline std::string bulk(const std::string& text) {
    return "$" + std::to_string(text.size()) + "\r\n" + text + "\r\n";
}

// Splits a byte stream into requests (RESP arrays of bulk strings).
class RequestParser {
   public:
    void feed(std::string_view bytes) { buffer_ += bytes; }

    // Returns the next complete request. Sets broken() if the bytes are not a request.
    std::optional<Request> next();
    [[nodiscard]] bool broken() const noexcept { return broken_; }

   private:
    // Reads "<mark><number>\r\n" and moves past it.
    std::optional<long> header(std::size_t& at, char mark);

    std::string buffer_;
    bool broken_ = false;
};

// A listener with its own thread, which the destructor stops. The callbacks run on that thread.
class FakeNode {
   public:
    struct Behaviour {
        bool close_at_once = false;                          // accept, send the greeting, then close
        std::string greeting{};                              // sent unprompted on each new connection
        std::function<Answer(std::string_view)> on_bytes{};  // called for each chunk that arrives
        std::function<Answer(const Request&)> on_request{};  // called for each complete request
        // Like on_request, but also gets the connection's number, counted from 1. Set only one of the two.
        std::function<Answer(const Request&, std::size_t)> on_numbered_request{};
    };

    explicit FakeNode(Behaviour behaviour, Family family = Family::unix_socket)
        : FakeNode(std::move(behaviour), family == Family::tcp ? Address::loopback(0) : Address{}) {}
    // For a unix address without a path, creates the socket in a temporary directory.
    FakeNode(Behaviour behaviour, const Address& address);
    FakeNode(const FakeNode&) = delete;
    FakeNode& operator=(const FakeNode&) = delete;
    ~FakeNode();

    [[nodiscard]] std::string uri() const { return address_.uri(); }
    [[nodiscard]] std::uint16_t port() const { return address_.port; }

    // Connections accepted so far.
    [[nodiscard]] std::size_t accepted() const noexcept { return accepted_; }
    // Connections open now.
    [[nodiscard]] std::size_t connections() const noexcept { return open_; }
    // Bytes received so far.
    [[nodiscard]] std::size_t bytes_received() const noexcept { return bytes_received_; }
    // The requests so far, in order of arrival (only with on_request).
    [[nodiscard]] std::vector<Request> requests() const;
    // Counts the requests that began with this word.
    [[nodiscard]] std::size_t count(std::string_view command) const;

    // Sends unsolicited bytes to every open connection, to simulate a late or an extra reply.
    void push(const std::string& bytes);
    // Closes every open connection; new ones are still accepted.
    void close_connections();

   private:
    struct Connection {
        FileDescriptor fd;
        RequestParser parser;
        std::size_t number = 0;
    };

    void run();

    // Carries out what the test has requested since the last turn of the loop.
    void obey();

    void serve(const std::vector<pollfd>& watched);

    void accept_all();

    void receive(Connection& connection);

    void remember(const Request& request);

    static void act(Connection& connection, const Answer& answer);

    // Closes the connection if the peer does not read, because the node must never block.
    static void say(Connection& connection, std::string_view bytes);

    Behaviour behaviour_;
    TemporaryDirectory directory_;
    Address address_;
    FileDescriptor listener_;
    WakeUp wake_;
    std::atomic<bool> stopping_{false};
    std::atomic<std::size_t> accepted_{0};
    std::atomic<std::size_t> open_{0};
    std::atomic<std::size_t> bytes_received_{0};
    std::list<Connection> connections_;  // the node's thread only
    mutable std::mutex mutex_;           // guards what follows
    std::vector<Request> requests_;
    std::string pushed_;
    bool closing_ = false;
    std::thread thread_;
};

// Accepts and reads, but never replies.
[[nodiscard]] inline FakeNode silent_node(Family family = Family::unix_socket) {
    return FakeNode{{}, family};
}

// Accepts and closes.
[[nodiscard]] inline FakeNode closing_node(Family family = Family::unix_socket) {
    FakeNode::Behaviour behaviour;
    behaviour.close_at_once = true;
    return FakeNode{std::move(behaviour), family};
}

// Answers whatever it gets with bytes that are not RESP.
[[nodiscard]] inline FakeNode rubbish_node(Family family = Family::unix_socket,
                                           std::string rubbish = "HTTP/1.1 400 Bad Request\r\n\r\n") {
    FakeNode::Behaviour behaviour;
    behaviour.on_bytes = [rubbish = std::move(rubbish)](std::string_view) { return Answer{rubbish}; };
    return FakeNode{std::move(behaviour), family};
}

// Answers every request as `script` says.
[[nodiscard]] inline FakeNode scripted_node(std::function<Answer(const Request&)> script,
                                            Family family = Family::unix_socket) {
    FakeNode::Behaviour behaviour;
    behaviour.on_request = std::move(script);
    return FakeNode{std::move(behaviour), family};
}

// Returns true for the mark's script, and for a GET of the mark.
[[nodiscard]] inline bool is_about_mark(const Request& request) {
    const std::size_t key = request.size() > 3 && request[0] == "EVAL" ? 3 : 1;
    if (request.size() <= key || (key == 1 && request[0] != "GET")) return false;
    return request[key].ends_with("redlock-since") || request[key].ends_with("redlock-epoch");
}

// Answers such a request like a server that has forgotten nothing since 1970.
[[nodiscard]] inline Answer old_mark_answer(const Request& request,
                                            const std::string& run_id = std::string(40, 'f')) {
    return bulk((request[0] == "GET" ? "0 " : "1800000000000\n0 ") + run_id + " - -");
}

// Replies like a correct master with only an old mark: OK to a SET, 1 to a script, valid replies to a login.
[[nodiscard]] inline Answer agreeable_answer(const Request& request) {
    if (is_about_mark(request)) return old_mark_answer(request);
    const auto word = [&](std::size_t index) {
        return index < request.size() ? request[index] : std::string{};
    };
    if (word(0) == "PING") return "+PONG\r\n";
    if (word(0) == "CLIENT" && word(1) == "ID") return ":7\r\n";
    if (word(0) == "CLIENT" && word(1) == "KILL") return ":0\r\n";
    if (word(0) == "EVALSHA" || word(0) == "EVAL" || word(0) == "EXISTS") return ":1\r\n";
    if (word(0) == "GET") return "$-1\r\n";
    if (word(0) == "SCRIPT" && word(1) == "LOAD") return bulk(std::string(40, 'a'));
    if (word(0) == "ROLE") return "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n";
    if (word(0) == "HELLO") return "-ERR unknown command 'HELLO'\r\n";
    if (word(0) == "SUBSCRIBE") return "*3\r\n$9\r\nsubscribe\r\n" + bulk(word(1)) + ":1\r\n";
    if (word(0) == "INFO") {
        return bulk("# Server\r\nredis_version:7.0.15\r\nrun_id:" + std::string(40, 'f') +
                    "\r\nuptime_in_seconds:86400\r\n# Replication\r\nrole:master\r\n");
    }
    return "+OK\r\n";
}

// A correct master, except for requests that start with a key of `exceptions`: {{"SET", "-READONLY no\r\n"}}.
// They do not apply to the mark.
[[nodiscard]] inline FakeNode agreeable_node(std::map<std::string, std::string> exceptions = {},
                                             Family family = Family::unix_socket) {
    return scripted_node(
        [exceptions = std::move(exceptions)](const Request& request) {
            if (is_about_mark(request)) return old_mark_answer(request);
            const auto found = request.empty() ? exceptions.end() : exceptions.find(request[0]);
            return found != exceptions.end() ? Answer{found->second} : agreeable_answer(request);
        },
        family);
}

// Returns a TCP address that refuses connections. We keep the port for the life of the process, but never
// listen.
[[nodiscard]] inline std::string dead_tcp_uri() {
    static const FileDescriptor bound = bind_socket(Address::loopback(0));
    return Address::loopback(local_port(bound.get())).uri();
}

// A unix address without a socket.
[[nodiscard]] inline std::string dead_unix_uri() { return "unix:///nonexistent/redlock/redis.sock"; }

// A TCP address where connecting neither succeeds nor fails: the accept queue is full and nobody accepts.
class UnansweringPort {
   public:
    UnansweringPort();
    [[nodiscard]] std::string uri() const { return address().uri(); }

   private:
    [[nodiscard]] Address address() const { return Address::loopback(local_port(listener_.get())); }

    FileDescriptor listener_;
    std::vector<FileDescriptor> fillers_;
};

}  // namespace redlock::test
