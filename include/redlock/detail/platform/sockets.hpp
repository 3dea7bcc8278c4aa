// SPDX-License-Identifier: Apache-2.0
// What Linux, macOS and FreeBSD all offer for sockets, some of it under different names.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/types.h>

#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Like ::send(), but never raises SIGPIPE.
[[nodiscard]] inline ssize_t send_to(int socket, std::string_view bytes) noexcept {
    return ::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL);
}

/// Sets TCP_NODELAY, which hiredis 1.x omits here, and makes the kernel close the connection if the peer
/// vanishes. The limits are generous, so that a slow peer is not cut off.
inline void set_tcp_options(int socket) noexcept {
    const auto set = [socket](int level, int name, int value) {
        ::setsockopt(socket, level, name, &value, sizeof value);
    };
    set(IPPROTO_TCP, TCP_NODELAY, 1);
    set(SOL_SOCKET, SO_KEEPALIVE, 1);

    // The peer may vanish while the connection is idle.
#if defined(TCP_KEEPIDLE)
    set(IPPROTO_TCP, TCP_KEEPIDLE, 15);
#elif defined(TCP_KEEPALIVE)  // macOS
    set(IPPROTO_TCP, TCP_KEEPALIVE, 15);
#endif
#if defined(TCP_KEEPINTVL) && defined(TCP_KEEPCNT)
    set(IPPROTO_TCP, TCP_KEEPINTVL, 5);
    set(IPPROTO_TCP, TCP_KEEPCNT, 3);
#endif

    // Or it may vanish before it has acknowledged a request.
#if defined(TCP_USER_TIMEOUT)
    set(IPPROTO_TCP, TCP_USER_TIMEOUT, 30'000);
#elif defined(TCP_RXT_CONNDROPTIME)  // macOS
    set(IPPROTO_TCP, TCP_RXT_CONNDROPTIME, 30);
#elif defined(TCP_MAXUNACKTIME)      // FreeBSD
    set(IPPROTO_TCP, TCP_MAXUNACKTIME, 30);
#endif
}

}}}  // namespace redlock::detail
