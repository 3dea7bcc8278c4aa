// SPDX-License-Identifier: Apache-2.0
// Tests the settings of our sockets, whichever version of hiredis connected them.
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <chrono>
#include <string>
#include <vector>

#include "redlock/detail/transport/operating_system.hpp"
#include "redlock/redlock.hpp"
#include "support/posix.hpp"
#include "support/socket.hpp"

namespace redlock::test {
namespace {

using redlock::detail::OuterHandleSlot;
using redlock::detail::Socket;
using namespace std::chrono_literals;

constexpr const char* queue_is_full = "the server's queue of new connections is full";

int option(const Socket& socket, int level, int name) {
    int value = -1;
    socklen_t size = sizeof value;
    if (::getsockopt(socket.fd(), level, name, &value, &size) != 0) throw_errno("getsockopt");
    return value;
}

TEST(Sockets, requests_are_sent_at_once_and_a_vanished_peer_is_noticed) {
    const auto listener = listen_on(Address::loopback(0));
    const OuterHandleSlot outer;
    const Socket socket{{"127.0.0.1", static_cast<std::uint16_t>(local_port(listener.get()))}, outer};
    ASSERT_EQ(socket.error(), "");
    EXPECT_EQ(option(socket, IPPROTO_TCP, TCP_NODELAY), 1);
    EXPECT_EQ(option(socket, SOL_SOCKET, SO_KEEPALIVE), 1);
}

TEST(Sockets, a_unix_socket_with_a_full_backlog_is_reported) {
    const TemporaryDirectory directory;
    const Address address = Address::unix_path(directory.file("full.sock"));
    const auto listener = listen_on(address, 0);
    std::vector<FileDescriptor> waiting;
    do {
        waiting.push_back(connect_to(address));
    } while (waiting.back());
    ASSERT_GT(waiting.size(), 1U);

    const OuterHandleSlot outer;
    EXPECT_EQ(Socket({address.path, 0}, outer).error(), queue_is_full);
    Redlock locks{address.uri()};
    const auto lock = locks.try_lock("name", 1s);
    ASSERT_FALSE(lock);
    EXPECT_EQ(lock.error(), errc::unreachable);
    EXPECT_EQ(lock.error().nodes().front().detail, queue_is_full);
}

}  // namespace
}  // namespace redlock::test
