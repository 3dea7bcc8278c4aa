// SPDX-License-Identifier: Apache-2.0
// TLS for rediss:// nodes, using OpenSSL. Link the CMake target redlock::tls.
#pragma once

#include <memory>
#include <utility>

#include "redlock/detail/tls/openssl_tls.hpp"
#include "redlock/tls/options.hpp"
#include "redlock/tls/session.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// Creates the value for Options::tls, which is needed for rediss://, rediss+sentinel:// and
/// rediss+cluster:// URIs.
///
///   auto tls = redlock::openssl_tls({.ca_file = "/etc/redis/ca.pem"});
///   redlock::Redlock locks{{"rediss://a", "rediss://b", "rediss://c"}, {.tls = tls}};
///
/// Reads the files now. If they change later, the next connection reloads them. If that fails, it uses the
/// last files that loaded, and check() warns.
///
/// Throws:
/// - std::invalid_argument if a file is missing or unusable (a pipe, for example), if the certificate and the
///   key do not match, or if another field is invalid. The message names the field and the file, but hides a
///   file name that looks like the text of a key.
/// - std::bad_alloc.
///
/// The handshake is part of the connect: it never blocks, and connect_timeout limits it. A connection resumes
/// the previous session with the same node. If the node refuses that, it repeats the handshake without
/// resumption.
///
/// Thread-safe; any number of Redlocks may share one object. It also works in a forked child, which rereads
/// the files for its first connection. But if another thread of the parent was inside OpenSSL during the
/// fork, OpenSSL's own locks may stay locked and the child's first handshake may hang, so fork before you
/// start such threads.
///
/// Destroy the object, and the Redlocks that use it, before main() returns: OpenSSL cleans up at exit,
/// possibly before global objects are destroyed. The library leaves OpenSSL's error queue and global settings
/// unchanged.
[[nodiscard]] inline std::shared_ptr<const Tls> openssl_tls(TlsOptions options = {}) {
    return std::make_shared<const detail::OpensslTls>(std::move(options));
}

}}  // namespace redlock
