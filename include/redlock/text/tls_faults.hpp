// SPDX-License-Identifier: Apache-2.0
// How it is said that TLS with a node failed: what check() knows the reasons by.
#pragma once

#include <string_view>

#include "redlock/version.hpp"

/// Texts, or parts of them.
namespace redlock { inline namespace v0_3 { namespace detail::tls_fault {

inline constexpr std::string_view plain_server = "a plain server?";
inline constexpr std::string_view plain_client = "it wants TLS: rediss://";
inline constexpr std::string_view silent_end = "does it want TLS, rediss://?";  ///< to a plain client
inline constexpr std::string_view closed_in_handshake = "the node closed the connection in the TLS handshake";
inline constexpr std::string_view other_name = "TLS: its certificate is not for ";
inline constexpr std::string_view expired = "TLS: its certificate, or that of a CA of it, has expired";
inline constexpr std::string_view not_yet_valid = "TLS: its certificate is not valid yet";
inline constexpr std::string_view unknown_ca = "TLS: its certificate is of no CA that is trusted";
inline constexpr std::string_view wants_certificate = "TLS: it wants a certificate of ours";
inline constexpr std::string_view refuses_certificate = "TLS: it refuses our certificate";

}}}  // namespace redlock::detail::tls_fault
