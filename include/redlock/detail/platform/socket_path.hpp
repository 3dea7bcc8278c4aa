// SPDX-License-Identifier: Apache-2.0
// The limit on the path of a unix socket. hiredis would silently truncate a longer path.
#pragma once

#include <sys/un.h>

#include <cstddef>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// In bytes: 107 on Linux, 103 on macOS and FreeBSD.
inline constexpr std::size_t longest_socket_path = sizeof(sockaddr_un::sun_path) - 1;

}}}  // namespace redlock::detail
