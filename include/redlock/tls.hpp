// SPDX-License-Identifier: Apache-2.0
// TLS for rediss:// nodes, on OpenSSL. The component redlock::tls.
#pragma once

#include <memory>
#include <utility>

#include "redlock/tls/openssl_tls.hpp"
#include "redlock/tls/options.hpp"
#include "redlock/tls/session.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace v0_3 {

/// What Options::tls is set to, so that nodes are reached whose URI begins with rediss:// or
/// rediss+sentinel://.
///
///   auto tls = redlock::openssl_tls({.ca_file = "/etc/redis/ca.pem"});
///   redlock::Redlock locks{{"rediss://a", "rediss://b", "rediss://c"}, {.tls = tls}};
///
/// Reads the files: throws std::invalid_argument that names the field and the file where one is missing or
/// cannot be used (a pipe, too), or a certificate and a key do not belong together, and for a bad value of
/// another field. A message hides a name that may be the text of a key. The next connection reloads files
/// that have changed. If they cannot be loaded, it uses the last ones that could, and check() warns.
///
/// The handshake is a part of the connect: it never blocks, and connect_timeout bounds it. Connections go on
/// with the session of the one before to the same node (resumption); if the node refuses that, they repeat
/// the handshake without it. Thread-safe; one object may serve any number of Redlocks. It does in a forked
/// child too, which reads the files itself, for its first connection; but where another thread of the parent
/// was within OpenSSL when it was forked, locks of OpenSSL's own may stay locked in the child, and its first
/// handshake may hang: fork before there are such threads. It must be gone, with the Redlocks that use it,
/// when main() returns: OpenSSL cleans up when the process exits, which may be before an object of namespace
/// scope is destroyed. OpenSSL's queue of errors is left as it is, and so are its global settings. Throws
/// std::bad_alloc.
[[nodiscard]] inline std::shared_ptr<const Tls> openssl_tls(TlsOptions options = {}) {
    return std::make_shared<const detail::OpensslTls>(std::move(options));
}

}}  // namespace redlock
