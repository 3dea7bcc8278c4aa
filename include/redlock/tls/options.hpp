// SPDX-License-Identifier: Apache-2.0
// What can be set for TLS.
#pragma once

#include <cstdint>
#include <string>

#include "redlock/version.hpp"

namespace redlock { inline namespace v0_3 {

enum class TlsVersion : std::uint8_t { tls_1_2, tls_1_3 };

/// How openssl_tls() reaches nodes over TLS, and sentinels. All files are in PEM, and are read
/// anew for the next connection after they have changed.
///
/// A node's certificate is always verified: its chain up to a CA that is trusted, its dates, and its name.
/// The name is an entry of its SAN: a DNS name, or an IP address where the host is one. Where it has no DNS
/// name there, its common name (CN) counts as one.
/// For a certificate of your own making, name your CA, or the certificate itself, in `ca_file`.
struct TlsOptions {
    /// The certificates of the CAs that are trusted, one or more.
    std::string ca_file{};
    /// A directory of such certificates under the names that `openssl rehash` gives them. Where neither this
    /// nor `ca_file` is set, what the system trusts is trusted; else that is not.
    std::string ca_directory{};
    /// Our certificate, for nodes that ask for one (mutual TLS), with the intermediate ones behind it.
    std::string cert_file{};
    /// Its key, not encrypted; both are set, or none.
    std::string key_file{};
    /// The name that the nodes' certificates must have, where it is not the host of the URI: a DNS name or an
    /// IP address. A name is also sent to the node (SNI).
    std::string server_name{};
    /// The oldest version that is used. Versions before 1.2 never are.
    TlsVersion min_version = TlsVersion::tls_1_2;
};

}}  // namespace redlock
