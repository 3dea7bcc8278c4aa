// SPDX-License-Identifier: Apache-2.0
// The texts of TLS faults. check() uses them as keys to look up a remedy.
#pragma once

#include <string_view>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::tls_fault {

inline constexpr std::string_view own_file = "TLS: cannot load a file: ";
inline constexpr std::string_view plain_server = "a plain server?";
inline constexpr std::string_view plain_client = "it wants TLS: rediss://";
/// A plain connection was closed.
inline constexpr std::string_view silent_end = "is it exiting, or does it want TLS, rediss://?";
inline constexpr std::string_view closed_in_handshake = "the node closed the connection in the TLS handshake";
/// Follows a handshake that got no answer, if the server has answered this client before.
inline constexpr std::string_view worked_before = ", although TLS has worked before";
inline constexpr std::string_view other_name = "TLS: its certificate is not for ";
inline constexpr std::string_view expired =
    "TLS: its certificate, or a CA certificate in its chain, has expired";
inline constexpr std::string_view not_yet_valid = "TLS: its certificate is not valid yet";
inline constexpr std::string_view unknown_ca = "TLS: its certificate is not signed by a trusted CA";
inline constexpr std::string_view wants_certificate = "TLS: it requires a client certificate";
inline constexpr std::string_view refuses_certificate = "TLS: it refuses our certificate";

}}}  // namespace redlock::detail::tls_fault
