// SPDX-License-Identifier: Apache-2.0
// Sockets for the fake nodes and the benchmarks: unix:// and redis:// addresses, listeners, connections.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <mutex>
#include <random>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "support/posix.hpp"

namespace redlock::test {

enum class Family { unix_socket, tcp };

// A socket address in one of the two families that the tests use. A TCP address is 127.0.0.x, by default
// 127.0.0.1.
struct Address {
    Family family = Family::unix_socket;
    std::string path;
    std::uint16_t port = 0;
    std::uint8_t number = 1;

    [[nodiscard]] static Address unix_path(std::string path) {
        return {Family::unix_socket, std::move(path), 0, 1};
    }
    [[nodiscard]] static Address loopback(std::uint16_t port, std::uint8_t number = 1) {
        return {Family::tcp, {}, port, number};
    }

    // Parses what uri() of the classes in this folder returns, without credentials.
    [[nodiscard]] static Address parse(std::string_view uri) {
        constexpr std::string_view unix_scheme = "unix://";
        constexpr std::string_view tcp_scheme = "redis://127.0.0.1:";
        if (uri.starts_with(unix_scheme)) return unix_path(std::string{uri.substr(unix_scheme.size())});
        if (uri.starts_with(tcp_scheme)) {
            return loopback(
                static_cast<std::uint16_t>(std::stoul(std::string{uri.substr(tcp_scheme.size())})));
        }
        throw std::invalid_argument("not an address of the test support: " + std::string{uri});
    }

    [[nodiscard]] std::string uri() const {
        if (family == Family::unix_socket) return "unix://" + path;
        return "redis://127.0.0." + std::to_string(number) + ":" + std::to_string(port);
    }
};

namespace detail {

struct SocketName {
    sockaddr_storage storage{};
    socklen_t size = 0;

    explicit SocketName(const Address& address) {
        if (address.family == Family::tcp) {
            sockaddr_in name{};
            name.sin_family = AF_INET;
            name.sin_port = htons(address.port);
            name.sin_addr.s_addr = htonl(INADDR_LOOPBACK - 1U + address.number);
            size = sizeof name;
            std::memcpy(&storage, &name, sizeof name);
            return;
        }
        sockaddr_un name{};
        name.sun_family = AF_UNIX;
        if (address.path.size() >= sizeof name.sun_path)
            throw std::length_error("socket path: " + address.path);
        std::memcpy(name.sun_path, address.path.data(), address.path.size());
        size = sizeof name;
        std::memcpy(&storage, &name, sizeof name);
    }
    [[nodiscard]] const sockaddr* get() const noexcept { return reinterpret_cast<const sockaddr*>(&storage); }
};

inline FileDescriptor open_socket(Family family, int flags) {
    FileDescriptor fd{
        ::socket(family == Family::tcp ? AF_INET : AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | flags, 0)};
    if (!fd) throw_errno("socket");
    return fd;
}

}  // namespace detail

inline void set_no_delay(int fd) noexcept {
    const int on = 1;
    ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);  // fails, harmlessly, on a unix socket
}

[[nodiscard]] inline std::uint16_t local_port(int fd) {
    sockaddr_in name{};
    socklen_t size = sizeof name;
    if (::getsockname(fd, reinterpret_cast<sockaddr*>(&name), &size) != 0) throw_errno("getsockname");
    return ntohs(name.sin_port);
}

// Binds without listening. Connections are refused, and no other process can take the port meanwhile.
[[nodiscard]] inline FileDescriptor bind_socket(const Address& address) {
    auto fd = detail::open_socket(address.family, 0);
    const int on = 1;
    ::setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    const detail::SocketName name{address};
    if (::bind(fd.get(), name.get(), name.size) != 0) throw_errno("bind " + address.uri());
    return fd;
}

// A non-blocking listener; port 0 lets the kernel choose one.
[[nodiscard]] inline FileDescriptor listen_on(const Address& address, int backlog = SOMAXCONN) {
    auto fd = bind_socket(address);
    if (::listen(fd.get(), backlog) != 0) throw_errno("listen " + address.uri());
    if (::fcntl(fd.get(), F_SETFL, O_NONBLOCK) != 0) throw_errno("fcntl");
    return fd;
}

// Starts a non-blocking connection. Returns an empty descriptor if it is refused; errno says why.
[[nodiscard]] inline FileDescriptor connect_to(const Address& address) {
    auto fd = detail::open_socket(address.family, SOCK_NONBLOCK);
    if (address.family == Family::tcp) set_no_delay(fd.get());
    const detail::SocketName name{address};
    if (::connect(fd.get(), name.get(), name.size) != 0 && errno != EINPROGRESS) fd.reset();
    return fd;
}

namespace detail {

// Claims a port, or returns an empty descriptor if it is claimed already. The claim is a name in the abstract
// socket namespace. It lasts as long as the process, not the socket on the port, so a server can be killed
// and restarted there.
[[nodiscard]] inline FileDescriptor claim_port(std::uint16_t port) {
    const std::string claim = "redlock-test-port-" + std::to_string(port);
    sockaddr_un name{};
    name.sun_family = AF_UNIX;
    std::memcpy(name.sun_path + 1, claim.data(), claim.size());
    FileDescriptor fd{::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    if (!fd) throw_errno("socket");
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + claim.size());
    if (::bind(fd.get(), reinterpret_cast<const sockaddr*>(&name), size) != 0) fd.reset();
    return fd;
}

[[nodiscard]] inline bool is_free(std::uint16_t port) {
    try {
        static_cast<void>(bind_socket(Address::loopback(port)));
        return true;
    } catch (const std::system_error&) {
        return false;
    }
}

}  // namespace detail

// Returns a TCP port for a new server. No other test process on this machine gets it while this one lives,
// and it is below the range that the kernel uses for outgoing connections.
[[nodiscard]] inline std::uint16_t free_port() {
    static std::mutex mutex;
    static std::vector<FileDescriptor> claims;
    static std::minstd_rand random{std::random_device{}()};
    const std::lock_guard guard{mutex};
    for (int tries = 0; tries < 10'000; ++tries) {
        const std::uint16_t port = std::uniform_int_distribution<std::uint16_t>{10'000, 32'000}(random);
        FileDescriptor claim = detail::claim_port(port);
        if (!claim || !detail::is_free(port)) continue;
        claims.push_back(std::move(claim));
        return port;
    }
    throw std::runtime_error("there is no free port between 10000 and 32000");
}

}  // namespace redlock::test
