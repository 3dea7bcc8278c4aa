// SPDX-License-Identifier: Apache-2.0
// Serves a ModelServer on a unix socket, and injects the faults of a process and its network.
#pragma once

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <iterator>
#include <list>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "redlock/clock.hpp"
#include "redlock/detail/base/threads.hpp"
#include "redlock/detail/platform/above_standard.hpp"
#include "redlock/detail/platform/descriptor.hpp"
#include "redlock/detail/platform/platform.hpp"
#include "redlock/detail/platform/sockets.hpp"
#include "redlock/detail/testing/model_server.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Runs a thread of its own. Other threads must make all calls through use().
class SocketServer {
   public:
    explicit SocketServer(std::string path) : path_{std::move(path)}, model_{path_, LeaseClock::wall_us()} {
        listen();
        thread_ = start_thread([this] { run(); }, "the thread of a test node");
    }
    SocketServer(const SocketServer&) = delete;
    SocketServer& operator=(const SocketServer&) = delete;
    ~SocketServer() {
        {
            const std::lock_guard lock{mutex_};
            is_closed_ = true;
            stop();
        }
        wake_up_.wake();
        thread_.join();
        ::unlink(path_.c_str());
    }

    /// Runs the requests that have arrived, so that a test need not wait for them, and then
    /// `function(*this)`.
    template <class Function>
    auto use(const Function& function) {
        const std::lock_guard lock{mutex_};
        wake_up_.wake();  // the server's thread gets the mutex only after `function` has run
        serve();
        return function(*this);
    }

    [[nodiscard]] ModelServer& model() noexcept { return model_; }

    void set_hangs(bool hangs) noexcept { hangs_ = hangs; }
    void set_delay(std::chrono::nanoseconds delay) noexcept { delay_ = delay; }
    void move_clock(std::chrono::microseconds by) noexcept { clock_offset_ += by; }

    void disconnect_all() {
        while (!clients_.empty()) disconnect(clients_.begin());
    }

    void stop() {
        disconnect_all();
        hang_up(listener_);
        hangs_ = false;
    }

    void start() {
        if (listener_.get() >= 0) return;
        listen();
        model_.restart();
    }

   private:
    using SteadyTime = std::chrono::steady_clock::time_point;

    struct Reply {
        SteadyTime due;
        std::string bytes;
    };
    struct Client {
        Descriptor socket;
        std::uint32_t id = 0;
        std::deque<Reply> replies{};
    };
    using Clients = std::list<Client>;

    void listen() {
        sockaddr_un address{};
        address.sun_family = AF_UNIX;
        path_.copy(address.sun_path, sizeof address.sun_path - 1);
        const std::string what = "redlock::testing: cannot listen on the socket " + path_;
        Descriptor socket = Descriptor::nonblocking(
            checked(above_standard([&] { return ::socket(AF_UNIX, SOCK_STREAM, 0); }), what.c_str()));
        ::unlink(path_.c_str());
        checked(::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address),
                what.c_str());
        checked(::listen(socket.get(), SOMAXCONN), what.c_str());
        listener_ = std::move(socket);
    }

    /// Closing is not enough, because the thread's poll() or a forked child may keep the socket open.
    static void hang_up(Descriptor& socket) noexcept {
        if (socket.get() >= 0) ::shutdown(socket.get(), SHUT_RDWR);
        socket = {};
    }

    Clients::iterator disconnect(Clients::iterator client) {
        hang_up(client->socket);
        model_.disconnect(client->id);
        return clients_.erase(client);
    }

    void run() {
        std::vector<pollfd> watched;
        std::unique_lock lock{mutex_};
        while (!is_closed_) {
            wake_up_.clear();
            serve();
            const auto timeout = prepare(watched);
            lock.unlock();
            platform::wait(watched, timeout);
            lock.lock();
        }
    }

    /// Lists the descriptors to wait for, and returns the longest time to wait.
    [[nodiscard]] std::optional<std::chrono::nanoseconds> prepare(std::vector<pollfd>& watched) const {
        watched.assign(1, {wake_up_.fd(), POLLIN, 0});
        if (hangs_) return std::nullopt;
        std::optional<std::chrono::nanoseconds> timeout;
        if (is_out_of_descriptors_) timeout = std::chrono::milliseconds{10};  // the listener stays readable
        if (!timeout) watched.push_back({listener_.get(), POLLIN, 0});
        const SteadyTime now = std::chrono::steady_clock::now();
        for (const Client& client : clients_) {
            watched.push_back({client.socket.get(), POLLIN, 0});
            if (client.replies.empty()) continue;
            const std::chrono::nanoseconds left = client.replies.front().due - now;
            if (left.count() <= 0) watched.back().events |= POLLOUT;
            if (left.count() > 0) timeout = std::min(left, timeout.value_or(left));
        }
        return timeout;
    }

    /// Does all work that needs no waiting. A hung node leaves requests unread, like a stopped process.
    void serve() {
        set_time();
        if (hangs_ || listener_.get() < 0) return;
        accept();
        for (Client& client : clients_) read(client);
        for (auto client = clients_.begin(); client != clients_.end();) {
            write(*client);
            client = model_.session(client->id).is_closed ? disconnect(client) : std::next(client);
        }
    }

    void set_time() { model_.set_time(LeaseClock::wall_us() + clock_offset_.count()); }

    void accept() {
        for (;;) {
            const int fd = above_standard([&] { return ::accept(listener_.get(), nullptr, nullptr); });
            if (fd < 0) break;
            clients_.push_back({Descriptor::nonblocking(fd), model_.connect()});
        }
        is_out_of_descriptors_ = errno == EMFILE || errno == ENFILE;
    }

    void read(Client& client) {
        // Enough reads to empty a socket's buffer. A client that keeps writing must not stall the others.
        constexpr int reads_max = 16;
        ModelServer::Session& session = model_.session(client.id);
        for (int i = 0; i < reads_max && !session.is_closed; ++i) {
            const ssize_t size = ::recv(client.socket.get(), buffer_.data(), buffer_.size(), 0);
            if (size < 0 && (would_block(errno) || errno == EINTR)) return;
            session.is_closed = size <= 0;
            if (session.is_closed) return;
            set_time();  // a ttl must not start before its request was sent
            model_.receive(client.id, {buffer_.data(), static_cast<std::size_t>(size)});
        }
    }

    void write(Client& client) {
        ModelServer::Session& session = model_.session(client.id);
        const SteadyTime now = std::chrono::steady_clock::now();
        if (!session.output.empty())
            client.replies.push_back({now + delay_, std::exchange(session.output, {})});
        if (delay_.count() == 0) {
            for (Reply& reply : client.replies) reply.due = now;  // the delay has been lifted
        }
        while (!client.replies.empty() && client.replies.front().due <= now) {
            std::string& bytes = client.replies.front().bytes;
            const ssize_t size = send_to(client.socket.get(), bytes);
            if (size < 0) return;  // the socket is full, or the next read() finds it broken
            bytes.erase(0, static_cast<std::size_t>(size));
            if (bytes.empty()) client.replies.pop_front();
        }
    }

    const std::string path_;
    std::mutex mutex_;
    ModelServer model_;
    platform::WakeUp wake_up_;
    Descriptor listener_;  ///< none while the node is stopped
    Clients clients_;
    std::vector<char> buffer_ = std::vector<char>(std::size_t{64} << 10U);
    std::chrono::nanoseconds delay_{0};
    std::chrono::microseconds clock_offset_{0};
    bool hangs_ = false;
    bool is_out_of_descriptors_ = false;
    bool is_closed_ = false;
    std::thread thread_;
};

}}}  // namespace redlock::detail
