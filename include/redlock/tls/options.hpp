// SPDX-License-Identifier: Apache-2.0
// The options of openssl_tls().
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

namespace detail {
struct Wording;
}  // namespace detail

/// A version of the TLS protocol.
enum class TlsVersion : std::uint8_t { tls_1_2, tls_1_3 };

/// Configures TLS to nodes and sentinels. All files are PEM. If one changes, the next connection reloads
/// them.
///
/// Unless `verify` is off, a node's certificate is verified: its chain to a trusted CA, its dates, and its
/// name. The name must match a subjectAltName entry: a DNS name, or an IP address if the host is one. If the
/// certificate lists no DNS name, its common name (CN) counts as one. For a certificate that you issued
/// yourself, put your CA, or the certificate itself, in `ca_file`.
struct TlsOptions {
    /// A file with one or more trusted CA certificates.
    std::string ca_file{};
    /// A directory of trusted certificates, named by `openssl rehash`. The system's CAs are trusted only if
    /// neither this nor `ca_file` is set.
    std::string ca_directory{};
    /// The client certificate for mutual TLS, followed by any intermediate certificates.
    std::string cert_file{};
    /// The unencrypted key of `cert_file`. Set both or neither.
    std::string key_file{};
    /// The DNS name or IP address that the nodes' certificates must have, instead of the host in the URI. A
    /// DNS name is also sent to the node (SNI).
    std::string server_name{};
    /// The oldest version to accept. Versions before 1.2 are never used.
    TlsVersion min_version = TlsVersion::tls_1_2;
    /// Off: accepts any certificate, for a service whose self-signed one you cannot get or that changes.
    /// Anybody on the network can then pose as a node, read the password and grant a lock twice. check()
    /// warns.
    bool verify = true;
    /// Internal: see Options::wording.
    std::shared_ptr<const detail::Wording> wording{};
};

}}  // namespace redlock
