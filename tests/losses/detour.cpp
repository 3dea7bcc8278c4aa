// SPDX-License-Identifier: Apache-2.0
// Adds $PORT_OFFSET to the port of each connect, which leads a worker through its relays. A URI cannot do
// that, because sentinels and clusters name the master's own port.
#include <arpa/inet.h>
#include <dlfcn.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdint>
#include <cstdlib>
#include <cstring>

extern "C" int connect(int descriptor, const sockaddr* address, socklen_t size) {
    static const auto next = reinterpret_cast<decltype(&connect)>(::dlsym(RTLD_NEXT, "connect"));
    const char* const offset = std::getenv("PORT_OFFSET");
    if (offset == nullptr || address->sa_family != AF_INET) return next(descriptor, address, size);
    sockaddr_in relay{};
    std::memcpy(&relay, address, sizeof relay);
    relay.sin_port =
        htons(static_cast<std::uint16_t>(ntohs(relay.sin_port) + std::strtol(offset, nullptr, 10)));
    return next(descriptor, reinterpret_cast<const sockaddr*>(&relay), sizeof relay);
}
